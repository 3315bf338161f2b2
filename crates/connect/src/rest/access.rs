//! The settings of who may call the REST interface, and of the headers of all responses.

use crate::herd::{Failing, Outcome};
use crate::options::Options;
use ottla_host::{CollectTree, Host};
use ottla_java::pattern::Pattern;
use ottla_net::http::header::HeaderName;
use ottla_net::http::{HeaderMap, header_value};
use ottla_web::{ALLOWED_HOSTS, Access, Credentials, KAFKA_LOGINS, NODE_SECRET, Origins, Passwords, Sites};

const REALM: &str = "KafkaConnect";

/// Returns the checks of a worker that is also known by `names`.
pub(super) fn access(host: &Host, options: &Options, names: impl Iterator<Item = String>) -> Outcome<Access> {
    let settings = &options.worker;
    let pattern = |origin: &String| {
        let pattern = if origin == "*" { ".*" } else { origin };
        Pattern::new(pattern).failed_to("read access.control.allow.origin")
    };
    let sites = Sites {
        origins: Origins::Matching(settings.origins.iter().map(pattern).collect::<Outcome<_>>()?),
        methods: settings.methods.join(","),
        headers: "X-Requested-With,Content-Type,Accept,Origin,Authorization".to_owned(),
        hosts: settings.hosts.iter().cloned().chain(names).collect(),
        hosts_setting: ALLOWED_HOSTS.name,
    };
    let credentials = credentials(host, options)?;
    Ok(Access { sites, credentials, realm: REALM.to_owned() })
}

fn credentials(host: &Host, options: &Options) -> Outcome<Credentials> {
    let settings = &options.worker;
    let credentials = match (!settings.extensions.is_empty(), settings.has_kafka_logins) {
        (false, false) => Credentials::none(&options.values),
        (true, false) => {
            let passwords = Passwords::open(&*host.disk, "KAFKA_OPTS", REALM);
            let passwords = passwords.failed_to("set up the basic authentication of rest.extension.classes")?;
            Ok(Credentials::File { passwords, roles: vec!["*".to_owned()] })
        }
        // Whoever may see connectors can read the session key, so a signature alone does not prove a worker.
        (false, true) if options.group().is_some() && settings.node_secret.is_empty() => {
            Err(format!("set the same {} on all workers", NODE_SECRET.name))
        }
        (false, true) => {
            let client = options.connection().map(|(name, value)| (name.clone(), value.clone())).collect_tree();
            Credentials::kafka(host, &client, &options.values)
        }
        (true, true) => Err("remove rest.extension.classes".to_owned()),
    };
    credentials.failed_to(format!("set up the logins of {}", KAFKA_LOGINS.name))
}

pub(super) fn headers(options: &Options) -> Outcome<HeaderMap> {
    parse_headers(&options.worker.headers)
        .ok_or("each item must be 'set NAME: VALUE' or 'add NAME: VALUE', in double quotes if it has a comma")
        .failed_to("read response.http.headers.config")
}

/// Reads the rules of KIP-577.
fn parse_headers(rules: &str) -> Option<HeaderMap> {
    let (mut headers, mut is_quoted) = (HeaderMap::new(), false);
    let rules = rules.split(|letter| {
        is_quoted ^= letter == '"';
        letter == ',' && !is_quoted
    });
    for rule in rules.map(|rule| rule.trim().trim_matches('"').trim()).filter(|rule| !rule.is_empty()) {
        let (action, header) = rule.split_once(' ')?;
        let (name, value) = header.split_once(':')?;
        let (name, value): (HeaderName, _) = (name.trim().parse().ok()?, header_value(value.trim()).ok()?);
        match action.to_lowercase().as_str() {
            "set" => drop(headers.insert(name, value)),
            "add" => drop(headers.append(name, value)),
            _ => return None,
        }
    }
    Some(headers)
}
