//! Reads an expression by recursive descent, with a limit on its depth.

use super::expression::{Comparison, Expression, Function, Property};
use super::tokens::{Token, is_in_word, split};
use ottla_client::data::Part;
use ottla_java::re2::TextPattern;
use std::iter::Peekable;
use std::vec::IntoIter;

const DEPTH_MAX: usize = 32;
/// The time of a match grows with the size of the compiled pattern.
const PATTERN_BYTES_MAX: usize = 256 << 10;

const PROPERTIES: [(&str, Property); 8] = [
    ("key", Property::Decoded(Part::Key)),
    ("value", Property::Decoded(Part::Value)),
    ("keyAsText", Property::Text(Part::Key)),
    ("valueAsText", Property::Text(Part::Value)),
    ("headers", Property::Headers),
    ("partition", Property::Partition),
    ("offset", Property::Offset),
    ("timestampMs", Property::Timestamp),
];

const COMPARISONS: [(&str, Comparison); 7] = [
    ("==", Comparison::Equal),
    ("!=", Comparison::Unequal),
    ("<", Comparison::Less),
    ("<=", Comparison::LessOrEqual),
    (">", Comparison::Greater),
    (">=", Comparison::GreaterOrEqual),
    ("in", Comparison::In),
];

/// Each function with the number of its arguments, the receiver included.
const FUNCTIONS: [(&str, Function, usize); 8] = [
    ("contains", Function::Contains, 2),
    ("startsWith", Function::StartsWith, 2),
    ("endsWith", Function::EndsWith, 2),
    ("size", Function::Size, 1),
    ("lowerAscii", Function::LowerAscii, 1),
    ("int", Function::Int, 1),
    ("double", Function::Double, 1),
    ("string", Function::String, 1),
];

type Parsed = Result<Expression, String>;

struct Parser<'t> {
    tokens: Peekable<IntoIter<Token<'t>>>,
    variables: Vec<&'t str>,
    depth: usize,
}

/// Returns the expression, or what is wrong with it.
pub(super) fn parse(typed: &str) -> Parsed {
    let mut parser = Parser { tokens: split(typed)?.into_iter().peekable(), variables: Vec::new(), depth: 0 };
    let expression = parser.any()?;
    parser.tokens.next().map_or(Ok(expression), |more| Err(format!("&& or || is missing before {}", more.text)))
}

/// Returns true if the text begins with a name of the language and a sign, so that it was meant as an expression.
pub(super) fn begins_as_expression(typed: &str) -> bool {
    let text = typed.trim_start_matches(['!', '(', ' ']);
    let (word, rest) = text.split_at(text.find(|letter| !is_in_word(letter)).unwrap_or(text.len()));
    let is_property = word == "record" || PROPERTIES.iter().any(|(name, _)| *name == word);
    let is_function = word == "has" || FUNCTIONS.iter().any(|(name, ..)| *name == word);
    is_property && rest.trim_start().starts_with(['.', '[', '=', '!', '<', '>']) || is_function && rest.starts_with('(')
}

impl<'t> Parser<'t> {
    fn any(&mut self) -> Parsed {
        self.joined("||", Expression::Any, |parser| parser.joined("&&", Expression::All, Parser::comparison))
    }

    fn joined(&mut self, sign: &str, join: fn(Vec<Expression>) -> Expression, part: fn(&mut Self) -> Parsed) -> Parsed {
        let mut parts = vec![part(self)?];
        while self.skip(sign) {
            parts.push(part(self)?);
        }
        Ok(if parts.len() == 1 { parts.remove(0) } else { join(parts) })
    }

    fn comparison(&mut self) -> Parsed {
        let left = self.operand()?;
        match COMPARISONS.iter().find(|(sign, _)| self.skip(sign)) {
            Some((_, comparison)) => Ok(Expression::Compare(*comparison, left.into(), self.operand()?.into())),
            None => Ok(left),
        }
    }

