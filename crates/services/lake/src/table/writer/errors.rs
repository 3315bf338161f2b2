//! What happens to the records that cannot become rows.

use super::Writer;
use crate::catalog::TableName;
use crate::columns::{Item, REASON, Shaping, VALUE, kafka_fields};
use crate::error::TableError;
use crate::format::fields::Primitive;
use crate::format::progress::Next;
use crate::records::Input;
use crate::settings::OnError;
use crate::table::staging::Staging;
use crate::table::state::{Identity, Table};
use crate::table::{Context, Job};
use ottla_host::skips::SkipShare;
use std::sync::Arc;

/// The property of an errors table with the name of its topic.
const ERRORS_OF: &str = "ottla.errors-of";
/// The names that are tried for it.
const NAMES_MAX: usize = 10;
/// Bad records are reported for this long. The table cannot know when they have been sent again.
const REPORTED_MS: i64 = 7 * 24 * 3_600_000;

enum ErrorsName {
    Own(TableName),
    Free(TableName),
}

impl Writer<'_> {
    /// Describes recent bad records. If the topic asks to skip them, only a large share is reported.
    pub(super) fn bad_news(&self) -> Option<String> {
        let table = &self.rows.table;
        if self.job.settings.on_error == OnError::Skip {
            let SkipShare { read, skipped } = self.caches.skips.reported(table.now_ms())?;
            return Some(format!(
                "{skipped} of the last {read} records were skipped; the log of the writer has the reason"
            ));
        }
        let is_recent = table.now_ms().saturating_sub(table.progress.last_bad_ms?) < REPORTED_MS;
        let effect = if self.is_upsert() { ", so their keys may have outdated rows" } else { "" };
        (is_recent && self.job.settings.on_error == OnError::Table).then(|| {
            format!(
                "records of the last 7 days could not become rows{effect}; the errors table has them with the reason"
            )
        })
    }

    /// The errors table has its own offsets, and is committed first. A record that is read again is therefore in it once.
    pub(super) async fn add_error(&mut self, record: &Input<'_>, why: &str) -> Result<(), TableError> {
        let Input { partition, offset, epoch, .. } = *record;
        let Job { topic, topic_id, settings, .. } = self.job;
        if settings.on_error == OnError::Stop {
            return Err(TableError::Refused(format!(
                "the record at offset {offset} of {topic}-{partition} is bad: {why}; set ottla.lake.errors to table or skip to go on"
            )));
        }
        if settings.on_error == OnError::Table {
            let errors = match self.errors.take() {
                Some(errors) => self.errors.insert(errors),
                None => {
                    let context = &self.rows.table.context;
                    let (ErrorsName::Own(name) | ErrorsName::Free(name)) = errors_name(context, self.job).await?;
                    self.errors.insert(open_errors(context, self.job, name).await?)
                }
            };
            if errors.base.next(topic_id, partition).is_none_or(|next| offset >= next.offset || epoch > next.epoch) {
                self.tape.clear();
                let fields = self.tape.add(b"", Item::Struct);
                self.tape.add_bytes(REASON, Primitive::String, why.as_bytes());
                record.value.into_iter().for_each(|value| _ = self.tape.add_bytes(VALUE, Primitive::Binary, value));
                self.tape.close(fields);
                let own = record.add_to(&mut self.tape, record.key, None);
                errors.builder.push(&mut self.tape, &[fields, own]);
                errors.step.partitions.insert(partition, Next { offset: offset + 1, epoch });
            }
        }
        if self.rows.step.bad_records == 0 && self.caches.logged.insert(partition, offset) != Some(offset) {
            let errors = self.errors.as_ref().filter(|_| settings.on_error == OnError::Table);
            let fate = errors.map_or("are skipped".to_owned(), |errors| format!("go to {}", errors.table.name));
            tracing::warn!(
                "bad records of {topic} {fate}, such as that at offset {offset} of partition {partition}: {why}"
            );
        }
        self.rows.step.bad_records += 1;
        self.rows.step.last_bad_ms = Some(self.rows.table.now_ms());
        Ok(())
    }
}

/// Returns the errors table for its maintenance. One that cannot be opened is an error only when a record is bad.
pub(super) async fn open_existing(context: &Arc<Context>, job: &Job) -> Result<Option<Box<Staging>>, TableError> {
    match errors_name(context, job).await {
        Ok(ErrorsName::Own(name)) => Ok(open_errors(context, job, name).await.ok()),
        Ok(ErrorsName::Free(_)) | Err(TableError::Refused(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns `NAME_errors`, with a number behind it if another topic has that table.
async fn errors_name(context: &Context, job: &Job) -> Result<ErrorsName, TableError> {
    let usual = job.settings.name.of_errors();
    let mut name = usual.clone();
    for number in 1..=NAMES_MAX {
        match context.catalog.load(&name).await? {
            None => return Ok(ErrorsName::Free(name)),
            Some(table) if table.metadata.properties.get(ERRORS_OF) == Some(&job.topic) => {
                return Ok(ErrorsName::Own(name));
            }
            Some(_) => name.name = format!("{}_{}", usual.name, number + 1),
        }
    }
    Err(TableError::Refused(format!(
        "the names from {usual} on are taken; set ottla.lake.errors=skip, or drop such a table"
    )))
}

async fn open_errors(context: &Arc<Context>, job: &Job, name: TableName) -> Result<Box<Staging>, TableError> {
    let identity = Identity { name, property: ERRORS_OF, job, fields: kafka_fields(), uuid: None };
    Ok(Staging::new(Table::open(context, identity).await?, &job.topic_id, &Shaping::default()).into())
}
