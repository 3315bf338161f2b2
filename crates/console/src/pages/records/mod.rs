//! The records of a topic: find, follow, write, send again and download.

mod again;
mod code;
mod content;
mod download;
mod letters;
mod list;
mod one;
#[cfg(test)]
mod samples;
mod source;
mod write;

#[cfg(test)]
pub(crate) use samples::SAMPLES;
pub(crate) use write::first_record;

use crate::visit::Route;

pub(crate) const ROUTES: &[Route] = &[
    Route::reading("/topics/*/records", "read records", |cx| Box::pin(list::show(cx))),
    Route::reading("/topics/*/records/*/*", "read record", |cx| Box::pin(one::show(cx))),
    Route::reading("/topics/*/records/*/*/*", "download record", |cx| Box::pin(download::part(cx))),
    Route::reading("/topics/*/download", "download records", |cx| Box::pin(download::hits(cx))),
    Route::reading("/topics/*/send-again", "read records", |cx| Box::pin(again::show(cx))),
    Route::action("/topics/*/send-again", "send records again", |cx| Box::pin(again::send(cx))),
    Route::page("/topics/*/write", |cx| Box::pin(write::show(cx))),
    Route::action("/topics/*/write", "write record", |cx| Box::pin(write::write(cx))),
    Route::action("/first-record", "write first record", |cx| Box::pin(write::write_first(cx))),
];
