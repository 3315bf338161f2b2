//! A group's offsets are moved: GET plans and shows the move, and POST commits exactly the offsets that were shown.

use super::change::{member_count, running};
use crate::cluster::facts::GroupKind;
use crate::pages::heads::GroupHead;
use crate::pages::sections::action::{Command, Question, lacks};
use crate::pages::sections::obstacles::unless;
use crate::parts::PageAddress;
use crate::parts::form::{self, Field, Submit};
use crate::parts::number::{counted, exact};
use crate::parts::picture::{Tone, strip};
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use jiff::civil::DateTime;
use maud::{Html, html};
use ottla_client::admin::{Correction, Operation, PlannedOffset, Positions, ShareOffsets, StreamsGroup};
use ottla_client::{Admin, At, Offsets, Topic, TopicPartition};
use ottla_host::CollectTree;
use ottla_net::http::Query;
use ottla_schema::value::calendar;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// Partitions that the preview lists. The others move as well.
const ROWS_MAX: usize = 200;
/// The last one is not for share groups, whose tool lacks it.
const TARGETS: [(&str, &str); 5] = [
    ("oldest", "the oldest record"),
    ("newest", "the end, after the newest record"),
    ("time", "a time"),
    ("offset", "an offset"),
    ("shift", "a number of offsets forward, or back if negative"),
];

/// Where offsets move to.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Target {
    Oldest,
    Newest,
    /// The ms since 1970, and that time in UTC.
    Time(i64, DateTime),
    Offset(i64),
    Shift(i64),
}

/// The parameters of the preview, which the form of the move repeats.
struct Wanted<'a> {
    /// Empty for all topics in which the group has offsets.
    topic: &'a str,
    /// None for all partitions of the topic.
    partition: Option<i32>,
    target: Target,
}

pub(super) struct Data {
    pub(super) head: GroupHead,
    pub(super) members: usize,
    /// Where the group reads next.
    pub(super) now: BTreeMap<TopicPartition, i64>,
    /// None before a target is chosen.
    pub(super) plan: Option<Result<BTreeMap<TopicPartition, PlannedOffset>, String>>,
    pub(super) command: String,
}

impl Wanted<'_> {
    fn read(query: &Query) -> Result<Wanted<'_>, String> {
        let given = |name| query.get(name).unwrap_or_default().trim();
        let number = || given("at").parse().map_err(|_| "Type a whole number as the value.".to_owned());
        let target = match given("to") {
            "oldest" => Target::Oldest,
            "newest" => Target::Newest,
            "time" => time(given("at")).ok_or("Type the time as 2026-11-24 03:00, with seconds if you need them.")?,
            "offset" => Target::Offset(number()?),
            "shift" => Target::Shift(number()?),
            _ => return Err("Choose where the offsets move to.".to_owned()),
        };
        let partition = Some(given("partition")).filter(|text| !text.is_empty()).map(str::parse).transpose();
        let partition = partition.map_err(|_| "A partition is a whole number.")?;
        if partition.is_some() && given("topic").is_empty() {
            return Err("Name the topic of the partition.".to_owned());
        }
        Ok(Wanted { topic: given("topic"), partition, target })
    }

    fn command(&self, group: &str, kind: GroupKind) -> Command {
        let (tool, one, all) = match kind {
            GroupKind::Classic | GroupKind::Consumer => ("consumer-groups", "--topic", "--all-topics"),
            GroupKind::Share => ("share-groups", "--topic", "--all-topics"),
            GroupKind::Streams => ("streams-groups", "--input-topic", "--all-input-topics"),
        };
        let command = Command::new(tool, &["--reset-offsets"]).option("--group", group);
        let command = match (self.topic, self.partition) {
            ("", _) => command.flag(all),
            (topic, None) => command.option(one, topic),
            (topic, Some(partition)) => command.option(one, &format!("{topic}:{partition}")),
        };
        let command = match &self.target {
            Target::Oldest => command.flag("--to-earliest"),
            Target::Newest => command.flag("--to-latest"),
            Target::Time(_, time) => command.option("--to-datetime", &format!("{time:.3}Z")),
            Target::Offset(offset) => command.option("--to-offset", &offset.to_string()),
            Target::Shift(by) => command.option("--shift-by", &by.to_string()),
        };
        command.flag("--execute")
    }

    async fn places(&self, admin: &Admin, data: &Data) -> Result<Vec<TopicPartition>, Problem> {
        let mut places: Vec<TopicPartition> = data.now.keys().cloned().collect();
        if !self.topic.is_empty() {
            let partitions = admin.describe(Topic::named(self.topic)).await?.partitions;
            let numbers = partitions.iter().map(|found| found.partition);
            let wanted = numbers.filter(|number| self.partition.is_none_or(|wanted| wanted == *number));
            places = wanted.map(|number| TopicPartition::new(self.topic, number)).collect();
        } else if data.head.kind == GroupKind::Streams {
            let group = admin.describe(StreamsGroup::named(&data.head.name)).await?;
            places.retain(|place| group.is_input(&place.topic));
        }
        match (places.is_empty(), self.partition) {
            (true, Some(partition)) => Err(Problem::bad(format!("{} has no partition {partition}.", self.topic))),
            (true, None) => Err(Problem::bad("The group has no offsets yet. Name the topic that it is to read.")),
            (false, _) => Ok(places),
        }
    }

    async fn plan(&self, admin: &Admin, data: &Data) -> Result<BTreeMap<TopicPartition, PlannedOffset>, Problem> {
        let mut wanted = Vec::new();
        for place in self.places(admin, data).await? {
            let at = match self.target {
                Target::Oldest => At::Earliest,
                Target::Newest => At::Latest,
                Target::Time(ms, _) => At::Time(ms),
                Target::Offset(offset) => At::Offset(offset),
                Target::Shift(by) => {
                    let none = || Problem::bad(format!("The group has no offset in {place} to move from."));
                    At::Offset(data.now.get(&place).ok_or_else(none)?.saturating_add(by))
                }
            };
            wanted.push((place, at));
        }
        Ok(admin.describe(Positions::of(wanted)).await?)
    }
}

