//! The options of pgjdbc that rule out servers and logins.

use ottla_connector::{Done, Fault};

const METHODS: [&str; 6] = ["password", "md5", "gss", "sspi", "scram-sha-256", "none"];

#[derive(Clone, Default)]
pub(crate) struct Demands {
    /// The methods that `requireAuth` does not allow.
    pub(super) forbidden_methods: Vec<&'static str>,
    /// What `targetServerType` demands of the server's `transaction_read_only`.
    pub(super) is_read_only: Option<bool>,
}

impl Demands {
    /// `find` returns an option by its name in lower case. Errors begin with `place`, and repeat no value.
    pub(crate) fn read(place: &str, find: impl Fn(&str) -> Option<String>) -> Done<Demands> {
        let option = |name| find(name).map(|value| value.trim().to_lowercase()).unwrap_or_default();
        let wrong = |why: &str| Fault::Stuck(format!("{place} has {why}"));
        if !matches!(&*option("gssencmode"), "" | "disable" | "allow" | "prefer") {
            return Err(wrong(
                "a gssEncMode that needs GSS encryption, which is not built in. Use TLS, or connector.runtime=java",
            ));
        }
        let is_read_only = match &*option("targetservertype") {
            "" | "any" | "preferprimary" | "prefersecondary" | "preferslave" => None,
            "primary" | "master" => Some(false),
            "secondary" | "slave" => Some(true),
            _ => return Err(wrong("an unknown targetServerType. Use any, primary or secondary")),
        };
        let unknown =
            || wrong(&format!("an invalid requireAuth. List some of {}, all or none with !", METHODS.join(", ")));
        Ok(Demands { forbidden_methods: forbidden_methods(&option("requireauth")).ok_or_else(unknown)?, is_read_only })
    }
}

fn forbidden_methods(list: &str) -> Option<Vec<&'static str>> {
    if list.is_empty() {
        return Some(Vec::new());
    }
    let is_negated = list.starts_with('!');
    let mark = if is_negated { "!" } else { "" };
    let listed = list.split(',').map(|item| item.trim().strip_prefix(mark).filter(|name| METHODS.contains(name)));
    let listed: Vec<&str> = listed.collect::<Option<_>>()?;
    Some(METHODS.into_iter().filter(|method| listed.contains(method) == is_negated).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(option: &str) -> Done<Demands> {
        Demands::read("the URL", |name| option.strip_prefix(name).map(|rest| rest[1..].to_owned()))
    }

    #[test]
    fn list_of_methods_allows_or_forbids() {
        assert_eq!(
            read("requireauth=md5, scram-sha-256").unwrap().forbidden_methods,
            ["password", "gss", "sspi", "none"]
        );
        assert_eq!(read("requireauth=!none,!md5").unwrap().forbidden_methods, ["md5", "none"]);
    }

    #[test]
    fn option_that_cannot_be_honoured_is_refused() {
        for option in ["gssencmode=require", "targetservertype=main", "requireauth=md5,!none", "requireauth=scram"] {
            assert!(read(option).is_err(), "{option}");
        }
        assert!(read("gssencmode=prefer").is_ok());
    }
}
