//! The reader. It connects again by itself, so that a server that is away causes no restart of the task.

use crate::leave::give_up_shares;
use crate::link::Broken;
use crate::login::{Login, log_in};
use crate::options::Options;
use crate::packet::Identity;
use crate::session::{Cursor, Session, TURN, new_client_id};
use ottla_connector::{Done, Fault, Metric, Reader, Room, Unit, Wait, begin_notice, begin_wait, host};
use ottla_host::{Backoff, BoxFuture, Monotonic};
use std::sync::Arc;
use std::time::Duration;

const BACKOFF: Backoff = Backoff { first: Duration::from_millis(100), longest: Duration::from_secs(10) };
/// A login that takes longer shows in the status.
const SLOW: Duration = Duration::from_secs(3);
/// How long the status shows that a session was lost.
const LOSS_SHOWN: Duration = Duration::from_secs(3600);
const LOST_SESSIONS: Metric = Metric::counter(
    "kafka_connect_mqtt_lost_sessions_total",
    Unit::Count,
    "Connections at which the MQTT server no longer had the session, and so not its messages",
)
.with_labels(&["connector", "task"]);

pub(crate) struct Subscriber {
    options: Arc<Options>,
    state: State,
    /// The last committed cursor.
    committed: Option<Cursor>,
    /// The failures since the last connection that has lasted.
    failures: u32,
    /// Why there is no subscription.
    obstacle: Option<Obstacle>,
    loss: Option<Loss>,
}

enum State {
    /// The client id and the filters are committed before the server gets them.
    Recording,
    Connecting {
        login: BoxFuture<'static, Result<Box<Login>, Broken>>,
        since: Monotonic,
    },
    Connected(Box<Session>),
    /// The fault waits until the earlier messages are acknowledged, so that no restart repeats them.
    Failing {
        why: String,
        session: Box<Session>,
    },
}

struct Obstacle {
    why: String,
    _wait: Wait,
}

struct Loss {
    since: Monotonic,
    _wait: Wait,
}

impl Reader for Subscriber {
    type Cursor = Cursor;

    async fn poll(&mut self, cursor: &mut Cursor, room: &mut Room) -> Done {
        let host = host();
        self.loss.take_if(|loss| host.clock.monotonic().since(loss.since) > LOSS_SHOWN);
        room.measure(&LOST_SESSIONS, cursor.lost_sessions as f64);
        match &mut self.state {
            State::Recording => self.record(cursor),
            State::Connecting { login, since } => match host.within(TURN, login).await {
                Some(Ok(login)) => self.become_connected(*login, cursor),
                Some(Err(Broken::Lost(why))) => self.connect_again(why, cursor),
                Some(Err(Broken::Refused(why))) => return Err(Fault::Stuck(why)),
                None if self.obstacle.is_none() && host.clock.monotonic().since(*since) > SLOW => {
                    self.show("the server of mqtt.server.uri is slow to respond".into());
                }
                None => {}
            },
            State::Connected(session) => match session.poll(cursor, room).await {
                Ok(()) if session.is_subscribed => self.obstacle = None,
                Ok(()) => {}
                Err(broken) => self.end_session(broken, cursor),
            },
            State::Failing { why, session } if self.committed.as_ref() == Some(cursor) => {
                host.within(TURN, session.link.close()).await;
                return Err(Fault::stuck(why));
            }
            State::Failing { .. } => {}
        }
        Ok(())
    }

    async fn committed(&mut self, cursor: &Cursor) -> Done {
        if let State::Connected(session) | State::Failing { session, .. } = &mut self.state {
            session.acknowledge(cursor);
        }
        self.committed = Some(cursor.clone());
        Ok(())
    }
}

impl Subscriber {
    pub(crate) fn new(options: Arc<Options>) -> Subscriber {
        Subscriber { options, state: State::Recording, committed: None, failures: 0, obstacle: None, loss: None }
    }

    fn record(&mut self, cursor: &mut Cursor) {
        let settings = &self.options.settings;
        if !settings.client_id.is_empty() && settings.client_id != cursor.client_id {
            let former = std::mem::replace(&mut cursor.client_id, settings.client_id.clone());
            cursor.former_id = cursor.former_id.take().or(cursor.has_session.then_some(former));
            cursor.has_session = false;
        } else if cursor.client_id.is_empty() {
            cursor.client_id = new_client_id();
        }
        cursor.has_session &= !settings.is_clean;
        cursor.filters.extend(settings.filters.iter().cloned());
        if self.committed.as_ref() == Some(cursor) {
            self.become_connecting(Duration::ZERO, cursor);
        }
    }

    fn become_connecting(&mut self, pause: Duration, cursor: &Cursor) {
        let options = self.options.clone();
        let Cursor { client_id, former_id, filters, .. } = cursor.clone();
        let login = Box::pin(async move {
            host().sleep(pause).await;
            if let Some(former) = former_id {
                match give_up_shares(&options, &former, &filters).await {
                    Err(Broken::Refused(why)) => tracing::error!(
                        "the earlier session {former} still takes a share of the messages, because {why}. End it at the server"
                    ),
                    left => left?,
                }
            }
            log_in(&options, Identity { client_id: &client_id, is_clean: options.settings.is_clean }).await
        });
        self.state = State::Connecting { login, since: host().clock.monotonic() };
    }

    /// A lost session does not stop the task, because more messages would be lost without a subscription.
    fn become_connected(&mut self, login: Login, cursor: &mut Cursor) {
        cursor.former_id = None;
        if cursor.has_session && !login.has_session {
            cursor.has_session = false;
            cursor.lost_sessions = cursor.lost_sessions.saturating_add(1);
            let notice = format!(
                "Messages may be missing, because {} has lost the session of {}. The task has begun another. \
                 Let the server store its sessions, and keep them for longer.",
                login.link.server, cursor.client_id
            );
            self.loss = Some(Loss { since: host().clock.monotonic(), _wait: begin_notice(&notice) });
        }
        self.state = State::Connected(Box::new(Session::begin(self.options.clone(), login, cursor)));
    }

    fn end_session(&mut self, broken: Broken, cursor: &Cursor) {
        let State::Connected(session) = std::mem::replace(&mut self.state, State::Recording) else { return };
        match broken {
            Broken::Refused(why) => self.state = State::Failing { why, session },
            Broken::Lost(mut why) => {
                if host().clock.monotonic().since(session.began) > BACKOFF.longest {
                    self.failures = 0;
                } else if self.failures > 0 && session.is_subscribed && !self.options.settings.client_id.is_empty() {
                    why.push_str(" soon after the login. Another client may have the same mqtt.client.id");
                }
                self.connect_again(why, cursor);
            }
        }
    }

    fn connect_again(&mut self, why: String, cursor: &Cursor) {
        self.show(why);
        self.failures = self.failures.saturating_add(1);
        self.become_connecting(BACKOFF.jittered(self.failures, &*host().chance), cursor);
    }

    fn show(&mut self, why: String) {
        if self.obstacle.as_ref().is_none_or(|last| last.why != why) {
            let wait = begin_wait(&format!("The task waits and tries again, because {why}."));
            self.obstacle = Some(Obstacle { why, _wait: wait });
        }
    }
}
