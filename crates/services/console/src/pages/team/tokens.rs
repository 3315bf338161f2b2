//! Delegation tokens. A token's HMAC is its password, so it appears only once, in the response to its creation.

use super::rule::{principal, who};
use super::tabs::{self, Listed};
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number;
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_client::admin::{NewToken, Token, TokenExpiry, Tokens};
use ottla_host::WallClock;

const LIST: &str = "/access/tokens";
const HOUR_MS: i64 = 3_600_000;

impl Row for Token {
    fn name(&self) -> &str {
        &self.id
    }

    fn key(&self, sort: &str) -> Key<'_> {
        if sort == "expires" { Key::Number(self.expires) } else { Key::Text(&self.owner) }
    }

    fn matches(&self, find: &str) -> bool {
        table::has(&self.id, find) || table::has(&self.owner, find)
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let tokens = tabs::listed(cx.admin().await?.list(Tokens::all()).await, "You may not see delegation tokens.")?;
    Ok(render(&cx.place, tokens, &cx.user.principal).into())
}

fn render(place: &PageAddress, tokens: Listed<Vec<Token>>, own: &str) -> Page {
    let button = (place.may_change && tokens.is_ok()).then_some(("Create a token…", "/access/new-token"));
    let purpose = "A delegation token lets a job log in as its owner for a while, without the owner's password.";
    let body = match tokens {
        Err(why) => html! { p.empty { (why) } },
        Ok(tokens) if tokens.is_empty() => html! { p.empty { "You see no token. " (purpose) } },
        Ok(tokens) => {
            let cut = table::cut(place, tokens, "owner");
            let columns = [
                Column::text("Owner").sorted("owner"),
                Column::text("Token").wide(),
                Column::text("Requested by").wide(),
                Column::number("Expires in").sorted("expires"),
                Column::number("Renewable for").wide(),
                Column::number("Actions"),
            ];
            let rows = html! { @for token in &cut.rows { (row(place, token, own)) } };
            html! {
                (table::bar(place, &cut.range, "Find an owner", html! {}))
                (table::table(place, &columns, "owner", rows))
                p.quiet { (purpose) }
            }
        }
    };
    tabs::page(place, "Tokens", button, &body)
}

fn row(place: &PageAddress, token: &Token, own: &str) -> Html {
    let may_renew = place.may_change && (token.owner == own || token.renewers.iter().any(|one| one == own));
    let left = |at: i64| number::span_ms(at.saturating_sub(place.now.0).max(0));
    html! { tr {
        td.name { (visible(who(&token.owner))) }
        td.wide.mono { (visible(&token.id)) }
        td.wide { (visible(who(&token.requester))) }
        td.n { (left(token.expires)) }
        td.n.wide { (left(token.ends)) }
        td.n { @if may_renew {
            form.inline method="post" action=(place.link("/access/renew-token")) { (form::hidden("id", &token.id)) button.act { "Renew" } }
            " " a.act href=(tabs::link(place, "/access/end-token", &[("id", &token.id)])) { "End…" }
        } }
    } }
}

pub(super) async fn show_form(cx: &PageContext) -> Outcome {
    let fields = html! {
        (Field::new("owner", "Owner").hint("Empty for yourself. Another owner takes CreateTokens on that user.").text())
        (Field::new("hours", "Hours").value("24").hint("Its longest life. Brokers may want it renewed earlier.").required().number())
    };
    let form = form::post(cx.place.link("/access/new-token"), fields, Submit::Go("Create the token"));
    Ok(tabs::form_page(&cx.place, "Create a delegation token", LIST, &form).into())
}

