//! The points and the deleted topics of backups, and their restore.

mod list;
mod restore;
mod running;
#[cfg(test)]
mod samples;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/~backups", |cx| Box::pin(list::show(cx))),
    Route::page("/~backups/restore", |cx| Box::pin(restore::ask(cx))),
    Route::action("/~backups/restore", "restore topic", |cx| Box::pin(restore::start(cx))),
];
