//! The settings of a node's lake, and those of one table.

use crate::catalog::TableName;
use crate::catalog::rest::RestSettings;
use crate::columns::{FieldType, Shaping};
use crate::plan::spec::{Term, parse_term};
use crate::store::{LOCATION, STORE_ROWS};
use ottla_host::setting::{Fault, Kind, Setting, Settings, Valid, nearest};
use ottla_net::http::Origin;
use ottla_objects::{Location, StoreSettings};
use ottla_schema::client::RegistryClient;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

const PREFIX: &str = "ottla.lake.";
const NAMESPACE: &str = "ottla.lake.namespace";
/// The settings of the registry's client begin with this, as they do for a converter.
const REGISTRY_PREFIX: &str = "ottla.lake.schema.registry.";
/// The settings of TLS for the catalog's listener and for a foreign catalog begin with these.
pub(crate) const TLS_PREFIXES: [&str; 2] = ["ottla.lake.ssl.", "ottla.lake.catalog.ssl."];

type Texts = BTreeMap<String, String>;

ottla_host::settings! {
    #[derive(Clone)]
    pub(crate) struct NodeRows {
        location: String = Setting::new(LOCATION, Kind::String, "").high()
            .doc("Directory, `s3://bucket/prefix`, `gs://bucket/prefix` or `az://container/prefix` of all tables. By default: `lake/` in the bucket of tiered storage, or `./ottla-lake` in the quick start."),
        pub(crate) namespace: String = Setting::new(NAMESPACE, Kind::String, "kafka")
            .doc("Namespace of the tables of topics without `ottla.lake.table`. Clusters that share a lake or a catalog need different ones."),
        pub(crate) former_cluster: Option<String> = Setting::new("ottla.lake.former.cluster.id", Kind::String, "").null().low()
            .doc("Cluster whose tables this one takes over at their offsets, because its topics were mirrored from there."),
        listeners: String = Setting::new(LakeConfig::LISTENERS, Kind::String, "")
            .doc("URL at which the tables are served as a read-only Iceberg REST catalog. The quick start has `http://localhost:8181`. `https` takes `ottla.lake.ssl.*`."),
        pub(crate) token: String = Setting::new("ottla.lake.token", Kind::Password, "")
            .doc("Bearer token that the lake's REST catalog demands. It is needed for an address other than loopback."),
        pub(crate) hosts: Vec<String> = Setting::new(LakeConfig::ALLOWED_HOSTS, Kind::List, "").low()
            .doc("Further host names under which the lake's REST catalog is reached without a token."),
        registry: String = Setting::new(LakeConfig::REGISTRY_URL, Kind::String, "")
            .doc("Schema registry of the tables; by default the node's own. Its client takes further settings with this prefix, such as `ottla.lake.schema.registry.basic.auth.user.info`."),
        pub(crate) threads: usize = Setting::new("ottla.lake.threads", Kind::Int, "0").valid(Valid::Between(0, 1024)).low()
            .doc("Threads that write tables, at low priority; 0 for half of the processors."),
        pub(crate) memory_bytes: usize = Setting::new("ottla.lake.memory.bytes", Kind::Long, "134217728").valid(Valid::AtLeast(1_048_576))
            .doc("Memory that the tables of a node share for fetched records and for rows that are in no file yet."),
        pub(crate) state_dir: Option<PathBuf> = Setting::new("ottla.lake.state.dir", Kind::String, "").null().valid(Valid::NotEmpty)
            .doc("Directory for the indexes of large upsert tables, outside of the log directories. They are caches. By default: the directory for temporary files."),
    }
}

/// The checked settings of a node's lake.
#[derive(Clone)]
pub struct LakeConfig {
    pub(crate) rows: NodeRows,
    /// An absolute path or the URL of a bucket.
    pub(crate) location: Option<String>,
    pub(crate) store: StoreSettings,
    pub(crate) foreign: RestSettings,
    pub(crate) listener: Option<Origin>,
    /// The settings of the registry's client, if there is a registry.
    pub(crate) registry: Option<Texts>,
    pub(crate) given: Texts,
    /// Whether a missing directory is made. One that the user has named may be a missing mount.
    pub(crate) makes_directory: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Format {
    Registry,
    Json,
    Bytes,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mode {
    Append,
    Upsert,
}

/// What happens to a bad record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OnError {
    Table,
    Skip,
    Stop,
}

/// The settings of one table. None stands for `auto` or for no limit.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct TableSettings {
    pub(crate) name: TableName,
    pub(crate) interval: Duration,
    pub(crate) format: Option<Format>,
    pub(crate) mode: Option<Mode>,
    pub(crate) on_error: OnError,
    pub(crate) terms: Vec<Term>,
    pub(crate) shaping: Shaping,
    pub(crate) retention_ms: Option<i64>,
    pub(crate) snapshot_retention_ms: i64,
    pub(crate) is_maintained: bool,
    pub(crate) writers: i32,
}

