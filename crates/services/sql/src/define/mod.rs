//! What `CREATE` and `INSERT` mean, apart from carrying them out. A session does that on a cluster, and a test in memory.

mod create;
mod definer;
mod derived;
mod entries;
mod narrow;
mod rows;
mod schemas;
mod times;
mod view;
mod view_sources;

pub(crate) use definer::{Definer, Definition, MissingTopic, TopicCatalog, TopicShape};
pub(crate) use entries::{CatalogEntry, SqlCatalog};
pub(crate) use rows::{GivenRow, given_row};
pub(crate) use view::VIEW_COMPACTION_LAG_MS;
