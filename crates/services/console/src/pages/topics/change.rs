//! Topics are created, grown, emptied and deleted.

use crate::pages::heads::TopicHead;
use crate::pages::sections::action::{Command, Question, all_done, lacks};
use crate::pages::sections::obstacles::{self, unless};
use crate::pages::sections::own_topics;
use crate::parts::PageAddress;
use crate::parts::amount::in_unit_of;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number::counted;
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::html;
use ottla_client::admin::{Configs, Operation, Records};
use ottla_client::{RequestError, Topic, TopicPartition};
use ottla_wire::ErrorCode;
use serde_json::{Value, json};

/// Groups that a warning names.
const READERS_SHOWN: usize = 10;
/// The value of `retention.ms` and the label of each choice.
const RETENTIONS: [(&str, &str); 7] = [
    ("", "for the cluster's default time"),
    ("3600000", "for 1 hour"),
    ("86400000", "for 1 day"),
    ("604800000", "for 7 days"),
    ("2592000000", "for 30 days"),
    ("-1", "forever"),
    (COMPACT, "the last one of each key (compaction)"),
];
const COMPACT: &str = "compact";

/// What a topic's actions show.
pub(super) struct Data {
    pub(super) head: TopicHead,
    pub(super) partitions: usize,
    /// The groups that have offsets of it.
    pub(super) readers: Vec<String>,
    pub(super) command: String,
}

pub(super) async fn ask_new(cx: &PageContext) -> Outcome {
    Ok(render_new(&cx.place, obstacles::of_metadata(&*cx.view().await?).as_deref()).into())
}

/// The form is shown to each user, because the right to create may hold for some names only.
pub(super) fn render_new(place: &PageAddress, obstacle: Option<&str>) -> Page {
    let by_cluster = "the cluster's default";
    let fields = html! {
        (Field::new("name", "Name").required().hint("Letters, digits, dots, dashes and underscores.").text())
        (Field::new("partitions", "Partitions").placeholder(by_cluster)
            .hint("Each partition is read by one member of a consumer group. You can add partitions later, but not remove any.").number())
        (Field::new("replicas", "Replication factor").placeholder(by_cluster)
            .hint("The number of brokers that store each partition.").number())
        (Field::new("keep", "Keep records").select(&RETENTIONS))
        (Field::new("settings", "Further settings").hint("One per line, such as min.insync.replicas=2.").area())
    };
    let form = unless(obstacle, form::post(place.link("/new-topic"), fields, Submit::Go("Create")));
    let body = html! {
        h1 { "New topic" }
        section.action { @if place.may_change { (form) } @else { p.empty { "You cannot make changes in this console." } } }
    };
    Page::new("New topic", body).section("/topics").still()
}

pub(super) async fn create(cx: &PageContext) -> Outcome {
    let name = cx.field("name").trim();
    cx.audit(name);
    let (mut topic, mut command) = (Topic::named(name), Command::new("topics", &["--create"]).option("--topic", name));
    if !cx.field("partitions").is_empty() {
        topic = topic.partitions(cx.number("partitions")?);
        command = command.option("--partitions", cx.field("partitions"));
    }
    if !cx.field("replicas").is_empty() {
        topic = topic.replicas(cx.number("replicas")?);
        command = command.option("--replication-factor", cx.field("replicas"));
    }
    let keep = match cx.field("keep") {
        "" => None,
        COMPACT => Some(("cleanup.policy", COMPACT)),
        retention => Some(("retention.ms", retention)),
    };
    let further = pairs(cx.field("settings"))?;
    let keep = keep.filter(|(name, _)| further.iter().all(|(other, _)| other != name));
    for (name, value) in keep.into_iter().chain(further) {
        let value = in_unit_of(name, value);
        topic = topic.set(name, &value);
        command = command.option("--config", &format!("{name}={value}"));
    }
    cx.admin().await?.create(topic).await?;
    Ok(Answer::done(cx.place.topic(name), format!("The topic {name} is created."), command.text(cx)))
}

/// Reads lines of the form `name=value`. An error names the line by its number, because it may hold a secret.
pub(crate) fn pairs(text: &str) -> Result<Vec<(&str, &str)>, Problem> {
    let mut pairs = Vec::new();
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        let malformed =
            || Problem::bad(format!("Line {number} of the further settings must have the form name=value."));
        let (name, value) = line.split_once('=').ok_or_else(malformed)?;
        pairs.push((name.trim(), value.trim()));
    }
    Ok(pairs)
}

async fn load(cx: &PageContext, command: impl FnOnce(usize) -> String) -> Result<Data, Problem> {
    let name = cx.name();
    let head = TopicHead::load(cx, name).await?;
    let partitions = partitions(cx, name).await?;
    let view = cx.view().await?;
    let readers = view.readers(name).map(|(group, _)| group.name.to_string()).collect();
    Ok(Data { head, partitions, readers, command: command(partitions) })
}

async fn partitions(cx: &PageContext, name: &str) -> Result<usize, Problem> {
    Ok(cx.admin().await?.describe(Topic::named(name)).await?.partitions.len())
}

/// `ottla topics` reads the name of an existing topic as a regular expression, in which a dot would match other topics.
pub(super) fn of_existing(action: &str, name: &str) -> Command {
    Command::new("topics", &[action]).option("--topic", &name.replace('.', "[.]"))
}

pub(super) async fn ask_grow(cx: &PageContext) -> Outcome {
    Ok(render_grow(&cx.place, &load(cx, |_| String::new()).await?).into())
}

