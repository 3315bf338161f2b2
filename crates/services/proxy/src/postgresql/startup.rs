//! The start of a connection: TLS, the login, and the requests that cancel another connection's statement.
//!
//! The brokers check a Kafka user by SASL, for which this server needs the password itself. So a client sends it as a text, but only
//! over TLS or over loopback.

use super::replies::{BAD_LOGIN, PgError, UNSUPPORTED};
use super::requests::{CancelKey, ClientMessage, Greeting};
use super::socket::{Hangup, PgSocket};
use super::state::SessionState;
use crate::state::{Service, WorkerLogin};
use ottla_host::net::Stream;
use ottla_net::http::basic;
use ottla_net::tls::{Renewed, ServerTls};
use ottla_sql::QueryGate;
use ottla_web::audit::{Activity, Actor, Event, Outcome};
use ottla_web::login::{LoginError, LoginRequirement, User};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::Notify;

/// The listener speaks protocol 3.0. A client that asks for another minor version is told so.
const SPOKEN_MINOR_VERSION: u32 = 0;
/// The size of a message before the login.
const GREETING_BYTES_MAX: usize = 10_000;
/// A client may ask for GSS and for TLS before it starts.
const GREETINGS_MAX: usize = 3;
pub(super) const AUDITED_AS: &str = "postgresql";

/// What the connections of a port share.
pub(super) struct Entrance {
    pub(super) service: Arc<Service>,
    pub(super) requirement: LoginRequirement,
    pub(super) tls: Option<Renewed<ServerTls>>,
    /// Whether clients must show a certificate.
    pub(super) needs_tls: bool,
    pub(super) gate: QueryGate,
    /// Lock order: a leaf.
    pub(super) cancellers: Mutex<BTreeMap<CancelKey, Arc<Notify>>>,
}

/// A client that has logged in.
pub(super) struct Visitor {
    pub(super) socket: PgSocket,
    pub(super) login: PgLogin,
    pub(super) state: SessionState,
}

pub(super) struct PgLogin {
    pub(super) user: Arc<User>,
    pub(super) of_workers: WorkerLogin,
    pub(super) actor: Actor,
}

/// Returns None if the connection has ended.
pub(super) async fn greet(entrance: &Entrance, stream: Box<dyn Stream>, room: usize) -> Option<Visitor> {
    let peer = stream.peer_addr().ok()?.ip().to_canonical();
    let host = &entrance.service.host;
    let mut socket = PgSocket::new(host.clone(), stream);
    let mut is_encrypted = false;
    for _ in 0..GREETINGS_MAX {
        let body = socket.body(GREETING_BYTES_MAX).await.ok()?;
        match (Greeting::decode(&body)?, &entrance.tls) {
            // Bytes that came before the handshake must not pass for encrypted ones.
            (Greeting::Tls, Some(tls)) if !is_encrypted && socket.input.is_empty() => {
                socket.replies.0.push(b'S');
                socket.flush().await.ok()?;
                socket.stream = Box::new(tls.get(host).ok()?.accept(socket.stream).await.ok()?);
                is_encrypted = true;
            }
            (Greeting::Tls | Greeting::Gss, _) => {
                socket.replies.0.push(b'N');
                socket.flush().await.ok()?;
            }
            (Greeting::Cancel(key), _) => {
                entrance.cancellers.lock().get(&key)?.notify_waiters();
                return None;
            }
            (Greeting::Start { minor_version, settings }, _) => {
                let start = Startup { entrance, peer, is_encrypted, room, minor_version, settings: &settings };
                return match start.admit(&mut socket).await {
                    Ok((login, state)) => Some(Visitor { socket, login, state }),
                    Err(why) => {
                        socket.hang_up(why).await;
                        None
                    }
                };
            }
        }
    }
    None
}

struct Startup<'a> {
    entrance: &'a Entrance,
    peer: IpAddr,
    is_encrypted: bool,
    room: usize,
    minor_version: u32,
    settings: &'a [[&'a str; 2]],
}

impl Startup<'_> {
    async fn admit(&self, socket: &mut PgSocket) -> Result<(PgLogin, SessionState), Hangup> {
        if self.room == 0 {
            return Err(
                PgError::new("53300", "the listener has as many connections as ottla.connections.max allows").into()
            );
        }
        let (extensions, settings): (Vec<[&str; 2]>, Vec<_>) =
            self.settings.iter().partition(|[name, _]| name.starts_with("_pq_."));
        if self.minor_version != SPOKEN_MINOR_VERSION || !extensions.is_empty() {
            socket.replies.version(&Vec::from_iter(extensions.iter().map(|[name, _]| *name)));
        }
        let name = settings.iter().find(|[name, _]| *name == "user").map_or("", |[_, value]| value);
        let login = self.log_in(name, socket).await?;
        socket.replies.logged_in();
        let mut state = SessionState::new(name);
        for [name, value] in settings {
            match name.to_ascii_lowercase().as_str() {
                "user" | "database" => {}
                "options" | "replication" if !value.is_empty() => {
                    return Err(
                        PgError::new(UNSUPPORTED, format!("the parameter {name} is not supported; use SET")).into()
                    );
                }
                "options" | "replication" => {}
                // Java's driver always sends the zone of its machine.
                "timezone" if state.set("timezone", Some(value)).is_err() => {
                    socket.replies.warning("The time zone of each session is UTC.")
                }
                name => state.set(name, Some(value))?,
            }
        }
        Ok((login, state))
    }

    async fn log_in(&self, name: &str, socket: &mut PgSocket) -> Result<PgLogin, Hangup> {
        let Entrance { service, requirement, needs_tls, .. } = self.entrance;
        let needs_password = *requirement == LoginRequirement::Login;
        if !self.is_encrypted && (*needs_tls || needs_password && !self.peer.is_loopback()) {
            return Err(PgError::new(BAD_LOGIN, "this listener needs TLS; connect with sslmode=verify-full").into());
        }
        let mut authorization = None;
        if needs_password {
            socket.replies.password_request();
            socket.flush().await?;
            let (tag, body) = socket.message(GREETING_BYTES_MAX).await?;
            let Some(ClientMessage::Password(password)) = ClientMessage::decode(tag, &body) else {
                return Err(Hangup::Silent);
            };
            authorization = Some(basic(name, password));
        }
        let user = match &authorization {
            Some(header) => service.logins.of_header(Some(header), self.peer).await,
            None => service.anonymous_user().await,
        };
        let claimed = || Actor { user: name.to_owned(), ..Actor::default() };
        let actor = Actor { from: Some(self.peer), ..user.as_ref().map_or_else(|_| claimed(), |user| user.actor()) };
        let event = Event {
            service: AUDITED_AS,
            action: "log in".to_owned(),
            activity: Activity::Login,
            actor: actor.clone(),
            ..Event::default()
        };
        match &user {
            Ok(_) if needs_password => service.audit.trail().record_login(event),
            Ok(_) => {}
            Err(why) => _ = service.audit.trail().record(Event { outcome: Outcome::Denied(why.to_string()), ..event }),
        }
        Ok(PgLogin {
            user: user.map_err(refusal)?,
            of_workers: authorization.map_or(WorkerLogin::Anonymous, WorkerLogin::Password),
            actor,
        })
    }
}

fn refusal(error: LoginError) -> PgError {
    match error {
        LoginError::Missing | LoginError::Refused(_) => PgError::new("28P01", error),
        LoginError::TooMany => PgError::new(BAD_LOGIN, error),
        LoginError::Unavailable(_) => PgError::new("57P03", error),
    }
}
