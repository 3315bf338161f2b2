//! From checked texts to the typed configuration, and what values must be to each other.

mod authorization;
mod cleaner;
mod groups;
mod quorum;
mod selection;
mod shares;
mod streams;
mod strimzi;
mod tiering;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_host::setting::{Fault, Value};
use ottla_wire::ids::BrokerId;
use ottla_wire::sasl::token::TokenKey;

use super::delays::{GROUP_DELAYS, GroupDelays};
use super::subnets::{RACK_SUBNETS, RackSubnets};
use super::{BrokerConfig, HttpListener, NetworkLimits, Roles, TaskTimes, TokensConfig, TopicDefaults, Windows};
use crate::settings::broker;
use crate::settings::describe::{Configs, Layers};
use crate::settings::listener::{self, Endpoint, Listener, ListenerTexts};
use crate::settings::topic_config::TopicConfig;

/// Connections that may wait to be accepted if `socket.listen.backlog.size` is unset. Kafka's 50 make clients that come all
/// at once, as after a restart, try again a second later.
const BACKLOG: u32 = 1024;

/// Reads values that were checked already.
struct Given<'a> {
    given: &'a Configs,
}

impl Given<'_> {
    fn value(&self, name: &'static str) -> Option<Value> {
        let setting = broker::find(name).expect("the names read here are rows of the table, as a test shows");
        let given = self.given.get(name).and_then(|text| setting.check(text).ok());
        given.or_else(|| setting.check(setting.default.text()?).ok())
    }

    fn number(&self, name: &'static str) -> i64 {
        match self.value(name) {
            Some(Value::Number(number)) => number,
            Some(Value::Boolean(_) | Value::Fraction(_) | Value::Text(_) | Value::List(_)) | None => {
                unreachable!("{name} is a number that is required or has a default")
            }
        }
    }

    fn unsigned(&self, name: &'static str) -> u64 {
        self.number(name).max(0).unsigned_abs()
    }

    fn size(&self, name: &'static str) -> usize {
        usize::try_from(self.unsigned(name)).unwrap_or(usize::MAX)
    }

    fn int(&self, name: &'static str) -> i32 {
        i32::try_from(self.number(name)).unwrap_or(i32::MAX)
    }

    fn flag(&self, name: &'static str) -> bool {
        self.value(name) == Some(Value::Boolean(true))
    }

    fn text(&self, name: &'static str) -> Option<String> {
        self.value(name).map(|value| value.to_string()).filter(|text| !text.is_empty())
    }

    fn list(&self, name: &'static str) -> Vec<String> {
        match self.value(name) {
            Some(Value::List(items)) => items.into_iter().filter(|item| !item.is_empty()).collect(),
            Some(Value::Boolean(_) | Value::Fraction(_) | Value::Text(_) | Value::Number(_)) | None => Vec::new(),
        }
    }
}

/// Returns the value of a numeric broker setting, or its default.
pub(super) fn number(given: &Configs, name: &'static str) -> i64 {
    Given { given }.number(name)
}

