//! The commands of one writer, in its own session.

use super::bulk;
use super::chunk::Step;
use super::options::Options;
use super::shape::{Namespace, Verb, Write};
use crate::server::{Server, Setback, UNAUTHORIZED, code_of};
use mongodb::ClientSession;
use mongodb::bson::raw::cstr;
use mongodb::bson::{Bson, Document, RawArrayBuf, RawBson, RawBsonRef, RawDocumentBuf, doc, rawdoc};
use mongodb::error::Error;
use mongodb::options::{ReadConcern, ReadPreference, SelectionCriteria, WriteConcern};

const EXISTS: i32 = 48;
const DUPLICATE_KEY: i32 = 11000;
/// The most names of missing collections that an offset keeps.
const MISSING_MAX: i32 = 100;
const NOT_IN_TRANSACTION: i32 = 263;
/// The codes of a server that lacks a command. MongoDB 7.0 has an earlier `bulkWrite`, and reports an unknown field.
const NO_COMMAND: [i32; 3] = [59, 115, 40415];
/// The codes with which one statement makes its whole command fail: bad values, types, depths, sizes and names.
const OF_STATEMENT: [i32; 8] = [2, 9, 14, 15, 22, 73, 10334, 13297];
/// The codes of single statements that any other statement would get too: rights, views, quotas, blocked writes, full disks.
const OF_SERVER: [i32; 8] = [1, 8, UNAUTHORIZED, 166, 371, 8000, 12501, 14031];

/// Why a command has not stored its statements.
pub(super) enum Failure {
    Setback(Setback),
    /// The server will never take the statement at this index. Outside of a transaction, those before it are stored.
    Refused {
        index: usize,
        why: String,
        is_duplicate: bool,
    },
    /// The server will never take one of the statements. None is stored.
    RefusedOne(String),
    /// The collection takes no writes in transactions, or does not exist and cannot be created in one.
    NoTransaction(String),
    /// A `bulkWrite` has failed, and separate commands will succeed or show why. It lasts if the server lacks the command.
    NoBulk {
        is_lasting: bool,
    },
    /// The user has no rights for the offsets.
    NoOffsets(String),
}

/// The offset of a partition in MongoDB.
pub(super) struct Stored {
    /// The server has had all records below it.
    pub(super) next: Option<i64>,
    /// The collections that another writer has found missing since. That writer may have created them again.
    pub(super) missing: Vec<String>,
}

pub(super) struct Target {
    pub(super) server: Server,
    session: ClientSession,
    is_in_transaction: bool,
}

impl From<Setback> for Failure {
    fn from(setback: Setback) -> Failure {
        Failure::Setback(setback)
    }
}

impl Target {
    pub(super) async fn new(server: Server) -> Result<Target, Setback> {
        let session = server.client.start_session().await.map_err(|error| server.setback(&error))?;
        Ok(Target { server, session, is_in_transaction: false })
    }

    async fn run(&mut self, database: &str, mut command: RawDocumentBuf) -> Result<Document, Error> {
        if let Some(concern) = self.server.client.write_concern().filter(|_| !self.is_in_transaction) {
            command.append(cstr!("writeConcern"), mongodb::bson::serialize_to_raw_document_buf(concern)?);
        }
        self.server.client.database(database).run_raw_command(command).session(&mut self.session).await
    }

    /// Ends the open transaction of the writer before this one. After a crash, it would hold its locks for a minute.
    pub(super) async fn succeed(&mut self, options: &Options, partition: &RawDocumentBuf) -> Result<(), Failure> {
        let own = RawDocumentBuf::try_from(self.session.id()).expect("the id of a session is a document");
        let previous = self.modify(options, partition, rawdoc! { "$set": { "session": own } }).await?;
        if let Some(session) =
            previous.get("session").filter(|session| session.as_document() != Some(self.session.id()))
        {
            let killed = self.server.client.database("admin").run_command(doc! { "killSessions": [session] }).await;
            if let Err(error) = killed {
                tracing::info!(error = %error.kind, "the session of an earlier writer was not ended, so its transaction may delay this one");
            }
        }
        Ok(())
    }

