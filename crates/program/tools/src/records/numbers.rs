//! Random numbers and letters for records that are only measured.

/// Numbers that come in the same order for the same seed (SplitMix64).
pub(super) struct Numbers(u64);

impl Numbers {
    /// The numbers of a seed.
    pub(super) fn new(seed: u64) -> Numbers {
        Numbers(seed)
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut value = self.0;
        value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        value ^ (value >> 31)
    }

    /// A number below `bound`, which is at least 1.
    pub(super) fn below(&mut self, bound: usize) -> usize {
        (self.next() % bound.max(1) as u64) as usize
    }

    /// Fills `bytes` with capital letters.
    pub(super) fn letters(&mut self, bytes: &mut [u8]) {
        for eight in bytes.chunks_mut(8) {
            for (byte, random) in eight.iter_mut().zip(self.next().to_le_bytes()) {
                // Of 256 values, 26 letters get 9 or 10 each: even enough for what compression makes of them.
                *byte = b'A' + random % 26;
            }
        }
    }
}
