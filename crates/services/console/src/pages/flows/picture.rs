//! Draws a map of flows in three columns. Places across are percentages, so it fills any width while its text keeps its size.

use super::map::{FlowMap, Side, Station};
use crate::cluster::Total;
use crate::pages::sections::cells;
use crate::parts::number::counted;
use crate::parts::picture::Tone;
use crate::parts::text::plain;
use crate::parts::topology::shortened;
use maud::{Html, html};

/// In percent.
const WIDTH: usize = 22;
const GAP: usize = 17;
/// In pixels.
const HEIGHT: usize = 42;
const ROW: usize = 52;
const LINE_MAX: f64 = 7.0;

/// The boxes of one column, spread over the height of the picture.
#[derive(Clone, Copy)]
struct Column<'a> {
    stations: &'a [Station<'a>],
    left: usize,
    height: usize,
}

pub(super) fn render(map: &FlowMap<'_>) -> Html {
    let all = [&map.writers.stations, &map.topics, &map.readers.stations];
    let height = ROW * all.iter().map(|stations| stations.len()).max().unwrap_or(0);
    let columns = [0, 1, 2].map(|at| Column { stations: all[at], left: at * (WIDTH + GAP), height });
    let [writers, topics, readers] = columns;
    let rates = all.into_iter().flatten().flat_map(|station| station.flows.values());
    let top = rates.filter_map(|rate| rate.bound()).fold(f64::MIN_POSITIVE, f64::max);
    html! {
        div.topology.flows role="group" aria-label="Flows" tabindex="0" {
            div.flow-heads { span { "Written by →" } span { "Topic" } span { "→ Read by" } }
            svg width="100%" height=(height) {
                svg viewBox={ "0 0 100 " (height) } preserveAspectRatio="none" { (lines(writers, topics, top)) (lines(readers, topics, top)) }
                @for column in columns { @for (at, station) in column.stations.iter().enumerate() { (draw(station, column.left, column.middle(at))) } }
            }
            div.flow-heads { (others(&map.writers)) span {} (others(&map.readers)) }
        }
    }
}

impl Column<'_> {
    fn middle(self, at: usize) -> usize {
        self.height * (2 * at + 1) / (2 * self.stations.len())
    }
}

fn others(side: &Side<'_>) -> Html {
    html! { span { @if side.others > 0 { "and " (counted(side.others, "other")) } } }
}

/// Renders the lines between one side and the topics. The rate `top` gets the thickest line.
fn lines(side: Column<'_>, topics: Column<'_>, top: f64) -> Html {
    let [from, to] =
        if side.left < topics.left { [side.left + WIDTH, topics.left] } else { [side.left, topics.left + WIDTH] };
    let bend = from.midpoint(to);
    html! {
        @for (at, station) in side.stations.iter().enumerate() {
            @for (topic, rate) in &station.flows {
                @let path = format!("M{from} {0}C{bend} {0} {bend} {1} {to} {1}", side.middle(at), topics.middle(*topic));
                @let width = 1.5 + (LINE_MAX - 1.5) * (rate.bound().unwrap_or(0.0) / top).sqrt();
                path.flow.(tone(station).class()).kept[rate.exact() == Some(0.0)] d=(path) stroke-width=(format!("{width:.1}")) {
                    title { (plain(station.name)) ", " (topics.stations[*topic].name) ": " (cells::per_second(*rate).to_string()) }
                }
            }
        }
    }
}

fn draw(station: &Station<'_>, left: usize, middle: usize) -> Html {
    let name = plain(station.name);
    let centre = format!("{}%", left + WIDTH / 2);
    let is_topic = station.kind == "topic";
    html! {
        a href=(station.link) class=(tone(station).class()) {
            title { (station.finding.map_or_else(|| name.clone(), |finding| plain(&finding.sentence))) }
            rect.topic[is_topic] x={ (left) "%" } y=(middle - HEIGHT / 2) width={ (WIDTH) "%" } height=(HEIGHT) rx=(if is_topic { 0 } else { HEIGHT / 2 }) {}
            text.label x=(centre) y=(middle - 3) { (shortened(&name)) }
            text.note x=(centre) y=(middle + 13) {
                (station.kind)
                @if station.rate() != Total::Unknown { ", " (cells::per_second(station.rate()).to_string()) }
                @if station.finding.is_some() { ", needs you" }
            }
        }
    }
}

fn tone(station: &Station<'_>) -> Tone {
    station.finding.map_or(Tone::Calm, cells::tone_of)
}
