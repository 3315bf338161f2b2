//! What a newcomer sees while the cluster has no topic.

use crate::cluster::View;
use crate::parts::Place;
use crate::visit::{Page, Rights};
use maud::html;

/// Returns whether there is nothing else to show.
pub(super) fn is_due(view: &View) -> bool {
    view.topics.iter().all(|topic| topic.is_internal) && view.findings().is_empty()
}

pub(super) fn render(_place: &Place, _rights: Rights) -> Page {
    let body = html! {
        h1 { "The cluster is up " small { "and has no topic that you can see" } }
        p.lead { "This page shows a topic as soon as a producer has written to it." }
    };
    Page::new("Welcome", body)
}
