//! The class of connectors that runs stored queries.

use super::follower::CatalogReaders;
use super::query::{
    CONNECTOR_CLASS, HAVING_REPLACED, INPUT_DELAY, SOURCE_TYPES, STATEMENTS, StoredQuery, VERSION, VIEW,
};
use super::task::QueryApplication;
use super::view::ViewApplication;
use crate::view::ViewClock;
use ottla_connector::plugin::{Code, Instance, OffsetCopy, Opened, PluginType, SinkGroup};
use ottla_connector::{About, Connector, Done, Fault, Kind, Properties, Setting, TopicPartition};
use ottla_host::BoxFuture;
use ottla_streams::ProgressEditor;
use std::sync::Arc;

pub(crate) const REGISTRY_URL: Setting = Setting::new("sql.registry.url", Kind::String, "")
    .doc("The schema registry, if neither the worker's value converter nor its `ottla.schema.registry.url` names one.");

const ROWS: &[Setting] = &[
    Setting::new(STATEMENTS, Kind::String, "").required().high().doc(
        "The query with the definitions of its sources and its target, as a JSON array of statements. `CREATE … AS` writes it.",
    ),
    Setting::new(VERSION, Kind::Int, "").required().doc("The version of the planner, which decides the layout of the state."),
    Setting::new(INPUT_DELAY, Kind::Long, "0")
        .doc("How long after their time rows come from outer joins in earlier queries. `CREATE … AS` writes it."),
    Setting::new(HAVING_REPLACED, Kind::Boolean, "false")
        .doc("Whether the result may have rows that have passed another `HAVING`. `OR REPLACE` writes it."),
    Setting::new(VIEW, Kind::String, "")
        .doc("For a materialized view, its plan, its sources, its result and the start of its computation as JSON. `CREATE` and `REFRESH` write it."),
    Setting::new(SOURCE_TYPES, Kind::String, "").doc("The exact types of the columns as JSON. `CREATE … AS` writes it."),
    REGISTRY_URL,
];

#[derive(Default)]
struct QueryCode {
    catalogs: Arc<CatalogReaders>,
}

/// Returns the class for a Connect worker.
pub fn connector() -> Connector {
    Connector {
        about: About { name: CONNECTOR_CLASS, java: &[], version: env!("CARGO_PKG_VERSION") },
        kind: PluginType::Sink,
        java_task: None,
        rows: ROWS,
        old_names: &[],
        code: Arc::new(QueryCode::default()),
    }
}

impl Code for QueryCode {
    fn offset_copy(&self) -> Option<&dyn OffsetCopy> {
        Some(self)
    }

    fn open<'a>(&'a self, config: &'a Properties) -> BoxFuture<'a, Done<Opened>> {
        Box::pin(async move {
            if config.get("transforms").is_some_and(|aliases| !aliases.trim().is_empty()) {
                return Err(Fault::stuck("transforms do not apply to a query; change its SELECT instead"));
            }
            let query = StoredQuery::of_config(config).map_err(Fault::stuck)?;
            let unplanned = |why| Fault::stuck(format!("{STATEMENTS} cannot be planned: {why}"));
            let registry_url = config.get(REGISTRY_URL.name).cloned();
            if query.view.is_some() {
                query.view_plan(ViewClock::default()).map_err(unplanned)?;
                let instance = Instance::Application(Box::new(ViewApplication { query, registry_url }));
                return Ok(Opened { instance, is_exactly_once: true });
            }
            query.plan().map_err(unplanned)?;
            let is_exactly_once = query.settings.is(&crate::settings::GUARANTEE, "exactly_once_v2");
            let application = QueryApplication { query, registry_url, catalogs: self.catalogs.clone() };
            Ok(Opened { instance: Instance::Application(Box::new(application)), is_exactly_once })
        })
    }
}

impl OffsetCopy for QueryCode {
    fn keep_resets<'a>(&'a self, group: &'a SinkGroup) -> BoxFuture<'a, Done> {
        Box::pin(async move { Ok(editor(group).keep_resets().await?) })
    }

    fn forget<'a>(&'a self, group: &'a SinkGroup, partitions: Option<&'a [TopicPartition]>) -> BoxFuture<'a, Done> {
        Box::pin(async move { Ok(editor(group).forget(partitions).await?) })
    }
}

fn editor(SinkGroup { name, consuming, producing }: &SinkGroup) -> ProgressEditor<'_> {
    ProgressEditor { application: name, consuming, producing }
}
