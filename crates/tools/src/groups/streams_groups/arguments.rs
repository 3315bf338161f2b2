//! The options of `ottla streams-groups`, and which of them go together.

use super::super::consumer_groups::reset::Target;
use super::super::consumer_groups::{Ended, clash, usage};

/// List, describe and delete streams groups, and move their offsets.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// Brokers to connect to, `host:port,…`.
    #[arg(long, default_value = "localhost:9092")]
    pub(super) bootstrap_server: String,
    /// Properties of the connection.
    #[arg(long)]
    pub(super) command_config: Option<String>,
    /// Milliseconds to wait for a coordinator that is still loading.
    #[arg(long, default_value = "30000")]
    pub(super) timeout: u64,
    /// List all streams groups.
    #[arg(long)]
    pub(super) list: bool,
    /// Show how far groups lag, and which member has which tasks.
    #[arg(long)]
    pub(super) describe: bool,
    /// Delete groups without members, with all their offsets.
    #[arg(long)]
    pub(super) delete: bool,
    /// Move the offsets of groups without members: --to-…, --shift-by, --by-duration or --from-file say where.
    #[arg(long)]
    pub(super) reset_offsets: bool,
    /// Delete the offsets of input topics.
    #[arg(long)]
    pub(super) delete_offsets: bool,
    /// The group, which is the application.id; may be repeated.
    #[arg(long)]
    pub(super) group: Vec<String>,
    /// All streams groups.
    #[arg(long)]
    pub(super) all_groups: bool,
    /// An input topic, `orders`, or some of its partitions, `orders:0,1`; may be repeated.
    #[arg(long)]
    pub(super) input_topic: Vec<String>,
    /// All input topics of which the group has offsets.
    #[arg(long)]
    pub(super) all_input_topics: bool,
    /// With --describe: the members and their tasks.
    #[arg(long)]
    pub(super) members: bool,
    /// With --describe: the lag, which is what is shown without it too.
    #[arg(long)]
    pub(super) offsets: bool,
    /// With --describe: the topics of each sub-topology.
    #[arg(long)]
    pub(super) topology: bool,
    /// With --describe: the group's state. With --list: the states, or only groups in the states given.
    #[arg(long, num_args = 0..=1, value_name = "STATES")]
    pub(super) state: Option<Option<String>>,
    /// With --describe: more columns.
    #[arg(long)]
    pub(super) verbose: bool,
    /// Only show where offsets would be moved to.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Move the offsets.
    #[arg(long)]
    pub(super) execute: bool,
    /// Print the new offsets as CSV, as --from-file reads it.
    #[arg(long)]
    pub(super) export: bool,
    #[command(flatten)]
    pub(super) target: Target,
    /// With --reset-offsets --execute: delete this internal topic too; may be repeated.
    #[arg(long)]
    pub(super) delete_internal_topic: Vec<String>,
    /// With --delete, or with --reset-offsets --execute: delete the changelog and repartition topics too.
    #[arg(long)]
    pub(super) delete_all_internal_topics: bool,
}

impl Arguments {
    /// Checks that the options go together; the texts are those of Kafka's tool.
    pub(super) fn check(&self) -> Result<(), Ended> {
        if let Some((_, text)) = self.faults().into_iter().find(|(is_wrong, _)| *is_wrong) {
            return usage(text);
        }
        let clashes = [
            (self.list && self.members, "list", "members"),
            (self.list && self.offsets, "list", "offsets"),
            (self.list && self.topology, "list", "topology"),
            (!self.group.is_empty() && self.all_groups, "group", "all-groups"),
            (!self.group.is_empty() && self.list, "group", "list"),
            (!self.input_topic.is_empty() && self.list, "input-topic", "list"),
            (!self.input_topic.is_empty() && self.describe, "input-topic", "describe"),
        ];
        match clashes.into_iter().find(|(is_wrong, _, _)| *is_wrong) {
            Some((_, option, other)) => Err(clash(option, other)),
            None => self.target.check(),
        }
    }

    /// Returns each rule's text, and whether the options break it.
    fn faults(&self) -> [(bool, &'static str); 15] {
        let count = |options: &[bool]| options.iter().filter(|is_given| **is_given).count();
        let actions = count(&[self.list, self.describe, self.delete, self.reset_offsets, self.delete_offsets]);
        let views = count(&[self.members, self.offsets, self.state.is_some(), self.topology]);
        let lacks_group = self.group.is_empty() && !self.all_groups;
        let has_input = !self.input_topic.is_empty() || self.all_input_topics;
        let (resets, deletes_topics) = (self.reset_offsets, self.delete_all_internal_topics);
        #[rustfmt::skip]
        let faults = [
            (self.describe && lacks_group, "Option [describe] takes one of these options: [all-groups], [group]"),
            (self.describe && views > 1, "Option [describe] takes at most one of these options: [members], [offsets], [state], [topology]"),
            (self.describe && matches!(self.state, Some(Some(_))), "Option [describe] does not take a value for [state]"),
            (self.delete && lacks_group, "Option [delete] takes one of these options: [all-groups], [group]"),
            (self.delete && has_input, "Kafka Streams does not support topic-specific offset deletion from a streams group."),
            (self.delete_offsets && (!has_input || self.group.is_empty()), "Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]"),
            (self.delete_offsets && self.group.len() > 1, "Option [delete-offsets] supports only one [group] at a time"),
            (resets && self.dry_run && self.execute, "Option [reset-offsets] only accepts one of [execute] and [dry-run]"),
            (resets && !self.dry_run && !self.execute, "Option [reset-offsets] takes the option: [execute] or [dry-run]"),
            (resets && lacks_group, "Option [reset-offsets] takes one of these options: [all-groups], [group]"),
            (deletes_topics && !resets && !self.delete, "Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets]"),
            (deletes_topics && resets && !self.execute, "Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used."),
            (!self.delete_internal_topic.is_empty() && !self.execute, "Option [delete-internal-topic] takes [reset-offsets] when [execute] is used."),
            ((self.dry_run || self.execute) && !resets, "Only Option [reset-offsets] accepts [execute] or [dry-run]"),
            (actions != 1, "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets."),
        ];
        faults
    }
}