impl LakeConfig {
    /// The setting with the folder of all tables.
    pub const LOCATION: &str = LOCATION;
    /// The setting with the address of the REST catalog.
    pub const LISTENERS: &str = "ottla.lake.listeners";
    /// The setting with further host names of the REST catalog.
    pub const ALLOWED_HOSTS: &str = "ottla.lake.allowed.hosts";
    /// The setting with the address of the schema registry.
    pub const REGISTRY_URL: &str = "ottla.lake.schema.registry.url";

    /// Returns all rows, for the manual.
    pub fn rows() -> impl Iterator<Item = &'static Setting> {
        [NodeRows::ROWS, STORE_ROWS, RestSettings::ROWS].into_iter().flatten()
    }

    /// Reads settings that all begin with `ottla.lake.`, and that are not those of topics.
    ///
    /// # Errors
    /// A setting is unknown or invalid, or two contradict each other.
    pub fn parse(given: &Texts) -> Result<LakeConfig, Fault> {
        given.keys().try_for_each(|name| check_known(name))?;
        let rows = NodeRows::read(given)?;
        if TableName::parse(&format!("{}.t", rows.namespace)).is_none() {
            return Err(Fault(format!("{NAMESPACE}={}: use only lower-case letters, digits and _", rows.namespace)));
        }
        let store = StoreSettings::read(STORE_ROWS, LOCATION, given)?;
        let foreign = RestSettings::read(given)?;
        foreign.check(given)?;
        let location = Some(rows.location.trim())
            .filter(|text| !text.is_empty())
            .map(|text| location(text, &store))
            .transpose()?;
        let listener =
            Some(rows.listeners.trim()).filter(|url| !url.is_empty()).map(|url| listener(url, &rows)).transpose()?;
        if listener.is_some() && (location.is_none() || foreign.is_used()) {
            let remedy = format!("it needs {LOCATION}, and serves no tables of ottla.lake.catalog.uri");
            return Err(Fault(format!("{} cannot be used: {remedy}", LakeConfig::LISTENERS)));
        }
        let registry = (!rows.registry.trim().is_empty()).then(|| registry(given)).transpose()?;
        Ok(LakeConfig {
            rows,
            location,
            store,
            foreign,
            listener,
            registry,
            given: given.clone(),
            makes_directory: false,
        })
    }

    /// Lets the first table make the lake's directory.
    #[must_use]
    pub fn making_directory(self) -> LakeConfig {
        LakeConfig { makes_directory: self.location().is_some_and(|location| location.starts_with('/')), ..self }
    }

    /// Returns the folder of all tables.
    #[must_use]
    pub fn location(&self) -> Option<&str> {
        self.location.as_deref()
    }

    /// Returns whether tables are committed to a foreign catalog.
    #[must_use]
    pub fn has_foreign_catalog(&self) -> bool {
        self.foreign.is_used()
    }
}

fn check_known(name: &str) -> Result<(), Fault> {
    let has_prefix = TLS_PREFIXES.iter().chain(&[REGISTRY_PREFIX]).any(|prefix| name.starts_with(prefix));
    if has_prefix || name.starts_with(RestSettings::HEADER_PREFIX) || LakeConfig::rows().any(|row| row.name == name) {
        return Ok(());
    }
    let hint = nearest(name, LakeConfig::rows().map(|row| row.name)).map(|known| format!("; did you mean {known}?"));
    Err(Fault(format!("{name} is no setting of a node's lake{}", hint.unwrap_or_default())))
}

fn location(text: &str, store: &StoreSettings) -> Result<String, Fault> {
    Ok(Location::parse(&crate::store::normal(text), store)?.to_string())
}

