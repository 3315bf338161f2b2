//! One group: how far it is behind in each partition, and which member reads there.

use crate::cluster::facts::{GroupFacts, GroupKind, Position, Subject};
use crate::cluster::history::{BEHIND, LAG, READ};
use crate::cluster::{Total, View};
use crate::pages::heads::GroupHead;
use crate::pages::sections::cells::{self, known};
use crate::pages::sections::past;
use crate::parts::PageAddress;
use crate::parts::form::shell;
use crate::parts::number::{counted, exact, rate};
use crate::parts::picture::{Plot, Scale, Tone, plot};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_client::admin::{Group, GroupDescription, ShareGroup, StreamsGroup, StreamsGroupDescription};
use ottla_client::{Admin, RequestError, TopicPartition};
use std::collections::BTreeMap;
use std::slice;
use std::sync::Arc;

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
    let members = match group.has_coordinator() {
        true => Box::pin(members(&cx.admin().await?, &group)).await.map_err(Problem::from),
        false => {
            Err(Problem::unavailable("The members are unknown, because the group's coordinator is not available."))
        }
    };
    let command = cx.shell(super::change::tool(group.kind), &["--describe", "--group", &group.name]);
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
        p.lead { (summary(view, group)) }
        (cells::findings_about(place, view, &Subject::Group(group.name.clone())))
        @if cut.range.total > 0 {
            section {
                h2 { "Lag by partition " small { "a bar runs from the start offset to the end offset, and its filled part is unread" } }
                (table::table(place, &columns(group.kind), sort, html! { @for row in &cut.rows { (row.render(place, view, members.is_ok())) } }))
                div.bar { (table::pager(place, &cut.range)) }
                @if group.by_topic().filter_map(|positions| view.topic(&positions[0].topic)).any(|topic| topic.is_sparse()) {
                    p.quiet { "Lag counts offsets. Compaction and transaction markers leave fewer records, and markers alone count as no lag." }
                }
                (plots(place, view, group))
            }
        }
        section { (member_table(members)) }
        (shell(command))
    };
    head.page(place, body)
}

fn columns(kind: GroupKind) -> [Column; 7] {
    [
        Column::text("Partition").sorted("partition"),
        Column::text("Position"),
        Column::number("Time behind").sorted("behind").wide(),
        Column::number("Lag").sorted("records"),
        Column::number(if kind == GroupKind::Share { "Share start offset" } else { "Committed offset" }).wide(),
        Column::number("End offset").wide(),
        Column::text("Member"),
    ]
}

