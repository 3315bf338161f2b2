//! The setting `connection.uri`, which may have options that only the Java driver knows.

use ottla_connector::{Done, Fault};
use std::fmt::Display;

/// The options that go to the driver as they are.
const PASSED: &str = "appname authmechanism authmechanismproperties authsource connecttimeoutms directconnection \
    heartbeatfrequencyms journal loadbalanced localthresholdms maxconnecting maxidletimems maxpoolsize \
    maxstalenessseconds minpoolsize readconcernlevel readpreference readpreferencetags replicaset servermonitoringmode \
    srvmaxhosts srvservicename ssl tls tlsallowinvalidcertificates tlscafile tlscertificatekeyfile tlsinsecure w wtimeoutms";
/// The options about retries and their limits, because tasks retry without end; and those that tune the Java driver.
const HARMLESS: &str = "retryreads retrywrites serverselectiontimeoutms sockettimeoutms timeoutms waitqueuetimeoutms \
    waitqueuemultiple maxlifetimems streamtype uuidrepresentation zlibcompressionlevel safe";
const MECHANISMS: [&str; 5] = ["SCRAM-SHA-1", "SCRAM-SHA-256", "MONGODB-X509", "PLAIN", "DEFAULT"];

pub(crate) struct Uri {
    /// It has the password.
    pub(super) for_driver: String,
    pub(crate) scheme: String,
    /// Sorted and joined by commas, as the original has them in its offsets.
    pub(crate) hosts: String,
    /// The names of the options that no driver knows.
    unknown: Vec<String>,
}

impl Uri {
    pub(crate) fn parse(text: &str) -> Done<Uri> {
        let parts = text.split_once("://").filter(|(scheme, _)| matches!(*scheme, "mongodb" | "mongodb+srv"));
        let (scheme, rest) =
            parts.ok_or_else(|| Fault::stuck("connection.uri must begin with mongodb:// or mongodb+srv://"))?;
        let (authority, tail) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (path, query) = tail.split_once('?').unwrap_or((tail, ""));
        let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        // A part of such a password would be taken for a host or an option, and be shown in messages.
        let has_stray_at = path.contains('@') || query.contains('@') && !authority.contains('@') && path.is_empty();
        if has_stray_at || login.contains('@') || login.matches(':').count() > 1 {
            return Err(Fault::stuck(
                "connection.uri must have the characters : / ? @ of its user and password percent-encoded",
            ));
        }
        let mut hosts: Vec<&str> = hosts.split(',').collect();
        hosts.sort_unstable();
        let mut uri =
            Uri { for_driver: String::new(), scheme: scheme.to_owned(), hosts: hosts.join(","), unknown: Vec::new() };
        let mut options = Vec::new();
        for option in query.split(['&', ';']).filter(|option| !option.is_empty()) {
            options.extend(uri.translate(option)?);
        }
        let mark = if options.is_empty() { "" } else { "?" };
        uri.for_driver = format!("{scheme}://{authority}/{}{mark}{}", path.trim_start_matches('/'), options.join("&"));
        Ok(uri)
    }

    /// Returns the option as the driver takes it, or None if it is left out.
    fn translate(&mut self, option: &str) -> Done<Option<String>> {
        let (name, value) = option.split_once('=').unwrap_or((option, ""));
        let lower = name.to_lowercase();
        let refused = |remedy: &str| Err(Fault::Stuck(format!("connection.uri has the option {name}, {remedy}")));
        match lower.as_str() {
            "authmechanism" if !MECHANISMS.contains(&value) => {
                refused("whose value is not built in. Use SCRAM, MONGODB-X509 or PLAIN, or set connector.runtime=java")
            }
            "tlsallowinvalidhostnames" | "sslinvalidhostnameallowed" if value.eq_ignore_ascii_case("true") => refused(
                "but the name cannot be left out of the check. Use the host that the certificate names, or accept \
                 any certificate with tlsAllowInvalidCertificates=true",
            ),
            "proxyhost" => refused("but SOCKS is not built in. Remove it, or set connector.runtime=java"),
            "tlscertificatekeyfilepassword" => refused("but an encrypted key must be in connection.ssl.keystore"),
            "compressors" => Ok(value.split(',').any(|it| it == "snappy").then(|| "compressors=snappy".to_owned())),
            "wtimeout" => Ok(Some(format!("wtimeoutms={value}"))),
            // Only an acknowledged write may move an offset.
            "w" if value == "0" => Ok(Some("w=1".to_owned())),
            "authmechanism" if value == "DEFAULT" => Ok(None),
            "tlsallowinvalidhostnames" | "sslinvalidhostnameallowed" => Ok(None),
            known if PASSED.split(' ').any(|it| it == known) => Ok(Some(option.to_owned())),
            known if HARMLESS.split(' ').any(|it| it == known) => Ok(None),
            _ => {
                self.unknown.push(name.to_owned());
                Ok(None)
            }
        }
    }

    pub(crate) fn warn_of_unknown_options(&self) {
        for option in &self.unknown {
            tracing::warn!(option, "connection.uri has an unknown option, which has no effect; correct or remove it");
        }
    }

    pub(super) fn invalid(&self, why: &impl Display) -> Fault {
        let why = why.to_string().replace(&self.for_driver, "[hidden]");
        Fault::Stuck(format!(
            "connection.uri is invalid: {}",
            why.trim_start_matches("An invalid argument was provided: ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_the_java_driver_are_translated_or_left_out() {
        let uri = Uri::parse("mongodb://u:p@b:2,a?socketTimeoutMS=5;w=0&compressors=zstd,snappy&tls=true&colour=red")
            .unwrap();
        assert_eq!(uri.for_driver, "mongodb://u:p@b:2,a/?w=1&compressors=snappy&tls=true");
        assert_eq!((uri.hosts.as_str(), uri.unknown), ("a,b:2", vec!["colour".to_owned()]));
    }

    #[test]
    fn password_that_is_not_encoded_is_refused_and_not_shown() {
        for password in ["se/cret", "se?cret", "se@cret", "se:cret"] {
            let fault = Uri::parse(&format!("mongodb://me:{password}@host/db")).err().unwrap().to_string();
            assert!(fault.contains("percent-encoded") && !fault.contains("cret"), "{fault}");
        }
    }
}
