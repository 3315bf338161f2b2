//! What an operator can do about a query that has stopped, or that costs more than it has to.

use super::chain::QueryChains;
use super::query::StoredQuery;
use crate::catalog::{Partitioner, Relation};
use crate::settings::{SUM_TYPE, TOLERANCE};
use ottla_streams::{IntegrityError, progress_topic};

const ANEW: &str = "DROP the query, and create it anew";

impl StoredQuery {
    /// Returns whether the query reads a result with narrower columns. A query keeps the columns that it was created with.
    pub(crate) fn reads_narrowed(&self, result: &Relation) -> bool {
        let mut sources = self.sources.iter().filter(|source| source.name == result.name);
        sources.any(|source| {
            source
                .value
                .columns
                .iter()
                .zip(&result.value.columns)
                .any(|(old, new)| old.0 != new.0 || old.1.declarable() != new.1.declarable())
        })
    }

    /// Returns advice if `PARTITIONER` would save a repartition topic, on sources that lack it and are no results of queries.
    pub(crate) fn partitioner_advice(&self, all: &[&StoredQuery]) -> Option<String> {
        let is_result = |source: &Relation| all.iter().any(|query| query.target.name == source.name);
        let is_open = |source: &Relation| source.partitioner.is_none() && !is_result(source);
        // The sides of a join need the same partitioner.
        let declared = self.sources.iter().filter_map(|source| source.partitioner).find(|it| *it != Partitioner::Other);
        let mut placed = self.clone();
        for source in placed.sources.iter_mut().filter(|source| is_open(source)) {
            source.partitioner = declared.or(Some(Partitioner::Murmur2));
        }
        let plans = [self.plan().ok()?, placed.plan().ok()?];
        let is_saved = |at: usize| plans.each_ref().map(|plan| plan.sources[at].is_placement_checked) == [false, true];
        let saving = self.sources.iter().enumerate().filter(|(at, source)| is_open(source) && is_saved(*at));
        let names = Vec::from_iter(saving.map(|(_, source)| &*source.name));
        let values = match declared {
            Some(Partitioner::Crc32) => "'CRC32' if librdkafka writes",
            Some(_) => "'MURMUR2' if Java's producers write",
            None => "'MURMUR2' if Java's producers write, or 'CRC32' if librdkafka writes",
        };
        (!names.is_empty()).then(|| {
            format!(
                "The option PARTITIONER on {} would save a repartition topic: {values} all records. This query keeps \
                 its plan. To use the option, add it with CREATE OR REPLACE, DROP the result with DELETE TOPIC, and create the \
                 query again. It then begins anew with what the sources still hold. With a wrong value, it stops.",
                names.join(" and ")
            )
        })
    }

    /// Returns the remedies for a record that fails.
    pub(super) fn failure_remedy(&self, chains: &QueryChains<'_>) -> String {
        let widened = chains.queries.iter().map(|writer| &writer.target).find(|result| self.reads_narrowed(result));
        let of_source = widened.map(|Relation { name, .. }| {
            format!("{name} has wider columns than the query reads. If a value has outgrown its column, {ANEW}, with expressions that take the wider type. ")
        });
        let has_sum = self.plan().is_ok_and(|plan| plan.outputs.iter().any(|output| plan.has_sum(output)));
        let may_widen = has_sum && !self.settings.is(&SUM_TYPE, "wide");
        format!(
            "{} SET {}'errors.tolerance'='all' or 'errors.deadletterqueue.topic.name', and repeat the statement of the query with OR REPLACE",
            of_source.map_or("To go on,".to_owned(), |first| first + "For any other cause,"),
            if may_widen { "'sum.type'='wide' if a sum has outgrown its column, or else " } else { "" }
        )
    }
}

/// Returns the cause with its remedies.
pub(super) fn of_lost_data(error: &IntegrityError, group: &str) -> String {
    match error {
        IntegrityError::Missing { topic } | IntegrityError::Recreated { topic } if *topic == progress_topic(group) => {
            format!("{error}. RESUME the query, which writes that topic anew from the offsets of its group")
        }
        IntegrityError::Missing { .. } => format!("{error}. Restore it from a backup, or {ANEW}"),
        IntegrityError::Unread { place, .. } if !place.topic.starts_with(group) => format!(
            "{error}. To go on without them, SET '{}'='all', and repeat the statement of the query with OR REPLACE",
            TOLERANCE.name
        ),
        _ => format!(
            "{error}. For exact results, {ANEW}. To go on with inexact ones, PAUSE it, run `ottla consumer-groups --group {group} {}`, and RESUME it",
            error.reset_options()
        ),
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::TestBench;

    const BY_KEY: &str = "CREATE TABLE r AS SELECT k, SUM(v) FROM s GROUP BY k";
    const JOIN: &str = "CREATE STREAM r AS SELECT k, w FROM s JOIN t ON k = id";

    /// Returns the sources and values in the advice for the query of `r`. The options are those of `s`.
    fn advised(options: &str, statements: &str) -> Option<String> {
        let mut bench = TestBench::default();
        bench.run_all(&format!(
            "CREATE STREAM s (k INT KEY, v INT) WITH (VALUE_FORMAT='JSON', {options});
             CREATE TABLE t (id INT PRIMARY KEY, w INT) WITH (VALUE_FORMAT='JSON', PARTITIONS=4); {statements}"
        ));
        let all = Vec::from_iter(bench.catalog.queries().map(|(_, query)| query));
        let advice = all.iter().find(|query| query.target.name == "R").unwrap().partitioner_advice(&all)?;
        let sources = advice.split_once(" on ")?.1.split_once(" would")?.0;
        Some(format!(
            "{sources}: {}",
            Vec::from_iter(["MURMUR2", "CRC32"].into_iter().filter(|it| advice.contains(it))).join(" ")
        ))
    }

    #[test]
    fn partitioner_is_advised_only_where_it_saves_a_repartition_topic() {
        assert_eq!(advised("PARTITIONS=4", BY_KEY).as_deref(), Some("S: MURMUR2 CRC32"));
        assert_eq!(advised("PARTITIONS=4", JOIN).as_deref(), Some("S and T: MURMUR2 CRC32"));
        assert_eq!(advised("PARTITIONS=4", "CREATE TABLE r AS SELECT v, COUNT(*) FROM s GROUP BY v"), None);
        assert_eq!(advised("PARTITIONS=4", "CREATE STREAM r AS SELECT * FROM s"), None);
        for options in ["PARTITIONS=1", "PARTITIONS=4, PARTITIONER='CRC32'", "PARTITIONS=4, PARTITIONER='OTHER'"] {
            assert_eq!(advised(options, BY_KEY), None, "{options}");
        }
    }

    #[test]
    fn advice_names_only_sources_that_take_the_option_and_values_that_fit() {
        assert_eq!(advised("PARTITIONS=4, PARTITIONER='CRC32'", JOIN).as_deref(), Some("T: CRC32"));
        let over_result = "CREATE STREAM u AS SELECT * FROM s;
            CREATE TABLE r AS SELECT k, COUNT(*) FROM u WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY k";
        assert_eq!(advised("PARTITIONS=4", over_result), None);
    }
}
