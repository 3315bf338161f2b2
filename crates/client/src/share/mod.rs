//! Reading a topic as a queue, as a member of a share group (KIP-932).
//!
//! ```text
//! application ◄─ take ─ deliveries ◄─ exchange: one task, connection and session for each broker
//!             ─ decide ─► session ───►    ▲ partitions ◄─ membership: heartbeats, and the leader of each partition
//! ```

mod builder;
mod consumer;
mod delivery;
mod exchange;
mod member;
mod membership;
mod record;
mod run;
mod session;
mod shared;

pub use builder::ShareConsumerBuilder;
pub use consumer::ShareConsumer;
pub use record::{Acknowledgement, OwnedShareRecord, ShareRecord};
pub use shared::AcknowledgeError;
