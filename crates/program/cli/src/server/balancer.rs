//! The continuous balancer inside a broker: a thread with a client that logs in as the broker does.

use crate::failure::{Failure, While};
use ottla_balance::{BALANCER_ENABLE, Balancer, Remote};
use ottla_broker::Broker;
use ottla_client::{Client, Wait};
use ottla_metadata::settings::BrokerConfig;
use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

/// How long a stop of the broker waits until the moves under way are cancelled. The next balancer tidies up what is left.
const STOP_WITHIN: Duration = Duration::from_secs(5);

/// The thread of a balancer. Each of the two channels signals by being closed.
pub(super) struct Running {
    stop: SyncSender<()>,
    ended: Receiver<()>,
}

/// Returns the balancer that the settings ask for.
fn configured(config: &BrokerConfig) -> Option<Balancer> {
    config.given.get(BALANCER_ENABLE).filter(|text| text.trim().eq_ignore_ascii_case("true"))?;
    let interval = Duration::from_millis(config.number("ottla.balancer.interval.ms").unsigned_abs());
    let rate = config.number("ottla.balancer.throttle.bytes.per.second").unsigned_abs();
    Some(Balancer { id: config.node_id, interval, rate })
}

/// Starts the balancer, if there is one and the node is a broker.
pub(super) fn start(config: &BrokerConfig, broker: &Broker) -> Result<Option<Running>, Failure> {
    let Some((balancer, settings)) = configured(config).and_then(|it| Some((it, broker.own_client_settings()?))) else {
        return Ok(None);
    };
    let ((stop, stopped), (ends, ended)) = (sync_channel(0), sync_channel(0));
    let work = move || {
        run(balancer, &settings, &|time| stopped.recv_timeout(time) != Err(RecvTimeoutError::Timeout));
        drop(ends);
    };
    std::thread::Builder::new().name("balancer".to_owned()).spawn(work).during(|| "start the balancer".to_owned())?;
    Ok(Some(Running { stop, ended }))
}

impl Running {
    /// Ends the balancer. The broker must still serve, because the balancer sends requests to it.
    pub(super) fn stop(self) {
        drop(self.stop);
        if self.ended.recv_timeout(STOP_WITHIN) == Err(RecvTimeoutError::Timeout) {
            tracing::warn!("the balancer is left behind, because the cluster does not respond to it");
        }
    }
}

fn run(balancer: Balancer, settings: &BTreeMap<String, String>, is_stopped_within: &dyn Fn(Duration) -> bool) {
    while !is_stopped_within(balancer.interval.min(STOP_WITHIN)) {
        let config = Client::config().set_all(settings).set("client.id", "ottla-balancer");
        match config.connect_timeout(Duration::ZERO).connect().wait() {
            Ok(client) => return balancer.run(&Remote { admin: client.admin(), is_stopped_within }),
            Err(error) => tracing::warn!(%error, "the balancer cannot connect to its broker, and tries again later"),
        }
        if is_stopped_within(balancer.interval) {
            return;
        }
    }
}
