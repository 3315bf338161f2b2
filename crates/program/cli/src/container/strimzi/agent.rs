//! Strimzi's agent: the readiness probe reads it on loopback, and the operator before it restarts a node that is not ready.

use crate::configuration::kubernetes::{self, Kind, Object};
use crate::container::variables::{Settings, Variables};
use crate::failure::{Failure, While};
use crate::properties;
use ottla_broker::broker::{Stage, StartProgress};
use ottla_host::real::{Runtime, host_name};
use ottla_metadata::settings::config::Roles;
use ottla_net::http::{Handler, Origin, Request, Response, Server, StatusCode, empty, response};
use ottla_net::tls::TlsSettings;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const PROBE_PORT: u16 = 8080;
const OPERATOR_PORT: u16 = 8443;
const KEY_SECRET: &str = "sslKeyStoreSecretName";
const TRUST_SECRET: &str = "sslTrustStoreSecretName";

struct Agent {
    roles: Roles,
    progress: StartProgress,
}

/// Returns the certificates of the operator's port, or None if the operator wants no TLS.
pub(super) fn tls(mounted: &Path, variables: &Variables) -> Result<Option<TlsSettings>, Failure> {
    let file = mounted.join("agent.config");
    let names = if file.exists() { properties::read(&file)? } else { usual_secrets(variables)? };
    let namespace = names.get("namespace").map(|name| format!("{name}/")).unwrap_or_default();
    let read = |secret: &str, keys: &str| {
        kubernetes::read(&Object::at(Kind::Secret, &format!("{namespace}{secret}"))?, keys, "\n")
    };
    let Some(own) = names.get(KEY_SECRET) else { return Ok(None) };
    let mut settings = vec![
        ("ssl.keystore.type", "PEM".to_owned()),
        ("ssl.keystore.key", read(own, &format!("{own}.key"))?),
        ("ssl.keystore.certificate.chain", read(own, &format!("{own}.crt"))?),
    ];
    if let Some(authority) = names.get(TRUST_SECRET) {
        settings.push(("ssl.truststore.type", "PEM".to_owned()));
        settings.push(("ssl.truststore.certificates", read(authority, "*.crt")?));
        settings.push(("ssl.client.auth", "required".to_owned()));
    }
    let find = |wanted: &str| settings.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value.clone());
    TlsSettings::read(&find).map(Some).during(|| "read the certificates of the agent".to_owned())
}

/// Returns the secrets of operators before 1.3, which write no `agent.config`.
fn usual_secrets(variables: &Variables) -> Result<Settings, Failure> {
    let missing =
        || Failure::new("the pod has neither agent.config nor KAFKA_CLUSTER_NAME: upgrade Strimzi to 1.2 or later");
    let cluster = variables.get("KAFKA_CLUSTER_NAME").ok_or_else(missing)?;
    Ok([(KEY_SECRET.to_owned(), host_name()), (TRUST_SECRET.to_owned(), format!("{cluster}-cluster-ca-cert"))].into())
}

/// Serves both ports for as long as `runtime` lives.
pub(super) fn start(
    runtime: &Runtime,
    tls: Option<TlsSettings>,
    roles: Roles,
    progress: &StartProgress,
) -> Result<(), Failure> {
    let host = runtime.host();
    let agent = Arc::new(Agent { roles, progress: progress.clone() });
    for (address, port, tls) in [("", OPERATOR_PORT, tls), ("127.0.0.1", PROBE_PORT, None)] {
        let doing = || format!("open port {port} of Strimzi's agent");
        let origin = Origin { is_encrypted: tls.is_some(), host: address.to_owned(), port };
        let socket = runtime.block_on(origin.listen(&host)).during(doing)?;
        let server = tls.into_iter().try_fold(Server::new(&host).admits_guests(), Server::tls).during(doing)?;
        host.tasks.spawn("agent", Box::pin(server.serve(socket, agent.clone())));
    }
    Ok(())
}

impl Handler for Agent {
    async fn respond(&self, request: Request) -> Response {
        let stage = self.progress.stage();
        // A controller has to be ready without a quorum, because the operator may start the others only afterwards.
        let is_ready = if self.roles.broker { stage == Stage::Running } else { stage != Stage::Loading };
        match request.uri().path().trim_end_matches('/') {
            "/v1/ready" if is_ready => empty(StatusCode::NO_CONTENT),
            "/v1/ready" => empty(StatusCode::SERVICE_UNAVAILABLE),
            "/v1/broker-state" if self.roles.broker => match tokio::task::spawn_blocking(move || state(&stage)).await {
                Ok(state) => response(StatusCode::OK, "application/json", state.to_string()),
                Err(_) => empty(StatusCode::SERVICE_UNAVAILABLE),
            },
            _ => empty(StatusCode::NOT_FOUND),
        }
    }
}

/// Returns Kafka's `BrokerState`. The operator never restarts a node in recovery, so a wait for the quorum is not one.
fn state(stage: &Stage) -> Value {
    match stage {
        Stage::Loading | Stage::Waiting => json!({"brokerState": 1}),
        Stage::Recovering(logs) => json!({
            "brokerState": 2,
            "recoveryState": {"remainingLogsToRecover": logs.len(), "remainingSegmentsToRecover": segments(logs)},
        }),
        Stage::Running => json!({"brokerState": 3}),
    }
}

/// Counts all segments of these logs, although a recovery may need to read only the last ones.
fn segments(logs: &[PathBuf]) -> usize {
    let files = logs.iter().flat_map(|log| log.read_dir()).flatten().flatten();
    files.filter(|file| file.path().extension().is_some_and(|ending| ending == "log")).count()
}

#[cfg(test)]
mod tests {
    use super::{Stage, json, state};

    #[test]
    fn recovery_reports_its_logs_and_their_segments() {
        let log = tempfile::tempdir().unwrap();
        for name in ["0.log", "0.index", "7.log"] {
            std::fs::write(log.path().join(name), "").unwrap();
        }
        let remaining = json!({"remainingLogsToRecover": 1, "remainingSegmentsToRecover": 2});
        assert_eq!(
            state(&Stage::Recovering(vec![log.path().into()])),
            json!({"brokerState": 2, "recoveryState": remaining})
        );
    }
}
