//! The options that the tools for consumer, share and streams groups have in common.

use super::ended::{Ended, count, exclude, usage};
use super::reset::{Plan, Target, print_table, sheet};
use crate::connection::{Bootstrap, Properties, set_option, timeout};
use crate::failure::Failure;
use crate::output;
use ottla_client::Admin;
use ottla_client::config::client::DEFAULT_API_TIMEOUT_MS;
use std::collections::BTreeMap;
use std::time::Duration;

/// The actions, the groups that they concern, and how they print.
#[derive(clap::Args, Debug)]
pub(super) struct Options {
    #[command(flatten)]
    pub(super) bootstrap: Bootstrap,
    /// Milliseconds to wait for a coordinator that is still loading; default.api.timeout.ms or 30000 without it.
    #[arg(long)]
    timeout: Option<u64>,
    /// List the groups.
    #[arg(long)]
    pub(super) list: bool,
    /// Show where groups stand, how far they lag, and who is in them.
    #[arg(long)]
    pub(super) describe: bool,
    /// Delete groups without members, with all their offsets.
    #[arg(long)]
    pub(super) delete: bool,
    /// Move the offsets of groups without members, to where --to-earliest or a similar option says.
    #[arg(long)]
    pub(super) reset_offsets: bool,
    /// Delete the offsets that a group has in the given topics.
    #[arg(long)]
    pub(super) delete_offsets: bool,
    /// The group, which for Streams is the application.id; may be repeated.
    #[arg(long)]
    pub(super) group: Vec<String>,
    /// All groups that --list prints.
    #[arg(long)]
    pub(super) all_groups: bool,
    /// With --describe: the group's members.
    #[arg(long)]
    pub(super) members: bool,
    /// With --describe: offsets and lag, which is what is shown without it too.
    #[arg(long)]
    pub(super) offsets: bool,
    /// With --describe: the group's state. With --list: the states, or only groups in the states given.
    #[arg(long, num_args = 0..=1, value_name = "STATES")]
    pub(super) state: Option<Option<String>>,
    /// With --describe: more columns.
    #[arg(long)]
    pub(super) verbose: bool,
    /// Only show what --execute would do.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Make the changes.
    #[arg(long)]
    pub(super) execute: bool,
    /// Print the new offsets as CSV, as --from-file reads it.
    #[arg(long)]
    pub(super) export: bool,
    #[command(flatten)]
    pub(super) target: Target,
}

impl Options {
    /// Returns the settings of the client.
    pub(super) fn properties(&self) -> Result<Properties, Failure> {
        let mut properties = self.bootstrap.properties()?;
        set_option(&mut properties, DEFAULT_API_TIMEOUT_MS.name, self.timeout, "30000");
        Ok(properties)
    }

    /// Returns how long to wait for a coordinator.
    pub(super) fn timeout(&self) -> Result<Duration, Failure> {
        Ok(timeout(&self.properties()?, &DEFAULT_API_TIMEOUT_MS))
    }

    /// Connects.
    pub(super) fn admin(&self) -> Result<Admin, Failure> {
        self.bootstrap.admin_with(&self.properties()?)
    }

    /// Returns how many of the common actions are given.
    pub(super) fn actions(&self) -> usize {
        count(&[self.list, self.describe, self.delete, self.reset_offsets, self.delete_offsets])
    }

    /// Returns how many of the common views of --describe are given.
    pub(super) fn views(&self) -> usize {
        count(&[self.members, self.offsets, self.state.is_some()])
    }

    /// Returns whether neither --group nor --all-groups is given.
    pub(super) fn lacks_group(&self) -> bool {
        self.group.is_empty() && !self.all_groups
    }

    /// Returns the group of an action that takes only one.
    pub(super) fn only_group(&self) -> Result<&str, Ended> {
        match self.group.as_slice() {
            [group] => Ok(group),
            _ => usage("Found multiple arguments for option group, but you asked for only one"),
        }
    }

    /// Prints new offsets, with --export as CSV.
    pub(super) fn print_plans(&self, plans: &BTreeMap<String, Plan>) {
        match self.export {
            true => output::line(sheet::write(plans, self.group.len() == 1)),
            false => print_table(plans),
        }
    }

    /// Refuses --group, and the tool's option for a `topic`, where they mean nothing.
    pub(super) fn check_scope(&self, topic: (&str, bool)) -> Result<(), Ended> {
        let group = ("group", !self.group.is_empty());
        exclude([group, ("all-groups", self.all_groups)])?;
        exclude([group, ("list", self.list)])?;
        exclude([topic, ("list", self.list)])?;
        exclude([topic, ("describe", self.describe)])
    }
}
