//! What a client sends before it is known.

use ottla_auth::sasl::server::{Bearer, Delegated, Directory, Exchange, Step, Ticketed};
use ottla_wire::sasl::jaas::LoginModule;
use ottla_wire::sasl::scram::{Credential, ScramMechanism};
use ottla_wire::sasl::{Mechanism, Secret};
use std::sync::OnceLock;

/// Knows one user, whose password no input has.
struct Known;

impl Directory for Known {
    fn has_password(&self, _: &str, _: &Secret) -> bool {
        false
    }

    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        static CREDENTIALS: OnceLock<[Credential; 2]> = OnceLock::new();
        let password = Secret::new("a password that no input has");
        let made = || ScramMechanism::ALL.map(|one| Credential::of_password(one, &password, b"salt", 4096));
        let known = &CREDENTIALS.get_or_init(made)[usize::from(mechanism == ScramMechanism::Sha512)];
        (user == "user").then(|| known.clone())
    }

    fn token(&self, _: ScramMechanism, _: &str) -> Option<Delegated> {
        None
    }

    fn bearer(&self, _: &Secret) -> Result<Bearer, String> {
        Err("no token counts".to_owned())
    }

    fn ticket(&self, _: &[u8]) -> Result<Ticketed, String> {
        Err("no ticket counts".to_owned())
    }
}

/// A mechanism by its place, then tokens, each ended by a line feed: nobody gets in without a password.
pub fn sasl(data: &[u8]) {
    let Some((first, rest)) = data.split_first() else { return };
    let mechanism = Mechanism::ALL[usize::from(*first) % Mechanism::ALL.len()];
    let mut exchange = Exchange::new(mechanism);
    for token in rest.split(|byte| *byte == b'\n') {
        match exchange.step(token, &Known, "nonce") {
            Ok(Step::Challenge(_)) => {}
            Ok(Step::Proven(_, proven)) => panic!("{proven:?} has no password"),
            Err(_) => return,
        }
    }
}

/// A JAAS string of a settings file.
pub fn jaas(data: &[u8]) {
    let _ = LoginModule::parse(&String::from_utf8_lossy(data));
}
