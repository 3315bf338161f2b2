//! DescribeConfigs: settings of topics, groups, this broker and its loggers, with where each value comes from (KIP-226,
//! KIP-412, KIP-569, KIP-714, KIP-848).

use super::broker_loggers;
use super::config_changes::Refused;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::tier::noted;
use crate::timings::clients::{listing, zones};
use ottla_client::admin::Timings;
use ottla_host::loggers::LogLevel;
use ottla_host::setting::Kind;
use ottla_messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsResponse,
    DescribeConfigsResult, DescribeConfigsSynonym,
};
use ottla_metadata::ConfigResource;
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::condition::{BrokerCondition, CONTROLLER, ClockSkew, ConnectionCount, RecordRemoval, StrayLogs};
use ottla_metadata::controller::check_topic_name;
use ottla_metadata::reading::REPORT_KEY;
use ottla_metadata::settings::{Described, Layers, Source, broker, client_metrics, group, mirror, topic};
use ottla_metadata::tier_notes::{self, OUTLOOK, TOKENS};
use ottla_wire::ErrorCode;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::path::Path;

/// Optional details requested for each setting.
#[derive(Clone, Copy)]
struct Wishes {
    synonyms: bool,
    documentation: bool,
}

/// Returns one result per resource.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeConfigsRequest<'a>>,
) -> DescribeConfigsResponse<'a> {
    let request = &call.request;
    let wishes = Wishes { synonyms: request.include_synonyms, documentation: request.include_documentation };
    let results = request.resources.iter().map(|resource| {
        let described = describe(cx, &call, resource);
        let (code, message, configs) = match described {
            Ok(configs) => (ErrorCode::NONE, None, configs),
            Err((code, message)) => (code, message, Vec::new()),
        };
        let is_asked = |config: &Described| {
            let keys = resource.configuration_keys.as_deref().unwrap_or_default();
            keys.is_empty() || keys.contains(&config.name)
        };
        DescribeConfigsResult {
            error_code: code.code(),
            error_message: Some(message.unwrap_or_default().into()),
            resource_type: resource.resource_type,
            resource_name: Cow::Owned(resource.resource_name.clone().into_owned()),
            configs: configs.into_iter().filter(is_asked).map(|config| shown(config, wishes)).collect(),
        }
    });
    DescribeConfigsResponse { results: results.collect(), ..DescribeConfigsResponse::default() }
}

fn describe(
    cx: &RequestContext,
    call: &Call<'_, DescribeConfigsRequest<'_>>,
    resource: &DescribeConfigsResource<'_>,
) -> Result<Vec<Described>, Refused> {
    let name = resource.resource_name.as_ref();
    match resource.resource_type {
        ConfigResource::TOPIC => {
            if !cx.access.allows(call.peer, Operation::DescribeConfigs, Resource::Topic(name)) {
                return Err((ErrorCode::TOPIC_AUTHORIZATION_FAILED, Some("Topic authorization failed.".to_owned())));
            }
            describe_topic(cx, name, resource.configuration_keys.as_deref().unwrap_or_default())
        }
        ConfigResource::GROUP => {
            if !cx.access.allows(call.peer, Operation::DescribeConfigs, Resource::Group(name)) {
                return Err((ErrorCode::GROUP_AUTHORIZATION_FAILED, Some("Group authorization failed.".to_owned())));
            }
            describe_group(cx, name)
        }
        kind @ (ConfigResource::BROKER | ConfigResource::LOGGER | ConfigResource::CLIENT_METRICS) => {
            if !cx.access.allows(call.peer, Operation::DescribeConfigs, Resource::Cluster) {
                return Err((
                    ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
                    Some("Cluster authorization failed.".to_owned()),
                ));
            }
            match kind {
                ConfigResource::BROKER => {
                    let mut configs = describe_broker(cx, name)?;
                    let is_named = |wanted| resource.configuration_keys.iter().flatten().any(|key| key == wanted);
                    configs.extend((is_named(Timings::KEY) && !name.is_empty()).then(|| timings(cx)));
                    configs
                        .extend(is_named(TOKENS).then(|| unlisted(TOKENS, noted::tokens(&cx.cluster.image()).text())));
                    // The list can have megabytes, so a request gets it only once.
                    if is_named(listing::KEY) && call.request.resources.len() == 1 {
                        configs.extend(clients(cx, call));
                    }
                    if is_named(zones::KEY) && call.request.resources.len() == 1 {
                        configs.extend(zone_flows(cx, call));
                    }
                    if is_named(REPORT_KEY) && call.request.resources.len() == 1 {
                        configs.extend(group_histories(cx, call));
                    }
                    let tiered = cx.partitions.remote.as_ref().filter(|_| is_named(OUTLOOK));
                    configs.extend(tiered.map(|reader| unlisted(OUTLOOK, reader.tier.outlook())));
                    // Like Kafka's rates, it is listed only if it is set. Tools name it to learn that there are mirrors.
                    let rate = mirror::RATE.name;
                    if is_named(rate) && !name.is_empty() && configs.iter().all(|config| config.name != rate) {
                        configs.push(Layers::default().describe_foreign(rate));
                    }
                    Ok(configs)
                }
                ConfigResource::LOGGER => Ok(broker_loggers::describe(cx, name)?.into_iter().map(logger).collect()),
                _ => describe_client_metrics(cx, name),
            }
        }
        _ => Err(unsupported()),
    }
}