fn time(text: &str) -> Option<Target> {
    let ms = ottla_search::time(text)?;
    Some(Target::Time(ms, calendar::utc_of_ms(ms)?))
}

/// Returns where a group reads next.
pub(super) async fn current(
    admin: &Admin,
    name: &str,
    kind: GroupKind,
) -> Result<BTreeMap<TopicPartition, i64>, Problem> {
    Ok(match kind {
        GroupKind::Share => {
            let starts = admin.describe(ShareOffsets::of(name)).await?.into_iter();
            starts.filter_map(|(place, offset)| Some((place, offset.start?))).collect_tree()
        }
        GroupKind::Classic | GroupKind::Consumer | GroupKind::Streams => {
            let offsets = admin.describe(Offsets::of(name)).await?.into_iter();
            offsets.map(|(place, committed)| (place, committed.offset)).collect_tree()
        }
    })
}

pub(super) async fn ask(cx: &PageContext) -> Outcome {
    let (name, admin) = (cx.name(), cx.admin().await?);
    let head = GroupHead::load(cx, name).await?;
    let kind = head.kind;
    let now = current(&admin, name, kind).await?;
    let members = member_count(&admin, name, kind).await?;
    let mut data = Data { head, members, now, plan: None, command: String::new() };
    if !cx.query("to").is_empty() {
        data.plan = Some(match Wanted::read(&cx.place.query) {
            Ok(wanted) => {
                let plan = wanted.plan(&admin, &data).await.map_err(|problem| problem.text);
                data.command = wanted.command(name, kind).text(cx);
                plan
            }
            Err(text) => Err(text),
        });
    }
    Ok(render(&cx.place, &data).into())
}

pub(super) fn render(place: &PageAddress, data: &Data) -> Page {
    let given = |name| place.query.get(name).unwrap_or_default();
    let is_share = data.head.kind == GroupKind::Share;
    let body = html! {
        section.action {
            h2 { @if is_share { "Move the start" } @else { "Move offsets" } }
            @if data.members > 0 && !matches!(data.plan, Some(Ok(_))) {
                p.warn { "The group has " (counted(data.members, "member")) ". Offsets can move only after all have stopped." }
            }
            form.fields.paired method="get" action=(place.here()) {
                (Field::new("topic", "Topic").value(given("topic")).placeholder("all that it reads").text())
                (Field::new("partition", "Partition").value(given("partition")).placeholder("all").number())
                (Field::new("to", "Move to").value(given("to")).select(&TARGETS[..TARGETS.len() - usize::from(is_share)]))
                (Field::new("at", "Value").value(given("at")).hint("A number, or a time such as 2026-11-24 03:00 in the zone that the top of the page names.").text())
                div { button.go[data.plan.is_none()] { "Preview" } }
            }
        }
        @match &data.plan {
            Some(Ok(plan)) => (preview(place, data, plan)),
            Some(Err(text)) => p.bad role="alert" { (visible(text)) },
            None => {},
        }
    };
    data.head.page(place, body).still()
}

