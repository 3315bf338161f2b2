//! Decides which groups a caller has. Brokers and HTTP servers both decide here.
//!
//! Unknown groups are an error and never an empty list, because a caller without groups escapes their denials.

use serde_json::{Map, Value};

type Claims = Map<String, Value>;

/// The place of the groups among the claims of a token or of UserInfo.
#[derive(Debug)]
pub struct GroupClaim {
    steps: Vec<PathStep>,
    /// Separates several groups in one text.
    delimiter: Option<String>,
}

#[derive(PartialEq, Debug)]
enum PathStep {
    /// `.name` or `['name']`.
    Name(String),
    /// `[*]` or `.*`.
    Each,
    /// `..`, which applies the next step at any depth.
    AnyDepth,
}

/// Why the groups of a caller are unknown.
#[derive(PartialEq, Debug, thiserror::Error)]
pub enum UnknownGroups {
    /// The provider states that it has omitted the groups. Entra ID omits more than 200.
    #[error(
        "The identity provider has omitted the groups, because they are too many. Let it send only the groups that \
         are assigned to the application, or use application roles."
    )]
    Omitted,
    /// The claim has something other than names.
    #[error("The claim for groups has objects instead of names. Set a path that leads to the names.")]
    NotNames,
}

/// The rest of a path from where it cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("is not supported at {0:?}: a path to groups has names, ['quoted names'], [*] and ..")]
pub struct UnsupportedPath(String);

impl GroupClaim {
    /// Parses a name, names with dots between them, or a JsonPath such as `$['a'].b[*]`. A name may itself have dots, as
    /// a URL has.
    ///
    /// # Errors
    /// The path has a filter or an index, or is incomplete.
    pub fn parse(path: &str) -> Result<GroupClaim, UnsupportedPath> {
        let path = path.trim();
        let mut rest = path.strip_prefix('$').filter(|rest| rest.starts_with(['.', '['])).unwrap_or(path);
        let mut steps = Vec::new();
        while !rest.is_empty() || steps.last().is_none_or(|last| *last == PathStep::AnyDepth) {
            let (step, behind) = first_step(rest).ok_or_else(|| UnsupportedPath(rest.to_owned()))?;
            steps.push(step);
            rest = behind;
        }
        Ok(GroupClaim { steps, delimiter: None })
    }

    /// Splits a claim that is one text at `delimiter`, and trims all names, as Strimzi does.
    #[must_use]
    pub fn delimited_by(self, delimiter: &str) -> GroupClaim {
        GroupClaim { delimiter: Some(delimiter.to_owned()), ..self }
    }

    /// Returns whether the claims have the groups or state their omission, so that no other source is needed.
    pub fn is_settled_by(&self, claims: &Claims) -> bool {
        self.find(claims).is_some() || self.is_omitted(claims)
    }

    /// Returns the groups in the first source that has the claim. `sources` must have all that the provider states about
    /// the caller, because a caller without the claim has no groups.
    ///
    /// # Errors
    /// The caller has groups, and their names are unknown.
    pub fn groups(&self, sources: &[&Claims]) -> Result<Vec<String>, UnknownGroups> {
        match sources.iter().find_map(|claims| self.find(claims)) {
            Some(values) => self.names(&values),
            None if sources.iter().any(|claims| self.is_omitted(claims)) => Err(UnknownGroups::Omitted),
            None => Ok(Vec::new()),
        }
    }

    fn find(&self, claims: &Claims) -> Option<Vec<Value>> {
        let mut claims = claims.clone();
        // A path with `..` or `*` must not take the mark of an omission for a group.
        claims.remove("_claim_names");
        select(&Value::Object(claims), &self.steps)
    }

    fn names(&self, values: &[Value]) -> Result<Vec<String>, UnknownGroups> {
        let mut names = Vec::new();
        match (values, &self.delimiter) {
            ([Value::String(text)], Some(delimiter)) if !self.steps.contains(&PathStep::Each) => {
                names.extend(text.split(delimiter).map(str::to_owned));
            }
            _ => collect_names(values, &mut names)?,
        }
        if self.delimiter.is_some() {
            names = names.iter().map(|name| name.trim().to_owned()).collect();
        }
        names.retain(|name| !name.is_empty());
        Ok(names)
    }

