//! Resolves the names in a term and checks its types.

use super::coercions::{comparable, compared, listed, ordered, text_literal, unify};
use super::cut_times::{cut_alike, read_finer_literals};
use super::{ColumnScope, Expression, NameUses, Operator, ScopeColumn, SubqueryPlanner};
use crate::error::{Checked, Span, suggestion};
use crate::syntax::tree::{Arithmetic, Comparison, Dialect, Identifier, NamedWindow, Term, TermForm};
use crate::types::{
    NamedTypes, SqlType, TimeRules, arithmetic_type, can_cast, cast_target, first_repeated, names_json,
    refuse_json_parts,
};
use ottla_connector::Value;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// What the meaning of a term depends on, beside the names in it.
#[derive(Clone, Copy, Default)]
pub(crate) struct BindingRules<'a> {
    /// Whether nothing stores the result, so that its types need not be those of ksqlDB.
    pub(crate) is_transient: bool,
    /// Whether a sum of `INT` is a `BIGINT`.
    pub(crate) has_wide_sums: bool,
    /// `null.semantics=ksqldb`.
    pub(crate) has_ksqldb_nulls: bool,
    /// Whether texts that may be JSON or strings pass, so that a query of an earlier version goes on.
    pub(crate) admits_mixed_json: bool,
    /// Whether a source of the statement so far is a topic, and no table of PostgreSQL's catalog.
    pub(crate) reads_topics: bool,
    pub(crate) times: TimeRules,
    pub(crate) dialect: Dialect,
    /// What `NOW()` is in a `SELECT` that ends, or in a view. In other queries, each call reads the clock.
    pub(crate) now: Option<&'a Operator>,
    /// Present if the operators of a `SELECT` that ends compute the term.
    pub(crate) finite: Option<&'a dyn SubqueryPlanner>,
    /// Present if a source may have columns that come from samples.
    pub(crate) uses: Option<&'a RefCell<NameUses>>,
}

pub(crate) struct Binder<'a> {
    pub(super) scope: &'a ColumnScope,
    pub(super) types: &'a NamedTypes,
    /// The parameters of the lambdas around the term, the innermost last.
    pub(super) parameters: Vec<(String, SqlType)>,
    /// The start and the end of each cast so far. The statement fixes the type of an expression with such a span.
    pub(super) casts: BTreeSet<[usize; 2]>,
    /// The days of each literal interval so far, by its start and its end.
    pub(super) interval_days: BTreeMap<[usize; 2], i64>,
    pub(crate) rules: BindingRules<'a>,
    /// Those that `OVER` can name.
    pub(crate) windows: &'a [NamedWindow],
}

impl BindingRules<'_> {
    /// Returns whether each time ends at its ms, also within expressions.
    pub(super) fn reads_only_ms(&self) -> bool {
        !self.is_transient && self.times == TimeRules::Coarse
    }

    /// Returns the type that a value has in an expression. With exact times, none has only whole ms.
    pub(crate) fn computed_as(&self, of: SqlType) -> SqlType {
        if self.times == TimeRules::Exact && of.contains(SqlType::has_whole_ms) { of.fractional() } else { of }
    }
}