/// Makes the configuration of values that were checked one by one; checks them against each other.
pub(super) fn build(given: &Configs, plugins: &Configs, mut warnings: Vec<String>) -> Result<BrokerConfig, Fault> {
    let read = &Given { given };
    let roles = quorum::roles(read);
    let (listeners, controller_names) = (read.list("listeners"), read.list("controller.listener.names"));
    let advertised = read.given.contains_key("advertised.listeners").then(|| read.list("advertised.listeners"));
    let texts = ListenerTexts {
        listeners: &listeners,
        advertised: advertised.as_deref(),
        protocols: read.given.get("listener.security.protocol.map").map(String::as_str),
        controller_names: &controller_names,
    };
    let quorum = quorum::quorum(read, &texts)?;
    let mut listeners = listener::parse(&texts)?;
    let node_id = BrokerId(read.int("node.id"));
    quorum::check(read, roles, &quorum, &listeners)?;
    warnings.extend(quorum::warnings(read, roles, &quorum));
    let inter_broker_listener = inter_broker(read, roles, &listeners)?;
    check_inter_broker_protocol(read, listeners.iter().find(|listener| listener.name == inter_broker_listener))?;
    let controller = listeners.iter_mut().find(|listener| listener.name == quorum.listener);
    if let Some(controller) = controller.filter(|controller| controller.advertised.is_none()) {
        // As in Kafka: other nodes reach this controller by the address that controller.quorum.voters has for it.
        controller.advertised = quorum.voters.get(&node_id).cloned();
    }
    let log_dirs = match read.list("log.dirs") {
        dirs if dirs.is_empty() => read.list("log.dir"),
        dirs => dirs,
    };
    let first = log_dirs
        .first()
        .ok_or_else(|| Fault("At least one log directory must be defined via log.dirs or log.dir.".to_owned()))?;
    let log = TopicConfig::effective(&Layers { file: Some(read.given), ..Layers::default() });
    check_log(&log)?;
    Ok(BrokerConfig {
        node_id,
        roles,
        rack: read.text("broker.rack"),
        reads_by_rack: selection::reads_by_rack(read)?,
        rack_subnets: RackSubnets::parse(&read.text(RACK_SUBNETS).unwrap_or_default())?,
        group_delays: GroupDelays::parse(&read.text(GROUP_DELAYS).unwrap_or_default())?,
        inter_broker_listener,
        metadata_log_dir: read.text("metadata.log.dir").unwrap_or_else(|| first.clone()),
        log_dirs,
        network: network(read)?,
        topics: topic_defaults(read),
        tasks: task_times(read),
        quorum,
        authorizer: authorization::authorizer(read)?,
        groups_file: read.text("ottla.groups.file"),
        has_audit_topic: read.flag("ottla.audit.enable"),
        tokens: tokens(read),
        quota_windows: windows(read, "quota.window.num", "quota.window.size.seconds"),
        static_quotas: strimzi::static_quotas(read)?,
        replication_windows: windows(read, "replication.quota.window.num", "replication.quota.window.size.seconds"),
        mutation_windows: windows(read, "controller.quota.window.num", "controller.quota.window.size.seconds"),
        groups: groups::groups(read, streams::streams_groups(read)?)?,
        shares: shares::shares(read)?,
        transactions: transactions::transactions(read),
        cleaner: cleaner::cleaner(read),
        tiering: tiering::tiering(read, plugins, &mut warnings)?,
        log,
        durable_acks: read.flag("ottla.durable.acks"),
        http: http_listener(read)?,
        listeners,
        machine_name: "localhost".to_owned(),
        given: read.given.clone(),
        provided: BTreeSet::new(),
        warnings,
    })
}

fn tokens(read: &Given<'_>) -> TokensConfig {
    TokensConfig {
        key: read.text("delegation.token.secret.key").and_then(|text| TokenKey::new(&text)),
        lifetime_ms_max: read.number("delegation.token.max.lifetime.ms"),
        renewal_ms_max: read.number("delegation.token.expiry.time.ms"),
    }
}

fn http_listener(read: &Given<'_>) -> Result<HttpListener, Fault> {
    Ok(HttpListener {
        address: read.text("ottla.http.listener").map(|text| http_address(&text)).transpose()?,
        configured: read.given.contains_key("ottla.http.listener"),
    })
}

/// Reads the address of the HTTP port, which may be written as the start of a URL.
fn http_address(text: &str) -> Result<Endpoint, Fault> {
    let bare = text.trim().strip_prefix("http://").unwrap_or(text.trim());
    let bare = bare.strip_suffix("/metrics").unwrap_or(bare).trim_end_matches('/');
    Endpoint::parse(bare).ok_or_else(|| {
        Fault(format!(
            "Invalid value {text} for configuration ottla.http.listener: it is host:port, such as 127.0.0.1:9404; \
             leave it empty for no HTTP port"
        ))
    })
}

fn inter_broker(read: &Given<'_>, roles: Roles, listeners: &[Listener]) -> Result<String, Fault> {
    let protocol = read.text("security.inter.broker.protocol").unwrap_or_default();
    if !roles.broker {
        return Ok(read.text("inter.broker.listener.name").unwrap_or(protocol).to_ascii_uppercase());
    }
    let clients: Vec<&Listener> = listeners.iter().filter(|listener| !listener.controller).collect();
    let first = clients.first().ok_or_else(|| {
        Fault(
            "There must be at least one broker advertised listener. Perhaps all listeners appear in \
             controller.listener.names?"
                .to_owned(),
        )
    })?;
    let Some(name) = read.text("inter.broker.listener.name") else {
        let named = clients.iter().find(|listener| listener.name == protocol);
        return Ok(named.unwrap_or(first).name.clone());
    };
    let name = name.to_ascii_uppercase();
    if clients.iter().any(|listener| listener.name == name) {
        return Ok(name);
    }
    let options: Vec<&str> = clients.iter().map(|listener| listener.name.as_str()).collect();
    Err(Fault(format!(
        "inter.broker.listener.name must be a listener name defined in advertised.listeners. The valid options based on \
         currently configured listeners are {}",
        options.join(",")
    )))
}

