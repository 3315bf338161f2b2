//! A group's offsets of one topic are deleted.

use super::change::{member_count, running, tool};
use super::offsets::current;
use crate::cluster::facts::GroupKind;
use crate::pages::heads::GroupHead;
use crate::pages::sections::action::{Command, Question, all_done, lacks};
use crate::pages::sections::obstacles::unless;
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::html;
use ottla_client::admin::{Group, Operation, ShareOffsets};
use ottla_client::{At, Offsets};
use ottla_host::CollectTree;
use std::collections::BTreeSet;

pub(super) struct Data {
    pub(super) head: GroupHead,
    /// The topics whose offsets can be deleted.
    pub(super) free: Vec<String>,
    /// The topics with offsets that members read.
    pub(super) in_use: Vec<String>,
    pub(super) members: usize,
}

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let (name, admin) = (cx.name(), cx.admin().await?);
    let head = GroupHead::load(cx, name).await?;
    let topics: BTreeSet<String> =
        current(&admin, name, head.kind).await?.into_keys().map(|place| place.topic).collect_tree();
    let members = member_count(&admin, name, head.kind).await?;
    let read = match head.kind {
        _ if members == 0 => BTreeSet::new(),
        GroupKind::Classic | GroupKind::Consumer => {
            let members = admin.describe(Group::named(name)).await?.members.into_iter();
            members.flat_map(|member| member.assigned).map(|place| place.topic).collect_tree()
        }
        // These coordinators delete offsets only in an empty group.
        GroupKind::Share | GroupKind::Streams => topics.clone(),
    };
    let (in_use, free) = topics.into_iter().partition(|topic| read.contains(topic));
    Ok(render(&cx.place, &Data { head, free, in_use, members }).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let choices: Vec<(&str, &str)> = data.free.iter().map(|topic| (topic.as_str(), topic.as_str())).collect();
    let fields = html! { (Field::new("topic", "Topic").select(&choices)) (form::confirm(&data.head.name)) };
    let obstacle = match (data.free.is_empty(), data.in_use.is_empty()) {
        (true, true) => Some("The group has no committed offsets.".to_owned()),
        (true, false) => running(data.members),
        (false, _) => None,
    };
    let reset = if data.head.kind == GroupKind::Share { "share.auto.offset.reset" } else { "auto.offset.reset" };
    let question = Question {
        title: "Delete the offsets of a topic",
        consequence: html! {
            p { "The group's offsets in all partitions of the topic are deleted permanently. Its other offsets and all records stay." }
            p { "If the group reads the topic again, " (reset) " decides where it begins." }
            @if obstacle.is_none() && !data.in_use.is_empty() {
                p.quiet { "The offsets of topics that members read cannot be deleted: " (visible(&data.in_use.join(", "))) "." }
            }
        },
        lacks: lacks(data.head.rights.allows(Operation::Delete), "Delete on the group"),
        form: unless(obstacle.as_deref(), form::post(place.here(), fields, Submit::Danger("Delete the offsets"))),
        command: "",
    };
    data.head.page(place, question.render(place)).still()
}

pub(super) async fn delete(cx: &PageContext) -> Outcome {
    let (name, topic) = (cx.name(), cx.field("topic"));
    cx.confirmed(name)?;
    cx.audit(topic);
    let admin = cx.admin().await?;
    let kind = GroupHead::load(cx, name).await?.kind;
    let offsets = current(&admin, name, kind).await?;
    if offsets.keys().all(|place| place.topic != topic) {
        return Err(Problem::bad(format!("Nothing was changed, because {name} has no offsets in the topic {topic}.")));
    }
    // The audit keeps the offsets, so that they can be committed again.
    for (place, offset) in offsets.iter().filter(|(place, _)| place.topic == topic) {
        cx.audit(format_args!("{}:{offset}", place.partition));
    }
    // A deletion ignores the position that comes with the topic.
    if kind == GroupKind::Share {
        admin
            .delete(ShareOffsets::of(name).topic(topic, At::Earliest))
            .await?
            .into_values()
            .try_for_each(|done| done)?;
    } else {
        all_done(admin.delete(Offsets::of(name).topic(topic, At::Earliest)).await?)?;
    }
    let option = if kind == GroupKind::Streams { "--input-topic" } else { "--topic" };
    let command = Command::new(tool(kind), &["--delete-offsets"]).option("--group", name).option(option, topic);
    // A coordinator removes an empty group soon after its last offset.
    let has_others = offsets.keys().any(|place| place.topic != topic);
    let next = if has_others { cx.place.group(name) } else { cx.place.link("/groups") };
    Ok(Answer::done(next, format!("The offsets of {name} in {topic} are deleted."), command.text(cx)))
}