fn preview(place: &PageAddress, data: &Data, plan: &BTreeMap<TopicPartition, PlannedOffset>) -> Html {
    // A group that is behind the oldest record continues there.
    let step = |(place, planned): (&TopicPartition, &PlannedOffset)| {
        Some(planned.offset.saturating_sub((*data.now.get(place)?).max(planned.start)))
    };
    let steps = || plan.iter().filter_map(step);
    let again = steps().filter(|step| *step < 0).fold(0, i64::saturating_sub);
    let skipped = steps().filter(|step| *step > 0).fold(0, i64::saturating_add);
    let offsets: Vec<String> =
        plan.iter().map(|(place, planned)| format!("{}:{}:{}", place.topic, place.partition, planned.offset)).collect();
    let fields = html! {
        @for name in ["topic", "partition", "to", "at"] { (form::hidden(name, place.query.get(name).unwrap_or_default())) }
        (form::hidden("offsets", &offsets.join(",")))
        (form::confirm(&data.head.name))
    };
    let columns = [
        Column::text("Partition"),
        Column::text("New position").wide(),
        Column::number("Current offset"),
        Column::number("New offset"),
        Column::text("Effect"),
    ];
    let rows = html! {
        @for row @ (partition, planned) in plan.iter().take(ROWS_MAX) {
            tr {
                td { (visible(&partition.to_string())) }
                td.wide.fill { (strip(planned.start, planned.end, planned.offset, Tone::Calm)) }
                td.n { @if let Some(now) = data.now.get(partition) { (exact(*now)) } @else { i { "none" } } }
                td.n { (exact(planned.offset)) }
                td.wrap { (effect(step(row), planned.correction)) }
            }
        }
    };
    let consequence = html! {
        p { "The group reads " b { (counted(again, "offset")) } " again, and skips " b.warn[skipped > 0] { (exact(skipped)) } "." }
        @if data.head.kind == GroupKind::Share { p { "Records after the new start are delivered again, also finished ones." } }
        (table::plain(&columns, rows))
        @if plan.len() > ROWS_MAX { p.quiet { (counted(plan.len() - ROWS_MAX, "further partition")) " will move too." } }
    };
    let lacks = lacks(data.head.rights.allows(Operation::Read), "Read on the group");
    let form = form::post(place.here(), fields, Submit::Danger("Move the offsets"));
    let form = unless(running(data.members).as_deref(), form);
    Question { title: "Preview", consequence, lacks, form, command: &data.command }.render(place)
}

fn effect(step: Option<i64>, correction: Option<Correction>) -> Html {
    html! {
        @match step {
            None => "begins here",
            Some(0) => "stays",
            Some(step) if step < 0 => { "reads " (exact(step.saturating_neg())) " again" },
            Some(step) => span.warn { "skips " (exact(step)) },
        }
        @match correction {
            Some(Correction::BeforeStart(_)) => i { ", because no older record is kept" },
            Some(Correction::BehindEnd(_)) => i { ", because the partition ends here" },
            Some(Correction::NoRecordThatLate) => i { ", because no record is that late" },
            None => {},
        }
    }
}

pub(super) async fn commit(cx: &PageContext) -> Outcome {
    let (name, admin) = (cx.name(), cx.admin().await?);
    cx.confirmed(name)?;
    let wanted = Wanted::read(&cx.form).map_err(Problem::bad)?;
    let offsets: Option<Vec<_>> = cx.field("offsets").split(',').map(previewed).collect();
    let offsets = offsets.ok_or_else(|| Problem::bad("The form has no offsets. Open the preview again."))?;
    cx.audit(cx.field("offsets"));
    let (kind, count) = (GroupHead::load(cx, name).await?.kind, offsets.len());
    let offsets = offsets.into_iter();
    let moved = match kind {
        GroupKind::Share => {
            admin.alter(offsets.fold(ShareOffsets::of(name), |all, (place, at)| all.partition(place, at))).await
        }
        GroupKind::Classic | GroupKind::Consumer | GroupKind::Streams => {
            admin.alter(offsets.fold(Offsets::of(name), |all, (place, at)| all.partition(place, at))).await
        }
    };
    if let Err(Some(ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::NON_EMPTY_GROUP)) =
        moved.as_ref().map_err(|error| error.code())
    {
        return Err(Problem::bad(format!(
            "The group {name} has members, so nothing has moved. Stop all of them first."
        )));
    }
    moved?;
    let sentence = format!("The offsets of {name} have moved in {}.", counted(count, "partition"));
    Ok(Answer::done(cx.place.group(name), sentence, wanted.command(name, kind).text(cx)))
}

/// Reads `orders:3:1200`.
fn previewed(text: &str) -> Option<(TopicPartition, At)> {
    let (topic, numbers) = text.split_once(':')?;
    let (partition, offset) = numbers.split_once(':')?;
    let offset = offset.parse().ok().filter(|offset| *offset >= 0)?;
    Some((TopicPartition::new(topic, partition.parse().ok()?), At::Offset(offset)))
}

#[cfg(test)]
pub(super) fn sample() -> Data {
    let rows = [
        (0, 8_120_400, 7_903_311, None),
        (1, 2_194_648, 7_894_002, None),
        (2, 8_600_000, 8_733_486, Some(Correction::NoRecordThatLate)),
    ];
    let place = |partition| TopicPartition::new("orders", partition);
    let planned = |offset, correction| PlannedOffset { offset, start: 1_203_311, end: 8_733_486, correction };
    Data {
        head: GroupHead::sample(),
        members: 0,
        now: rows.iter().map(|row| (place(row.0), row.1)).collect(),
        plan: Some(Ok(rows.iter().map(|row| (place(row.0), planned(row.2, row.3))).collect())),
        command:
            "ottla consumer-groups --bootstrap-server localhost:9092 --reset-offsets --group billing --all-topics \
                  --to-datetime 2026-12-23T01:00:00.000Z --execute"
                .to_owned(),
    }
}
