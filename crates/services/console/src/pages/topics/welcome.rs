//! What a newcomer sees while the cluster has no topic.

use crate::cluster::View;
use crate::pages::records::first_record;
use crate::parts::PageAddress;
use crate::visit::{Page, Rights};
use maud::html;
use ottla_client::admin::Operation;
use ottla_health::findings::Kind;

/// Returns whether there is nothing else to show.
pub(crate) fn is_due(view: &View) -> bool {
    view.user_topics().next().is_none() && view.findings().iter().all(|it| it.kind == Kind::NotChecked)
}

pub(crate) fn render(place: &PageAddress, rights: Rights) -> Page {
    let body = html! {
        @if place.may_change && rights.allows(Operation::Create) {
            h1 { "The cluster is up " small { "and waits for its first record" } }
            p.lead { "A record is a message. A topic keeps records in their order, for any number of readers." }
            (first_record(place))
        } @else {
            h1 { "The cluster is up " small { "and has no topic that you can see" } }
            p.lead { "This page shows a topic as soon as a producer has written to it." }
        }
    };
    Page::new("Welcome", body)
}