    /// Returns whether the claims name another source for the claim (OpenID Connect Core, 5.6.2), or have one of the two
    /// other marks of Entra ID.
    fn is_omitted(&self, claims: &Claims) -> bool {
        let first = self.steps.iter().position(|step| matches!(step, PathStep::Name(_))).unwrap_or(0);
        leading_names(&self.steps[first..]).iter().any(|name| {
            let is_elsewhere = claims.get("_claim_names").is_some_and(|names| names.get(name).is_some());
            let has_mark =
                claims.get("hasgroups").is_some_and(|has| *has != false) || claims.contains_key("groups:src1");
            is_elsewhere || (name == "groups" && has_mark)
        })
    }
}

fn collect_names(values: &[Value], names: &mut Vec<String>) -> Result<(), UnknownGroups> {
    for value in values {
        match value {
            Value::String(name) => names.push(name.clone()),
            Value::Number(_) | Value::Bool(_) => names.push(value.to_string()),
            Value::Array(items) => collect_names(items, names)?,
            Value::Object(_) => return Err(UnknownGroups::NotNames),
            Value::Null => {}
        }
    }
    Ok(())
}

/// Returns the first step of a path, and the rest.
fn first_step(path: &str) -> Option<(PathStep, &str)> {
    if let Some(rest) = path.strip_prefix("..") {
        return Some((PathStep::AnyDepth, rest));
    }
    let path = path.strip_prefix('.').unwrap_or(path);
    let Some(inner) = path.strip_prefix('[').map(str::trim_start) else {
        let (name, rest) = path.split_at(path.find(['.', '[']).unwrap_or(path.len()));
        let step = if name == "*" { PathStep::Each } else { PathStep::Name(name.to_owned()) };
        return (!name.is_empty()).then_some((step, rest));
    };
    let (step, rest) = match inner.chars().next()? {
        '*' => (PathStep::Each, &inner[1..]),
        quote @ ('\'' | '"') => {
            inner[1..].split_once(quote).map(|(name, rest)| (PathStep::Name(name.to_owned()), rest))?
        }
        _ => return None,
    };
    Some((step, rest.trim_start().strip_prefix(']')?))
}

/// Returns the names that the first steps can stand for: `a`, `a.b` and `a.b.c` for the path `a.b.c`.
fn leading_names(steps: &[PathStep]) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for step in steps {
        let PathStep::Name(name) = step else { break };
        names.push(names.last().map_or_else(|| name.clone(), |begin| format!("{begin}.{name}")));
    }
    names
}

/// Returns the values at a path, or None if the path leads nowhere. The JSON parser bounds the depth of `value`.
fn select(value: &Value, steps: &[PathStep]) -> Option<Vec<Value>> {
    let Some((first, rest)) = steps.split_first() else { return (!value.is_null()).then(|| vec![value.clone()]) };
    let children: Vec<&Value> = match value {
        Value::Array(items) => items.iter().collect(),
        Value::Object(fields) => fields.values().collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    };
    let below = |steps| children.iter().filter_map(move |child| select(child, steps));
    let joined = |left: Vec<Value>, right: Vec<Value>| [left, right].concat();
    match first {
        PathStep::Name(_) => {
            let mut names = leading_names(steps).into_iter().enumerate().rev();
            names.find_map(|(last, name)| select(value.get(name)?, &steps[last + 1..]))
        }
        // Some providers send a list with one item as that item.
        PathStep::Each if children.is_empty() => value.is_array().then(Vec::new).or_else(|| select(value, rest)),
        PathStep::Each => below(rest).reduce(joined),
        PathStep::AnyDepth => select(value, rest).into_iter().chain(below(steps)).reduce(joined),
    }
}

#[cfg(test)]
mod tests {
    use super::{Claims, GroupClaim, UnknownGroups};

