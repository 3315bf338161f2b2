//! The state of the Iceberg tables of topics. Their writers commit it to the group `ottla-lake-TOPIC`, as the metadata of
//! their offsets.

use crate::table_report::{TableContents, WriterReport, WriterState};
use crate::words::seconds;
use ottla_client::admin::LogOffsets;
use ottla_client::{Admin, At, Committed, Offsets, RequestError, TopicPartition};
use std::collections::BTreeMap;

/// The topic setting that turns a table on.
pub const ENABLE: &str = "ottla.lake.enable";
/// The topic setting with the time for which retention waits for the table.
pub const HOLD: &str = "ottla.lake.hold.ms";
/// The name of a topic's group begins with this.
pub const GROUP_PREFIX: &str = "ottla-lake-";
/// A writer repeats its report three times in this time.
const SILENT_MS: i64 = 60_000;

/// A topic's table. A value is None if no writer has reported it.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct TableState {
    /// `namespace.name`.
    pub table: Option<String>,
    /// `running`, `starting`, `waiting`, `stopped`, `unknown` or `off`.
    pub state: &'static str,
    /// Why it does not run, or what is wrong although it does.
    pub problem: Option<String>,
    /// The nodes that write it.
    pub nodes: Vec<String>,
    /// Its folder.
    pub location: Option<String>,
    /// `append` or `upsert`.
    pub mode: Option<String>,
    /// `registry`, `json` or `bytes`.
    pub format: Option<String>,
    /// Its rows.
    pub rows: Option<i64>,
    /// Its data files and delete files.
    pub files: Option<i64>,
    /// Their size.
    pub bytes: Option<i64>,
    /// The records that could not become rows.
    pub bad_records: Option<i64>,
    /// The offsets that the topic had deleted before they were read.
    pub lost_offsets: Option<i64>,
    /// Where queries differ from the topic, each with its remedy.
    pub differences: Vec<String>,
    /// The time of its last commit.
    pub committed_ms: Option<i64>,
    /// The offsets of the topic that it lacks.
    pub lag: Option<i64>,
    /// The age of the oldest record that it lacks, as far as its writer knows; 0 without a lag.
    pub delay_ms: Option<i64>,
}

/// Reads the state of a topic's table. `is_enabled` is the value of the topic's [`ENABLE`].
///
/// # Errors
/// The offsets of the group cannot be read.
pub async fn read(admin: &Admin, topic: &str, is_enabled: bool, now_ms: i64) -> Result<TableState, RequestError> {
    let mut offsets = admin.describe(Offsets::of(format!("{GROUP_PREFIX}{topic}"))).await?;
    offsets.retain(|place, _| place.topic == topic);
    let mut state = of_reports(&offsets, is_enabled, now_ms);
    // Without the ends of the partitions, the lag stays unknown.
    if let Ok(ends) = admin.describe(LogOffsets::of(offsets.keys().cloned(), At::Latest).committed()).await {
        let lag = |(place, at): (&TopicPartition, &Committed)| {
            Some((ends.get(place)?.as_ref().ok()?.as_ref()?.offset - at.offset).max(0))
        };
        state.lag = offsets.iter().map(lag).sum::<Option<i64>>().filter(|_| state.location.is_some());
    }
    if state.state == "running" {
        state.delay_ms = state.lag.and_then(|lag| if lag == 0 { Some(0) } else { state.delay_ms });
    }
    Ok(state)
}

fn of_reports(offsets: &BTreeMap<TopicPartition, Committed>, is_enabled: bool, now_ms: i64) -> TableState {
    let reports: Vec<WriterReport> =
        offsets.values().filter_map(|at| serde_json::from_str(&at.metadata).ok()).collect();
    let age_ms = |report: &WriterReport| now_ms.saturating_sub(report.reported_ms);
    let state = |report: &WriterReport| if age_ms(report) < SILENT_MS { report.state } else { WriterState::Unknown };
    let Some(worst) = reports.iter().max_by_key(|report| (state(report), report.problem.is_some())) else {
        let problem =
            is_enabled.then(|| "no node has reported on it yet; if that lasts, see the log of the brokers".to_owned());
        return TableState { state: if is_enabled { "unknown" } else { "off" }, problem, ..TableState::default() };
    };
    let contents = reports.iter().filter_map(|report| report.contents.as_ref()).max_by_key(|it| it.committed_ms);
    let number = |field: fn(&TableContents) -> i64| contents.map(field);
    // The topics of `ottla lake FILE` have no setting.
    let is_off = !is_enabled && worst.node.starts_with("broker-");
    let silence = format!("no node has reported on it for {}", seconds(age_ms(worst).unsigned_abs() / 1000));
    let problem = if state(worst) == WriterState::Unknown { Some(silence) } else { worst.problem.clone() };
    let since_ms = reports.iter().filter_map(|report| report.behind_since_ms).min();
    TableState {
        table: Some(worst.table.clone()),
        state: if is_off { "off" } else { state(worst).name() },
        problem: problem.filter(|_| !is_off),
        nodes: reports.iter().map(|report| report.node.clone()).filter(|_| !is_off).collect(),
        location: contents.map(|it| it.location.clone()),
        mode: contents.and_then(|it| it.mode.clone()),
        format: contents.and_then(|it| it.format.clone()),
        rows: number(|it| it.rows),
        files: number(|it| it.files),
        bytes: number(|it| it.bytes),
        bad_records: number(|it| it.bad_records),
        lost_offsets: number(|it| it.lost_offsets),
        differences: contents.map(|it| it.differences.clone()).unwrap_or_default(),
        committed_ms: contents.and_then(|it| it.committed_ms),
        lag: None,
        delay_ms: since_ms.map(|since| (now_ms - since).max(0)).filter(|_| !is_off),
    }
}

#[cfg(test)]
mod tests {
    use super::{Committed, TopicPartition, of_reports};

    fn state(reports: &[&str], is_enabled: bool) -> &'static str {
        let at = |text: &&str| Committed { offset: 0, leader_epoch: None, metadata: (*text).to_owned() };
        let offsets = (0..).map(|number| TopicPartition::new("t", number)).zip(reports.iter().map(at)).collect();
        of_reports(&offsets, is_enabled, 100_000).state
    }

    #[test]
    fn worst_writer_counts_and_silence_is_not_running() {
        let running = r#"{"state":"running","node":"broker-1","reported_ms":99000}"#;
        assert_eq!(state(&[running, ""], true), "running");
        assert_eq!(state(&[running, &running.replace("running", "stopped")], true), "stopped");
        assert_eq!(state(&[running, &running.replace("99000", "1")], true), "unknown");
        assert_eq!(state(&[running, &running.replace("running", "of-a-later-release")], true), "unknown");
        assert_eq!([state(&[], true), state(&[running], false)], ["unknown", "off"]);
    }
}
