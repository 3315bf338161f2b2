//! The options that say where offsets move to.

use super::plan::Scenario;
use crate::groups::ended::{Ended, exclude};

/// The targets that every kind of group has.
#[derive(clap::Args, Debug)]
pub(in crate::groups) struct Target {
    /// To this offset.
    #[arg(long, allow_negative_numbers = true)]
    to_offset: Option<i64>,
    /// To the offsets in a CSV file: topic,partition,offset or group,topic,partition,offset.
    #[arg(long)]
    pub(in crate::groups) from_file: Option<String>,
    /// To the first record at or after a time: YYYY-MM-DDThh:mm:ss.sss, UTC unless it says otherwise.
    #[arg(long)]
    to_datetime: Option<String>,
    /// To the first record.
    #[arg(long)]
    to_earliest: bool,
    /// To the next record to come.
    #[arg(long)]
    to_latest: bool,
    /// To where the group is.
    #[arg(long)]
    to_current: bool,
}

/// The relative targets, which share groups lack.
#[derive(clap::Args, Debug)]
pub(in crate::groups) struct Shift {
    /// To the first record of this long ago: PnDTnHnMnS.
    #[arg(long, allow_hyphen_values = true)]
    by_duration: Option<String>,
    /// Forward by so many records, or back by a negative number.
    #[arg(long, allow_negative_numbers = true)]
    shift_by: Option<i64>,
}

/// Stands for the options in a tool that lacks them.
pub(in crate::groups) static NO_SHIFT: Shift = Shift { by_duration: None, shift_by: None };

impl Target {
    /// Returns the target, and refuses more than one. A file may leave the group out if the tool was given only one.
    pub(in crate::groups) fn given<'a>(
        &'a self,
        shift: &'a Shift,
        is_only_group: bool,
    ) -> Result<Option<Scenario<'a>>, Ended> {
        let scenarios = [
            ("to-offset", self.to_offset.map(Scenario::Offset)),
            ("to-datetime", self.to_datetime.as_deref().map(Scenario::Datetime)),
            ("by-duration", shift.by_duration.as_deref().map(Scenario::Duration)),
            ("to-earliest", self.to_earliest.then_some(Scenario::Earliest)),
            ("to-latest", self.to_latest.then_some(Scenario::Latest)),
            ("to-current", self.to_current.then_some(Scenario::Current)),
            ("shift-by", shift.shift_by.map(Scenario::Shift)),
            ("from-file", self.from_file.as_deref().map(|path| Scenario::File { path, is_only_group })),
        ];
        exclude(scenarios.map(|(name, scenario)| (name, scenario.is_some())))?;
        Ok(scenarios.into_iter().find_map(|(_, scenario)| scenario))
    }

    /// Like [`Target::given`], but refuses the arguments if they name no target.
    pub(in crate::groups) fn required<'a>(
        &'a self,
        shift: &'a Shift,
        is_only_group: bool,
    ) -> Result<Scenario<'a>, Ended> {
        let all = "[[to-offset], [shift-by], [to-datetime], [by-duration], [to-earliest], [to-latest], [to-current], [from-file]]";
        let none = || Ended::Usage(format!("Option '[reset-offsets]' requires one of the following scenarios: {all}"));
        self.given(shift, is_only_group)?.ok_or_else(none)
    }
}
