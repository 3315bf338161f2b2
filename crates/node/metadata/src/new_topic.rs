//! The description of a topic to create, which the controller and the internal topics share. `controller` exports it.

/// A topic to create.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NewTopic {
    /// Its name.
    pub name: String,
    /// Number of partitions; -1 for the default.
    pub partitions: i32,
    /// Number of replicas; -1 for the default.
    pub replication_factor: i16,
    /// Brokers of each partition, when the user chooses them: partition and its brokers.
    pub assignments: Vec<(i32, Vec<i32>)>,
    /// Overrides.
    pub configs: Vec<(String, Option<String>)>,
}
