//! The objects of a backup. All but the token are written once. `docs/internals/backup.md` has the reasons.
//!
//! ```text
//! CLUSTER/owner             the guard's token; it is replaced, or continued in owners/N if the store forbids that
//! CLUSTER/states/N          the Nth state, as its difference from a base; creating it is the only commit
//! CLUSTER/bases/N-ID.a .b   a whole state, twice, so that one damaged object costs no point
//! CLUSTER/packs/N-ID        batches of many partitions, and then their index; it counts from state N on
//! ```

pub(crate) mod bounds;
pub(crate) mod clock;
pub(crate) mod envelope;
pub(crate) mod keys;
pub(crate) mod marker;
pub(crate) mod pack;
pub(crate) mod role;
pub(crate) mod state;
