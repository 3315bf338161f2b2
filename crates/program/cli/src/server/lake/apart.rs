//! `ottla lake FILE`: the lake as its own process, beside brokers that do not know its settings.

use super::{Arguments, metrics};
use crate::configuration;
use crate::failure::{Failure, While};
use crate::server::logging;
use crate::server::service::{Settings, as_process, hidden};
use ottla_client::admin::{Configs, Setting, TopicDescription, Topics};
use ottla_client::{Admin, Client, ConnectError, RequestError};
use ottla_host::real::RealDisk;
use ottla_host::{BoxFuture, Disk, Host};
use ottla_java::pattern::Pattern;
use ottla_lake::{Board, CatalogServer, Lake, LakeConfig, LakeTopic, Member, Wanted};
use ottla_metadata::mirror;
use ottla_metadata::settings::broker::lake::{ENABLE, PREFIX, effective};
use ottla_metadata::settings::{Layers, topic_config};
use ottla_net::http::Origin;
use ottla_wire::ErrorCode;
use std::time::Duration;

const TOPICS: &str = "ottla.lake.topics";
/// How often the brokers are asked for new topics and partitions.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// The parts of the file.
struct File {
    pattern: Pattern,
    /// The value of each topic setting, for all tables.
    tables: Settings,
    config: LakeConfig,
    member: Member,
    metrics: Option<Origin>,
}

/// What the log says about the topics.
#[derive(Default)]
struct News {
    written: Vec<String>,
    problems: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let source = configuration::resolved(&configuration::settings(&arguments.file, &arguments.overrides)?)?;
    let file =
        read(source.values.clone(), RealDisk::default().boot_id()).map_err(|failure| hidden(&source, &failure))?;
    let loggers = logging::start(arguments.log_format, "info");
    let served = as_process(1, loggers, async |host, signal| serve(host, &file, signal).await);
    served.map_err(|failure| hidden(&source, &failure))
}

fn read(mut given: Settings, boot_id: String) -> Result<File, Failure> {
    let text = given
        .remove(TOPICS)
        .ok_or_else(|| Failure::new(format!("set {TOPICS} to a regular expression for the topics")))?;
    if text.contains(',') && !text.contains('{') {
        return Err(Failure::new(format!("{TOPICS}={text} is a regular expression, so write | between topics")));
    }
    let pattern =
        Pattern::with_named_classes(text.trim()).map_err(|error| Failure::new(format!("{TOPICS}={text}: {error}")))?;
    let tables = given.extract_if(.., |name, _| name.starts_with(PREFIX) && topic_config::find(name).is_some());
    // A list may have the brackets that `ottla configs` needs around it.
    let bare = |text: &str| text.trim().strip_prefix('[')?.strip_suffix(']').map(str::to_owned);
    let tables: Settings = tables.map(|(name, value)| (name, bare(&value).unwrap_or(value))).collect();
    if tables.contains_key(ENABLE) {
        return Err(Failure::new(format!("remove {ENABLE}, because {TOPICS} selects the topics")));
    }
    topic_config::check_overrides(&Layers::default(), &tables).map_err(Failure::of)?;
    let own: Settings = given.extract_if(.., |name, _| name.starts_with(PREFIX)).collect();
    let config = LakeConfig::parse(&own).map_err(Failure::of)?;
    if config.location().is_none() && !config.has_foreign_catalog() {
        return Err(Failure::new(format!("set {} to a directory or to s3://bucket/prefix", LakeConfig::LOCATION)));
    }
    if !given.contains_key("bootstrap.servers") {
        return Err(Failure::new("set bootstrap.servers to the brokers"));
    }
    if given.contains_key("schema.registry.url") {
        return Err(Failure::new(format!("write {} in place of schema.registry.url", LakeConfig::REGISTRY_URL)));
    }
    given.retain(|name, _| !name.starts_with("config.providers"));
    let metrics = metrics::address(&given.remove(metrics::LISTENER).unwrap_or_default())?;
    // Processes with other patterns have other tables, so each pattern has its group.
    let group =
        given.remove("group.id").unwrap_or_else(|| format!("ottla-lake.{:08x}", ottla_java::hash::code(text.trim())));
    let name = format!("lake-{}-{}", ottla_host::real::host_name(), std::process::id());
    let place = ottla_guard::Place::of_client(boot_id, &given["bootstrap.servers"]);
    let member = Member { directory: format!("ottla-index-{name}"), name, group, client: given, place };
    Ok(File {
        pattern,
        tables: effective(&Layers { topic: Some(&tables), ..Layers::default() }),
        config,
        member,
        metrics,
    })
}

