//! A connection after its login: simple queries, prepared statements and portals.

use super::prepared::{Portal, PreparedStatement, types_of};
use super::replies::{BAD_LOGIN, CANCELLED, PgError, Signal, TOO_LARGE, UNSUPPORTED, first_rows};
use super::requests::{Binding, CancelKey, ClientMessage, Formats, PreparedKind};
use super::running::{NOT_FETCHED, PgPiece, StatementJob};
use super::socket::{Hangup, PgSocket};
use super::startup::{Entrance, PgLogin, Visitor};
use super::state::{REPORTED, SessionState};
use ottla_sql::{PgCommand, PgContext, PgParameter, PgType, ResultColumn, Value, split_postgres};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::Notify;

const MESSAGE_BYTES_MAX: usize = 1 << 20;
/// The prepared statements of a connection together.
const PREPARED_BYTES_MAX: usize = 4 << 20;
/// A suspended portal may hold a thread.
const PORTALS_MAX: usize = 4;

pub(super) struct PgConnection {
    entrance: Arc<Entrance>,
    socket: PgSocket,
    login: PgLogin,
    state: SessionState,
    key: CancelKey,
    cancelled: Arc<Notify>,
    statements: BTreeMap<String, PreparedStatement>,
    portals: BTreeMap<String, Portal>,
}

/// Why a message has not been carried out.
enum RequestFailure {
    Statement(PgError),
    Connection(Hangup),
}

impl From<PgError> for RequestFailure {
    fn from(error: PgError) -> RequestFailure {
        RequestFailure::Statement(error)
    }
}

impl From<std::io::Error> for RequestFailure {
    fn from(error: std::io::Error) -> RequestFailure {
        RequestFailure::Connection(error.into())
    }
}

impl PgConnection {
    pub(super) fn new(entrance: Arc<Entrance>, Visitor { socket, login, state }: Visitor) -> PgConnection {
        let mut key = CancelKey::default();
        socket.host.chance.fill("postgresql cancel key", &mut key);
        // Clients take the first half for a positive process id.
        key[0] &= 0x7f;
        let cancelled = Arc::<Notify>::default();
        entrance.cancellers.lock().insert(key, cancelled.clone());
        PgConnection {
            entrance,
            socket,
            login,
            state,
            key,
            cancelled,
            statements: BTreeMap::new(),
            portals: BTreeMap::new(),
        }
    }

    pub(super) async fn serve(mut self) {
        for name in REPORTED {
            self.socket.replies.variable(name, self.state.value(&name.to_ascii_lowercase()).unwrap_or_default());
        }
        self.socket.replies.cancel_key(self.key);
        let Err(why) = self.exchange().await;
        self.socket.hang_up(why).await;
    }

    /// After an error in the extended protocol, all messages up to the next `Sync` are skipped.
    async fn exchange(&mut self) -> Result<Infallible, Hangup> {
        self.ready().await?;
        let mut is_skipping = false;
        loop {
            let (tag, body) = self.socket.message(MESSAGE_BYTES_MAX).await?;
            let message = ClientMessage::decode(tag, &body);
            let message = message.ok_or_else(|| {
                PgError::protocol(format!("the message {:?} is unknown, malformed or not UTF-8", char::from(tag)))
            })?;
            if is_skipping && !matches!(message, ClientMessage::Sync | ClientMessage::Terminate) {
                continue;
            }
            let is_last = matches!(message, ClientMessage::Sync | ClientMessage::Query(_));
            is_skipping = match self.handle(message).await {
                Ok(()) => false,
                Err(RequestFailure::Connection(why)) => return Err(why),
                Err(RequestFailure::Statement(error)) => {
                    self.state.note_error();
                    self.socket.replies.error(&error);
                    self.socket.flush().await?;
                    !is_last
                }
            };
            if is_last { self.ready().await? } else { self.socket.flush_if_full().await? }
        }
    }

    async fn ready(&mut self) -> std::io::Result<()> {
        if !self.state.is_in_transaction() {
            self.portals.clear();
        }
        self.socket.replies.ready(self.state.status());
        self.socket.flush().await
    }

    async fn handle(&mut self, message: ClientMessage<'_>) -> Result<(), RequestFailure> {
        match message {
            ClientMessage::Query(script) => self.query(script.into()).await?,
            ClientMessage::Parse { name, text, oids } => self.parse(name, text, &oids)?,
            ClientMessage::Bind(binding) => self.bind(&binding).await?,
            ClientMessage::Describe(PreparedKind::Statement, name) => self.describe_statement(name).await?,
            ClientMessage::Describe(PreparedKind::Portal, name) => {
                let mut portal = self.take_portal(name)?;
                self.begin(&mut portal).await?;
                self.describe_columns(portal.rest.columns.as_deref(), &portal.formats);
                self.portals.insert(name.to_owned(), portal);
            }
            ClientMessage::Execute { portal: name, rows_max } => {
                let mut portal = self.take_portal(name)?;
                if !self.execute(&mut portal, if rows_max == 0 { u64::MAX } else { rows_max.into() }).await? {
                    self.portals.insert(name.to_owned(), portal);
                }
            }
            ClientMessage::Close(target, name) => {
                if target == PreparedKind::Portal {
                    drop(self.portals.remove(name))
                } else {
                    drop(self.statements.remove(name))
                }
                self.socket.replies.signal(Signal::Closed);
            }
            ClientMessage::Flush => self.socket.flush().await?,
            ClientMessage::Sync => {}
            ClientMessage::Password(_) => {
                return Err(RequestFailure::Connection(PgError::protocol("the login is over").into()));
            }
            ClientMessage::Terminate => return Err(RequestFailure::Connection(Hangup::Silent)),
        }
        Ok(())
    }

