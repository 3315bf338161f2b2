//! Connectors: the list, one connector with its actions, and the form of its config.

mod actions;
mod config;
mod list;
mod offsets;
pub(super) mod page;
mod purposes;
#[cfg(test)]
mod samples;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/connectors", |cx| Box::pin(list::show(cx))),
    Route::page("/connectors/{name}", |cx| Box::pin(page::show(cx))),
    Route::action("/connectors/{name}/pause", "pause connector", |cx| Box::pin(actions::pause(cx))),
    Route::action("/connectors/{name}/stop", "stop connector", |cx| Box::pin(actions::stop(cx))),
    Route::action("/connectors/{name}/resume", "resume connector", |cx| Box::pin(actions::resume(cx))),
    Route::action("/connectors/{name}/restart", "restart connector", |cx| Box::pin(actions::restart(cx))),
    Route::page("/connectors/{name}/delete", |cx| Box::pin(actions::ask_delete(cx))),
    Route::action("/connectors/{name}/delete", "delete connector", |cx| Box::pin(actions::delete(cx))),
    Route::page("/connectors/{name}/config", |cx| Box::pin(config::ask_change(cx))),
    Route::action("/connectors/{name}/config", "change connector", |cx| Box::pin(config::change(cx))),
    Route::page("/connectors/{name}/offsets", |cx| Box::pin(offsets::ask_change(cx))),
    Route::action("/connectors/{name}/offsets", "change connector offsets", |cx| Box::pin(offsets::change(cx))),
    Route::page("/connectors/{name}/offsets/reset", |cx| Box::pin(offsets::ask_reset(cx))),
    Route::action("/connectors/{name}/offsets/reset", "reset connector offsets", |cx| Box::pin(offsets::reset(cx))),
    Route::page("/new-connector", |cx| Box::pin(config::ask_new(cx))),
    Route::action("/new-connector", "create connector", |cx| Box::pin(config::create(cx))),
];
