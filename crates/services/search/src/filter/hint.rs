//! Explains why a filter that looks like an expression is searched as plain text.

use super::parse::{begins_as_expression, parse};
use super::tokens::is_in_word;

/// What follows the first name in the expressions of CEL, SQL, jq and JSONPath.
const OPERATORS: [&str; 12] =
    ["==", "!=", ">", "<", " = ", " in [", " in (", " IN (", " like '", " LIKE '", "='", "('"];

/// Returns None for an expression, and for a text that does not look like one.
pub(crate) fn hint(typed: &str) -> Option<String> {
    let why = parse(typed).err()?;
    let start = "This filter is not a valid expression, so it is searched as plain text";
    if begins_as_expression(typed) {
        return Some(format!("{start}: {why}."));
    }
    let condition = typed.trim_start_matches(['$', '.']);
    let end = condition.find(|letter| !is_in_word(letter) && letter != '.').filter(|end| *end > 0)?;
    let rest = &condition[end..];
    OPERATORS.iter().find(|sign| rest.starts_with(**sign) || rest.trim_start().starts_with(**sign))?;
    let proposal = format!("value.{condition}").replace(" = ", " == ");
    Some(match parse(&proposal) {
        Ok(_) => format!("{start}. To compare a field, write {proposal}"),
        Err(_) => format!("{start}. An expression looks like this: value.status == 'paid' && value.amount > 900"),
    })
}
