//! Runs a script of requests. Its lines:
//!
//! ```text
//! broker NAME=VALUE, proxy NAME=VALUE, registry     what to start; $second is a free address
//! header NAME: VALUE                                for the following requests; no value removes it
//! format avro                                       Content-Type and Accept of v2; no name removes them
//! login NAME:PASSWORD
//! METHOD PATH [BODY]                                ~ is the cluster's path, @ the last base_uri's
//! = STATUS [JSON]                                   the response; with "until" for "=", the request is repeated
//! has NAME: VALUE                                   a header of that response
//! ```
//!
//! An expected object may leave out fields. A text may have `*` for anything and `~` for the cluster's URL. `"$name"`
//! stands for the text that was first found in its place.

use super::proxy::{Got, Proxy, WAIT_MAX, texts};
use ottla_net::http::basic;
use ottla_registry::{Registry, RegistryConfig};
use ottla_testing::Broker;
use ottla_testing::ports::ReservedPorts;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

struct Run {
    proxy: Proxy,
    headers: BTreeMap<String, String>,
    found: BTreeMap<String, String>,
    /// The last request and its body.
    request: (String, String),
    got: Option<Got>,
}

pub(super) async fn run(script: &str) {
    let reserved = ReservedPorts::new(1);
    let script = script.replace("$second", &reserved.address(0).to_string());
    let settings =
        |word: &str| script.lines().filter_map(|line| line.strip_prefix(word)?.split_once('=')).collect::<Vec<_>>();
    let (broker, mut own) = (Broker::with(&settings("broker ")).await, settings("proxy "));
    let registry =
        if script.lines().any(|line| line == "registry") { Some(Box::pin(registry(&broker)).await) } else { None };
    let url = registry.as_ref().map(|registry| registry.url().to_string());
    own.extend(url.as_deref().map(|url| ("schema.registry.url", url)));
    let proxy = Proxy::before(broker, &own).await;
    let found = [("$cluster".to_owned(), proxy.cluster.clone())].into();
    let mut run = Run { proxy, headers: BTreeMap::new(), found, request: Default::default(), got: None };
    for (number, line) in (1..).zip(script.lines()) {
        let is_right = run.step(line).await;
        assert!(
            is_right,
            "line {number}: {}\nexpected {line}\ngot {:?}",
            run.request.0,
            run.got.map(|got| (got.status, got.text))
        );
    }
}

async fn registry(broker: &Broker) -> Registry {
    let given = [("kafkastore.bootstrap.servers", broker.address()), ("listeners", "http://127.0.0.1:0")];
    let config = RegistryConfig::parse(&texts(&given)).expect("the settings are right");
    Registry::start(ottla_host::real::host_of_caller().expect("tests run in tokio"), &config)
        .await
        .expect("the registry starts")
}

impl Run {
    /// Returns whether the line's expectation holds.
    async fn step(&mut self, line: &str) -> bool {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        let (name, value) = rest.split_once(':').map_or((rest, ""), |(name, value)| (name, value.trim()));
        match word {
            "" | "#" | "broker" | "proxy" | "registry" => {}
            "header" => self.set(name, value),
            "login" => self.set("Authorization", basic(name, value).to_str().expect("it is text")),
            "format" => {
                let media_type =
                    if rest.is_empty() { String::new() } else { format!("application/vnd.kafka.{rest}.v2+json") };
                ["Content-Type", "Accept"].into_iter().for_each(|name| self.set(name, &media_type));
            }
            "=" => return self.exchange(rest).await,
            "until" => {
                let since = Instant::now();
                while !self.exchange(rest).await {
                    if since.elapsed() > WAIT_MAX {
                        return false;
                    }
                    self.proxy.host.sleep(Duration::from_millis(100)).await;
                }
            }
            "has" => return self.got.as_ref().is_some_and(|got| self.text_fits(value, got.header(name))),
            method => {
                let rest = self.found.iter().fold(rest.to_owned(), |rest, (name, value)| rest.replace(name, value));
                let (path, body) = rest.split_once(' ').unwrap_or((&rest, ""));
                let path = path
                    .strip_prefix('@')
                    .map_or_else(|| path.to_owned(), |end| format!("{}{end}", self.found["$base"]));
                self.request = (format!("{method} {}", path.replace(&self.proxy.proxy.url(), "")), body.to_owned());
            }
        }
        true
    }

    fn set(&mut self, name: &str, value: &str) {
        self.headers.insert(name.to_owned(), value.to_owned());
        self.headers.retain(|_, value| !value.is_empty());
    }

    async fn exchange(&mut self, expected: &str) -> bool {
        let headers: Vec<_> = self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let got = self.proxy.call(&self.request.0, &headers, &self.request.1).await;
        let values =
            |text| serde_json::Deserializer::from_str(text).into_iter().collect::<Result<Vec<Value>, _>>().expect(text);
        let (status, pattern) = expected.split_once(' ').unwrap_or((expected, ""));
        let (pattern, actual) = (values(pattern), values(&got.text));
        self.found.extend(
            actual.first().and_then(|json| json["base_uri"].as_str()).map(|url| ("$base".to_owned(), url.to_owned())),
        );
        let fits =
            status == got.status.to_string() && (pattern.is_empty() || self.fits(&pattern.into(), &actual.into()));
        self.got = Some(got);
        fits
    }

    fn fits(&mut self, pattern: &Value, actual: &Value) -> bool {
        match (pattern, actual) {
            (Value::Object(fields), Value::Object(actual)) => {
                fields.iter().all(|(name, pattern)| actual.get(name).is_some_and(|actual| self.fits(pattern, actual)))
            }
            (Value::Array(items), Value::Array(actual)) => {
                items.len() == actual.len()
                    && items.iter().zip(actual).all(|(pattern, actual)| self.fits(pattern, actual))
            }
            (Value::String(name), Value::String(actual)) if name.starts_with('$') => {
                self.found.entry(name.clone()).or_insert_with(|| actual.clone()) == actual
            }
            (Value::String(pattern), Value::String(actual)) => self.text_fits(pattern, actual),
            _ => pattern == actual,
        }
    }

    fn text_fits(&self, pattern: &str, actual: &str) -> bool {
        let pattern = pattern.replace('~', &(self.proxy.proxy.url() + &self.proxy.path("~")));
        let parts: Vec<String> = pattern.split('*').map(regex::escape).collect();
        regex::Regex::new(&format!("(?s)^{}$", parts.join(".*"))).expect("the parts are escaped").is_match(actual)
    }
}
