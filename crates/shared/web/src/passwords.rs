//! Basic authentication against the password file that a JAAS file names, as in Kafka Connect and Confluent's registry.

use crate::login::{basic_login, is_same};
use md5::{Digest, Md5};
use ottla_auth::jaas::JaasFile;
use ottla_host::disk::Disk;
use ottla_host::java::{JavaError, SystemProperties};
use ottla_host::{properties, text};
use ottla_net::http::HeaderMap;
use ottla_wire::sasl::jaas::LoginModule;
use std::collections::BTreeMap;
use std::path::Path;

const FILE_BYTES_MAX: u64 = 16 << 20;
const JAAS_OPTION: &str = "-Djava.security.auth.login.config=";
/// Its file has lines `name: password`.
const CONNECT_MODULE: &str = "org.apache.kafka.connect.rest.basic.auth.extension.PropertyFileLoginModule";
/// Their files have lines `name: password,role,role`.
const JETTY_MODULES: [&str; 2] = [
    "org.eclipse.jetty.security.jaas.spi.PropertyFileLoginModule",
    "org.eclipse.jetty.jaas.spi.PropertyFileLoginModule",
];

/// Why passwords cannot be checked. No text shows a password.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PasswordError {
    /// The environment variable names no JAAS file.
    #[error("basic authentication needs a JAAS file: set {0}={JAAS_OPTION}FILE in the environment")]
    NoJaasFile(String),
    /// The JAAS file is unreadable.
    #[error(transparent)]
    Jaas(#[from] JavaError),
    /// The JAAS file lacks the section.
    #[error("basic authentication needs a section {0:?} in the JAAS file")]
    NoSection(String),
    /// The section is malformed.
    #[error("{0}")]
    Section(String),
    /// The login module is Java code without a built-in counterpart.
    #[error("the login module {0} cannot run here: use {CONNECT_MODULE} or {jetty}", jetty = JETTY_MODULES[0])]
    Module(String),
    /// The login module names no password file.
    #[error("the login module names no password file: add file=\"PATH\" to it")]
    NoPasswordFile,
    /// The password file is unreadable or has wrong content.
    #[error("{path} cannot be used for basic authentication: {reason}")]
    File {
        /// Its path.
        path: String,
        /// The fault and its remedy.
        reason: String,
    },
}

/// The users of a password file.
pub struct Passwords(BTreeMap<String, User>);

/// A line of a password file.
struct User {
    /// The roles behind the password; Connect's files have none.
    roles: Vec<String>,
    password: Password,
}

enum Password {
    Plain(Vec<u8>),
    /// The digest in small hexadecimal digits.
    Md5(String),
}

fn read(disk: &dyn Disk, path: &str) -> Result<String, String> {
    let bytes = disk.read(Path::new(path), FILE_BYTES_MAX).map_err(|error| error.to_string())?;
    text::decode_properties(&bytes.ok_or("there is no such file")?).map_err(|error| error.to_string())
}

impl Passwords {
    /// Reads the file that a section of the JAAS file names. The class of its login module selects the format. An error
    /// suggests the environment's `variable` as the place for Java's option.
    ///
    /// # Errors
    /// There is no such section, its class is unknown, or the file is unreadable or empty.
    pub fn open(disk: &dyn Disk, variable: &str, section: &str) -> Result<Passwords, PasswordError> {
        let jaas = JaasFile::named_by(&SystemProperties::of_environment())?;
        let jaas = jaas.ok_or_else(|| PasswordError::NoJaasFile(variable.to_owned()))?;
        let modules = jaas.section(section).ok_or_else(|| PasswordError::NoSection(section.to_owned()))?.concat();
        let module = LoginModule::parse(&modules).map_err(|error| PasswordError::Section(error.to_string()))?;
        let class = module.class.as_str();
        let user = match class {
            CONNECT_MODULE => User::of_connect,
            _ if JETTY_MODULES.contains(&class) => User::of_jetty,
            _ => return Err(PasswordError::Module(class.to_owned())),
        };
        let path = module.option("file").ok_or(PasswordError::NoPasswordFile)?;
        let passwords = read(disk, path).and_then(|text| Passwords::parse(&text, user));
        passwords.map_err(|reason| PasswordError::File { path: path.to_owned(), reason })
    }

