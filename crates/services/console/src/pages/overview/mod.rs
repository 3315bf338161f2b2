//! What needs attention in a cluster, and the jump to any name.

mod jump;
mod mirrors;
mod now;
#[cfg(test)]
mod samples;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/", |cx| Box::pin(now::show(cx))),
    Route::page("/jump", |cx| Box::pin(jump::show(cx))),
];
