//! The table of offsets, with a row for each partition of each connector.
//!
//! Why no record is applied twice:
//! - The rows of a batch and its end offset are one transaction, and a new writer starts at the stored offset.
//! - A new writer first puts a random token into the row. That waits for a running transaction of its predecessor.
//! - Each transaction begins by updating the row where it has the writer's token. So a replaced writer commits nothing.
//!
//! A negative token has the mark of its topic's id in its upper half. A new writer discards the offset behind the mark of
//! another topic. The mark needs no column, because a user with all privileges on a table may still not alter it.

use super::table::describe;
use crate::connection::{Cause, Dialect, Failure, Session};
use ottla_connector::{Done, IdentifiedPartition, TopicPartition, host};

/// The tokens with one mark are so many neighbouring numbers.
const TOKENS_PER_MARK: i64 = 1 << 32;
/// The most partitions that one request claims.
const CLAIMS_MAX: usize = 500;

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
    pub(super) next: Option<i64>,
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
                claims.push(Claim { dialect: self.dialect, table: table.clone(), condition, next: None });
            }
            for [at, next] in session.texts(&statements.join("; ")).await? {
                if let Some(claim) = at.parse().ok().and_then(|at: usize| claims.get_mut(at)) {
                    claim.next = next.parse().ok();
                }
            }
        }
        Ok(claims)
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
    pub(super) fn advance(&self, next: i64) -> String {
        let matched = match self.dialect {
            Dialect::Postgres => " RETURNING 1",
            Dialect::MySql => "; SELECT ROW_COUNT()",
        };
        format!("UPDATE {} SET next_offset = {next} WHERE {}{matched}", self.table, self.condition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_of_a_topic_are_negative_and_apart_from_those_of_others() {
        let first = |id: u128| first_token(id.to_be_bytes());
        assert_eq!([first(0), first(1), first(u128::MAX)], [-TOKENS_PER_MARK, -2 * TOKENS_PER_MARK, i64::MIN]);
    }
}
