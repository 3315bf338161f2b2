//! The plan of a view, and the operators that read topics or combine inputs.

use super::graph::{OperatorGraph, PlannedRows};
use super::keys::{KeyColumns, UniqueKeys};
use super::steps::StepPlanner;
use super::stored::{PlanOperator, StoredPlan};
use crate::error::{Checked, SqlError};
use crate::finite::{FiniteStatement, RowOperator, TopicScan};
use crate::plan::SourceField;
use crate::syntax::tree::SetOperator;
use crate::types::SqlType;
use crate::view::planted::ViewBug;

impl StoredPlan {
    pub(crate) fn of(statement: &FiniteStatement) -> Checked<StoredPlan> {
        let mut graph = OperatorGraph::new(&statement.subqueries);
        graph.is_optimizing = true;
        StoredPlan::lowered(statement, graph)
    }

    /// Returns the plan that the state of a view without a stored plan fits.
    pub(crate) fn of_text_view(statement: &FiniteStatement) -> Checked<StoredPlan> {
        StoredPlan::lowered(statement, OperatorGraph::new(&statement.subqueries))
    }

    fn lowered(statement: &FiniteStatement, mut graph: OperatorGraph<'_>) -> Checked<StoredPlan> {
        let rows = graph.rows(&statement.query.rows, false)?;
        if graph.is_optimizing {
            graph.mark_result_holder(rows.node);
        }
        if graph.nodes.iter().all(|node| node.operator.topic().is_none()) {
            return Err(SqlError::new("a view must read a stream, a table or a topic"));
        }
        graph.keep(&rows);
        let growing = graph.growing.iter().map(|topic| {
            format!("The state of the view can grow with every record of {topic}, whatever its retention is. To bound it, add a condition such as ROWTIME > NOW() - INTERVAL '7 days'.")
        });
        let only_grows = graph.is_optimizing && !rows.retracts;
        Ok(StoredPlan {
            omits_first_count: only_grows && rows.keys.0.is_empty(),
            columns: statement.query.columns.clone(),
            keys: rows.keys.0,
            times: statement.times,
            lines: graph.describe(rows.node),
            warnings: graph.warnings.iter().cloned().chain(growing).collect(),
            root: rows.node,
            only_grows,
            nodes: graph.nodes,
        })
    }
}

impl OperatorGraph<'_> {
    fn rows(&mut self, rows: &RowOperator, wants_order: bool) -> Checked<PlannedRows> {
        match rows {
            RowOperator::One => {
                let node = self.add(PlanOperator::OneRow, &[], "one row")?;
                let keys = UniqueKeys::of([KeyColumns::new()]);
                Ok(PlannedRows { node, width: 0, retracts: false, growing: Default::default(), keys })
            }
            RowOperator::Scan(scan) => self.scan(scan, wants_order || ViewBug::OtherLowering.is_planted()),
            RowOperator::Topology(_, select) => Err(select.span.error(
                "a view has no WINDOW and no PARTITION BY; group by DATE_BIN(INTERVAL '1 minute', ROWTIME), or use CREATE TABLE … AS",
            )),
            RowOperator::TimedJoins(..) => Err(SqlError::new(
                "a view has no join by time; write AS OF NOW behind each table, and a condition on ROWTIME instead of WITHIN",
            )),
            RowOperator::Join(sides, join) => self.join(sides, join.clone(), wants_order, Self::rows),
            RowOperator::Combine(parts, types) => self.combine(parts, types, wants_order),
            RowOperator::Step(input, step) => StepPlanner { graph: self, plan_rows: Self::rows, wants_order }.step(input, step),
        }
    }

    fn scan(&mut self, scan: &TopicScan, wants_order: bool) -> Checked<PlannedRows> {
        let source = scan.source.clone();
        let relation = &scan.source.relation;
        let topic = &relation.topic;
        let mut rows = PlannedRows {
            node: 0,
            width: source.fields.len(),
            retracts: scan.is_of_table(),
            growing: Default::default(),
            keys: UniqueKeys::default(),
        };
        if scan.is_of_table() {
            let position =
                |at| source.fields.iter().position(|it| [SourceField::Key(at), SourceField::KeyText].contains(it));
            let key = (0..relation.key.columns.len()).map(position).collect::<Option<KeyColumns>>();
            // Two keys of bytes can have the same text.
            let is_exact = relation.window.is_none() && !source.fields.contains(&SourceField::KeyText);
            rows.keys = UniqueKeys::of(key.filter(|_| is_exact));
            let prefilter = scan.prefilter.iter().filter(|test| !test.needs_inputs()).cloned().collect();
            let operator =
                PlanOperator::TableScan { source, keeps_order: wants_order, needs_keys: scan.needs_keys, prefilter };
            rows.node = self.add(operator, &[], format!("read {topic}: keeps the last row of each key"))?;
        } else {
            let has = |wanted: &&str| relation.value.columns.iter().any(|(name, _)| name.eq_ignore_ascii_case(wanted));
            self.warnings.extend(["before", "after", "op"].iter().all(has).then(|| {
                format!("The topic {topic} has the change events of a database, and the view counts each of them. For the present rows, write AS OF NOW behind its name.")
            }));
            rows.growing.insert(topic.clone());
            let operator = PlanOperator::StreamScan { source, keeps_order: wants_order };
            rows.node = self.add(operator, &[], format!("read {topic}"))?;
        }
        Ok(rows)
    }

    /// The parts up to the last one that needs a set are counted. Those behind it are only passed on.
    fn combine(
        &mut self,
        parts: &[(SetOperator, RowOperator)],
        types: &[SqlType],
        keeps_order: bool,
    ) -> Checked<PlannedRows> {
        let counted =
            parts.iter().rposition(|(operator, _)| *operator != SetOperator::UnionAll).map_or(0, |last| last + 1);
        let planned = parts.iter().enumerate().map(|(at, (_, rows))| self.rows(rows, keeps_order && at >= counted));
        let mut inputs = planned.collect::<Checked<Vec<_>>>()?;
        if counted > 0 {
            let operators = Vec::from_iter(parts[..counted].iter().map(|(operator, _)| *operator));
            let retracts = operators.contains(&SetOperator::Except) || inputs[..counted].iter().any(|it| it.retracts);
            let operator = PlanOperator::SetOperation { operators, types: types.to_vec(), keeps_order };
            let node = self.add(operator, &Vec::from_iter(&inputs[..counted]), "combine: keeps each different row")?;
            let keys = UniqueKeys::of([(0..types.len()).collect()]);
            inputs.splice(
                ..counted,
                [PlannedRows { node, width: types.len(), retracts, growing: Default::default(), keys }],
            );
        }
        if let [only] = &inputs[..] {
            return Ok(only.clone());
        }
        let node = self.add(PlanOperator::UnionAll { keeps_order }, &Vec::from_iter(&inputs), "combine")?;
        let retracts = inputs.iter().any(|input| input.retracts);
        let growing = inputs.into_iter().flat_map(|input| input.growing).collect();
        Ok(PlannedRows { node, width: types.len(), retracts, growing, keys: UniqueKeys::default() })
    }
}
