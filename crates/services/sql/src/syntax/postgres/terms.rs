//! PostgreSQL's names, parameters and variables within a statement.

use super::context::PgParameter;
use crate::error::{Checked, Span};
use crate::syntax::parser::SqlParser;
use crate::syntax::tokens::{SqlToken, TokenKind};
use crate::syntax::tree::{Dialect, Identifier, Select, Term, TermForm, TypeSyntax};
use ottla_connector::Value;

/// The words that stand for a variable.
const VARIABLE_WORDS: [(&str, &str); 8] = [
    ("current_user", "session_authorization"),
    ("session_user", "session_authorization"),
    ("current_role", "session_authorization"),
    ("user", "session_authorization"),
    ("current_catalog", "database"),
    ("current_database ( )", "database"),
    ("current_schema ( )", "search_path"),
    ("current_schema", "search_path"),
];

/// The beginnings of the statements that this dialect lacks, each with what to do instead.
const REFUSED: [(&str, &str); 10] = [
    ("INSERT", "write records with a Kafka client, or with ottla sql"),
    ("UPDATE", "write records with a Kafka client"),
    ("DELETE", "write records with a Kafka client"),
    ("COPY", "use SELECT, and psql's option --csv"),
    ("DECLARE", "use SELECT, and the fetch size of your driver"),
    ("PREPARE", "use the parameters of your driver"),
    ("CREATE OR REPLACE STREAM", "use ottla sql"),
    ("CREATE OR REPLACE TABLE", "use ottla sql"),
    ("CREATE STREAM", "use ottla sql"),
    ("CREATE TABLE", "use CREATE MATERIALIZED VIEW, or ottla sql"),
];

/// Without quotes, a name has small letters, and still finds a name in capitals. So quotes around small letters change nothing.
pub(in crate::syntax) fn folded_name(name: Identifier) -> Identifier {
    let is_quoted = name.is_quoted && name.typed.chars().any(char::is_uppercase);
    Identifier { typed: if is_quoted { name.typed } else { name.typed.to_ascii_lowercase() }, is_quoted, ..name }
}

/// Returns the call of a function for which the statement has another spelling.
pub(crate) fn named_call(function: &str, operand: &Term) -> Term {
    let form = crate::syntax::calls::call_of(function, operand.span);
    Term { form, operands: vec![operand.clone()], span: operand.span, height: operand.height + 1 }
}

/// Returns the number of a parameter, which is a call of `$1` with its value, or without one if its type is not known yet.
pub(crate) fn parameter_number(term: &Term) -> Option<usize> {
    if let TermForm::Call(name) = &term.form { name.typed.strip_prefix('$')?.parse().ok() } else { None }
}

/// Returns whether a term is a parameter that is null, or a cast of one. All parameters are null while a statement is described.
pub(crate) fn is_null_parameter(term: &Term) -> bool {
    match (&term.form, &term.operands[..]) {
        (TermForm::Cast(_) | TermForm::RoundingCast(_), [inner]) => is_null_parameter(inner),
        _ => parameter_number(term).is_some() && literal_text(term).is_none(),
    }
}

/// Returns the text or the digits of a literal or a parameter, also within a cast to a text.
pub(crate) fn literal_text(term: &Term) -> Option<String> {
    match (&term.form, &term.operands[..]) {
        (TermForm::Literal(value), _) => {
            value.as_str().map(str::to_owned).or(value.as_i64().map(|number| number.to_string()))
        }
        (TermForm::Call(_), [cast]) if parameter_number(term).is_some() => {
            literal_text(cast.operands.first().unwrap_or(cast))
        }
        (
            TermForm::Cast(TypeSyntax::Named(to, numbers)) | TermForm::RoundingCast(TypeSyntax::Named(to, numbers)),
            [inner],
        ) if numbers.is_empty() && ["text", "varchar"].contains(&&*to.typed) => literal_text(inner),
        _ => None,
    }
}