    fn parse(text: &str, user: fn(&str) -> Option<User>) -> Result<Passwords, String> {
        let mut users = BTreeMap::new();
        for (name, line) in properties::parse(text).map_err(|_| "it has a malformed \\u escape")? {
            let unusable = || format!("the password of {name} is not plain text, MD5:… or OBF:…; replace it");
            users.insert(name.clone(), user(&line).ok_or_else(unusable)?);
        }
        if users.is_empty() {
            return Err("it has no users; add a line `name: password`".to_owned());
        }
        Ok(Passwords(users))
    }

    /// Returns the roles of the user whose name and password a request carries.
    pub(crate) fn roles(&self, headers: &HeaderMap) -> Option<&[String]> {
        let (name, password) = basic_login(headers)?;
        self.0.get(&name).filter(|user| user.password.is(password.reveal().as_bytes())).map(|user| &user.roles[..])
    }
}

impl User {
    fn of_connect(line: &str) -> Option<User> {
        Some(User { roles: Vec::new(), password: Password::Plain(line.into()) })
    }

    fn of_jetty(line: &str) -> Option<User> {
        let mut parts = line.split(',').map(str::trim);
        let stored = parts.next().filter(|stored| !stored.is_empty())?;
        let password = match stored.split_once(':') {
            Some(("MD5", digest)) => Password::Md5(digest.to_ascii_lowercase()),
            Some(("OBF", hidden)) => Password::Plain(deobfuscate(hidden)?),
            Some(("CRYPT" | "MD" | "PBKDF2", _)) => return None,
            Some(_) | None => Password::Plain(stored.into()),
        };
        Some(User { roles: parts.map(str::to_owned).collect(), password })
    }
}

impl Password {
    fn is(&self, given: &[u8]) -> bool {
        match self {
            Password::Plain(password) => is_same(password, given),
            Password::Md5(digest) => {
                let given = format!("{:032x}", u128::from_be_bytes(Md5::digest(given).into()));
                is_same(digest.as_bytes(), given.as_bytes())
            }
        }
    }
}

/// Reverses Jetty's `OBF:`. Four digits of base 36 hold 127 plus the sum, and 127 plus the difference, of a byte and another.
fn deobfuscate(text: &str) -> Option<Vec<u8>> {
    let byte = |digits: &[u8]| {
        let digits = str::from_utf8(digits).ok().filter(|digits| digits.len() == 4)?;
        let number = u32::from_str_radix(digits, 36).ok()?;
        u8::try_from((number / 256 + number % 256).checked_sub(254)? / 2).ok()
    };
    text.as_bytes().chunks(4).map(byte).collect()
}

#[cfg(test)]
mod tests {
    use super::{HeaderMap, Passwords, User};
    use ottla_net::http::basic;
    use ottla_net::http::header::AUTHORIZATION;

    fn roles(passwords: &Passwords, name: &str, password: &str) -> Option<String> {
        let headers = HeaderMap::from_iter([(AUTHORIZATION, basic(name, password))]);
        passwords.roles(&headers).map(|roles| roles.join(" "))
    }

    #[test]
    fn jetty_file_has_roles_and_three_forms_of_passwords() {
        let text = "a: pass:word, admin,dev\r\nb: MD5:5F4DCC3B5AA765D61D8327DEB882CF99,dev\nc: OBF:1v2j1uum1xtv1zej1zer1xtn1uvk1v1v";
        let passwords = Passwords::parse(text, User::of_jetty).unwrap();
        assert_eq!(roles(&passwords, "a", "pass:word").unwrap(), "admin dev");
        assert_eq!(roles(&passwords, "b", "password").unwrap(), "dev");
        assert_eq!(roles(&passwords, "c", "password").unwrap(), "");
        for (name, password) in [("a", "pass"), ("a", ""), ("b", "MD5:5F4DCC3B5AA765D61D8327DEB882CF99"), ("d", "")] {
            assert_eq!(roles(&passwords, name, password), None);
        }
        assert!(passwords.roles(&HeaderMap::new()).is_none());
    }

    #[test]
    fn comma_is_part_of_a_password_in_connect() {
        let passwords = Passwords::parse("a: b,c", User::of_connect).unwrap();
        assert!(roles(&passwords, "a", "b,c").is_some() && roles(&passwords, "a", "b").is_none());
    }

    #[test]
    fn file_without_usable_passwords_is_refused() {
        for text in ["# empty", "a: CRYPT:adpexzg3FUZAk", "a: OBF:1", "a:"] {
            assert!(Passwords::parse(text, User::of_jetty).is_err(), "{text}");
        }
    }
}
