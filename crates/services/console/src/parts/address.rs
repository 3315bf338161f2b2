//! Where a page is, and the links that lead from there.

use ottla_host::WallClock;
use ottla_net::http::{Query, escape};
use ottla_wire::ids::BrokerId;

/// The parameter that names a notice. No link passes it on.
const NOTICE: &str = "notice";

/// All that the rendering of a page knows about its request.
#[derive(Clone)]
pub(crate) struct PageAddress {
    /// `ottla.console.base.path`, or empty.
    base: String,
    /// The base path, and `/NAME` if the cluster has a name.
    prefix: String,
    /// The escaped path below the prefix.
    path: String,
    /// The escaped query.
    raw_query: String,
    pub(crate) query: Query,
    pub(crate) now: WallClock,
    /// Whether the console lets this user change anything. If not, pages have no buttons for changes.
    pub(crate) may_change: bool,
}

impl PageAddress {
    /// Returns the place of `target`, a path with its query, below `prefix`.
    pub(crate) fn new(prefix: &str, target: &str, now: WallClock) -> PageAddress {
        let (path, raw_query) = target.split_once('?').unwrap_or((target, ""));
        // Two slashes at the start of a link would name another host.
        let path = format!("/{}", path.trim_start_matches(['/', '\\']));
        let query = Query::parse(Some(raw_query));
        PageAddress {
            base: String::new(),
            prefix: prefix.to_owned(),
            path,
            raw_query: raw_query.to_owned(),
            query,
            now,
            may_change: true,
        }
    }

    /// Returns the same place behind a proxy that serves the console below `base`.
    pub(crate) fn below(self, base: &str) -> PageAddress {
        PageAddress { base: base.to_owned(), prefix: format!("{base}{}", self.prefix), ..self }
    }

    /// Returns the escaped path of this page within its cluster.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Returns the link to a path of the console that belongs to no cluster.
    pub(crate) fn root(&self, path: &str) -> String {
        format!("{}{path}", self.base)
    }

    /// Returns a place at the fixed time of the samples, 2026-12-23 03:00:00 UTC.
    #[cfg(test)]
    pub(crate) fn sample(target: &str) -> PageAddress {
        PageAddress::new("", target, WallClock(1_797_994_800_000))
    }

    /// Returns the link to a path of this cluster.
    pub(crate) fn link(&self, path: &str) -> String {
        format!("{}{path}", self.prefix)
    }

    pub(crate) fn topic(&self, name: &str) -> String {
        format!("{}/topics/{}", self.prefix, segment(name))
    }

    pub(crate) fn group(&self, name: &str) -> String {
        format!("{}/groups/{}", self.prefix, segment(name))
    }

    pub(crate) fn broker(&self, id: BrokerId) -> String {
        format!("{}/brokers/{id}", self.prefix)
    }

    /// Returns the link to this page without its query.
    pub(crate) fn here(&self) -> String {
        self.link(&self.path)
    }

    /// Returns the link to this page with changed parameters. An empty value removes its parameter.
    pub(crate) fn with(&self, changes: &[(&str, &str)]) -> String {
        let stays = |part: &&str| {
            let name = part.split('=').next().unwrap_or_default();
            !name.is_empty() && name != NOTICE && changes.iter().all(|(changed, _)| *changed != name)
        };
        let mut parts: Vec<String> = self.raw_query.split('&').filter(stays).map(str::to_owned).collect();
        for (name, value) in changes.iter().filter(|(_, value)| !value.is_empty()) {
            parts.push(format!("{name}={}", escape(value)));
        }
        if parts.is_empty() { self.here() } else { format!("{}?{}", self.here(), parts.join("&")) }
    }

    /// Returns a parameter, or an empty text without it.
    pub(crate) fn parameter(&self, name: &str) -> &str {
        self.query.get(name).unwrap_or_default()
    }

    /// Returns whether this page is `link` or lies below it.
    pub(crate) fn is_within(&self, link: &str) -> bool {
        self.here().strip_prefix(link).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

/// Returns a name as one segment of a path. Browsers drop the segments ``, `.` and `..`, so these get a tilde in front.
pub(crate) fn segment(name: &str) -> String {
    let tilde = if matches!(name, "" | "." | "..") || name.starts_with('~') { "~" } else { "" };
    format!("{tilde}{}", escape(name))
}

/// Returns the name that an unescaped segment stands for.
pub(crate) fn name_of_segment(segment: &str) -> &str {
    segment.strip_prefix('~').unwrap_or(segment)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_survives_a_path() {
        for name in ["", ".", "..", "~", "~a", "a/b?c#d", "ü %"] {
            let segments = ottla_net::http::segments(&format!("/groups/{}", segment(name))).unwrap();
            assert_eq!(name_of_segment(&segments[1]), name);
        }
    }

    #[test]
    fn changed_query_keeps_the_other_parameters_but_no_notice() {
        let place = PageAddress::new("/eu", "//topics?find=a+b&after=x&notice=1", WallClock(0));
        assert_eq!(place.with(&[("after", ""), ("sort", "-a&b")]), "/eu/topics?find=a+b&sort=-a%26b");
    }
}