impl<'a> Binder<'a> {
    pub(crate) fn new(scope: &'a ColumnScope, types: &'a NamedTypes, rules: BindingRules<'a>) -> Binder<'a> {
        Binder {
            scope,
            types,
            parameters: Vec::new(),
            casts: BTreeSet::new(),
            interval_days: BTreeMap::new(),
            rules,
            windows: &[],
        }
    }

    pub(crate) fn condition(&mut self, term: &Term) -> Checked<Expression> {
        expect(self.bind(term)?, &SqlType::Boolean, "a condition")
    }

    pub(crate) fn bind(&mut self, term: &Term) -> Checked<Expression> {
        if let TermForm::Cast(syntax) | TermForm::RoundingCast(syntax) = &term.form
            && !self.rules.admits_mixed_json
        {
            refuse_json_parts(syntax, self.types)?;
        }
        let mut bound = match &term.form {
            _ if let Some(bound) = self.postgres_term(term)? => bound,
            TermForm::Literal(value) => constant(value.clone(), term.span),
            TermForm::Column(name) => {
                self.named(name).or_else(|unknown| self.present_time(name).unwrap_or(Err(unknown)))?
            }
            TermForm::Dotted(name) => self.dotted(&term.operands[0], name)?,
            TermForm::Call(name) => self.call(name, &term.operands, term.span)?,
            TermForm::Aggregate(name, clauses) => self.aggregate(name, clauses, term)?,
            TermForm::Over(clause) => self.over(clause, term)?,
            TermForm::Scalar(select) | TermForm::Exists(select) | TermForm::InQuery(select, _) => {
                self.subquery(select, term)?
            }
            TermForm::Interval(literal) => {
                self.interval_days.insert([term.span.start, term.span.end], literal.days);
                super::spellings::interval(*literal, term.span)
            }
            TermForm::Arithmetic(operator) => self.arithmetic(*operator, term)?,
            TermForm::Concatenation => self.concatenation(term)?,
            TermForm::Member(is_text) => self.member(*is_text, term)?,
            TermForm::Cast(syntax) | TermForm::RoundingCast(syntax) if names_json(syntax, self.types) => {
                self.json_cast(term)?
            }
            TermForm::RoundingCast(syntax) => self.rounding_cast(syntax, term)?,
            TermForm::Row => return Err(term.span.error("only =, <>, IN and COUNT(DISTINCT …) take a row of values")),
            TermForm::Lambda(_) => return Err(term.span.error("only TRANSFORM, FILTER and REDUCE take a lambda")),
            _ => {
                let mut operands = term.operands.iter().map(|it| self.bind(it)).collect::<Checked<Vec<_>>>()?;
                self.postgres_operands(term, &mut operands)?;
                let (operator, of) = self.operator(term, &mut operands)?;
                self.with_rules(Expression { operator, operands, of, span: term.span })
            }
        };
        if bound.of.is_too_large() {
            return Err(term.span.error("the type of this expression has too many levels or parts"));
        }
        self.note_parameters(term, &bound);
        self.note_term(term, &bound);
        if self.rules.reads_only_ms() {
            bound.cut_to_ms();
        }
        let is_uncut = self.rules.times == TimeRules::Exact && bound.is_rounded_time();
        let of = self.rules.computed_as(if is_uncut { bound.of.uncut() } else { bound.of });
        Ok(Expression { span: term.span, of, ..bound })
    }

    /// Binds the `-x` of `SELECT ALL -x`, where the parser cannot know whether a source has a column `ALL`.
    pub(super) fn behind_all(&mut self, sign: Arithmetic, term: &Term) -> Checked<Expression> {
        let value = self.bind(term)?;
        let of = expect_number(&value)?;
        Ok(if sign == Arithmetic::Add { value } else { value.within(Operator::Negate, of) })
    }

    /// Applies the rules for nulls and for times in texts to a comparison.
    fn with_rules(&self, mut bound: Expression) -> Expression {
        let is_test = matches!(bound.operator, Operator::Comparison(_) | Operator::Between | Operator::In);
        let compared: Vec<&mut Expression> = match (&bound.operator, &mut bound.operands[..]) {
            (Operator::CaseOf, [value, rest @ ..]) => [value].into_iter().chain(branches(rest).0).collect(),
            (operator, all) if is_test || *operator == Operator::IsDistinct => all.iter_mut().collect(),
            _ => return bound,
        };
        let is_plain_literal =
            |it: &Expression| text_literal(it).is_some_and(|text| !text.starts_with(char::is_numeric));
        if compared.iter().any(|it| it.of.has_times()) && !compared[1..].iter().all(|it| is_plain_literal(it)) {
            let texts = compared.into_iter().filter(|operand| operand.of.is_text());
            texts.for_each(|text| *text = text.clone().cast_to(&SqlType::TimeText).sortable(self.rules.times));
        }
        if is_test && self.rules.has_ksqldb_nulls {
            bound.within(Operator::NullAsFalse, SqlType::Boolean)
        } else {
            bound
        }
    }

    fn named(&self, name: &Identifier) -> Checked<Expression> {
        let mut parameters = self.parameters.iter().rev().enumerate();
        if let Some((at, (_, of))) = parameters.find(|(_, (known, _))| *known == name.name()) {
            return Ok(Expression::leaf(Operator::Parameter(at), of.clone(), name.span));
        }
        self.note(|uses| _ = uses.unqualified.insert(name.typed.clone()));
        match self.scope.column(None, name) {
            Err(error) if error.is_unknown_name() => {
                let outer = self.outer_column(self.scope, None, name).ok_or(error)?;
                self.note(|uses| _ = uses.outer.insert(name.typed.clone()));
                outer
            }
            found => found.map(|column| self.used(column)),
        }
    }

    /// Returns what a column stands for.
    pub(crate) fn used(&self, column: &ScopeColumn) -> Expression {
        self.note(|uses| _ = uses.found.insert(column.name.clone()));
        column.value.clone()
    }

    /// Binds `source.column`. If no source has the first name, the dot means the field of a struct, as `->` does.
    fn dotted(&mut self, left: &Term, name: &Identifier) -> Checked<Expression> {
        let whole = match &left.form {
            TermForm::Column(first) => match self.scope.source(first) {
                Some(source) => return Ok(self.used(self.scope.column(Some(source), name)?)),
                None => match self.outer_column(self.scope, Some(first), name) {
                    Some(Ok(column)) => return Ok(column),
                    outer => self
                        .named(first)
                        .map_err(|_| outer.and_then(Result::err).unwrap_or_else(|| self.scope.unknown_source(first)))?,
                },
            },
            _ => self.bind(left)?,
        };
        let (operator, of) = self.field(&whole, name)?;
        Ok(Expression { operator, of, span: name.span, operands: vec![whole] })
    }

    fn field(&self, whole: &Expression, name: &Identifier) -> Checked<(Operator, SqlType)> {
        let is_declared = self.scope.declared.len() == self.scope.sources.len();
        if is_declared { self.declared_field(whole, name) } else { self.spelled_field(whole, name) }
    }

    /// Like [`Binder::declared_field`], but a field with exactly this spelling comes first.
    pub(super) fn spelled_field(&self, whole: &Expression, name: &Identifier) -> Checked<(Operator, SqlType)> {
        let fields = if let SqlType::Struct(fields) = &whole.of { &fields[..] } else { &[] };
        self.declared_field(whole, &name.as_spelled(fields.iter().map(|(name, _)| name.as_str())))
    }

    fn declared_field(&self, whole: &Expression, name: &Identifier) -> Checked<(Operator, SqlType)> {
        let SqlType::Struct(fields) = &whole.of else {
            return Err(name.span.error(format!("only a struct has fields, but {name} is taken from {}", whole.of)));
        };
        let names = || fields.iter().map(|(name, _)| name.as_str());
        let unknown = || name.unknown(format!("the struct has no field {name}"), &suggestion(&name.typed, names()));
        let at = name.position(names()).ok_or_else(unknown)?;
        self.note(|uses| _ = uses.found.insert(fields[at].0.clone()));
        Ok((Operator::Field(at), fields[at].1.clone()))
    }

    fn with_exact_literals(&self, compared: &mut [&mut Expression]) {
        if self.rules.times == TimeRules::Cut {
            read_finer_literals(compared);
        }
    }

    /// Checks and converts the operands of an operator. Returns it with the type of its result.
    fn operator(&self, term: &Term, operands: &mut Vec<Expression>) -> Checked<(Operator, SqlType)> {
        let test = |operator| Ok((operator, SqlType::Boolean));
        if matches!(term.form, TermForm::Comparison(_) | TermForm::Between | TermForm::IsDistinct | TermForm::In) {
            self.with_exact_literals(&mut Vec::from_iter(operands.iter_mut()));
        }
        match &term.form {
            TermForm::Field(name) => self.field(&operands[0], name),
            TermForm::Subscript => Ok((Operator::Subscript, subscript(operands)?)),
            TermForm::Cast(syntax) => Ok((Operator::Cast, cast(&operands[0], cast_target(syntax, self.types)?)?)),
            TermForm::Negate => Ok((Operator::Negate, expect_number(&operands[0])?)),
            TermForm::Comparison(comparison @ (Comparison::Equal | Comparison::NotEqual)) => {
                compared(term, operands).and(test(Operator::Comparison(*comparison)))
            }
            TermForm::Comparison(comparison) => ordered(term, operands).and(test(Operator::Comparison(*comparison))),
            TermForm::Between => ordered(term, operands).and(test(Operator::Between)),
            TermForm::IsDistinct => compared(term, operands).and(test(Operator::IsDistinct)),
            TermForm::In => listed(term, operands).and(test(Operator::In)),
            TermForm::IsNull => test(Operator::IsNull),
            TermForm::Like => test(like(operands)?),
            TermForm::Not => conditions(operands.iter_mut()).and(test(Operator::Not)),
            TermForm::And => conditions(operands.iter_mut()).and(test(Operator::And)),
            TermForm::Or => conditions(operands.iter_mut()).and(test(Operator::Or)),
            TermForm::Case => {
                let (tests, results) = branches(operands);
                conditions(tests.into_iter())?;
                Ok((Operator::Case, unify(results)?))
            }
            TermForm::CaseOf => {
                let (value, rest) = operands.split_at_mut(1);
                let (tests, results) = branches(rest);
                let mut compared = Vec::from_iter(value.iter_mut().chain(tests));
                self.with_exact_literals(&mut compared);
                cut_alike(&mut compared);
                let (value, tests) = compared.split_at_mut(1);
                tests.iter_mut().try_for_each(|test| comparable(value[0], test))?;
                Ok((Operator::CaseOf, unify(results)?))
            }
            TermForm::Array => Ok((Operator::Array, SqlType::array(unify(operands.iter_mut().collect())?))),
            TermForm::Map => {
                let keys = unify(operands.iter_mut().step_by(2).collect())?;
                Ok((Operator::Map, SqlType::map(keys, unify(operands.iter_mut().skip(1).step_by(2).collect())?)))
            }
            TermForm::Struct(names) => match first_repeated(names) {
                Some(name) => Err(name.span.error(format!("the struct has two fields {name}"))),
                None => {
                    let fields = names.iter().zip(operands).map(|(name, value)| (name.name(), value.of.clone()));
                    Ok((Operator::Struct, SqlType::Struct(fields.collect())))
                }
            },
            TermForm::Literal(_)
            | TermForm::Column(_)
            | TermForm::Dotted(_)
            | TermForm::Call(_)
            | TermForm::Aggregate(..)
            | TermForm::Over(_)
            | TermForm::Scalar(_)
            | TermForm::Exists(_)
            | TermForm::InQuery(..)
            | TermForm::Interval(_)
            | TermForm::Arithmetic(_)
            | TermForm::Concatenation
            | TermForm::Member(_)
            | TermForm::RoundingCast(_)
            | TermForm::Row
            | TermForm::Lambda(_) => {
                unreachable!("bind handles these forms itself")
            }
        }
    }
}

pub(super) fn constant(value: Value, span: Span) -> Expression {
    let of = match &value {
        Value::Boolean(_) => SqlType::Boolean,
        Value::Int32(_) => SqlType::Integer,
        Value::Int64(_) => SqlType::BigInt,
        Value::Float64(_) => SqlType::Double,
        Value::String(_) => SqlType::String,
        Value::Decimal(number) => {
            let scale = number.scale().unsigned_abs();
            SqlType::decimal(number.precision().saturating_sub(scale).max(1), scale)
        }
        _ => SqlType::Null,
    };
    Expression::leaf(Operator::Constant(value), of, span)
}

/// Widens an expression to a type.
pub(super) fn expect(bound: Expression, of: &SqlType, what: &str) -> Checked<Expression> {
    if !bound.of.widens_to(of) {
        return Err(bound.span.error(format!("{what} must be {of}, but this is {}", bound.of)));
    }
    Ok(bound.cast_to(of))
}

fn widen(operand: &mut Expression, of: &SqlType, what: &str) -> Checked<()> {
    *operand = expect(operand.clone(), of, what)?;
    Ok(())
}

fn conditions<'e>(mut operands: impl Iterator<Item = &'e mut Expression>) -> Checked<()> {
    operands.try_for_each(|operand| widen(operand, &SqlType::Boolean, "a condition"))
}