/// Returns the partitions in their order. A classic coordinator also names topics that the user may not see.
fn rows<'a>(view: &View, group: &'a GroupFacts, members: &'a [Member]) -> Vec<PartitionRow<'a>> {
    let mut places: BTreeMap<TopicPartition, Vec<&Member>> = BTreeMap::new();
    for position in &group.positions {
        places.insert(TopicPartition::new(&*position.topic, position.partition), Vec::new());
    }
    for topic in group.uncommitted.iter().filter_map(|(name, _)| view.topic(name)) {
        for (number, _) in (0..).zip(&topic.partitions) {
            places.entry(TopicPartition::new(&*topic.name, number)).or_default();
        }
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

/// Returns how far the group is behind, and what is not known about that.
fn summary(view: &View, group: &GroupFacts) -> String {
    if group.is_unknown {
        let why = if group.has_coordinator() {
            "the console could not read its offsets"
        } else {
            "its coordinator is not available"
        };
        return format!("The lag is unknown, because {why}. The offsets below are the last known ones.");
    }
    if group.positions.is_empty() {
        return "The group has committed no offsets.".to_owned();
    }
    let progress = group.progress();
    let unknown = group.positions.iter().filter(|position| position.lag.is_none()).count();
    let uncommitted: usize = group.uncommitted.iter().map(|(_, partitions)| partitions).sum();
    let behind = cells::in_words(progress.behind_ms(), |ms| cells::age(ms).to_string());
    let mut sentences = vec![match (progress.lag(), behind) {
        (Total::Exactly(0), _) => "The group has read all records.".to_owned(),
        (Total::Unknown, _) => "The lag is unknown.".to_owned(),
        (_, Some(behind)) => format!("The group is {behind} behind."),
        (lag, None) => {
            format!("The lag is {}.", cells::in_words(lag, |lag| exact(lag).to_string()).unwrap_or_default())
        }
    }];
    if progress.lag().bound() > Some(0) {
        sentences.extend(pace(view, group));
    }
    if unknown > 0 {
        sentences.push(format!("No leader reports the end offset of {}.", counted(unknown, "partition")));
    }
    if uncommitted > 0 {
        sentences.push(format!(
            "It has no committed offset in {} that may have records.",
            counted(uncommitted, "partition")
        ));
    }
    sentences.join(" ")
}

/// Returns whether and when a group that is behind catches up, if all figures for that are known.
fn pace(view: &View, group: &GroupFacts) -> Option<String> {
    if group.members == Some(0) {
        return Some("It has no members.".to_owned());
    }
    let lag = group.progress().lag().exact()?;
    let read = group.progress().rate().exact()?;
    let rates = group.positions.iter().map(|it| view.partition(&it.topic, it.partition)?.rate.map(f64::from));
    let written = Total::sum(rates).exact()?;
    let rates = format!("it reads {} records a second, and {} are written", rate(read), rate(written));
    Some(if read > written * 1.05 {
        format!("It catches up in {}: {rates}.", cells::age((lag as f64 / (read - written) * 1000.0) as i64))
    } else if read == 0.0 {
        "Its committed offsets have not advanced recently.".to_owned()
    } else if read > written * 0.95 {
        format!("It keeps pace: {rates}.")
    } else {
        format!("At this pace it never catches up: {rates}.")
    })
}

fn plots(place: &PageAddress, view: &View, group: &GroupFacts) -> Html {
    let window = past::window(place);
    let progress = group.progress();
    let one = |title, figure, value, scale| {
        let points = &view.past(Some(Subject::Group(group.name.clone())), figure, window);
        plot(&Plot { title, value, points, step_ms: window.step_ms, now: view.at, scale })
    };
    html! {
        (past::heading(place, "Over time"))
        div.plots {
            (one("Time behind, slowest partition", BEHIND, cells::total(progress.behind_ms(), cells::age), Scale::AgeMs))
            (one("Lag", LAG, cells::total(progress.lag(), exact), Scale::Records))
            (one("Records consumed", READ, cells::per_second(progress.rate()), Scale::RecordsPerSecond))
        }
        @if !view.is_past_kept() { p.empty { "The console does not store this history in a topic, so a restart of the console clears it." } }
    }
}

fn member_table(members: &Result<Vec<Member>, Problem>) -> Html {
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
            Ok(members) if members.is_empty() => p.quiet { "The group has no members." },
            Ok(members) => (table::plain(&MEMBERS, rows(members))),
        }
    }
}

impl PartitionRow<'_> {
    fn render(&self, place: &PageAddress, view: &View, knows_members: bool) -> Html {
        let TopicPartition { topic, partition } = &self.place;
        let tone = cells::tone(view, self.position.map_or(&[], slice::from_ref));
        let next = self.position.map(|position| position.next);
        html! {
            tr {
                td.names { a href=(place.topic(topic)) { (visible(topic)) small { "-" (partition) } } }
                td.fill { (cells::strip(view, self.position, tone)) }
                td.n.wide.warn[tone == Tone::Warn].bad[tone == Tone::Bad] { (known(self.position.and_then(|it| it.behind_ms), cells::age)) }
                (cells::lag(self.position.and_then(|position| position.lag).into()))
                td.n.wide { (known(next, exact)) }
                td.n.wide { (known(view.partition(topic, *partition).and_then(|it| Some(it.log?.end)), exact)) }
                td.names { @match self.members[..] {
                    [] => small { @if knows_members { "none" } @else { "unknown" } },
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

#[cfg(test)]
mod tests {
    use crate::cluster::sample::{facts, view_of};
    use std::sync::Arc;

    #[test]
    fn summary_names_what_is_unknown() {
        for (group, uncommitted, expected) in [
            ("group g", 0, "The group has committed no offsets."),
            ("group g\nat t 0 next=9", 0, "The group has read all records."),
            ("group g\nat t 0 next=9", 1, "The lag is unknown. It has no committed offset in 1 partition that may"),
            ("group g\nat t 1 next=3", 0, "The lag is unknown. No leader reports the end offset of 1 partition."),
            (
                "group g\nat t 0 next=1 behind=5s\nat t 1 next=3",
                0,
                "The group is at least 5 s behind. It has no members. No",
            ),
            (
                "group g state=unknown\nat t 0 next=9",
                0,
                "The lag is unknown, because its coordinator is not available.",
            ),
        ] {
            let mut facts = facts(&format!("topic t\npartition log=0..9\npartition leaderless\n{group}"));
            Arc::make_mut(&mut facts.groups[0])
                .uncommitted
                .extend((uncommitted > 0).then(|| ("t".into(), uncommitted)));
            let view = view_of(facts);
            let summary = super::summary(&view, &view.groups[0]);
            assert!(summary.starts_with(expected), "{summary}");
        }
    }
}
