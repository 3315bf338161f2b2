//! Keeps URLs that hold a password out of the result of a validation.

use super::form::HIDDEN;
use crate::Properties;
use crate::catalogue::ConfigInfos;

/// Hides each such URL as a value and in all errors, whichever setting has it.
pub(super) fn hide(infos: &mut ConfigInfos, written: &Properties) {
    for (name, url) in written.iter().filter(|(_, value)| has_password(value)) {
        for shown in infos.configs.iter_mut().map(|config| &mut config.value) {
            if shown.name == *name && shown.value.is_some() {
                shown.value = Some(HIDDEN.to_owned());
            }
            shown.errors.iter_mut().for_each(|error| *error = error.replace(url.trim(), HIDDEN));
        }
    }
}

/// A reference to a config provider is no password.
fn has_password(value: &str) -> bool {
    let value = value.trim().to_ascii_lowercase();
    let Some(rest) = value.strip_prefix("jdbc:").or_else(|| Some(value.split_once("://")?.1)) else { return false };
    let rest = rest.split_once("//").map_or(rest, |(_, rest)| rest);
    let of_login = rest.rsplit_once('@').and_then(|(login, _)| login.split_once([':', '/'])).map(|(_, secret)| secret);
    let of_parameters = ["password=", "pwd="].into_iter().flat_map(|name| value.split(name).skip(1));
    of_parameters.chain(of_login).any(|secret| !secret.is_empty() && !secret.starts_with("${"))
}

#[cfg(test)]
mod tests {
    use super::has_password;

    #[test]
    fn password_is_found_in_a_login_and_in_a_parameter() {
        for url in [
            "jdbc:postgresql://db/shop?user=a&password=b",
            "jdbc:postgresql:shop?sslPassword=b",
            "jdbc:sqlserver://db;PWD=b",
            "jdbc:oracle:thin:a/b@db",
            "postgres://a:b@db/shop",
        ] {
            assert!(has_password(url), "{url}");
        }
        for other in ["jdbc:mysql://a@db:1/shop", "jdbc:mysql://db?password=${env:P}", "select 1 where password=2"] {
            assert!(!has_password(other), "{other}");
        }
    }
}
