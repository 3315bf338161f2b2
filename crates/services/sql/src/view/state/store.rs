//! What the state of a view needs from the disk and from the cluster.

use super::cache::{RowChange, UnwrittenRows};
use ottla_connector::Done;

/// A key and its value.
pub(crate) type StateRow = (Vec<u8>, Vec<u8>);

/// Where a view keeps its state and writes its result. All records between two commits count together or not at all.
pub(crate) trait ViewStore {
    /// Returns the value that the files have for a key.
    fn get(&self, key: &[u8]) -> Done<Option<Vec<u8>>>;

    /// Returns the first rows of the files from a key on, up to an end that is excluded.
    fn page(&self, from: &[u8], end: &[u8], count: usize) -> Done<Vec<StateRow>>;

    /// Returns the memory for the rows of the state. `used` is what they take now.
    fn bytes_max(&self, used: usize) -> usize;

    /// Writes changes to the changelog.
    fn log(&mut self, changes: &mut dyn Iterator<Item = RowChange<'_>>) -> Done;

    /// Adds rows to the files, which then have all that the changelog has.
    fn write(&mut self, rows: &UnwrittenRows<'_>) -> Done;

    /// Returns whether the files should get so many changed rows now, to keep the next start short.
    fn is_write_due(&self, rows: usize) -> bool;

    /// Fails if the step has to be given up. One record can meet billions of rows, so operators call it for each row.
    fn check_stop(&self) -> Done {
        Ok(())
    }

    /// Returns the most bytes of a key and a value in the result. The next record has `wanted` bytes.
    fn record_bytes_max(&mut self, wanted: usize) -> Done<usize>;

    /// Writes a record of the result. None deletes its key.
    fn publish(&mut self, key: &[u8], value: Option<&[u8]>) -> Done;
}
