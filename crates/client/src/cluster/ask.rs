//! A request whose answer may be "later" or "elsewhere": it is sent again until its deadline.

use super::nodes::Address;
use super::{Cluster, RequestError, Route};
use crate::connection::{CallError, Connection, Reply};
use ottla_host::Monotonic;
use ottla_messages::api::{Api, ApiKey, Request};
use ottla_messages::find_coordinator::{self, FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_wire::{ApiVersion, ErrorCode};
use std::sync::Arc;

/// The errors after which another broker may lead or coordinate.
const MOVED: [ErrorCode; 9] = [
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::LEADER_NOT_AVAILABLE,
    ErrorCode::FENCED_LEADER_EPOCH,
    ErrorCode::REPLICA_NOT_AVAILABLE,
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::NOT_COORDINATOR,
    ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ErrorCode::NOT_CONTROLLER,
];

/// What an answer means.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Verdict<T> {
    /// It is the answer.
    Done(T),
    /// The same broker may do it a moment later.
    Again(ErrorCode),
    /// Another broker leads or coordinates.
    Moved(ErrorCode),
    /// It will not be done.
    Refused(ErrorCode, Option<String>),
}

impl<T> Verdict<T> {
    /// Reads an error code as Kafka's clients do; `done` makes the result if there is no error.
    pub(crate) fn of(code: i16, message: Option<&str>, done: impl FnOnce() -> T) -> Verdict<T> {
        match ErrorCode::from_code(code) {
            ErrorCode::NONE => Verdict::Done(done()),
            code if MOVED.contains(&code) => Verdict::Moved(code),
            code if code.retriable() => Verdict::Again(code),
            code => Verdict::Refused(code, message.map(str::to_owned)),
        }
    }
}

impl Cluster {
    /// Sends a request along a route, and lets `judge` read the answer. Moved leaders and coordinators are found again,
    /// and what may pass is tried again until `deadline`.
    pub(crate) async fn ask<R: Request, T>(
        &self,
        route: &Route,
        request: &R,
        deadline: Monotonic,
        judge: impl FnMut(<R::Api as Api>::Response<'_>, ApiVersion) -> Verdict<T>,
    ) -> Result<T, RequestError> {
        self.ask_at_most(route, request, None, deadline, judge).await
    }

    /// Like [`Cluster::ask`], in no newer version than `at_most`.
    pub(crate) async fn ask_at_most<R: Request, T>(
        &self,
        route: &Route,
        request: &R,
        at_most: Option<ApiVersion>,
        deadline: Monotonic,
        mut judge: impl FnMut(<R::Api as Api>::Response<'_>, ApiVersion) -> Verdict<T>,
    ) -> Result<T, RequestError> {
        let mut failures = 0;
        loop {
            let refused = |code, message| RequestError::Refused { subject: route.to_string(), code, message };
            let (error, has_moved) = match self.try_once(route, request, at_most, deadline).await {
                Ok(reply) => match judge(self.body(&reply, route)?, reply.version()) {
                    Verdict::Done(done) => return Ok(done),
                    Verdict::Again(code) => (refused(code, None), false),
                    Verdict::Moved(code) => (refused(code, None), true),
                    Verdict::Refused(code, message) => return Err(refused(code, message)),
                },
                Err(error) if error.may_pass() => (error, true),
                Err(error) => return Err(error),
            };
            if has_moved {
                self.moved(route);
            }
            failures += 1;
            self.wait_to_retry(failures, deadline, error).await?;
        }
    }

    /// Ends after the pause before the next try, or returns the error if the deadline comes first.
    pub(crate) async fn wait_to_retry(
        &self,
        failures: u32,
        deadline: Monotonic,
        error: RequestError,
    ) -> Result<(), RequestError> {
        let again = self.now() + self.pause_after(failures);
        if again >= deadline {
            return Err(error);
        }
        self.host.tasks.sleep_until(again).await;
        Ok(())
    }

    /// Sends a request once. A leader or a coordinator that has moved or failed is forgotten, so that the caller's next
    /// attempt finds its successor.
    pub(crate) async fn once<R: Request>(
        &self,
        route: &Route,
        request: &R,
        deadline: Monotonic,
    ) -> Result<Reply<R::Api>, RequestError> {
        let result = self.try_once(route, request, None, deadline).await;
        let has_moved = |reply: &Reply<R::Api>| {
            reply.body().is_ok_and(|response| MOVED.iter().any(|code| R::Api::has_error(&response, *code)))
        };
        let can_move = !matches!(route, Route::Any | Route::Broker(_));
        if can_move && result.as_ref().map_or_else(RequestError::may_pass, has_moved) {
            self.moved(route);
        }
        result
    }

    async fn try_once<R: Request>(
        &self,
        route: &Route,
        request: &R,
        at_most: Option<ApiVersion>,
        deadline: Monotonic,
    ) -> Result<Reply<R::Api>, RequestError> {
        let connection = self.shared(route, deadline).await?;
        self.exchange(&connection, request, at_most, deadline).await
    }

    /// Sends a request on a connection. A broker that does not answer within `request.timeout.ms` loses the connection, so
    /// that the next request does not wait behind this one. The time counts on across calls with earlier deadlines.
    pub(crate) async fn exchange<R: Request>(
        &self,
        connection: &Connection,
        request: &R,
        at_most: Option<ApiVersion>,
        deadline: Monotonic,
    ) -> Result<Reply<R::Api>, RequestError> {
        let latest = self.answer_until(Monotonic(u64::MAX));
        let reply = connection.call(request, at_most, latest.min(deadline)).await;
        Ok(reply.inspect_err(|error| self.give_up_if_silent(connection, error, latest))?)
    }

    /// Gives a connection up if a call has timed out at `latest`, which is `request.timeout.ms` after its start.
    pub(crate) fn give_up_if_silent(&self, connection: &Connection, error: &CallError, latest: Monotonic) {
        if matches!(error, CallError::TimedOut { .. })
            && (self.now() >= latest || connection.has_been_silent_for(self.request_timeout))
        {
            connection.give_up();
            self.nodes.give_up(connection.peer());
        }
    }

    fn body<'r, A: Api>(&self, reply: &'r Reply<A>, route: &Route) -> Result<A::Response<'r>, RequestError> {
        let peer: Arc<str> = route.to_string().into();
        reply.body().map_err(|error| RequestError::Unreadable { peer, api: A::KEY, error })
    }

