//! Exchanges as text: tokens of the client in, what the server answers out.

use super::client;
use super::server::{AuthenticationError, Bearer, Delegated, Directory, Exchange, Proven, Step, Ticketed};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_wire::sasl::client::Login;
use ottla_wire::sasl::jaas::LoginModule;
use ottla_wire::sasl::scram::{Credential, ScramMechanism};
use ottla_wire::sasl::{Mechanism, Secret};

/// Salt and nonces of RFC 7677, section 3.
const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";
const SERVER_NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const CLIENT_NONCE: &str = "rOprNGfwEbeRWgbNEkqO";

/// Knows `user` with the password `pencil`, `old` with too few iterations, the delegation token `id7` of `user`, and the bearer
/// token `good`.
struct Known;

fn credential(mechanism: ScramMechanism, password: &str, iterations: i32) -> Credential {
    let salt = BASE64_STANDARD.decode(SALT).expect("a salt");
    Credential::of_password(mechanism, &Secret::new(password), &salt, iterations)
}

impl Directory for Known {
    fn has_password(&self, user: &str, password: &Secret) -> bool {
        (user, password.reveal()) == ("user", "pencil")
    }

    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        match user {
            "user" | "a,b=c" => Some(credential(mechanism, "pencil", 4096)),
            "old" => Some(credential(mechanism, "pencil", 100)),
            _ => None,
        }
    }

    fn token(&self, mechanism: ScramMechanism, id: &str) -> Option<Delegated> {
        let delegated = || Delegated {
            credential: credential(mechanism, "hmac", 4096),
            owner: "user".to_owned(),
            expires_ms: 5000,
        };
        (id == "id7").then(delegated)
    }

    fn bearer(&self, token: &Secret) -> Result<Bearer, String> {
        match token.reveal() {
            "good" => Ok(Bearer { user: "user".to_owned(), expires_ms: 6000 }),
            _ => Err("its signature is wrong".to_owned()),
        }
    }

    fn ticket(&self, _: &[u8]) -> Result<Ticketed, String> {
        Err("no ticket counts".to_owned())
    }
}

/// A token of a script: `^@` and `^A` are control characters, `…` a field that is too long to be written out.
fn read(text: &str) -> Vec<u8> {
    text.replace("^@", "\0").replace("^A", "\u{1}").into_bytes()
}

fn shown(token: &[u8]) -> String {
    String::from_utf8_lossy(token).replace('\0', "^@").replace('\u{1}', "^A")
}

fn proven(proven: &Proven) -> String {
    let Proven { user, is_by_token, expires_ms } = proven;
    let by = if *is_by_token { " by a delegation token" } else { "" };
    let until = expires_ms.map_or_else(String::new, |at| format!(" until {at}"));
    format!("proven {user}{by}{until}\n")
}

fn outcome(step: Result<Step, AuthenticationError>) -> String {
    match step {
        Ok(Step::Challenge(token)) => format!("challenge {}\n", shown(&token)),
        Ok(Step::Proven(token, who)) if token.is_empty() => proven(&who),
        Ok(Step::Proven(token, who)) => format!("last {}\n{}", shown(&token), proven(&who)),
        Err(error @ AuthenticationError::Told(_)) => format!("told: {error}\n"),
        Err(
            error @ (AuthenticationError::Hidden(_) | AuthenticationError::Token(_) | AuthenticationError::Kerberos(_)),
        ) => format!("hidden: {error}\n"),
    }
}

/// Both ends of this library, token by token.
fn both_ends(login: Login) -> String {
    let mut server = Exchange::new(login.mechanism());
    let (mut client, mut token) = client::Exchange::begin(login, CLIENT_NONCE);
    let mut out = String::new();
    loop {
        out += &format!("> {}\n", shown(&token));
        let step = server.step(&token, &Known, SERVER_NONCE);
        let Ok(Step::Challenge(answer) | Step::Proven(answer, _)) = &step else { return out + &outcome(step) };
        match client.step(answer) {
            Ok(Some(next)) => token = next,
            Ok(None) => return out + &outcome(step) + "the client is content\n",
            Err(error) => return out + &outcome(step) + &format!("client: {error}\n"),
        }
    }
}

fn login(words: &[&str]) -> Login {
    let [mechanism, user, password] = words else { panic!("login MECHANISM USER PASSWORD") };
    let (user, password) = ((*user).to_owned(), Secret::new(*password));
    match Mechanism::of_name(mechanism.trim_end_matches("/token")).expect("a mechanism") {
        Mechanism::Plain => Login::Plain { user, password },
        Mechanism::OauthBearer => Login::Bearer(password),
        Mechanism::Gssapi => panic!("Kerberos has tests of its own"),
        Mechanism::Scram(scram) => {
            Login::Scram { mechanism: scram, user, password, is_token: mechanism.ends_with("/token") }
        }
    }
}

fn jaas(text: &str) -> String {
    match LoginModule::parse(&text.replace("\\n", "\n")) {
        Ok(LoginModule { class, options }) => {
            let options = options.iter().map(|(name, value)| format!("{name} = {:?}\n", value.reveal()));
            format!("{class}\n{}", options.collect::<String>())
        }
        Err(error) => format!("{error}\n"),
    }
}

fn run(exchange: &mut Exchange, line: &str) -> String {
    let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
    match verb {
        "begin" => {
            *exchange = Exchange::new(Mechanism::of_name(rest).expect("a mechanism"));
            String::new()
        }
        "client" => outcome(exchange.step(&read(rest), &Known, SERVER_NONCE)),
        "login" => both_ends(login(&rest.split(' ').collect::<Vec<_>>())),
        "jaas" => jaas(rest),
        other => panic!("{other} is no command"),
    }
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("sasl/scripts").check_all(|| Exchange::new(Mechanism::Plain), run);
}

#[test]
fn secrets_are_not_printed() {
    let module = LoginModule::parse(r#"a.b required password="hunter2";"#).expect("a module");
    let login = login(&["PLAIN", "user", "hunter2"]);
    let (exchange, _) = client::Exchange::begin(login.clone(), CLIENT_NONCE);
    let credential = credential(ScramMechanism::Sha256, "hunter2", 4096);
    let shown = format!("{module:?} {login:?} {exchange:?} {credential:?}");
    assert!(!shown.contains("hunter2") && shown.contains("[hidden]"), "{shown}");
}
