//! The signature that the state of a view without a stored plan has noted. If it differs, the view does not use that state.
//!
//! Releases have stored this digest, so its input never changes. That includes the `Debug` output within it, of which
//! `tests/plans/text_views.txt` has each variant.

use crate::expression::{Expression, Operator};
use crate::finite::{FiniteStatement, RowOperator, RowStep};
use crate::types::time::{self, MICROS_PER_MS};
use crate::types::{COARSE_MS_MAX, SqlType};
use crate::view::state::digest;
use data_encoding::HEXLOWER;
use ottla_connector::Value;

pub(crate) fn text_signature(statement: &FiniteStatement) -> String {
    let all = statement.subqueries.iter().map(|(rows, _)| rows).chain([&statement.query.rows]);
    HEXLOWER.encode(&digest(listed(all.map(of_rows)).as_bytes()))
}

fn listed(parts: impl IntoIterator<Item = String>) -> String {
    format!("({})", Vec::from_iter(parts).join(" "))
}

fn of_rows(rows: &RowOperator) -> String {
    let own = match rows {
        RowOperator::One | RowOperator::Topology(..) | RowOperator::TimedJoins(..) => String::new(),
        RowOperator::Scan(scan) => {
            let tests = listed(scan.prefilter.iter().map(of_expression));
            format!("{} {:?} {} {tests}", scan.source.relation.topic, scan.source.fields, scan.is_of_table())
        }
        RowOperator::Join(_, join) => format!("join {:?} {}", join.kind, join.keys[0].len()),
        RowOperator::Combine(parts, _) => listed(parts.iter().map(|(operator, _)| format!("{operator:?}"))),
        RowOperator::Step(_, step) => match step {
            RowStep::Filter(_) => "filter".to_owned(),
            RowStep::Prefilter(_) => "prefilter".to_owned(),
            RowStep::Explode(_) => "explode".to_owned(),
            RowStep::Project(_) => "project".to_owned(),
            RowStep::Group(grouping, rollup) => format!("group {} {rollup:?}", grouping.keys.len()),
            RowStep::Over(_) => "over".to_owned(),
            RowStep::Sort(orders, _) => format!("sort {}", orders.len()),
            RowStep::Distinct(positions, _, wanted) => format!("distinct {positions:?} {wanted:?}"),
            RowStep::Limit(wanted) => format!("limit {wanted:?}"),
            RowStep::Pick(positions) => format!("pick {positions:?}"),
        },
    };
    listed(
        [own]
            .into_iter()
            .chain(rows.expressions().into_iter().map(of_expression))
            .chain(rows.inputs().into_iter().map(of_rows)),
    )
}

fn of_expression(expression: &Expression) -> String {
    let operator = match &expression.operator {
        Operator::Constant(value) if let Some(number) = late_time(value, &expression.of) => number,
        Operator::SortableTime(_) => "SortableTime".to_owned(),
        Operator::Constant(value) => expression.of.json(value),
        Operator::Subquery(subquery) => format!("subquery {}", subquery.keys),
        Operator::Over(site, _) => format!("over {site:?}"),
        other => format!("{other:?}"),
    };
    listed([operator, expression.of.to_string()].into_iter().chain(expression.operands.iter().map(of_expression)))
}

/// Returns a time after [`COARSE_MS_MAX`] as the stored signatures have it: as its number.
fn late_time(value: &Value, of: &SqlType) -> Option<String> {
    let ms = time::whole_ms(value).filter(|ms| of.is_temporal() && *ms > COARSE_MS_MAX)?;
    let fraction = time::micros(value)? % MICROS_PER_MS;
    Some(if fraction == 0 { format!("\"{ms}\"") } else { format!("\"{ms}{fraction:03}\"") })
}
