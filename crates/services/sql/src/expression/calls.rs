//! Binds the calls of functions.

use super::binder::{Binder, cast, constant, expect};
use super::coercions::{as_timestamp, text_literal, type_literals};
use super::cut_times::cut_whole_literals;
use super::spellings::interval;
use super::{Expression, Operator};
use crate::error::{Checked, Span, SqlError};
use crate::functions::{CallSite, FunctionBody, LambdaUse, Parameter, Resolution, SqlFunction, field_places};
use crate::syntax::tree::{Comparison, Identifier, Term, TermForm};
use crate::syntax::{read_interval, unit_ms};
use crate::types::{SqlType, TimeRules, as_double};
use ottla_connector::Value;
use std::sync::Arc;

/// The functions that only a `SELECT` that ends has, each with what to do in other queries.
const FINITE_FUNCTIONS: [(&str, &str); 2] = [
    ("STDDEV_SAMP", "ksqlDB returns the variance under this name, and STDDEV_SAMPLE returns the standard deviation"),
    ("GROUPING", "such a query has no ROLLUP"),
];

impl Binder<'_> {
    pub(super) fn function(&self, name: &Identifier) -> Checked<&'static SqlFunction> {
        if let Some((own, remedy)) = FINITE_FUNCTIONS.iter().find(|(own, _)| own.eq_ignore_ascii_case(&name.typed)) {
            self.finite_only(name.span, own, remedy)?;
        }
        SqlFunction::named(name)
    }

    pub(super) fn call(&mut self, name: &Identifier, terms: &[Term], span: Span) -> Checked<Expression> {
        let function = self.function(name)?;
        match function.body {
            FunctionBody::Lambdas(usage) => self.with_lambdas(function, usage, terms, span),
            FunctionBody::ByZone => self.zone_conversion(function, terms, span),
            FunctionBody::OfRowsInOrder(_) => Err(span.error(format!("{name} needs OVER (…)"))),
            FunctionBody::Aggregate(_) => {
                let arguments = self.arguments(function, terms)?;
                Ok(self.null_if_empty(self.applied_aggregate(function, arguments, span)?))
            }
            FunctionBody::Strict(_) | FunctionBody::Lenient(_) | FunctionBody::Rows(_) => match self.rules.now {
                Some(now) if terms.is_empty() && ["NOW", "UNIX_TIMESTAMP", "UNIX_DATE"].contains(&function.name) => {
                    let now = Expression::leaf(now.clone(), SqlType::Timestamp, span);
                    match function.name {
                        "NOW" => Ok(now),
                        "UNIX_DATE" => self.applied(function, vec![now.cast_to(&SqlType::Date)], span),
                        _ => self.applied(function, vec![now], span),
                    }
                }
                _ if name.name() == "TO_JSON" && terms.len() == 1 => {
                    let value = self.bind(&terms[0])?;
                    self.json_or_null(value)
                }
                _ => {
                    let mut arguments = self.arguments(function, terms)?;
                    if function.name == "AGE" && arguments.len() == 1 {
                        let today = Identifier { typed: "CURRENT_DATE".to_owned(), ..name.clone() };
                        arguments.splice(..0, self.present_time(&today).transpose()?);
                    }
                    let call = self.applied(function, arguments, span)?;
                    Ok(if function.name == "DATE_PART" {
                        self.exact_part(self.with_interval_days(call)?)
                    } else {
                        call
                    })
                }
            },
        }
    }

    /// Makes a part of a time a decimal if its unit allows that. Milliseconds have places only where they have a fraction.
    fn exact_part(&self, call: Expression) -> Expression {
        let places = text_literal(&call.operands[0]).and_then(field_places);
        let Some(places) = places else { return call };
        let of = &call.operands[1].of;
        let whole = call.clone().cast_to(&SqlType::decimal(19, 0));
        if places == 0 || self.rules.reads_only_ms() || !of.has_micros() && of.is_temporal() {
            return whole;
        }
        let exact = call.cast_to(&SqlType::decimal(19, places));
        let (operator, span) = (Operator::Comparison(Comparison::Equal), exact.span);
        let is_whole =
            Expression { operator, operands: vec![whole.clone(), exact.clone()], of: SqlType::Boolean, span };
        Expression { operator: Operator::Case, of: exact.of.clone(), operands: vec![is_whole, whole, exact], span }
    }

    /// The type of the time decides the direction, and the result has the other type.
    fn zone_conversion(&mut self, function: &'static SqlFunction, terms: &[Term], span: Span) -> Checked<Expression> {
        let mut arguments = self.arguments(function, terms)?;
        let is_local = arguments.last().is_some_and(|time| time.of == SqlType::LocalTimestamp);
        // A declared column may hold the times of a zone, which the first conversion has taken for instants.
        if let (Some(time), Some(Term { form: TermForm::Call(inner), .. })) = (arguments.last(), terms.last())
            && inner.name() == function.name
            && time.operands.first().is_some_and(|column| column.of.is_timestamp() && !column.of.counts_micros())
        {
            return Err(time.span.error(
                "this is a time on the clocks of a zone already; cast it to timestamp or timestamptz before another AT TIME ZONE",
            ));
        }
        arguments.reverse();
        match arguments.len() {
            2 => self.built_in(if is_local { "FROM_TIME_ZONE" } else { "AT_TIME_ZONE" }, arguments, span),
            _ => Err(misfit(function, span, "these arguments")),
        }
    }

    /// Binds the arguments. If they do not fit as they are, texts and `ROWTIME` are read as timestamps where the function takes those,
    /// and a bare `CONCAT` takes any value as a text.
    pub(super) fn arguments(&mut self, function: &SqlFunction, terms: &[Term]) -> Checked<Vec<Expression>> {
        let mut arguments = Vec::new();
        for term in terms {
            let is_unit = arguments.is_empty() && function.takes_unit();
            arguments.push(if is_unit { unit(term)? } else { self.bind(term)? });
        }
        if function.resolve(&Vec::from_iter(arguments.iter().map(|it| it.of.clone()))).is_none() {
            for (at, (term, argument)) in terms.iter().zip(&mut arguments).enumerate() {
                if function.takes(at, "TIMESTAMP") {
                    as_timestamp(term, argument)?;
                } else if let Some(literal) =
                    text_literal(argument).and_then(read_interval).filter(|_| function.takes(at, "INTERVAL"))
                {
                    *argument = interval(literal, argument.span);
                } else if function.name.starts_with("JSON") && at == 0 && argument.of.is_nested() {
                    *argument = self.json_or_null(argument.clone())?;
                } else if self.rules.is_transient && function.name.starts_with("CONCAT") && !argument.of.is_text() {
                    *argument = argument.clone().cast_to(&cast(argument, SqlType::String)?);
                }
            }
        }
        if function.name == "JSON_BUILD_OBJECT" { self.json_members(arguments) } else { Ok(arguments) }
    }

    /// Returns the call of a built-in function for which the statement has another spelling.
    pub(super) fn built_in(&self, name: &str, arguments: Vec<Expression>, span: Span) -> Checked<Expression> {
        self.applied(SqlFunction::built_in(name), arguments, span)
    }

    pub(super) fn applied(
        &self,
        function: &'static SqlFunction,
        mut arguments: Vec<Expression>,
        span: Span,
    ) -> Checked<Expression> {
        type_literals(&mut Vec::from_iter(&mut arguments));
        cut_whole_literals(&mut Vec::from_iter(&mut arguments));
        let mut types: Vec<SqlType> = arguments.iter().map(|argument| argument.of.clone()).collect();
        if self.rules.has_wide_sums && function.name == "SUM" && types == [SqlType::Integer] {
            types = vec![SqlType::BigInt];
        }
        let Resolution { parameters, result } = function.resolve(&types).ok_or_else(|| {
            if function.resolve(&Vec::from_iter(types.iter().map(without_months))).is_some() {
                return span.error(format!(
                    "{} with months is not supported, because they have no fixed length; ::interval makes each month 30 days",
                    function.name
                ));
            }
            let given: Vec<String> = types.iter().map(SqlType::to_string).collect();
            misfit(function, span, &format!("({})", given.join(", ")))
        })?;
        for (at, argument) in arguments.iter().enumerate() {
            if let Operator::Constant(Value::String(text)) = &argument.operator {
                function.check_literal(at, text).map_err(|why| argument.span.error(why))?;
            }
        }
        let is_finer =
            function.name == "TO_TIMESTAMP" && self.rules.times != TimeRules::Coarse && may_have_micros(&arguments);
        let result = if is_finer { SqlType::Instant } else { self.rules.computed_as(result) };
        self.note_call(function.name, &arguments);
        let mut operands = Vec::new();
        let mut literals = Vec::new();
        for (argument, parameter) in arguments.into_iter().zip(parameters) {
            match (parameter, &argument.operator) {
                (Parameter::Value(of), _) => operands.push(argument.cast_to(&of)),
                (Parameter::Literal(of), Operator::Constant(value)) if of != SqlType::Double && is_option(value) => {
                    literals.push(value.clone())
                }
                (Parameter::Literal(SqlType::Double), Operator::Constant(value)) => {
                    let fraction = as_double(value).filter(|fraction| (0.0..=1.0).contains(fraction));
                    literals.push(Value::Float64(
                        fraction.ok_or_else(|| argument.span.error("the fraction must be from 0 to 1"))?,
                    ));
                }
                (Parameter::Literal(of), _) => {
                    return Err(argument
                        .span
                        .error(format!("this argument must be a literal {of}, and not 0 or less")));
                }
            }
        }
        let mut site =
            CallSite::new(function, operands.iter().map(|it| it.of.clone()).collect(), result.clone(), literals);
        site.modifiers.is_unbounded = self.rules.finite.is_some();
        Ok(Expression { operator: Operator::Call(Arc::new(site)), operands, of: result, span })
    }

    fn with_lambdas(
        &mut self,
        function: &SqlFunction,
        usage: LambdaUse,
        terms: &[Term],
        span: Span,
    ) -> Checked<Expression> {
        let wrong = || misfit(function, span, "these arguments");
        let (collection, rest) = terms.split_first().ok_or_else(wrong)?;
        let collection = self.bind(collection)?;
        let parts = match collection.of.clone() {
            SqlType::Array(items) => vec![*items],
            SqlType::Map(keys, values) => vec![*keys, *values],
            _ => return Err(wrong()),
        };
        let (of, others) = match (usage, rest, &parts[..]) {
            (LambdaUse::Filter, [test], _) => {
                let test = expect(self.lambda(test, &parts)?, &SqlType::Boolean, "the lambda")?;
                (collection.of.clone(), vec![test])
            }
            (LambdaUse::Transform, [item], [_]) => {
                let item = self.lambda(item, &parts)?;
                (SqlType::array(item.of.clone()), vec![item])
            }
            (LambdaUse::Transform, [key, value], [_, _]) => {
                let [key, value] = [self.lambda(key, &parts)?, self.lambda(value, &parts)?];
                (SqlType::map(key.of.clone(), value.of.clone()), vec![key, value])
            }
            (LambdaUse::Reduce, [first, step], _) => {
                let first = self.bind(first)?;
                let step = self.lambda(step, &[std::slice::from_ref(&first.of), &parts].concat())?;
                let step = expect(step, &first.of, "the lambda, like the first state,")?;
                (first.of.clone(), vec![first, step])
            }
            _ => return Err(wrong()),
        };
        let operands = [collection].into_iter().chain(others).collect();
        Ok(Expression { operator: Operator::Lambdas(usage), operands, of, span })
    }

    /// Returns the body of a lambda whose parameters have these types.
    fn lambda(&mut self, term: &Term, types: &[SqlType]) -> Checked<Expression> {
        let names = if let TermForm::Lambda(names) = &term.form { &names[..] } else { &[] };
        if names.len() != types.len() {
            let example = ["x", "(a, b)", "(a, b, c)"][types.len() - 1];
            return Err(term.span.error(format!("this argument must be a lambda of the form {example} => …")));
        }
        self.parameters.extend(names.iter().map(Identifier::name).zip(types.iter().cloned()));
        let body = self.bind(&term.operands[0]);
        self.parameters.truncate(self.parameters.len() - types.len());
        let body = body?;
        match body.find(&|part| part.is_aggregate() || part.makes_rows() || part.is_over()) {
            Some(part) => Err(part.span.unsupported("this function within a lambda")),
            None => Ok(body),
        }
    }
}

