//! The readers of foreign bytes, for the fuzz targets.

use crate::columns::Tape;
use crate::format::manifest;
use crate::format::manifest_list::{self, ManifestFile};

/// Returns whether the bytes are a manifest or a manifest list.
pub fn is_manifest(bytes: &[u8]) -> bool {
    manifest::decode(bytes, &ManifestFile::default()).is_ok() || manifest_list::decode(bytes).is_ok()
}

/// Returns whether the bytes are a JSON value for a row.
pub fn is_json(bytes: &[u8]) -> bool {
    Tape::default().add_json(bytes).is_ok()
}
