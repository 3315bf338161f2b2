//! Brokers: the list, one broker, and the leaders and replicas that they hold.

mod leaders;
mod list;
mod page;
pub(super) mod replicas;
#[cfg(test)]
mod samples;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use super::sections::settings::{self, Owner::Broker};
use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/brokers", |cx| Box::pin(list::show(cx))),
    Route::page("/brokers/{name}", |cx| Box::pin(page::show(cx))),
    Route::page("/brokers/{name}/settings", |cx| Box::pin(settings::show(cx, Broker))),
    Route::action("/brokers/{name}/settings", "change broker setting", |cx| Box::pin(settings::change(cx, Broker))),
    Route::action("/brokers/{name}/settings/reset", "reset broker setting", |cx| Box::pin(settings::reset(cx, Broker))),
    Route::page("/leaders", |cx| Box::pin(leaders::ask(cx))),
    Route::action("/leaders", "elect preferred leaders", |cx| Box::pin(leaders::elect(cx))),
    Route::action("/leaders/unclean", "elect unclean leader", |cx| Box::pin(leaders::elect_unclean(cx))),
    Route::page("/replicas", |cx| Box::pin(replicas::ask(cx))),
    Route::action("/replicas", "move replicas", |cx| Box::pin(replicas::start(cx))),
    Route::action("/replicas/cancel", "cancel move of replicas", |cx| Box::pin(replicas::cancel(cx))),
];
