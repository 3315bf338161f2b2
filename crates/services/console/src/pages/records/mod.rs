//! The records of a topic: find, follow, write, send again and download.

mod again;
mod code;
mod content;
mod download;
mod layout;
mod letters;
mod list;
mod one;
#[cfg(test)]
mod samples;
mod source;
mod write;

#[cfg(test)]
pub(crate) use samples::SAMPLES;
pub(crate) use source::searches;
pub(crate) use write::first_record;

use crate::visit::Route;

pub(crate) const ROUTES: &[Route] = &[
    Route::reading("/topics/{name}/records", "read records", |cx| Box::pin(list::show(cx))),
    Route::reading("/topics/{name}/records/{partition}/{offset}", "read record", |cx| Box::pin(one::show(cx))),
    Route::reading("/topics/{name}/records/{partition}/{offset}/{part}", "download record", |cx| {
        Box::pin(download::part(cx))
    }),
    Route::reading("/topics/{name}/records/{partition}/{offset}/{part}/text", "copy record", |cx| {
        Box::pin(download::text(cx))
    }),
    Route::reading("/topics/{name}/download", "download records", |cx| Box::pin(download::hits(cx))),
    Route::reading("/topics/{name}/send-again", "read records", |cx| Box::pin(again::show(cx))),
    Route::action("/topics/{name}/send-again", "send records again", |cx| Box::pin(again::send(cx))),
    Route::page("/topics/{name}/write", |cx| Box::pin(write::form::show(cx))),
    Route::action("/topics/{name}/write", "write record", |cx| Box::pin(write::write(cx))),
    Route::action("/first-record", "write first record", |cx| Box::pin(write::write_first(cx))),
];
