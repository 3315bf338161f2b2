//! Listeners as the files of Confluent's registry and REST Proxy name them.

use ottla_net::http::Origin;
use std::collections::BTreeMap;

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
