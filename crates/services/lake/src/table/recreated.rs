//! What happens to a table whose topic has got another id.

use super::Job;
use super::state::Table;
use crate::error::TableError;
use crate::records::Choice;
use crate::settings::Mode;

/// Such a table reads its topic from the start. Fails if it would append the records of a restore to their own rows.
pub(super) fn check_new_topic(table: &Table, job: &Job, choice: Option<Choice>) -> Result<(), TableError> {
    if table.progress.partitions.is_empty() || table.progress.topic_id == job.topic_id {
        return Ok(());
    }
    let (topic, name) = (&job.topic, &table.name);
    if job.is_restored && choice.is_some_and(|choice| choice.mode == Mode::Append) {
        return Err(TableError::Refused(format!(
            "the topic {topic} has come back from a backup, and the table {name} would get its rows a second time; \
             set ottla.lake.table to fill a new table"
        )));
    }
    tracing::warn!("the topic {topic} was created anew; the table {name} keeps its rows and goes on at the start");
    Ok(())
}