fn listener(url: &str, rows: &NodeRows) -> Result<Origin, Fault> {
    let name = LakeConfig::LISTENERS;
    let origin = Origin::parse(url)
        .ok_or_else(|| Fault(format!("{name}={url}: name one URL, such as http://localhost:8181")))?;
    let is_loopback = origin.host == "localhost" || origin.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    if !is_loopback && rows.token.is_empty() {
        return Err(Fault(format!("{name}={url} is open to other machines, so it needs ottla.lake.token")));
    }
    Ok(origin)
}

fn registry(given: &Texts) -> Result<Texts, Fault> {
    let mut settings = Texts::new();
    for (name, value) in given.iter().filter_map(|(name, value)| Some((name.strip_prefix(REGISTRY_PREFIX)?, value))) {
        let has_prefix = name == "url" || name.starts_with("ssl.");
        settings.insert(if has_prefix { format!("schema.registry.{name}") } else { name.to_owned() }, value.clone());
    }
    if settings.contains_key("basic.auth.user.info") {
        settings.entry("basic.auth.credentials.source".to_owned()).or_insert_with(|| "USER_INFO".to_owned());
    }
    RegistryClient::new(&settings).map_err(|fault| Fault(format!("{REGISTRY_PREFIX}*: {fault}")))?;
    Ok(settings)
}

impl Format {
    pub(crate) const NAMES: [(&str, Format); 3] =
        [("registry", Format::Registry), ("json", Format::Json), ("bytes", Format::Bytes)];
}

impl Mode {
    pub(crate) const NAMES: [(&str, Mode); 2] = [("append", Mode::Append), ("upsert", Mode::Upsert)];
}

/// Returns the value with a name.
pub(crate) fn named<T: Copy>(names: &[(&str, T)], text: &str) -> Option<T> {
    names.iter().find(|(name, _)| *name == text).map(|(_, value)| *value)
}

/// Returns the name of a value.
pub(crate) fn name_of<T: PartialEq>(names: &[(&'static str, T)], wanted: &T) -> &'static str {
    names.iter().find(|(_, value)| value == wanted).map_or("", |(name, _)| name)
}

/// Reads the entries between the commas that are outside of parentheses.
fn list<T>(text: &str, parse: fn(&str) -> Option<T>) -> Option<Vec<T>> {
    let mut depth = 0;
    let is_separator = |letter| {
        depth += i32::from(letter == '(') - i32::from(letter == ')');
        letter == ',' && depth == 0
    };
    text.split(is_separator).map(str::trim).filter(|entry| !entry.is_empty()).map(parse).collect()
}

impl TableSettings {
    /// Reads the value of every topic setting. The catalogue of the brokers has their defaults, and has checked them.
    pub(crate) fn read(namespace: &str, topic: &str, values: &Texts) -> Result<TableSettings, Fault> {
        let text = |name: &str| values.get(&format!("{PREFIX}{name}")).map_or("", |text| text.trim());
        let wrong = |name: &str| Fault(format!("{PREFIX}{name}={} cannot be used", text(name)));
        let number = |name: &str| text(name).parse::<i64>().map_err(|_| wrong(name));
        let usual = format!("{namespace}.{}", topic.to_ascii_lowercase().replace(['.', '-'], "_"));
        let name = TableName::parse(if text("table").is_empty() { &usual } else { text("table") });
        let on_errors = [("table", OnError::Table), ("skip", OnError::Skip), ("stop", OnError::Stop)];
        Ok(TableSettings {
            name: name.ok_or_else(|| wrong("table"))?,
            interval: Duration::from_millis(number("commit.interval.ms")?.unsigned_abs()),
            format: named(&Format::NAMES, text("format")),
            mode: named(&Mode::NAMES, text("mode")),
            on_error: named(&on_errors, text("errors")).ok_or_else(|| wrong("errors"))?,
            terms: list(text("partition.by"), parse_term).ok_or_else(|| wrong("partition.by"))?,
            shaping: Shaping {
                types: list(text("column.types"), FieldType::parse).ok_or_else(|| wrong("column.types"))?,
                is_lower_case: text("column.case") == "lower",
            },
            retention_ms: Some(number("retention.ms")?).filter(|millis| *millis >= 0),
            snapshot_retention_ms: number("snapshot.retention.ms")?,
            is_maintained: text("maintenance").eq_ignore_ascii_case("true"),
            writers: text("writers").parse().ok().filter(|writers| *writers > 0).ok_or_else(|| wrong("writers"))?,
        })
    }
}