async fn serve(host: Host, file: &File, mut signal: BoxFuture<'static, &'static str>) -> Result<(), Failure> {
    let client = tokio::select! {
        biased;
        _ = &mut signal => return Ok(()),
        client = Box::pin(connect(&file.member)) => client.map_err(Failure::of)?,
    };
    let catalog = Box::pin(CatalogServer::open(&*host.tasks, &host, &file.config)).await.map_err(Failure::of)?;
    catalog.iter().for_each(|catalog| tracing::info!("Iceberg catalog on {}", catalog.url()));
    let board = Board::new(&host);
    let _metrics = match &file.metrics {
        Some(origin) => Some(Box::pin(metrics::serve(&host, origin, board.clone())).await?),
        None => None,
    };
    let lake = Lake::start(file.config.clone(), file.member.clone(), board, host.loggers.clone());
    let lake = lake.during(|| "start the lake".to_owned())?;
    let admin = client.admin();
    tokio::select! {
        biased;
        name = signal => tracing::info!("{name}: stopping"),
        () = Box::pin(follow(&host, &admin, file, &lake)) => {}
    }
    lake.stop().await;
    Ok(())
}

/// Waits for brokers that are down.
async fn connect(member: &Member) -> Result<Client, ConnectError> {
    Client::config().set_all(&member.client).connect_timeout(Duration::MAX).connect().await
}

async fn follow(host: &Host, admin: &Admin, file: &File, lake: &Lake) {
    let mut said = News::default();
    loop {
        let mut news = News::default();
        match Box::pin(topics(admin, file, &mut news.problems)).await {
            Ok(topics) => {
                news.written = topics.iter().map(|topic| topic.name.clone()).collect();
                lake.set(Wanted { topics, is_alone: false });
            }
            Err(error) => {
                news.written.clone_from(&said.written);
                news.problems.push(format!("new topics and partitions are not found: {error}"));
            }
        }
        if news.written.is_empty() && news.problems.is_empty() {
            news.problems.push(format!("{TOPICS} matches the whole name of no topic that this user may describe"));
        }
        if news.written != said.written && !news.written.is_empty() {
            tracing::info!("writing the tables of {}", news.written.join(", "));
        }
        news.problems.iter().filter(|new| !said.problems.contains(new)).for_each(|new| tracing::warn!("{new}"));
        said = news;
        host.sleep(LOOK_EVERY).await;
    }
}

/// Returns the topics of the pattern. One whose settings this user may not read is left out, and named in `problems`.
async fn topics(admin: &Admin, file: &File, problems: &mut Vec<String>) -> Result<Vec<LakeTopic>, RequestError> {
    let mut found = admin.list(Topics::all().without_internal()).await?;
    found.retain(|topic| file.pattern.matches(&topic.name) == Ok(true));
    let settings = admin.describe(found.iter().map(|topic| Configs::topic(&topic.name)).collect::<Vec<_>>()).await?;
    let mut topics = Vec::new();
    for (topic, settings) in found.into_iter().zip(settings) {
        match settings {
            Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => {
                problems.push(format!("the topic {} gets no table; give this user DescribeConfigs on it", topic.name));
            }
            settings => topics.push(lake_topic(topic, &settings?, file)),
        }
    }
    Ok(topics)
}

fn lake_topic(topic: TopicDescription, settings: &[Setting], file: &File) -> LakeTopic {
    let value =
        |name: &str| settings.iter().find(|setting| setting.name == name).and_then(|setting| setting.value.as_deref());
    let policy = value("cleanup.policy").unwrap_or_default();
    LakeTopic {
        name: topic.name,
        id: topic.id,
        partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
        is_named: false,
        is_copy: value(mirror::STATE).and_then(mirror::State::parse).is_some_and(mirror::State::is_copy),
        is_restored: value(mirror::NAME).is_some_and(|name| name.starts_with(mirror::RESTORE_PREFIX)),
        tombstone_ms: policy
            .contains("compact")
            .then(|| value("delete.retention.ms").and_then(|text| text.parse().ok()).unwrap_or(0)),
        retention_ms: value("retention.ms")
            .filter(|_| policy.contains("delete"))
            .and_then(|text| text.parse().ok())
            .unwrap_or(-1),
        settings: file.tables.clone(),
    }
}
