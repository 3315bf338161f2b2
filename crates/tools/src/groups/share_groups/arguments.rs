//! The options of `ottla share-groups`, and which of them go together, as `kafka-share-groups` has them.

use crate::groups::consumer_groups::reset::plan::Scenario;
use crate::groups::consumer_groups::{Ended, clash, usage};

/// List, describe, inspect and delete share groups, move their offsets, and send their dead letters back.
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
    /// List all share groups.
    #[arg(long)]
    pub(super) list: bool,
    /// Show where groups stand, how far they lag, and who is in them.
    #[arg(long)]
    pub(super) describe: bool,
    /// Show the first unfinished record of each partition, and why it is not finished.
    #[arg(long)]
    pub(super) inspect: bool,
    /// Send the records of a group's dead letters back to their topic, each once. Needs --execute or --dry-run.
    #[arg(long)]
    pub(super) redrive: bool,
    /// Delete empty groups with all their state.
    #[arg(long)]
    pub(super) delete: bool,
    /// Move the start offsets of a group without members: --to-… or --from-file say where.
    #[arg(long)]
    pub(super) reset_offsets: bool,
    /// Delete the state of the topics of --topic.
    #[arg(long)]
    pub(super) delete_offsets: bool,
    /// The group; may be repeated.
    #[arg(long)]
    pub(super) group: Vec<String>,
    /// All share groups.
    #[arg(long)]
    pub(super) all_groups: bool,
    /// A topic, `jobs`, or with --reset-offsets some of its partitions, `jobs:0,1`; may be repeated.
    #[arg(long)]
    pub(super) topic: Vec<String>,
    /// All topics of which the group has offsets.
    #[arg(long)]
    all_topics: bool,
    /// With --describe: the group's members.
    #[arg(long)]
    pub(super) members: bool,
    /// With --describe: offsets and lag, which are shown without it too.
    #[arg(long)]
    offsets: bool,
    /// With --describe: the group's state. With --list: the states, or only groups in the states given.
    #[arg(long, num_args = 0..=1, value_name = "STATES")]
    pub(super) state: Option<Option<String>>,
    /// With --describe: more columns.
    #[arg(long)]
    pub(super) verbose: bool,
    /// Only show what --reset-offsets or --redrive would do.
    #[arg(long)]
    dry_run: bool,
    /// Move the offsets, or send the records.
    #[arg(long)]
    pub(super) execute: bool,
    /// Print the new offsets as CSV, as --from-file reads it.
    #[arg(long)]
    pub(super) export: bool,
    /// With --redrive: the topic that gets the records, instead of their own.
    #[arg(long, value_name = "TOPIC")]
    pub(super) to: Option<String>,
    /// To this offset.
    #[arg(long, allow_negative_numbers = true)]
    to_offset: Option<i64>,
    /// To the offsets in a CSV file, also one that consumer-groups has exported: topic,partition,offset.
    #[arg(long)]
    from_file: Option<String>,
    /// To the first record at or after a time: YYYY-MM-DDThh:mm:ss.sss, UTC unless it says otherwise.
    #[arg(long)]
    to_datetime: Option<String>,
    /// To the first record.
    #[arg(long)]
    to_earliest: bool,
    /// To the next record to come.
    #[arg(long)]
    to_latest: bool,
    /// To where the group starts now.
    #[arg(long)]
    to_current: bool,
}

impl Arguments {
    /// Checks that the options go together; the texts are those of Kafka's tool.
    pub(super) fn check(&self) -> Result<(), Ended> {
        self.check_parts()?;
        self.check_scope()?;
        if self.reset_offsets {
            self.check_reset()?;
        }
        let (group, topic) = (!self.group.is_empty(), !self.topic.is_empty());
        exclude([("group", group), ("all-groups", self.all_groups)])?;
        exclude([("group", group), ("list", self.list)])?;
        for action in
            [("list", self.list), ("describe", self.describe), ("inspect", self.inspect), ("redrive", self.redrive)]
        {
            exclude([("topic", topic), action])?;
        }
        let actions = [
            self.list,
            self.describe,
            self.delete,
            self.reset_offsets,
            self.delete_offsets,
            self.inspect,
            self.redrive,
        ];
        if actions.iter().filter(|given| **given).count() != 1 {
            return usage(
                "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets, \
                 --inspect, --redrive.",
            );
        }
        Ok(())
    }

