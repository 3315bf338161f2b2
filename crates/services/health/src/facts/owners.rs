//! The one list of the topics and groups in which servers and applications keep their own state. It hides, names and guards them.

use super::{CATALOG_TOPIC, ConnectorFacts, Facts, GroupFacts, TopicFacts, is_query_name};
use ottla_backup::status::GROUP_PREFIX as BACKUP_PREFIX;
use ottla_balance::tables::GROUP_PREFIX as TABLE_PREFIX;
use ottla_client::admin::StreamsGroup;
use ottla_metadata::own_names::{SCHEMAS_TOPIC, is_own_topic};

/// The ends of the names that Connect's three topics usually have, the configs first.
const CONNECT_ENDS: [&str; 5] = ["configs", "config", "offsets", "status", "statuses"];

/// The topics of servers that are configured with other names than Ottla's built-in ones. An empty name stands for none.
#[derive(Clone, Default, Debug)]
pub struct StateTopics {
    /// The topic of the schema registry.
    pub registry: String,
    /// The topic with the configs of connectors.
    pub connect: String,
}

/// The part of the platform that keeps its state in a topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TopicOwner<'a> {
    /// The brokers, or a job that runs beside them.
    Cluster,
    /// The schema registry.
    Registry,
    /// The workers of Connect.
    Connect,
    /// The catalog of SQL.
    Sql,
    /// A stored query, by the name of its connector.
    Query(&'a str),
}

impl StateTopics {
    /// Returns the owner of a topic that belongs to the platform. It needs no facts, so a guard holds while brokers are away.
    pub fn owner<'a>(&self, topic: &'a str) -> Option<TopicOwner<'a>> {
        let stem = CONNECT_ENDS.iter().find_map(|end| self.connect.strip_suffix(end));
        let is_sibling = stem.and_then(|stem| topic.strip_prefix(stem)).is_some_and(|end| CONNECT_ENDS.contains(&end));
        if topic == self.registry || topic == SCHEMAS_TOPIC {
            Some(TopicOwner::Registry)
        } else if topic == self.connect || is_sibling || topic.starts_with("__ottla_connect_") {
            Some(TopicOwner::Connect)
        } else if topic == CATALOG_TOPIC {
            Some(TopicOwner::Sql)
        } else {
            let query = applications(topic).filter_map(|id| id.strip_prefix("connect-")).find(|it| is_query_name(it));
            query.map(TopicOwner::Query).or(is_own_topic(topic).then_some(TopicOwner::Cluster))
        }
    }
}

/// Returns the ids of the Streams applications that would give this name to an internal topic, the longest first.
pub fn applications(topic: &str) -> impl Iterator<Item = &str> {
    let ids = topic.rmatch_indices('-').map(|(at, _)| &topic[..at]);
    ids.filter(|id| StreamsGroup::named(*id).names_internal(topic))
}

impl Facts {
    /// Returns the connector that reads with a group.
    pub fn connector_of(&self, group: &str) -> Option<&ConnectorFacts> {
        self.connect.connectors.iter().find(|connector| connector.group == group)
    }

    /// Returns whether a connector, a table or a backup reads with this group. Such a job reports its own state.
    pub(crate) fn is_group_of_job(&self, group: &GroupFacts) -> bool {
        self.connector_of(&group.name).is_some()
            || group.protocol.is_empty() && [TABLE_PREFIX, BACKUP_PREFIX].iter().any(|it| group.name.starts_with(it))
    }

    /// Returns the group whose internal topic this is. Of `shop` and `shop-eu`, the longer one owns `shop-eu-totals-changelog`.
    pub fn application_of<'a>(&self, topic: &'a str) -> Option<&'a str> {
        applications(topic).find(|id| self.group(id).is_some())
    }

    /// Returns whether a topic holds the state of a server or of an application, and not the records of users.
    pub fn is_plumbing(&self, topic: &TopicFacts) -> bool {
        topic.is_internal
            || self.state_topics.owner(&topic.name).is_some()
            || self.application_of(&topic.name).is_some()
    }

    /// Returns the topics that lists show and count by default.
    pub fn user_topics(&self) -> impl Iterator<Item = &TopicFacts> {
        self.topics.iter().map(|topic| &**topic).filter(|topic| !self.is_plumbing(topic))
    }

    /// Returns what a topic holds, if that is the state of a server or of an application.
    pub fn state_in(&self, topic: &str) -> Option<String> {
        Some(match self.state_topics.owner(topic) {
            Some(TopicOwner::Query(name)) => format!("the state of the query {}", self.query_title(name)),
            Some(owner) => owner.content().to_owned(),
            None => format!("the state of the application {}", self.application_of(topic)?),
        })
    }
}

impl TopicOwner<'_> {
    /// Returns what its topic holds.
    pub fn content(self) -> &'static str {
        match self {
            TopicOwner::Cluster => "the cluster's own state",
            TopicOwner::Registry => "all schemas of the schema registry",
            TopicOwner::Connect => "the state of Connect",
            TopicOwner::Sql => "the definitions of SQL",
            TopicOwner::Query(_) => "the state of a stored query",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::StateTopics;
    use crate::sample::facts;

    #[test]
    fn topics_with_state_are_named_and_are_no_topics_of_users() {
        let mut facts = facts(
            "topic __debezium\ntopic _ottla_backups\ntopic _schemas\ntopic app-sums-changelog
            topic connect-sql-my-sum-0a1b2c3d-groups-changelog\ntopic connect-sql-sink-groups-changelog
            topic eu-offsets\ntopic gone-sums-changelog\ntopic orders\ngroup app\nquery sql-my-sum-0a1b2c3d MY_SUM",
        );
        facts.state_topics = StateTopics { registry: String::new(), connect: "eu-configs".to_owned() };

        let shown = Vec::from_iter(facts.user_topics().map(|topic| &*topic.name));
        let named = Vec::from_iter(facts.topics.iter().filter_map(|topic| facts.state_in(&topic.name)));

        assert_eq!(shown, ["connect-sql-sink-groups-changelog", "gone-sums-changelog", "orders"]);
        assert_eq!(
            named.join(", "),
            "the cluster's own state, all schemas of the schema registry, the state of the application app, \
             the state of the query MY_SUM, the state of Connect"
        );
    }
}
