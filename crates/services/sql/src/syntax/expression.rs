//! The grammar of expressions, from the weakest operator to the strongest.

use super::calls::call_of;
use super::parser::SqlParser;
use super::tokens::TokenKind;
use super::tree::{Arithmetic, Comparison, Identifier, Term, TermForm, TypeSyntax};
use crate::error::{Checked, Span};
use ottla_connector::Value;
use ottla_connector::data::Decimal;

/// The most levels of an expression. Each operator of a chain such as `a + b + c` adds one.
const HEIGHT_MAX: usize = 150;

/// The most characters of a number.
const DIGITS_MAX: usize = 100;

const COMPARISONS: [(&str, Comparison); 7] = [
    ("=", Comparison::Equal),
    ("<>", Comparison::NotEqual),
    ("!=", Comparison::NotEqual),
    ("<", Comparison::Less),
    ("<=", Comparison::LessOrEqual),
    (">", Comparison::Greater),
    (">=", Comparison::GreaterOrEqual),
];
/// The operators of regular expressions: whether each is negated, and whether it ignores the case.
const MATCHES: [(&str, (bool, bool)); 4] =
    [("~", (false, false)), ("~*", (false, true)), ("!~", (true, false)), ("!~*", (true, true))];
/// PostgreSQL's signs for `LIKE` and `ILIKE`, with the same two properties.
const LIKES: [(&str, (bool, bool)); 4] =
    [("~~", (false, false)), ("~~*", (false, true)), ("!~~", (true, false)), ("!~~*", (true, true))];
const SUMS: [(&str, Arithmetic); 2] = [("+", Arithmetic::Add), ("-", Arithmetic::Subtract)];
const PRODUCTS: [(&str, Arithmetic); 3] =
    [("*", Arithmetic::Multiply), ("/", Arithmetic::Divide), ("%", Arithmetic::Remainder)];

const UNITS: [(&str, i64); 5] =
    [("MILLISECOND", 1), ("SECOND", 1000), ("MINUTE", 60_000), ("HOUR", 3_600_000), ("DAY", 86_400_000)];

/// Returns the length of a unit of time, such as `HOUR` or `hours`.
pub(crate) fn unit_ms(word: &str) -> Option<i64> {
    let singular = word.strip_suffix(['s', 'S']).unwrap_or(word);
    UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(singular)).map(|(_, ms)| *ms)
}

type TermParser<'a> = fn(&mut SqlParser<'a>) -> Checked<Term>;

impl<'a> SqlParser<'a> {
    pub(super) fn term(&mut self) -> Checked<Term> {
        self.nested(|parser| parser.joined("OR", TermForm::Or, |it| it.joined("AND", TermForm::And, Self::negation)))
    }

    /// Returns a term that reaches from `start` to the last token.
    pub(super) fn made(&self, form: TermForm, operands: Vec<Term>, start: Span) -> Checked<Term> {
        let height = 1 + operands.iter().map(|operand| operand.height).max().unwrap_or(0);
        if height > HEIGHT_MAX {
            return Err(self.span().error(format!("the expression has more than {HEIGHT_MAX} levels of operators")));
        }
        Ok(Term { form, operands, span: self.since(start), height })
    }

    /// Parses operands with one word between them. However many they are, they have one level.
    fn joined(&mut self, word: &str, form: TermForm, operand: TermParser<'a>) -> Checked<Term> {
        let start = self.span();
        let mut operands = vec![operand(self)?];
        while self.takes(word) {
            operands.push(operand(self)?);
        }
        if operands.len() == 1 { Ok(operands.remove(0)) } else { self.made(form, operands, start) }
    }

    fn negation(&mut self) -> Checked<Term> {
        let start = self.span();
        if !self.takes("NOT") {
            return self.predicate();
        }
        let operand = self.nested(Self::negation)?;
        self.made(TermForm::Not, vec![operand], start)
    }

    fn predicate(&mut self) -> Checked<Term> {
        let start = self.span();
        let mut operands = vec![self.concatenation()?];
        let is_test = self.takes("IS");
        let has_not = is_test || ["NOT BETWEEN", "NOT IN", "NOT LIKE", "NOT ILIKE"].iter().any(|it| self.sees(it));
        let mut is_negated = has_not && self.takes("NOT");
        let form = if is_test {
            self.test(&mut operands)?
        } else if let Some((form, is_opposite)) = self.pattern_match(&mut operands, start)? {
            is_negated = is_opposite;
            form
        } else if let Some(is_opposite) = self.choice(&[("= ANY (", false), ("<> ALL (", true), ("!= ALL (", true)]) {
            is_negated = is_opposite;
            self.equals_any(&mut operands)?
        } else if let Some(form) = self.relation(&mut operands)? {
            form
        } else {
            return Ok(operands.remove(0));
        };
        let test = self.made_test(form, operands, start)?;
        if is_negated { self.made(TermForm::Not, vec![test], start) } else { Ok(test) }
    }

