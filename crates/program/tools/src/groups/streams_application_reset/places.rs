//! Where the offsets of input topics go, by the option that says so.

use crate::failure::Failure;
use crate::groups::reset::{Plan, sheet};
use crate::{output, text, when};
use ottla_client::admin::{Correction, Positions};
use ottla_client::{Admin, At, Offsets, Partitions, Wait};
use ottla_host::CollectTree;
use std::path::Path;

/// At most one of these can be given. Without any, offsets go to the first record.
#[derive(clap::Args, Debug)]
#[group(multiple = false)]
pub(super) struct Target {
    /// To this offset.
    #[arg(long)]
    to_offset: Option<i64>,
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
    /// To the offsets in a CSV file: topic,partition,offset.
    #[arg(long)]
    from_file: Option<String>,
    /// Forward by so many records, or back by a negative number.
    #[arg(long, allow_negative_numbers = true)]
    shift_by: Option<i64>,
}

impl Target {
    /// The new offset of each of `places` in a group.
    pub(super) fn plan(&self, admin: &Admin, group: &str, places: &Partitions) -> Result<Plan, Failure> {
        if places.is_empty() {
            return Ok(Plan::new());
        }
        if let Some(offset) = self.to_offset {
            return known(admin, places, At::Offset(offset));
        }
        if let Some(time) = &self.to_datetime {
            return known(admin, places, At::Time(when::datetime(time).map_err(Failure::new)?));
        }
        if let Some(duration) = &self.by_duration {
            let ago = when::duration(duration).map_err(Failure::new)?;
            return known(admin, places, At::Time(when::now_ms().saturating_sub(ago)));
        }
        if let Some(file) = &self.from_file {
            return from_file(admin, group, places, file);
        }
        if let Some(by) = self.shift_by {
            return shifted(admin, group, places, by);
        }
        known(admin, places, if self.to_latest { At::Latest } else { At::Earliest })
    }
}

/// The offset of each partition at a place.
pub(super) fn known(admin: &Admin, places: &Partitions, at: At) -> Result<Plan, Failure> {
    planned(admin, Positions::of(places.iter().map(|place| (place.clone(), at))))
}

fn from_file(admin: &Admin, group: &str, places: &Partitions, file: &str) -> Result<Plan, Failure> {
    let text = text::read(Path::new(file))?;
    let mut plans = sheet::read(&text, Some(group)).map_err(Failure::new)?;
    let plan = plans.remove(group).unwrap_or_default();
    match places.iter().find(|place| !plan.contains_key(place)) {
        Some(place) => Err(Failure::new(format!(
            "{file} has no offset for {place}. Add a line: {},{},OFFSET",
            place.topic, place.partition
        ))),
        None => within(admin, plan.into_iter().filter(|(place, _)| places.contains(place)).collect_tree()),
    }
}

/// Moves from what the group has committed, or from the end where it has committed nothing.
fn shifted(admin: &Admin, group: &str, places: &Partitions, by: i64) -> Result<Plan, Failure> {
    let committed = admin.describe(Offsets::of(group)).wait()?;
    let mut positions = known(admin, places, At::Latest)?;
    for (place, position) in &mut positions {
        let committed = committed.get(place).map_or(*position, |committed| committed.offset);
        *position = committed.saturating_add(by);
    }
    within(admin, positions)
}

/// The offsets wanted, moved into what the logs hold.
fn within(admin: &Admin, wanted: Plan) -> Result<Plan, Failure> {
    planned(admin, Positions::of(wanted.into_iter().map(|(place, offset)| (place, At::Offset(offset)))))
}

/// Finds the offsets, and prints a line for each partition that does not have the wanted place.
fn planned(admin: &Admin, wanted: Positions) -> Result<Plan, Failure> {
    let mut plan = Plan::new();
    for (place, planned) in admin.describe(wanted).wait()? {
        let moved = |offset: i64, side: &str| {
            output::line(format_args!(
                "New offset ({offset}) is {side} offset. Value will be set to {}",
                planned.offset
            ));
        };
        match planned.correction {
            Some(Correction::BehindEnd(offset)) => moved(offset, "higher than latest"),
            Some(Correction::BeforeStart(offset)) => moved(offset, "lower than earliest"),
            Some(Correction::NoRecordThatLate) => output::line(format_args!(
                "Partition {} from topic {} is empty, without a committed record. Falling back to latest known offset.",
                place.partition, place.topic
            )),
            None => {}
        }
        plan.insert(place, planned.offset);
    }
    Ok(plan)
}
