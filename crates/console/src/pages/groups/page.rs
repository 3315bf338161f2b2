//! One group: how far it is behind in each partition, and which member reads there.

use crate::cluster::View;
use crate::cluster::facts::{GroupFacts, GroupKind, Position, Subject};
use crate::cluster::history::{BEHIND, LAG, READ};
use crate::pages::heads::GroupHead;
use crate::pages::sections::cells::{self, known};
use crate::pages::sections::past;
use crate::parts::PageAddress;
use crate::parts::form::shell;
use crate::parts::number::{Figure, count, counted, exact, rate, span_ms};
use crate::parts::picture::{Plot, plot, strip};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::{Markup, html};
use ottla_client::admin::{Group, GroupDescription, ShareGroup, StreamsGroup, StreamsGroupDescription};
use ottla_client::{Admin, RequestError, TopicPartition};
use std::collections::BTreeMap;
use std::slice;
use std::sync::Arc;

const PARTITIONS: [Column; 6] = [
    Column::text("Partition").sorted("partition"),
    Column::text("Kept records"),
    Column::number("Behind").sorted("behind"),
    Column::number("Records").sorted("records").wide(),
    Column::number("Next offset").wide(),
    Column::text("Member"),
];
const MEMBERS: [Column; 4] =
    [Column::text("Client"), Column::text("Host"), Column::number("Partitions"), Column::text("Member id").wide()];
const MEMBERS_SHOWN: usize = 200;
/// A group with more partitions than one page has shows the slowest first.
const IN_ORDER_MAX: usize = 50;

struct Loaded {
    head: GroupHead,
    view: View,
    group: Arc<GroupFacts>,
    members: Result<Vec<Member>, Problem>,
    command: String,
}

struct Member {
    id: String,
    /// `group.instance.id`, or else `client.id`.
    client: String,
    host: String,
    assigned: Vec<TopicPartition>,
}

/// A partition that the group has an offset or a member for.
struct PartitionRow<'a> {
    name: String,
    index: usize,
    place: TopicPartition,
    position: Option<&'a Position>,
    members: Vec<&'a Member>,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let (head, view) = (GroupHead::load(cx, cx.name()).await?, cx.view().await?);
    let group = view.group(&head.name).cloned().ok_or_else(|| Problem::missing("The group has just been deleted."))?;
    let members = Box::pin(members(&cx.admin().await?, &group)).await.map_err(Problem::from);
    let tool = match group.kind {
        GroupKind::Classic | GroupKind::Consumer => "consumer-groups",
        GroupKind::Share => "share-groups",
        GroupKind::Streams => "streams-groups",
    };
    let command = cx.shell(tool, &["--describe", "--group", &group.name]);
    Ok(render(&cx.place, &Loaded { head, view, group, members, command }).into())
}

async fn members(admin: &Admin, group: &GroupFacts) -> Result<Vec<Member>, RequestError> {
    Ok(match group.kind {
        GroupKind::Classic | GroupKind::Consumer => of_consumers(admin.describe(Group::named(&*group.name)).await?),
        GroupKind::Share => of_consumers(admin.describe(ShareGroup::named(&*group.name)).await?),
        GroupKind::Streams => of_streams(&admin.describe(StreamsGroup::named(&*group.name)).await?),
    })
}

fn of_consumers(group: GroupDescription) -> Vec<Member> {
    let members = group.members.into_iter().map(|member| Member {
        id: member.id,
        client: member.instance.unwrap_or(member.client),
        host: member.host.trim_start_matches('/').to_owned(),
        assigned: member.assigned.into_iter().collect(),
    });
    members.collect()
}

fn of_streams(group: &StreamsGroupDescription) -> Vec<Member> {
    let mut members = Vec::new();
    for member in &group.members {
        let mut assigned = Vec::new();
        for (id, partitions) in &member.assigned.active {
            for topic in
                group.subtopologies.get(id).iter().flat_map(|it| it.sources.iter().chain(&it.repartition_sources))
            {
                assigned.extend(partitions.iter().map(|partition| TopicPartition::new(topic, *partition)));
            }
        }
        members.push(Member { id: member.id.clone(), client: member.client.clone(), host: String::new(), assigned });
    }
    members
}

fn render(place: &PageAddress, loaded: &Loaded) -> Page {
    let Loaded { head, view, group, members, command } = loaded;
    let rows = rows(view, group, members.as_deref().unwrap_or_default());
    let sort = if rows.len() > IN_ORDER_MAX { "-behind" } else { "partition" };
    let cut = table::cut(place, rows, sort);
    let body = html! {
        p.lead { (pace(view, group)) }
        (cells::findings_about(place, view, &Subject::Group(group.name.clone())))
        @if cut.range.total > 0 {
            section {
                h2 { "What it has not read " small { "each strip is one partition, from its oldest record to its newest" } }
                (table::table(place, &PARTITIONS, sort, html! { @for row in &cut.rows { (row.render(place, view)) } }))
                div.bar { (table::pager(place, &cut.range)) }
                (plots(place, view, group))
            }
        }
        section { (member_table(members)) }
        (shell(command))
    };
    head.page(place, body)
}

/// Returns the partitions in their order. A classic coordinator also names topics that the user may not see.
fn rows<'a>(view: &View, group: &'a GroupFacts, members: &'a [Member]) -> Vec<PartitionRow<'a>> {
    let mut places: BTreeMap<TopicPartition, Vec<&Member>> = BTreeMap::new();
    for position in &group.positions {
        places.insert(TopicPartition::new(&*position.topic, position.partition), Vec::new());
    }
    for member in members {
        for place in member.assigned.iter().filter(|place| view.topic(&place.topic).is_some()) {
            places.entry(place.clone()).or_default().push(member);
        }
    }
    let row = |(index, (place, members)): (usize, (TopicPartition, _))| PartitionRow {
        name: place.to_string(),
        index,
        position: group.position(&place.topic, place.partition),
        place,
        members,
    };
    places.into_iter().enumerate().map(row).collect()
}