/// Returns the error for a resource type that Kafka does not have.
fn unsupported() -> Refused {
    (ErrorCode::INVALID_REQUEST, Some(ErrorCode::INVALID_REQUEST.text().to_owned()))
}

/// Describes at least the settings in `keys`, and all if it is empty.
fn describe_topic(cx: &RequestContext, name: &str, keys: &[impl AsRef<str>]) -> Result<Vec<Described>, Refused> {
    check_topic_name(name).map_err(|text| (ErrorCode::INVALID_TOPIC_EXCEPTION, Some(text)))?;
    let image = cx.cluster.image();
    if image.topic(name).is_none() {
        return Err((ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, None));
    }
    let own = image.topic_configs(name);
    let layers = Layers { topic: own.map(|configs| &**configs), ..cx.cluster.control.rules().layers(&image) };
    let rows = topic::described(layers.topic).chain(broker::lake::described(&layers));
    let rows = rows.filter(|row| keys.is_empty() || keys.iter().any(|key| key.as_ref() == row.setting.name));
    let of_mirror = own.into_iter().flat_map(|own| mirror::describe_topic(own));
    Ok(rows.map(|row| layers.describe_topic(row)).chain(of_mirror).collect())
}

fn logger((name, level): (String, LogLevel)) -> Described {
    Described {
        name: name.into(),
        kind: None,
        value: Some(level.name().to_owned()),
        source: Source::BrokerLogger,
        synonyms: Vec::new(),
        read_only: false,
        sensitive: false,
        doc: String::new(),
    }
}

/// Returns this broker's timings as a read-only value. It is no setting, so lists of settings do not have it.
fn timings(cx: &RequestContext) -> Described {
    let condition = condition(cx);
    let mut description = cx.timings.describe();
    description.certificates = cx.access.certificates();
    unlisted(Timings::KEY, format!("{description}{condition}"))
}

fn clients(cx: &RequestContext, call: &Call<'_, DescribeConfigsRequest<'_>>) -> impl Iterator<Item = Described> {
    let sees = |topic: &str| cx.access.shows(call.peer, Operation::Describe, Resource::Topic(topic));
    let pieces = cx.partitions.clients.read(|roster| listing::describe(roster, cx.host.clock.monotonic(), sees));
    pieces.into_iter().map(|piece| unlisted(listing::KEY, piece))
}

fn zone_flows(cx: &RequestContext, call: &Call<'_, DescribeConfigsRequest<'_>>) -> impl Iterator<Item = Described> {
    let sees = |topic: &str| cx.access.shows(call.peer, Operation::Describe, Resource::Topic(topic));
    let text = cx.partitions.clients.read_zones(|zones| zones.describe(cx.host.clock.monotonic(), sees));
    listing::pieces(&text.unwrap_or_default()).into_iter().map(|piece| unlisted(zones::KEY, piece))
}

/// The text begins with an empty line, so that a broker without groups differs from one without histories.
fn group_histories(
    cx: &RequestContext,
    call: &Call<'_, DescribeConfigsRequest<'_>>,
) -> impl Iterator<Item = Described> {
    let mut text = "\n".to_owned();
    for mut report in cx.coordinators.group_reports() {
        if cx.access.shows(call.peer, Operation::Describe, Resource::Group(&report.group)) {
            report
                .history
                .topics
                .retain(|topic, _| cx.access.shows(call.peer, Operation::Describe, Resource::Topic(topic)));
            text += &format!("{report}\n");
        }
    }
    listing::pieces(&text).into_iter().map(|piece| unlisted(REPORT_KEY, piece))
}

