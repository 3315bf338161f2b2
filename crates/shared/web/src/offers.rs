//! A quick start holds the usual ports of the registry, the proxy and Connect unasked. It gives such a port to any of our
//! servers whose settings name it.
//!
//! The holder listens on a Unix socket with the port in its name. A connection is the request, and its end says that the
//! port is free.

use ottla_host::Host;
use ottla_host::real::platform::{listen_by_name, named_socket};
use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::time::Duration;

/// Time for the holder to stop its server, which first commits the offsets of its tasks.
const RELEASE_MAX: Duration = Duration::from_secs(30);

/// The offer to give up a port. Dropping it withdraws the offer.
pub struct PortOffer(tokio::net::UnixListener);

/// A server that waits for a port. Dropping this lets it try the port again.
pub struct PortRequest(#[expect(dead_code, reason = "it is kept for its drop")] tokio::net::UnixStream);

impl PortOffer {
    /// Offers a port that the caller holds. Call it inside of a runtime.
    ///
    /// # Errors
    /// The system refuses the socket, or another process offers this port.
    pub fn new(port: u16) -> io::Result<PortOffer> {
        let socket = listen_by_name(&socket_name(port))?;
        socket.set_nonblocking(true)?;
        tokio::net::UnixListener::from_std(socket).map(PortOffer)
    }

    /// Waits until a server needs the port.
    ///
    /// # Errors
    /// The process has no file descriptor left.
    pub async fn request(&self) -> io::Result<PortRequest> {
        Ok(PortRequest(self.0.accept().await?.0))
    }
}

/// Requests a port that is taken, and waits for its holder. Returns false if the port is not on offer.
pub(crate) async fn request(host: &Host, port: u16) -> bool {
    let Ok(mut holder) = named_socket(&socket_name(port)).and_then(|address| UnixStream::connect_addr(&address)) else {
        return false;
    };
    // The next attempt at the port shows the result, however the wait has ended.
    let wait = move || drop(holder.set_read_timeout(Some(RELEASE_MAX)).and_then(|()| holder.read(&mut [0])));
    host.tasks.offload("port request", Box::new(wait)).await;
    true
}

fn socket_name(port: u16) -> String {
    format!("ottla-port-{port}")
}

#[cfg(test)]
mod tests {
    use super::PortOffer;
    use crate::{Limits, Port};
    use ottla_host::real::Runtime;
    use ottla_net::http::Origin;
    use std::net::TcpListener;

    #[test]
    fn taken_port_opens_only_if_its_holder_offers_it() {
        let runtime = Runtime::start(1).unwrap();
        let host = runtime.host();
        let holder = TcpListener::bind("127.0.0.1:0").unwrap();
        let origin = Origin::parse(&format!("http://{}", holder.local_addr().unwrap())).unwrap();
        let open = || Port::open(&host, &origin, Limits { connections: 1, body_bytes: 1 }, |_| None);
        runtime.block_on(async {
            assert!(open().await.is_err());
            let offer = PortOffer::new(origin.port).unwrap();
            let give_way = async {
                let _request = offer.request().await.unwrap();
                drop(holder);
            };
            assert!(tokio::join!(open(), give_way).0.is_ok());
        });
    }
}
