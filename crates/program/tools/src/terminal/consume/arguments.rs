//! The options of `ottla consume`.

use crate::failure::Failure;
use crate::terminal::endpoints::Endpoints;
use crate::terminal::schema_file::{SchemaFiles, option};
use crate::{units, when};
use ottla_client::data::Part;
use ottla_search::display::Format;
use ottla_search::{Audience, ChosenSchema, KeyScope, Query, Start};

/// Print the records of topics, decoded. It joins no group, and stops at the end unless it follows.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// The topics to read, one after the other.
    #[arg(required = true, value_name = "TOPIC")]
    pub(super) topics: Vec<String>,
    /// Begin with this many of the newest records that match, in each topic.
    #[arg(long, value_name = "COUNT", conflicts_with = "until")]
    pub(super) last: Option<usize>,
    /// Only records from this time on: -1h, -2d, 2026-12-23 in UTC, or 2026-12-23T03:57+01:00.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = time)]
    since: Option<i64>,
    /// Only records before this time.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = time, conflicts_with = "follow")]
    until: Option<i64>,
    /// Only this partition.
    #[arg(long)]
    partition: Option<i32>,
    /// Begin at this offset of each partition.
    #[arg(long, value_parser = clap::value_parser!(i64).range(0..))]
    offset: Option<i64>,
    /// Only records with this key.
    #[arg(long)]
    key: Option<String>,
    /// Only records with this text, or for which an expression such as 'value.total > 100' is true.
    #[arg(long)]
    filter: Option<String>,
    /// Stop after this many records.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) limit: Option<u64>,
    /// Wait for new records instead of stopping at the end.
    #[arg(long, short)]
    pub(super) follow: bool,
    /// How records are printed; without it, text on a terminal and json elsewhere.
    #[arg(long, value_enum)]
    pub(super) format: Option<Style>,
    /// The same as --format json.
    #[arg(long, conflicts_with = "format")]
    pub(super) json: bool,
    /// Read keys as json, text, int, long, double, protobuf, msgpack or bytes, instead of detecting their format.
    #[arg(long, value_name = "FORMAT", value_parser = Format::named)]
    key_format: Option<Format>,
    /// Read values in one of these formats.
    #[arg(long, value_name = "FORMAT", value_parser = Format::named)]
    value_format: Option<Format>,
    #[command(flatten)]
    schemas: SchemaFiles,
    /// Also print the records of open and aborted transactions.
    #[arg(long)]
    uncommitted: bool,
    #[command(flatten)]
    pub(super) endpoints: Endpoints,
}

/// How records are printed.
#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
pub(super) enum Style {
    /// A heading and the whole value.
    Text,
    /// A line of JSON, which `ottla produce` takes back without loss.
    Json,
    /// A row with a column for each field, for spreadsheets.
    Csv,
    /// The same columns, aligned, with long cells cut.
    Table,
    /// The stored bytes of the value, and a line break.
    Raw,
}

impl Arguments {
    /// Returns the search as the console would run it, without its topic.
    pub(super) fn query(&self) -> Result<Query, Failure> {
        Ok(Query {
            key_schema: self.schema(Part::Key)?,
            value_schema: self.schema(Part::Value)?,
            start: self.offset.map(Start::Offset).or(self.since.map(Start::Time)).unwrap_or(Start::Oldest),
            earliest_ms: self.since,
            until_ms: self.until,
            partition: self.partition,
            key: self.key.clone(),
            key_scope: KeyScope::All,
            filter: self.filter.as_deref().unwrap_or_default().trim().to_owned(),
            key_format: self.key_format.unwrap_or_default(),
            value_format: self.value_format.unwrap_or_default(),
            is_committed: !self.uncommitted,
            audience: Audience::People,
            ..Query::default()
        })
    }

    fn schema(&self, part: Part) -> Result<Option<ChosenSchema>, Failure> {
        let schema = self.schemas.read(part)?;
        if schema.is_none() && self.schemas.message(part).is_some() {
            let (message, file) = (option(part, "message"), option(part, "schema"));
            return Err(Failure::new(format!(
                "{message} needs {file}; a record with the id of a schema names its message"
            )));
        }
        Ok(schema)
    }
}

/// Returns ms since 1970. A plain number must have the digits of such a time, so that seconds are not taken for it.
fn time(text: &str) -> Result<i64, &'static str> {
    const EARLIEST_MS: i64 = 100_000_000_000;
    let ago = || i64::try_from(units::seconds(text.trim_start_matches('-')).ok()?.as_millis()).ok();
    let time = match text.parse::<i64>() {
        Ok(ms) => Some(ms).filter(|ms| *ms >= EARLIEST_MS),
        Err(_) => ago().map(|ms| when::now_ms() - ms).or_else(|| ottla_search::time(text)),
    };
    let help =
        "give a time ago such as -90s, -5min, -1h or -2d, a time such as 2026-12-23T03:57+01:00, or ms since 1970";
    time.map(|ms| ms.max(0)).ok_or(help)
}