    async fn query(&mut self, script: Arc<str>) -> Result<(), RequestFailure> {
        let parts = split_postgres(&script).map_err(|error| PgError::of_sql(&error, &script, 0))?;
        if parts.is_empty() {
            self.socket.replies.signal(Signal::EmptyQuery);
        }
        for part in parts {
            let statement =
                PreparedStatement { script: script.clone(), part: Some(part), types: Vec::new(), described: None };
            let mut portal = Portal::new(statement, Vec::new(), Formats::default());
            self.begin(&mut portal).await?;
            portal.rest.columns.iter().for_each(|columns| self.socket.replies.columns(columns, &portal.formats));
            self.execute(&mut portal, u64::MAX).await?;
            self.socket.flush_if_full().await?;
        }
        Ok(())
    }

    fn parse(&mut self, name: &str, text: &str, oids: &[u32]) -> Result<(), PgError> {
        if !name.is_empty() && self.statements.contains_key(name) {
            return Err(PgError::new("42P05", format!("the prepared statement {name:.100} exists already")));
        }
        let statement = PreparedStatement::new(text, oids)?;
        self.statements.remove(name);
        let all = self.statements.iter().map(|(name, it)| (name.as_str(), it)).chain([(name, &statement)]);
        if all.map(|(name, it)| name.len() + it.bytes()).sum::<usize>() > PREPARED_BYTES_MAX {
            return Err(PgError::new(
                TOO_LARGE,
                format!("the prepared statements of a connection have at most {PREPARED_BYTES_MAX} bytes; close some"),
            ));
        }
        self.statements.insert(name.to_owned(), statement);
        self.socket.replies.signal(Signal::Parsed);
        Ok(())
    }

    async fn bind(&mut self, binding: &Binding<'_>) -> Result<(), RequestFailure> {
        if self.prepared(binding.statement)?.types.contains(&None) {
            self.infer(binding.statement).await?;
        }
        let statement = self.prepared(binding.statement)?.clone();
        let parameters = statement.parameters(binding)?;
        self.portals.remove(binding.portal);
        if self.portals.len() == PORTALS_MAX {
            return Err(PgError::new(
                TOO_LARGE,
                format!("a connection has at most {PORTALS_MAX} open results; close one"),
            )
            .into());
        }
        self.portals
            .insert(binding.portal.to_owned(), Portal::new(statement, parameters, binding.result_formats.clone()));
        self.socket.replies.signal(Signal::Bound);
        Ok(())
    }

    fn prepared(&mut self, name: &str) -> Result<&mut PreparedStatement, PgError> {
        self.statements
            .get_mut(name)
            .ok_or_else(|| PgError::new("26000", format!("there is no prepared statement {name:.100}")))
    }

    fn take_portal(&mut self, name: &str) -> Result<Portal, PgError> {
        self.portals.remove(name).ok_or_else(|| PgError::new("34000", format!("there is no portal {name:.100}")))
    }

    async fn describe_statement(&mut self, name: &str) -> Result<(), RequestFailure> {
        let columns = self.infer(name).await?;
        let statement = self.prepared(name)?;
        statement.described = columns.as_deref().map(types_of);
        let types = Vec::from_iter(statement.types.iter().flatten().copied());
        self.socket.replies.parameter_types(&types);
        self.describe_columns(columns.as_deref(), &Formats::default());
        Ok(())
    }

    fn describe_columns(&mut self, columns: Option<&[ResultColumn]>, formats: &Formats) {
        match columns {
            Some(columns) => self.socket.replies.columns(columns, formats),
            None => self.socket.replies.signal(Signal::NoData),
        }
    }

    /// Gives each parameter of a statement a type, and returns its columns.
    async fn infer(&mut self, name: &str) -> Result<Option<Vec<ResultColumn>>, RequestFailure> {
        let statement = self.prepared(name)?.clone();
        let Some(job) = self.job(&statement, Vec::new(), Formats::default()).await? else {
            return Ok(statement.own_columns());
        };
        let abandoned = async {
            tokio::select! {
                biased;
                () = self.cancelled.notified() => {}
                () = self.socket.closed() => {}
            }
        };
        let (types, columns) = Box::pin(job.describe(&self.entrance, &self.login, statement.types, abandoned)).await?;
        self.prepared(name)?.types = types.into_iter().map(Some).collect();
        Ok(columns)
    }

