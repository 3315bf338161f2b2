//! The table of offsets, with a row for each partition of each connector.
//!
//! Why no record is applied twice:
//! - The rows of a batch and its end offset are one transaction, and a new writer starts at the stored offset.
//! - A new writer first puts a random token into the row. That waits for a running transaction of its predecessor.
//! - Each transaction begins by updating the row where it has the writer's token. So a replaced writer commits nothing.
//! - If records wait while later ones are applied, the offset stays at the first that waits. The same transaction stores
//!   each range of applied offsets behind it in a further row, and a new writer skips those ranges.
//!
//! A negative token has the mark of its topic's id in its upper half. A new writer discards the offset behind the mark of
//! another topic. The mark needs no column, because a user with all privileges on a table may still not alter it.

use super::table::describe;
use crate::connection::{Cause, Dialect, Failure, Session, hex};
use md5::{Digest, Md5};
use ottla_connector::{Done, IdentifiedPartition, TopicPartition, host};
use ottla_host::CollectTree;
use std::collections::BTreeSet;
use std::ops::Range;

/// The tokens with one mark are so many neighbouring numbers.
const TOKENS_PER_MARK: i64 = 1 << 32;
/// The most partitions that one request claims.
const CLAIMS_MAX: usize = 500;
const COLUMNS: &str = "(connector, topic, kafka_partition, next_offset, writer)";

/// The offsets of one connector.
pub(super) struct Offsets {
    pub(super) dialect: Dialect,
    /// The name in SQL.
    pub(super) table: String,
    pub(super) connector: String,
}

/// A writer's hold on the row of its partition.
pub(super) struct Claim {
    dialect: Dialect,
    table: String,
    /// Matches the row while it has this writer's token.
    condition: String,
    /// The connector's name in SQL.
    connector: String,
    partition: i32,
    /// The row of a range has its start, a space and this digest as its topic. The topic's own name could be too long.
    topic_digest: String,
    pub(super) stored: StoredOffsets,
}

#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(super) struct StoredOffsets {
    pub(super) next: Option<i64>,
    /// The ascending ranges behind `next` whose records are applied.
    applied: Vec<Range<i64>>,
}

impl StoredOffsets {
    pub(super) fn is_applied(&self, offset: i64) -> bool {
        self.applied.get(self.applied.partition_point(|range| range.end <= offset)).is_some_and(|it| it.start <= offset)
    }

    /// Returns the offsets after all records below `end` are applied, except those that wait.
    pub(super) fn advanced(&self, end: i64, waiting: &BTreeSet<i64>) -> StoredOffsets {
        let borders = Vec::from_iter(waiting.range(..end).copied().chain([end]));
        let between = borders.windows(2).map(|pair| pair[0] + 1..pair[1]);
        let behind = self.applied.iter().map(|range| range.start.max(end)..range.end);
        StoredOffsets { next: Some(borders[0]), applied: between.chain(behind).filter(|it| !it.is_empty()).collect() }
    }
}

impl Offsets {
    /// Returns the statement that creates the table.
    pub(super) fn definition(&self) -> String {
        let options = if self.dialect == Dialect::MySql {
            " ENGINE=InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"
        } else {
            ""
        };
        format!(
            "CREATE TABLE {} (connector VARCHAR(255) NOT NULL, topic VARCHAR(255) NOT NULL, kafka_partition INT NOT NULL, \
             next_offset BIGINT, writer BIGINT NOT NULL, PRIMARY KEY (connector, topic, kafka_partition)){options}",
            self.table
        )
    }

