//! The restore of one topic. Only the console inside a broker has the store and its keys; any other shows the command.

use super::running::LastRestore;
use crate::pages::sections::action::{Command, Question, lacks};
use crate::parts::form::{self, Field, Submit};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem, Resource};
use maud::html;
use ottla_backup::restore::{Restore, Wish};
use ottla_backup::settings::BackupConfig;
use ottla_backup::status::parse_time;
use ottla_backup::{BackupError, Backups};
use ottla_client::admin::Operation;

const ELSEWHERE: &str = "This console lacks the settings of that store. Use the command.";

/// Returns the settings of the broker's own backup, if that is the one at `location`.
fn own<'a>(cx: &'a PageContext, location: &str) -> Option<&'a BackupConfig> {
    cx.cluster.config.services.backup.get().filter(|config| config.location.to_string() == location)
}

fn command(value: &dyn Fn(&str) -> String) -> Command {
    let given = ["from", "topic", "as", "until"].into_iter().filter(|name| !value(name).is_empty());
    given.fold(Command::new("restore", &[]), |command, name| command.option(&format!("--{name}"), &value(name)))
}

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let fields = html! {
        (form::hidden("from", cx.query("from")))
        (Field::new("topic", "Topic in the backup").value(cx.query("topic")).required().text())
        (Field::new("as", "New name").hint("Needed if a topic has that name now. No group gets offsets for a new name.").text())
        (Field::new("until", "As of").value(cx.query("until")).hint("A time with its zone, or -2h.").text())
    };
    let is_own = own(cx, cx.query("from")).is_some();
    let question = Question {
        title: "Restore a topic",
        consequence: html! { p { "It comes back with its offsets and settings. Stop its consumers first, so that their groups get their offsets too." } },
        lacks: lacks(
            cx.rights(Resource::Cluster).await?.allows(Operation::AlterConfigs),
            "AlterConfigs on the cluster",
        ),
        form: if is_own {
            form::post(cx.place.here(), fields, Submit::Go("Restore"))
        } else {
            html! { p.empty { (ELSEWHERE) } }
        },
        command: &if is_own { String::new() } else { command(&|name| cx.query(name).to_owned()).text(cx) },
    };
    Ok(Page::new("Restore", html! { h1 { "Backups" } (question.render(&cx.place)) }).still().into())
}

pub(super) async fn start(cx: &PageContext) -> Outcome {
    let given = |name: &str| Some(cx.field(name).trim().to_owned()).filter(|text| !text.is_empty());
    let config = own(cx, cx.field("from")).ok_or_else(|| Problem::bad(ELSEWHERE))?;
    let topic = given("topic").ok_or_else(|| Problem::bad("Name the topic to restore."))?;
    let name = given("as").unwrap_or_else(|| topic.clone());
    cx.audit(format_args!("{topic} as {name}"));
    let wish = Wish {
        // The broker's keys may reach the backups of other clusters, on which this user has no rights.
        cluster_id: Some(cx.view().await?.cluster_id.clone()),
        topic: Some(topic),
        new_name: given("as"),
        until_ms: given("until").map(|text| parse_time(&text, cx.place.now.0)).transpose().map_err(Problem::bad)?,
        ..Wish::default()
    };
    let backups = Backups::open(&cx.host, config).map_err(|fault| Problem::unavailable(fault.0))?;
    let refused = |error: BackupError| Problem::bad(format!("Nothing was changed: {error}."));
    let restore = Restore::prepare(&backups, &cx.client().await?, wish).await.map_err(refused)?;
    cx.cluster.kept::<LastRestore>().start(&cx.host, &name, restore)?;
    let command = command(&|name| given(name).unwrap_or_default()).text(cx);
    Ok(Answer::done(cx.place.link("/~backups"), format!("The restore of {name} has begun."), command))
}
