//! The sources of a `SELECT` in the dialect `postgresql`.

use crate::catalog::Relation;
use crate::define::{Definer, TopicCatalog};
use crate::error::{Checked, ErrorClass, SqlError};
use crate::finite::{QuerySources, SystemRows};
use crate::session::catalog_topic::CATALOG_TOPIC;
use crate::session::topics::ClusterTopics;
use crate::settings::QuerySettings;
use crate::syntax::tree::{Identifier, Select};
use crate::types::{NamedTypes, SqlType, TimeRules};

pub(in crate::session) struct PostgresSources<'a> {
    pub(in crate::session) definer: Definer<'a>,
    pub(in crate::session) topics: &'a ClusterTopics,
}

impl QuerySources for PostgresSources<'_> {
    /// A client gets the types before the first row, so no later record may widen an integer.
    fn relation(&self, name: &Identifier) -> Checked<Relation> {
        Ok(self.definer.relation(name)?.with_postgres_types(SqlType::is_number))
    }

    fn types(&self) -> NamedTypes {
        NamedTypes::new()
    }

    fn settings(&self) -> &QuerySettings {
        self.definer.settings
    }

    fn times(&self) -> TimeRules {
        self.definer.times
    }

    fn system_table(&self, name: &Identifier, select: &Select) -> Checked<Option<SystemRows>> {
        self.system_rows(&name.typed, select).map_err(|error| error.or_at(name.span))
    }
}

impl ClusterTopics {
    /// Without the catalog, the topic of a view would be read with all its replaced rows. Drivers hide the warning about that.
    pub(in crate::session) fn refuse_possible_view(&self, topic: &str) -> Checked<()> {
        if !self.is_catalog_hidden.get() || !self.origin(topic)?.is_compacted {
            return Ok(());
        }
        let message = format!(
            "the topic {topic} may belong to a view, which this login cannot know. Get the right Read on {CATALOG_TOPIC}, or write AS OF NOW behind the name"
        );
        Err(SqlError::new(message).of_class(ErrorClass::Denied))
    }
}