pub(super) async fn create(cx: &PageContext) -> Outcome {
    let own = &cx.user.principal;
    let life_ms = i64::from(cx.number::<u32>("hours")?.max(1)) * HOUR_MS;
    let owner = Some(cx.field("owner").trim()).filter(|owner| !owner.is_empty()).map_or(own.clone(), principal);
    cx.audit(format_args!("owner {owner}"));
    let token = cx.admin().await?.create(NewToken::living(life_ms).owner(&owner).renewer(own)).await?;
    cx.audit(format_args!("token {}", token.id));
    let login = format!(
        "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{}\" password=\"{}\" \
         tokenauth=\"true\";",
        token.id,
        token.hmac.password().reveal()
    );
    let arguments = [
        "--create",
        "--max-life-time-period",
        &life_ms.to_string(),
        "--owner-principal",
        &owner,
        "--renewer-principal",
        own,
    ];
    let markup = html! {
        h1 { "The token is created" }
        p { "It speaks for " b { (visible(who(&token.owner))) } " until " (number::second(WallClock(token.expires))) "." }
        p { "Copy this line into the settings of a client with SCRAM. The console does not show the password again." }
        pre.secret { (visible(&login)) }
        (form::shell(cx.shell("delegation-tokens", &arguments)))
        p.back { a href=(cx.place.link(LIST)) { "All tokens" } }
    };
    Ok(Page::new("The token is created", markup).still().into())
}

async fn find(cx: &PageContext, id: &str) -> Result<Token, Problem> {
    let tokens = cx.admin().await?.list(Tokens::all()).await?;
    tokens.into_iter().find(|token| token.id == id).ok_or_else(|| Problem::missing("You see no such token."))
}

pub(super) async fn renew(cx: &PageContext) -> Outcome {
    let token = find(cx, cx.field("id")).await?;
    cx.audit(format_args!("token {} of {}", token.id, token.owner));
    let expires = cx.admin().await?.alter(TokenExpiry::renewed(token.hmac, -1)).await?;
    tabs::settle(cx, &|| Box::pin(async { find(cx, &token.id).await.map_or(true, |shown| shown.expires == expires) }))
        .await;
    let sentence = format!("The token expires in {}.", number::span_ms(expires.saturating_sub(cx.place.now.0)));
    let shell = cx.shell("delegation-tokens", &["--renew", "--renew-time-period", "-1", "--hmac", "HMAC"]);
    Ok(Answer::done(cx.place.link(LIST), sentence, shell))
}

fn ending(cx: &PageContext) -> String {
    cx.shell("delegation-tokens", &["--expire", "--expiry-time-period", "-1", "--hmac", "HMAC"])
}

pub(super) async fn show_end(cx: &PageContext) -> Outcome {
    let token = find(cx, cx.query("id")).await?;
    let body = html! {
        p { "Nobody can log in any more with the token " (visible(&token.id)) " of " b { (visible(who(&token.owner))) } "." }
        (form::post(cx.place.link("/access/end-token"), form::hidden("id", &token.id), Submit::Danger("End the token")))
        (form::shell(ending(cx)))
    };
    Ok(tabs::form_page(&cx.place, "End a delegation token", LIST, &body).into())
}

pub(super) async fn end(cx: &PageContext) -> Outcome {
    let token = find(cx, cx.field("id")).await?;
    cx.audit(format_args!("token {} of {}", token.id, token.owner));
    cx.admin().await?.alter(TokenExpiry::ending(token.hmac, -1)).await?;
    tabs::settle(cx, &|| Box::pin(async { find(cx, &token.id).await.is_err() })).await;
    Ok(Answer::done(cx.place.link(LIST), format!("The token of {} has ended.", who(&token.owner)), ending(cx)))
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    let token = |id: &str, owner: &str, hours: i64| Token {
        id: id.to_owned(),
        hmac: ottla_wire::sasl::token::TokenHmac::new(b"secret"),
        owner: principal(owner),
        requester: principal("admin"),
        renewers: vec![principal("admin")],
        issued: place.now.0,
        expires: place.now.0 + hours * HOUR_MS,
        ends: place.now.0 + 7 * hours * HOUR_MS,
    };
    render(
        place,
        Ok(vec![token("k3Jx0aQ2TqOeV8mFz1rLwg", "alice", 11), token("Pq7dYc4HRb-N2sUe9tXo5A", "shop", 23)]),
        "User:admin",
    )
}