    /// Parses what follows `IS` or `IS NOT`.
    fn test(&mut self, operands: &mut Vec<Term>) -> Checked<TermForm> {
        let start = operands[0].span;
        if let Some(truth) = self.choice(&[("TRUE", true), ("FALSE", false)]) {
            operands.push(self.made(TermForm::Literal(Value::Boolean(truth)), Vec::new(), start)?);
            *operands = vec![self.made(TermForm::IsDistinct, std::mem::take(operands), start)?];
            return Ok(TermForm::Not);
        }
        if self.takes("NULL") {
            return Ok(TermForm::IsNull);
        }
        self.require("DISTINCT FROM").map_err(|_| self.expected("NULL, TRUE, FALSE or DISTINCT FROM"))?;
        operands.push(self.concatenation()?);
        Ok(TermForm::IsDistinct)
    }

    /// Parses the query or the array behind `= ANY (`.
    fn equals_any(&mut self, operands: &mut Vec<Term>) -> Checked<TermForm> {
        if self.sees_query() {
            return Ok(TermForm::InQuery(self.subquery()?, Comparison::Equal));
        }
        operands.push(self.term()?);
        self.require(")").map(|()| call_of("EQUALS_ANY", operands[0].span))
    }

    /// Parses a comparison, `BETWEEN`, `IN` or `LIKE`, if one follows the first operand.
    fn relation(&mut self, operands: &mut Vec<Term>) -> Checked<Option<TermForm>> {
        Ok(Some(if let Some(comparison) = self.choice(&COMPARISONS) {
            self.compared(comparison, operands)?
        } else if self.takes("BETWEEN") {
            operands.push(self.concatenation()?);
            self.require("AND")?;
            operands.push(self.concatenation()?);
            TermForm::Between
        } else if self.takes("IN") {
            self.require("(")?;
            if self.sees_query() {
                return Ok(Some(TermForm::InQuery(self.subquery()?, Comparison::Equal)));
            }
            operands.extend(self.list(Self::term)?);
            self.require(")").map(|()| TermForm::In)?
        } else if self.sees("LIKE") || self.sees("ILIKE") && !self.sees("ILIKE FROM") && !self.sees("ILIKE ,") {
            let ignores_case = self.sees("ILIKE");
            self.advance();
            self.like(operands, ignores_case)?
        } else {
            return Ok(None);
        }))
    }

    /// Parses what follows the sign of a comparison. It holds for `ALL` rows of a query unless its opposite holds for any.
    fn compared(&mut self, comparison: Comparison, operands: &mut Vec<Term>) -> Checked<TermForm> {
        use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
        let Some(is_all) = self.choice(&[("ANY (", false), ("SOME (", false), ("ALL (", true)]) else {
            operands.push(self.concatenation()?);
            return Ok(TermForm::Comparison(comparison));
        };
        if !is_all {
            return Ok(TermForm::InQuery(self.subquery()?, comparison));
        }
        let opposite = match comparison {
            Equal => NotEqual,
            NotEqual => Equal,
            Less => GreaterOrEqual,
            LessOrEqual => Greater,
            Greater => LessOrEqual,
            GreaterOrEqual => Less,
        };
        let (start, any) = (operands[0].span, TermForm::InQuery(self.subquery()?, opposite));
        *operands = vec![self.made(any, std::mem::take(operands), start)?];
        Ok(TermForm::Not)
    }

    /// Parses a sign that matches a pattern, and the pattern. Returns also whether the sign is negated.
    fn pattern_match(&mut self, operands: &mut Vec<Term>, start: Span) -> Checked<Option<(TermForm, bool)>> {
        if let Some((is_negated, ignores_case)) = self.choice(&LIKES) {
            return Ok(Some((self.like(operands, ignores_case)?, is_negated)));
        }
        let Some((is_negated, ignores_case)) = self.choice(&MATCHES) else { return Ok(None) };
        operands.push(self.concatenation()?);
        let flags = Value::String(if ignores_case { "i" } else { "" }.into());
        operands.push(self.made(TermForm::Literal(flags), vec![], start)?);
        Ok(Some((call_of("REGEXP_LIKE", start), is_negated)))
    }

    fn like(&mut self, operands: &mut Vec<Term>, ignores_case: bool) -> Checked<TermForm> {
        operands.push(self.concatenation()?);
        if ignores_case {
            let lower = |text: Term| self.made(call_of("LCASE", text.span), vec![text.clone()], text.span);
            *operands = operands.drain(..).map(lower).collect::<Checked<_>>()?;
        }
        operands.extend(self.takes("ESCAPE").then(|| self.primary()).transpose()?);
        Ok(TermForm::Like)
    }

