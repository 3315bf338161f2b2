//! Paths and queries of requests, with their percent escapes.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Returns the decoded segments of a path, without empty ones. Returns None for a bad escape or bytes that are not UTF-8.
#[must_use]
pub fn segments(path: &str) -> Option<Vec<String>> {
    path.split('/').filter(|part| !part.is_empty()).map(|part| String::from_utf8(unescape(part)?).ok()).collect()
}

/// Returns the bytes of a text in which `%2F` stands for a slash, or None for a bad escape.
#[must_use]
pub fn unescape(text: &str) -> Option<Vec<u8>> {
    // The library keeps a `%` that begins no escape.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    text.split('%').skip(1).all(is_escape).then(|| percent_decode_str(text).collect())
}

/// Escapes a text for use as a path segment or a query value.
#[must_use]
pub fn escape(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// The decoded parameters of a query, in their order.
#[derive(Clone, Debug, Default)]
pub struct Query(Vec<(String, String)>);

impl Query {
    /// Reads the text behind `?`. A plus stands for a space, and a bad escape stays as it is.
    #[must_use]
    pub fn parse(query: Option<&str>) -> Query {
        Query(form_urlencoded::parse(query.unwrap_or_default().as_bytes()).into_owned().collect())
    }

    /// Returns the first value of a parameter.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.all(name).next()
    }

    /// Returns all values of a parameter.
    pub fn all<'q>(&'q self, name: &str) -> impl Iterator<Item = &'q str> {
        self.0.iter().filter(move |(given, _)| given == name).map(|(_, value)| value.as_str())
    }

    /// Returns whether a parameter is `true` in any letter case, as Java reads it.
    #[must_use]
    pub fn flag(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }
}

#[cfg(test)]
mod tests {
    use super::{Query, escape, segments};

    #[test]
    fn escaped_text_stays_one_segment() {
        let path = format!("//subjects/{}/a+b/", escape("a/b ü%"));
        assert_eq!(segments(&path).unwrap(), ["subjects", "a/b ü%", "a+b"]);
        assert_eq!([segments("/%2"), segments("/%zz"), segments("/%ff")], [None, None, None]);
    }

    #[test]
    fn query_keeps_repeated_and_bare_parameters() {
        let query = Query::parse(Some("expand=a+b&expand=%2B&bare&normalize=True&bad=5%"));
        assert_eq!(query.all("expand").collect::<Vec<_>>(), ["a b", "+"]);
        assert_eq!((query.get("bare"), query.get("bad"), query.get("other")), (Some(""), Some("5%"), None));
        assert!(query.flag("normalize") && !query.flag("bare"));
    }
}
