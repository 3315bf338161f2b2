//! What a view adds to the config of a stored query. Its JSON is a stored format.
//!
//! A view of `sql.version` 5 has no stored plan, and a user may upgrade from there to any later release. So each release plans such
//! a *text view* from its `SELECT` and from [`StoredSources`], and must get the plan that its state was computed with.
//! `testing/text_views.rs` holds the planner to that for hundreds of queries. A change that fails there must spare text views: either
//! it is a further pass in `define/view.rs`, or it depends on a method of [`QuerySources`], as the rules of time do.

use crate::catalog::Relation;
use crate::error::{Checked, SqlError};
use crate::finite::{FinitePlanner, QuerySources};
use crate::settings::QuerySettings;
use crate::syntax::tree::{Identifier, Select};
use crate::types::{NamedTypes, TimeRules};
use crate::view::{PackedPlan, StoredPlan, ViewClock, ViewPlan, text_signature};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct ViewDefinition {
    /// Each name in the query, whether it has quotes, and its relation as it was when the computation was asked for.
    pub(crate) sources: Vec<(String, bool, Relation)>,
    pub(crate) target: Relation,
    /// The time of the statement that has asked for this computation. It rises with each `REFRESH`.
    pub(crate) computation: i64,
    /// Where the computation begins in each topic.
    pub(crate) origins: BTreeMap<String, SourceOrigin>,
    /// Whether a text view has [`TimeRules::Cut`] instead of [`TimeRules::Coarse`].
    #[serde(rename = "has_exact_times", default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_cut_times: bool,
    /// None for a text view.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) plan: Option<PackedPlan>,
}

#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(crate) struct SourceOrigin {
    pub(crate) cluster_id: String,
    pub(crate) topic_id: String,
    /// The log starts that are not 0, by partition.
    pub(crate) starts: BTreeMap<i32, i64>,
    /// Whether compaction can delete records that the view counts.
    pub(crate) is_compacted: bool,
}

/// What the planner of a text view knows instead of the catalog.
#[derive(Clone, Copy)]
struct StoredSources<'a> {
    view: &'a ViewDefinition,
    types: &'a NamedTypes,
    settings: &'a QuerySettings,
}

pub(crate) fn changelog_of_view(group: &str) -> String {
    format!("{group}-view-changelog")
}

impl QuerySources for StoredSources<'_> {
    fn relation(&self, name: &Identifier) -> Checked<Relation> {
        let known =
            self.view.sources.iter().find(|(typed, is_quoted, _)| *typed == name.typed && *is_quoted == name.is_quoted);
        known
            .map(|(.., relation)| relation.clone())
            .ok_or_else(|| SqlError::new(format!("the view has no source {name}")))
    }

    fn types(&self) -> NamedTypes {
        self.types.clone()
    }

    fn settings(&self) -> &QuerySettings {
        self.settings
    }

    fn times(&self) -> TimeRules {
        self.view.times()
    }
}

impl SourceOrigin {
    pub(crate) fn start(&self, partition: i32) -> i64 {
        self.starts.get(&partition).copied().unwrap_or(0)
    }

    /// Returns why the topic, as it is now, may lack records that a computation from this origin has counted.
    pub(crate) fn loss(&self, topic: &str, now: &SourceOrigin) -> Option<String> {
        let cause = if self.cluster_id == now.cluster_id && self.topic_id != now.topic_id {
            "was deleted and created again"
        } else if now.starts.iter().any(|(partition, start)| *start > self.start(*partition)) {
            "no longer has its first records"
        } else if self.is_compacted || now.is_compacted {
            "is compacted"
        } else {
            return None;
        };
        Some(format!("{topic} {cause}"))
    }
}

impl ViewDefinition {
    pub(crate) fn times(&self) -> TimeRules {
        match &self.plan {
            // A plan that cannot be read is only ever replaced.
            Some(packed) => packed.unpack().map(|plan| plan.times).unwrap_or_default(),
            None if self.has_cut_times => TimeRules::Cut,
            None => TimeRules::Coarse,
        }
    }

    /// Returns each of its sources once.
    pub(crate) fn relations(&self) -> Vec<Relation> {
        BTreeMap::from_iter(self.sources.iter().map(|(.., it)| (&it.name, it.clone()))).into_values().collect()
    }

    /// Plans a text view. Returns the plan with the signature that its state has.
    pub(crate) fn text_plan(
        &self,
        select: &Select,
        types: &NamedTypes,
        settings: &QuerySettings,
    ) -> Checked<(StoredPlan, String)> {
        let statement = FinitePlanner::of_view(StoredSources { view: self, types, settings }).statement(select)?;
        Ok((StoredPlan::of_text_view(&statement)?, text_signature(&statement)))
    }

    pub(in crate::stored) fn plan(
        &self,
        select: &Select,
        types: &NamedTypes,
        settings: &QuerySettings,
        clock: ViewClock,
    ) -> Checked<ViewPlan> {
        let (plan, signature) = match &self.plan {
            Some(packed) => (packed.unpack()?, packed.signature()),
            None => self.text_plan(select, types, settings)?,
        };
        if !plan.columns.iter().map(|column| &column.name).eq(self.target.value.columns.iter().map(|(name, _)| name)) {
            return Err(SqlError::new(format!("the query has other columns than {}", self.target.name)));
        }
        Ok(ViewPlan::new(plan, signature, clock))
    }
}
