//! A cursor at the server. A wait for its next response can be interrupted and taken up again.

use crate::server::Server;
use futures_util::StreamExt;
use mongodb::bson::{RawDocument, RawDocumentBuf, Timestamp};
use mongodb::error::Error;
use mongodb::options::RunCursorCommandOptions;
use mongodb::raw_batch_cursor::{RawBatch, RawBatchCursor};
use ottla_host::BoxFuture;
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

pub(super) enum Query {
    Opening(BoxFuture<'static, Result<RawBatchCursor, Error>>),
    Open(Box<RawBatchCursor>),
}

/// The documents of one response that are not taken yet.
pub(super) struct Response {
    batch: RawBatch,
    /// Places in the bytes of the batch.
    left: VecDeque<Range<usize>>,
}

/// A command that opens a cursor.
pub(super) struct Request {
    pub(super) database: String,
    pub(super) command: RawDocumentBuf,
    pub(super) batch_size: u32,
    /// Only a change stream has it.
    pub(super) await_time: Option<Duration>,
}

impl Query {
    pub(super) fn begin(server: &Server, request: Request) -> Query {
        let database = server.client.database(&request.database);
        let options = RunCursorCommandOptions::builder()
            .selection_criteria(server.client.selection_criteria().cloned())
            .batch_size(request.batch_size)
            .max_time(request.await_time)
            .build();
        Query::Opening(Box::pin(async move {
            database.run_raw_cursor_command(request.command).with_options(options).batch().await
        }))
    }

    /// Returns None behind the last response. After an error, the query must be dropped.
    pub(super) async fn next(&mut self) -> Result<Option<Response>, Error> {
        loop {
            match self {
                Query::Opening(opening) => *self = Query::Open(Box::new(opening.await?)),
                Query::Open(cursor) => return cursor.next().await.transpose()?.map(Response::new).transpose(),
            }
        }
    }
}

impl Response {
    fn new(batch: RawBatch) -> Result<Response, Error> {
        let base = batch.as_raw_document().as_bytes().as_ptr().addr();
        let mut left = VecDeque::new();
        for item in batch.doc_slices()? {
            let bytes =
                item?.as_document().ok_or_else(|| Error::custom("a batch has a value that is no document"))?.as_bytes();
            let start = bytes.as_ptr().addr() - base;
            left.push_back(start..start + bytes.len());
        }
        Ok(Response { batch, left })
    }

    /// Returns the documents that are left.
    pub(super) fn documents(&self) -> impl Iterator<Item = &RawDocument> {
        let bytes = self.batch.as_raw_document().as_bytes();
        self.left
            .iter()
            .map(|place| RawDocument::from_bytes(&bytes[place.clone()]).expect("a document was found there"))
    }

    pub(super) fn advance(&mut self, count: usize) {
        self.left.drain(..count);
    }

    pub(super) fn is_taken(&self) -> bool {
        self.left.is_empty()
    }

    /// Returns the server's time when it has responded.
    pub(super) fn time(&self) -> Option<Timestamp> {
        self.batch.as_raw_document().get_timestamp("operationTime").ok()
    }

    /// Returns the place in a change stream behind all documents of this response.
    pub(super) fn end_token(&self) -> Option<&RawDocument> {
        self.batch.as_raw_document().get_document("cursor").ok()?.get_document("postBatchResumeToken").ok()
    }
}
