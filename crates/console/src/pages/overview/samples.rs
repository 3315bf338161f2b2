//! These pages with fixed data.

use super::{jump, now};
use crate::cluster::sample::view;
use crate::pages::gallery::Sample;
use crate::visit::Rights;

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "now", url: "/", render: |place| now::render(place, &view(), Rights::ALL) },
    Sample { name: "jump", url: "/jump?to=er", render: |place| jump::render(place, &view()) },
];
