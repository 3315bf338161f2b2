//! Where records come from and where they go: the map of flows, the clients, and the zones.

mod clients;
mod map;
mod picture;
mod zones;

use crate::cluster::View;
#[cfg(test)]
use crate::cluster::sample;
#[cfg(test)]
use crate::pages::gallery::Sample;
use crate::pages::heads::TopicHead;
use crate::parts::PageAddress;
use crate::parts::number::counted;
use crate::visit::{Outcome, Page, PageContext, Route};
use map::FlowMap;
use maud::{Html, html};

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/~clients", |cx| Box::pin(clients::show(cx))),
    Route::page("/~zones", |cx| Box::pin(zones::show(cx))),
    Route::page("/topics/{name}/flow", |cx| Box::pin(show_topic(cx))),
];

#[cfg(test)]
#[rustfmt::skip]
pub(super) const SAMPLES: &[Sample] = &[
    Sample { name: "clients", url: "/~clients", render: |place| clients::render(place, &sample::view()) },
    Sample { name: "topic-flow", url: "/topics/orders/flow", render: |place| render_topic(place, &TopicHead::sample(), &sample::view()) },
];

/// Renders the busiest flows of the cluster.
pub(super) fn section(place: &PageAddress, view: &View) -> Html {
    let topics = map::by_importance(view);
    let shown = &topics[..topics.len().min(map::TOPICS_MAX)];
    html! {
        @if !shown.is_empty() {
            section #flows {
                h2 { "Where the data flows " small {
                    "in records per second"
                    @if shown.len() < topics.len() { ", for the " (shown.len()) " of " a href=(place.link("/topics")) { (counted(topics.len(), "topic")) } " with findings or the most traffic" }
                } }
                (picture::render(&FlowMap::of(place, view, shown)))
                (clients::gaps(view))
            }
        }
    }
}

async fn show_topic(cx: &PageContext) -> Outcome {
    let head = TopicHead::load(cx, cx.name()).await?;
    Ok(render_topic(&cx.place, &head, &cx.view().await?).into())
}

fn render_topic(place: &PageAddress, head: &TopicHead, view: &View) -> Page {
    let body = html! {
        @if let Some(topic) = view.topic(&head.name) { (picture::render(&FlowMap::of(place, view, &[topic]))) }
        h2 { "Clients" }
        (clients::list(place, view, Some(&head.name)))
    };
    head.page(place, body)
}
