//! The handle that a test holds.

use crate::clock::Ahead;
use crate::node::Node;
use crate::release::Release;
use crate::script::{Fault, Place, Script, Trick};
use crate::{net, refusal};
use ottla_messages::api::ApiKey;
use ottla_wire::ErrorCode;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::oneshot;

/// Settings of a broker in the process of a test.
const SETTINGS: [(&str, &str); 2] = [
    // A clock that is moved ahead closes no connection.
    ("connections.max.idle.ms", "-1"),
    ("ottla.http.listener", ""),
];

/// Settings that differ from Kafka's defaults, because those only delay tests. Settings of the test come on top.
pub const WITHOUT_DELAYS: [(&str, &str); 4] = [
    // A group does not wait for more members than the test has.
    ("group.initial.rebalance.delay.ms", "0"),
    ("offsets.topic.num.partitions", "4"),
    ("transaction.state.log.num.partitions", "4"),
    ("share.coordinator.state.topic.num.partitions", "4"),
];

/// A running broker, the only one of its cluster. It listens on a free loopback port and keeps its files in a temporary
/// directory. When this is dropped, the broker stops and the directory is deleted.
///
/// It has threads of its own, so that a test may block its thread or use any runtime.
#[derive(Debug)]
pub struct Broker {
    address: String,
    settings: Vec<(String, String)>,
    script: Script,
    ahead: Ahead,
    state: State,
}

#[derive(Debug)]
enum State {
    Running(Running),
    Stopped(TempDir),
    /// Between the two, or never again after a panic.
    Changing,
}

/// A thread that holds a node.
#[derive(Debug)]
struct Running {
    /// Dropped to stop the broker.
    stop: mpsc::Sender<()>,
    /// The directory after the stop.
    stopped: oneshot::Receiver<TempDir>,
    thread: JoinHandle<()>,
}

impl Broker {
    /// Starts a broker with Kafka's defaults, apart from what only delays tests.
    ///
    /// # Panics
    /// If the broker cannot start, with the reason.
    pub async fn start() -> Broker {
        Broker::with(&[]).await
    }

    /// Starts a broker with these settings of `server.properties`.
    ///
    /// # Panics
    /// If the broker cannot start, with the reason. A setting may be that reason.
    pub async fn with(settings: &[(&str, &str)]) -> Broker {
        Broker::scripted(settings, Script::default()).await
    }

    /// Starts a broker that speaks only what this release of Kafka does, from `"2.1"` on. Clients find the versions of its
    /// APIs, and none of the features that came later.
    ///
    /// # Panics
    /// If the release is not known, or the broker cannot start.
    pub async fn speaking(release: &str) -> Broker {
        Broker::speaking_with(release, &[]).await
    }

    /// Like [`Broker::speaking`], with these settings of `server.properties`.
    ///
    /// # Panics
    /// If the release is not known, or the broker cannot start.
    pub async fn speaking_with(release: &str, settings: &[(&str, &str)]) -> Broker {
        let Some(release) = Release::named(release) else { panic!("no versions are known of Kafka {release}") };
        // Older releases have the newer protocol of groups (KIP-848) as a preview, which is off.
        let classic = [("group.coordinator.rebalance.protocols", "classic")];
        let own = if release.has_features { &[][..] } else { &classic[..] };
        Broker::scripted(&[own, settings].concat(), Script::of(Some(release))).await
    }

    async fn scripted(settings: &[(&str, &str)], script: Script) -> Broker {
        let all = SETTINGS.iter().chain(&WITHOUT_DELAYS).chain(settings);
        let settings = all.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let dir = tempfile::tempdir().expect("a temporary directory can be made");
        let (address, ahead, state) = (String::new(), Ahead::default(), State::Stopped(dir));
        let mut broker = Broker { address, settings, script, ahead, state };
        broker.restart().await;
        broker
    }

    /// Where clients find the broker: `127.0.0.1:` and its port. The port stays the same when the broker restarts.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Has the next request of `api` fail with `error`, as a broker would say it. The request has no effect.
    ///
    /// # Panics
    /// If requests of `api` cannot be refused.
    pub fn answer(&self, api: ApiKey, error: ErrorCode) -> Fault {
        assert!(refusal::is_known(api), "the test broker has no way to refuse {api}");
        self.script.plan(api, Trick::Refuse(error))
    }

