//! The SCRAM users of the cluster, and their passwords.

use super::tabs::{self, Listed};
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::{plain, visible};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::{Html, html};
use ottla_client::admin::{Operation, User, Users};
use ottla_wire::ErrorCode;
use ottla_wire::sasl::scram::{ITERATIONS_MIN, ScramMechanism};

const LIST: &str = "/access/users";

/// A user with the mechanisms that it has a password for.
struct Line(String, Vec<ScramMechanism>);

impl Row for Line {
    fn name(&self) -> &str {
        &self.0
    }

    fn key(&self, _: &str) -> Key<'_> {
        Key::Text(&self.0)
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let without_right = "You may not see the users; that takes Describe on the cluster.";
    // Apache Kafka 4.4 never responds if it refuses the list of all users, which blocks the user's connection.
    if !cx.rights(Resource::Cluster).await?.allows(Operation::Describe) {
        return Ok(render(&cx.place, Err(without_right), false).into());
    }
    let users = tabs::listed(cx.admin().await?.list(Users::all()).await, without_right)?.map(|users| {
        let mut lines = Vec::new();
        for (name, credentials) in users {
            lines.push(Line(name, credentials.iter().flatten().filter_map(|one| one.mechanism).collect()));
        }
        lines
    });
    Ok(render(&cx.place, users, tabs::may(cx, Operation::Alter).await?).into())
}

fn render(place: &PageAddress, users: Listed<Vec<Line>>, may_alter: bool) -> Page {
    let button = (may_alter && users.is_ok()).then_some(("Add a user…", "/access/password"));
    let body = match users {
        Err(why) => html! { p.empty { (why) } },
        Ok(users) if users.is_empty() => html! { p.empty { "No user has a SCRAM password yet." } },
        Ok(users) => {
            let cut = table::cut(place, users, "name");
            let columns =
                [Column::text("User").sorted("name"), Column::text("Logs in by").wide(), Column::number("Actions")];
            let rows = html! { @for line in &cut.rows { (row(place, line, may_alter)) } };
            html! {
                (table::bar(place, &cut.range, "Find a user", html! {}))
                (table::table(place, &columns, "name", rows))
                p.quiet { "Users of PLAIN, of certificates and of an identity provider are not stored in the cluster." }
            }
        }
    };
    tabs::page(place, "Users", button, &body)
}

fn row(place: &PageAddress, Line(name, mechanisms): &Line, may_alter: bool) -> Html {
    html! { tr {
        td.name { (visible(name)) }
        td.wide { (mechanisms.iter().map(|one| one.name()).collect::<Vec<_>>().join(", ")) }
        td.n {
            a.act href=(tabs::link(place, "/access", &[("user", name), ("find", name)])) { "Rules" }
            " " a.act href=(tabs::link(place, "/access/history", &[("name", name)])) { "History" }
            @if may_alter {
                " " a.act href=(tabs::link(place, "/access/password", &[("user", name)])) { "Set password…" }
                " " a.act href=(tabs::link(place, "/access/delete-user", &[("user", name)])) { "Delete…" }
            }
        }
    } }
}

pub(super) async fn show_password(cx: &PageContext) -> Outcome {
    let (place, name) = (&cx.place, cx.query("user"));
    let mechanisms = [ScramMechanism::Sha512, ScramMechanism::Sha256].map(|one| (one.name(), one.name()));
    let fields = html! {
        (Field::new("user", "User").value(name).required().text())
        (Field::new("password", "New password").hint("It replaces every password that the user has.").required().password())
        @if name.is_empty() {
            (Field::new("mechanism", "Mechanism").hint("The listener must have it in sasl.enabled.mechanisms.").select(&mechanisms))
        }
    };
    let (title, submit) = if name.is_empty() { ("Add a user", "Add the user") } else { ("Set a password", "Set it") };
    Ok(tabs::form_page(place, title, LIST, &form::post(place.link("/access/password"), fields, Submit::Go(submit)))
        .into())
}