    /// Forgets who leads or coordinates, so that the next use asks again.
    pub(crate) fn moved(&self, route: &Route) {
        self.coordinators.lock().remove(route);
        match route {
            Route::Leader(..) | Route::Broker(_) | Route::Controller => self.refresh(),
            Route::Any | Route::Group(_) | Route::Transaction(_) | Route::Share(_) => {}
        }
    }

    /// Returns the address of a coordinator, which is asked for if it is not known.
    pub(super) async fn coordinator(&self, route: &Route, deadline: Monotonic) -> Result<Address, RequestError> {
        if let Some(known) = self.coordinators.lock().get(route) {
            return Ok(known.clone());
        }
        let Some((key_type, key)) = route.coordinator() else { return Err(RequestError::Closed) };
        let connection = self.any(super::Lane::Short, deadline).await?;
        let versions = connection.versions(ApiKey::FindCoordinator);
        let is_batched = versions.is_some_and(|versions| ApiVersion(versions.max).can(find_coordinator::BATCHED));
        let request = if is_batched {
            FindCoordinatorRequest { key: "".into(), key_type, coordinator_keys: vec![key.into()] }
        } else {
            FindCoordinatorRequest { key: key.into(), key_type, coordinator_keys: Vec::new() }
        };
        let reply = self.exchange(&connection, &request, None, deadline).await?;
        let address = found(&self.body(&reply, route)?, route)?;
        self.coordinators.lock().insert(route.clone(), address.clone());
        Ok(address)
    }
}

/// Reads the address of a coordinator in either layout.
fn found(response: &FindCoordinatorResponse<'_>, route: &Route) -> Result<Address, RequestError> {
    let (host, port, code, message) = match response.coordinators.first() {
        Some(found) => (&found.host, found.port, found.error_code, &found.error_message),
        None => (&response.host, response.port, response.error_code, &response.error_message),
    };
    let code = ErrorCode::from_code(code);
    let port = u16::try_from(port).ok().filter(|_| !code.is_error());
    let code = if code.is_error() { code } else { ErrorCode::COORDINATOR_NOT_AVAILABLE };
    let message = message.as_deref().map(str::to_owned);
    let refused = || RequestError::Refused { subject: route.to_string(), code, message };
    Ok((host.as_ref().into(), port.ok_or_else(refused)?))
}
