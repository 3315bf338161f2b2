//! The stream or table that `CREATE … AS` makes, and whether it may replace an earlier one.

use super::entries::CatalogEntry;
use crate::catalog::{Relation, RelationOptions, check_relation};
use crate::error::{Checked, SqlError};
use crate::expression::Operator;
use crate::formats::{PartEncoding, PartLayout, RecordFormat};
use crate::plan::{OutputColumn, QueryPlan};
use crate::settings::{QuerySettings, SUM_TYPE, TOPIC_PREFIX};
use crate::stored::{SUM_PRECISION, StoredQuery};
use crate::syntax::tree::{CreateRelation, RelationKind, Select};
use crate::types::SqlType;
use ottla_client::data::Part;

pub(super) fn derived(
    create: &CreateRelation,
    plan: &QueryPlan,
    options: RelationOptions<'_>,
    settings: &QuerySettings,
) -> Checked<Relation> {
    let span = create.name.span;
    if plan.kind() != create.kind {
        let right = plan.kind().to_string().to_uppercase();
        return Err(span.error(format!("the result of this query is a {}; write CREATE {right}", plan.kind())));
    }
    if let Some(option) =
        ["WINDOW_TYPE", "WINDOW_SIZE", "PARTITIONER", "IMPLICIT_KEY"].iter().find_map(|it| options.find(it))
    {
        return Err(option.name.span.error(format!("{} follows from the query; remove it", option.name)));
    }
    let source = &plan.sources[0].relation;
    let name = create.name.name();
    let values = value_columns(plan, settings);
    let mut relation = Relation {
        topic: options
            .text("KAFKA_TOPIC")
            .map_or_else(|| format!("{}{name}", settings.text(&TOPIC_PREFIX)), str::to_owned),
        kind: create.kind,
        is_read_only: false,
        is_view: false,
        partitions: 0,
        key: layout(Part::Key, &plan.keys, source, options, settings)?,
        value: layout(Part::Value, &values, source, options, settings)?,
        headers: Vec::new(),
        json_columns: Vec::new(),
        is_key_implicit: source.is_key_implicit && plan.keeps_source_key(),
        window: plan.window(),
        time: None,
        partitioner: None,
        has_delayed_rows: false,
        captured: None,
        name,
    };
    if relation.is_key_implicit && relation.key.columns.iter().any(|(_, of)| *of == SqlType::Bytes) {
        // The bytes of a key that nobody has declared stay as they are, whatever FORMAT says.
        relation.key = source.key.clone();
    }
    relation.name_avro_key();
    relation.time = options.time_column(&Vec::from_iter(relation.columns()))?;
    check_relation(&relation, span).map(|()| relation)
}

/// A sum of decimals is computed with any number of digits, so only its column limits it. A `CAST` chooses that column's type.
fn value_columns(plan: &QueryPlan, settings: &QuerySettings) -> Vec<(String, SqlType)> {
    let column = |output: &OutputColumn| {
        let mut of = output.value.of.storable();
        let is_wide = settings.is(&SUM_TYPE, "wide") && plan.has_sum(output) && output.value.operator != Operator::Cast;
        if let (SqlType::Decimal { precision, .. }, true) = (&mut of, is_wide) {
            *precision = SUM_PRECISION.max(*precision);
        }
        (output.name.clone(), of)
    };
    plan.outputs.iter().map(column).collect()
}

/// Widens the result of a query to the types that its settings give. The state of a sum holds any total, so it stays.
pub(super) fn widen_sums(query: &mut StoredQuery) -> Checked<()> {
    let wide = value_columns(&query.unfitted_plan()?, &query.settings);
    let before = query.target.value.clone();
    let PartLayout { columns, encoding } = &mut query.target.value;
    let pairs = columns.iter_mut().zip(wide).filter(|(_, (_, wide))| !exceeds_wide_sum(wide));
    for (own, wide) in pairs.filter(|(own, wide)| **own != *wide && is_kept(own, wide)) {
        *own = wide;
        encoding.schema_id = None;
    }
    if !keeps_columns(&before, &query.target.value) {
        return Err(SqlError::new("OR REPLACE cannot widen a column of the format KAFKA; DROP it, and create it anew"));
    }
    query.plan().map(drop)
}

pub(super) fn exceeds_wide_sum(of: &SqlType) -> bool {
    matches!(of, SqlType::Decimal { precision, .. } if *precision > SUM_PRECISION)
}

/// Returns whether a new column holds the values of an old one.
fn is_kept((name, of): &(String, SqlType), new: &(String, SqlType)) -> bool {
    let is_wider = match (of, &new.1) {
        (SqlType::Decimal { scale, .. }, SqlType::Decimal { scale: new_scale, .. }) => {
            scale == new_scale && of.widens_to(&new.1)
        }
        pair => pair == (&SqlType::Integer, &SqlType::BigInt),
    };
    *name == new.0 && (*of == new.1 || is_wider)
}