/// Removes `public.`, `pg_catalog.` and the collation C, which are implied, and turns `OPERATOR(~)` into `~`.
/// Text after `E` becomes plain text if it escapes only backslashes. Any other escape is left for the parser to refuse.
pub(in crate::syntax) fn without_schemas(tokens: Vec<SqlToken<'_>>) -> Vec<SqlToken<'_>> {
    let is_any = |token: &SqlToken<'_>, names: &[&str]| match &token.kind {
        TokenKind::Word(word) => names.iter().any(|name| name.eq_ignore_ascii_case(word)),
        TokenKind::QuotedName(name) => names.contains(&name.as_str()),
        TokenKind::Symbol(symbol) => names.contains(symbol),
        TokenKind::Text(_) | TokenKind::Number(_) | TokenKind::End => false,
    };
    let mut kept: Vec<SqlToken<'_>> = Vec::new();
    for token in tokens {
        kept.push(token);
        match &kept[..] {
            [
                ..,
                SqlToken { kind: TokenKind::Word("E" | "e"), span: mark },
                SqlToken { kind: TokenKind::Text(text), span },
            ] if mark.end == span.start && !text.replace(r"\\", "").contains('\\') => {
                let (kind, span) =
                    (TokenKind::Text(text.replace(r"\\", r"\")), Span { start: mark.start, end: span.end });
                kept.truncate(kept.len() - 2);
                kept.push(SqlToken { kind, span });
            }
            // The name of a topic may have such a part too.
            [.., before, _, _] if is_any(before, &[".", "-"]) => {}
            [.., schema, dot] if is_any(schema, &["public", "pg_catalog"]) && is_any(dot, &["."]) => {
                kept.truncate(kept.len() - 2)
            }
            [.., word, name] if is_any(word, &["collate"]) && is_any(name, &["default", "C"]) => {
                kept.truncate(kept.len() - 2)
            }
            [.., word, open, sign, close]
                if is_any(word, &["operator"])
                    && is_any(open, &["("])
                    && is_any(close, &[")"])
                    && matches!(sign.kind, TokenKind::Symbol(_)) =>
            {
                let sign = sign.clone();
                kept.truncate(kept.len() - 4);
                kept.push(sign);
            }
            _ => {}
        }
    }
    kept
}

impl SqlParser<'_> {
    pub(in crate::syntax) fn refuse_postgres_statement(&self) -> Checked<()> {
        match REFUSED.iter().find(|(words, _)| self.postgres.is_some() && self.sees(words)) {
            Some((words, remedy)) => Err(self
                .span()
                .unsupported(format!("In the dialect postgresql, {words}"))
                .with_sentence(&format!("Instead, {remedy}."))),
            None => Ok(()),
        }
    }

    pub(in crate::syntax) fn refuse_in_postgres(&self, is_present: bool, feature: &str) -> Checked<()> {
        if is_present && self.postgres.is_some() {
            Err(self.span().unsupported(format!("In the dialect postgresql, {feature}")))
        } else {
            Ok(())
        }
    }

    pub(in crate::syntax) fn with_dialect(&self, select: Select) -> Checked<Select> {
        self.refuse_in_postgres(select.emit.is_some(), "EMIT")?;
        Ok(Select { dialect: if self.postgres.is_some() { Dialect::Postgres } else { Dialect::Ottla }, ..select })
    }

    /// Parses a parameter or a variable, if one comes next.
    pub(in crate::syntax) fn postgres_primary(&mut self) -> Checked<Option<Term>> {
        let start = self.span();
        if self.postgres.is_none() {
            return Ok(None);
        }
        if let Some((words, variable)) = VARIABLE_WORDS.iter().find(|(words, _)| self.takes(words)) {
            let name = Identifier { typed: words.trim_end_matches(" ( )").to_owned(), is_quoted: false, span: start };
            let (form, operands) = self.variable_call(name, variable)?;
            return self.made(form, operands, start).map(Some);
        }
        let Some((number, PgParameter { text, type_name, is_array })) = self.postgres_parameter()? else {
            return Ok(None);
        };
        let span = self.since(start);
        let name = |typed: String| Identifier { typed, is_quoted: false, span };
        let literal = (text.is_some() || type_name.is_some())
            .then(|| Term::literal(text.map_or(Value::Null, Value::String), span));
        let mut value = Vec::from_iter(literal);
        if let Some(of) = type_name.map(|of| TypeSyntax::Named(name(of.to_owned()), Vec::new())) {
            value = vec![self.made(
                TermForm::Cast(if is_array { TypeSyntax::Array(of.into()) } else { of }),
                value,
                start,
            )?];
        }
        self.made(TermForm::Call(name(format!("${number}"))), value, start).map(Some)
    }

    /// Returns the call of a function whose only argument is the value of a variable.
    pub(in crate::syntax) fn variable_call(&self, name: Identifier, variable: &str) -> Checked<(TermForm, Vec<Term>)> {
        let value = self.postgres.and_then(|context| context.variables.get(&variable.to_ascii_lowercase()));
        let value = value.ok_or_else(|| name.span.unsupported(format!("the variable {variable}")))?;
        let literal = Term::literal(Value::String(value.clone()), name.span);
        Ok((TermForm::Call(name), vec![literal]))
    }

    fn postgres_parameter(&mut self) -> Checked<Option<(u32, PgParameter)>> {
        let start = self.span();
        if !matches!(self.peek(1), TokenKind::Number(_)) || !self.takes("$") {
            return Ok(None);
        }
        let number = self.whole_number()?;
        let given =
            self.postgres.zip((number as usize).checked_sub(1)).and_then(|(context, at)| context.parameters.get(at));
        let missing = || self.since(start).error(format!("the parameter ${number} has no value"));
        Ok(Some((number, given.ok_or_else(missing)?.clone())))
    }

    /// Takes the parameter of `LIMIT` or `OFFSET`, if one comes next. As in PostgreSQL, null sets no bound.
    pub(in crate::syntax) fn row_count_parameter(&mut self) -> Checked<Option<Value>> {
        if self.postgres.is_none() {
            return self.parameter();
        }
        let unbounded = if self.follows("OFFSET") { 0 } else { i64::MAX };
        let count = |text: String| text.trim().parse().map_or(Value::Null, Value::Int64);
        Ok(self.postgres_parameter()?.map(|(_, parameter)| parameter.text.map_or(Value::Int64(unbounded), count)))
    }
}
