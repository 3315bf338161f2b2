//! Checks the parts of a bucket's address. `object_store` panics at a URL that it cannot parse.

use hyper::Uri;
use object_store::signer::Url;
use ottla_host::setting::Fault;

/// Fails unless a value can stand in a host name, a path and a header.
pub(super) fn check_name(setting: &str, value: &str) -> Result<(), Fault> {
    if value.is_empty() || !value.chars().all(|letter| letter.is_ascii_alphanumeric() || "-._".contains(letter)) {
        return Err(Fault(format!("{setting} is {value:?}; use only letters, digits, '-', '.' and '_'")));
    }
    Ok(())
}

/// Returns the URL of a server. The error does not repeat it, because it may have a secret.
pub(super) fn endpoint(setting: &str, url: &str) -> Result<Uri, Fault> {
    let is_plain = !url.contains(['@', '?', '#']) && Url::parse(url).is_ok();
    let uri = url.parse().ok().filter(|uri: &Uri| is_plain && matches!(uri.scheme_str(), Some("http" | "https")));
    uri.ok_or_else(|| {
        Fault(format!("{setting} must be a URL such as https://store.example.com, without user or query"))
    })
}
