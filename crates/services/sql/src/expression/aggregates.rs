//! Binds aggregates with their clauses, and `OVER`.

use super::binder::{Binder, constant};
use super::{Expression, Operator};
use crate::error::{Checked, Span};
use crate::functions::{FunctionBody, SqlFunction};
use crate::syntax::tree::{CallClauses, Comparison, Identifier, OverClause, Term, TermForm};
use crate::types::SqlType;
use ottla_connector::Value;
use std::sync::Arc;

/// The aggregates that are 0 in ksqlDB unless they have so many values. In standard SQL, they are null then.
const VALUES_MIN: [(&str, i32); 3] = [("SUM", 1), ("AVG", 1), ("STDDEV_SAMPLE", 2)];

/// The aggregates for which a null is a value, so that `FILTER` cannot leave a row out by making its argument null.
const WITH_NULLS: [&str; 3] = ["COLLECT_LIST", "COLLECT_SET", "ARRAY_AGG"];

fn takes_rows(function: &SqlFunction) -> bool {
    matches!(function.body, FunctionBody::Aggregate(_) | FunctionBody::OfRowsInOrder(_))
}

impl Binder<'_> {
    /// `MIN`, `MAX`, `MIN_BY` and `MAX_BY` of texts that may be times choose by the time, and `COUNT_DISTINCT` counts times.
    pub(super) fn applied_aggregate(
        &self,
        function: &'static SqlFunction,
        mut arguments: Vec<Expression>,
        span: Span,
    ) -> Checked<Expression> {
        self.postgres_aggregated(function, &mut arguments)?;
        if let ("MIN_BY" | "MAX_BY", [_, key]) | ("COUNT_DISTINCT", [key]) = (function.name, &mut arguments[..]) {
            *key = key.clone().sortable(self.rules.times);
        }
        if let ("MIN" | "MAX", [only]) = (function.name, &arguments[..])
            && let key = only.clone().sortable(self.rules.times)
            && key != *only
        {
            return self.built_in(&format!("{}_BY", function.name), vec![only.clone(), key], span);
        }
        self.applied(function, arguments, span)
    }

    /// Returns the aggregate that shows a key of `GROUP BY` as the first row of its group has it.
    pub(crate) fn first_spelling(&self, key: Expression) -> Checked<Expression> {
        let span = key.span;
        self.built_in("EARLIEST_BY_OFFSET", vec![key], span)
    }

    /// Guards an aggregate by the count of its values. The state of a sum cannot tell whether all rows of a table have left it.
    pub(super) fn null_if_empty(&self, call: Expression) -> Expression {
        let name = call.site().map_or("", |site| site.function.name);
        let least = VALUES_MIN.iter().find(|(own, _)| *own == name && !self.rules.has_ksqldb_nulls);
        let (Some((_, least)), Ok(count)) =
            (least, self.built_in("COUNT", call.operands.iter().take(1).cloned().collect(), call.span))
        else {
            return call;
        };
        let operands = vec![count, constant(Value::Int32(*least), call.span)];
        let operator = Operator::Comparison(Comparison::GreaterOrEqual);
        let test = Expression { operator, operands, of: SqlType::Boolean, span: call.span };
        call.only_if(test)
    }

    /// Binds a call with `DISTINCT`, `ORDER BY` or `FILTER`.
    pub(super) fn aggregate(&mut self, name: &Identifier, clauses: &CallClauses, term: &Term) -> Checked<Expression> {
        let mut function = self.function(name)?;
        if !matches!(function.body, FunctionBody::Aggregate(_)) {
            return Err(term.span.error(format!("{name} is no aggregate, so it has no DISTINCT, ORDER BY or FILTER")));
        }
        let (terms, filter) = term.operands.split_at(term.operands.len() - usize::from(clauses.has_filter));
        let (terms, keys) = terms.split_at(terms.len() - clauses.order.len());
        let counts_members = clauses.is_distinct && function.name == "COUNT";
        let mut arguments = match terms {
            [row] if counts_members && row.form == TermForm::Row => vec![self.counted_row(row)?],
            _ => self.arguments(function, terms)?,
        };
        if counts_members {
            function = SqlFunction::built_in("COUNT_DISTINCT");
        } else if clauses.is_distinct || !keys.is_empty() {
            self.finite_only(term.span, "DISTINCT or ORDER BY in this aggregate", "use COUNT_DISTINCT or COLLECT_SET")?;
        }
        if arguments.is_empty() && function.name == "COUNT" {
            arguments.push(constant(Value::Boolean(true), term.span));
        }
        let mut call = self.applied_aggregate(function, arguments, term.span)?;
        for key in keys {
            let key = self.bind(key)?;
            call.operands.push(key.sortable(self.rules.times));
        }
        if let Operator::Call(site) = &mut call.operator
            && let Some(site) = Arc::get_mut(site)
        {
            site.modifiers.is_distinct = clauses.is_distinct && !counts_members;
            site.modifiers.order.clone_from(&clauses.order);
        }
        let call = filter.iter().try_fold(call, |call, condition| self.filtered(call, condition))?;
        Ok(self.null_if_empty(call))
    }

    fn counted_row(&mut self, row: &Term) -> Checked<Expression> {
        let times = self.rules.times;
        let values = row.operands.iter().map(|value| self.bind(value).map(|value| value.sortable(times)));
        let operands = values.collect::<Checked<Vec<_>>>()?;
        let fields = operands.iter().zip(1..).map(|(value, number)| (format!("F{number}"), value.of.clone()));
        Ok(Expression { operator: Operator::Struct, of: SqlType::Struct(fields.collect()), operands, span: row.span })
    }

    fn filtered(&mut self, mut call: Expression, condition: &Term) -> Checked<Expression> {
        if let Some(site) = call.site().filter(|site| WITH_NULLS.contains(&site.function.name) || site.counts_nulls()) {
            return Err(condition
                .span
                .error(format!("FILTER with {} is not supported; use WHERE", site.function.name)));
        }
        let test = self.condition(condition)?;
        call.operands = call.operands.into_iter().map(|argument| argument.only_if(test.clone())).collect();
        Ok(call)
    }

    pub(super) fn over(&mut self, clause: &OverClause, term: &Term) -> Checked<Expression> {
        self.finite_only(term.span, "OVER", "use WINDOW with GROUP BY, or LATEST_BY_OFFSET")?;
        let mut bound = match &term.operands[0].form {
            TermForm::Call(name) if matches!(SqlFunction::named(name)?.body, FunctionBody::OfRowsInOrder(_)) => {
                let function = SqlFunction::named(name)?;
                let arguments = self.arguments(function, &term.operands[0].operands)?;
                self.applied(function, arguments, term.span)?
            }
            TermForm::Call(name) | TermForm::Aggregate(name, _)
                if matches!(SqlFunction::named(name)?.body, FunctionBody::Aggregate(_)) =>
            {
                self.bind(&term.operands[0])?
            }
            _ => return Err(term.span.error("only an aggregate or a function such as ROW_NUMBER has OVER")),
        };
        if bound.site().is_some_and(|site| site.marks_subtotals()) {
            return Err(term.span.error("GROUPING has no OVER; it takes keys of GROUP BY"));
        }
        if bound
            .find(&|part| {
                part.site().is_some_and(|site| site.modifiers.is_distinct || !site.modifiers.order.is_empty())
            })
            .is_some()
        {
            return Err(term.span.unsupported("DISTINCT or ORDER BY in an aggregate with OVER"));
        }
        let (clause, terms) = clause.completed(&term.operands[1..], self.windows)?;
        let mut keys = Vec::new();
        for key in &terms {
            let key = self.bind(key)?;
            keys.push(key.sortable(self.rules.times));
        }
        bound.replace(&mut |part| {
            let operator =
                Operator::Over(part.site().filter(|site| takes_rows(site.function))?.clone(), clause.clone().into());
            Some(Expression {
                operator,
                operands: [&keys[..], &part.operands].concat(),
                of: part.of.clone(),
                span: term.span,
            })
        });
        Ok(bound)
    }
}
