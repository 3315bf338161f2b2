//! Listeners and protections as the files of Confluent's registry and REST Proxy name them.

use crate::ports::check_client_auth;
use ottla_host::setting::{Fault, Kind, Setting};
use ottla_net::http::Origin;
use std::collections::BTreeMap;

const IN_REVERSE_PROXY: &str = "do this in a reverse proxy, and remove the setting";

/// The protections of Confluent's HTTP server that are not built in. Each stops the start.
pub const MISSING_PROTECTIONS: &[Setting] = &[
    Setting::new("dos.filter.enabled", Kind::Boolean, "false").refused(IN_REVERSE_PROXY),
    Setting::new("network.traffic.rate.limit.enable", Kind::Boolean, "false").refused(IN_REVERSE_PROXY),
    Setting::new("server.connection.limit", Kind::Int, "0").refused(IN_REVERSE_PROXY),
    Setting::new("connector.connection.limit", Kind::Int, "0").refused(IN_REVERSE_PROXY),
    Setting::new("response.http.headers.config", Kind::String, "").refused(IN_REVERSE_PROXY),
    Setting::new("hsts.header.enable", Kind::Boolean, "false").refused(IN_REVERSE_PROXY),
    Setting::new("nosniff.prevention.enable", Kind::Boolean, "false").refused(IN_REVERSE_PROXY),
    Setting::new("sni.check.enabled", Kind::Boolean, "false").refused(IN_REVERSE_PROXY),
    Setting::new("ssl.spire.enabled", Kind::Boolean, "false")
        .refused("write the certificates to files, and name those in ssl.*"),
    Setting::new("reject.options.request", Kind::Boolean, "false")
        .refused("OPTIONS reaches no route; remove the setting"),
    Setting::new("proxy.protocol.enabled", Kind::Boolean, "false")
        .refused("the PROXY protocol is not read; turn it off in the load balancer"),
];

/// An entry of `listeners`.
#[derive(Clone, Debug)]
pub struct Listener {
    /// The text before `://`, by which its TLS settings are found.
    pub name: String,
    /// Its address.
    pub origin: Origin,
}

impl Listener {
    /// Reads a URL whose scheme may be a name of `protocols`, the pairs of `listener.protocol.map`.
    ///
    /// # Errors
    /// It has another form.
    pub fn parse(url: &str, protocols: &[String]) -> Result<Listener, String> {
        let (name, address) = url.split_once("://").unwrap_or_default();
        let mapped =
            protocols.iter().filter_map(|pair| pair.split_once(':')).find(|pair| pair.0.eq_ignore_ascii_case(name));
        let origin = Origin::parse(&format!("{}://{address}", mapped.map_or(name, |(_, scheme)| scheme)));
        let forms = "http://HOST:PORT, https://HOST:PORT and names of listener.protocol.map";
        Ok(Listener { name: name.to_owned(), origin: origin.ok_or(format!("listeners takes {forms}, not {url}"))? })
    }
}

/// Checks that the settings demand no protection that a listener would lack.
///
/// # Errors
/// One of [`MISSING_PROTECTIONS`] is on, or one listener has a login of its own.
pub fn check_protections(given: &BTreeMap<String, String>) -> Result<(), Fault> {
    for (name, value) in given {
        let of_listener = name.strip_prefix("listener.name.").and_then(|rest| Some(rest.split_once('.')?.1));
        let setting = of_listener.unwrap_or(name);
        if let Some(row) = MISSING_PROTECTIONS.iter().find(|row| row.name == setting) {
            row.read(&BTreeMap::from([(setting.to_owned(), value.clone())]))?;
        }
        if setting.starts_with("authentication.") && value.trim() != "NONE" && given.get(setting) != Some(value) {
            return Err(Fault(format!(
                "{name} would have no effect, because all listeners have the same login; set {setting}"
            )));
        }
    }
    Ok(())
}

/// Checks that a demand for the certificates of clients is in force at some listener.
///
/// # Errors
/// All listeners have http.
pub fn check_client_certificates(given: &BTreeMap<String, String>, listeners: &[Listener]) -> Result<(), Fault> {
    listeners.iter().try_for_each(|listener| {
        let demand = tls_setting(given, &listener.name, "ssl.client.auth");
        check_client_auth(
            "ssl.client.authentication or ssl.client.auth",
            demand.as_ref(),
            listeners.iter().map(|one| &one.origin),
        )
    })
}

/// Returns a TLS setting of a listener, `listener.name.NAME.ssl.*` or else `ssl.*`, by Kafka's name and with Kafka's values.
#[must_use]
pub fn tls_setting(given: &BTreeMap<String, String>, listener: &str, setting: &str) -> Option<String> {
    let prefix = format!("listener.name.{}.", listener.to_ascii_lowercase());
    let given = |name: &str| given.get(&format!("{prefix}{name}")).or_else(|| given.get(name)).map(|text| text.trim());
    match setting {
        "ssl.client.auth" => {
            let value = given("ssl.client.authentication").or_else(|| given(setting))?.to_ascii_lowercase();
            Some(value.replace("true", "required").replace("false", "none"))
        }
        "ssl.endpoint.identification.algorithm" => given(setting).map(|value| value.replace("none", "")),
        _ => given(setting).map(str::to_owned),
    }
}