    pub(super) fn concatenation(&mut self) -> Checked<Term> {
        self.joined("||", TermForm::Concatenation, |it| it.chain(&SUMS, |it| it.chain(&PRODUCTS, Self::power)))
    }

    fn power(&mut self) -> Checked<Term> {
        let start = self.span();
        let mut base = self.signed()?;
        while self.takes("^") {
            let exponent = self.signed()?;
            base = self.made(call_of("POWER", start), vec![base, exponent], start)?;
        }
        Ok(base)
    }

    fn chain(&mut self, operators: &[(&str, Arithmetic)], operand: TermParser<'a>) -> Checked<Term> {
        let start = self.span();
        let mut left = operand(self)?;
        while let Some(operator) = self.choice(operators) {
            let right = operand(self)?;
            left = self.made(TermForm::Arithmetic(operator), vec![left, right], start)?;
        }
        Ok(left)
    }

    fn signed(&mut self) -> Checked<Term> {
        let start = self.span();
        if self.takes("+") {
            return self.nested(Self::signed);
        }
        if !self.takes("-") {
            return self.accessed();
        }
        // PostgreSQL casts a number before it negates it.
        let is_cast_first = self.postgres.is_some() && *self.peek(1) == TokenKind::Symbol("::");
        if let (TokenKind::Number(digits), false) = (self.peek(0).clone(), is_cast_first) {
            let number = self.number(&format!("-{digits}"), start)?;
            return self.postfixes(number, start);
        }
        let operand = self.nested(Self::signed)?;
        self.made(TermForm::Negate, vec![operand], start)
    }

    /// Parses a primary with the subscripts and fields behind it. A star behind it belongs to the list of `SELECT`.
    fn accessed(&mut self) -> Checked<Term> {
        let start = self.span();
        let term = self.primary()?;
        self.postfixes(term, start)
    }

    fn postfixes(&mut self, mut term: Term, start: Span) -> Checked<Term> {
        loop {
            let has_member = matches!(self.peek(1), TokenKind::Text(_) | TokenKind::Number(_));
            let mut operands = vec![term];
            let form = if self.takes("[") {
                operands.push(self.term()?);
                self.require("]").map(|()| TermForm::Subscript)?
            } else if self.takes("::") {
                TermForm::RoundingCast(self.type_syntax()?)
            } else if self.takes("AT TIME ZONE") {
                operands.insert(0, self.primary()?);
                call_of("TIMEZONE", start)
            } else if has_member && let Some(is_text) = self.choice(&[("->", false), ("->>", true)]) {
                operands.push(self.primary()?);
                TermForm::Member(is_text)
            } else if !self.sees("-> *") && self.takes("->") {
                TermForm::Field(self.identifier()?)
            } else if self.takes(".") {
                TermForm::Dotted(self.identifier()?)
            } else {
                return Ok(operands.remove(0));
            };
            term = self.made(form, operands, start)?;
        }
    }

    pub(super) fn primary(&mut self) -> Checked<Term> {
        let start = self.span();
        if let TokenKind::Number(digits) = *self.peek(0) {
            return self.number(digits, start);
        }
        if self.takes("(") {
            if self.sees_query() {
                let select = self.subquery()?;
                return self.made(TermForm::Scalar(select), Vec::new(), start);
            }
            let mut values = self.list(Self::term)?;
            self.require(")")?;
            return if values.len() == 1 { Ok(values.remove(0)) } else { self.made(TermForm::Row, values, start) };
        }
        if let Some(term) = self.postgres_primary()? {
            return Ok(term);
        } else if self.sees("$") {
            return self.parameter_term();
        }
        let (form, operands) = self.literal()?.map_or_else(|| self.compound(), |it| Ok((it, Vec::new())))?;
        self.made(form, operands, start)
    }

    /// A null becomes a call, because a comparison with the literal `NULL` is refused as a mistake.
    fn parameter_term(&mut self) -> Checked<Term> {
        let start = self.span();
        let value = self.parameter()?.ok_or_else(|| self.expected("an expression"))?;
        let is_null = value == Value::Null;
        let literal = self.made(TermForm::Literal(value), Vec::new(), start)?;
        if is_null { self.made(call_of("AS_VALUE", start), vec![literal], start) } else { Ok(literal) }
    }

    fn literal(&mut self) -> Checked<Option<TermForm>> {
        if matches!(self.peek(0), TokenKind::Text(_)) {
            return Ok(Some(TermForm::Literal(Value::String(self.text()?))));
        }
        let truth = self.choice(&[("NULL", None), ("TRUE", Some(true)), ("FALSE", Some(false))]);
        Ok(truth.map(|truth| TermForm::Literal(truth.map_or(Value::Null, Value::Boolean))))
    }