    /// Changes a document among the offsets, and returns it as it was.
    async fn modify(
        &mut self,
        options: &Options,
        id: &RawDocumentBuf,
        update: RawDocumentBuf,
    ) -> Result<Document, Failure> {
        let command = rawdoc! { "findAndModify": options.offsets.as_str(), "query": { "_id": id.clone() }, "update": update, "upsert": true };
        let mut response =
            self.run(&options.database, command).await.map_err(|error| match self.server.setback(&error) {
                Setback::Stuck(_) if code_of(&error) == Some(UNAUTHORIZED) => Failure::NoOffsets(format!(
                    "the user in connection.uri may not find, insert and update in {}.{}",
                    options.database, options.offsets
                )),
                Setback::Stuck(why) => Setback::Stuck(format!(
                    "the offset cannot be stored: {why}. With an empty offsets.collection, none is needed"
                ))
                .into(),
                setback => setback.into(),
            })?;
        Ok(if let Some(Bson::Document(previous)) = response.remove("value") { previous } else { Document::new() })
    }

    /// Begins a transaction that moves an offset to `end`. Returns the offset as it was.
    pub(super) async fn begin(&mut self, options: &Options, id: &RawDocumentBuf, end: i64) -> Result<Stored, Failure> {
        let durability = self.server.client.write_concern().cloned().unwrap_or_else(WriteConcern::majority);
        let start = self.session.start_transaction().read_concern(ReadConcern::local()).write_concern(durability);
        start
            .selection_criteria(SelectionCriteria::ReadPreference(ReadPreference::Primary))
            .await
            .map_err(|error| self.server.setback(&error))?;
        self.is_in_transaction = true;
        // The counter makes a repetition a write too. Without that, it would not conflict with the mark of another writer.
        let update = rawdoc! { "$max": { "next": end }, "$unset": { "missing": 1 }, "$inc": { "transactions": 1_i64 } };
        let previous = self.modify(options, id, update).await?;
        let missing =
            previous.get_array("missing").into_iter().flatten().filter_map(Bson::as_str).map(str::to_owned).collect();
        Ok(Stored { next: previous.get_i64("next").ok(), missing })
    }

    /// Notes in the connector's offsets, apart from `except`, that a collection has none of the records below them.
    pub(super) async fn mark_missing(
        &mut self,
        options: &Options,
        namespace: &Namespace,
        except: RawBson,
    ) -> Result<(), Setback> {
        let name = namespace.to_string();
        let filter =
            rawdoc! { "_id.connector": options.name.as_str(), "_id": { "$ne": except }, "next": { "$exists": true } };
        let update = rawdoc! { "$push": { "missing": { "$each": [name], "$slice": -MISSING_MAX } } };
        let command =
            rawdoc! { "update": options.offsets.as_str(), "updates": [{ "q": filter, "u": update, "multi": true }] };
        let response = self.run(&options.database, command).await.map_err(|error| self.server.setback(&error))?;
        match response.get("writeErrors") {
            Some(errors) => Err(Setback::Later(format!("the offsets cannot be changed: {errors}"))),
            None => Ok(()),
        }
    }

    /// Moves the offset back to `end` in the open transaction.
    pub(super) async fn rewind(&mut self, options: &Options, id: &RawDocumentBuf, end: i64) -> Result<(), Failure> {
        self.modify(options, id, rawdoc! { "$set": { "next": end } }).await.map(drop)
    }

    pub(super) async fn commit(&mut self) -> Result<(), Setback> {
        self.is_in_transaction = false;
        self.session.commit_transaction().await.map_err(|error| self.server.setback(&error))
    }

    pub(super) async fn abort(&mut self) {
        if std::mem::take(&mut self.is_in_transaction) {
            // The server aborts it in any case when the session begins its next transaction.
            drop(self.session.abort_transaction().await);
        }
    }

    /// Returns false if the collection exists already.
    pub(super) async fn create(&mut self, namespace: &Namespace, options: Document) -> Result<bool, Setback> {
        let database = self.server.client.database(&namespace.database);
        let mut command = doc! { "create": &*namespace.collection };
        command.extend(options);
        match database.run_command(command).await {
            Err(error) if code_of(&error) == Some(EXISTS) => Ok(false),
            created => created.map(|_| true).map_err(|error| self.server.setback(&error)),
        }
    }

