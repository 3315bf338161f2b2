//! Lets a statement that needs an `INT` read the wide sum of a stored query as one, so that scripts for ksqlDB's types still run.
//! A total that no `INT` holds then fails in that reader alone. Arithmetic on a wide sum keeps the scale that those types give it.

use super::definer::Definer;
use super::derived::exceeds_wide_sum;
use crate::catalog::Relation;
use crate::error::Checked;
use crate::plan::Purpose;
use crate::settings::SUM_TYPE;
use crate::stored::SUM_PRECISION;
use crate::syntax::tree::Select;
use crate::types::SqlType;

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

    /// Gives a column as many digits as a wide sum, if only wide sums in the sources would make it larger.
    pub(super) fn limit_digits(self, select: &Select, result: &mut Relation) {
        if !result.value.columns.iter().any(|(_, of)| exceeds_wide_sum(of)) {
            return;
        }
        let sources = Definer { has_narrow_sums: true, ..self }.sources(select, Purpose::Stored);
        let narrow = sources.and_then(|it| self.stored_plan(select, it));
        for ((_, of), output) in result.value.columns.iter_mut().zip(narrow.into_iter().flat_map(|it| it.outputs)) {
            if let (SqlType::Decimal { precision, scale }, true) = (output.value.of, exceeds_wide_sum(of)) {
                *of = SqlType::Decimal { precision: precision.max(SUM_PRECISION), scale };
            }
        }
    }

    /// Gives a result the types that it would have with `sum.type=argument` in all queries before it.
    pub(super) fn narrow(&self, relation: &mut Relation, depth: usize) {
        let writer = self.catalog.exact(&relation.name).ok().flatten().and_then(|entry| entry.query.as_ref());
        let Some(mut query) = writer.filter(|_| depth < DEPTH_MAX).cloned() else { return };
        query.sources.iter_mut().for_each(|source| self.narrow(source, depth + 1));
        let plan = query.settings.set(SUM_TYPE.name, Some("argument")).and_then(|()| query.unfitted_plan());
        for ((name, of), output) in relation.value.columns.iter_mut().zip(plan.into_iter().flat_map(|it| it.outputs)) {
            if *name == output.name {
                *of = output.value.of.declarable();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::TestBench;

    #[test]
    fn arithmetic_on_a_wide_sum_has_its_digits_and_the_scale_of_narrow_sums() {
        let mut bench = TestBench::default();
        bench.run_all(
            "CREATE STREAM s (k STRING KEY, v DECIMAL(6, 2), w DECIMAL(38, 18)) WITH (VALUE_FORMAT='AVRO');
            CREATE TABLE t AS SELECT k, SUM(v) AS v, MAX(w) AS w FROM s GROUP BY k;
            CREATE TABLE r AS SELECT k, v * 1.19 AS gross, v / (v + 1) AS part, w * w AS declared FROM t",
        );
        let columns = &bench.catalog.exact("R").unwrap().unwrap().relation.as_ref().unwrap().value.columns;
        let types = Vec::from_iter(columns.iter().map(|(_, of)| of.to_string()));
        assert_eq!(types, ["DECIMAL(38, 4)", "DECIMAL(38, 16)", "DECIMAL(77, 36)"]);
    }
}
