//! The options of `ottla streams-groups`, and which of them go together.

use crate::groups::ended::{Ended, exclude, refuse};
use crate::groups::options::Options;
use crate::groups::reset::Shift;

/// List, describe and delete streams groups, and move their offsets.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    pub(super) options: Options,
    /// An input topic, `orders`, or some of its partitions, `orders:0,1`; may be repeated.
    #[arg(long)]
    pub(super) input_topic: Vec<String>,
    /// All input topics of which the group has offsets.
    #[arg(long)]
    pub(super) all_input_topics: bool,
    /// With --describe: the topics of each sub-topology.
    #[arg(long)]
    pub(super) topology: bool,
    #[command(flatten)]
    pub(super) shift: Shift,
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
        let options = &self.options;
        refuse(&self.faults())?;
        for view in [("members", options.members), ("offsets", options.offsets), ("topology", self.topology)] {
            exclude([("list", options.list), view])?;
        }
        options.check_scope(("input-topic", !self.input_topic.is_empty()))?;
        options.target.given(&self.shift, true).map(drop)
    }

    /// Returns each rule's text, and whether the options break it.
    fn faults(&self) -> [(bool, &'static str); 15] {
        let options = &self.options;
        let views = options.views() + usize::from(self.topology);
        let lacks_group = options.lacks_group();
        let has_input = !self.input_topic.is_empty() || self.all_input_topics;
        let (resets, deletes_topics) = (options.reset_offsets, self.delete_all_internal_topics);
        #[rustfmt::skip]
        let faults = [
            (options.describe && lacks_group, "Option [describe] takes one of these options: [all-groups], [group]"),
            (options.describe && views > 1, "Option [describe] takes at most one of these options: [members], [offsets], [state], [topology]"),
            (options.describe && matches!(options.state, Some(Some(_))), "Option [describe] does not take a value for [state]"),
            (options.delete && lacks_group, "Option [delete] takes one of these options: [all-groups], [group]"),
            (options.delete && has_input, "Kafka Streams does not support topic-specific offset deletion from a streams group."),
            (options.delete_offsets && (!has_input || options.group.is_empty()), "Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]"),
            (options.delete_offsets && options.group.len() > 1, "Option [delete-offsets] supports only one [group] at a time"),
            (resets && options.dry_run && options.execute, "Option [reset-offsets] only accepts one of [execute] and [dry-run]"),
            (resets && !options.dry_run && !options.execute, "Option [reset-offsets] takes the option: [execute] or [dry-run]"),
            (resets && lacks_group, "Option [reset-offsets] takes one of these options: [all-groups], [group]"),
            (deletes_topics && !resets && !options.delete, "Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets]"),
            (deletes_topics && resets && !options.execute, "Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used."),
            (!self.delete_internal_topic.is_empty() && !options.execute, "Option [delete-internal-topic] takes [reset-offsets] when [execute] is used."),
            ((options.dry_run || options.execute) && !resets, "Only Option [reset-offsets] accepts [execute] or [dry-run]"),
            (options.actions() != 1, "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets."),
        ];
        faults
    }
}
