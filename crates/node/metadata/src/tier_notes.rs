//! What brokers with tiered storage note in the metadata log. Each note is a dynamic setting of its broker, which the
//! controllers of Apache Kafka store too. No list of settings shows it, and no broker is reconfigured for it.

/// The beginning of all names.
pub const PREFIX: &str = "ottla.tier.noted.";
/// The tokens by which the cluster owns its store.
pub const TOKENS: &str = "ottla.tier.noted.tokens";
/// The lines of the broker's file that decide how long remote records are kept.
pub const RETENTION: &str = "ottla.tier.noted.retention";
/// `TOPIC_ID PARTITION EPOCH` asks for a leader epoch far above one that the store has. It is not stored.
pub const EPOCH: &str = "ottla.tier.noted.epoch";
/// What a broker reports for `ottla take-over`: a sentence in each line, or [`PENDING`]. It is not stored.
pub const OUTLOOK: &str = "ottla.tier.noted.outlook";
/// The broker is still comparing its cluster with the store.
pub const PENDING: &str = "pending";
