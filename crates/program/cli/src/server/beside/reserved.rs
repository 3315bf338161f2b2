//! Free ports whose numbers are known before their servers start.

use crate::failure::{Failure, While};
use crate::server::registry::LISTENERS;
use crate::server::service::Settings;
use ottla_net::http::Origin;
use std::io;
use std::net::Ipv4Addr;
use tokio::net::TcpSocket;

/// The system gives none of these ports to another process that requests a free one. A server that names such a port can
/// listen on it, and connections are refused while none does.
#[derive(Default)]
pub(in crate::server) struct ReservedPorts(Vec<TcpSocket>);

impl ReservedPorts {
    /// Reserves one more port, and returns its number.
    pub(in crate::server) fn add(&mut self) -> Result<u16, Failure> {
        let mut reserve = || -> io::Result<u16> {
            let socket = TcpSocket::new_v4()?;
            socket.bind((Ipv4Addr::UNSPECIFIED, 0).into())?;
            socket.set_reuseaddr(true)?;
            let port = socket.local_addr()?.port();
            self.0.push(socket);
            Ok(port)
        };
        reserve().during(|| "find a free port".to_owned())
    }

    /// Replaces port 0 in the listeners of the registry, because the other servers need its address before it listens.
    pub(super) fn for_registry(settings: &mut Settings) -> Result<ReservedPorts, Failure> {
        let mut ports = ReservedPorts::default();
        let Some(listeners) = settings.get_mut(LISTENERS) else { return Ok(ports) };
        let mut urls = Vec::new();
        for url in listeners.split(',') {
            urls.push(match Origin::parse(url).filter(|origin| origin.port == 0) {
                Some(origin) => Origin { port: ports.add()?, ..origin }.to_string(),
                None => url.to_owned(),
            });
        }
        *listeners = urls.join(",");
        Ok(ports)
    }
}
