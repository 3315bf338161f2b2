//! The options that say where offsets move to.

use super::super::{Ended, clash};
use super::plan::Scenario;

// A doc comment would replace the description of the tools that have these options.
#[derive(clap::Args, Debug)]
pub(crate) struct Target {
    /// To this offset.
    #[arg(long, allow_negative_numbers = true)]
    to_offset: Option<i64>,
    /// To the offsets in a CSV file: topic,partition,offset or group,topic,partition,offset.
    #[arg(long)]
    pub(crate) from_file: Option<String>,
    /// To the first record at or after a time: YYYY-MM-DDThh:mm:ss.sss, UTC unless it says otherwise.
    #[arg(long)]
    to_datetime: Option<String>,
    /// To the first record of this long ago: PnDTnHnMnS.
    #[arg(long, allow_hyphen_values = true)]
    by_duration: Option<String>,
    /// To the first record.
    #[arg(long)]
    to_earliest: bool,
    /// To the next record to come.
    #[arg(long)]
    to_latest: bool,
    /// To where the group is.
    #[arg(long)]
    to_current: bool,
    /// Forward by so many records, or back by a negative number.
    #[arg(long, allow_negative_numbers = true)]
    shift_by: Option<i64>,
}

impl Target {
    /// Refuses more than one target.
    pub(crate) fn check(&self) -> Result<(), Ended> {
        let scenarios = [
            ("to-offset", self.to_offset.is_some()),
            ("to-datetime", self.to_datetime.is_some()),
            ("by-duration", self.by_duration.is_some()),
            ("to-earliest", self.to_earliest),
            ("to-latest", self.to_latest),
            ("to-current", self.to_current),
            ("shift-by", self.shift_by.is_some()),
            ("from-file", self.from_file.is_some()),
        ];
        let mut given = scenarios.iter().filter(|(_, given)| *given);
        match (given.next(), given.next()) {
            (Some((first, _)), Some((second, _))) => Err(clash(first, second)),
            _ => Ok(()),
        }
    }

    /// Returns the target. A file may leave the group out if the tool was given only one.
    pub(crate) fn scenario(&self, is_only_group: bool) -> Result<Scenario<'_>, Ended> {
        let given = [
            self.to_offset.map(Scenario::Offset),
            self.to_earliest.then_some(Scenario::Earliest),
            self.to_latest.then_some(Scenario::Latest),
            self.shift_by.map(Scenario::Shift),
            self.to_datetime.as_deref().map(Scenario::Datetime),
            self.by_duration.as_deref().map(Scenario::Duration),
            self.from_file.as_deref().map(|path| Scenario::File { path, is_only_group }),
            self.to_current.then_some(Scenario::Current),
        ];
        let all = "[[to-offset], [shift-by], [to-datetime], [by-duration], [to-earliest], [to-latest], [to-current], [from-file]]";
        let none = || Ended::Usage(format!("Option '[reset-offsets]' requires one of the following scenarios: {all}"));
        given.into_iter().flatten().next().ok_or_else(none)
    }
}
