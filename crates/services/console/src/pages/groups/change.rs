//! Members are removed from a group, and groups are deleted.

use crate::cluster::facts::GroupKind;
use crate::pages::heads::GroupHead;
use crate::pages::sections::action::{Command, Question, lacks};
use crate::pages::sections::obstacles::unless;
use crate::parts::PageAddress;
use crate::parts::form::{self, Submit};
use crate::parts::number::counted;
use crate::parts::table::{self, Column};
use crate::parts::text::{plain, visible};
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::html;
use ottla_client::admin::{Group, MemberDescription, Members, Operation, ShareGroup, StreamsGroup};
use ottla_client::{Admin, RequestError};

pub(super) struct Removal {
    pub(super) head: GroupHead,
    pub(super) members: Vec<MemberDescription>,
}

pub(super) struct Deletion {
    pub(super) head: GroupHead,
    pub(super) members: usize,
    pub(super) command: String,
}

pub(super) async fn member_count(admin: &Admin, name: &str, kind: GroupKind) -> Result<usize, RequestError> {
    Ok(match kind {
        GroupKind::Classic | GroupKind::Consumer => admin.describe(Group::named(name)).await?.members.len(),
        GroupKind::Share => admin.describe(ShareGroup::named(name)).await?.members.len(),
        GroupKind::Streams => admin.describe(StreamsGroup::named(name)).await?.members.len(),
    })
}

/// Returns the obstacle to a change that only a group without members allows.
pub(super) fn running(members: usize) -> Option<String> {
    (members > 0).then(|| {
        format!("The group has {}. Stop all of its consumers, and load this page again.", counted(members, "member"))
    })
}

pub(super) async fn ask_remove(cx: &PageContext) -> Outcome {
    let head = GroupHead::load(cx, cx.name()).await?;
    let members = cx.admin().await?.describe(Group::named(cx.name())).await?.members;
    Ok(render_remove(&cx.place, &Removal { head, members }).into())
}

pub(super) fn render_remove(place: &PageAddress, data: &Removal) -> Page {
    let columns =
        [Column::text("Member"), Column::text("Client").wide(), Column::text("Host"), Column::number("Partitions")];
    let rows = html! {
        @for member in &data.members {
            @let name = member.instance.as_ref().unwrap_or(&member.id);
            tr {
                td.name { label title=(plain(name)) { input type="checkbox" name="member" value=(member.id); " " (visible(name)) } }
                td.wide { (visible(&member.client)) }
                td { (visible(member.host.trim_start_matches('/'))) }
                td.n { (member.assigned.len()) }
            }
        }
    };
    let fields = html! { (table::plain(&columns, rows)) (form::confirm(&data.head.name)) };
    let question = Question {
        title: "Remove members",
        consequence: html! {
            p { "The other members get the partitions of a removed one at once, instead of after its session timeout." }
            p { "A member that still runs joins again." }
        },
        lacks: lacks(data.head.rights.allows(Operation::Read), "Read on the group"),
        form: match data.members.is_empty() {
            true => html! { p.empty { "The group has no members." } },
            false => form::post(place.here(), fields, Submit::Danger("Remove the chosen members")),
        },
        command: "",
    };
    data.head.page(place, question.render(place)).still()
}

pub(super) async fn remove(cx: &PageContext) -> Outcome {
    let (name, admin) = (cx.name(), cx.admin().await?);
    cx.confirmed(name)?;
    let mut chosen = admin.describe(Group::named(name)).await?.members;
    chosen.retain(|member| cx.form.all("member").any(|id| id == member.id));
    if chosen.is_empty() {
        return Err(Problem::bad("Choose at least one member that is still in the group."));
    }
    let mut command = Command::new("consumer-groups", &[]).option("--group", name);
    for member in &chosen {
        cx.audit(&member.id);
        command = command.option("--remove-member", member.instance.as_ref().unwrap_or(&member.id));
    }
    admin.delete(chosen.iter().fold(Members::of(name), Members::with)).await?;
    let sentence = format!("The coordinator has removed {} from {name}.", counted(chosen.len(), "member"));
    Ok(Answer::done(cx.place.group(name), sentence, command.text(cx)))
}

/// Returns the tool for groups of a kind.
pub(super) fn tool(kind: GroupKind) -> &'static str {
    match kind {
        GroupKind::Classic | GroupKind::Consumer => "consumer-groups",
        GroupKind::Share => "share-groups",
        GroupKind::Streams => "streams-groups",
    }
}

fn deleting(name: &str, kind: GroupKind) -> Command {
    Command::new(tool(kind), &["--delete"]).option("--group", name)
}

pub(super) async fn ask_delete(cx: &PageContext) -> Outcome {
    let head = GroupHead::load(cx, cx.name()).await?;
    let (name, kind) = (cx.name(), head.kind);
    let members = member_count(&cx.admin().await?, name, kind).await?;
    Ok(render_delete(&cx.place, &Deletion { head, members, command: deleting(name, kind).text(cx) }).into())
}

pub(super) fn render_delete(place: &PageAddress, data: &Deletion) -> Page {
    let question = Question {
        title: "Delete the group",
        consequence: html! {
            p { "Its offsets are deleted permanently. If it starts again, auto.offset.reset decides where it begins. No record is deleted." }
        },
        lacks: lacks(data.head.rights.allows(Operation::Delete), "Delete on the group"),
        form: unless(
            running(data.members).as_deref(),
            form::post(place.here(), form::confirm(&data.head.name), Submit::Danger("Delete the group")),
        ),
        command: &data.command,
    };
    data.head.page(place, question.render(place)).still()
}

pub(super) async fn delete(cx: &PageContext) -> Outcome {
    let name = cx.name();
    cx.confirmed(name)?;
    let command = deleting(name, GroupHead::load(cx, name).await?.kind).text(cx);
    cx.admin().await?.delete(Group::named(name)).await?;
    Ok(Answer::done(cx.place.link("/groups"), format!("The group {name} is deleted."), command))
}
