//! Bounds the work on one value. A small schema and a small record can describe an endless or huge one.

const DEPTH_MAX: usize = 100;
const BYTES_MAX: usize = 128 << 20;
/// Memory that each part of a value is counted with.
const PART_BYTES: usize = 64;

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

    pub(super) fn spent(&self) -> usize {
        self.bytes
    }

    #[inline]
    pub(super) fn spend(&mut self, bytes: usize) -> Result<(), String> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes > BYTES_MAX { Err("the value has too many parts".to_owned()) } else { Ok(()) }
    }
}
