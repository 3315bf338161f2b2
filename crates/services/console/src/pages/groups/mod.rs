//! Groups: the list, one group, its offsets, members and dead letters.

mod change;
mod dead_letters;
mod delete_offsets;
pub(super) mod list;
mod offsets;
mod page;
#[cfg(test)]
mod samples;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use super::sections::settings::{self, Owner::Group};
use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/groups", |cx| Box::pin(list::show(cx))),
    Route::page("/groups/{name}", |cx| Box::pin(page::show(cx))),
    Route::page("/groups/{name}/settings", |cx| Box::pin(settings::show(cx, Group))),
    Route::action("/groups/{name}/settings", "change group setting", |cx| Box::pin(settings::change(cx, Group))),
    Route::action("/groups/{name}/settings/reset", "reset group setting", |cx| Box::pin(settings::reset(cx, Group))),
    Route::page("/groups/{name}/offsets", |cx| Box::pin(offsets::ask(cx))),
    Route::action("/groups/{name}/offsets", "move offsets", |cx| Box::pin(offsets::commit(cx))),
    Route::page("/groups/{name}/delete-offsets", |cx| Box::pin(delete_offsets::ask(cx))),
    Route::action("/groups/{name}/delete-offsets", "delete offsets", |cx| Box::pin(delete_offsets::delete(cx))),
    Route::page("/groups/{name}/members", |cx| Box::pin(change::ask_remove(cx))),
    Route::action("/groups/{name}/members", "remove members", |cx| Box::pin(change::remove(cx))),
    Route::page("/groups/{name}/delete", |cx| Box::pin(change::ask_delete(cx))),
    Route::action("/groups/{name}/delete", "delete group", |cx| Box::pin(change::delete(cx))),
    Route::page("/groups/{name}/dead-letters", |cx| Box::pin(dead_letters::show(cx))),
    Route::action("/groups/{name}/dead-letters", "send dead letters back", |cx| Box::pin(dead_letters::send_back(cx))),
];
