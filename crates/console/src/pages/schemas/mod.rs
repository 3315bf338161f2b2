//! Schemas: the subjects of a registry, their versions with differences, and new versions.

mod difference;
pub(super) mod list;
mod register;
#[cfg(test)]
mod samples;
mod subject;

#[cfg(test)]
pub(super) use samples::SAMPLES;

use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/schemas", |cx| Box::pin(list::show(cx))),
    Route::page("/schemas/{name}", |cx| Box::pin(subject::show(cx))),
    Route::page("/new-schema", |cx| Box::pin(register::ask(cx))),
    Route::action("/new-schema", "check schema", |cx| Box::pin(register::check(cx))),
    Route::action("/new-schema/register", "register schema", |cx| Box::pin(register::register(cx))),
];
