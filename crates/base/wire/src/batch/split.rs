//! Several batches of format 2 in a row, as the metadata log has them.

use super::error::BatchError;
use super::header::BatchHeader;
use super::stored::StoredBatches;

/// Like [`StoredBatches`], but a message in format 0 or 1 is an error.
#[derive(Clone, Debug)]
pub struct Batches<'a>(StoredBatches<'a>);

impl<'a> Batches<'a> {
    /// Batches from the start of `bytes`.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Batches<'a> {
        Batches(StoredBatches::new(bytes))
    }

    /// Bytes that no batch was taken from yet.
    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.0.rest()
    }
}

impl<'a> Iterator for Batches<'a> {
    /// Header and bytes of one batch; the bytes are those of the header's size.
    type Item = Result<(BatchHeader<'a>, &'a [u8]), BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next_with(|bytes| BatchHeader::read(bytes).map(|header| (header, header.size())))
    }
}
