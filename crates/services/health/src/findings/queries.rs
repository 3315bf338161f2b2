//! Rules about the stored queries of SQL. Their failures are those of connectors.

use super::{Finding, Kind, Object, Severity};
use crate::facts::{CATALOG_TOPIC, ConnectorFacts, Facts, Gap, QueryFacts, Subject, TopicFacts, is_query_name};
use crate::words::{named, span_ms};

const SHOW_QUERIES: &str = "ottla sql 'SHOW QUERIES'";
/// The age of unread records from which the wait of a query is no longer the usual one for the next commit.
const WAIT_MAX_MS: i64 = 60_000;

pub(super) fn missing(facts: &Facts, findings: &mut Vec<Finding>) {
    let is_known = facts.connect.is_listed && !facts.gaps.contains(&Gap::Connectors);
    let is_missing = |query: &&QueryFacts| facts.connect.connectors.iter().all(|it| it.name != query.name);
    for query in facts.queries.iter().flatten().filter(|_| is_known).filter(is_missing) {
        let sentence = format!("Connect does not have the query {}", query.title);
        let evidence = format!(
            "The catalog has it, but nothing writes its results to {}. Unless a session is creating or dropping it now, repeat \
             its statement, or DROP it.",
            query.result_topic
        );
        let finding = Finding::new(Kind::QueryMissing, Severity::Critical, &sentence, &evidence, SHOW_QUERIES);
        findings.push(Finding { object: Object::Job(query.name.clone()), ..finding });
    }
}

/// A session writes the catalog before it creates a connector, and after it deletes one.
pub(super) fn lost_catalog(facts: &Facts, findings: &mut Vec<Finding>) {
    let Some(queries) = &facts.queries else { return };
    let names = facts.connect.connectors.iter().map(|connector| connector.name.clone());
    let unknown: Vec<String> =
        names.filter(|name| is_query_name(name) && queries.iter().all(|it| it.name != *name)).collect();
    if unknown.is_empty() {
        return;
    }
    let sentence = format!("The catalog of SQL in {CATALOG_TOPIC} was deleted");
    let evidence = format!(
        "It lacks the {}, so SQL can neither show nor drop what they read and write. Restore the topic from a backup. Without \
         one, delete these connectors, and repeat your statements.",
        named("connector", &unknown)
    );
    let command = format!("ottla restore --from LOCATION --topic {CATALOG_TOPIC}");
    findings.push(Finding::new(Kind::QueryCatalogLost, Severity::Critical, &sentence, &evidence, &command));
}

pub(super) fn waiting(facts: &Facts, findings: &mut Vec<Finding>) {
    let stands = |it: &&ConnectorFacts| it.tasks.iter().chain([&it.state]).any(|state| state != "RUNNING");
    for connector in &facts.connect.connectors {
        let Some(note) = connector.wait_note.as_ref().filter(|_| !stands(&connector)) else { continue };
        let mut others = facts.connect.connectors.iter().filter(stands).filter(|it| is_query_name(&it.name));
        let group = facts.group(&connector.group);
        let mut positions = group.iter().flat_map(|group| &group.positions);
        // A query that has never committed has no position whose age could show.
        let created_at = facts.query(&connector.name).and_then(|query| query.created_at);
        let has_never_begun = group
            .is_some_and(|it| it.positions.is_empty() && !it.is_unknown && !it.uncommitted.is_empty())
            && created_at.is_some_and(|at| facts.at.0.saturating_sub(at.0) >= WAIT_MAX_MS);
        if has_never_begun
            || others.any(|other| note.contains(&other.name))
            || positions.any(|it| it.behind_ms >= Some(WAIT_MAX_MS))
        {
            let sentence = format!("The query {} holds its results back", facts.query_title(&connector.name));
            let note = facts.queries.iter().flatten().fold(note.clone(), |note, it| note.replace(&it.name, &it.title));
            let finding = Finding::new(Kind::QueryWaiting, Severity::Warning, &sentence, &note, SHOW_QUERIES);
            findings.push(Finding { object: Object::Job(connector.name.clone()), ..finding });
        }
    }
}

/// Retention counts from the time of a record, which a query takes from its input.
pub(super) fn expiring_results(facts: &Facts, findings: &mut Vec<Finding>) {
    for query in facts.queries.iter().flatten() {
        let Some(topic) = facts.topic(&query.result_topic) else { continue };
        let retention_ms = topic.settings.and_then(|settings| settings.retention_ms);
        let Some(retention_ms) = retention_ms.filter(|ms| expires_at_once(facts, query, topic, *ms)) else { continue };
        let sentence = format!("Retention deletes the new results in {}", topic.name);
        let evidence = format!(
            "The query {} gives them times that are older than the retention of {}. Raise the retention. To get deleted results \
             back, create the query anew WITH (RETENTION_MS=-1).",
            query.title,
            span_ms(retention_ms)
        );
        let command = format!("ottla configs --alter --topic {} --add-config retention.ms=-1", topic.name);
        let finding = Finding::new(Kind::QueryResultExpires, Severity::Critical, &sentence, &evidence, &command);
        findings.push(finding.about(Subject::Topic(topic.name.clone())));
    }
}

/// An old result is normal once a query has been idle for the whole retention.
fn expires_at_once(facts: &Facts, query: &QueryFacts, topic: &TopicFacts, retention_ms: i64) -> bool {
    let is_young = query.created_at.is_some_and(|at| facts.at.0.saturating_sub(at.0) < retention_ms);
    let is_written = topic.partitions.iter().any(|partition| partition.rate > Some(0.0));
    let is_old = query.last_result_at.is_some_and(|at| facts.at.0.saturating_sub(at.0) > retention_ms);
    let is_emptied = topic.partitions.iter().all(|it| it.offsets() == Some(0))
        && topic.partitions.iter().any(|it| it.log.is_some_and(|log| log.end > 0));
    (is_old && (is_young || is_written)) || (is_emptied && is_young)
}
