//! `ottla delegation-tokens`: creates, renews, expires and describes delegation tokens, as `kafka-delegation-tokens` does.

use crate::connection::{Bootstrap, required};
use crate::failure::{Failure, While};
use crate::output::json;
use crate::{output, when};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_client::admin::{NewToken, Token, TokenExpiry, Tokens};
use ottla_client::{Admin, Wait};
use ottla_wire::sasl::token::TokenHmac;
use serde_json::{Value, json};

/// The help text of --command-config.
const LOGIN: &str = "A properties file with a login: brokers give tokens only to those whom they know";

/// How the tool prints times.
const MINUTES: &str = "yyyy-MM-dd'T'HH:mm";

/// What to do with delegation tokens.
#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("action").required(true).args(["create", "renew", "expire", "describe"]))]
#[command(mut_arg("bootstrap_server", required))]
#[command(mut_arg("command_config", |option| required(option).help(LOGIN)))]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Create a token.
    #[arg(long, requires = "max_life_time_period")]
    create: bool,
    /// Renew a token.
    #[arg(long, requires = "hmac", requires = "renew_time_period")]
    renew: bool,
    /// Expire a token.
    #[arg(long, requires = "hmac", requires = "expiry_time_period")]
    expire: bool,
    /// Describe the tokens of --owner-principal, or all that the user may see.
    #[arg(long)]
    describe: bool,
    /// Owner of the token, such as User:alice.
    #[arg(long, conflicts_with_all = ["renew", "expire"])]
    owner_principal: Vec<String>,
    /// Who may renew the token besides its owner, such as User:bob.
    #[arg(long, requires = "create")]
    renewer_principal: Vec<String>,
    /// Longest life of the token in milliseconds; -1 for the broker's delegation.token.max.lifetime.ms.
    #[arg(long, requires = "create", allow_negative_numbers = true)]
    max_life_time_period: Option<i64>,
    /// Time for which the token is renewed, in milliseconds; -1 for the broker's delegation.token.expiry.time.ms.
    #[arg(long, requires = "renew", allow_negative_numbers = true)]
    renew_time_period: Option<i64>,
    /// Time after which the token expires, in milliseconds; -1 for at once.
    #[arg(long, requires = "expire", allow_negative_numbers = true)]
    expiry_time_period: Option<i64>,
    /// HMAC of the token, as --create prints it.
    #[arg(long, conflicts_with_all = ["create", "describe"])]
    hmac: Option<String>,
}

/// Does what the arguments say.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let owners = principals(&arguments.owner_principal)?;
    let renewers = principals(&arguments.renewer_principal)?;
    let given = arguments.hmac.as_deref().unwrap_or_default();
    let hmac = BASE64_STANDARD.decode(given);
    let hmac = TokenHmac::new(&hmac.during(|| "read --hmac".to_owned())?);
    let admin = arguments.bootstrap.admin()?;
    let period = |given: Option<i64>| given.unwrap_or(-1);
    if arguments.create {
        return create(&admin, owners.first(), &renewers, period(arguments.max_life_time_period));
    }
    if arguments.describe {
        return describe(&admin, &owners);
    }
    let (operation, period, expiry): (_, _, fn(TokenHmac, i64) -> TokenExpiry) = if arguments.renew {
        ("renew", period(arguments.renew_time_period), TokenExpiry::renewed)
    } else {
        ("expire", period(arguments.expiry_time_period), TokenExpiry::ending)
    };
    output::line(format_args!(
        "Calling {operation} token operation with hmac :{given} , {operation}-time-period :{period}"
    ));
    let end = admin.alter(expiry(hmac, period)).wait()?;
    output::line(format_args!("Completed {operation} operation. New expiry date : {}", when::formatted(end, MINUTES)));
    Ok(())
}

fn create(admin: &Admin, owner: Option<&String>, renewers: &[String], life_ms: i64) -> Result<(), Failure> {
    output::line(format_args!(
        "Calling create token operation with renewers :{} , max-life-time-period :{life_ms}",
        listed(renewers)
    ));
    let token = renewers.iter().fold(NewToken::living(life_ms), NewToken::renewer);
    let token = owner.into_iter().fold(token, NewToken::owner);
    let token = admin.create(token).wait()?;
    output::line(format_args!("Created delegation token with tokenId : {}", token.id));
    print(&[token]);
    Ok(())
}

fn describe(admin: &Admin, owners: &[String]) -> Result<(), Failure> {
    if owners.is_empty() {
        output::line("Calling describe token operation for current user.");
    } else {
        output::line(format_args!("Calling describe token operation for owners: {}", listed(owners)));
    }
    let tokens = admin.list(owners.iter().fold(Tokens::all(), Tokens::of)).wait()?;
    output::text(format_args!("Total number of tokens : {}", tokens.len()));
    tokens.iter().for_each(|token| json::item(|| as_json(token)));
    print(&tokens);
    Ok(())
}

/// Checks users, such as `User:alice`.
fn principals(texts: &[String]) -> Result<Vec<String>, Failure> {
    let checked = texts.iter().map(|text| {
        let text = text.trim();
        let wrong = || Failure::new(format!("expected a string in format principalType:principalName but got {text}"));
        text.contains(':').then(|| text.to_owned()).ok_or_else(wrong)
    });
    checked.collect()
}

fn listed(principals: &[String]) -> String {
    format!("[{}]", principals.join(", "))
}

fn row(token: &Token) -> [String; 8] {
    let hmac = BASE64_STANDARD.encode(token.hmac.reveal());
    let [issued, expires, ends] = [token.issued, token.expires, token.ends].map(|time| when::formatted(time, MINUTES));
    let (owner, requester) = (token.owner.clone(), token.requester.clone());
    [token.id.clone(), hmac, owner, requester, listed(&token.renewers), issued, expires, ends]
}

fn print(tokens: &[Token]) {
    const HEAD: [&str; 8] = ["TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"];
    const WIDTHS: [usize; 8] = [15, 30, 15, 15, 25, 15, 15, 15];
    let line = |cells: &[String; 8]| {
        let cells = cells.iter().zip(WIDTHS).map(|(cell, width)| format!("{cell:width$}"));
        output::line(format_args!("\n{}", cells.collect::<Vec<_>>().join(" ")));
    };
    line(&HEAD.map(str::to_owned));
    tokens.iter().map(row).for_each(|cells| line(&cells));
}

fn as_json(token: &Token) -> Value {
    json!({
        "token_id": token.id,
        "hmac": BASE64_STANDARD.encode(token.hmac.reveal()),
        "owner": token.owner,
        "requester": token.requester,
        "renewers": token.renewers,
        "issued_ms": token.issued,
        "expires_ms": token.expires,
        "max_ms": token.ends,
    })
}