fn unlisted(name: &'static str, value: String) -> Described {
    Described {
        name: name.into(),
        kind: Some(Kind::String),
        value: Some(value),
        source: Source::Default,
        synonyms: Vec::new(),
        read_only: true,
        sensitive: false,
        doc: String::new(),
    }
}

/// Returns the lines behind the timings that the survey of health reads.
fn condition(cx: &RequestContext) -> BrokerCondition {
    let reserves = &cx.host.reserves;
    let storage = &cx.partitions.storage;
    let image = cx.cluster.image();
    let now = cx.host.clock.wall();
    let others = storage.other_files();
    let renewal = cx.access.tls_listeners().iter().find_map(|tls| tls.refused_renewal(&cx.host));
    let renewal = renewal.or_else(|| cx.cluster.control.outgoing().refused_renewal(&cx.host));
    let lag = cx.cluster.control.membership.metadata_lag(cx.host.clock.monotonic());
    let text = |path: &Path| path.display().to_string();
    BrokerCondition {
        connections: Some(ConnectionCount { open: reserves.connections(), limit: reserves.descriptors().clients }),
        role: cx.config.roles.controller.then(|| CONTROLLER.to_owned()),
        uncleanable: Some(storage.cleaner().uncleanable()),
        damaged: storage.damages.report(),
        deletion_holds: storage.deletion_holds(&image),
        metadata_lag_ms: i64::try_from(lag.as_millis()).ok().filter(|_| lag.as_secs() > 0),
        removal: storage.latest_loss().map(|loss| RecordRemoval { at: loss.at, copy: loss.copy.as_deref().map(text) }),
        memory_waits: Some(cx.timings.memory_waits()),
        saturations: cx.partitions.clients.saturations(),
        clock: cx
            .host
            .clock_doubt(now)
            .map(|doubt| ClockSkew { ahead_ms: now.0.saturating_sub(doubt.expected.0), has_jumped: doubt.has_jumped }),
        time_ms: Some(now.0),
        ids: cx.coordinators.ids.report().into_iter().chain([cx.cluster.control.memory_of(&image)]).collect(),
        share_skips: cx.shares.meters().skipping_groups(now),
        hung_dirs: storage.hung_dirs(),
        journal_bytes: others.as_ref().map(|others| others.journal_bytes.cast_signed()),
        strays: others
            .and_then(|it| Some(StrayLogs { count: it.strays.len(), example: text(&it.strays.first()?.path) })),
        unused_mount: cx.timings.unused_mount.get().cloned(),
        storage_quota: cx.access.quotas.cause_of_hold(),
        failed_move: storage.moves().failure(),
        schema_check: cx.partitions.schema_trouble(),
        telemetry: cx.partitions.clients.telemetry.trouble(&image, cx.host.clock.monotonic()),
        servers_down: cx.timings.server_outages.get().map(|list| list()).unwrap_or_default(),
        refused_renewal: renewal.map(|error| error.to_string()),
        refused_groups: cx.access.groups_file.as_ref().and_then(|file| file.refusal()),
        tier: cx.partitions.remote.iter().flat_map(|reader| reader.tier.troubles(&image)).collect(),
        ..cx.access.audit.condition()
    }
}

fn describe_client_metrics(cx: &RequestContext, name: &str) -> Result<Vec<Described>, Refused> {
    if name.is_empty() {
        let text = "Client metrics subscription name must not be empty";
        return Err((ErrorCode::INVALID_REQUEST, Some(text.to_owned())));
    }
    let resource = ConfigResource { kind: ConfigResource::CLIENT_METRICS, name: name.into() };
    Ok(client_metrics::describe(cx.cluster.image().configs(&resource).map(|configs| &**configs)))
}

/// Groups have settings whether they have members or not.
fn describe_group(cx: &RequestContext, name: &str) -> Result<Vec<Described>, Refused> {
    if name.is_empty() {
        return Err((ErrorCode::INVALID_REQUEST, Some("Group name must not be empty".to_owned())));
    }
    let image = cx.cluster.image();
    let layers = cx.cluster.control.rules().layers(&image);
    let own = image.group_configs(name);
    // Kafka lists internal settings only if they are set explicitly. Ours are treated alike: a tool that copies a group's
    // settings to Apache Kafka would be refused for their names.
    let is_internal = |row: &group::GroupSetting| row.setting.internal || row.setting.name.starts_with("ottla.");
    let described = group::ROWS.iter().map(|row| (is_internal(row), layers.describe_group(row, own)));
    let shown = described.filter(|(is_internal, config)| !is_internal || config.source != Source::Default);
    Ok(shown.map(|(_, config)| config).collect())
}