/// Returns whether the arguments of `TO_TIMESTAMP` can have a fraction of a ms. Otherwise its result keeps the type that formats
/// write as ms.
fn may_have_micros(arguments: &[Expression]) -> bool {
    match arguments {
        [_, pattern] => text_literal(pattern).is_none_or(|pattern| pattern.to_uppercase().contains("US")),
        seconds => seconds.iter().any(|it| it.of.declarable().digits().is_none_or(|(_, scale)| scale > 3)),
    }
}

fn without_months(of: &SqlType) -> SqlType {
    if *of == SqlType::CalendarInterval { SqlType::Interval } else { of.clone() }
}

fn is_option(literal: &Value) -> bool {
    matches!(literal, Value::Boolean(_) | Value::String(_) | Value::Int32(1..))
}

fn unit(term: &Term) -> Checked<Expression> {
    let ms = if let TermForm::Column(word) = &term.form { unit_ms(&word.typed) } else { None };
    let wrong = || term.span.error("the unit is MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS, without quotes");
    Ok(constant(Value::Int64(ms.ok_or_else(wrong)?), term.span))
}

fn misfit(function: &SqlFunction, span: Span, given: &str) -> SqlError {
    let usages: Vec<String> = function.usages().collect();
    span.error(format!("{} with {given} is not supported; there is {}", function.name, usages.join(" and ")))
}
