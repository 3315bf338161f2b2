//! Groups and their offsets: the state that one partition of `__consumer_offsets` holds.

pub mod change;
pub mod classic;
pub mod client;
pub mod command;
pub mod consumer;
pub mod context;
pub mod fault;
pub mod kind;
pub mod machine;
pub mod offsets;
pub mod record;
pub mod settings;
pub mod share;
pub mod streams;
pub mod timers;

pub use change::{Change, ChangeList, Changeable};
pub use command::{Answer, Command, Survey, Surveyed};
pub use context::DecisionContext;
pub use fault::Fault;
pub use kind::{Found, GroupKind, TopicChanges, Validated};
pub use machine::{GroupReading, Groups};
pub use record::Record;
pub use settings::GroupSettings;
pub use timers::Timer;