    const SPELLINGS: [&str; 9] = [
        "groups",
        "$.groups",
        "groups[*]",
        "$.groups[*]",
        "$.groups.*",
        "$['groups']",
        "$.[ \"groups\" ][*]",
        "['groups']",
        "$..groups",
    ];

    fn groups(path: &str, sources: &[&str]) -> Result<String, UnknownGroups> {
        let sources: Vec<Claims> = sources.iter().map(|text| serde_json::from_str(text).unwrap()).collect();
        Ok(GroupClaim::parse(path).unwrap().groups(&sources.iter().collect::<Vec<_>>())?.join(" "))
    }

    #[test]
    fn groups_are_found_where_the_providers_put_them() {
        for (path, claims) in [
            ("groups", r#"{"groups":["ops",null,""]}"#),
            ("roles", r#"{"roles":"ops"}"#),
            ("$.roles[*]", r#"{"roles":"ops"}"#),
            ("realm_access.roles", r#"{"realm_access":{"roles":["ops"]}}"#),
            ("$.realm_access.roles[*]", r#"{"realm_access":{"roles":["ops"]}}"#),
            ("resource_access.shop.eu.roles", r#"{"resource_access":{"shop":{},"shop.eu":{"roles":["ops"]}}}"#),
            ("$['resource_access'].['a-b'].roles", r#"{"resource_access":{"a-b":{"roles":["ops"]}}}"#),
            ("$.resource_access.*.roles", r#"{"resource_access":{"a":{},"b":{"roles":["ops"]}}}"#),
            ("$.teams[*].name", r#"{"teams":[{"name":"ops"}]}"#),
            ("https://shop.example/groups", r#"{"https://shop.example/groups":["ops"]}"#),
        ] {
            assert_eq!(groups(path, &[claims]).unwrap(), "ops", "{path}");
            assert_eq!(groups("other.roles", &[claims]).unwrap(), "");
        }
    }

    #[test]
    fn omitted_groups_are_unknown_in_every_spelling_and_source() {
        for mark in [r#"{"_claim_names":{"groups":"src1"}}"#, r#"{"hasgroups":true}"#, r#"{"groups:src1":"x"}"#] {
            for path in SPELLINGS {
                assert_eq!(groups(path, &[r#"{"groups":["ops",7]}"#]).unwrap(), "ops 7", "{path}");
                assert_eq!(groups(path, &[mark]), Err(UnknownGroups::Omitted), "{path} in {mark}");
                assert_eq!(groups(path, &["{}", mark]), Err(UnknownGroups::Omitted), "{path} in {mark}");
            }
            assert_eq!(groups("roles", &[mark]).unwrap(), "");
        }
    }

    #[test]
    fn first_source_with_the_claim_counts() {
        let sources = [r#"{"groups":null,"hasgroups":true}"#, r#"{"groups":[]}"#, r#"{"groups":["ops"]}"#];
        assert_eq!(groups("groups[*]", &sources).unwrap(), "");
        assert_eq!(groups("groups", &[sources[0], sources[2]]).unwrap(), "ops");
    }

    #[test]
    fn objects_are_no_names() {
        assert_eq!(groups("groups", &[r#"{"groups":[{"name":"ops"}]}"#]), Err(UnknownGroups::NotNames));
    }

    #[test]
    fn delimiter_splits_a_text_but_no_item_of_a_list() {
        let claims = serde_json::from_str(r#"{"text":"a, b,","list":["cn=a,o=b"]}"#).unwrap();
        let split = |path| GroupClaim::parse(path).unwrap().delimited_by(",").groups(&[&claims]).unwrap();
        assert_eq!(split("$.text"), ["a", "b"]);
        assert_eq!([split("$.list"), split("$.list[*]")], [["cn=a,o=b"]; 2]);
    }

    #[test]
    fn path_that_cannot_be_followed_is_refused() {
        for path in ["", "$.", "$..", "groups.", "$.groups[0]", "$.groups[?(@ == 'a')]", "$['a','b']", "$['a"] {
            assert!(GroupClaim::parse(path).is_err(), "{path}");
        }
    }
}
