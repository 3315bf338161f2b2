//! The options of `ottla share-groups`, and which of them go together, as `kafka-share-groups` has them.

use crate::groups::ended::{Ended, count, exclude, refuse, usage};
use crate::groups::options::Options;
use crate::groups::reset::NO_SHIFT;
use crate::groups::reset::plan::Scenario;

/// List, describe, inspect and delete share groups, move their offsets, and send their dead letters back.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    pub(super) options: Options,
    /// Show the first unfinished record of each partition, and why it is not finished.
    #[arg(long)]
    pub(super) inspect: bool,
    /// Send the records of a group's dead letters back to their topic, each once. Needs --execute or --dry-run.
    #[arg(long)]
    pub(super) redrive: bool,
    /// A topic, `jobs`, or with --reset-offsets some of its partitions, `jobs:0,1`; may be repeated.
    #[arg(long)]
    pub(super) topic: Vec<String>,
    /// All topics of which the group has offsets.
    #[arg(long)]
    all_topics: bool,
    /// With --redrive: the topic that gets the records, instead of their own.
    #[arg(long, value_name = "TOPIC")]
    pub(super) to: Option<String>,
}

impl Arguments {
    /// Checks that the options go together; the texts are those of Kafka's tool.
    pub(super) fn check(&self) -> Result<(), Ended> {
        let options = &self.options;
        self.check_parts()?;
        self.check_groups()?;
        if options.reset_offsets {
            self.check_reset()?;
        }
        let topic = ("topic", !self.topic.is_empty());
        options.check_scope(topic)?;
        exclude([topic, ("inspect", self.inspect)])?;
        exclude([topic, ("redrive", self.redrive)])?;
        if options.actions() + count(&[self.inspect, self.redrive]) != 1 {
            return usage(
                "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets, \
                 --inspect, --redrive.",
            );
        }
        Ok(())
    }

    /// Options that are only understood with some action.
    fn check_parts(&self) -> Result<(), Ended> {
        let options = &self.options;
        let parts = [
            ("members", options.members, options.describe),
            ("verbose", options.verbose, options.describe),
            ("offsets", options.offsets, options.describe),
            ("state", options.state.is_some(), options.describe || options.list),
            ("to", self.to.is_some(), self.redrive),
        ];
        match parts.iter().find(|(_, given, fits)| *given && !fits) {
            Some((option, ..)) => {
                usage(format!("Option(s) [{option}] are unavailable given other options on the command line"))
            }
            None => Ok(()),
        }
    }

    #[rustfmt::skip]
    fn check_groups(&self) -> Result<(), Ended> {
        let options = &self.options;
        let group = !options.group.is_empty();
        let topic = !self.topic.is_empty();
        refuse(&[
            (options.describe && options.lacks_group(), "Option [describe] takes one of these options: [all-groups], [group]"),
            (options.describe && options.views() > 1, "Option [describe] takes at most one of these options: [members], [offsets], [state]"),
            (options.describe && matches!(options.state, Some(Some(_))), "Option [describe] does not take a value for [state]"),
            (options.delete && options.lacks_group(), "Option [delete] takes the options [group] or [all-groups]."),
            (options.delete && group && options.all_groups, "Option [delete] takes either [group] or [all-groups], not both."),
            (options.delete && (topic || self.all_topics), "Option [delete] does not take the options [topic] or [all-topics]."),
            (options.delete_offsets && !(group && topic), "Option [delete-offsets] takes the following options: [group], [topic]"),
            (self.inspect && options.lacks_group(), "Option [inspect] takes one of these options: [all-groups], [group]"),
            (self.redrive && !group, "Option [redrive] takes the option: [group]"),
            (self.redrive && options.dry_run == options.execute, "Option [redrive] takes either [execute] or [dry-run]"),
        ])
    }

    fn check_reset(&self) -> Result<(), Ended> {
        let options = &self.options;
        let scopes = [
            ("topic", !self.topic.is_empty()),
            ("all-topics", self.all_topics),
            ("from-file", options.target.from_file.is_some()),
        ];
        let lacks_scope = scopes.iter().all(|(_, given)| !given);
        refuse(&[
            (options.dry_run && options.execute, "Option [reset-offsets] only accepts one of [execute] and [dry-run]"),
            (!options.dry_run && !options.execute, "Option [reset-offsets] takes the option: [execute] or [dry-run]"),
            (options.group.is_empty(), "Option [reset-offsets] takes the option: [group]"),
            (lacks_scope, "Option [reset-offsets] takes one of these options: [all-topics], [from-file], [topic]"),
        ])?;
        exclude(scopes)?;
        self.scenario().map(drop)
    }

    /// Returns the one option that says where offsets move to.
    pub(super) fn scenario(&self) -> Result<Scenario<'_>, Ended> {
        let none = "Option [reset-offsets] takes one of these options: [from-file], [to-current], [to-datetime], [to-earliest], \
                    [to-latest], [to-offset]";
        self.options.target.given(&NO_SHIFT, true)?.map_or_else(|| usage(none), Ok)
    }
}
