//! Streams applications: the list with orphaned topics, one application, and its reset.

mod application;
mod list;
mod owners;
mod page;
mod reset;
#[cfg(test)]
mod samples;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/streams", |cx| Box::pin(list::show(cx))),
    Route::page("/streams/{name}", |cx| Box::pin(page::show(cx))),
    Route::page("/streams/{name}/reset", |cx| Box::pin(reset::ask(cx))),
    Route::action("/streams/{name}/reset", "reset application", |cx| Box::pin(reset::reset(cx))),
];
