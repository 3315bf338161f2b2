//! Bounds the work on one value. A small schema and a small record can describe an endless or huge one.

const DEPTH_MAX: usize = 100;
const BYTES_MAX: usize = 128 << 20;
/// Most bytes of a value that is written from JSON.
pub(super) const WRITTEN_BYTES_MAX: usize = 16 << 20;
/// Memory that each part of a value is counted with.
const PART_BYTES: usize = size_of::<serde_json::Value>();

/// The depth and the bytes that a conversion has used.
#[derive(Default)]
pub(super) struct Budget {
    depth: usize,
    bytes: usize,
}

impl Budget {
    /// Returns a budget of `bytes`, if that is less than the usual one.
    pub(super) fn within(bytes: usize) -> Budget {
        Budget { depth: 0, bytes: BYTES_MAX.saturating_sub(bytes) }
    }

    /// Counts a part, one level deeper.
    pub(super) fn enter(&mut self) -> Result<(), String> {
        self.descend()?;
        self.spend(PART_BYTES)
    }

    #[inline]
    pub(super) fn descend(&mut self) -> Result<(), String> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(format!("the value is nested more than {DEPTH_MAX} levels deep"));
        }
        Ok(())
    }

    #[inline]
    pub(super) fn leave(&mut self) {
        self.depth -= 1;
    }

    /// Takes back bytes that were spent.
    #[inline]
    pub(super) fn refund(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes);
    }

    pub(super) fn spent(&self) -> usize {
        self.bytes.min(BYTES_MAX + 1)
    }

    #[inline]
    pub(super) fn spend(&mut self, bytes: usize) -> Result<(), String> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes > BYTES_MAX {
            Err("the value has too many parts for the limit of memory".to_owned())
        } else {
            Ok(())
        }
    }
}

/// Returns the error for an output beyond its limit.
pub(super) fn too_long(bytes_max: usize) -> String {
    format!("the value has too many bytes (more than {} MiB)", bytes_max >> 20)
}
