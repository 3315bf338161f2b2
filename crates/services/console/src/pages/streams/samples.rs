//! These pages with fixed data.

use super::{application, list, page, reset};
use crate::pages::gallery::Sample;
use crate::parts::PageAddress;
use crate::visit::Page;

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "streams", url: "/streams", render: applications },
    Sample { name: "streams-application", url: "/streams/fraud", render: one_application },
    Sample { name: "streams-reset", url: "/streams/fraud/reset", render: reset },
];

fn applications(place: &PageAddress) -> Page {
    let facts =
        "topic fraud-eu-totals-changelog\npartition bytes=7MB\ntopic fraud-totals-changelog\npartition bytes=412MB
        topic orders\npartition log=0..50000\ntopic ranking-top-changelog\npartition bytes=88MB
        group billing members=6\ngroup fraud kind=streams members=2\nat orders 0 next=1800
        group fraud-eu members=1\nat orders 0 next=50000";
    list::render(place, &crate::cluster::sample::facts(facts))
}

fn one_application(place: &PageAddress) -> Page {
    page::render(place, &page::Data { application: application::sample(), may_reset: true })
}

fn reset(place: &PageAddress) -> Page {
    let command = "ottla streams-groups --bootstrap-server localhost:9092 --reset-offsets --all-input-topics --to-earliest \
                   --delete-all-internal-topics --execute --group fraud";
    let application = application::Application { members: Vec::new(), state: "Empty".into(), ..application::sample() };
    reset::render(place, &reset::Data { application, may_reset: true, command: command.into() })
}
