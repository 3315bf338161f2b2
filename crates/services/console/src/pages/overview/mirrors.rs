//! The lag of each mirror, and of its topics that are furthest behind.

use crate::cluster::Total;
use crate::pages::sections::cells;
use crate::parts::PageAddress;
use crate::parts::number::{counted, span_ms};
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use maud::{Html, html};
use ottla_health::jobs::MIRROR_BEHIND_MS;
use ottla_host::CollectTree;
use ottla_metadata::mirror::{BOOTSTRAP_SERVERS, State};
use ottla_mirror::overview::{Lag, MirrorView, PartitionView, TopicView};
use std::cmp::Reverse;
use std::collections::BTreeSet;

const TOPICS_SHOWN: usize = 5;
const COLUMNS: [Column; 5] = [
    Column::text("Mirror"),
    Column::text("Topics"),
    Column::text("State").wide(),
    Column::number("Lag in records"),
    Column::number("Lag in time"),
];

pub(super) fn section(place: &PageAddress, mirrors: &[MirrorView]) -> Html {
    let rows = html! {
        @for view in mirrors {
            tr {
                td.name { b { (visible(&view.mirror.name)) } " " small { (visible(source(view))) } }
                td { (counted(view.topics.len(), "topic")) }
                (figures(&view.topics.iter().flat_map(|topic| &topic.partitions).collect::<Vec<_>>()))
            }
            @for topic in furthest_behind(view) {
                tr {
                    td.quiet { (visible(&view.mirror.name)) }
                    td.name { a href=(place.topic(&topic.name)) { (visible(&topic.name)) } }
                    (figures(&topic.partitions.iter().collect::<Vec<_>>()))
                }
            }
        }
    };
    html! {
        @if !mirrors.is_empty() {
            section #mirrors { h2 { "Mirrors " small { "and their topics furthest behind" } } (table::plain(&COLUMNS, rows)) }
        }
    }
}

/// Returns the first bootstrap server of the source.
fn source(view: &MirrorView) -> &str {
    view.mirror.get(BOOTSTRAP_SERVERS).and_then(|servers| servers.split(',').next()).unwrap_or_default()
}

fn furthest_behind(view: &MirrorView) -> Vec<&TopicView> {
    let mut topics: Vec<&TopicView> = view.topics.iter().filter(|it| it.settings.state != State::Stopped).collect();
    topics.sort_by_cached_key(|topic| {
        let lag = Lag::of(&topic.partitions);
        Reverse((topic.partitions.iter().any(PartitionView::has_failed), lag.untimed > 0, lag.ms / 1000, lag.records))
    });
    topics.truncate(TOPICS_SHOWN);
    topics
}

fn figures(partitions: &[&PartitionView]) -> Html {
    let states: BTreeSet<&str> = partitions.iter().map(|partition| partition.state_name()).collect_tree();
    let lag = Lag::of(partitions.iter().copied());
    let records = Total::Exactly(lag.records).partial_if(lag.unknown > 0 || lag.is_outdated);
    let ms = Total::Exactly(i64::try_from(lag.ms).unwrap_or(i64::MAX)).partial_if(lag.untimed > 0);
    html! {
        td.wide.bad[states.contains("failed")] { (states.into_iter().collect::<Vec<_>>().join(", ")) }
        @if lag.known + lag.unknown == 0 {
            td {} td {}
        } @else {
            (cells::lag(records))
            td.n.warn[lag.ms >= MIRROR_BEHIND_MS] { (cells::total(ms, span_ms)) }
        }
    }
}
