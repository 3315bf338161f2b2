//! Schemas: the subjects of a registry, their versions with differences, new versions, and deletions.

mod compatibility;
mod delete;
mod difference;
pub(super) mod list;
mod register;
#[cfg(test)]
mod samples;
mod subject;

#[cfg(test)]
pub(super) use samples::SAMPLES;
pub(super) use subject::{format_label, link as subject_link};

use crate::visit::Route;

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page("/schemas", |cx| Box::pin(list::show(cx))),
    Route::page("/schemas/{name}", |cx| Box::pin(subject::show(cx))),
    Route::page("/schemas/{name}/compatibility", |cx| Box::pin(compatibility::ask(cx))),
    Route::action("/schemas/{name}/compatibility", "change compatibility", |cx| Box::pin(compatibility::change(cx))),
    Route::page("/schemas/{name}/delete", |cx| Box::pin(delete::ask(cx))),
    Route::action("/schemas/{name}/delete", "delete subject", |cx| Box::pin(delete::delete(cx))),
    Route::page("/schemas/{name}/versions/{version}/delete", |cx| Box::pin(delete::ask(cx))),
    Route::action("/schemas/{name}/versions/{version}/delete", "delete schema version", |cx| Box::pin(delete::delete(cx))),
    Route::page("/new-schema", |cx| Box::pin(register::ask(cx))),
    Route::action("/new-schema", "check schema", |cx| Box::pin(register::check(cx))),
    Route::action("/new-schema/register", "register schema", |cx| Box::pin(register::register(cx))),
];