/// Refuses a listener between brokers that lacks the encryption or the login of `security.inter.broker.protocol`.
fn check_inter_broker_protocol(read: &Given<'_>, used: Option<&Listener>) -> Result<(), Fault> {
    let demanded =
        read.text("security.inter.broker.protocol").and_then(|name| listener::SecurityProtocol::of_name(&name));
    let Some((demanded, used)) = demanded.zip(used) else { return Ok(()) };
    if (demanded.has_tls() && !used.protocol.has_tls()) || (demanded.has_sasl() && !used.protocol.has_sasl()) {
        return Err(Fault(format!(
            "security.inter.broker.protocol is {}, but brokers would connect by the listener {} with {}; name a listener \
             with that protocol in inter.broker.listener.name",
            demanded.name(),
            used.name,
            used.protocol.name()
        )));
    }
    Ok(())
}

fn check_log(log: &TopicConfig) -> Result<(), Fault> {
    if log.retention_ms == 0 || log.retention_ms < -1 {
        return Err(Fault("log.retention.ms must be unlimited (-1) or, greater than or equal to 1".to_owned()));
    }
    if log.segment_ms < 1 {
        return Err(Fault("log.roll.ms must be greater than or equal to 1".to_owned()));
    }
    Ok(())
}

fn network(read: &Given<'_>) -> Result<NetworkLimits, Fault> {
    let request_bytes_max = read.size("socket.request.max.bytes");
    let in_flight = Some(read.number("queued.max.request.bytes")).filter(|bytes| *bytes > 0);
    let in_flight = in_flight.and_then(|bytes| usize::try_from(bytes).ok());
    if in_flight.is_some_and(|bytes| bytes < request_bytes_max) {
        return Err(Fault("queued.max.request.bytes must be larger or equal to socket.request.max.bytes".to_owned()));
    }
    Ok(NetworkLimits {
        request_bytes_max,
        backlog: match read.given.contains_key("socket.listen.backlog.size") {
            true => u32::try_from(read.unsigned("socket.listen.backlog.size")).unwrap_or(u32::MAX),
            false => BACKLOG,
        },
        in_flight_bytes_max: in_flight,
        connections_max: read.size("max.connections"),
        connections_per_ip_max: read.size("max.connections.per.ip"),
        connections_per_ip_overrides: overrides(&read.text("max.connections.per.ip.overrides").unwrap_or_default())?,
        connection_rate_max: u32::try_from(read.unsigned("max.connection.creation.rate")).unwrap_or(u32::MAX),
        idle_ms_max: Some(read.number("connections.max.idle.ms")).filter(|ms| *ms >= 0).map(i64::unsigned_abs),
        fetch_bytes_max: read.int("fetch.max.bytes"),
        fetch_sessions_max: read.size("max.incremental.fetch.session.cache.slots"),
        describe_partitions_max: read.size("max.request.partition.size.limit"),
    })
}

fn overrides(text: &str) -> Result<BTreeMap<String, usize>, Fault> {
    let mut limits = BTreeMap::new();
    for pair in text.split(',').map(str::trim).filter(|pair| !pair.is_empty()) {
        let parsed = pair.rsplit_once(':').and_then(|(host, count)| Some((host, count.trim().parse().ok()?)));
        let Some((host, count)) = parsed else {
            return Err(Fault(format!(
                "Invalid value {text} for configuration max.connections.per.ip.overrides: it must be host:count pairs \
                 separated by commas"
            )));
        };
        limits.insert(host.trim().to_owned(), count);
    }
    Ok(limits)
}

fn windows(read: &Given<'_>, count: &'static str, seconds: &'static str) -> Windows {
    Windows {
        count: u32::try_from(read.unsigned(count)).unwrap_or(u32::MAX),
        length: Duration::from_secs(read.unsigned(seconds)),
    }
}

fn topic_defaults(read: &Given<'_>) -> TopicDefaults {
    TopicDefaults {
        partitions: read.int("num.partitions"),
        replication_factor: i16::try_from(read.number("default.replication.factor")).unwrap_or(i16::MAX),
        auto_create: read.flag("auto.create.topics.enable"),
        delete_enabled: read.flag("delete.topic.enable"),
    }
}

fn task_times(read: &Given<'_>) -> TaskTimes {
    TaskTimes {
        retention_check_ms: read.unsigned("log.retention.check.interval.ms"),
        flush_scheduler_ms: read.unsigned("log.flush.scheduler.interval.ms"),
        recovery_point_checkpoint_ms: read.unsigned("log.flush.offset.checkpoint.interval.ms"),
        log_start_checkpoint_ms: read.unsigned("log.flush.start.offset.checkpoint.interval.ms"),
        high_watermark_checkpoint_ms: read.unsigned("replica.high.watermark.checkpoint.interval.ms"),
        producer_expiration_ms: read.number("producer.id.expiration.ms"),
        producer_expiration_check_ms: read.unsigned("producer.id.expiration.check.interval.ms"),
        recovery_threads: read.size("num.recovery.threads.per.data.dir"),
        replica_lag_ms_max: read.number("replica.lag.time.max.ms"),
    }
}
