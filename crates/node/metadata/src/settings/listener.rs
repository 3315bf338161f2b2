//! Listeners: `NAME://host:port`, their security protocols and the addresses told to clients.

use std::collections::BTreeMap;
use std::fmt;

use ottla_host::setting::Fault;

/// Host and port of a listener or an advertised address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    /// Host name or address without brackets; empty for every address.
    pub host: String,
    /// Port; 0 lets the operating system choose.
    pub port: u16,
}

impl fmt::Display for Endpoint {
    /// As settings have it: an IPv6 address stands in brackets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Endpoint { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

impl Endpoint {
    /// Reads `host:port`; the host may be empty or stand in brackets.
    pub(super) fn parse(text: &str) -> Option<Endpoint> {
        let (host, port) = text.trim().rsplit_once(':')?;
        let port = port.trim().parse().ok()?;
        let host = host.trim();
        let bare = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host);
        Some(Endpoint { host: bare.to_owned(), port })
    }

    /// Whether it names a host that others can connect to, and not every address of this machine.
    fn names_a_host(&self) -> bool {
        !matches!(self.host.as_str(), "" | "0.0.0.0" | "::")
    }
}

/// How the connections of a listener are protected (`listener.security.protocol.map`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SecurityProtocol {
    /// Neither encrypted nor authenticated.
    Plaintext,
    /// Encrypted; clients may be known by their certificates.
    Ssl,
    /// Clients are authenticated by SASL.
    SaslPlaintext,
    /// Both.
    SaslSsl,
}

impl SecurityProtocol {
    const ALL: [SecurityProtocol; 4] = [
        SecurityProtocol::Plaintext,
        SecurityProtocol::Ssl,
        SecurityProtocol::SaslPlaintext,
        SecurityProtocol::SaslSsl,
    ];

    /// Kafka's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            SecurityProtocol::Plaintext => "PLAINTEXT",
            SecurityProtocol::Ssl => "SSL",
            SecurityProtocol::SaslPlaintext => "SASL_PLAINTEXT",
            SecurityProtocol::SaslSsl => "SASL_SSL",
        }
    }

    /// The protocol of this name, in upper case.
    #[must_use]
    pub fn of_name(name: &str) -> Option<SecurityProtocol> {
        SecurityProtocol::ALL.into_iter().find(|protocol| protocol.name() == name)
    }

    /// Kafka's number, as registrations have it.
    #[must_use]
    pub fn number(self) -> i16 {
        match self {
            SecurityProtocol::Plaintext => 0,
            SecurityProtocol::Ssl => 1,
            SecurityProtocol::SaslPlaintext => 2,
            SecurityProtocol::SaslSsl => 3,
        }
    }

    /// Whether connections are encrypted by TLS.
    #[must_use]
    pub fn has_tls(self) -> bool {
        matches!(self, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
    }

    /// Whether clients are authenticated by SASL.
    #[must_use]
    pub fn has_sasl(self) -> bool {
        matches!(self, SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl)
    }
}

/// One listener of this node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listener {
    /// Name in upper case.
    pub name: String,
    /// Where it listens.
    pub bind: Endpoint,
    /// What clients are told: the address in `advertised.listeners`, else the one in `listeners`. None if neither names a
    /// host; each client is then told the address that it connected to.
    pub advertised: Option<Endpoint>,
    /// It serves controller requests, not clients.
    pub controller: bool,
    /// How its connections are protected.
    pub protocol: SecurityProtocol,
}

/// The settings that make up the listeners, as texts.
#[derive(Clone, Copy, Debug)]
pub(super) struct ListenerTexts<'a> {
    pub(super) listeners: &'a [String],
    pub(super) advertised: Option<&'a [String]>,
    pub(super) protocols: Option<&'a str>,
    pub(super) controller_names: &'a [String],
}