    /// Returns None for a statement that needs no session.
    async fn job(
        &mut self,
        statement: &PreparedStatement,
        parameters: Vec<PgParameter>,
        formats: Formats,
    ) -> Result<Option<StatementJob>, RequestFailure> {
        let Some(part) = &statement.part else { return Ok(None) };
        self.state.admit(part.command.as_ref())?;
        if !self.entrance.service.logins.holds(&self.login.user).await {
            return Err(RequestFailure::Connection(PgError::new(BAD_LOGIN, "the login no longer holds").into()));
        }
        Ok(part.command.is_none().then(|| StatementJob {
            script: statement.script.clone(),
            range: part.range.clone(),
            context: PgContext { parameters, variables: self.state.variables.clone() },
            formats,
            is_in_transaction: self.state.is_in_transaction(),
        }))
    }

    /// Runs a portal until its columns are known.
    async fn begin(&mut self, portal: &mut Portal) -> Result<(), RequestFailure> {
        if portal.pieces.is_some() {
            return Ok(self.state.admit(None)?);
        }
        let Some(job) =
            self.job(&portal.statement, std::mem::take(&mut portal.parameters), portal.formats.clone()).await?
        else {
            portal.rest.columns = portal.statement.own_columns();
            return Ok(());
        };
        portal.pieces = Some(job.start(&self.entrance, &self.login));
        self.receive(portal).await?;
        match (&portal.rest, &portal.statement.described) {
            (PgPiece { columns: None, end: Some(Err(error)), messages }, _) => {
                self.socket.replies.0.extend(&messages.0);
                Err(error.clone().into())
            }
            (PgPiece { columns: Some(columns), .. }, Some(described)) if types_of(columns) != *described => {
                // Drivers prepare a statement again after exactly this message.
                Err(PgError::new(UNSUPPORTED, "cached plan must not change result type").into())
            }
            _ => Ok(()),
        }
    }

    async fn receive(&mut self, portal: &mut Portal) -> Result<(), RequestFailure> {
        let pieces = portal.pieces.as_mut().expect("only a portal that runs waits for a piece");
        let piece = tokio::select! {
            biased;
            piece = pieces.recv() => piece.ok_or_else(|| PgError::new(CANCELLED, NOT_FETCHED))?,
            () = self.cancelled.notified() => return Err(cancelled().into()),
            () = self.socket.closed() => return Err(RequestFailure::Connection(Hangup::Silent)),
        };
        portal.rest = PgPiece { columns: portal.rest.columns.take().or(piece.columns), ..piece };
        Ok(())
    }

    /// Sends at most so many rows, and returns whether the portal has ended.
    async fn execute(&mut self, portal: &mut Portal, rows_max: u64) -> Result<bool, RequestFailure> {
        let cancel = self.cancelled.clone();
        let mut cancel = pin!(cancel.notified());
        self.begin(portal).await?;
        if portal.pieces.is_none() {
            return Ok(self.command(portal).map(|()| true)?);
        }
        let mut count = 0;
        loop {
            let (bytes, rows) = first_rows(&portal.rest.messages.0, rows_max - count);
            self.socket.replies.0.extend(portal.rest.messages.0.drain(..bytes));
            count += rows;
            if count == rows_max {
                self.socket.replies.signal(Signal::Suspended);
                return Ok(false);
            } else if let Some(end) = portal.rest.end.take() {
                self.socket.replies.complete(&end?.map_or_else(|| format!("SELECT {count}"), str::to_owned));
                return Ok(true);
            }
            self.socket.flush_if_full().await?;
            if cancel.as_mut().enable() {
                return Err(cancelled().into());
            }
            self.receive(portal).await?;
        }
    }

    fn command(&mut self, portal: &Portal) -> Result<(), PgError> {
        let Some(command) = portal.statement.command() else {
            self.socket.replies.signal(Signal::EmptyQuery);
            return Ok(());
        };
        match command {
            PgCommand::Show(name) => {
                let columns =
                    Vec::from_iter(portal.rest.columns.iter().flatten().map(|it| (it.clone(), PgType::of(&it.of))));
                self.socket.replies.row(
                    &[Value::String(self.state.value(name)?.to_owned())],
                    &columns,
                    &portal.formats,
                )?;
            }
            PgCommand::Deallocate(Some(name)) => drop(self.statements.remove(name)),
            PgCommand::Deallocate(None) | PgCommand::Discard => self.statements.clear(),
            _ => {}
        }
        self.socket.replies.complete(self.state.apply(command)?);
        Ok(())
    }
}

impl Drop for PgConnection {
    fn drop(&mut self) {
        self.entrance.cancellers.lock().remove(&self.key);
    }
}

fn cancelled() -> PgError {
    PgError::new(CANCELLED, "canceling statement due to user request; a statement that changes a view goes on")
}
