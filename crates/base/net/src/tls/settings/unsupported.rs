//! Settings and system properties by which Java checks more, or otherwise, than the built-in TLS.

use super::{Lookup, TlsError};
use ottla_host::java::SystemProperties;

const CLASSES: [&str; 3] = ["ssl.engine.factory.class", "ssl.provider", "security.providers"];
const MANAGERS: [&str; 2] = ["ssl.keymanager.algorithm", "ssl.trustmanager.algorithm"];
/// The managers of Java's own providers. Any other one is a class with rules of its own.
const USUAL_MANAGERS: [&str; 8] = ["PKIX", "SunPKIX", "SunX509", "NewSunX509", "X509", "X.509", "IbmX509", "IbmPKIX"];
const REVOCATION: &str = "com.sun.net.ssl.checkRevocation";
const ALGORITHMS: [&str; 3] =
    ["jdk.tls.namedGroups", "jdk.tls.client.SignatureSchemes", "jdk.tls.server.SignatureSchemes"];
const CIPHERS: [&str; 2] = ["jdk.tls.client.cipherSuites", "jdk.tls.server.cipherSuites"];

/// Fails if a protection is demanded that connections would not have.
pub(super) fn check(given: Lookup<'_>, java: &SystemProperties) -> Result<(), TlsError> {
    refuse(&CLASSES, given, "Java classes cannot run here, leave it empty")?;
    let foreign =
        |name: &str| given(name).filter(|value| !USUAL_MANAGERS.iter().any(|usual| usual.eq_ignore_ascii_case(value)));
    refuse(&MANAGERS, &foreign, "Java classes cannot run here; it takes PKIX and SunX509")?;
    let property = |name: &str| {
        java.get(name).filter(|value| !value.is_empty() && !value.eq_ignore_ascii_case("false")).map(str::to_owned)
    };
    refuse(
        &[REVOCATION],
        &property,
        "revoked certificates would be admitted; deny their principals by ACLs, and remove this -D option",
    )?;
    refuse(&ALGORITHMS, &property, "these algorithms cannot be restricted; remove this -D option")?;
    if given("ssl.cipher.suites").is_none() {
        refuse(&CIPHERS, &property, "name the suites in ssl.cipher.suites")?;
    }
    Ok(())
}

fn refuse(names: &[&'static str], find: Lookup<'_>, expected: &'static str) -> Result<(), TlsError> {
    names.iter().find_map(|&name| Some(TlsError::Value { name, value: find(name)?, expected })).map_or(Ok(()), Err)
}

#[cfg(test)]
mod tests {
    use super::{SystemProperties, check};

    #[test]
    fn system_property_that_restricts_connections_is_refused() {
        let passes = |options| check(&|_| None, &SystemProperties::parse(options)).is_ok();
        assert!(passes("-Dcom.sun.net.ssl.checkRevocation=false"));
        for option in
            ["-Dcom.sun.net.ssl.checkRevocation=true", "-Djdk.tls.namedGroups=x448", "-Djdk.tls.server.cipherSuites=A"]
        {
            assert!(!passes(option), "{option}");
        }
    }
}
