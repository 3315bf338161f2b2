//! KIP-848 groups: the coordinator assigns, members reconcile.

pub mod assign;
mod decide;
mod describe;
mod kind;
mod offsets;
pub mod patterns;
mod request;
mod settings;
mod state;

pub use decide::{decide, decide_classic, due, upgrade};
pub use describe::{Description, MemberDescription};
pub use offsets::OlderCommit;
pub use request::{Answer, Beat, Command, Heartbeat, Looked, Timer, Unresolved, VolatileChange};
pub(super) use state::metadata_hash;
pub use state::{ClassicMember, ConsumerGroup, Member, MemberState, Owned, Partitions, Standing, group_of};

#[cfg(test)]
pub(super) mod tests;
