//! `--add-scram SCRAM-SHA-256=[name=alice,password=…]`: users who can log in from the first start on (KIP-900).

use crate::failure::Failure;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_host::Chance;
use ottla_messages::records::metadata::MetadataRecord;
use ottla_metadata::controller::credential_record;
use ottla_wire::sasl::Secret;
use ottla_wire::sasl::scram::{Credential, ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};
use std::collections::BTreeMap;

/// Bytes of a salt that the user does not give.
const SALT: usize = 16;

/// Reads one argument and makes the record that the metadata begin with.
pub(super) fn record(chance: &dyn Chance, argument: &str) -> Result<MetadataRecord<'static>, Failure> {
    // The text has a password in it: errors name the mechanism and the part, not the values.
    let (mechanism, rest) = argument
        .trim()
        .split_once('=')
        .ok_or_else(|| Failure::new("Failed to find equals sign in SCRAM argument of --add-scram"))?;
    let mechanism = ScramMechanism::of_name(mechanism)
        .ok_or_else(|| Failure::new(format!("The add-scram mechanism {mechanism} is not supported.")))?;
    let rest = rest.strip_prefix('[').ok_or_else(|| Failure::new("Expected configuration string to start with ["))?;
    let rest = rest.strip_suffix(']').ok_or_else(|| Failure::new("Expected configuration string to end with ]"))?;
    let mut parts = parts(rest)?;
    let name = parts.remove("name").ok_or_else(|| Failure::new("You must supply 'name' to add-scram"))?;
    let salt = parts.remove("salt").map(|text| decoded("salt", text)).transpose()?;
    let iterations = iterations(mechanism, parts.remove("iterations"))?;
    let credential = match (parts.remove("password"), parts.remove("saltedpassword"), salt) {
        (Some(password), _, salt) => {
            let salt = salt.unwrap_or_else(|| fresh_salt(chance));
            Credential::of_password(mechanism, &Secret::new(password), &salt, iterations)
        }
        (None, Some(salted), Some(salt)) => {
            Credential::of_salted(mechanism, &decoded("saltedPassword", salted)?, &salt, iterations)
        }
        (None, Some(_), None) => {
            return Err(Failure::new("You must supply 'salt' with 'saltedpassword' to add-scram"));
        }
        (None, None, _) => {
            return Err(Failure::new("You must supply one of 'password' or 'saltedpassword' to add-scram"));
        }
    };
    if !parts.is_empty() {
        let names: Vec<&str> = parts.into_keys().collect();
        return Err(Failure::new(format!("Unknown SCRAM configurations: {}", names.join(", "))));
    }
    Ok(credential_record(name, mechanism, credential))
}

/// Reads `name=value` pairs; quotation marks around a value are not part of it.
fn parts(text: &str) -> Result<BTreeMap<&str, &str>, Failure> {
    let mut parts = BTreeMap::new();
    for part in text.split(',') {
        let (name, value) =
            part.split_once('=').ok_or_else(|| Failure::new("No equals sign found in a SCRAM component"))?;
        let bare = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
        parts.insert(name, bare.unwrap_or(value));
    }
    Ok(parts)
}

fn decoded(name: &str, text: &str) -> Result<Vec<u8>, Failure> {
    BASE64_STANDARD.decode(text).map_err(|error| Failure::new(format!("Failed to decode given {name}: {error}")))
}

fn iterations(mechanism: ScramMechanism, text: Option<&str>) -> Result<i32, Failure> {
    let Some(text) = text else { return Ok(ITERATIONS_MIN) };
    let count = text.parse().map_err(|_| Failure::new(format!("Failed to parse iterations count: {text}")))?;
    let of = mechanism.name();
    match count {
        ..ITERATIONS_MIN => {
            Err(Failure::new(format!("The 'iterations' value must be >= {ITERATIONS_MIN} for add-scram using {of}")))
        }
        ITERATIONS_MIN..=ITERATIONS_MAX => Ok(count),
        _ => Err(Failure::new(format!("The 'iterations' value must be <= {ITERATIONS_MAX} for add-scram using {of}"))),
    }
}

fn fresh_salt(chance: &dyn Chance) -> Vec<u8> {
    let mut salt = vec![0; SALT];
    chance.fill("scram salt", &mut salt);
    salt
}

#[cfg(test)]
mod tests {
    use super::record;
    use ottla_host::Chance;
    use ottla_messages::records::metadata::MetadataRecord;

    struct Sevens;

    impl Chance for Sevens {
        fn fill(&self, _: &'static str, bytes: &mut [u8]) {
            bytes.fill(7);
        }
    }

    fn read(text: &str) -> Result<(String, i8, i32, usize), String> {
        match record(&Sevens, text).map_err(|error| error.to_string())? {
            MetadataRecord::UserScramCredential(record) => {
                Ok((record.name.to_string(), record.mechanism, record.iterations, record.stored_key.len()))
            }
            other => Err(format!("{other:?}")),
        }
    }

    #[test]
    fn arguments_are_those_of_kafka_s_tool() {
        let plain = read("SCRAM-SHA-256=[name=alice,password=\"secret\"]");
        assert_eq!(plain, Ok(("alice".to_owned(), 1, 4096, 32)));
        let salted = read("SCRAM-SHA-512=[name=alice,iterations=8192,salt=\"N3E=\",saltedpassword=\"YCE=\"]");
        assert_eq!(salted, Ok(("alice".to_owned(), 2, 8192, 64)));
    }

    #[test]
    fn wrong_argument_is_refused_without_its_password() {
        for (text, why) in [
            ("SCRAM-SHA-256", "equals sign"),
            ("SCRAM-MD5=[name=a,password=hunter2]", "SCRAM-MD5 is not supported"),
            ("SCRAM-SHA-256=name=a,password=hunter2]", "start with ["),
            ("SCRAM-SHA-256=[name=a,password=hunter2", "end with ]"),
            ("SCRAM-SHA-256=[password=hunter2]", "'name'"),
            ("SCRAM-SHA-256=[name=a]", "one of 'password'"),
            ("SCRAM-SHA-256=[name=a,saltedpassword=YCE=]", "'salt' with"),
            ("SCRAM-SHA-256=[name=a,password=hunter2,iterations=10]", ">= 4096"),
            ("SCRAM-SHA-256=[name=a,password=hunter2,iterations=99999]", "<= 16384"),
            ("SCRAM-SHA-256=[name=a,password=hunter2,colour=red]", "colour"),
            ("SCRAM-SHA-256=[name=a,hunter2]", "component"),
        ] {
            let told = read(text).expect_err(text);
            assert!(told.contains(why) && !told.contains("hunter2"), "{text}: {told}");
        }
    }
}
