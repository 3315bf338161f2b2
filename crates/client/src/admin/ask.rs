//! Sends the requests of the admin client, and repeats them while their errors may pass.
//!
//! Futures are compiled in every crate that awaits them. So the generic methods are thin, and the loops take an [`AnyRequest`].

use super::brokers::Brokers;
use super::{Admin, read};
use crate::cluster::{RequestError, Route};
use crate::connection::{Reply, Unnamed};
use ottla_host::{BoxFuture, Monotonic};
use ottla_messages::api::{Api, ApiKey, Request};
use ottla_wire::ids::BrokerId;
use ottla_wire::{ApiVersion, EncodeError, Encoder, ErrorCode};

/// Errors after which the same request may succeed a moment later, perhaps at another broker.
pub(super) const PASSING: [ErrorCode; 5] = [
    ErrorCode::NOT_CONTROLLER,
    ErrorCode::NOT_COORDINATOR,
    ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode::CONCURRENT_TRANSACTIONS,
];

/// A request of any API.
trait AnyRequest: Sync {
    fn api(&self) -> ApiKey;

    fn write(&self, out: &mut Encoder, version: ApiVersion) -> Result<(), EncodeError>;

    /// Returns the first of `codes` that the reply has in any of its parts.
    fn error_among(&self, reply: &Reply<Unnamed>, codes: &[ErrorCode]) -> Result<Option<ErrorCode>, RequestError>;
}

impl<R: Request + Sync> AnyRequest for R {
    fn api(&self) -> ApiKey {
        R::Api::KEY
    }

    fn write(&self, out: &mut Encoder, version: ApiVersion) -> Result<(), EncodeError> {
        self.encode(out, version)
    }

    fn error_among(&self, reply: &Reply<Unnamed>, codes: &[ErrorCode]) -> Result<Option<ErrorCode>, RequestError> {
        let reply = reply.named::<R::Api>();
        let response = read(&reply)?;
        Ok(codes.iter().copied().find(|code| R::Api::has_error(&response, *code)))
    }
}

type Asking<'a, T> = BoxFuture<'a, Result<T, RequestError>>;

impl Admin {
    /// Sends a request until the answer is final or time is up.
    pub(super) async fn ask<R: Request + Sync>(
        &self,
        route: &Route,
        request: &R,
    ) -> Result<Reply<R::Api>, RequestError> {
        Ok(self.until_final(None, route, request).await?.named())
    }

    /// Sends a request that has no noun, in a version that is not above `at_most`. It is repeated while a coordinator or the
    /// controller moves. The answer comes back as it is, because results borrow from it.
    ///
    /// # Errors
    /// There is no final answer within `default.api.timeout.ms`.
    pub async fn ask_in<R: Request + Sync>(
        &self,
        at_most: Option<ApiVersion>,
        route: &Route,
        request: &R,
    ) -> Result<Reply<R::Api>, RequestError> {
        Ok(self.until_final(at_most, route, request).await?.named())
    }

    /// Sends a request to every broker. If one leaves meanwhile, all are asked again, because others have then what it had.
    pub(super) async fn ask_all<R: Request + Sync>(
        &self,
        request: &R,
    ) -> Result<Vec<(BrokerId, Reply<R::Api>)>, RequestError> {
        let replies = self.of_every_broker(request).await?;
        Ok(replies.iter().map(|(broker, reply)| (*broker, reply.named())).collect())
    }

    /// Sends a request once. A broker that is not in the cluster is not waited for.
    pub(super) async fn once<R: Request + Sync>(
        &self,
        at_most: Option<ApiVersion>,
        route: &Route,
        request: &R,
    ) -> Result<Reply<R::Api>, RequestError> {
        Ok(self.attempt(at_most, route, request).await?.named())
    }

    fn until_final<'a>(
        &'a self,
        at_most: Option<ApiVersion>,
        route: &'a Route,
        request: &'a dyn AnyRequest,
    ) -> Asking<'a, Reply<Unnamed>> {
        Box::pin(async move {
            let cluster = self.cluster();
            let deadline = cluster.deadline();
            let has_moved = matches!(route, Route::Leader(..)).then_some(ErrorCode::NOT_LEADER_OR_FOLLOWER);
            let passing: Vec<ErrorCode> = PASSING.into_iter().chain(has_moved).collect();
            let mut failures = 0;
            loop {
                let error = match self.attempt(at_most, route, request).await {
                    Ok(reply) => match request.error_among(&reply, &passing)? {
                        Some(code) => RequestError::Refused { subject: route.to_string(), code, message: None },
                        None => return Ok(reply),
                    },
                    Err(error) if error.may_pass() => error,
                    Err(error) => return Err(error),
                };
                cluster.moved(route);
                failures += 1;
                cluster.wait_to_retry(failures, deadline, error).await?;
            }
        })
    }

    fn of_every_broker<'a>(&'a self, request: &'a dyn AnyRequest) -> Asking<'a, Vec<(BrokerId, Reply<Unnamed>)>> {
        Box::pin(async move {
            let cluster = self.cluster();
            let deadline = cluster.deadline();
            let mut failures = 0;
            'again: loop {
                let mut replies = Vec::new();
                for broker in self.list(Brokers::all()).await? {
                    match self.until_final(None, &Route::Broker(broker.id), request).await {
                        Ok(reply) => replies.push((broker.id, reply)),
                        Err(error) if error.code() == Some(ErrorCode::BROKER_NOT_AVAILABLE) => {
                            failures += 1;
                            cluster.wait_to_retry(failures, deadline, error).await?;
                            continue 'again;
                        }
                        Err(error) => return Err(error),
                    }
                }
                return Ok(replies);
            }
        })
    }

    fn attempt<'a>(
        &'a self,
        at_most: Option<ApiVersion>,
        route: &'a Route,
        request: &'a dyn AnyRequest,
    ) -> Asking<'a, Reply<Unnamed>> {
        Box::pin(async move {
            let cluster = self.cluster();
            if let Route::Broker(id) = route
                && !cluster.metadata().brokers.contains_key(id)
            {
                cluster.load().await?;
            }
            let latest = cluster.answer_until(Monotonic(u64::MAX));
            let deadline = latest.min(cluster.deadline());
            let connection = cluster.shared(route, deadline).await?;
            let call =
                connection.call_unnamed(request.api(), &|out, version| request.write(out, version), at_most, deadline);
            Ok(call.await.inspect_err(|error| cluster.give_up_if_silent(&connection, error, latest))?)
        })
    }
}
