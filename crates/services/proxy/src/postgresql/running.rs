//! Runs a statement on a thread of the gate, and passes its result on in pieces. Dropping those cancels it.

use super::replies::{BAD_VALUE, CANCELLED, DENIED, PgError, Replies};
use super::requests::Formats;
use super::socket::{PIECE_BYTES, STALL_MAX};
use super::startup::{AUDITED_AS, Entrance, PgLogin};
use super::state::INCOMPLETE_RESULTS;
use ottla_client::Wait;
use ottla_host::Host;
use ottla_sql::{
    PgContext, PgParameter, PgType, QueryDeadline, QueryTimeout, ResultColumn, ResultSink, SETTINGS, SqlError,
    SqlSession, SqlType, Statement, StatementShape, Value, parse_postgres,
};
use ottla_web::audit::{Activity, Event, Object, Outcome};
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

const TIMEOUT: QueryTimeout =
    QueryTimeout { time_max: Duration::from_secs(60), advice: "The command ottla sql has no such limit." };
/// The time after which a statement whose client takes no rows makes room for others.
const STALL_STEP: Duration = Duration::from_millis(500);
/// The most characters of a statement that the audit records.
const AUDITED_CHARS_MAX: usize = 16 << 10;

pub(super) const NOT_FETCHED: &str = "the query was stopped, because its rows were not fetched in time";

/// A statement of a script, with all that its thread needs.
pub(super) struct StatementJob {
    pub(super) script: Arc<str>,
    pub(super) range: Range<usize>,
    pub(super) context: PgContext,
    pub(super) formats: Formats,
    pub(super) is_in_transaction: bool,
}

/// A part of a result.
#[derive(Default)]
pub(super) struct PgPiece {
    pub(super) columns: Option<Vec<ResultColumn>>,
    /// Rows and notices.
    pub(super) messages: Replies,
    /// The last piece has it. A statement that counts its rows has no tag.
    pub(super) end: Option<Result<Option<&'static str>, PgError>>,
}

struct PieceWriter {
    host: Host,
    deadline: Arc<QueryDeadline>,
    sender: mpsc::Sender<PgPiece>,
    piece: PgPiece,
    columns: Vec<(ResultColumn, PgType)>,
    formats: Formats,
    takes_flaws: bool,
    failure: Option<PgError>,
}

impl StatementJob {
    fn error(&self, error: &SqlError) -> PgError {
        PgError::of_sql(error, &self.script, self.range.start)
    }

    fn prepare(&self, session: &mut SqlSession) -> Result<Statement<'_>, SqlError> {
        let mut own = SETTINGS.iter().filter_map(|row| Some((row.name, self.context.variables.get(row.name)?)));
        own.try_for_each(|(name, value)| session.set(name, value))?;
        parse_postgres(&self.script[self.range.clone()], &self.context)
    }

    /// Returns the types of the parameters and the columns. Parameters of which `types` has none are inferred first.
    pub(super) async fn describe(
        mut self,
        entrance: &Entrance,
        login: &PgLogin,
        types: Vec<Option<PgType>>,
        abandoned: impl Future<Output = ()>,
    ) -> Result<(Vec<PgType>, Option<Vec<ResultColumn>>), PgError> {
        let work = move |mut session: SqlSession, _| {
            let mut shape_with = |types: &[Option<PgType>]| -> Result<StatementShape, PgError> {
                self.context.parameters =
                    types.iter().map(|of| of.map(|of| PgParameter::of(of, None)).unwrap_or_default()).collect();
                self.prepare(&mut session)
                    .and_then(|statement| session.describe(&statement))
                    .map_err(|error| self.error(&error))
            };
            let inferred = if types.contains(&None) { shape_with(&types)?.parameters } else { Default::default() };
            let own = |(given, number): (&Option<PgType>, usize)| {
                given.unwrap_or_else(|| PgType::of(inferred.get(&number).unwrap_or(&SqlType::String)))
            };
            let types = Vec::from_iter(types.iter().zip(1..).map(own));
            let columns = shape_with(&Vec::from_iter(types.iter().copied().map(Some)))?.columns;
            Ok((types, columns))
        };
        entrance
            .gate
            .run(entrance.service.sql_session(&login.user, login.of_workers.clone()), TIMEOUT, abandoned, work)
            .await?
    }

    pub(super) fn start(self, entrance: &Arc<Entrance>, login: &PgLogin) -> mpsc::Receiver<PgPiece> {
        let (sender, pieces) = mpsc::channel(1);
        let host = entrance.service.host.clone();
        let session = entrance.service.sql_session(&login.user, login.of_workers.clone());
        let query = Object::new("query", format_args!("{:.AUDITED_CHARS_MAX$}", &self.script[self.range.clone()]));
        let event = Event {
            service: AUDITED_AS,
            action: "run a statement".to_owned(),
            actor: login.actor.clone(),
            objects: vec![query],
            ..Event::default()
        };
        let trail = entrance.service.audit.trail();
        let may_change = login.user.may_change;
        let own_host = host.clone();
        let own_sender = sender.clone();
        let work = move |session, deadline| {
            let mut writer = PieceWriter::new(own_host, deadline, own_sender, &self);
            let mut activity = Activity::Read;
            let end = self.execute(session, may_change, &mut activity, &mut writer);
            let outcome = match &end {
                Ok(_) => Outcome::Done,
                Err(error) if error.sqlstate == DENIED => Outcome::Denied(error.sqlstate.to_owned()),
                Err(error) => Outcome::Failed(error.sqlstate.to_owned()),
            };
            writer.piece.end = Some(end);
            _ = writer.send();
            let event = Event { activity, outcome, ..event };
            _ = if activity == Activity::Read { trail.record_routine(event) } else { trail.record(event) };
        };
        let entrance = entrance.clone();
        let running = async move {
            if let Err(refusal) = entrance.gate.run(session, TIMEOUT, sender.closed(), work).await {
                _ = sender.send(PgPiece { end: Some(Err(refusal.into())), ..PgPiece::default() }).await;
            }
        };
        host.tasks.spawn("SQL query", Box::pin(running));
        pieces
    }

    fn execute(
        &self,
        mut session: SqlSession,
        may_change: bool,
        activity: &mut Activity,
        out: &mut PieceWriter,
    ) -> Result<Option<&'static str>, PgError> {
        let statement = self.prepare(&mut session).map_err(|error| self.error(&error))?;
        if statement.changes_cluster() {
            *activity = Activity::Update;
            if !may_change {
                return Err(PgError::new(
                    DENIED,
                    "this user may only read, because ottla.console.editors does not name this user",
                ));
            } else if self.is_in_transaction {
                return Err(PgError::new(
                    "25001",
                    "this statement cannot be rolled back, so it cannot run inside a transaction block; use autocommit",
                ));
            }
        }
        let executed = session.execute(&statement, out).map_err(|error| self.error(&error));
        out.failure.take().map_or(executed, Err).map(|()| statement.postgres_tag())
    }
}

