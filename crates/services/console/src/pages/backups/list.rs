//! Each backup with its points and its deleted topics, as its writers report them.

use super::running::{Course, LastRestore};
use crate::cluster::facts::Gap;
use crate::parts::PageAddress;
use crate::parts::number::{bytes, counted, second, span_ms};
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_backup::status::{Report, Summary, newest_summary, time_text};
use ottla_health::jobs::backup_job;
use ottla_host::WallClock;
use ottla_net::http::escape;

/// The ages in minutes of the points that are offered between the newest and the oldest.
const AGES: [i64; 6] = [1, 10, 60, 6 * 60, 24 * 60, 72 * 60];

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let view = cx.view().await?;
    if view.gaps.contains(&Gap::Backups) {
        return Err(Problem::unavailable(
            "The reports of the backups cannot be read. That needs their topic, DescribeConfigs on the cluster, and Describe on all topics and groups.",
        ));
    }
    let course = cx.cluster.kept::<LastRestore>().0.lock().clone().filter(|_| !view.backups.is_empty());
    Ok(render(&cx.place, &view.backups, view.at, course.as_ref()).into())
}

pub(super) fn render(place: &PageAddress, reports: &[Report], at: WallClock, course: Option<&Course>) -> Page {
    let backups: Vec<_> =
        reports.chunk_by(|one, other| one.location == other.location).filter(|it| !it[0].is_of_tier).collect();
    let body = html! {
        h1 { "Backups" }
        @if let Some(course) = course { (restoring(place, course)) }
        @if backups.is_empty() {
            p.empty { "No backup reports to you. Add a bucket or a directory to the file of each broker, and restart them one by one:" }
            pre { "ottla.backup.location=s3://bucket/backups" }
        }
        @for reports in backups {
            section {
                h2 { (visible(&reports[0].location)) }
                @for trouble in backup_job(reports, at).troubles { p.warn { (visible(&trouble.sentence)) ". " (visible(&trouble.reason)) } }
                @match newest_summary(reports) {
                    Some(summary) => { (facts(place, summary)) (deleted(place, &reports[0].location, summary)) (points(place, &reports[0].location, summary)) }
                    None => p.empty { "Its first point is not complete." }
                }
            }
        }
    };
    Page::new("Backups", body)
}

fn restoring(place: &PageAddress, course: &Course) -> Html {
    html! {
        section {
            h2 { "Restore of " (visible(&course.topic)) }
            @match &course.outcome {
                None => p { (bytes(course.done_bytes.cast_signed())) " of " (bytes(course.total_bytes.cast_signed())) " are back." },
                Some(Ok(())) => p { a.link href=(place.topic(&course.topic)) { "The topic" } " is back, and takes writes." },
                Some(Err(error)) => p.bad { "It has failed: " (visible(error)) },
            }
            @for note in &course.notes { p { (visible(note)) } }
        }
    }
}

fn facts(place: &PageAddress, summary: &Summary) -> Html {
    html! {
        dl.facts {
            dt { "Has everything up to" } dd { (span_ms((place.now.0 - summary.current_ms).max(0))) " ago" }
            dt { "Content" } dd { (counted(summary.topics, "topic")) ", " (bytes(summary.bytes.cast_signed())) }
            @if let Some(selection) = &summary.selection { dt { "Only topics that match" } dd { (visible(selection)) } }
            dt { "Points are kept" } dd { @if summary.retention_ms < 0 { "for ever" } @else { (span_ms(summary.retention_ms)) } }
        }
    }
}

fn button(place: &PageAddress, location: &str, topic: &str, until_ms: i64) -> Html {
    let query = format!("?from={}&topic={}&until={}", escape(location), escape(topic), escape(&time_text(until_ms)));
    html! { td { @if place.may_change { a.button href={ (place.link("/~backups/restore")) (query) } { "Restore…" } } } }
}

fn deleted(place: &PageAddress, location: &str, summary: &Summary) -> Html {
    let rows = html! {
        @for topic in summary.deleted.iter().rev() {
            tr { td.name { (visible(&topic.name)) } td { (second(WallClock(topic.missed_ms))) } (button(place, location, &topic.name, topic.last_point_ms)) }
        }
    };
    let columns = [Column::text("Topic"), Column::text("Gone by"), Column::text("Action")];
    html! { @if !summary.deleted.is_empty() { h2 { "Deleted topics" } (table::plain(&columns, rows)) } }
}

fn points(place: &PageAddress, location: &str, summary: &Summary) -> Html {
    let row = |name: Html, ms| html! { tr { td.name { (name) } td { (second(WallClock(ms))) } (button(place, location, "", ms)) } };
    let ages = AGES
        .into_iter()
        .map(|minutes| minutes * 60_000)
        .filter(|age| (summary.oldest_ms..summary.newest_ms).contains(&(place.now.0 - age)));
    let rows = html! {
        (row(html! { "Newest" }, summary.newest_ms))
        @for age in ages { (row(html! { (span_ms(age)) " ago" }, place.now.0 - age)) }
        (row(html! { "Oldest" }, summary.oldest_ms))
    };
    html! {
        h2 { "Points" }
        (table::plain(&[Column::text("Point"), Column::text("Complete by"), Column::text("Action")], rows))
        p.quiet { "A restore also takes any time between them." }
    }
}
