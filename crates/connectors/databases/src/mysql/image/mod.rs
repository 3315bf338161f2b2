//! Row images: the layouts in which a binlog stores tables, rows and values.

mod json;
mod reader;
mod release;
mod storage;
mod table_map;

pub(super) use json::json_text;
pub(super) use reader::{Damaged, Reader};
pub(super) use release::Release;
pub(super) use storage::Storage;
pub(super) use table_map::{MappedColumn, TableMap, table_number};

/// Returns whether a bit of a bitmap is set. The lowest bit of each byte comes first.
pub(super) fn is_set(bitmap: &[u8], bit: usize) -> bool {
    bitmap.get(bit / 8).is_some_and(|byte| byte >> (bit % 8) & 1 == 1)
}