fn expect_number(operand: &Expression) -> Checked<SqlType> {
    if !operand.of.is_number() && !matches!(operand.of, SqlType::Null | SqlType::Interval) {
        return Err(operand.span.error(format!("a sign needs a number, but this is {}", operand.of)));
    }
    Ok(operand.of.clone())
}

pub(super) fn subscript(operands: &mut [Expression]) -> Checked<SqlType> {
    match operands[0].of.clone() {
        SqlType::Array(items) => widen(&mut operands[1], &SqlType::BigInt, "a position").map(|()| *items),
        SqlType::Map(keys, values) => widen(&mut operands[1], &keys, "the key").map(|()| *values),
        other => Err(operands[0].span.error(format!("only an array or a map takes brackets, but this is {other}"))),
    }
}

pub(super) fn cast(operand: &Expression, to: SqlType) -> Checked<SqlType> {
    if !can_cast(&operand.of, &to) {
        return Err(operand.span.error(format!("{} cannot be cast to {to}", operand.of)));
    }
    Ok(to)
}

pub(super) fn arithmetic(operator: Arithmetic, operands: &[Expression]) -> Checked<SqlType> {
    let [left, right] = [&operands[0], &operands[1]];
    let misfit = || left.span.to(right.span).error(format!("this operator does not take {} and {}", left.of, right.of));
    arithmetic_type(operator, &left.of, &right.of).ok_or_else(misfit)
}

fn like(operands: &mut Vec<Expression>) -> Checked<Operator> {
    operands.iter_mut().try_for_each(|operand| widen(operand, &SqlType::String, "an operand of LIKE"))?;
    let Some(escape) = operands.drain(2..).next() else { return Ok(Operator::Like(None)) };
    let letter = text_literal(&escape).and_then(|text| text.parse().ok());
    Ok(Operator::Like(Some(letter.ok_or_else(|| escape.span.error("ESCAPE needs one character in quotes"))?)))
}

/// Splits pairs of a test and a result, which the result of `ELSE` follows.
fn branches(operands: &mut [Expression]) -> (Vec<&mut Expression>, Vec<&mut Expression>) {
    let last = operands.len() - 1;
    let (tests, results): (Vec<_>, Vec<_>) =
        operands.iter_mut().enumerate().partition(|(at, _)| at % 2 == 0 && *at < last);
    (tests.into_iter().map(|(_, test)| test).collect(), results.into_iter().map(|(_, result)| result).collect())
}
