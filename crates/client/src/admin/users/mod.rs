//! Credentials of users who log in by SCRAM (KIP-554).

pub(super) mod acls;
pub(super) mod authorized;
pub(super) mod quotas;
pub(super) mod tokens;

use crate::admin::{Admin, Alter, List, item, missing, read};
use crate::cluster::{RequestError, Route};
use ottla_host::CollectTree;
use ottla_messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ottla_messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResult, UserName,
};
use ottla_wire::sasl::Secret;
use ottla_wire::sasl::scram::{ITERATIONS_MIN, ScramMechanism};
use std::collections::BTreeMap;

/// Bytes of a salt.
const SALT: usize = 16;

/// Users who have credentials.
#[derive(Clone, Default, Debug)]
pub struct Users {
    /// None for all.
    names: Option<Vec<String>>,
}

/// A credential without its secret.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ScramCredential {
    /// Its mechanism, None if this client does not know it.
    pub mechanism: Option<ScramMechanism>,
    /// How often the password is hashed.
    pub iterations: i32,
}

/// One user, with changes to the credentials.
#[derive(Clone, Debug)]
pub struct User {
    name: String,
    given: Vec<(ScramMechanism, Secret, i32)>,
    removed: Vec<ScramMechanism>,
}

impl Users {
    /// All users.
    #[must_use]
    pub fn all() -> Users {
        Users::default()
    }

    /// Only this user, or others given the same way.
    #[must_use]
    pub fn named(mut self, name: impl Into<String>) -> Users {
        self.names.get_or_insert_default().push(name.into());
        self
    }
}

impl User {
    /// The user with this name.
    pub fn named(name: impl Into<String>) -> User {
        User { name: name.into(), given: Vec::new(), removed: Vec::new() }
    }

    /// Sets the password for a mechanism.
    #[must_use]
    pub fn password(self, mechanism: ScramMechanism, password: impl Into<String>) -> User {
        self.hashed_password(mechanism, password, ITERATIONS_MIN)
    }

    /// Like [`User::password`], hashed more often than the 4,096 times that are the least.
    #[must_use]
    pub fn hashed_password(mut self, mechanism: ScramMechanism, password: impl Into<String>, iterations: i32) -> User {
        self.given.push((mechanism, Secret::new(password), iterations));
        self
    }

    /// Removes the password for a mechanism.
    #[must_use]
    pub fn without(mut self, mechanism: ScramMechanism) -> User {
        self.removed.push(mechanism);
        self
    }
}

impl List for Users {
    /// A user without credentials has the error `RESOURCE_NOT_FOUND`.
    type Found = BTreeMap<String, Result<Vec<ScramCredential>, RequestError>>;

    async fn list(self, admin: &Admin) -> Result<Self::Found, RequestError> {
        let names = self.names.as_ref();
        // An empty list stands for all users, as null does. Kafka 4.4 never responds if it refuses a request with null.
        let users = Some(names.into_iter().flatten().map(|name| UserName { name: name.as_str().into() }).collect());
        let reply = admin.ask(&Route::Any, &DescribeUserScramCredentialsRequest { users }).await?;
        let response = read(&reply)?;
        item("the list of users", response.error_code, response.error_message.as_deref())?;
        Ok(response.results.iter().map(|result| (result.user.to_string(), credentials(result))).collect_tree())
    }
}

fn credentials(result: &DescribeUserScramCredentialsResult<'_>) -> Result<Vec<ScramCredential>, RequestError> {
    item(format_args!("user {}", result.user), result.error_code, result.error_message.as_deref())?;
    let credential = |info: &CredentialInfo| ScramCredential {
        mechanism: ScramMechanism::of_number(info.mechanism),
        iterations: info.iterations,
    };
    Ok(result.credential_infos.iter().map(credential).collect())
}

impl Alter for User {
    type Altered = ();

    /// The passwords are salted and hashed here, and never sent.
    async fn alter(self, admin: &Admin) -> Result<(), RequestError> {
        let chance = &admin.cluster().host().chance;
        let upsertion = |(mechanism, password, iterations): &(ScramMechanism, Secret, i32)| {
            let mut salt = [0; SALT];
            chance.fill("scram salt", &mut salt);
            ScramCredentialUpsertion {
                name: self.name.as_str().into(),
                mechanism: mechanism.number(),
                iterations: *iterations,
                salted_password: mechanism.salted(password.reveal(), &salt, iterations.unsigned_abs()).into(),
                salt: salt.to_vec().into(),
            }
        };
        let deletion = |mechanism: &ScramMechanism| ScramCredentialDeletion {
            name: self.name.as_str().into(),
            mechanism: mechanism.number(),
        };
        let request = AlterUserScramCredentialsRequest {
            deletions: self.removed.iter().map(deletion).collect(),
            upsertions: self.given.iter().map(upsertion).collect(),
        };
        let reply = admin.ask(&Route::Controller, &request).await?;
        let response = read(&reply)?;
        let subject = format!("user {}", self.name);
        let result = response.results.first().ok_or_else(|| missing(&subject))?;
        item(&subject, result.error_code, result.error_message.as_deref())
    }
}
