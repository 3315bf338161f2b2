//! A broker with a proxy in front of it.

use ottla_client::Client;
use ottla_client::admin::ClusterId;
use ottla_host::Host;
use ottla_net::http::header::HeaderName;
use ottla_net::http::{HeaderMap, HttpEndpoint, request};
use ottla_proxy::{RestConfig, RestProxy};
use ottla_testing::Broker;
use std::collections::BTreeMap;
use std::time::Duration;

/// Upper bound on any wait.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(90);

pub(super) struct Proxy {
    pub(super) proxy: RestProxy,
    pub(super) client: Client,
    pub(super) broker: Broker,
    pub(super) host: Host,
    pub(super) cluster: String,
}

pub(super) fn texts(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

/// A response.
#[derive(Debug)]
pub(crate) struct Got {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
}

impl Got {
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| str::from_utf8(value.as_bytes()).ok()).unwrap_or_default()
    }
}

impl Proxy {
    pub(super) async fn start(broker: &[(&str, &str)], settings: &[(&str, &str)]) -> Proxy {
        Proxy::before(Broker::with(broker).await, settings).await
    }

    pub(super) async fn before(broker: Broker, settings: &[(&str, &str)]) -> Proxy {
        let host = ottla_host::real::host_of_caller().expect("tests run in tokio");
        let own =
            [("bootstrap.servers", broker.address()), ("listeners", "http://127.0.0.1:0"), ("schema.registry.url", "")];
        let config = RestConfig::parse(&texts(&[&own, settings].concat())).expect("the settings are right");
        let proxy = RestProxy::start(&host, &config).await.expect("the proxy starts");
        let client = Client::connect(broker.address()).await.expect("the broker is up");
        let cluster = client.admin().describe(ClusterId).await.expect("the cluster has an id");
        Proxy { proxy, client, broker, host, cluster }
    }

    /// Returns a path in which `~` stands for that of the cluster.
    pub(super) fn path(&self, path: &str) -> String {
        path.strip_prefix('~').map_or_else(|| path.to_owned(), |rest| format!("/v3/clusters/{}{rest}", self.cluster))
    }

    /// Sends `METHOD PATH`.
    pub(super) async fn call(&self, line: &str, headers: &[(&str, &str)], body: &str) -> Got {
        let (method, path) = line.split_once(' ').expect("the line has a method");
        let mut request = request(method.parse().expect("it is a method"), &self.path(path), body.to_owned())
            .expect("the path is escaped");
        for (name, value) in headers {
            request
                .headers_mut()
                .insert(name.parse::<HeaderName>().expect("it is a name"), value.parse().expect("it is a value"));
        }
        let endpoint = HttpEndpoint::new(&self.proxy.url(), &|_| None).expect("the URL is one of HTTP");
        let response = endpoint.call(&self.host, request, WAIT_MAX).await.expect("the proxy responds");
        let text = String::from_utf8_lossy(response.body()).into_owned();
        Got { status: response.status().as_u16(), headers: response.headers().clone(), text }
    }
}
