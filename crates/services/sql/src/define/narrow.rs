//! Lets a statement that needs an `INT` read the wide sum of a stored query as one, so that scripts for ksqlDB's types still run.
//! A total that no `INT` holds then fails in that reader alone.

use super::definer::Definer;
use crate::catalog::Relation;
use crate::error::Checked;
use crate::settings::SUM_TYPE;

/// The most queries through which a sum is followed.
const DEPTH_MAX: usize = 8;

impl<'a> Definer<'a> {
    /// Returns what `plan` gives with the columns as they are, or else with the sums of stored queries in the types of their arguments.
    pub(crate) fn or_narrow<T>(self, plan: impl Fn(Definer<'a>) -> Checked<T>) -> Checked<T> {
        plan(self).or_else(|error| {
            let may_help = self
                .catalog
                .queries()
                .any(|(_, it)| it.settings.is(&SUM_TYPE, "wide") && !it.select.group_by.is_empty());
            may_help.then(|| plan(Definer { has_narrow_sums: true, ..self }).ok()).flatten().ok_or(error)
        })
    }

    /// Gives a result the types that it would have with `sum.type=argument` in all queries before it.
    pub(super) fn narrow(&self, relation: &mut Relation, depth: usize) {
        let writer = self.catalog.exact(&relation.name).ok().flatten().and_then(|entry| entry.query.as_ref());
        let Some(mut query) = writer.filter(|_| depth < DEPTH_MAX).cloned() else { return };
        query.sources.iter_mut().for_each(|source| self.narrow(source, depth + 1));
        let plan = query.settings.set(SUM_TYPE.name, Some("argument")).and_then(|()| query.unfitted_plan());
        for ((name, of), output) in relation.value.columns.iter_mut().zip(plan.into_iter().flat_map(|it| it.outputs)) {
            if *name == output.name {
                *of = output.value.of;
            }
        }
    }
}
