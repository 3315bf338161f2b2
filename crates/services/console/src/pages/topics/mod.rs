//! Topics: the list, the tabs of one topic, and its changes. Its records have their own folder.

pub(super) mod change;
mod lake;
mod list;
mod page;
mod replication;
#[cfg(test)]
mod samples;
pub(super) mod welcome;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use super::schemas;
use super::sections::settings::{self, Owner::Topic};
use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/topics", |cx| Box::pin(list::show(cx))),
    Route::page("/topics/{name}", |cx| Box::pin(page::show_first_tab(cx))),
    Route::page("/topics/{name}/partitions", |cx| Box::pin(page::show_partitions(cx))),
    Route::page("/topics/{name}/groups", |cx| Box::pin(page::show_groups(cx))),
    Route::page("/~tables", |cx| Box::pin(lake::show_all(cx))),
    Route::page("/new-topic", |cx| Box::pin(change::ask_new(cx))),
    Route::action("/new-topic", "create topic", |cx| Box::pin(change::create(cx))),
    Route::page("/topics/{name}/grow", |cx| Box::pin(change::ask_grow(cx))),
    Route::action("/topics/{name}/grow", "add partitions", |cx| Box::pin(change::grow(cx))),
    Route::page("/topics/{name}/replication", |cx| Box::pin(replication::ask(cx))),
    Route::action("/topics/{name}/replication", "change replication factor", |cx| Box::pin(replication::change(cx))),
    Route::page("/topics/{name}/empty", |cx| Box::pin(change::ask_empty(cx))),
    Route::action("/topics/{name}/empty", "empty topic", |cx| Box::pin(change::empty(cx))),
    Route::page("/topics/{name}/delete", |cx| Box::pin(change::ask_delete(cx))),
    Route::action("/topics/{name}/delete", "delete topic", |cx| Box::pin(change::delete(cx))),
    Route::page("/topics/{name}/settings", |cx| Box::pin(settings::show(cx, Topic))),
    Route::action("/topics/{name}/settings", "change topic setting", |cx| Box::pin(settings::change(cx, Topic))),
    Route::action("/topics/{name}/settings/reset", "reset topic setting", |cx| Box::pin(settings::reset(cx, Topic))),
    Route::page("/topics/{name}/schemas", |cx| Box::pin(schemas::list::show_of_topic(cx))),
];
