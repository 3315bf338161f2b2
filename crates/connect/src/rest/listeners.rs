//! The ports of the REST interface, and the URL by which other workers reach it.

use super::routes::{Audience, ROUTES};
use super::{Service, access};
use crate::herd::{Failing, Herd, Outcome};
use crate::options::Options;
use ottla_host::{CollectTree, Host};
use ottla_net::http::{HeaderMap, Origin};
use ottla_web::audit::Audit;
use ottla_web::{Access, Limits, Port, Ports, Routes};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The configs of all tasks of a connector travel in one request.
const LIMITS: Limits = Limits { connections: 1024, body_bytes: 8 << 20 };

/// The open ports, before the worker has joined its group.
pub(crate) struct Listeners {
    /// Those of `listeners`, then those of `admin.listeners`.
    ports: Vec<Port>,
    pub(crate) advertised: Origin,
    pub(crate) audit: Audit,
    access: Arc<Access>,
    headers: HeaderMap,
}

impl Listeners {
    pub(crate) async fn open(host: &Host, options: &Options) -> Outcome<Listeners> {
        let mut wanted = Vec::new();
        let admin = options.worker.admin_listeners.as_deref().unwrap_or_default();
        for (setting, urls) in [("listeners", &options.worker.listeners[..]), ("admin.listeners", admin)] {
            let tls = options.tls(&format!("{setting}.https."));
            let name = format!("{setting}.https.ssl.client.auth");
            let origins: Vec<Origin> = urls.iter().filter_map(|url| Origin::parse(url)).collect();
            ottla_web::check_client_auth(&name, options.values.get(&name), &origins).failed_to("listen")?;
            for url in urls {
                let verb = format!("listen on {url} ({setting})");
                let origin =
                    Origin::parse(url).ok_or("write it as http://HOST:PORT or https://HOST:PORT").failed_to(&verb)?;
                wanted.push((origin, tls.clone(), verb));
            }
        }
        let mut ports = BTreeMap::new();
        let order = ottla_web::opening_order(wanted.iter().map(|(origin, ..)| origin));
        for at in order {
            let (origin, tls, verb) = &wanted[at];
            ports.insert(at, Port::open(host, origin, LIMITS, |name| tls.get(name).cloned()).await.failed_to(verb)?);
        }
        let ports: Vec<Port> = ports.into_values().collect();
        let advertised = advertised(host, options, &ports).await?;
        let names = ports.iter().map(|port| &port.origin).chain([&advertised]).map(|origin| origin.host.clone());
        let access = Arc::new(access::access(host, options, names)?);
        let client = options.connection().map(|(name, value)| (name.clone(), value.clone())).collect_tree();
        let audit = Audit::new(host, "connect", options.worker.has_audit_topic.then_some(&client));
        Ok(Listeners { ports, audit, advertised, access, headers: access::headers(options)? })
    }

    pub(crate) fn origins(&self) -> Vec<Origin> {
        self.ports.iter().map(|port| port.origin.clone()).collect()
    }

    pub(crate) async fn serve(self, herd: &Arc<Herd>) -> Ports {
        Box::pin(self.access.warn_if_open(&herd.client.admin(), "the REST interface of this worker")).await;
        let settings = &herd.options.worker;
        let mut ports = Ports::default();
        for (index, port) in self.ports.into_iter().enumerate() {
            let is_for_admins = index >= settings.listeners.len();
            let served = ROUTES.iter().filter(|route| {
                settings.admin_listeners.is_none() || (route.audience == Audience::Admins) == is_for_admins
            });
            let service = Service {
                herd: herd.clone(),
                access: self.access.clone(),
                headers: self.headers.clone(),
                scheme: port.origin.scheme(),
                routes: Routes::new(served),
            };
            ports.serve(&*herd.host.tasks, port, self.audit.around(Arc::new(service)));
        }
        ports
    }
}

/// As in Kafka, HTTP is preferred, and a listener without a host stands for the address of the machine's name.
async fn advertised(host: &Host, options: &Options, ports: &[Port]) -> Outcome<Origin> {
    let settings = &options.worker;
    let wants_tls = settings.advertised_scheme.as_ref().map(|scheme| scheme.eq_ignore_ascii_case("https"));
    let served = ports.iter().map(|port| &port.origin).take(settings.listeners.len());
    let best = served.min_by_key(|origin| origin.is_encrypted != wants_tls.unwrap_or(false));
    let best = best.ok_or("it needs an address such as http://:8083").failed_to("read listeners")?;
    let name = match settings.advertised_host.as_deref().filter(|name| !name.is_empty()).unwrap_or(&best.host) {
        "" | "0.0.0.0" | "::" => machine_address(host).await,
        name => name.to_owned(),
    };
    let port = settings.advertised_port.unwrap_or(best.port);
    Ok(Origin { is_encrypted: wants_tls.unwrap_or(best.is_encrypted), host: name, port })
}

async fn machine_address(host: &Host) -> String {
    let name = ottla_host::real::host_name();
    let addresses = host.net.resolve(&name, 0).await.unwrap_or_default();
    let address = addresses.iter().min_by_key(|address| address.is_ipv6());
    address.map_or(name, |address| address.ip().to_string())
}
