//! Open and hanging transactions.

mod page;
#[cfg(test)]
mod samples;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/transactions", |cx| Box::pin(page::show(cx))),
    Route::page("/transactions/{name}", |cx| Box::pin(page::ask_terminate(cx))),
    Route::action("/transactions/{name}", "abort transaction", |cx| Box::pin(page::terminate(cx))),
    Route::page("/transactions/{name}/{partition}/{offset}", |cx| Box::pin(page::ask_abort(cx))),
    Route::action("/transactions/{name}/{partition}/{offset}", "abort hanging transaction", |cx| Box::pin(page::abort(cx))),
];
