//! The values of `format` that Confluent's proxy checks, in the drafts 4 to 7. Others are remarks.

use crate::json::Draft;
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use ottla_java::pattern::Finder;

/// The longest text that is compiled for the format `regex`.
const REGEX_BYTES_MAX: usize = 64 << 10;

/// Returns what the check of a format counts as.
pub(super) fn steps(format: &str, text: &str) -> usize {
    if format == "regex" && text.len() <= REGEX_BYTES_MAX { Finder::steps_to_compile(text) } else { 4 + text.len() / 2 }
}

pub(super) fn has_format(text: &str, format: &str, draft: Draft) -> bool {
    match format {
        "date-time" => text.split_once('T').is_some_and(|(date, time)| is_date(date) && is_time(time)),
        "email" => text.rsplit_once('@').is_some_and(|(user, domain)| is_user(user) && is_mail_domain(domain)),
        "hostname" => is_hostname(text),
        "ipv4" => text.parse::<Ipv4Addr>().is_ok(),
        "ipv6" => text.parse::<Ipv6Addr>().is_ok(),
        "uri" if draft == Draft::Four => is_uri_reference(text),
        _ if draft == Draft::Four => true,
        "uri" => is_uri_reference(text) && (scheme(text).is_some() || (draft == Draft::Six && text.starts_with("//"))),
        "uri-reference" => is_uri_reference(text),
        "uri-template" => is_uri_template(text),
        "json-pointer" => is_pointer(text),
        _ if draft == Draft::Six => true,
        "date" => is_date(text),
        "time" => is_time(text),
        "regex" => text.len() <= REGEX_BYTES_MAX && Finder::new(text).is_ok(),
        "relative-json-pointer" => {
            let (levels, rest) = text.split_at(digits(text));
            (levels == "0" || levels.starts_with(|first| first != '0')) && (rest == "#" || is_pointer(rest))
        }
        _ => true,
    }
}

fn is_date(text: &str) -> bool {
    has_shape(text, "9999-99-99") && text.parse::<jiff::civil::Date>().is_ok()
}

/// As in Java, a time has at most nine decimal places and no leap second.
fn is_time(text: &str) -> bool {
    let Some((clock, rest)) = text.split_at_checked(8) else { return false };
    let fraction = rest.strip_prefix('.').map(digits).filter(|places| (1..=9).contains(places));
    let zone = &rest[fraction.map_or(0, |places| places + 1)..];
    let is_offset = |offset: &str| has_shape(offset, "99:99") && offset <= "18:00" && &offset[3..] < "60";
    let is_clock = has_shape(clock, "99:99:99") && &clock[..2] < "24" && &clock[3..5] < "60" && &clock[6..] < "60";
    is_clock && (zone == "Z" || zone.strip_prefix(['+', '-']).is_some_and(is_offset))
}

fn is_user(text: &str) -> bool {
    let is_quoted = text.len() > 1 && text.starts_with('"') && text.ends_with('"');
    let is_special = |letter: char| letter.is_control() || " ()<>@,;:\\\"[]".contains(letter);
    text.len() <= 64 && (is_quoted || text.split('.').all(|word| !word.is_empty() && !word.contains(is_special)))
}

fn is_mail_domain(text: &str) -> bool {
    match text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address.parse::<IpAddr>().is_ok(),
        None => is_hostname(text) && !text.ends_with('.'),
    }
}

/// Letters outside of ASCII pass, because Java converts them first.
fn is_hostname(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.chars().count())
            && label.trim_matches('-') == label
            && label.chars().all(|letter| letter == '-' || letter.is_ascii_alphanumeric() || !letter.is_ascii())
    };
    text.chars().count() <= 253 && text.strip_suffix('.').unwrap_or(text).split('.').all(is_label)
}

/// Follows `java.net.URI`, which allows letters outside of ASCII.
fn is_uri_reference(text: &str) -> bool {
    let is_scheme = |scheme: &str| {
        scheme.starts_with(|first: char| first.is_ascii_alphabetic())
            && scheme.chars().all(|letter| letter.is_ascii_alphanumeric() || "+-.".contains(letter))
            && scheme.len() + 1 < text.len()
    };
    let is_escape = |rest: &str| rest.get(..2).is_some_and(|code| code.bytes().all(|digit| digit.is_ascii_hexdigit()));
    !text.contains(|letter: char| letter.is_control() || letter.is_whitespace() || "\"<>\\^`{|}".contains(letter))
        && text.matches('#').count() <= 1
        && text.split('%').skip(1).all(is_escape)
        && scheme(text).is_none_or(is_scheme)
}

fn scheme(uri: &str) -> Option<&str> {
    Some(uri.split(['/', '?', '#']).next()?.split_once(':')?.0)
}

fn is_uri_template(text: &str) -> bool {
    let mut pieces = text.split('{');
    pieces.next().is_some_and(|first| !first.contains('}'))
        && pieces.all(|piece| piece.matches('}').count() == 1 && !piece.starts_with('}'))
}

fn is_pointer(text: &str) -> bool {
    (text.is_empty() || text.starts_with('/')) && text.split('~').skip(1).all(|rest| rest.starts_with(['0', '1']))
}

/// Returns whether a text equals `shape`, in which a 9 stands for any digit.
fn has_shape(text: &str, shape: &str) -> bool {
    let fits = |(byte, wanted): (u8, u8)| if wanted == b'9' { byte.is_ascii_digit() } else { byte == wanted };
    text.len() == shape.len() && text.bytes().zip(shape.bytes()).all(fits)
}

fn digits(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}
