//! Maps Kerberos principals to user names (`sasl.kerberos.principal.to.local.rules`).

use ottla_auth::kerberos::Principal;
use ottla_java::pattern::{Pattern, Replacement, Search, SyntaxError};

/// A user name must not have the separators of a principal.
const SEPARATORS: [char; 2] = ['/', '@'];

/// The rules of a listener. The first one that matches applies.
pub(super) struct Rules {
    default_realm: String,
    rules: Vec<Rule>,
}

enum Rule {
    /// The first part of every principal of the default realm.
    Default,
    Custom(Box<Custom>),
}

/// `RULE:[parts:format](filter)s/from/to/g/L`.
struct Custom {
    /// The rule is for principals with so many parts.
    parts: usize,
    /// Has `$0` for the realm, and `$1` and `$2` for the parts.
    format: String,
    filter: Option<Pattern>,
    substitution: Option<Substitution>,
    case: fn(&str) -> String,
}

struct Substitution {
    search: Search,
    replacement: Replacement,
    is_repeated: bool,
}

impl Rules {
    /// Reads rules with commas between them. As in Kafka, a rule cannot contain a comma.
    pub(super) fn parse(text: &str, default_realm: &str) -> Result<Rules, String> {
        let rules = text.split(',').map(str::trim).filter(|rule| !rule.is_empty()).map(|rule| match rule {
            "DEFAULT" => Ok(Rule::Default),
            _ => Custom::parse(rule)
                .map(Box::new)
                .map(Rule::Custom)
                .map_err(|reason| format!("Invalid rule: `{rule}`: {reason}")),
        });
        Ok(Rules { default_realm: default_realm.to_owned(), rules: rules.collect::<Result<_, _>>()? })
    }

    /// Returns the user name of a principal, or why it has none.
    pub(super) fn user(&self, principal: &Principal) -> Result<String, String> {
        let values: Vec<&str> = [&principal.realm].into_iter().chain(&principal.parts).map(String::as_str).collect();
        if principal.parts.len() > 2 || values.iter().any(|value| value.contains(SEPARATORS)) {
            return Err(format!("the principal {principal} does not have the form name@REALM or name/instance@REALM"));
        }
        for rule in &self.rules {
            let user = match rule {
                Rule::Default => principal.parts.first().filter(|_| principal.realm == self.default_realm).cloned(),
                Rule::Custom(rule) => {
                    rule.apply(&values).map_err(|reason| format!("a rule fails for {principal}: {reason}"))?
                }
            };
            match user {
                Some(user) if user.contains(SEPARATORS) => {
                    return Err(format!(
                        "a rule maps {principal} to {user:?}, but a user name must have neither / nor @"
                    ));
                }
                Some(user) => return Ok(user),
                None => {}
            }
        }
        Err(format!("No rules apply to {principal}: add one to sasl.kerberos.principal.to.local.rules"))
    }
}

impl Custom {
    fn parse(text: &str) -> Result<Custom, String> {
        let form = || "expected DEFAULT or RULE:[n:format](pattern)s/from/to/g/L".to_owned();
        let syntax = |error: SyntaxError| error.to_string();
        let (head, rest) = text.strip_prefix("RULE:[").and_then(|rest| rest.split_once(']')).ok_or_else(form)?;
        let (parts, format) = head.split_once(':').ok_or_else(form)?;
        let parts = parts.parse().ok().filter(|_| !parts.starts_with('+')).ok_or_else(form)?;
        let filter = rest.strip_prefix('(').and_then(|rest| rest.split_once(')'));
        let mut rest = filter.map_or(rest, |(_, rest)| rest);
        let mut substitution = None;
        if let Some(arguments) = rest.strip_prefix("s/") {
            let (from, after) = arguments.split_once('/').ok_or_else(form)?;
            let (to, after) = after.split_once('/').ok_or_else(form)?;
            let search = Search::new(from).map_err(syntax)?;
            let replacement = Replacement::new(&search, to).map_err(syntax)?;
            substitution = Some(Substitution { search, replacement, is_repeated: after.starts_with('g') });
            rest = after.strip_prefix('g').unwrap_or(after);
        }
        let case = match rest.strip_prefix('/').unwrap_or(rest) {
            "" => str::to_owned,
            "L" => str::to_lowercase,
            "U" => str::to_uppercase,
            _ => return Err(form()),
        };
        let filter = filter.map(|(pattern, _)| Pattern::new(pattern)).transpose().map_err(syntax)?;
        Ok(Custom { parts, format: format.to_owned(), filter, substitution, case })
    }

    /// Returns the user for a realm and the parts of a principal; None if the rule does not match.
    fn apply(&self, values: &[&str]) -> Result<Option<String>, Box<dyn std::error::Error>> {
        if values.len() - 1 != self.parts {
            return Ok(None);
        }
        let text =
            self.formatted(values).ok_or_else(|| format!("{} refers to a part that does not exist", self.format))?;
        if let Some(filter) = &self.filter
            && !filter.matches(&text)?
        {
            return Ok(None);
        }
        let user = match &self.substitution {
            Some(Substitution { search, replacement, is_repeated: true }) => search.replace_all(&text, replacement)?,
            Some(Substitution { search, replacement, is_repeated: false }) => {
                search.replace_first(&text, replacement)?
            }
            None => text,
        };
        Ok(Some((self.case)(&user)))
    }

    fn formatted(&self, values: &[&str]) -> Option<String> {
        let mut pieces = self.format.split('$');
        let mut text = pieces.next()?.to_owned();
        for piece in pieces {
            let (digits, rest) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
            text.push_str(values.get(digits.parse::<usize>().ok()?)?);
            text.push_str(rest);
        }
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::Rules;
    use ottla_auth::kerberos::Principal;

    #[test]
    fn names_are_those_that_kafka_makes() {
        for line in include_str!("kafka.txt").lines().filter(|line| !line.starts_with('#')) {
            let [rules, principal, expected] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
            let user = Rules::parse(rules, "EXAMPLE.COM").map(|rules| rules.user(&Principal::parse(principal)));
            let outcome = user.map_or("(invalid)".to_owned(), |user| user.unwrap_or("(refused)".to_owned()));
            assert_eq!(outcome, expected, "{line}");
        }
    }

    #[test]
    fn part_with_a_separator_cannot_pass_for_another_principal() {
        let rules = Rules::parse("RULE:[1:$1]s/[@].*//,DEFAULT", "EXAMPLE.COM").unwrap();
        for principal in [r"admin\@other@EXAMPLE.COM", r"admin\/host@EXAMPLE.COM"] {
            assert!(rules.user(&Principal::parse(principal)).unwrap_err().contains("does not have the form"));
        }
    }
}
