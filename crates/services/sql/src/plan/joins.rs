//! Plans joins: their kind, their keys, and which sides have to be repartitioned so that equal keys meet.

use super::sources::PlannedSource;
use crate::catalog::{Partitioner, Relation};
use crate::error::Checked;
use crate::expression::{Binder, ColumnScope, Expression};
use crate::formats::PartLayout;
use crate::syntax::tree::{Comparison, JoinClause, JoinKind, JoinWindow, RelationKind, Term, TermForm};
use crate::types::SqlType;

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct PlannedJoin {
    pub(crate) kind: JoinKind,
    pub(crate) method: JoinMethod,
    /// The result of the earlier joins, or the first source.
    pub(crate) left: JoinSide,
    /// Its keys are computed from the row of that source alone.
    pub(crate) right: JoinSide,
    pub(crate) placement: KeyPlacement,
    /// Whether both sides pass one repartition topic, which keeps them in the order of their times. Of two topics, a commit would
    /// become visible in one before the other.
    pub(crate) shares_topic: bool,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum JoinMethod {
    Streams(JoinWindow),
    StreamTable,
    /// Both tables have the same key.
    Tables,
    /// Each row of the left table names the key of a row of the right table.
    ForeignKey,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct JoinSide {
    /// One for each equality of `ON`.
    pub(crate) keys: Vec<Expression>,
    /// Whether its records have that key already.
    pub(crate) has_key: bool,
    pub(crate) is_repartitioned: bool,
}

/// Which partition a key is in.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct KeyPlacement {
    pub(crate) partitions: i32,
    /// The partitioner of a source, with the layout of the bytes that it hashes. None stands for the bytes of a repartition topic.
    pub(crate) of_source: Option<(Partitioner, PartLayout)>,
}

/// What is known of the records that come from a source or from the joins so far.
pub(super) struct JoinedRecords {
    pub(super) kind: RelationKind,
    /// For each column of their key, the expressions that equal it.
    pub(super) keys: Vec<Vec<Expression>>,
    /// None if it is not known where their keys are.
    placement: Option<KeyPlacement>,
    partitions: i32,
    /// The source from which they come without a repartition topic, unless a join has relied on its placement already.
    unchecked: Option<usize>,
    /// Whether they have passed a repartition topic, and so come later than the records of sources.
    is_delayed: bool,
}

impl KeyPlacement {
    /// Returns None unless the bytes of a key, and so its partition, follow from its value.
    pub(crate) fn of(relation: &Relation) -> Option<KeyPlacement> {
        let [(_, of)] = &relation.key.columns[..] else { return None };
        if relation.partitions == 1 {
            return Some(KeyPlacement { partitions: 1, of_source: None });
        }
        let partitioner = relation.partitioner.filter(|known| *known != Partitioner::Other)?;
        let encoding = relation.key.encoding.clone();
        let is_plain = !encoding.format.has_registry() && !encoding.is_wrapped;
        let layout = PartLayout { encoding, columns: vec![(String::new(), of.clone())] };
        is_plain.then_some(KeyPlacement { partitions: relation.partitions, of_source: Some((partitioner, layout)) })
    }
}

impl JoinedRecords {
    pub(super) fn of_source(sources: &[PlannedSource], at: usize, scope: &ColumnScope) -> JoinedRecords {
        let relation = &sources[at].relation;
        JoinedRecords {
            kind: relation.kind,
            keys: sources[at].key_columns(scope, at).into_iter().map(|column| vec![column]).collect(),
            placement: KeyPlacement::of(relation),
            partitions: relation.partitions,
            unchecked: Some(at),
            is_delayed: false,
        }
    }

    fn has_key(&self, keys: &[Expression]) -> bool {
        self.keys.len() == keys.len() && self.keys.iter().zip(keys).all(|(equal, key)| equal.contains(key))
    }

    /// Returns where the values of some expressions are, if they are the key.
    fn placement_of(&self, keys: &[Expression]) -> Option<&KeyPlacement> {
        self.placement.as_ref().filter(|_| self.has_key(keys))
    }

    /// Joins the last of `sources`, whose columns are the last ones in the binder's scope.
    pub(super) fn join(
        &mut self,
        clause: &JoinClause,
        sources: &mut [PlannedSource],
        scope: &ColumnScope,
        binder: &mut Binder<'_>,
    ) -> Checked<PlannedJoin> {
        let span = clause.source.name.span;
        if sources.iter().any(|source| source.relation.window.is_some()) {
            return Err(span.unsupported("a join with a windowed source"));
        }
        if !clause.using.is_empty() {
            return Err(span.error("a join by time has no USING; write ON"));
        }
        let right = JoinedRecords::of_source(sources, sources.len() - 1, scope);
        let first_right = scope.width - sources[sources.len() - 1].fields.len();
        let mut pairs = equalities(&clause.on)
            .into_iter()
            .map(|on| key_pair(clause, on, binder, first_right))
            .collect::<Checked<Vec<_>>>()?;
        pairs.sort_by_key(|(_, key)| right.keys.iter().position(|equal| equal.contains(key)));
        // Both tables could have a key with a null part. Those rows are no partners, but the result has one row for each key.
        if pairs.len() > 1 && clause.kind == JoinKind::Outer && self.kind == RelationKind::Table {
            return Err(span.unsupported("a FULL join of tables on several columns"));
        }
        let (left_key, right_key): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
        let method = self.method(clause, &right, [&left_key, &right_key])?;
        let placement = self.meeting_place(&right, method, [&left_key, &right_key]);
        let placements = [self.placement_of(&left_key), right.placement_of(&right_key)];
        let is_apart = placements[0].is_none() || placements[0] != placements[1];
        let shares_topic = is_apart && self.kind == RelationKind::Stream && !self.is_delayed;
        let mut side = |records: &JoinedRecords, keys: Vec<Expression>| {
            let stays = !shares_topic && records.placement_of(&keys) == Some(&placement);
            if let Some(source) = records.unchecked.filter(|_| stays) {
                sources[source].is_placement_checked = placement.of_source.is_some();
            }
            JoinSide { has_key: records.has_key(&keys), is_repartitioned: !stays, keys }
        };
        let (left, right) = (side(self, left_key), side(&right, right_key));
        let join = PlannedJoin { kind: clause.kind, method, left, right, placement, shares_topic };
        self.follow(&join);
        Ok(join)
    }

    fn method(&self, clause: &JoinClause, right: &JoinedRecords, keys: [&[Expression]; 2]) -> Checked<JoinMethod> {
        use RelationKind::{Stream, Table};
        let span = clause.source.name.span;
        if right.kind == Table && !right.has_key(keys[1]) {
            return Err(keys[1][0]
                .span
                .error("a table can be joined only by its PRIMARY KEY, with one equality for each of its columns"));
        }
        let method = match (self.kind, right.kind, clause.within) {
            (Stream, Stream, Some(window)) => return Ok(JoinMethod::Streams(window)),
            (Stream, Stream, None) => {
                return Err(span.error("a join of two streams needs a time, such as WITHIN 1 HOUR"));
            }
            (_, _, Some(_)) => return Err(span.error("only a join of two streams has WITHIN")),
            (Table, Stream, None) => {
                return Err(span.error("a table cannot be joined with a stream; put the stream first"));
            }
            (Table, Table, None) if self.has_key(keys[0]) => return Ok(JoinMethod::Tables),
            (Table, Table, None) => JoinMethod::ForeignKey,
            (Stream, Table, None) => JoinMethod::StreamTable,
        };
        match clause.kind {
            JoinKind::Inner | JoinKind::Left => Ok(method),
            JoinKind::Right | JoinKind::Outer => {
                Err(span.unsupported("a RIGHT or FULL join of a stream with a table, or of tables by a foreign key,"))
            }
        }
    }

    /// Both sides or none are repartitioned: one that is read directly would run ahead of the other. Only for a stream that is
    /// delayed already, a table stays where it is, so that its rows are at least there before the records that look for them.
    fn meeting_place(&self, right: &JoinedRecords, method: JoinMethod, keys: [&[Expression]; 2]) -> KeyPlacement {
        let (own, other) = (self.placement_of(keys[0]), right.placement_of(keys[1]));
        let kept = match method {
            JoinMethod::StreamTable if self.is_delayed => other,
            JoinMethod::Streams(_) | JoinMethod::StreamTable => own.filter(|_| own == other),
            JoinMethod::Tables => other.or(own),
            // Its requests and responses are sent by the bytes of a repartition topic, so both tables are placed by those too.
            JoinMethod::ForeignKey => None,
        };
        kept.cloned().unwrap_or(KeyPlacement { partitions: self.partitions.max(right.partitions), of_source: None })
    }

    /// Becomes the result of a join.
    fn follow(&mut self, join: &PlannedJoin) {
        self.is_delayed |= join.left.is_repartitioned;
        if join.method == JoinMethod::ForeignKey {
            self.placement = None;
            return;
        }
        if !join.left.has_key {
            self.keys = join.left.keys.iter().map(|key| vec![key.clone()]).collect();
        }
        // After an outer join, a side may be null beside a key that is not. In ksqlDB, it still names a key of one column.
        let is_equal =
            |unless: JoinKind| join.kind != JoinKind::Outer && (join.kind != unless || join.left.keys.len() == 1);
        for (equal, right) in self.keys.iter_mut().zip(&join.right.keys) {
            equal.retain(|_| is_equal(JoinKind::Right));
            equal.extend(is_equal(JoinKind::Left).then(|| right.clone()));
        }
        self.partitions = join.placement.partitions;
        self.placement = Some(join.placement.clone());
        self.unchecked = None;
    }
}

fn equalities(on: &Term) -> Vec<&Term> {
    if on.form == TermForm::And { on.operands.iter().flat_map(equalities).collect() } else { vec![on] }
}

/// Returns the left and the right expression of an equality, with one type.
fn key_pair(
    clause: &JoinClause,
    on: &Term,
    binder: &mut Binder<'_>,
    first_right: usize,
) -> Checked<(Expression, Expression)> {
    if on.form != TermForm::Comparison(Comparison::Equal) {
        return Err(on.span.error("a join on anything but equalities is not supported; move the rest to WHERE"));
    }
    let mut keys = [binder.bind(&on.operands[0])?, binder.bind(&on.operands[1])?];
    let is_only_of = |key: &Expression, is_right: bool| {
        !key.columns().is_empty() && key.columns().iter().all(|at| (*at >= first_right) == is_right)
    };
    if is_only_of(&keys[0], true) {
        keys.reverse();
    }
    let [left, right] = keys;
    if !is_only_of(&left, false) || !is_only_of(&right, true) {
        let name = &clause.source.name;
        return Err(on
            .span
            .error(format!("one side of the equality must use only {name}, and the other only earlier sources")));
    }
    let misfit = || on.span.error(format!("{} cannot be joined with {}; CAST one side", left.of, right.of));
    let common = left.of.compared(&right.of).ok_or_else(misfit)?;
    if common.contains(|of| matches!(of, SqlType::Map(..))) {
        return Err(on.span.unsupported("a join on a map"));
    }
    Ok((left.cast_to(&common), right.cast_to(&common)))
}

impl PlannedJoin {
    /// Returns how long after its time a row without a partner is emitted.
    pub(crate) fn delay_ms(&self) -> i64 {
        match self.method {
            JoinMethod::Streams(JoinWindow { before_ms, after_ms, grace_ms: Some(grace_ms) })
                if self.kind != JoinKind::Inner =>
            {
                before_ms.max(after_ms).saturating_add(grace_ms).saturating_add(1)
            }
            JoinMethod::Streams(_) | JoinMethod::StreamTable | JoinMethod::Tables | JoinMethod::ForeignKey => 0,
        }
    }

    /// Returns a column of the key of its results as an expression.
    pub(super) fn either_key(&self, at: usize) -> Expression {
        self.left.keys[at].clone().or_else(self.right.keys[at].clone())
    }
}
