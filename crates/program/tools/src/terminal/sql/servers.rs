//! The session of `ottla sql`, on the servers that its settings name.

use super::interrupt::Interrupt;
use super::printer::{ResultPrinter, ResultStyle};
use crate::clients::registry::URL;
use crate::connection::{Properties, admin_client, named_brokers};
use crate::failure::{Failure, While};
use crate::terminal::endpoints::{CONNECT_URL, connect_nodes, registry_settings};
use crate::terminal::rest::RestServer;
use ottla_host::real::Runtime;
use ottla_net::http::{Method, Nodes, StatusCode};
use ottla_schema::client::RegistryClient;
use ottla_sql::{ConnectApi, SqlEndpoints, SqlSession, parse};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

struct NamedWorkers {
    /// Only a statement that needs Connect fails without it.
    nodes: Result<Nodes, Failure>,
    runtime: Runtime,
}

impl NamedWorkers {
    fn server(&self) -> Result<RestServer<'_>, String> {
        let nodes = self.nodes.as_ref().map_err(Failure::to_string)?;
        Ok(RestServer { title: "Connect", option: "--connect", nodes, runtime: &self.runtime })
    }
}

impl ConnectApi for NamedWorkers {
    fn send(&self, method: Method, target: &str, body: Option<&Value>) -> Result<(StatusCode, Value), String> {
        self.server()?.send(method, target, body).map(|reply| (reply.status, reply.body)).map_err(|why| why.to_string())
    }

    fn peek(&self, target: &str, timeout: Duration) -> Option<Value> {
        self.server().ok()?.peek(target, timeout)
    }
}

pub(super) fn session(settings: &Properties) -> Result<SqlSession, Failure> {
    let registry = registry_settings(settings);
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let mut of_brokers = settings.clone();
    of_brokers.retain(|name, _| name != URL && name != CONNECT_URL);
    Ok(SqlSession::new(SqlEndpoints {
        client: admin_client(named_brokers(settings).unwrap_or_default(), &of_brokers)?,
        registry: registry.as_ref().map(RegistryClient::new).transpose().map_err(Failure::of)?.map(Arc::new),
        // Everybody who may see connectors sees this URL.
        registry_url: registry.and_then(|mut registry| registry.remove(URL)).filter(|url| !url.contains('@')),
        connect: Box::new(NamedWorkers { nodes: connect_nodes(settings), runtime }),
        masks: None,
        protection: None,
    }))
}

/// Carries statements out on the servers that the settings of a profile name, and prints nothing.
pub fn store_sql(settings: &Properties, script: &str) -> Result<(), Failure> {
    let mut session = session(settings)?;
    let mut printer = ResultPrinter::new(ResultStyle::Silent, Interrupt::default());
    let statements = parse(script).map_err(Failure::of)?;
    statements.iter().try_for_each(|statement| session.execute(statement, &mut printer)).map_err(Failure::of)
}
