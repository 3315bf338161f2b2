//! The stored queries of SQL.

use super::Facts;
use ottla_host::WallClock;
use std::sync::Arc;

/// The topic with the definitions of SQL.
pub const CATALOG_TOPIC: &str = "__ottla_sql";
/// How the note of a task begins while another query holds it back.
const WAITS_FOR: &str = "It waits for ";

/// A query in the catalog.
#[derive(Clone, Default, Debug)]
pub struct QueryFacts {
    /// The name of its connector.
    pub name: String,
    /// The stream or table that it writes, by which people know it.
    pub title: String,
    /// The topic that it writes.
    pub result_topic: String,
    /// When it was created with its stream or table. None if it inserts into another one, or was replaced.
    pub created_at: Option<WallClock>,
    /// The timestamp of a recent result, if the topic has a retention.
    pub last_result_at: Option<WallClock>,
}

impl Facts {
    /// Returns the stored query that a connector runs.
    pub fn query(&self, connector: &str) -> Option<&QueryFacts> {
        self.queries.iter().flatten().find(|query| query.name == connector)
    }

    /// Returns the name by which people know a query. Any other connector keeps its name.
    pub fn query_title<'a>(&'a self, connector: &'a str) -> &'a str {
        self.query(connector).map_or(connector, |query| &query.title)
    }

    /// Gives the group of each stored query the title of that query.
    pub fn name_query_groups(&mut self) {
        for query in self.queries.iter().flatten() {
            let name = format!("connect-{}", query.name);
            if let Ok(index) = self.groups.binary_search_by(|group| (*group.name).cmp(&name)) {
                Arc::make_mut(&mut self.groups[index]).query_title = Some(query.title.as_str().into());
            }
        }
    }

    /// Returns the name by which people know a group.
    pub fn group_title<'a>(&'a self, group: &'a str) -> &'a str {
        self.group(group).map_or(group, |group| group.title())
    }
}

/// Returns whether a connector has the name that SQL gives to a query: `sql-`, its result, and eight hexadecimal digits.
pub fn is_query_name(name: &str) -> bool {
    let suffix = name.strip_prefix("sql-").and_then(|rest| rest.rsplit_once('-')).map(|(_, suffix)| suffix);
    suffix.is_some_and(|suffix| suffix.len() == 8 && suffix.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Returns what a query's task says that it waits for. The traces of other connectors may repeat secrets.
pub fn wait_note(connector: &str, trace: &str) -> Option<String> {
    let note = trace.lines().find_map(|line| Some(&line[line.find(WAITS_FOR)?..]));
    note.filter(|_| is_query_name(connector)).map(str::to_owned)
}