    /// Every recursion of the parser passes here, and every step of a path counts as a level.
    fn operand(&mut self) -> Parsed {
        let outer = self.depth;
        self.descend()?;
        let mut operand = if self.skip("!") { Expression::Not(self.operand()?.into()) } else { self.primary()? };
        loop {
            operand = if self.skip(".") {
                self.member(operand)?
            } else if self.skip("[") {
                Expression::Member(operand.into(), self.closed_by("]")?.into())
            } else {
                self.depth = outer;
                return Ok(operand);
            };
            self.descend()?;
        }
    }

    fn primary(&mut self) -> Parsed {
        let token = self.tokens.next().ok_or("it ends too early")?;
        if let Some(literal) = token.literal {
            return Ok(Expression::Literal(literal));
        }
        if let Some(at) = self.variables.iter().rposition(|name| *name == token.text) {
            return Ok(Expression::Variable(at));
        }
        match token.text {
            "(" => self.closed_by(")"),
            "[" => self.list("]").map(Expression::List),
            "record" if self.skip(".") => property(self.word()?),
            "has" if self.skip("(") => Ok(Expression::Has(self.closed_by(")")?.into())),
            name if self.skip("(") => call(name, self.list(")")?),
            name => property(name),
        }
    }

    fn member(&mut self, outer: Expression) -> Parsed {
        let name = self.word()?;
        if !self.skip("(") {
            return Ok(Expression::Member(outer.into(), Expression::Literal(name.into()).into()));
        }
        if !matches!(name, "exists" | "all") {
            return call(name, std::iter::once(outer).chain(self.list(")")?).collect());
        }
        let variable = self.word()?;
        self.expect(",")?;
        self.variables.push(variable);
        let condition = self.closed_by(")")?;
        self.variables.pop();
        Ok(match name {
            "all" => Expression::Not(Expression::Exists(outer.into(), Expression::Not(condition.into()).into()).into()),
            _ => Expression::Exists(outer.into(), condition.into()),
        })
    }

    fn list(&mut self, end: &str) -> Result<Vec<Expression>, String> {
        let mut items = Vec::new();
        while !self.skip(end) {
            items.push(self.any()?);
            if !self.skip(",") {
                return self.expect(end).map(|()| items);
            }
        }
        Ok(items)
    }

    fn closed_by(&mut self, end: &str) -> Parsed {
        let inner = self.any()?;
        self.expect(end).map(|()| inner)
    }

    fn word(&mut self) -> Result<&'t str, String> {
        let word = self.tokens.next_if(|token| token.text.starts_with(is_in_word));
        word.map(|token| token.text).ok_or_else(|| "a name is missing".to_owned())
    }

    fn expect(&mut self, sign: &str) -> Result<(), String> {
        if self.skip(sign) { Ok(()) } else { Err(format!("a {sign} is missing")) }
    }

    fn skip(&mut self, text: &str) -> bool {
        self.tokens.next_if(|token| token.text == text).is_some()
    }

    fn descend(&mut self) -> Result<(), String> {
        self.depth += 1;
        if self.depth > DEPTH_MAX { Err(format!("it has more than {DEPTH_MAX} levels")) } else { Ok(()) }
    }
}

fn property(name: &str) -> Parsed {
    let found = PROPERTIES.iter().find(|(own, _)| *own == name).map(|(_, property)| Expression::Record(*property));
    found
        .ok_or_else(|| format!("{name} is unknown; a text needs quotes, and a field begins with key, value or headers"))
}

fn call(name: &str, mut arguments: Vec<Expression>) -> Parsed {
    if name == "matches" {
        let pattern = arguments.get(1).and_then(Expression::text).filter(|_| arguments.len() == 2);
        let pattern = TextPattern::anywhere(pattern.ok_or("matches takes one pattern in quotes")?, PATTERN_BYTES_MAX)
            .map_err(|error| format!("its pattern is no regular expression ({error})"))?;
        return Ok(Expression::Matches(arguments.remove(0).into(), pattern));
    }
    match FUNCTIONS.iter().find(|(own, ..)| *own == name) {
        Some((_, function, count)) if *count == arguments.len() => Ok(Expression::Call(*function, arguments)),
        Some(_) => Err(format!("{name} has the wrong number of arguments")),
        None => Err(format!("there is no function {name}")),
    }
}
