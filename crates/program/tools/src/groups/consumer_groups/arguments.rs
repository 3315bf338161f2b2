//! The options of `ottla consumer-groups`, and which of them go together, as `kafka-consumer-groups` has them.

use crate::groups::ended::{Ended, count, refuse, usage};
use crate::groups::options::Options;
use crate::groups::reset::Shift;
use crate::output;

/// List, describe, delete consumer groups, and move their offsets.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    pub(super) options: Options,
    /// Remove the member with this id or group.instance.id from --group; may be repeated. A member that still runs joins again.
    #[arg(long, value_name = "ID")]
    pub(super) remove_member: Vec<String>,
    /// Say whether a regular expression is valid.
    #[arg(long)]
    pub(super) validate_regex: Option<String>,
    /// A topic, `orders`, or some of its partitions, `orders:0,1`; may be repeated.
    #[arg(long)]
    pub(super) topic: Vec<String>,
    /// All topics of which the group has offsets.
    #[arg(long)]
    pub(super) all_topics: bool,
    /// With --list: the types, or only groups of the types given.
    #[arg(long = "type", num_args = 0..=1, value_name = "TYPES")]
    pub(super) kind: Option<Option<String>>,
    #[command(flatten)]
    pub(super) shift: Shift,
}

/// What Kafka's tool says when --reset-offsets stands alone.
const NO_ACTION: &str = "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command \
will require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly if you are scripting \
this command and want to keep the current default behavior without prompting.";

impl Arguments {
    /// Checks that the options go together; the texts are those of Kafka's tool.
    pub(super) fn check(&self) -> Result<(), Ended> {
        let options = &self.options;
        self.check_groups()?;
        self.check_reset()?;
        options.check_scope(("topic", !self.topic.is_empty()))?;
        if options.actions() + count(&[self.validate_regex.is_some(), !self.remove_member.is_empty()]) != 1 {
            return usage(
                "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets, \
                 --validate-regex",
            );
        }
        self.check_parts()
    }

    #[rustfmt::skip]
    fn check_groups(&self) -> Result<(), Ended> {
        let options = &self.options;
        refuse(&[
            (options.describe && options.lacks_group(), "Option [describe] takes one of these options: [group], [all-groups]"),
            (options.describe && options.views() > 1, "Option [describe] takes at most one of these options: [members], [offsets], [state]"),
            (options.describe && matches!(options.state, Some(Some(_))), "Option [describe] does not take a value for [state]"),
            (options.delete && options.lacks_group(), "Option [delete] takes one of these options: [group], [all-groups]"),
            (options.delete && !self.topic.is_empty(), "The consumer does not support topic-specific offset deletion from a consumer group."),
            (options.delete_offsets && (options.group.is_empty() || self.topic.is_empty()), "Option [delete-offsets] takes the following options: [group], [topic]"),
        ])
    }

    fn check_reset(&self) -> Result<(), Ended> {
        let options = &self.options;
        if !options.reset_offsets {
            return Ok(());
        }
        if options.dry_run && options.execute {
            return usage("Option [reset-offsets] only accepts one of [execute] and [dry-run]");
        }
        if !options.dry_run && !options.execute {
            output::note(NO_ACTION);
        }
        if options.lacks_group() {
            return usage("Option [reset-offsets] takes one of these options: [group], [all-groups]");
        }
        options.target.given(&self.shift, true).map(drop)
    }

    /// Options that are only understood with some action.
    fn check_parts(&self) -> Result<(), Ended> {
        let options = &self.options;
        let parts = [
            ("members", options.members, options.describe, "describe"),
            ("verbose", options.verbose, options.describe, "describe"),
            ("offsets", options.offsets, options.describe, "describe"),
            ("state", options.state.is_some(), options.describe || options.list, "describe, list"),
            ("type", self.kind.is_some(), options.list, "list"),
        ];
        match parts.iter().find(|(_, given, fits, _)| *given && !fits) {
            Some((option, _, _, actions)) => usage(format!(
                "Option(s) [{option}] are unavailable given other options on the command line ({actions})"
            )),
            None => Ok(()),
        }
    }
}
