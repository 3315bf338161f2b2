//! Maps client certificates to principal names (`ssl.principal.mapping.rules`).

use ottla_java::pattern::{Pattern, Replacement, Search, SyntaxError};

/// Rules that map a certificate's subject to a short name. The first matching rule applies.
#[derive(Debug)]
pub(super) struct NameRules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    /// The subject as it is.
    Default,
    Replace {
        pattern: Pattern,
        search: Search,
        replacement: Replacement,
        case: Case,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Case {
    Kept,
    Lower,
    Upper,
}

impl NameRules {
    /// Reads `RULE:pattern/replacement/[LU],…,DEFAULT`.
    ///
    /// # Errors
    /// The rule that cannot be read.
    pub(super) fn parse(text: &str) -> Result<NameRules, String> {
        let mut rules = Vec::new();
        let is_gap = |char: char| char == ',' || char.is_whitespace();
        let mut rest = text.trim_start_matches(is_gap);
        while !rest.is_empty() {
            let (rule, after) = match rest.strip_prefix("RULE:") {
                Some(rule) => replace(rule)?,
                None => {
                    let (rule, after) = rest.split_once(',').unwrap_or((rest, ""));
                    if rule.trim() != "DEFAULT" {
                        return Err(format!("Invalid rule: `{}`", rule.trim()));
                    }
                    (Rule::Default, after)
                }
            };
            rules.push(rule);
            rest = after.trim_start_matches(is_gap);
        }
        Ok(NameRules(rules))
    }

    /// Returns the name of a client whose certificate has this subject.
    ///
    /// # Errors
    /// No rule fits.
    pub(super) fn name(&self, subject: &str) -> Result<String, String> {
        for rule in &self.0 {
            match rule {
                Rule::Default => return Ok(subject.to_owned()),
                Rule::Replace { pattern, search, replacement, case } => {
                    if !pattern.matches(subject).map_err(|error| error.to_string())? {
                        continue;
                    }
                    let name = search.replace_all(subject, replacement).map_err(|error| error.to_string())?;
                    return Ok(match case {
                        Case::Kept => name,
                        Case::Lower => name.to_lowercase(),
                        Case::Upper => name.to_uppercase(),
                    });
                }
            }
        }
        Err(format!("No rules apply to {subject:?}: add one, or DEFAULT, to ssl.principal.mapping.rules"))
    }
}

/// Parses `pattern/replacement/[LU]`. Returns the rule and the text after the following comma.
fn replace(text: &str) -> Result<(Rule, &str), String> {
    let invalid = || format!("Invalid rule: `RULE:{text}`");
    let (pattern, rest) = until_slash(text).ok_or_else(invalid)?;
    let (replacement, rest) = until_slash(rest).ok_or_else(invalid)?;
    let (case, rest) = rest.split_once(',').unwrap_or((rest, ""));
    let case = match case.trim() {
        "" => Case::Kept,
        "L" => Case::Lower,
        "U" => Case::Upper,
        _ => return Err(invalid()),
    };
    let explained = |reason: SyntaxError| format!("{}: {reason}", invalid());
    let search = Search::new(pattern).map_err(explained)?;
    // A misspelt name of a group is refused, because it would give all clients the same principal.
    let replacement = Replacement::keeping_unknown_numbers(&search, replacement).map_err(explained)?;
    Ok((Rule::Replace { pattern: Pattern::new(pattern).map_err(explained)?, search, replacement, case }, rest))
}

/// Splits at the first slash without a backslash before it.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    for (at, char) in text.char_indices() {
        match char {
            '/' if !is_escaped => return Some((&text[..at], &text[at + 1..])),
            _ => is_escaped = char == '\\' && !is_escaped,
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::NameRules;

    fn name(rules: &str, subject: &str) -> Result<String, String> {
        NameRules::parse(rules)?.name(subject)
    }

    #[test]
    fn first_rule_that_fits_makes_the_name() {
        let rules = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L, DEFAULT";
        let names = [
            ("CN=kafka1,OU=ServiceUsers,O=Unknown", "kafka1"),
            ("CN=Ann,OU=Shop,O=Acme", "ann@shop"),
            ("CN=x", "CN=x"),
        ];
        for (subject, expected) in names {
            assert_eq!(name(rules, subject).as_deref(), Ok(expected));
        }
        assert!(name("RULE:^CN=a$/a/", "CN=b").is_err());
        assert_eq!(name("DEFAULT", "CN=b").as_deref(), Ok("CN=b"));
        assert_eq!(name("RULE:^CN=(.*)$/$1x/U", "CN=b").as_deref(), Ok("BX"));
        assert_eq!(name(r"RULE:^CN=([\w\-.]+),\s*O=\d$/$1/", "CN=b-c.d,O=7").as_deref(), Ok("b-c.d"));
    }

    #[test]
    fn names_are_those_that_kafka_makes() {
        for line in include_str!("names/kafka.txt").lines().filter(|line| !line.starts_with('#')) {
            let [rules, subject, expected] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
            assert_eq!(name(rules, subject).as_deref(), Ok(expected), "{rules}");
        }
    }

    #[test]
    fn wrong_rules_are_refused() {
        for rules in
            ["default", "RULE:a/b", "RULE:(/b/", "RULE:a/b/X", "DEFAULT/L", "RULE:(?U).*/b/", "RULE:(.*)/${b}/"]
        {
            assert!(name(rules, "CN=a").is_err(), "{rules}");
        }
    }
}
