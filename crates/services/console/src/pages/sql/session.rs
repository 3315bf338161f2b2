//! Runs SQL as the user: with that user's client, with the console's masks, and with its rules for Connect and the registry.

use super::results::{OutputPart, PageSink, TIME_MAX, USE_COMMAND};
use crate::cluster::Cluster;
use crate::pages::records::searches;
use crate::pages::sections::{guard, own_topics};
use crate::services::{Call, ServiceError};
use crate::visit::{PageContext, Problem};
use ottla_host::Host;
use ottla_net::http::{Method, StatusCode, disconnected};
use ottla_schema::client::SchemaCache;
use ottla_search::display::Masks;
use ottla_sql::{
    ConnectApi, QueryDeadline, QueryGate, QueryTimeout, ResultSink, SqlEndpoints, SqlSession, Statement, parse,
};
use serde_json::{Value, json};
use std::sync::{Arc, mpsc};
use std::time::Duration;

/// The statements of a cluster that run at once, and the time for which a further one waits.
const STATEMENTS_MAX: usize = 4;
const WAIT_MAX: Duration = Duration::from_secs(60);

type PendingResponse = mpsc::Receiver<Result<Value, ServiceError>>;

struct ClusterGate(QueryGate);

impl Default for ClusterGate {
    fn default() -> ClusterGate {
        ClusterGate(QueryGate::new("console-sql", STATEMENTS_MAX, WAIT_MAX))
    }
}

/// Connect with the console's login, as far as the user's rights on the topic of connectors allow it.
struct GuardedWorkers {
    host: Host,
    cluster: Arc<Cluster>,
    /// Why the user may not see connectors, and why that user may not change them.
    refusals: [Option<String>; 2],
}

impl GuardedWorkers {
    /// Sends a request, and returns the receiver of its response.
    fn start(&self, method: Method, target: &str, body: Option<&Value>) -> Result<PendingResponse, String> {
        self.refusals[usize::from(method != Method::GET)].clone().map_or(Ok(()), Err)?;
        let call = body.cloned().into_iter().fold(Call::new(method, target, &[]), Call::with);
        let (host, cluster) = (self.host.clone(), self.cluster.clone());
        let (sender, receiver) = mpsc::sync_channel(1);
        let request = async move {
            if let Some(service) = &cluster.config.services.connect {
                drop(sender.send(service.send(&host, &call).await));
            }
        };
        self.host.tasks.spawn("SQL request", Box::pin(request));
        Ok(receiver)
    }
}

impl ConnectApi for GuardedWorkers {
    fn peek(&self, target: &str, timeout: Duration) -> Option<Value> {
        self.start(Method::GET, target, None).ok()?.recv_timeout(timeout).ok()?.ok()
    }

    fn send(&self, method: Method, target: &str, body: Option<&Value>) -> Result<(StatusCode, Value), String> {
        match self.start(method, target, body)?.recv().map_err(|_| "the console is stopping")? {
            Ok(json) => Ok((StatusCode::OK, json)),
            Err(ServiceError::Missing(text)) => Ok((StatusCode::NOT_FOUND, json!({ "message": text }))),
            Err(ServiceError::Refused(text)) => Ok((StatusCode::BAD_REQUEST, json!({ "message": text }))),
            Err(ServiceError::Unavailable(text)) => Err(text),
        }
    }
}

/// Runs statements within the limits of a page, and returns what they show.
pub(super) async fn run_script(cx: &PageContext, script: String) -> Result<Vec<OutputPart>, Problem> {
    let work = move |mut session: SqlSession, deadline| {
        let mut sink = PageSink::new(deadline);
        if let Some(error) = execute(&mut session, &script, &mut sink) {
            sink.fail(error);
        }
        sink.shown
    };
    with_session(cx, TIME_MAX, work).await
}

/// Runs statements up to the first error, and returns that error with its place in the script.
pub(super) fn execute(session: &mut SqlSession, script: &str, out: &mut dyn ResultSink) -> Option<String> {
    let execute = |all: Vec<Statement<'_>>| all.iter().try_for_each(|it| session.execute(it, out));
    parse(script).and_then(execute).err().map(|error| error.in_script(script).to_string())
}

/// Runs work that blocks on a thread, with a new session.
pub(super) async fn with_session<T: Send + 'static>(
    cx: &PageContext,
    time_max: Duration,
    work: impl FnOnce(SqlSession, Arc<QueryDeadline>) -> T + Send + 'static,
) -> Result<T, Problem> {
    let session = Box::pin(session(cx)).await?;
    let gate = cx.cluster.kept::<ClusterGate>();
    let timeout = QueryTimeout { time_max, advice: USE_COMMAND };
    let result = Box::pin(gate.0.run(session, timeout, disconnected(&cx.request), work)).await;
    result.map_err(|refusal| Problem::unavailable(refusal.to_string()))
}

async fn session(cx: &PageContext) -> Result<SqlSession, Problem> {
    let refusals = match guard::workers(cx).await {
        Ok(workers) => [None, workers.writable().err().map(|problem| problem.text)],
        Err(problem) => [Some(problem.text.clone()), Some(problem.text)],
    };
    let decoding = cx.cluster.config.services.decoding.as_ref();
    let registry = searches(cx)?.schemas().map(SchemaCache::client);
    let masks = Masks::parse(&cx.options().masks)?;
    let cluster = cx.cluster.clone();
    let protection = move |topic: &str| own_topics::protection(&cluster.config.options, topic);
    Ok(SqlSession::new(SqlEndpoints {
        client: cx.client().await?,
        registry,
        registry_url: decoding.and_then(|it| it.get("schema.registry.url")).filter(|url| !url.contains('@')).cloned(),
        connect: Box::new(GuardedWorkers { host: cx.host.clone(), cluster: cx.cluster.clone(), refusals }),
        masks: Some(Arc::new(move |topic| masks.of(topic))),
        protection: Some(Box::new(protection)),
    }))
}
