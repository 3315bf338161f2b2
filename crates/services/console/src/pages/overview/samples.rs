//! These pages with fixed data.

use super::{jump, now};
use crate::cluster::sample::{facts, view, view_of};
use crate::pages::gallery::Sample;
use crate::visit::Rights;

const STANDBY: &str = "broker 1\ntopic orders\npartition log=0..9\nmirror east
    copy orders records=1200 lag=2s\ncopy clicks records=0 lag=0s\ncopy payments\ncopy stock records=40 lag=5min failed
    mirror old\ncopy invoices stopped";

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "now", url: "/", render: |place| now::render(place, &view(), Rights::ALL) },
    Sample { name: "now-mirrors", url: "/", render: |place| now::render(place, &view_of(facts(STANDBY)), Rights::ALL) },
    Sample { name: "jump", url: "/jump?to=er", render: |place| jump::render(place, &view()) },
];
