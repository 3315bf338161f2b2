//! Primitives and record batches through the public interface.

mod primitives;
mod vectors;
