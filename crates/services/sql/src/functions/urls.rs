//! Functions of URLs, whose parts are those of RFC 3986.

use super::Arguments;
use super::FunctionBody::Strict;
use super::call::string;
use crate::types::{Computed, bad};
use ottla_connector::Value;
use percent_encoding::percent_decode_str;

functions! {
    "URL_EXTRACT_PROTOCOL" "STRING -> STRING" "Returns the scheme." "URL_EXTRACT_PROTOCOL('https://example.org')" => r#""https""#,
        Strict(|it| part(it, |url| url.scheme));
    "URL_EXTRACT_HOST" "STRING -> STRING" "Returns the host." "URL_EXTRACT_HOST('http://ada@example.org:80/a')" => r#""example.org""#,
        Strict(|it| part(it, |url| url.host));
    "URL_EXTRACT_PORT" "STRING -> INT" "Returns the port, if the URL names one." "URL_EXTRACT_PORT('http://example.org:80/a')" => "80",
        Strict(|it| Ok(UrlParts::of(it.text(0))?.port.map_or(Value::Null, Value::Int32)));
    "URL_EXTRACT_PATH" "STRING -> STRING" "Returns the decoded path." "URL_EXTRACT_PATH('http://example.org/a%20b?c')" => r#""/a b""#,
        Strict(|it| part(it, |url| Some(url.path)));
    "URL_EXTRACT_QUERY" "STRING -> STRING" "Returns the decoded query." "URL_EXTRACT_QUERY('/a?b=1#c')" => r#""b=1""#,
        Strict(|it| part(it, |url| url.query));
    "URL_EXTRACT_FRAGMENT" "STRING -> STRING" "Returns the decoded fragment." "URL_EXTRACT_FRAGMENT('/a?b=1#c')" => r#""c""#,
        Strict(|it| part(it, |url| url.fragment));
    "URL_EXTRACT_PARAMETER" "STRING, STRING -> STRING" "Returns the first value of a parameter of the query."
        "URL_EXTRACT_PARAMETER('/a?b=1&c=2', 'c')" => r#""2""#, Strict(parameter);
    "URL_ENCODE_PARAM" "STRING -> STRING" "Encodes a text as a form does." "URL_ENCODE_PARAM('a b&c')" => r#""a+b%26c""#,
        Strict(|it| Ok(Value::String(form_urlencoded::byte_serialize(it.bytes(0)).collect())));
    "URL_DECODE_PARAM" "STRING -> STRING" "Decodes such a text." "URL_DECODE_PARAM('a+b%26c')" => r#""a b&c""#,
        Strict(|it| Ok(decoded(&it.text(0).replace('+', " "))));
}

struct UrlParts<'a> {
    scheme: Option<&'a str>,
    host: Option<&'a str>,
    port: Option<i32>,
    path: &'a str,
    query: Option<&'a str>,
    fragment: Option<&'a str>,
}

impl<'a> UrlParts<'a> {
    fn of(url: &'a str) -> Computed<UrlParts<'a>> {
        if url.contains(|letter: char| letter.is_whitespace() || letter.is_control() || "\"<>\\^`{|}".contains(letter))
        {
            return Err(bad("the text is no URL"));
        }
        let before =
            |text: &'a str, mark| text.split_once(mark).map_or((text, None), |(front, back)| (front, Some(back)));
        let (rest, fragment) = before(url, '#');
        let (rest, query) = before(rest, '?');
        let with_scheme = rest.split_once(':').filter(|(scheme, _)| !scheme.contains('/'));
        let (scheme, rest) = with_scheme.map_or((None, rest), |(scheme, rest)| (Some(scheme), rest));
        let with_authority = rest.strip_prefix("//").map(|rest| rest.split_at(rest.find('/').unwrap_or(rest.len())));
        let (authority, path) = with_authority.unwrap_or(("", rest));
        let address = authority.rsplit('@').next().unwrap_or_default();
        let (host, port) = address.rsplit_once(':').filter(|_| !address.ends_with(']')).unwrap_or((address, ""));
        Ok(UrlParts {
            scheme,
            host: Some(host).filter(|it| !it.is_empty()),
            port: port.parse().ok(),
            path,
            query,
            fragment,
        })
    }
}

fn decoded(text: &str) -> Value {
    string(percent_decode_str(text).decode_utf8_lossy())
}

fn part<'a>(arguments: &Arguments<'a>, choose: fn(UrlParts<'a>) -> Option<&'a str>) -> Computed<Value> {
    Ok(choose(UrlParts::of(arguments.text(0))?).map_or(Value::Null, decoded))
}

fn parameter(arguments: &Arguments<'_>) -> Computed<Value> {
    let parameters = UrlParts::of(arguments.text(0))?.query.into_iter().flat_map(|query| query.split('&'));
    let mut pairs = parameters.map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")));
    Ok(pairs.find(|(name, _)| decoded(name) == *arguments.value(1)).map_or(Value::Null, |(_, value)| decoded(value)))
}