    pub(super) async fn kind(&self, namespace: &Namespace) -> Result<Option<String>, Setback> {
        self.server.kind(&namespace.database, &namespace.collection).await
    }

    /// Runs statements of one verb in their order, up to the first that fails.
    pub(super) async fn write(
        &mut self,
        namespace: &Namespace,
        verb: Verb,
        writes: impl Iterator<Item = &Write>,
    ) -> Result<(), Failure> {
        let statements: RawArrayBuf = writes.map(|write| &*write.statement).collect();
        let [name, list] = match verb {
            Verb::Insert => [cstr!("insert"), cstr!("documents")],
            Verb::Update => [cstr!("update"), cstr!("updates")],
            Verb::Delete => [cstr!("delete"), cstr!("deletes")],
        };
        let mut command = crate::document::with_capacity(statements.as_bytes().len() + 1024);
        command.append(name, &*namespace.collection);
        command.append(list, RawBsonRef::Array(&statements));
        drop(statements);
        match self.run(&namespace.database, command).await {
            Ok(response) => self.check(namespace, &response),
            Err(error) => Err(match (code_of(&error), self.server.setback(&error)) {
                (Some(NOT_IN_TRANSACTION), Setback::Stuck(why)) => Failure::NoTransaction(why),
                (Some(code), Setback::Stuck(why)) if OF_STATEMENT.contains(&code) => Failure::RefusedOne(why),
                (_, Setback::Stuck(why)) => Setback::Stuck(format!("cannot write to {namespace}: {why}")).into(),
                (_, later) => later.into(),
            }),
        }
    }

    /// Runs steps of all verbs and collections in the open transaction, up to the first that fails.
    pub(super) async fn write_bulk(&mut self, steps: &[Step]) -> Result<(), Failure> {
        let response =
            self.run("admin", bulk::command(steps)).await.map_err(|error| match self.server.setback(&error) {
                Setback::Stuck(_) => {
                    Failure::NoBulk { is_lasting: code_of(&error).is_some_and(|code| NO_COMMAND.contains(&code)) }
                }
                later @ Setback::Later(_) => later.into(),
            })?;
        if response.get_i32("nErrors").is_ok_and(|count| count == 0) {
            return Ok(());
        }
        let refusal = bulk::refusal(&response);
        match refusal.and_then(|(index, error)| Some(failure(&steps.get(index)?.namespace, Some(index), error))) {
            Some(known @ (Failure::Refused { .. } | Failure::Setback(Setback::Later(_)))) => Err(known),
            Some(_) | None => Err(Failure::NoBulk { is_lasting: false }),
        }
    }

    fn check(&self, namespace: &Namespace, response: &Document) -> Result<(), Failure> {
        if let Ok(error) = response.get_document("writeConcernError") {
            return Err(Setback::of_code(&self.server.hosts, code(error), message(error)).into());
        }
        let Some(error) = response.get_array("writeErrors").ok().and_then(|errors| errors.first()?.as_document())
        else {
            return Ok(());
        };
        Err(failure(namespace, error.get_i32("index").ok().and_then(|index| index.try_into().ok()), error))
    }
}

/// Returns what the error of the statement at `index` means.
fn failure(namespace: &Namespace, index: Option<usize>, error: &Document) -> Failure {
    let details = error.get_document("errInfo").map(|details| format!(": {details}")).unwrap_or_default();
    let why = format!("the collection {namespace} returns error {}: {}{details}", code(error), message(error));
    match (code(error), index) {
        (NOT_IN_TRANSACTION, _) => Failure::NoTransaction(why),
        (code, _) if Setback::is_passing(code) => Setback::Later(why).into(),
        (code, Some(index)) if !OF_SERVER.contains(&code) => {
            Failure::Refused { index, why, is_duplicate: code == DUPLICATE_KEY }
        }
        _ => Setback::Stuck(why).into(),
    }
}

fn code(error: &Document) -> i32 {
    error.get_i32("code").unwrap_or(1)
}

fn message(error: &Document) -> &str {
    error.get_str("errmsg").unwrap_or_default()
}