pub(super) fn render_grow(place: &PageAddress, data: &Data) -> Page {
    let more = (data.partitions + 1).to_string();
    let fields = html! {
        (Field::new("partitions", "New number of partitions").value(&more).required().number())
        (form::confirm(&data.head.name))
    };
    let question = Question {
        title: "Add partitions",
        consequence: html! {
            p { "The topic has " (counted(data.partitions, "partition")) ". Partitions cannot be removed again." }
            p { "Most keys then go to another partition, so a group may read a key's new records before its old ones." }
        },
        lacks: lacks(data.head.rights.allows(Operation::Alter), "Alter on the topic"),
        form: unless(data.head.obstacle("/grow"), form::post(place.here(), fields, Submit::Danger("Add partitions"))),
        command: "",
    };
    data.head.page(place, question.render(place)).still()
}

pub(super) async fn grow(cx: &PageContext) -> Outcome {
    let (name, count) = (cx.name(), cx.number::<i32>("partitions")?);
    cx.confirmed(name)?;
    cx.audit(format_args!("to {count} partitions"));
    own_topics::guard(cx, name)?;
    cx.admin().await?.alter(Topic::named(name).partitions(count)).await?;
    let command = of_existing("--alter", name).option("--partitions", &count.to_string());
    Ok(Answer::done(cx.place.topic(name), format!("{name} has {count} partitions."), command.text(cx)))
}

fn emptying(name: &str, partitions: usize) -> Command {
    let all: Value = (0..partitions).map(|at| json!({ "topic": name, "partition": at, "offset": -1 })).collect();
    Command::new("delete-records", &[]).file("--offset-json-file", json!({ "partitions": all }).to_string())
}

pub(super) async fn ask_empty(cx: &PageContext) -> Outcome {
    Ok(render_empty(&cx.place, &load(cx, |count| emptying(cx.name(), count).text(cx)).await?).into())
}

pub(super) fn render_empty(place: &PageAddress, data: &Data) -> Page {
    let consequence = "All records are deleted permanently. The topic keeps its partitions and settings, and new records get the next offsets.";
    render_loss(place, data, "/empty", "Empty the topic", consequence)
}

pub(super) async fn empty(cx: &PageContext) -> Outcome {
    let name = cx.name();
    cx.confirmed(name)?;
    own_topics::guard(cx, name)?;
    let count = partitions(cx, name).await?;
    let places = (0..).take(count).map(|partition| TopicPartition::new(name, partition));
    let records = places.fold(Records::default(), |records, place| records.and_before(place, -1));
    let admin = cx.admin().await?;
    let results = admin.delete(records).await?;
    let is_forbidden = |result: &Result<_, _>| {
        matches!(
            result,
            Err(RequestError::Refused { code: ErrorCode::POLICY_VIOLATION | ErrorCode::INVALID_TOPIC_EXCEPTION, .. })
        )
    };
    if results.values().all(is_forbidden) {
        // The response has only a code. A user who may not read the settings gets all possible causes.
        let settings = admin.describe(Configs::topic(name)).await.unwrap_or_default();
        return Err(Problem::bad(format!(
            "No record of {name} was deleted. {}",
            obstacles::of_emptying(name, &settings)
        )));
    }
    all_done(results)?;
    Ok(Answer::done(
        cx.place.topic(name),
        format!("The records of {name} are deleted."),
        emptying(name, count).text(cx),
    ))
}

pub(super) async fn ask_delete(cx: &PageContext) -> Outcome {
    Ok(render_delete(&cx.place, &load(cx, |_| of_existing("--delete", cx.name()).text(cx)).await?).into())
}

pub(super) fn render_delete(place: &PageAddress, data: &Data) -> Page {
    let consequence =
        "The topic is deleted permanently, with its records, its settings and the offsets that groups have in it.";
    render_loss(place, data, "/delete", "Delete the topic", consequence)
}

pub(super) async fn delete(cx: &PageContext) -> Outcome {
    let name = cx.name();
    cx.confirmed(name)?;
    own_topics::guard(cx, name)?;
    cx.admin().await?.delete(Topic::named(name)).await?;
    let command = of_existing("--delete", name).text(cx);
    Ok(Answer::done(cx.place.link("/topics"), format!("The topic {name} is deleted."), command))
}

/// Returns the page of an action that deletes records.
fn render_loss(place: &PageAddress, data: &Data, path: &str, title: &str, consequence: &str) -> Page {
    let question = Question {
        title,
        consequence: html! {
            p { (consequence) }
            @if !data.readers.is_empty() {
                p.warn {
                    "These groups have offsets in it: "
                    @for (at, group) in data.readers.iter().take(READERS_SHOWN).enumerate() {
                        @if at > 0 { ", " }
                        a href=(place.group(group)) { (visible(group)) }
                    }
                    @if data.readers.len() > READERS_SHOWN { " and others" }
                    "."
                }
            }
        },
        lacks: lacks(data.head.rights.allows(Operation::Delete), "Delete on the topic"),
        form: unless(
            data.head.obstacle(path),
            form::post(place.here(), form::confirm(&data.head.name), Submit::Danger(title)),
        ),
        command: &data.command,
    };
    data.head.page(place, question.render(place)).still()
}

#[cfg(test)]
pub(super) fn sample(command: &str) -> Data {
    Data { head: TopicHead::sample(), partitions: 12, readers: vec!["billing".into()], command: command.to_owned() }
}