    /// Options that are only understood with some action.
    fn check_parts(&self) -> Result<(), Ended> {
        let parts = [
            ("members", self.members, self.describe),
            ("verbose", self.verbose, self.describe),
            ("offsets", self.offsets, self.describe),
            ("state", self.state.is_some(), self.describe || self.list),
            ("to", self.to.is_some(), self.redrive),
        ];
        match parts.iter().find(|(_, given, fits)| *given && !fits) {
            Some((option, ..)) => {
                usage(format!("Option(s) [{option}] are unavailable given other options on the command line"))
            }
            None => Ok(()),
        }
    }

    fn check_scope(&self) -> Result<(), Ended> {
        let (group, topic) = (!self.group.is_empty(), !self.topic.is_empty());
        let views = [self.members, self.offsets, self.state.is_some()].iter().filter(|given| **given).count();
        let faults = [
            (
                self.describe && !group && !self.all_groups,
                "[describe] takes one of these options: [all-groups], [group]",
            ),
            (
                self.describe && views > 1,
                "[describe] takes at most one of these options: [members], [offsets], [state]",
            ),
            (self.describe && matches!(self.state, Some(Some(_))), "[describe] does not take a value for [state]"),
            (self.delete && !group && !self.all_groups, "[delete] takes the options [group] or [all-groups]."),
            (self.delete && group && self.all_groups, "[delete] takes either [group] or [all-groups], not both."),
            (self.delete && (topic || self.all_topics), "[delete] does not take the options [topic] or [all-topics]."),
            (
                self.delete_offsets && !(group && topic),
                "[delete-offsets] takes the following options: [group], [topic]",
            ),
            (self.inspect && !group && !self.all_groups, "[inspect] takes one of these options: [all-groups], [group]"),
            (self.redrive && !group, "[redrive] takes the option: [group]"),
            (self.redrive && self.dry_run == self.execute, "[redrive] takes either [execute] or [dry-run]"),
        ];
        faults.iter().find(|(is_wrong, _)| *is_wrong).map_or(Ok(()), |(_, text)| usage(format!("Option {text}")))
    }

    fn check_reset(&self) -> Result<(), Ended> {
        let scopes = [
            ("topic", !self.topic.is_empty()),
            ("all-topics", self.all_topics),
            ("from-file", self.from_file.is_some()),
        ];
        let faults = [
            (self.dry_run && self.execute, "only accepts one of [execute] and [dry-run]"),
            (!self.dry_run && !self.execute, "takes the option: [execute] or [dry-run]"),
            (self.group.is_empty(), "takes the option: [group]"),
            (scopes.iter().all(|(_, given)| !given), "takes one of these options: [all-topics], [from-file], [topic]"),
        ];
        if let Some((_, text)) = faults.iter().find(|(is_wrong, _)| *is_wrong) {
            return usage(format!("Option [reset-offsets] {text}"));
        }
        exclude(scopes)?;
        self.scenario().map(drop)
    }

    /// Returns the one option that says where offsets move to.
    pub(super) fn scenario(&self) -> Result<Scenario<'_>, Ended> {
        let scenarios = [
            ("to-offset", self.to_offset.map(Scenario::Offset)),
            ("to-datetime", self.to_datetime.as_deref().map(Scenario::Datetime)),
            ("to-earliest", self.to_earliest.then_some(Scenario::Earliest)),
            ("to-latest", self.to_latest.then_some(Scenario::Latest)),
            ("to-current", self.to_current.then_some(Scenario::Current)),
            ("from-file", self.from_file.as_deref().map(|path| Scenario::File { path, is_only_group: true })),
        ];
        exclude(scenarios.map(|(name, scenario)| (name, scenario.is_some())))?;
        let none = "Option [reset-offsets] takes one of these options: [from-file], [to-current], [to-datetime], [to-earliest], \
                    [to-latest], [to-offset]";
        scenarios.into_iter().find_map(|(_, scenario)| scenario).map_or_else(|| usage(none), Ok)
    }

    /// Returns the group of an action that takes only one.
    pub(super) fn only_group(&self) -> Result<&str, Ended> {
        match self.group.as_slice() {
            [group] => Ok(group),
            _ => usage("Found multiple arguments for option group, but you asked for only one"),
        }
    }
}

/// Refuses the arguments if two of these options are given.
fn exclude<const N: usize>(options: [(&str, bool); N]) -> Result<(), Ended> {
    let mut given = options.into_iter().filter(|(_, given)| *given);
    given.next().zip(given.next()).map_or(Ok(()), |((first, _), (second, _))| Err(clash(first, second)))
}
