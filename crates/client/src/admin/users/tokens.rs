//! Delegation tokens: short-lived logins for programs that shall not know a password (KIP-48).
//!
//! Periods are in ms. A negative one stands for what the brokers have set.

use crate::admin::boxed;
use crate::admin::{Admin, Alter, Create, List, item, read};
use crate::cluster::{RequestError, Route};
use ottla_messages::create_delegation_token::{CreatableRenewers, CreateDelegationTokenRequest};
use ottla_messages::describe_delegation_token::{
    DescribeDelegationTokenOwner, DescribeDelegationTokenRequest, DescribedDelegationToken,
};
use ottla_messages::expire_delegation_token::ExpireDelegationTokenRequest;
use ottla_messages::renew_delegation_token::RenewDelegationTokenRequest;
use ottla_wire::sasl::token::TokenHmac;

/// Subject of the errors.
const SUBJECT: &str = "the delegation token";
/// Kind of a principal that names none.
const USER: &str = "User";

/// A token that is to be made. Users are named as in ACLs, such as `User:alice`.
#[derive(Clone, Debug)]
pub struct NewToken {
    owner: Option<String>,
    renewers: Vec<String>,
    life_ms: i64,
}

/// A token that was made. Clients log in by SCRAM with its id as name and the HMAC as password.
#[derive(Clone, PartialEq, Debug)]
pub struct Token {
    /// Its id.
    pub id: String,
    /// Proves that a client has the token.
    pub hmac: TokenHmac,
    /// Whom the token speaks for.
    pub owner: String,
    /// Who has asked for it.
    pub requester: String,
    /// Who may renew it besides the owner.
    pub renewers: Vec<String>,
    /// When it was made, in ms since 1970.
    pub issued: i64,
    /// When it ends unless it is renewed.
    pub expires: i64,
    /// When it ends at the latest.
    pub ends: i64,
}

/// Another end for a token.
#[derive(Clone, Debug)]
pub struct TokenExpiry {
    hmac: TokenHmac,
    period_ms: i64,
    is_renewed: bool,
}

/// The tokens that one may see.
#[derive(Clone, Default, Debug)]
pub struct Tokens {
    /// None for all.
    owners: Option<Vec<String>>,
}

impl NewToken {
    /// A token that lives for so long at the most, for the user who asks.
    pub fn living(life_ms: i64) -> NewToken {
        NewToken { owner: None, renewers: Vec::new(), life_ms }
    }

    /// Has the token speak for another user.
    #[must_use]
    pub fn owner(self, owner: impl Into<String>) -> NewToken {
        NewToken { owner: Some(owner.into()), ..self }
    }

    /// Lets another user renew the token.
    #[must_use]
    pub fn renewer(mut self, renewer: impl Into<String>) -> NewToken {
        self.renewers.push(renewer.into());
        self
    }
}

impl TokenExpiry {
    /// Renews a token for so long.
    pub fn renewed(hmac: TokenHmac, period_ms: i64) -> TokenExpiry {
        TokenExpiry { hmac, period_ms, is_renewed: true }
    }

    /// Has a token end after so long. A negative time ends it now.
    pub fn ending(hmac: TokenHmac, period_ms: i64) -> TokenExpiry {
        TokenExpiry { hmac, period_ms, is_renewed: false }
    }
}

impl Tokens {
    /// All tokens.
    #[must_use]
    pub fn all() -> Tokens {
        Tokens::default()
    }

    /// Only tokens that this user owns or may renew, or others given the same way.
    #[must_use]
    pub fn of(mut self, owner: impl Into<String>) -> Tokens {
        self.owners.get_or_insert_default().push(owner.into());
        self
    }
}

/// Kind and name of a user.
fn parts(user: &str) -> (&str, &str) {
    user.split_once(':').unwrap_or((USER, user))
}

impl Create for NewToken {
    type Created = Token;

    fn create(self, admin: &Admin) -> impl Future<Output = Result<Token, RequestError>> + Send {
        boxed(async move {
            // Without an owner the token speaks for who asks for it.
            let (kind, name) = self.owner.as_deref().map_or(("", ""), parts);
            let renewer = |renewer: &'_ String| {
                let (kind, name) = parts(renewer);
                CreatableRenewers { principal_type: kind.to_owned().into(), principal_name: name.to_owned().into() }
            };
            let request = CreateDelegationTokenRequest {
                owner_principal_type: Some(kind.into()),
                owner_principal_name: Some(name.into()),
                renewers: self.renewers.iter().map(renewer).collect(),
                max_lifetime_ms: self.life_ms,
            };
            let reply = admin.ask(&Route::Any, &request).await?;
            let response = read(&reply)?;
            item(SUBJECT, response.error_code, None)?;
            let owner = format!("{}:{}", response.principal_type, response.principal_name);
            // Brokers that do not know of requesters make tokens for these alone.
            let requester = match &*response.token_requester_principal_name {
                "" => owner.clone(),
                name => format!("{}:{name}", response.token_requester_principal_type),
            };
            Ok(Token {
                id: response.token_id.to_string(),
                hmac: TokenHmac::new(&response.hmac),
                owner,
                requester,
                renewers: self.renewers,
                issued: response.issue_timestamp_ms,
                expires: response.expiry_timestamp_ms,
                ends: response.max_timestamp_ms,
            })
        })
    }
}

impl Alter for TokenExpiry {
    /// When the token ends now, in ms since 1970.
    type Altered = i64;

    async fn alter(self, admin: &Admin) -> Result<i64, RequestError> {
        let hmac = self.hmac.reveal().into();
        if self.is_renewed {
            let request = RenewDelegationTokenRequest { hmac, renew_period_ms: self.period_ms };
            let reply = admin.ask(&Route::Any, &request).await?;
            let response = read(&reply)?;
            return item(SUBJECT, response.error_code, None).map(|()| response.expiry_timestamp_ms);
        }
        let request = ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: self.period_ms };
        let reply = admin.ask(&Route::Any, &request).await?;
        let response = read(&reply)?;
        item(SUBJECT, response.error_code, None).map(|()| response.expiry_timestamp_ms)
    }
}

impl List for Tokens {
    type Found = Vec<Token>;

    async fn list(self, admin: &Admin) -> Result<Vec<Token>, RequestError> {
        let owner = |owner: &'_ String| {
            let (kind, name) = parts(owner);
            DescribeDelegationTokenOwner {
                principal_type: kind.to_owned().into(),
                principal_name: name.to_owned().into(),
            }
        };
        let owners = self.owners.as_ref().map(|owners| owners.iter().map(owner).collect());
        let reply = admin.ask(&Route::Any, &DescribeDelegationTokenRequest { owners }).await?;
        let response = read(&reply)?;
        item("the list of delegation tokens", response.error_code, None)?;
        Ok(response.tokens.iter().map(described).collect())
    }
}

fn described(token: &DescribedDelegationToken<'_>) -> Token {
    let renewers = token.renewers.iter().map(|one| format!("{}:{}", one.principal_type, one.principal_name));
    Token {
        id: token.token_id.to_string(),
        hmac: TokenHmac::new(&token.hmac),
        owner: format!("{}:{}", token.principal_type, token.principal_name),
        requester: format!("{}:{}", token.token_requester_principal_type, token.token_requester_principal_name),
        renewers: renewers.collect(),
        issued: token.issue_timestamp,
        expires: token.expiry_timestamp,
        ends: token.max_timestamp,
    }
}