impl PieceWriter {
    fn new(host: Host, deadline: Arc<QueryDeadline>, sender: mpsc::Sender<PgPiece>, job: &StatementJob) -> PieceWriter {
        let takes_flaws = job.context.variables.get(INCOMPLETE_RESULTS).is_some_and(|value| value == "warning");
        PieceWriter {
            host,
            deadline,
            sender,
            piece: PgPiece::default(),
            columns: Vec::new(),
            formats: job.formats.clone(),
            takes_flaws,
            failure: None,
        }
    }

    fn send(&mut self) -> ControlFlow<()> {
        let sent = match self.sender.try_send(std::mem::take(&mut self.piece)) {
            Err(mpsc::error::TrySendError::Full(piece)) => self.send_late(piece),
            sent => sent.is_ok(),
        };
        if !sent {
            self.failure.get_or_insert_with(|| PgError::new(CANCELLED, NOT_FETCHED));
        }
        self.pause(false)
    }

    /// Waits until the client has taken the piece before this one. Returns false if the statement has to end first.
    fn send_late(&self, piece: PgPiece) -> bool {
        for _ in 0..STALL_MAX.as_millis() / STALL_STEP.as_millis() {
            match self.host.within(STALL_STEP, self.sender.reserve()).wait() {
                Some(room) => return room.map(|room| room.send(piece)).is_ok(),
                None if self.deadline.note_stall() => {}
                None => break,
            }
        }
        false
    }
}

impl ResultSink for PieceWriter {
    fn columns(&mut self, columns: Vec<ResultColumn>, _: bool) {
        self.failure = self.failure.take().or(self.formats.check(columns.len()).err());
        self.columns = columns.iter().map(|column| (column.clone(), PgType::of(&column.of))).collect();
        self.piece.columns = Some(columns);
    }

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        if self.failure.is_none() {
            self.failure = self.piece.messages.row(row, &self.columns, &self.formats).err();
        }
        if self.piece.messages.0.len() >= PIECE_BYTES { self.send() } else { self.pause(false) }
    }

    fn deletion(&mut self, _: &[Value]) -> ControlFlow<()> {
        unreachable!("the dialect postgresql has no EMIT")
    }

    fn pause(&mut self, _: bool) -> ControlFlow<()> {
        if self.failure.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn done(&mut self, sentence: &str) {
        self.piece.messages.notice(sentence);
    }

    fn warn(&mut self, sentence: &str) {
        self.piece.messages.warning(sentence);
    }

    /// Drivers hide warnings, so a program would take such a result for the whole truth.
    fn warn_of_flaw(&mut self, sentence: &str) {
        if self.takes_flaws {
            return self.warn(sentence);
        }
        self.failure.get_or_insert_with(|| {
            PgError::new(
                BAD_VALUE,
                format!("{sentence} To get such a result anyway, SET {INCOMPLETE_RESULTS} = warning"),
            )
        });
    }
}