/// Returns the mechanisms that a user has a password for, each with its iterations.
async fn credentials(cx: &PageContext, name: &str) -> Result<Vec<(ScramMechanism, i32)>, Problem> {
    match cx.admin().await?.list(Users::all().named(name)).await?.remove(name) {
        Some(Ok(found)) => Ok(found.iter().filter_map(|one| Some((one.mechanism?, one.iterations))).collect()),
        Some(Err(error)) if error.code() != Some(ErrorCode::RESOURCE_NOT_FOUND) => Err(error.into()),
        Some(Err(_)) | None => Ok(Vec::new()),
    }
}

fn shell(cx: &PageContext, name: &str, option: &str, values: &[String]) -> String {
    // Brokers take one change of a user in a request.
    let command = |value: &String| {
        cx.shell("configs", &["--alter", "--entity-type", "users", "--entity-name", name, option, value])
    };
    values.iter().map(command).collect::<Vec<_>>().join(" && ")
}

pub(super) async fn set_password(cx: &PageContext) -> Outcome {
    let (name, password) = (cx.field("user"), cx.field("password"));
    if name.trim().is_empty() || password.is_empty() {
        return Err(Problem::bad("A user needs a name and a password."));
    }
    cx.audit(name);
    // The old password must not stay valid under another mechanism.
    let mut wanted = credentials(cx, name).await?;
    let chosen = ScramMechanism::of_name(cx.field("mechanism")).or(wanted.is_empty().then_some(ScramMechanism::Sha512));
    let added = chosen.filter(|chosen| wanted.iter().all(|(one, _)| one != chosen));
    wanted.extend(added.map(|mechanism| (mechanism, ITERATIONS_MIN)));
    for (mechanism, iterations) in &wanted {
        cx.admin().await?.alter(User::named(name).hashed_password(*mechanism, password, *iterations)).await?;
    }
    tabs::settle(cx, &|| Box::pin(has(cx, name, wanted.len()))).await;
    let values: Vec<String> = wanted.iter().map(|(one, _)| format!("{}=[password=PASSWORD]", one.name())).collect();
    let sentence = format!("{name} logs in with the new password.");
    Ok(Answer::done(cx.place.link(LIST), sentence, shell(cx, name, "--add-config", &values)))
}

async fn has(cx: &PageContext, name: &str, count: usize) -> bool {
    credentials(cx, name).await.map_or(true, |found| found.len() == count)
}

pub(super) async fn show_delete(cx: &PageContext) -> Outcome {
    let name = cx.query("user");
    let fields = html! { (form::hidden("user", name)) (form::confirm(name)) };
    let body = html! {
        p { b { (visible(name)) } " cannot log in any more. Open connections, rules, quotas and delegation tokens stay." }
        (form::post(cx.place.link("/access/delete-user"), fields, Submit::Danger("Delete the user")))
    };
    Ok(tabs::form_page(&cx.place, "Delete a user", LIST, &body).into())
}

pub(super) async fn delete(cx: &PageContext) -> Outcome {
    let name = cx.field("user");
    cx.audit(name);
    cx.confirmed(name)?;
    let found = credentials(cx, name).await?;
    if found.is_empty() {
        return Err(Problem::missing(format!("There is no user {}.", plain(name))));
    }
    for (mechanism, _) in &found {
        cx.admin().await?.alter(User::named(name).without(*mechanism)).await?;
    }
    tabs::settle(cx, &|| Box::pin(has(cx, name, 0))).await;
    let values: Vec<String> = found.iter().map(|(one, _)| one.name().to_owned()).collect();
    Ok(Answer::done(
        cx.place.link(LIST),
        format!("The user {name} is deleted."),
        shell(cx, name, "--delete-config", &values),
    ))
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    let line = |name: &str, count: usize| Line(name.to_owned(), ScramMechanism::ALL[2 - count..].to_vec());
    render(place, Ok(vec![line("admin", 2), line("alice", 1), line("shop", 1)]), true)
}
