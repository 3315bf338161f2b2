//! The pages that show a cluster: what needs attention, topics, groups and brokers.

mod broker;
mod brokers;
mod cells;
mod group;
mod groups;
mod jump;
mod now;
mod past;
mod topic;
mod topics;
mod welcome;

#[cfg(test)]
use super::gallery::Sample;
#[cfg(test)]
use crate::cluster::sample::view;
#[cfg(test)]
use crate::visit::Rights;
use crate::visit::Route;

pub(super) const ROUTES: &[Route] = &[
    Route::page("/", |cx| Box::pin(now::show(cx))),
    Route::page("/jump", |cx| Box::pin(jump::show(cx))),
    Route::page("/topics", |cx| Box::pin(topics::show(cx))),
    Route::page("/topics/*", |cx| Box::pin(topic::show_first_tab(cx))),
    Route::page("/topics/*/partitions", |cx| Box::pin(topic::show_partitions(cx))),
    Route::page("/topics/*/groups", |cx| Box::pin(topic::show_groups(cx))),
    Route::page("/groups", |cx| Box::pin(groups::show(cx))),
    Route::page("/groups/*", |cx| Box::pin(group::show(cx))),
    Route::page("/brokers", |cx| Box::pin(brokers::show(cx))),
    Route::page("/brokers/*", |cx| Box::pin(broker::show(cx))),
];

#[cfg(test)]
pub(super) const SAMPLES: &[Sample] = &[
    Sample { name: "now", url: "/", render: |place| now::render(place, &view(), Rights::ALL) },
    Sample { name: "welcome", url: "/", render: |place| welcome::render(place, Rights::ALL) },
    Sample { name: "jump", url: "/jump?to=er", render: |place| jump::render(place, &view()) },
    Sample { name: "topics", url: "/topics", render: |place| topics::render(place, &view(), Rights::ALL) },
    Sample { name: "topic-partitions", url: "/topics/orders/partitions", render: topic::sample_partitions },
    Sample { name: "topic-groups", url: "/topics/orders/groups", render: topic::sample_groups },
    Sample { name: "groups", url: "/groups", render: |place| groups::render(place, &view()) },
    Sample { name: "group", url: "/groups/billing", render: group::sample },
    Sample { name: "brokers", url: "/brokers", render: |place| brokers::render(place, &view(), Rights::ALL) },
    Sample { name: "broker", url: "/brokers/1", render: broker::sample },
];
