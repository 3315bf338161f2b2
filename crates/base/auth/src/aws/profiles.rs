//! The profiles in `~/.aws/config` and `~/.aws/credentials`.

use std::collections::BTreeMap;

/// The properties of one profile.
pub(super) type Profile = BTreeMap<String, String>;

/// Returns the profiles of both files. A property in the file of credentials takes precedence.
pub(super) fn parse(config: &str, credentials: &str) -> BTreeMap<String, Profile> {
    let mut profiles = BTreeMap::new();
    add(&mut profiles, config, |heading| match heading.split_once([' ', '\t']) {
        Some(("profile", name)) => Some(name.trim()),
        Some(_) | None => (heading == "default").then_some(heading),
    });
    add(&mut profiles, credentials, |heading| Some(heading));
    profiles
}

fn add(profiles: &mut BTreeMap<String, Profile>, text: &str, name_in: fn(&str) -> Option<&str>) {
    let mut current = None;
    // Indented lines below a property without a value are the settings of one service.
    let mut is_nested = false;
    for whole in text.lines() {
        let line = without_comment(whole).trim();
        if let Some((heading, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            current = name_in(heading.trim()).map(|name| profiles.entry(name.to_owned()).or_default());
            is_nested = false;
        } else if let Some(profile) = &mut current
            && let Some((name, value)) = line.split_once('=')
            && !(is_nested && whole.starts_with([' ', '\t']))
        {
            is_nested = value.is_empty();
            profile.extend((!is_nested).then(|| (name.trim().to_ascii_lowercase(), value.trim().to_owned())));
        }
    }
}

fn without_comment(line: &str) -> &str {
    let mut before_marks = line.match_indices(['#', ';']).map(|(at, _)| &line[..at]);
    before_marks.find(|before| before.is_empty() || before.ends_with([' ', '\t'])).unwrap_or(line)
}
