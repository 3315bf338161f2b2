//! The pages that change a cluster: topics, settings, groups, leaders, replicas and transactions.

pub(super) mod action;
mod groups;
mod leaders;
mod offsets;
mod replicas;
#[cfg(test)]
mod samples;
mod settings;
pub(super) mod topics;
mod transactions;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use crate::visit::Route;
use settings::Owner::{Broker, Group, Topic};

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/new-topic", |cx| Box::pin(topics::ask_new(cx))),
    Route::action("/new-topic", "create topic", |cx| Box::pin(topics::create(cx))),
    Route::page("/topics/*/grow", |cx| Box::pin(topics::ask_grow(cx))),
    Route::action("/topics/*/grow", "add partitions", |cx| Box::pin(topics::grow(cx))),
    Route::page("/topics/*/empty", |cx| Box::pin(topics::ask_empty(cx))),
    Route::action("/topics/*/empty", "empty topic", |cx| Box::pin(topics::empty(cx))),
    Route::page("/topics/*/delete", |cx| Box::pin(topics::ask_delete(cx))),
    Route::action("/topics/*/delete", "delete topic", |cx| Box::pin(topics::delete(cx))),

    Route::page("/topics/*/settings", |cx| Box::pin(settings::show(cx, Topic))),
    Route::action("/topics/*/settings", "change topic setting", |cx| Box::pin(settings::change(cx, Topic))),
    Route::action("/topics/*/settings/reset", "reset topic setting", |cx| Box::pin(settings::reset(cx, Topic))),
    Route::page("/brokers/*/settings", |cx| Box::pin(settings::show(cx, Broker))),
    Route::action("/brokers/*/settings", "change broker setting", |cx| Box::pin(settings::change(cx, Broker))),
    Route::action("/brokers/*/settings/reset", "reset broker setting", |cx| Box::pin(settings::reset(cx, Broker))),
    Route::page("/groups/*/settings", |cx| Box::pin(settings::show(cx, Group))),
    Route::action("/groups/*/settings", "change group setting", |cx| Box::pin(settings::change(cx, Group))),
    Route::action("/groups/*/settings/reset", "reset group setting", |cx| Box::pin(settings::reset(cx, Group))),

    Route::page("/groups/*/offsets", |cx| Box::pin(offsets::ask(cx))),
    Route::action("/groups/*/offsets", "move offsets", |cx| Box::pin(offsets::commit(cx))),
    Route::page("/groups/*/members", |cx| Box::pin(groups::ask_remove(cx))),
    Route::action("/groups/*/members", "remove members", |cx| Box::pin(groups::remove(cx))),
    Route::page("/groups/*/delete", |cx| Box::pin(groups::ask_delete(cx))),
    Route::action("/groups/*/delete", "delete group", |cx| Box::pin(groups::delete(cx))),

    Route::page("/leaders", |cx| Box::pin(leaders::ask(cx))),
    Route::action("/leaders", "elect preferred leaders", |cx| Box::pin(leaders::elect(cx))),
    Route::action("/leaders/unclean", "elect unclean leader", |cx| Box::pin(leaders::elect_unclean(cx))),
    Route::page("/replicas", |cx| Box::pin(replicas::ask(cx))),
    Route::action("/replicas", "move replicas", |cx| Box::pin(replicas::start(cx))),
    Route::action("/replicas/cancel", "cancel move of replicas", |cx| Box::pin(replicas::cancel(cx))),

    Route::page("/transactions", |cx| Box::pin(transactions::show(cx))),
    Route::page("/transactions/*", |cx| Box::pin(transactions::ask_terminate(cx))),
    Route::action("/transactions/*", "abort transaction", |cx| Box::pin(transactions::terminate(cx))),
    Route::page("/transactions/*/*/*", |cx| Box::pin(transactions::ask_abort(cx))),
    Route::action("/transactions/*/*/*", "abort hanging transaction", |cx| Box::pin(transactions::abort(cx))),
];