    /// Fences earlier writers of partitions and reads their offsets, in their order. Creates the table if it is missing.
    pub(super) async fn claim(
        &self,
        session: &mut Session,
        places: &[IdentifiedPartition],
    ) -> Result<Vec<Claim>, Failure> {
        let table = &self.table;
        if describe(session, table).await?.columns.is_empty()
            && let Err(failure) = session.execute(&self.definition()).await
            // Another task may have created it at the same time.
            && describe(session, table).await?.columns.is_empty()
        {
            return Err(failure);
        }
        let mut claims = Vec::with_capacity(places.len());
        for some in places.chunks(CLAIMS_MAX) {
            let mut statements = Vec::new();
            for (place, topic_id) in some {
                let random = host().chance.below("table sink", TOKENS_PER_MARK.cast_unsigned()).cast_signed();
                let token = topic_id.map_or(0, first_token) + random;
                let condition = format!("{} AND writer = {token}", self.condition(Some(place)));
                statements.push(self.fence(place, token, *topic_id));
                statements.push(format!("SELECT {}, next_offset FROM {table} WHERE {condition}", claims.len()));
                claims.push(Claim {
                    dialect: self.dialect,
                    table: table.clone(),
                    condition,
                    connector: self.dialect.literal(&self.connector),
                    partition: place.partition,
                    topic_digest: hex(&Md5::digest(&place.topic)),
                    stored: StoredOffsets::default(),
                });
            }
            for [at, next] in session.texts(&statements.join("; ")).await? {
                if let Some(claim) = at.parse().ok().and_then(|at: usize| claims.get_mut(at)) {
                    claim.stored.next = next.parse().ok();
                }
            }
        }
        self.read_ranges(session, &mut claims).await?;
        Ok(claims)
    }

    /// Deletes the ranges of a partition whose offset is discarded.
    async fn read_ranges(&self, session: &mut Session, claims: &mut [Claim]) -> Result<(), Failure> {
        let rows = format!("{} WHERE {} AND topic LIKE '% %'", self.table, self.condition(None));
        let rows = session.texts(&format!("SELECT topic, kafka_partition, next_offset FROM {rows}")).await?;
        for claim in claims {
            let range = |[topic, partition, end]: &[String; 3]| {
                let (start, digest) = topic.split_once(' ')?;
                (digest == claim.topic_digest && partition.parse() == Ok(claim.partition))
                    .then_some(start.parse().ok()?..end.parse().ok()?)
            };
            claim.stored.applied = rows.iter().filter_map(range).collect();
            claim.stored.applied.sort_by_key(|range| range.start);
            if claim.stored.next.is_none() && !claim.stored.applied.is_empty() {
                session.texts::<1>(&claim.advance(&StoredOffsets::default())).await?;
                claim.stored.applied.clear();
            }
        }
        Ok(())
    }

    /// Returns the statement that puts a token into the row of a partition.
    fn fence(&self, place: &TopicPartition, token: i64, topic_id: Option<[u8; 16]>) -> String {
        let table = &self.table;
        // MySQL assigns from left to right, so this must precede the new token.
        let discard = topic_id.map(first_token).map(|first| {
            let last = first + (TOKENS_PER_MARK - 1);
            format!(
                "next_offset = CASE WHEN {table}.writer >= 0 OR {table}.writer BETWEEN {first} AND {last} \
                 THEN {table}.next_offset END, "
            )
        });
        let conflict = match self.dialect {
            Dialect::Postgres => "CONFLICT (connector, topic, kafka_partition) DO UPDATE SET",
            Dialect::MySql => "DUPLICATE KEY UPDATE",
        };
        let (connector, topic) = (self.dialect.literal(&self.connector), self.dialect.literal(&place.topic));
        format!(
            "INSERT INTO {table} (connector, topic, kafka_partition, writer) VALUES ({connector}, {topic}, {}, {token}) \
             ON {conflict} {}writer = {token}",
            place.partition,
            discard.unwrap_or_default()
        )
    }

    /// Deletes the offsets of these partitions, or of all.
    pub(super) async fn forget(&self, session: &mut Session, places: Option<&[TopicPartition]>) -> Done {
        let delete = |place| format!("DELETE FROM {} WHERE {}", self.table, self.condition(place));
        let deletes = places.map_or_else(|| vec![delete(None)], |places| places.iter().map(Some).map(delete).collect());
        for some in deletes.chunks(CLAIMS_MAX) {
            match session.texts::<0>(&some.join("; ")).await {
                // Writers do not use a table that they cannot read.
                Err(failure)
                    if matches!(failure.cause, Cause::NoTable | Cause::Privilege)
                        && !self.is_readable(session).await => {}
                deleted => drop(deleted?),
            }
        }
        Ok(())
    }

    async fn is_readable(&self, session: &mut Session) -> bool {
        let read = session.execute(&format!("SELECT 1 FROM {} LIMIT 0", self.table)).await;
        !read.is_err_and(|failure| matches!(failure.cause, Cause::NoTable | Cause::Privilege))
    }

