//! The MQTT source: messages of subscriptions become records, and are acknowledged after Kafka has them.
#![forbid(unsafe_code)]

mod filter;
mod leave;
mod link;
mod login;
mod options;
mod packet;
mod server;
mod session;
mod settings;
mod subscriber;

use link::Broken;
use options::Options;
use ottla_connector::class::Configured;
use ottla_connector::{About, Departure, Done, Fault, Source, host};
use serde::{Deserialize, Serialize};
use session::{Cursor, new_client_id};
use settings::MqttSettings;
use std::sync::Arc;
use std::time::Duration;
use subscriber::Subscriber;

/// A server that takes longer for a trial login is left to the task, which waits for it.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct MqttSource(Arc<Options>);

/// The only partition, so that more tasks do not multiply messages.
#[derive(Serialize, Deserialize)]
pub(crate) struct Partition {
    session: String,
}

/// Returns the source connector.
#[must_use]
pub fn connector() -> ottla_connector::Connector {
    ottla_connector::Connector::source::<MqttSource>()
}

impl Source for MqttSource {
    const ABOUT: About = About {
        name: "MqttSource",
        java: &["io.confluent.connect.mqtt.MqttSourceConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const JAVA_TASK: Option<&'static str> = Some("io.confluent.connect.mqtt.MqttSourceTask");
    const LEAVES: bool = true;
    type Settings = Configured<MqttSettings>;
    type Partition = Partition;
    type Cursor = Cursor;
    type Reader = Subscriber;

    /// Tries the login with a client id of its own, because the task's id would take the session from a running task.
    async fn open(Configured { rows, given }: Configured<MqttSettings>) -> Done<Self> {
        let options = Options::new(rows, &given)?;
        // A server that needs a certain client id would refuse the trial.
        if options.settings.client_id.is_empty() {
            match host().within(TRIAL_TIMEOUT, Box::pin(login::trial(&options, &new_client_id()))).await {
                Some(Err(Broken::Refused(why))) => return Err(Fault::Stuck(why)),
                Some(Ok(()) | Err(Broken::Lost(_))) | None => {}
            }
        }
        Ok(MqttSource(Arc::new(options)))
    }

    async fn partitions(&self) -> Done<Vec<Partition>> {
        Ok(vec![Partition { session: "mqtt".into() }])
    }

    async fn read(&self, _: &Partition, _: &Cursor) -> Done<Subscriber> {
        if self.0.settings.qos == 0 || self.0.settings.is_clean {
            tracing::warn!(
                "MQTT messages are lost whenever the task or its connection is down; \
                 to keep them, set mqtt.qos=1 and mqtt.clean.session.enabled=false"
            );
        }
        if self.0.ignores_stores {
            tracing::warn!(
                "the connection is not encrypted although mqtt.ssl.* is set; begin mqtt.server.uri with ssl://"
            );
        }
        if let Some([one, other]) = filter::overlap(&self.0.settings.filters) {
            tracing::warn!(
                "a message that matches both {one} and {other} may be written twice; let the filters of mqtt.topics exclude each other"
            );
        }
        Ok(Subscriber::new(self.0.clone()))
    }

    async fn leave(Configured { rows, given }: Configured<MqttSettings>, cursor: Cursor, why: Departure) -> Done {
        Box::pin(leave::leave(&Options::new(rows, &given)?, &cursor, why)).await
    }

    fn is_exactly_once(&self) -> bool {
        false
    }
}