/// Parses and cross-checks the listeners.
pub(super) fn parse(texts: &ListenerTexts<'_>) -> Result<Vec<Listener>, Fault> {
    let mut listeners: Vec<Listener> = Vec::new();
    for text in texts.listeners {
        let (name, bind) = endpoint("listeners", text)?;
        let protocol = protocol_of(texts, &name)?;
        if listeners.iter().any(|other| other.name == name) {
            return Err(invalid("listeners", text, "Each listener must have a different name"));
        }
        if bind.port != 0 && listeners.iter().any(|other| other.bind.port == bind.port && !both_families(other, &bind))
        {
            return Err(invalid("listeners", text, "Each listener must have a different port"));
        }
        let controller = texts.controller_names.iter().any(|other| other.eq_ignore_ascii_case(&name));
        listeners.push(Listener { name, bind, advertised: None, controller, protocol });
    }
    advertise(texts, &mut listeners)?;
    for listener in &mut listeners {
        if listener.advertised.is_none() && listener.bind.names_a_host() {
            listener.advertised = Some(listener.bind.clone());
        }
    }
    Ok(listeners)
}

/// The same port may be given twice for an IPv4 and an IPv6 address (KIP-797).
fn both_families(one: &Listener, other: &Endpoint) -> bool {
    let is_v6 = |host: &str| host.contains(':');
    let is_v4 = |host: &str| !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let (one, other) = (&one.bind.host, &other.host);
    (is_v4(one) && is_v6(other)) || (is_v6(one) && is_v4(other))
}

fn advertise(texts: &ListenerTexts<'_>, listeners: &mut [Listener]) -> Result<(), Fault> {
    for text in texts.advertised.unwrap_or_default() {
        let (name, address) = endpoint("advertised.listeners", text)?;
        if address.host == "0.0.0.0" {
            return Err(Fault(
                "advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. Use a routable IP address."
                    .to_owned(),
            ));
        }
        let options = listeners.iter().map(|listener| listener.name.as_str()).collect::<Vec<_>>().join(",");
        let Some(listener) = listeners.iter_mut().find(|listener| listener.name == name) else {
            // A broker without the controller role may have the list of a node with both.
            if texts.controller_names.iter().any(|other| other.eq_ignore_ascii_case(&name)) {
                continue;
            }
            return Err(Fault(format!(
                "advertised.listeners listener names must be equal to or a subset of the ones defined in listeners. \
                 Found {name}. The valid options based on the current configuration are {options}"
            )));
        };
        listener.advertised = Some(address).filter(|address| !address.host.is_empty());
    }
    Ok(())
}

/// Returns the protocol of a listener, which need not be one of this node.
pub(super) fn protocol_of(texts: &ListenerTexts<'_>, name: &str) -> Result<SecurityProtocol, Fault> {
    let mapped = match texts.protocols {
        Some(text) => pairs("listener.security.protocol.map", text)?.remove(name),
        // Without a map each listener is named after its protocol, and controller listeners are PLAINTEXT.
        None if texts.controller_names.iter().any(|other| other.eq_ignore_ascii_case(name))
            && SecurityProtocol::of_name(name).is_none() =>
        {
            Some("PLAINTEXT".to_owned())
        }
        None => Some(name.to_owned()),
    };
    mapped.and_then(|protocol| SecurityProtocol::of_name(&protocol)).ok_or_else(|| {
        Fault(format!("No security protocol defined for listener {name}: name it in listener.security.protocol.map"))
    })
}

/// `key:value` pairs separated by commas, both in upper case.
fn pairs(setting: &str, text: &str) -> Result<BTreeMap<String, String>, Fault> {
    let mut pairs = BTreeMap::new();
    for pair in text.split(',').map(str::trim).filter(|pair| !pair.is_empty()) {
        let Some((key, value)) = pair.rsplit_once(':') else {
            return Err(invalid(setting, text, "it must be NAME:PROTOCOL pairs separated by commas"));
        };
        pairs.insert(key.trim().to_ascii_uppercase(), value.trim().to_ascii_uppercase());
    }
    Ok(pairs)
}

fn endpoint(setting: &str, text: &str) -> Result<(String, Endpoint), Fault> {
    let shape = || invalid(setting, text, "a listener is NAME://host:port");
    let (name, address) = text.split_once("://").ok_or_else(shape)?;
    let address = Endpoint::parse(address).ok_or_else(shape)?;
    if name.trim().is_empty() {
        return Err(shape());
    }
    Ok((name.trim().to_ascii_uppercase(), address))
}

fn invalid(setting: &str, value: &str, why: &str) -> Fault {
    Fault(format!("Invalid value {value} for configuration {setting}: {why}"))
}
