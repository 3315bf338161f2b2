//! SQL: an editor with its results, and the stored queries.

mod chart;
mod download;
mod editor;
mod queries;
mod results;
#[cfg(test)]
mod samples;
mod session;
mod sources;

#[cfg(test)]
pub(super) use samples::SAMPLES;

pub(super) use queries::link as query_link;

use crate::visit::Route;

const SECTION: &str = "/~sql";

#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Route::page(SECTION, |cx| Box::pin(editor::show(cx))),
    Route::reading("/~sql/result", "read with SQL", |cx| Box::pin(editor::read(cx))),
    Route::reading("/~sql/download", "download with SQL", |cx| Box::pin(download::send(cx))),
    Route::reading("/~sql/columns", "list columns", |cx| Box::pin(sources::show_columns(cx))),
    Route::page("/topics/{name}/sql", |cx| Box::pin(sources::query_topic(cx))),
    Route::action("/~sql/change", "change with SQL", |cx| Box::pin(editor::change(cx))),
    Route::page("/~sql/queries", |cx| Box::pin(queries::show_all(cx))),
    Route::reading("/~sql/queries/{query}", "read a stored query", |cx| Box::pin(queries::show_one(cx))),
    Route::page("/~sql/queries/{query}/picture", |cx| Box::pin(queries::picture(cx))),
];
