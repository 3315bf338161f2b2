//! Binds the calls of functions.

use super::binder::{Binder, constant, expect};
use super::{Expression, Operator};
use crate::error::{Checked, SqlError};
use crate::functions::{CallSite, FunctionBody, LambdaUse, Parameter, Resolution, SqlFunction};
use crate::syntax::tree::{Identifier, Term, TermForm};
use crate::syntax::unit_ms;
use crate::types::SqlType;
use ottla_connector::Value;
use std::sync::Arc;

impl Binder<'_> {
    pub(super) fn call(&mut self, name: &Identifier, term: &Term) -> Checked<Expression> {
        let function = SqlFunction::named(name)?;
        if let FunctionBody::Lambdas(usage) = function.body {
            return self.with_lambdas(function, usage, term);
        }
        let mut arguments = Vec::new();
        for argument in &term.operands {
            let is_unit = arguments.is_empty() && function.takes_unit();
            arguments.push(if is_unit { unit(argument)? } else { self.bind(argument)? });
        }
        let mut types: Vec<SqlType> = arguments.iter().map(|argument| argument.of.clone()).collect();
        if self.is_transient && function.name == "SUM" && types == [SqlType::Integer] {
            types = vec![SqlType::BigInt];
        }
        let Resolution { parameters, result } = function.resolve(&types).ok_or_else(|| {
            let given: Vec<String> = types.iter().map(SqlType::to_string).collect();
            misfit(function, term, &format!("({})", given.join(", ")))
        })?;
        for (at, argument) in arguments.iter().enumerate() {
            if let Operator::Constant(Value::String(text)) = &argument.operator {
                function.check_literal(at, text).map_err(|why| argument.span.error(why))?;
            }
        }
        let mut operands = Vec::new();
        let mut literals = Vec::new();
        for (argument, parameter) in arguments.into_iter().zip(parameters) {
            match (parameter, &argument.operator) {
                (Parameter::Value(of), _) => operands.push(argument.cast_to(&of)),
                (Parameter::Literal(_), Operator::Constant(value)) if is_option(value) => literals.push(value.clone()),
                (Parameter::Literal(of), _) => {
                    return Err(argument
                        .span
                        .error(format!("this argument must be a literal {of}, and not 0 or less")));
                }
            }
        }
        let site = CallSite::new(function, operands.iter().map(|it| it.of.clone()).collect(), result.clone(), literals);
        Ok(Expression { operator: Operator::Call(Arc::new(site)), operands, of: result, span: term.span })
    }

    fn with_lambdas(&mut self, function: &SqlFunction, usage: LambdaUse, term: &Term) -> Checked<Expression> {
        let wrong = || misfit(function, term, "these arguments");
        let (collection, rest) = term.operands.split_first().ok_or_else(wrong)?;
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
        Ok(Expression { operator: Operator::Lambdas(usage), operands, of, span: term.span })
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
        match body.find(&|part| part.is_aggregate() || part.makes_rows()) {
            Some(part) => Err(part.span.unsupported("this function within a lambda")),
            None => Ok(body),
        }
    }
}

fn is_option(literal: &Value) -> bool {
    matches!(literal, Value::Boolean(_) | Value::Int32(1..))
}

fn unit(term: &Term) -> Checked<Expression> {
    let ms = if let TermForm::Column(word) = &term.form { unit_ms(&word.typed) } else { None };
    let wrong = || term.span.error("the unit is MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS, without quotes");
    Ok(constant(Value::Int64(ms.ok_or_else(wrong)?), term.span))
}

fn misfit(function: &SqlFunction, term: &Term, given: &str) -> SqlError {
    let usages: Vec<String> = function.usages().collect();
    term.span.error(format!("{} with {given} is not supported; there is {}", function.name, usages.join(" and ")))
}
