//! A broker, a console in front of it, and requests as a browser sends them.

use ottla_client::Client;
use ottla_console::{Console, ConsoleConfig};
use ottla_host::Host;
use ottla_net::http::{HeaderMap, HttpEndpoint, Method, Request, escape, header, request};
use ottla_testing::Broker;
use std::time::{Duration, Instant};

/// Upper bound on any wait.
const WAIT_MAX: Duration = Duration::from_secs(90);

pub(crate) struct Site {
    pub(crate) console: Console,
    /// A client of the broker beside the console.
    pub(crate) client: Client,
    pub(crate) broker: Broker,
    pub(crate) host: Host,
}

/// A response.
#[derive(Debug)]
pub(crate) struct Got {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
}

impl Site {
    pub(crate) async fn start() -> Site {
        Site::with(&[], &[]).await
    }

    pub(crate) async fn with(broker: &[(&str, &str)], console: &[(&str, &str)]) -> Site {
        Site::before(Broker::with(broker).await, console).await
    }

    /// Starts a console for a broker. `{broker}` in a value stands for its address.
    pub(crate) async fn before(broker: Broker, settings: &[(&str, &str)]) -> Site {
        let defaults = [("bootstrap.servers", "{broker}"), ("ottla.console.listeners", "http://127.0.0.1:0")];
        let given = defaults.iter().chain(settings);
        let given = given.map(|(name, value)| ((*name).to_owned(), value.replace("{broker}", broker.address())));
        let config = ConsoleConfig::parse(&given.collect()).expect("the settings are right");
        let host = ottla_host::real::host_of_caller().expect("tests run in tokio");
        let console = Console::start(host.clone(), &config).await.expect("the console starts");
        let client = Client::connect(broker.address()).await.expect("the broker is up");
        Site { console, client, broker, host }
    }

    /// Sends a request as it is.
    pub(crate) async fn send(&self, request: Request) -> Got {
        let endpoint = HttpEndpoint::new(self.console.url(), &|_| None).expect("the URL is one of HTTP");
        let response = endpoint.call(&self.host, request, WAIT_MAX).await.expect("the console responds");
        let text = String::from_utf8_lossy(response.body()).into_owned();
        Got { status: response.status().as_u16(), headers: response.headers().clone(), text }
    }

    /// Returns a page, behind any redirections.
    pub(crate) async fn get(&self, path: &str) -> Got {
        self.follow(self.send(request(Method::GET, path, "").expect("the path is escaped")).await).await
    }

    /// Sends a form from a page of the console, and returns the page behind any redirections.
    pub(crate) async fn post(&self, path: &str, fields: &[(&str, &str)]) -> Got {
        self.follow(self.send(self.form(path, fields)).await).await
    }

    /// Returns the request of a form on a page of the console.
    pub(crate) fn form(&self, path: &str, fields: &[(&str, &str)]) -> Request {
        let fields: Vec<String> =
            fields.iter().map(|(name, value)| format!("{}={}", escape(name), escape(value))).collect();
        let mut request = request(Method::POST, path, fields.join("&")).expect("the path is escaped");
        for (name, value) in
            [(header::ORIGIN, self.console.url()), (header::CONTENT_TYPE, "application/x-www-form-urlencoded")]
        {
            request.headers_mut().insert(name, value.parse().expect("a header may have this value"));
        }
        request
    }

    async fn follow(&self, mut got: Got) -> Got {
        while got.status == 303 {
            got = self.send(request(Method::GET, got.header("location"), "").expect("the location is escaped")).await;
        }
        got
    }

    /// Loads a page until its words contain `part`.
    pub(crate) async fn until(&self, path: &str, part: &str) -> Got {
        let since = Instant::now();
        loop {
            let got = self.get(path).await;
            if got.words().contains(part) {
                return got;
            }
            assert!(since.elapsed() < WAIT_MAX, "{path} never had {part:?}: {}", got.words());
            self.host.sleep(Duration::from_millis(200)).await;
        }
    }
}

impl Got {
    /// Returns a header, or an empty text.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Returns what a person reads, with one space between words, cells and blocks.
    pub(crate) fn words(&self) -> String {
        let mut text = String::new();
        for (tag, after) in self.text.split('<').filter_map(|part| part.split_once('>')) {
            let name = tag.trim_start_matches('/').split(' ').next().unwrap_or_default();
            text.push_str(if ["a", "b", "i", "small", "span", "mark", "code", "data"].contains(&name) {
                ""
            } else {
                " "
            });
            text.push_str(after);
        }
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&amp;", "&")
    }
}