    fn number(&mut self, text: &str, start: Span) -> Checked<Term> {
        let value = if text.contains(['e', 'E']) && self.postgres.is_some() {
            let exact = text.parse::<Decimal>().ok().filter(|it| it.scale().unsigned_abs() as usize <= DIGITS_MAX);
            exact.and_then(|it| it.with_scale(it.scale().max(0))).map(Value::from)
        } else if text.contains(['e', 'E']) {
            text.parse().ok().filter(|number: &f64| number.is_finite()).map(Value::Float64)
        } else {
            let whole = text.parse().map(Value::Int32).or_else(|_| text.parse().map(Value::Int64)).ok();
            whole.or_else(|| text.parse::<Decimal>().ok().map(Value::from))
        };
        self.advance();
        let too_large = || self.since(start).error("the number is too large");
        self.made(TermForm::Literal(value.filter(|_| text.len() <= DIGITS_MAX).ok_or_else(too_large)?), vec![], start)
    }

    fn compound(&mut self) -> Checked<(TermForm, Vec<Term>)> {
        if self.takes("CASE") {
            return self.case();
        }
        if self.takes("CAST (") {
            let operand = self.term()?;
            self.require("AS")?;
            let of = self.type_syntax()?;
            return self.require(")").map(|()| (TermForm::Cast(of), vec![operand]));
        }
        if self.takes("ARRAY [") {
            return Ok((TermForm::Array, self.list_until("]", Self::term)?));
        }
        if self.takes("MAP (") {
            let entries = self.list_until(")", |it| Ok([it.term()?, it.assigned()?]))?;
            return Ok((TermForm::Map, entries.into_iter().flatten().collect()));
        }
        if self.takes("STRUCT (") {
            let fields = self.list_until(")", |it| Ok((it.identifier()?, it.assigned()?)))?;
            let (names, values) = fields.into_iter().unzip();
            return Ok((TermForm::Struct(names), values));
        }
        if self.takes("EXISTS (") {
            return Ok((TermForm::Exists(self.subquery()?), Vec::new()));
        }
        let is_call = *self.peek(1) == TokenKind::Symbol("(") && !self.sees("SELECT");
        if self.sees_reserved() && !is_call {
            return Err(self.expected("an expression"));
        }
        let name = self.identifier().map_err(|_| self.expected("an expression"))?;
        self.behind_name(name)
    }

    fn behind_name(&mut self, name: Identifier) -> Checked<(TermForm, Vec<Term>)> {
        let is_followed_by_text = matches!(self.peek(0), TokenKind::Text(_));
        if is_followed_by_text && matches!(name.name().as_str(), "DATE" | "TIME" | "TIMESTAMP" | "TIMESTAMPTZ") {
            return Ok((TermForm::Cast(TypeSyntax::Named(name, Vec::new())), vec![self.primary()?]));
        }
        if name.name() == "INTERVAL" && (is_followed_by_text || matches!(self.peek(0), TokenKind::Number(_))) {
            return Ok((self.interval()?, Vec::new()));
        }
        if self.takes("(") {
            return self.call(name);
        }
        Ok((TermForm::Column(name), Vec::new()))
    }

    fn assigned(&mut self) -> Checked<Term> {
        self.require(":=")?;
        self.term()
    }

    fn case(&mut self) -> Checked<(TermForm, Vec<Term>)> {
        let mut operands = Vec::from_iter((!self.sees("WHEN")).then(|| self.term()).transpose()?);
        let form = if operands.is_empty() { TermForm::Case } else { TermForm::CaseOf };
        self.require("WHEN")?;
        loop {
            operands.push(self.term()?);
            self.require("THEN")?;
            operands.push(self.term()?);
            if !self.takes("WHEN") {
                break;
            }
        }
        let null = self.made(TermForm::Literal(Value::Null), Vec::new(), self.since(operands[0].span))?;
        operands.push(if self.takes("ELSE") { self.term()? } else { null });
        self.require("END").map(|()| (form, operands))
    }

    /// Parses an expression, or a lambda such as `x => x + 1` or `(k, v) => v`.
    pub(super) fn argument(&mut self) -> Checked<Term> {
        let start = self.span();
        let is_symbol = |ahead: usize, symbol| *self.peek(ahead) == TokenKind::Symbol(symbol);
        let is_lambda_end = |ahead| is_symbol(ahead, ")") && is_symbol(ahead + 1, "=>");
        let parameters = if is_symbol(1, "=>") {
            vec![self.identifier()?]
        } else if is_symbol(0, "(") && (2..).step_by(2).find(|ahead| !is_symbol(*ahead, ",")).is_some_and(is_lambda_end)
        {
            self.advance();
            self.list_until(")", Self::identifier)?
        } else {
            return self.term();
        };
        self.require("=>")?;
        let body = self.term()?;
        self.made(TermForm::Lambda(parameters), vec![body], start)
    }
}
