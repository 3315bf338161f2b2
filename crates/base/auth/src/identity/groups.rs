//! A person's groups in the claims of a token, and in a delegation token that stands for it.

use serde_json::{Map, Value};

/// Begins a renewer of a delegation token that names a group of the token's owner.
const RENEWER_PREFIX: &str = "User:member-of:";

/// Returns the groups in the claim at `path`, or None if there is no such claim.
///
/// The path is a name, or names with dots between them. A name may itself have dots, as a URL has. JsonPath's forms
/// `$.a.b` and `$['a']['b']` mean the same.
#[must_use]
pub fn in_claims(claims: &Map<String, Value>, path: &str) -> Option<Vec<String>> {
    let dotted = path.replace(".['", ".").replace("['", ".").replace("']", "").replace("[*]", "");
    let names = match find(claims, dotted.strip_prefix("$.").unwrap_or(&dotted))? {
        Value::Array(names) => names.as_slice(),
        name => std::slice::from_ref(name),
    };
    Some(names.iter().filter_map(Value::as_str).filter(|name| !name.is_empty()).map(str::to_owned).collect())
}

fn find<'c>(claims: &'c Map<String, Value>, path: &str) -> Option<&'c Value> {
    let below = |(at, _)| find(claims.get(&path[..at])?.as_object()?, &path[at + 1..]);
    claims.get(path).or_else(|| path.match_indices('.').find_map(below))
}

/// Returns why the token lacks the claim at `path` although its person has groups. Entra ID omits more than 200.
#[must_use]
pub fn omission(claims: &Map<String, Value>, path: &str) -> Option<&'static str> {
    let name = path.trim_start_matches("$.");
    let is_elsewhere = claims.get("_claim_names").is_some_and(|names| names.get(name).is_some());
    (is_elsewhere || (name == "groups" && claims.contains_key("hasgroups"))).then_some(
        "The identity provider has omitted the groups, because they are too many. Let it send only the groups that \
         are assigned to the application, or use application roles.",
    )
}

/// Returns the renewer by which a delegation token carries a group. Kafka's record has no other place for it.
///
/// A renewer may read the token's secret. With a random `nonce`, which has no `#`, no user can choose this name.
#[must_use]
pub fn as_renewer(group: &str, nonce: &str) -> String {
    format!("{RENEWER_PREFIX}{group}#{nonce}")
}

/// Returns the group that a renewer stands for.
#[must_use]
pub fn of_renewer(renewer: &str) -> Option<&str> {
    Some(renewer.strip_prefix(RENEWER_PREFIX)?.rsplit_once('#')?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_found_where_the_providers_put_them() {
        for (path, claims) in [
            ("groups", r#"{"groups":["ops",7,""]}"#),
            ("roles", r#"{"roles":"ops"}"#),
            ("realm_access.roles", r#"{"realm_access":{"roles":["ops"]}}"#),
            ("$.realm_access.roles[*]", r#"{"realm_access":{"roles":["ops"]}}"#),
            ("resource_access.shop.eu.roles", r#"{"resource_access":{"shop":{},"shop.eu":{"roles":["ops"]}}}"#),
            ("$['resource_access'].['a-b'].roles", r#"{"resource_access":{"a-b":{"roles":["ops"]}}}"#),
            ("https://shop.example/groups", r#"{"https://shop.example/groups":["ops"]}"#),
        ] {
            let claims = serde_json::from_str(claims).unwrap();
            assert_eq!(in_claims(&claims, path).unwrap(), ["ops"], "{path}");
            assert_eq!(in_claims(&claims, "other.roles"), None);
        }
    }

    #[test]
    fn omitted_groups_differ_from_no_groups() {
        let claims = serde_json::from_str(r#"{"_claim_names":{"groups":"src1"}}"#).unwrap();
        assert!(omission(&claims, "groups").is_some() && omission(&claims, "roles").is_none());
    }

    #[test]
    fn renewer_carries_any_name() {
        assert_eq!(of_renewer(&as_renewer("/c#: a", "nonce")), Some("/c#: a"));
        assert_eq!(of_renewer("User:a#b"), None);
    }
}