/// Returns whether the records of `before` can be read as those of `after`. The format `KAFKA` has other bytes for each type.
fn keeps_columns(before: &PartLayout, after: &PartLayout) -> bool {
    let may_widen = before.encoding.format != RecordFormat::Kafka;
    before.columns.len() <= after.columns.len()
        && before.columns.iter().zip(&after.columns).all(|(old, new)| old == new || may_widen && is_kept(old, new))
}

/// A part has the format of the first source, unless an option names another. JSON stands in for a key format that cannot hold the key.
fn layout(
    part: Part,
    columns: &[(String, SqlType)],
    source: &Relation,
    options: RelationOptions<'_>,
    settings: &QuerySettings,
) -> Checked<PartLayout> {
    let inherited = &source.part(part).encoding;
    let with_format = |format| {
        let (delimiter, nulls) =
            if format == inherited.format { (inherited.delimiter, inherited.nulls) } else { (',', None) };
        let encoding = options.encoding(part, PartEncoding { delimiter, nulls, ..PartEncoding::of(format) })?;
        let mut layout = PartLayout { encoding, columns: columns.to_vec() };
        layout.encoding.is_wrapped = options.is_wrapped(part, &layout, settings)? || columns.is_empty();
        Ok(layout)
    };
    if let Some(format) = options.format(part)? {
        return with_format(format);
    }
    let usual = if inherited.format == RecordFormat::ConnectJson { RecordFormat::Json } else { inherited.format };
    let fallbacks = [usual, RecordFormat::Kafka].into_iter().take(if part == Part::Key { 2 } else { 1 });
    let fitting = fallbacks.map(with_format).find(|layout: &Checked<PartLayout>| {
        part == Part::Value || layout.as_ref().map_or(true, |layout| layout.misfit(part).is_none())
    });
    fitting.unwrap_or_else(|| with_format(RecordFormat::Json))
}

/// Checks that the records and the state of `old` stay right under `new`. The new query then gets the name, and so the offsets
/// and the state, of the old one.
pub(super) fn check_replacement(old: &CatalogEntry, new: &mut CatalogEntry) -> Checked<()> {
    let refusal = |what: &str| Err(SqlError::new(format!("OR REPLACE cannot {what}; DROP it, and create it anew")));
    let (Some(before), Some(after)) = (&old.relation, &new.relation) else { return Ok(()) };
    let formats = |it: &Relation| {
        [&it.key, &it.value].map(|it| (it.encoding.format, it.encoding.is_wrapped, it.encoding.delimiter))
    };
    if before.noun() != after.noun() || before.topic != after.topic {
        return refusal("change the kind or the topic");
    }
    match (&old.query, &mut new.query) {
        (None, None) => Ok(()),
        (None, Some(_)) | (Some(_), None) => refusal("add or remove a query"),
        _ if before.key.columns != after.key.columns || before.window != after.window => refusal("change the key"),
        _ if formats(before) != formats(after) => refusal("change a format"),
        _ if !keeps_columns(&before.value, &after.value) => {
            refusal("change a column, but only widen a number, or add columns at the end")
        }
        (Some(old), Some(new)) => {
            new.name.clone_from(&old.name);
            new.settings = new.settings.over(&old.settings);
            new.input_delay_ms = old.input_delay_ms;
            if !old.admits_exact_times() {
                new.version = old.version;
            }
            new.is_having_replaced = old.is_having_replaced || new.select.having != old.select.having;
            // These decide where its state is.
            (new.sources[0].partitions, new.sources[0].partitioner) =
                (old.sources[0].partitions, old.sources[0].partitioner);
            if keeps_state(old, new)? {
                Ok(())
            } else {
                refusal("change the source, the groups or the aggregates, nor a query with a join or a table")
            }
        }
    }
}

/// The state of a group has only its aggregates. The stores of joins and tables have rows, whose fields depend on every clause.
fn keeps_state(old: &StoredQuery, new: &StoredQuery) -> Checked<bool> {
    let groups = |query: &StoredQuery| {
        let Select { group_by, window, .. } = &query.select;
        let plan = query.plan()?;
        let is_of_stream = plan.joins.is_empty() && plan.input_kind == RelationKind::Stream;
        let source = &plan.sources[0];
        let describe = |mut call: crate::expression::Expression| {
            let fields: Vec<_> = call.columns().into_iter().map(|at| source.fields.get(at).cloned()).collect();
            call.move_columns(&|_| 0);
            (call, fields)
        };
        let state = plan.grouping.clone().map(|it| {
            (
                it.is_final,
                it.is_repartitioned,
                it.has_member_rows,
                Vec::from_iter(it.aggregates.into_iter().map(describe)),
            )
        });
        Ok::<_, SqlError>(is_of_stream.then(|| (source.relation.topic.clone(), group_by.clone(), *window, state)))
    };
    let before = groups(old)?;
    Ok(before.is_some() && before == groups(new)?)
}
