//! SCRAM credentials of users: the password is salted and hashed here and never sent (KIP-554).

use super::Ended;
use super::changes::Changes;
use super::entity::{Entity, Kind};
use super::quotas;
use crate::connection::Trouble;
use crate::failure::Failure;
use crate::output::{self, json};
use ottla_client::admin::{User, Users};
use ottla_client::{Admin, Wait};
use ottla_wire::error::ErrorCode;
use ottla_wire::sasl::scram::{ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};
use serde_json::{Value, json};

/// Whether the changes are about credentials and not about quotas; refuses both at once, and names of neither.
pub(super) fn is_meant(entities: &[Entity], changes: &Changes) -> Result<bool, Failure> {
    if entities[0].kind == Kind::Ips {
        return Ok(false);
    }
    let only_quotas = entities.iter().any(|entity| entity.kind == Kind::Clients);
    let (allowed, of) =
        if only_quotas { ("quota", Kind::Clients) } else { ("quota and SCRAM credential", Kind::Users) };
    let known =
        |name: &str| quotas::OF_CLIENTS.contains(&name) || (!only_quotas && ScramMechanism::of_name(name).is_some());
    let added: Vec<&str> = changes.added.keys().map(String::as_str).filter(|name| !known(name)).collect();
    let removed: Vec<&str> = changes.removed.iter().map(String::as_str).filter(|name| !known(name)).collect();
    for (unknown, verb) in [(added, "added"), (removed, "deleted")] {
        if !unknown.is_empty() {
            return Err(Failure::new(format!(
                "Only {allowed} configs can be {verb} for '{}' using --bootstrap-server. Unexpected config names: {}",
                of.name(),
                unknown.join(",")
            )));
        }
    }
    let credentials = changes.names().filter(|name| ScramMechanism::of_name(name).is_some()).count();
    if credentials > 0 && entities[0].name.as_deref() == Some("") {
        let text = "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials \
                    using --bootstrap-server.";
        return Err(Failure::new(text));
    }
    if credentials > 0 && credentials < changes.names().count() {
        let text = "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using \
                    --bootstrap-server.";
        return Err(Failure::new(text));
    }
    Ok(credentials > 0)
}

/// Prints which credentials each user has, unless clients or a default are meant, which have none.
pub(super) fn describe(admin: &Admin, entities: &[Entity]) -> Result<(), Ended> {
    let [Entity { kind: Kind::Users, name }] = entities else { return Ok(()) };
    if name.as_deref() == Some("") {
        return Ok(());
    }
    let users = name.iter().fold(Users::all(), Users::named);
    for (user, credentials) in admin.list(users).wait()? {
        let of = format!("SCRAM credential configs for user-principal '{user}'");
        let credentials = match credentials {
            Ok(credentials) => credentials,
            Err(error) if error.code() == Some(ErrorCode::RESOURCE_NOT_FOUND) => continue,
            Err(error) => {
                let why = Trouble::from(error).to_string();
                let why = why.strip_prefix("org.apache.kafka.common.errors.").unwrap_or(&why);
                output::problem(format_args!("Error retrieving {of}: {why}"));
                continue;
            }
        };
        let iterations =
            credentials.iter().map(|it| (it.mechanism.map_or("UNKNOWN", ScramMechanism::name), it.iterations));
        json::item(|| json!({ "entity": { "user": user }, "scram_iterations": iterations.collect::<Value>() }));
        let shown = credentials.iter().map(|credential| {
            let mechanism = credential.mechanism.map_or("UNKNOWN", ScramMechanism::name);
            format!("{mechanism}=iterations={}", credential.iterations)
        });
        output::line(format_args!("{of} are {}", shown.collect::<Vec<_>>().join(", ")));
    }
    Ok(())
}

/// Sets and removes credentials of one user.
pub(super) fn alter(admin: &Admin, user: &Entity, changes: &Changes) -> Result<(), Ended> {
    let removed = changes.removed.iter().filter_map(|name| ScramMechanism::of_name(name));
    let mut user = removed.fold(User::named(user.name.as_deref().unwrap_or_default()), User::without);
    for (mechanism, credential) in &changes.added {
        let Some(mechanism) = ScramMechanism::of_name(mechanism) else { continue };
        let (iterations, password) = parse(mechanism, credential)?;
        user = user.hashed_password(mechanism, password, iterations);
    }
    Ok(admin.alter(user).wait()?)
}

/// Reads `password=…` or `iterations=N,password=…`.
fn parse(mechanism: ScramMechanism, text: &str) -> Result<(i32, &str), Failure> {
    let name = mechanism.name();
    let invalid = || Failure::new(format!("Invalid credential property {name}={text}"));
    let (iterations, rest) = match text.strip_prefix("iterations=") {
        Some(rest) => rest.split_once(',').ok_or_else(invalid)?,
        None => ("-1", text),
    };
    let password = rest.strip_prefix("password=").ok_or_else(invalid)?;
    let iterations = match iterations.parse().map_err(|_| invalid())? {
        -1 => ITERATIONS_MIN,
        given => given,
    };
    if iterations < ITERATIONS_MIN {
        let text = format!("Iterations {iterations} is less than the minimum {ITERATIONS_MIN} required for {name}");
        return Err(Failure::new(text));
    }
    if iterations > ITERATIONS_MAX {
        let text = format!("Iterations {iterations} is greater than the maximum {ITERATIONS_MAX} allowed for {name}");
        return Err(Failure::new(text));
    }
    Ok((iterations, password))
}

#[cfg(test)]
mod tests {
    use super::{ScramMechanism, parse};

    #[test]
    fn a_credential_has_a_password_and_perhaps_iterations() {
        let read = |text| parse(ScramMechanism::Sha256, text).ok();
        assert_eq!(read("password=a,b"), Some((4096, "a,b")));
        assert_eq!(read("iterations=8192,password=secret"), Some((8192, "secret")));
        for wrong in ["secret", "iterations=8192", "iterations=10,password=x", "iterations=99999,password=x"] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn the_salted_password_is_that_of_rfc_7677() {
        // The exchange in section 3 of the RFC: the stored key of user "user" with password "pencil".
        let salt = [0x5b, 0x6d, 0x99, 0x68, 0x9d, 0x12, 0x35, 0x8e, 0xec, 0xa0, 0x4b, 0x14, 0x12, 0x36, 0xfa, 0x81];
        let salted = ScramMechanism::Sha256.salted("pencil", &salt, 4096);
        let hex = data_encoding::HEXLOWER.encode(&salted);
        assert_eq!(hex, "c4a49510323ab4f952cac1fa99441939e78ea74d6be81ddf7096e87513dc615d");
    }
}