/// Describes this broker by its id, or the cluster-wide dynamic defaults for the empty name.
fn describe_broker(cx: &RequestContext, name: &str) -> Result<Vec<Described>, Refused> {
    let image = cx.cluster.image();
    let layers = cx.cluster.control.rules().layers(&image);
    let own = cx.config.node_id.0;
    if name.is_empty() {
        let changed = layers.cluster.into_iter().flat_map(|configs| configs.keys());
        let described = changed.map(|name| match broker::find(name) {
            Some(setting) => layers.describe_broker(setting),
            None => layers.describe_foreign(name),
        });
        return Ok(described.map(of_cluster_alone).collect());
    }
    let wrong = |text: String| (ErrorCode::INVALID_REQUEST, Some(text));
    match name.parse::<i32>() {
        Ok(id) if id == own => {
            // As in Kafka, the authorizer's default is listed if the file has it. A mirror compares it with its own.
            let is_given = |name: &str| name == "allow.everyone.if.no.acl.found" && cx.config.given.contains_key(name);
            // Kafka lacks Confluent's settings, so they are listed only if they are given.
            let is_unused = |name: &str| name.starts_with("confluent.") && !cx.config.given.contains_key(name);
            let settings = broker::all()
                .filter(|setting| (!setting.internal || is_given(setting.name)) && !is_unused(setting.name));
            let changed = [layers.broker, layers.cluster].into_iter().flatten().flat_map(|configs| configs.keys());
            let foreign: BTreeSet<&String> =
                changed.filter(|name| broker::find(name).is_none() && !name.starts_with(tier_notes::PREFIX)).collect();
            let foreign = foreign.into_iter().map(|name| layers.describe_foreign(name));
            Ok(settings.map(|setting| layers.describe_broker(setting)).chain(foreign).collect())
        }
        Ok(_) => Err(wrong(format!("Unexpected broker id, expected {own} or empty string, but received {name}"))),
        Err(_) => Err(wrong(format!("Broker id must be an integer, but it is: {name}"))),
    }
}

/// Keeps only cluster-wide values, omitting those from this broker's file.
fn of_cluster_alone(mut config: Described) -> Described {
    config.synonyms.retain(|synonym| synonym.source == Source::DynamicDefaultBroker);
    if let Some(first) = config.synonyms.first() {
        config.value.clone_from(&first.value);
        config.source = first.source;
    }
    config
}

fn shown(config: Described, wishes: Wishes) -> DescribeConfigsResourceResult<'static> {
    let synonyms = if wishes.synonyms { config.synonyms } else { Vec::new() };
    DescribeConfigsResourceResult {
        name: config.name,
        value: config.value.map(Into::into),
        read_only: config.read_only,
        config_source: source_number(config.source),
        is_sensitive: config.sensitive,
        synonyms: synonyms
            .into_iter()
            .map(|synonym| DescribeConfigsSynonym {
                name: synonym.name,
                value: synonym.value.map(Into::into),
                source: source_number(synonym.source),
            })
            .collect(),
        config_type: kind_number(config.kind),
        documentation: (wishes.documentation || config.source == Source::BrokerLogger).then(|| config.doc.into()),
    }
}

/// Kafka's number of a source, as in [`DescribeConfigsSynonym`].
pub(crate) fn source_number(source: Source) -> i8 {
    match source {
        Source::Topic => 1,
        Source::DynamicBroker => 2,
        Source::DynamicDefaultBroker => 3,
        Source::StaticBroker => 4,
        Source::Default => 5,
        Source::BrokerLogger => 6,
        Source::ClientMetrics => 7,
        Source::Group => 8,
    }
}

fn kind_number(kind: Option<Kind>) -> i8 {
    let Some(kind) = kind else { return 0 };
    match kind {
        Kind::Boolean => 1,
        Kind::String => 2,
        Kind::Int => 3,
        Kind::Short => 4,
        Kind::Long => 5,
        Kind::Double => 6,
        Kind::List => 7,
        Kind::Class => 8,
        Kind::Password => 9,
    }
}