    fn condition(&self, place: Option<&TopicPartition>) -> String {
        let of_place = place.map(|place| {
            format!(" AND topic = {} AND kafka_partition = {}", self.dialect.literal(&place.topic), place.partition)
        });
        format!("connector = {}{}", self.dialect.literal(&self.connector), of_place.unwrap_or_default())
    }
}

/// Returns the smallest token with the mark of a topic. Ids are random in their last bytes.
fn first_token(topic_id: [u8; 16]) -> i64 {
    let mark = u128::from_be_bytes(topic_id) as i32 & i32::MAX;
    (-1 - i64::from(mark)) * TOKENS_PER_MARK
}

impl Claim {
    /// Returns the statements that store the offset and lock its row. They return a row with 1 unless the writer is fenced.
    pub(super) fn advance(&self, to: &StoredOffsets) -> String {
        let Claim { table, condition, connector, partition, topic_digest, .. } = self;
        let matched = match self.dialect {
            Dialect::Postgres => " RETURNING 1",
            Dialect::MySql => "; SELECT ROW_COUNT()",
        };
        let next = to.next.map_or("NULL".to_owned(), |next| next.to_string());
        let mut statements = vec![format!("UPDATE {table} SET next_offset = {next} WHERE {condition}{matched}")];
        let [old, new] =
            [&self.stored, to].map(|it| it.applied.iter().map(|it| (it.start, it.end)).collect_tree::<BTreeSet<_>>());
        let topics = Vec::from_iter(old.difference(&new).map(|(start, _)| format!("'{start} {topic_digest}'")));
        statements.extend((!topics.is_empty()).then(|| {
            format!(
                "DELETE FROM {table} WHERE connector = {connector} AND kafka_partition = {partition} AND topic IN ({})",
                topics.join(",")
            )
        }));
        let row = |(start, end): &(i64, i64)| format!("({connector}, '{start} {topic_digest}', {partition}, {end}, 0)");
        let rows = Vec::from_iter(new.difference(&old).map(row));
        statements
            .extend((!rows.is_empty()).then(|| format!("INSERT INTO {table} {COLUMNS} VALUES {}", rows.join(","))));
        statements.join("; ")
    }

    /// Returns the statement that stores the [mark](super::children) of a table.
    pub(super) fn mark(&self, full_name: &str) -> String {
        let conflict = match self.dialect {
            Dialect::Postgres => "CONFLICT DO NOTHING",
            Dialect::MySql => "DUPLICATE KEY UPDATE writer = 0",
        };
        let name = self.dialect.literal(full_name);
        format!("INSERT INTO {} {COLUMNS} VALUES ('', {name}, -1, NULL, 0) ON {conflict}", self.table)
    }

    /// Returns the query for the number of these tables that have a mark. Without a lock, MySQL would read an older snapshot.
    pub(super) fn count_marks(&self, full_names: &[&str]) -> String {
        let names = Vec::from_iter(full_names.iter().map(|name| self.dialect.literal(name))).join(",");
        let lock = if self.dialect == Dialect::MySql { " LOCK IN SHARE MODE" } else { "" };
        format!(
            "SELECT count(*) FROM {} WHERE connector = '' AND kafka_partition = -1 AND topic IN ({names}){lock}",
            self.table
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_writer_applies_only_the_records_that_have_waited() {
        let pending =
            |stored: &StoredOffsets| Vec::from_iter((stored.next.unwrap()..10).filter(|it| !stored.is_applied(*it)));
        let first = StoredOffsets::default().advanced(9, &[2, 3, 6].into());
        assert_eq!(pending(&first), [2, 3, 6, 9]);
        assert_eq!(pending(&first.advanced(5, &[3].into())), [3, 6, 9]);
        assert_eq!(first.advanced(10, &[].into()), StoredOffsets { next: Some(10), applied: Vec::new() });
    }

    #[test]
    fn tokens_of_a_topic_are_negative_and_apart_from_those_of_others() {
        let first = |id: u128| first_token(id.to_be_bytes());
        assert_eq!([first(0), first(1), first(u128::MAX)], [-TOKENS_PER_MARK, -2 * TOKENS_PER_MARK, i64::MIN]);
    }
}
