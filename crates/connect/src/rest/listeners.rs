//! The ports of the REST interface, and the URL by which other workers reach it.

use super::routes::Audience::{self, Admins, Users, Workers};
use super::{Access, Service};
use crate::herd::{Failing, Herd, Outcome};
use crate::options::Options;
use ottla_host::Host;
use ottla_host::net::Listener;
use ottla_host::tasks::TaskHandle;
use ottla_net::http::{Origin, Server};
use ottla_net::tls::TlsSettings;
use std::sync::Arc;

const CONNECTIONS_MAX: usize = 1024;
/// The configs of all tasks of a connector travel in one request.
const BODY_BYTES_MAX: usize = 8 << 20;

pub(crate) struct Listeners(Vec<Port>);

struct Port {
    origin: Origin,
    socket: Box<dyn Listener>,
    server: Server,
    audiences: &'static [Audience],
}

impl Listeners {
    pub(crate) async fn open(host: &Host, options: &Options) -> Outcome<Listeners> {
        let (mut ports, admin) = (Vec::new(), &options.worker.admin_listeners);
        let audiences: &[Audience] = if admin.is_some() { &[Users, Workers] } else { &[Users, Workers, Admins] };
        for url in &options.worker.listeners {
            ports.push(Port::open(host, options, ("listeners", url), audiences).await?);
        }
        for url in admin.as_deref().unwrap_or_default() {
            ports.push(Port::open(host, options, ("admin.listeners", url), &[Admins]).await?);
        }
        Ok(Listeners(ports))
    }

    /// Returns the addresses of `listeners`, then those of `admin.listeners`.
    pub(crate) fn origins(&self) -> Vec<Origin> {
        self.0.iter().map(|port| port.origin.clone()).collect()
    }

    /// As in Kafka, HTTP is preferred, and a listener without a host stands for the address of the machine's name.
    pub(crate) async fn advertised(host: &Host, options: &Options, origins: &[Origin]) -> Outcome<Origin> {
        let settings = &options.worker;
        let wants_tls = settings.advertised_scheme.as_ref().map(|scheme| scheme.eq_ignore_ascii_case("https"));
        let served = origins.iter().take(settings.listeners.len());
        let best = served.min_by_key(|origin| origin.is_encrypted != wants_tls.unwrap_or(false));
        let best = best.ok_or("it needs an address such as http://:8083").failed_to("read listeners")?;
        let name = match settings.advertised_host.as_deref().filter(|name| !name.is_empty()).unwrap_or(&best.host) {
            "" | "0.0.0.0" | "::" => machine_address(host).await,
            name => name.to_owned(),
        };
        let port = settings.advertised_port.unwrap_or(best.port);
        Ok(Origin { is_encrypted: wants_tls.unwrap_or(best.is_encrypted), host: name, port })
    }

    /// Serves each port until its task is aborted.
    pub(crate) fn serve(self, herd: &Arc<Herd>, access: Access) -> Vec<Arc<dyn TaskHandle>> {
        let access = Arc::new(access);
        let serve = |Port { origin, socket, server, audiences }| {
            let service = Service { herd: herd.clone(), access: access.clone(), scheme: origin.scheme(), audiences };
            herd.host.tasks.spawn("rest listener", Box::pin(server.serve(socket, Arc::new(service))))
        };
        self.0.into_iter().map(serve).collect()
    }
}

impl Port {
    async fn open(
        host: &Host,
        options: &Options,
        (setting, url): (&str, &str),
        audiences: &'static [Audience],
    ) -> Outcome<Port> {
        let verb = format!("listen on {url} ({setting})");
        let mut origin =
            Origin::parse(url).ok_or("write it as http://HOST:PORT or https://HOST:PORT").failed_to(&verb)?;
        let mut server = Server::new(host).connections_max(CONNECTIONS_MAX).body_bytes_max(BODY_BYTES_MAX);
        if origin.is_encrypted {
            let values = options.tls(&format!("{setting}.https."));
            server = TlsSettings::read(&|name| values.get(name).cloned())
                .and_then(|tls| server.tls(tls))
                .failed_to(&verb)?;
        }
        let socket = origin.listen(host).await.failed_to(&verb)?;
        origin.port = socket.local_addr().failed_to(&verb)?.port();
        Ok(Port { origin, socket, server, audiences })
    }
}

async fn machine_address(host: &Host) -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_else(|_| "localhost".to_owned());
    let addresses = host.net.resolve(name.trim(), 0).await.unwrap_or_default();
    let address = addresses.iter().min_by_key(|address| address.is_ipv6());
    address.map_or_else(|| name.trim().to_owned(), |address| address.ip().to_string())
}
