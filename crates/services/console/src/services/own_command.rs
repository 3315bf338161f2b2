//! The commands of `ottla` that send a request to a registry or to Connect.

use ottla_net::http::unescape;
use serde_json::Value;

/// Returns None if no command does exactly that.
pub(super) fn words(method: &str, target: &str, body: Option<&Value>, url: &str) -> Option<Vec<String>> {
    let segment = |text| String::from_utf8(unescape(text)?).ok();
    let segments: Vec<String> = target.split('/').skip(1).map(segment).collect::<Option<_>>()?;
    let words = match (method, &Vec::from_iter(segments.iter().map(String::as_str))[..]) {
        (_, [_, name, ..]) if name.starts_with('-') => return None,
        ("DELETE", &["subjects", name]) => vec!["schemas", "delete", name],
        ("DELETE", &["subjects", name, "versions", number]) => vec!["schemas", "delete", name, number],
        ("DELETE", &["config", name]) => vec!["schemas", "compatibility", name, "--inherit"],
        ("PUT", &["config", name]) => vec!["schemas", "compatibility", name, "--set", body?["compatibility"].as_str()?],
        ("DELETE", &["connectors", name]) => vec!["connectors", "delete", name],
        ("PUT", &["connectors", name, action @ ("pause" | "stop" | "resume")]) => vec!["connectors", action, name],
        ("DELETE", &["connectors", name, "offsets"]) => vec!["connectors", "reset-offsets", name],
        ("POST", &["connectors", name, "restart?includeTasks=true"]) => vec!["connectors", "restart", name],
        ("POST", &["connectors", name, "restart?includeTasks=true&onlyFailed=true"]) => {
            vec!["connectors", "restart", name, "--only-failed"]
        }
        _ => return None,
    };
    let option = if words[0] == "schemas" { "--registry" } else { "--connect" };
    Some(["ottla"].into_iter().chain(words).chain([option, url]).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    #[test]
    fn request_without_a_body_has_a_command() {
        let line = |method, target| super::words(method, target, None, "URL").map(|words| words.join(" "));
        assert_eq!(line("DELETE", "/subjects/a%2Fb/versions/2").unwrap(), "ottla schemas delete a/b 2 --registry URL");
        assert_eq!(line("PUT", "/connectors/a/pause").unwrap(), "ottla connectors pause a --connect URL");
        assert_eq!(line("PUT", "/connectors/a/config"), None);
    }
}
