//! Routes about the worker itself: version, health, metrics and log levels.

use super::call::{Call, ok, with_json};
use super::connectors::draft;
use crate::KAFKA_VERSION;
use crate::herd::{Outcome, Refusal};
use ottla_host::metric::{CONTENT_TYPE, Registry, Scrape};
use ottla_host::real::ProcessMetrics;
use ottla_net::http::{self, Response, StatusCode, empty};
use serde_json::json;
use std::time::Duration;

const HEALTH_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn version(call: &Call) -> Outcome<Response> {
    let commit = concat!("ottla-", env!("CARGO_PKG_VERSION"));
    ok(&json!({ "version": KAFKA_VERSION, "commit": commit, "kafka_cluster_id": call.herd.cluster_id }))
}

/// KIP-1017.
pub(super) async fn health(call: &Call) -> Outcome<Response> {
    let (code, status, message) = match call.herd.host.within(HEALTH_TIMEOUT, call.herd.healthy()).await {
        Some(()) => (StatusCode::OK, "healthy", "Worker has completed startup and is ready to handle requests."),
        None if call.herd.is_ready() => (
            StatusCode::INTERNAL_SERVER_ERROR,
            "unhealthy",
            "Worker was unable to handle this request and may be unable to handle other requests.",
        ),
        None => (StatusCode::SERVICE_UNAVAILABLE, "starting", "Worker is still starting up."),
    };
    Ok(with_json(code, &json!({ "status": status, "message": message })))
}

pub(super) async fn metrics(call: &Call) -> Outcome<Response> {
    let (registry, herd) = (Registry::new(), call.herd.clone());
    registry.register(Box::new(ProcessMetrics));
    registry.register(Box::new(move |scrape: &mut Scrape<'_>| herd.scrape(scrape)));
    Ok(http::response(StatusCode::OK, CONTENT_TYPE, registry.text(call.herd.host.clock.monotonic())))
}

pub(super) async fn loggers(call: &Call) -> Outcome<Response> {
    ok(&call.herd.loggers.all())
}

pub(super) async fn logger(call: &Call) -> Outcome<Response> {
    let logger = call.herd.loggers.all().remove(call.name());
    ok(&logger.ok_or_else(|| Refusal::NotFound(format!("Logger {} not found.", call.name())))?)
}

pub(super) async fn set_level(call: &Call) -> Outcome<Response> {
    let Some(level) = draft(call.body()?)?.remove("level").flatten() else {
        return Err(Refusal::Invalid("Desired 'level' parameter was not specified in request.".to_owned()));
    };
    if !call.herd.loggers.knows_level(&level) {
        return Err(Refusal::NotFound(format!("invalid log level '{level}'.")));
    }
    if !call.query.get("scope").is_some_and(|scope| scope.eq_ignore_ascii_case("cluster")) {
        return ok(&call.herd.loggers.set(call.name(), &level));
    }
    call.herd.set_level_everywhere(call.name(), &level).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