    /// Has the next request of `api` that names this partition fail with `error` there. The other partitions of the request
    /// are served.
    ///
    /// # Panics
    /// If requests of `api` cannot be refused for one partition.
    pub fn answer_for(&self, (topic, partition): (&str, i32), api: ApiKey, error: ErrorCode) -> Fault {
        assert!(refusal::partial::is_known(api), "the test broker has no way to refuse {api} for one partition");
        let place = Place { topic: topic.to_owned(), partition: Some(partition) };
        self.script.plan(api, Trick::RefusePartition(error, place))
    }

    /// Has the response to the next request of `api` leave this much later. [`advance`](Broker::advance) shortens the wait.
    pub fn delay(&self, api: ApiKey, by: Duration) -> Fault {
        self.script.plan(api, Trick::Delay(by))
    }

    /// Has the connection of the next request of `api` closed. The request has no effect.
    pub fn disconnect(&self, api: ApiKey) -> Fault {
        self.script.plan(api, Trick::Disconnect)
    }

    /// Has the next request of `api` carried out and its connection closed instead of an answer.
    pub fn lose_answer(&self, api: ApiKey) -> Fault {
        self.script.plan(api, Trick::Lose)
    }

    /// Has the next request of `api` carried out. Neither it nor any later request of its connection is answered.
    pub fn stall(&self, api: ApiKey) -> Fault {
        self.script.plan(api, Trick::Stall)
    }

    /// Moves the clocks of the broker ahead: those of timeouts and those of records. What is due by then happens now:
    /// retention, the sessions of members that are silent, transactions that nobody ends.
    pub fn advance(&self, by: Duration) {
        self.ahead.advance(by);
    }

    /// Stops the broker cleanly. Its files stay for [`restart`](Broker::restart). A stopped broker stays stopped.
    pub async fn stop(&mut self) {
        self.state = match std::mem::replace(&mut self.state, State::Changing) {
            State::Running(Running { stop, stopped, thread }) => {
                drop(stop);
                let dir = stopped.await.expect("a thread that has started a broker also stops it");
                // It has only to return.
                let _ = thread.join();
                State::Stopped(dir)
            }
            stopped => stopped,
        };
    }

    /// Stops the broker if it runs, and starts it on the same directory and port.
    ///
    /// # Panics
    /// If the broker cannot start, with the reason.
    pub async fn restart(&mut self) {
        self.stop().await;
        let State::Stopped(dir) = std::mem::replace(&mut self.state, State::Changing) else {
            panic!("the test broker has failed before");
        };
        let (settings, script, ahead) = (self.settings.clone(), self.script.clone(), self.ahead.clone());
        let metadata = script.clone();
        let (started, starting) = oneshot::channel();
        let (stop, stopping) = mpsc::channel();
        let (ended, stopped) = oneshot::channel();
        let run = move || {
            let settings: Vec<_> = settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
            let node = match Node::open(dir, &settings, |host| net::scripted(ahead.moved(host), script, None)) {
                Ok(node) => node,
                // If the test has gone, it needs no answer.
                Err(error) => return drop(started.send(Err(error.to_string()))),
            };
            let broker = node.broker.as_ref().expect("a node that is open has a broker");
            metadata.follow(broker.metadata());
            let _ = started.send(Ok((node.address, node.listeners())));
            // Ends with an error, because the test only ever drops the other end.
            let _ = stopping.recv();
            // If the test has gone, the directory goes as well.
            drop(ended.send(node.stop()));
        };
        let thread = thread::Builder::new().name("ottla-testing".to_owned()).spawn(run);
        let thread = thread.expect("a machine that runs tests has a thread to spare");
        match starting.await {
            Ok(Ok((address, listeners))) => {
                self.address = address.to_string();
                self.settings.push(("listeners".to_owned(), listeners));
            }
            Ok(Err(reason)) => panic!("the test broker did not start: {reason}"),
            Err(_) => panic!("the test broker did not start: its thread has panicked"),
        }
        self.state = State::Running(Running { stop, stopped, thread });
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if let State::Running(Running { stop, stopped, thread }) = std::mem::replace(&mut self.state, State::Changing) {
            drop((stop, stopped));
            // A panic of the thread has been printed. Another one here would abort a test that is failing already.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Broker, State};

    #[tokio::test]
    async fn no_files_are_left() {
        for is_running in [false, true] {
            let mut broker = Broker::start().await;
            broker.stop().await;
            let State::Stopped(dir) = &broker.state else { panic!("it has stopped") };
            let path = dir.path().to_owned();
            assert!(path.join("meta.properties").exists());
            if is_running {
                broker.restart().await;
            }
            drop(broker);
            assert!(!path.exists());
        }
    }
}
