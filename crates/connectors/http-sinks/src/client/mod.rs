//! Requests over a connection that stays open. Redirections are not followed, so only configured servers get credentials.

mod connection;
mod reply;
mod server;
mod tls;
mod transport;

pub(crate) use connection::{CallError, Connection};
pub(crate) use ottla_connector::secrets::Secrets;
pub(crate) use ottla_net::http::Proxy;
pub(crate) use reply::Reply;
pub(crate) use server::{Server, Url};
pub(crate) use tls::settings_with_tls;
pub(crate) use transport::{Timeouts, Transport};
