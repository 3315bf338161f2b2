//! A node in a pod of Strimzi's cluster operator, which mounts the settings and expects an agent beside the broker.

mod agent;
mod log4j;
mod volumes;

use super::variables::{Settings, Variables, set_default};
use crate::configuration;
use crate::failure::{Failure, While};
use crate::server::{self, LogFormat};
use ottla_broker::broker::StartProgress;
use ottla_host::real::Runtime;
use std::path::Path;

/// The operator mounts the node's ConfigMap here.
const MOUNTED_DIR: &str = "/opt/kafka/custom-config";
pub(super) const SERVER_FILE: &str = "/opt/kafka/custom-config/server.config";

/// Serves until SIGTERM.
pub(super) fn run(variables: &Variables, log_format: LogFormat) -> Result<(), Failure> {
    let mounted = Path::new(MOUNTED_DIR);
    let log = server::start_logging(log_format, "info");
    log4j::follow(mounted.join("log4j2.properties"), log.clone())?;
    let config = configuration::load(SERVER_FILE.as_ref(), &[])?;
    volumes::prepare(&config, SERVER_FILE.as_ref(), mounted)?;
    let mut settings = configuration::settings(SERVER_FILE.as_ref(), &[])?;
    replace_java_agents(&mut settings, variables);
    // The agent has its own thread, so that a busy broker fails no probe.
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    let progress = StartProgress::default();
    agent::start(&runtime, agent::tls(mounted, variables)?, config.roles, &progress)?;
    let served = server::from_settings(settings, log, progress);
    runtime.abandon();
    served
}

/// Opens the port of the metrics in place of an exporter. Kafka's own settings stay untouched, because the operator restarts
/// a node that describes other values than its file has.
fn replace_java_agents(settings: &mut Settings, variables: &Variables) {
    let has_reporter = settings.get("prometheus.metrics.reporter.listener.enable").is_some_and(|flag| flag == "true");
    if has_reporter || variables.get("KAFKA_JMX_EXPORTER_ENABLED") == Some("true") {
        set_default(settings, "ottla.http.listener", ":9404");
    }
    if variables.get("STRIMZI_JMX_ENABLED") == Some("true") {
        tracing::warn!("jmxOptions has no effect, because there is no JVM: set metricsConfig, and scrape port 9404");
    }
    if settings.keys().any(|name| name.starts_with("cruise.control.")) {
        tracing::warn!(
            "Cruise Control gets no metrics from this node: remove spec.cruiseControl, and use `ottla balance`"
        );
    }
    settings
        .retain(|name, _| !name.starts_with("cruise.control.") && !name.starts_with("prometheus.metrics.reporter."));
}