/// Returns how far the group is behind, and when it catches up.
fn pace(view: &View, group: &GroupFacts) -> String {
    let lag = match group.lag() {
        None => return "It has no offset in any topic.".to_owned(),
        Some(0) => return "It has read all of its records.".to_owned(),
        Some(lag) => lag,
    };
    let behind = group.behind_ms().map_or_else(|| counted(lag, "record"), |ms| cells::age(ms).to_string());
    let partitions = group.positions.iter().filter_map(|it| view.partition(&it.topic, it.partition));
    let written: f64 = partitions.map(|partition| f64::from(partition.rate)).sum();
    let rates = |read| format!("{} records are read a second, {} are written", rate(read), rate(written));
    match group.rate() {
        _ if group.members == Some(0) => format!("{behind} behind. No member reads."),
        None => format!("{behind} behind."),
        Some(read) if read > written * 1.05 => {
            format!(
                "{behind} behind. It catches up in {}: {}.",
                cells::age((lag as f64 / (read - written) * 1000.0) as i64),
                rates(read)
            )
        }
        Some(read) if read > 0.0 && read > written * 0.95 => {
            format!("{behind} behind. It keeps pace: {}.", rates(read))
        }
        Some(read) => format!("{behind} behind. At this pace it never catches up: {}.", rates(read)),
    }
}

fn plots(place: &PageAddress, view: &View, group: &GroupFacts) -> Markup {
    let window = past::window(place);
    let one = |title, figure, value: Option<f64>, scale: fn(f64) -> Figure| {
        let points = &view.past(Some(Subject::Group(group.name.clone())), figure, window);
        plot(&Plot { title, value: known(value, scale), points, step_ms: window.step_ms, scale })
    };
    html! {
        (past::heading(place, "Over time"))
        div.plots {
            (one("Behind, slowest partition", BEHIND, group.behind_ms().map(|ms| ms as f64), |ms| span_ms(ms as i64)))
            (one("Unread records", LAG, group.lag().map(|lag| lag as f64), |lag| count(lag as i64)))
            (one("Read", READ, group.rate(), |read| rate(read).unit(" records/s")))
        }
        @if !view.is_past_kept() { p.empty { "This history begins with the start of the console, which keeps none in a topic here." } }
    }
}

fn member_table(members: &Result<Vec<Member>, Problem>) -> Markup {
    let rows = |members: &[Member]| {
        html! {
            @for Member { id, client, host, assigned } in members.iter().take(MEMBERS_SHOWN) {
                tr { td.name { (visible(client)) } td { (visible(host)) } td.n { (assigned.len()) } td.names.wide.quiet { (visible(id)) } }
            }
        }
    };
    html! {
        h2 { "Members" @if members.as_ref().is_ok_and(|members| members.len() > MEMBERS_SHOWN) { " " small { "the first " (MEMBERS_SHOWN) } } }
        @match members {
            Err(problem) => p.warn { (visible(&problem.text)) },
            Ok(members) if members.is_empty() => p.quiet { "It has none now." },
            Ok(members) => (table::plain(&MEMBERS, rows(members))),
        }
    }
}

impl PartitionRow<'_> {
    fn render(&self, place: &PageAddress, view: &View) -> Markup {
        let TopicPartition { topic, partition } = &self.place;
        let tone = cells::tone(view, self.position.map_or(&[], slice::from_ref));
        let next = self.position.map(|position| position.next);
        html! {
            tr {
                td.names { a href=(place.topic(topic)) { (visible(topic)) small { "-" (partition) } } }
                td.fill { @if let Some(log) = view.partition(topic, *partition).and_then(|it| it.log) { (strip(log.start, log.end, next, tone)) } }
                (cells::behind(self.position.and_then(|position| position.behind_ms), tone))
                td.n.wide { (known(self.position.and_then(|position| position.lag), count)) }
                td.n.wide { (known(next, exact)) }
                td.names { @match self.members[..] {
                    [] => small { "none" },
                    [member] => { (visible(&member.client)) small.wide { " " (visible(&member.host)) } },
                    _ => (counted(self.members.len(), "member")),
                } }
            }
        }
    }
}

impl Row for PartitionRow<'_> {
    fn name(&self) -> &str {
        &self.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        Key::Number(match sort {
            "behind" => self.position.and_then(|position| position.behind_ms).unwrap_or(-1),
            "records" => self.position.and_then(|position| position.lag).unwrap_or(-1),
            _ => self.index as i64,
        })
    }
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    let view = crate::cluster::sample::view();
    let group = view.group("billing").unwrap().clone();
    let member = |number: i32| Member {
        id: format!("k3Jd8Q{number}mRS2vXw0bTz5eLA"),
        client: format!("billing-{}", number + 1),
        host: format!("10.0.4.{}", number + 17),
        assigned: vec![TopicPartition::new("orders", 2 * number), TopicPartition::new("orders", 2 * number + 1)],
    };
    let (head, members) = (GroupHead::of(&group, crate::visit::Rights::ALL), Ok((0..6).map(member).collect()));
    let command = "ottla consumer-groups --bootstrap-server kafka-1:9092 --describe --group billing".to_owned();
    render(place, &Loaded { head, view, group, members, command })
}
