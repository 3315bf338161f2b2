//! Chooses the rules of time for a new or a replaced query, and the precision in which it writes its times.
//!
//! | format | a time is written as |
//! |---|---|
//! | `JSON` | ksqlDB's number of ms, with a fraction if the time has one |
//! | `AVRO`, `CONNECT_JSON` | microseconds if the schema of a source has those, and otherwise ms. A registered schema keeps its unit. |
//! | any other | ms |

use super::definer::Definer;
use super::entries::CatalogEntry;
use crate::catalog::Relation;
use crate::error::Checked;
use crate::expression::Expression;
use crate::formats::{PartLayout, RecordFormat};
use crate::stored::StoredQuery;
use crate::types::{SqlType, TimeRules};
use ottla_client::data::Part;

impl<'a> Definer<'a> {
    /// Returns what `define` gives with exact times, or else with earlier rules. An existing result or state may fit only those.
    pub(super) fn or_earlier_times<T>(
        self,
        old: Option<&CatalogEntry>,
        define: impl Fn(Definer<'a>) -> Checked<T>,
    ) -> Checked<T> {
        let old = old.and_then(|old| old.query.as_ref());
        let earlier = Definer { times: old.map_or(TimeRules::Coarse, StoredQuery::times), ..self };
        match old {
            Some(old) if !old.admits_exact_times() || earlier.times == self.times => define(earlier),
            // The rows of one stored key would get several keys with a fraction, and a reader may expect whole ms.
            Some(old) if old.view.is_none() && has_times(&old.target.key) || has_whole_ms(&old.target) => {
                define(earlier)
            }
            Some(_) | None => define(self).or_else(|error| define(earlier).map_err(|_| error)),
        }
    }

    /// Marks the times of a result whose writer cuts them, so that each of those equals its original in a comparison.
    pub(super) fn mark_cut_times(&self, relation: &mut Relation, writer: Option<&StoredQuery>) {
        let cuts = |writer: &StoredQuery| writer.times() != TimeRules::Exact;
        if self.times == TimeRules::Exact && has_whole_ms(relation) && writer.is_some_and(cuts) {
            relation.map_types(SqlType::with_cut_ms);
        }
    }

    /// Marks the declared times that the registered Avro schemas have in microseconds. That decides only how they are written.
    /// An Avro result needs the registry too, so an outage fails the statement there.
    pub(super) fn add_schema_times(&self, relation: &mut Relation) {
        let topic = relation.topic.clone();
        for part in [Part::Key, Part::Value].into_iter().filter(|_| self.times == TimeRules::Exact) {
            let layout = relation.part_mut(part);
            let mut registered = layout.clone();
            if has_times(layout)
                && layout.encoding.format == RecordFormat::Avro
                && registered.infer(&topic, part, self.schemas).is_ok()
            {
                match (&mut layout.columns[..], &registered.columns[..]) {
                    ([(_, own)], [(_, whole)]) if !registered.encoding.is_wrapped => add_micros(own, whole),
                    (own, fields) => add_field_micros(own, fields),
                }
            }
        }
    }

    /// Gives the times of a stream or a table the precision in which they are written. Its writer reads `sources`.
    pub(super) fn choose_precision(&self, target: &mut Relation, sources: &[Relation]) -> Checked<()> {
        let is_exact = self.times == TimeRules::Exact;
        let is_finer = is_exact
            && sources.iter().any(counts_micros)
            && target.columns().any(|(_, of)| of.contains(SqlType::counts_micros));
        for part in [Part::Key, Part::Value] {
            let encoding = &target.part(part).encoding;
            let format = encoding.format;
            let keeps_micros = is_finer
                && format.has_named_types()
                && encoding.schema_id.is_none()
                && (!format.has_registry() || self.schemas.latest(&target.topic, part)?.is_none());
            target.part_mut(part).map_types(|of| match of {
                _ if keeps_micros => of.storable(),
                _ if is_exact && format.has_fractions() => of.declarable().fractional(),
                _ => of.declarable(),
            });
        }
        self.add_schema_times(target);
        Ok(())
    }
}

impl StoredQuery {
    /// Returns a warning if the result drops microseconds that its times may have.
    pub(crate) fn precision_warning(&self) -> Option<String> {
        let plan = self.unfitted_plan().ok();
        let keys = plan.iter().flat_map(|it| &it.grouping).flat_map(|it| &it.keys);
        let rounded = Vec::from_iter(keys.map(Expression::is_rounded_time));
        let keys = self.target.key.columns.iter().enumerate().filter(|(at, _)| rounded.get(*at) != Some(&true));
        // A schema with microseconds has ms only for a time that has no more.
        let may_drop = !counts_micros(&self.target) && !self.target.value.encoding.format.has_fractions();
        let values = self.target.value.columns.iter().filter(|_| may_drop);
        let mut columns = values.map(|it| ("VALUE", it)).chain(keys.map(|(_, it)| ("KEY", it)));
        let (part, (column, _)) = columns.find(|(_, (_, of))| of.contains(SqlType::has_whole_ms))?;
        let is_finer = self.sources.iter().any(|it| counts_micros(it) || open_times(it).next().is_some())
            || plan.is_some_and(|plan| plan.has_part(&|it| it.of.counts_micros() && it.constant().is_none()));
        (is_finer && self.times() == TimeRules::Exact).then(|| {
            format!("The column {column} is written in milliseconds, so it drops the microseconds of a time. {part}_FORMAT='JSON' keeps them.")
        })
    }
}

fn has_times(layout: &PartLayout) -> bool {
    layout.columns.iter().any(|(_, of)| of.contains(SqlType::counts_ms))
}

/// Returns the columns with times whose precision is unknown. Of the declared times, only those in Avro have a schema to show it.
pub(super) fn open_times(source: &Relation) -> impl Iterator<Item = &String> {
    let is_known = |format: RecordFormat| {
        matches!(format, RecordFormat::Avro | RecordFormat::Kafka) || format.has_named_types() && source.is_undeclared()
    };
    let parts = [&source.key, &source.value].into_iter().filter(move |part| !is_known(part.encoding.format));
    let is_open = |of: &SqlType| of.has_whole_ms() || of.is_fractional();
    parts.flat_map(|part| &part.columns).filter(move |(_, of)| of.contains(is_open)).map(|(name, _)| name)
}

fn has_whole_ms(relation: &Relation) -> bool {
    relation.columns().any(|(_, of)| of.contains(SqlType::has_whole_ms))
}

fn counts_micros(relation: &Relation) -> bool {
    relation.columns().any(|(_, of)| of.contains(SqlType::counts_micros))
}

fn add_field_micros(own: &mut [(String, SqlType)], registered: &[(String, SqlType)]) {
    for (name, of) in own {
        registered
            .iter()
            .filter(|(field, _)| field.eq_ignore_ascii_case(name))
            .for_each(|(_, field)| add_micros(of, field));
    }
}

fn add_micros(own: &mut SqlType, registered: &SqlType) {
    match (&mut *own, registered) {
        (SqlType::Struct(own), SqlType::Struct(fields)) => add_field_micros(own, fields),
        (SqlType::Array(own), SqlType::Array(other)) | (SqlType::Map(_, own), SqlType::Map(_, other)) => {
            add_micros(own, other)
        }
        _ if !registered.counts_micros() && !registered.is_text() => {}
        // A declared timestamp is an instant, whatever its schema says.
        (SqlType::Timestamp | SqlType::FractionalTimestamp, _) => *own = SqlType::Instant,
        (SqlType::Time | SqlType::FractionalTime, _) => *own = SqlType::MicroTime,
        _ => {}
    }
}
