//! The pages of what runs on a cluster: queues, Streams applications, connectors and schemas.

mod connectors;
mod dead_letters;
mod guard;
#[cfg(test)]
mod samples;
mod schemas;
mod streams;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/groups/*/dead-letters", |cx| Box::pin(dead_letters::show(cx))),
    Route::action("/groups/*/dead-letters", "send dead letters back", |cx| Box::pin(dead_letters::send_back(cx))),

    Route::page("/streams", |cx| Box::pin(streams::list::show(cx))),
    Route::page("/streams/*", |cx| Box::pin(streams::page::show(cx))),
    Route::page("/streams/*/reset", |cx| Box::pin(streams::reset::ask(cx))),
    Route::action("/streams/*/reset", "reset application", |cx| Box::pin(streams::reset::reset(cx))),

    Route::page("/connectors", |cx| Box::pin(connectors::list::show(cx))),
    Route::page("/connectors/*", |cx| Box::pin(connectors::page::show(cx))),
    Route::action("/connectors/*/pause", "pause connector", |cx| Box::pin(connectors::actions::pause(cx))),
    Route::action("/connectors/*/resume", "resume connector", |cx| Box::pin(connectors::actions::resume(cx))),
    Route::action("/connectors/*/restart", "restart connector", |cx| Box::pin(connectors::actions::restart(cx))),
    Route::page("/connectors/*/delete", |cx| Box::pin(connectors::actions::ask_delete(cx))),
    Route::action("/connectors/*/delete", "delete connector", |cx| Box::pin(connectors::actions::delete(cx))),
    Route::page("/connectors/*/config", |cx| Box::pin(connectors::config::ask_change(cx))),
    Route::action("/connectors/*/config", "change connector", |cx| Box::pin(connectors::config::change(cx))),
    Route::page("/new-connector", |cx| Box::pin(connectors::config::ask_new(cx))),
    Route::action("/new-connector", "create connector", |cx| Box::pin(connectors::config::create(cx))),

    Route::page("/schemas", |cx| Box::pin(schemas::list::show(cx))),
    Route::page("/schemas/*", |cx| Box::pin(schemas::subject::show(cx))),
    Route::page("/topics/*/schemas", |cx| Box::pin(schemas::list::show_of_topic(cx))),
    Route::page("/new-schema", |cx| Box::pin(schemas::register::ask(cx))),
    Route::action("/new-schema", "check schema", |cx| Box::pin(schemas::register::check(cx))),
    Route::action("/new-schema/register", "register schema", |cx| Box::pin(schemas::register::register(cx))),
];
