//! `SHOW`, `DESCRIBE` and `EXPLAIN`.

use super::dispatch::SqlSession;
use super::workers::ConnectorState;
use crate::bare::{ResultSink, list, text};
use crate::catalog::Relation;
use crate::define::{CatalogEntry, Definer, SqlCatalog};
use crate::error::{Checked, Span, SqlError, suggestion};
use crate::functions::{SUBJECTS, SqlFunction};
use crate::plan::{Purpose, reachable_columns};
use crate::settings::SETTINGS;
use crate::stored::{StoredQuery, group_of};
use crate::syntax::tree::{Identifier, Select, SelectItem, ShowSubject, SortOrder, Term, TermForm};
use crate::view::ViewClock;
use ottla_client::admin::Topics;
use ottla_client::{Lag, Wait};
use ottla_connector::Value;
use ottla_net::http::Method;

/// A stored query, with what it does now.
#[derive(Clone, Debug)]
pub struct QueryStatus {
    /// Its name, which is that of its connector.
    pub name: String,
    /// The stream or table that it writes.
    pub target: String,
    /// The topic of that stream or table.
    pub topic: String,
    /// The statement that has created it.
    pub statement: String,
    /// The worst state of its connector and its tasks. It is `MISSING` if Connect lacks it, and `UNKNOWN` if Connect is down.
    pub state: String,
    /// Why it has failed, or which records it has left out.
    pub note: String,
    /// The offsets of its sources that it has not processed. None before its first commit, or if they cannot be read.
    pub lag: Option<i64>,
    /// For a materialized view, a line for each operator with the state that it keeps. A view has no picture.
    pub view_plan: Option<String>,
    /// The `ORDER BY` that sorts `SELECT *` of a view as its statement does, as far as the view has those columns. It may be empty.
    pub view_order: String,
}

/// Returns the entries of the queries that have a name, or else of those whose result has it.
fn entries_named<'a>(catalog: &'a SqlCatalog, name: &Identifier) -> Vec<&'a CatalogEntry> {
    let all: Vec<(&CatalogEntry, &StoredQuery)> = catalog.queries().collect();
    let mut found = name.matches(all.iter().map(|(_, query)| query.name.as_str()));
    if found.is_empty() {
        found = name.matches(all.iter().map(|(_, query)| query.target.name.as_str()));
    }
    found.into_iter().map(|at| all[at].0).collect()
}

/// Like [`entries_named`], but `ALL` means all queries, and an unknown name is an error.
pub(super) fn queries_named<'a>(catalog: &'a SqlCatalog, name: &Identifier) -> Checked<Vec<&'a CatalogEntry>> {
    match entries_named(catalog, name) {
        found if !found.is_empty() => Ok(found),
        _ if name.name() == "ALL" => Ok(catalog.queries().map(|(entry, _)| entry).collect()),
        _ => {
            let hint = suggestion(&name.typed, catalog.queries().map(|(_, query)| query.target.name.as_str()));
            Err(name.span.error(format!("no query has the name {name}, or writes to it{hint}")))
        }
    }
}

impl SqlSession {
    /// Returns all stored queries, or those that a name means: that of a query, or that of its result.
    pub fn queries(&self, name: Option<&str>) -> Result<Vec<QueryStatus>, SqlError> {
        let catalog = self.topics.read_catalog()?.catalog;
        let name = name.map(|name| Identifier { typed: name.to_owned(), is_quoted: false, span: Span::default() });
        let entries = name.map_or_else(|| catalog.entries().collect(), |name| entries_named(&catalog, &name));
        Ok(self.statuses(entries.into_iter().filter_map(|entry| Some((entry, entry.query.as_ref()?)))))
    }

    /// Returns the operators of a stored query as an SVG file.
    pub fn picture(&self, name: &str) -> Result<String, SqlError> {
        let catalog = self.topics.read_catalog()?.catalog;
        let (_, query) = catalog
            .queries()
            .find(|(_, query)| query.name == name && query.view.is_none())
            .ok_or_else(|| SqlError::new(format!("there is no query {name} with a picture")))?;
        Ok(query.topology(self.topics.schemas.clone())?.svg())
    }

    fn statuses<'a>(&self, queries: impl Iterator<Item = (&'a CatalogEntry, &'a StoredQuery)>) -> Vec<QueryStatus> {
        let all =
            std::cell::LazyCell::new(|| match self.connect.send(Method::GET, "/connectors?expand=status", None)? {
                (status, json) if status.is_success() => Ok(json),
                (status, _) => Err(format!("Connect refuses with status {status}")),
            });
        let status = |(entry, query): (&CatalogEntry, &StoredQuery)| {
            let ConnectorState { state, trace } = match &*all {
                Ok(all) => ConnectorState::of(all.get(&query.name).map(|connector| &connector["status"])),
                Err(why) => ConnectorState { state: "UNKNOWN".to_owned(), trace: why.clone() },
            };
            QueryStatus {
                name: query.name.clone(),
                target: query.target.name.clone(),
                topic: query.target.topic.clone(),
                statement: entry.statement.clone(),
                note: if state == "MISSING" { "Repeat its statement to start it.".to_owned() } else { trace },
                state,
                lag: self.lag(query),
                view_plan: view_plan(query),
                view_order: view_order(&query.select, &query.target),
            }
        };
        queries.map(status).collect()
    }

    fn lag(&self, query: &StoredQuery) -> Option<i64> {
        let lags = self.topics.client.admin().describe(Lag::of(group_of(&query.name))).wait().ok()?;
        lags.iter().map(|lag| lag.records).reduce(i64::saturating_add)
    }

    pub(super) fn show(&self, listed: ShowSubject, catalog: &SqlCatalog, out: &mut dyn ResultSink) -> Checked<()> {
        match listed {
            ShowSubject::Relations(_) | ShowSubject::Views => {
                let noun = if let ShowSubject::Relations(kind) = listed { kind.to_string() } else { "view".to_owned() };
                let row = |it: &Relation| {
                    [&it.name, &it.topic, it.key.encoding.format.name(), it.value.encoding.format.name()]
                        .map(text)
                        .into()
                };
                let names = [&noun.to_uppercase(), "TOPIC", "KEY_FORMAT", "VALUE_FORMAT"];
                list(out, &names, catalog.relations().filter(|relation| relation.noun() == noun).map(row));
            }
            ShowSubject::Queries => {
                let row = |it: QueryStatus| {
                    vec![
                        text(it.name),
                        text(it.target),
                        text(it.state),
                        it.lag.map_or(Value::Null, Value::Int64),
                        text(it.note),
                    ]
                };
                list(
                    out,
                    &["QUERY", "RESULT", "STATE", "LAG", "NOTE"],
                    self.statuses(catalog.queries()).into_iter().map(row),
                );
            }
            ShowSubject::Topics => {
                let mut topics = self.topics.client.admin().list(Topics::all().without_internal()).wait()?;
                topics.sort_by(|one, other| one.name.cmp(&other.name));
                let rows =
                    topics.iter().map(|topic| vec![text(&topic.name), Value::Int64(topic.partitions.len() as i64)]);
                list(out, &["TOPIC", "PARTITIONS"], rows);
            }
            ShowSubject::Types => {
                list(out, &["TYPE", "DEFINITION"], catalog.types().iter().map(|(name, of)| vec![text(name), text(of)]))
            }
            ShowSubject::Functions => {
                let rows = SUBJECTS
                    .iter()
                    .flat_map(|(subject, all)| all.iter().map(move |it| vec![text(it.name), text(subject)]));
                list(out, &["FUNCTION", "SUBJECT"], rows);
            }
            ShowSubject::Properties => {
                list(
                    out,
                    &["PROPERTY", "VALUE"],
                    SETTINGS.iter().map(|row| vec![text(row.name), text(self.settings.text(row))]),
                );
            }
        }
        catalog.unreadable().for_each(|error| out.warn(&format!("The list may lack an entry: {error}.")));
        Ok(())
    }

    pub(super) fn explain_query(
        &self,
        catalog: &SqlCatalog,
        name: &Identifier,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let all = Vec::from_iter(catalog.queries().map(|(_, query)| query));
        for (entry, query) in queries_named(catalog, name)?.into_iter().filter_map(|it| Some((it, it.query.as_ref()?)))
        {
            let mut lines = vec![format!("{};", entry.statement), String::new()];
            for QueryStatus { name, state, note, lag, .. } in self.statuses([(entry, query)].into_iter()) {
                let lag = lag.map_or("unknown".to_owned(), |lag| lag.to_string());
                lines.push(format!("The query {name} is {state}, and its lag is {lag}. {note}"));
            }
            lines.extend(query.settings.statements().chain(query.sources.iter().map(Relation::definition)));
            lines.extend(query.view.is_none().then(|| query.partitioner_advice(&all)).flatten());
            lines.extend([
                String::new(),
                view_plan(query)
                    .map_or_else(|| Checked::Ok(query.topology(self.topics.schemas.clone())?.describe()), Ok)?,
            ]);
            out.done(lines.join("\n").trim_end());
        }
        Ok(())
    }
}

fn view_plan(query: &StoredQuery) -> Option<String> {
    query.view.as_ref()?;
    let key = Vec::from_iter(query.target.key.columns.iter().map(|(name, _)| name.as_str())).join(", ");
    let lines = query.view_plan(ViewClock::default()).map_or_else(|why| vec![why.to_string()], |plan| plan.lines);
    Some(format!("write {} by ({key}): keeps each row\n{}", query.target.topic, lines.join("\n")))
}

fn view_order(select: &Select, view: &Relation) -> String {
    let names = || view.value.columns.iter().map(|(name, _)| name.as_str());
    let named = |name: &Identifier| name.as_spelled(names()).position(names());
    let is_single = |item: &SelectItem| matches!(item, SelectItem::One(..));
    let has_star = !select.items.iter().all(is_single);
    let position = |term: &Term| match &term.form {
        TermForm::Literal(number) => usize::try_from(number.as_i64()?).ok()?.checked_sub(1),
        TermForm::Column(name) if let Some(at) = named(name) => Some(at),
        _ => match select.items.iter().position(|item| matches!(item, SelectItem::One(own, _) if own == term)) {
            Some(at) if select.items[..at].iter().all(is_single) => Some(at),
            Some(at) if select.items[at..].iter().all(is_single) => names().len().checked_sub(select.items.len() - at),
            _ if let (TermForm::Dotted(name), true) = (&term.form, has_star) => named(name),
            _ => None,
        },
    };
    let key = |(term, order): &(Term, SortOrder)| {
        let direction = if order.is_descending { "DESC" } else { "ASC" };
        let nulls = if order.has_nulls_first { "FIRST" } else { "LAST" };
        Some(format!("{} {direction} NULLS {nulls}", position(term)? + 1))
    };
    let keys = Vec::from_iter(select.order_by.iter().map_while(key));
    if keys.is_empty() { String::new() } else { format!("ORDER BY {}", keys.join(", ")) }
}

pub(super) fn describe(definer: Definer<'_>, name: &Identifier, out: &mut dyn ResultSink) -> Checked<()> {
    let declared = definer.catalog.find(name)?.and_then(|entry| entry.relation.clone());
    let relation = declared.map_or_else(|| definer.source(name, Purpose::Bare), Ok)?;
    let row = |(name, of, place)| vec![text(name), text(of), text(place)];
    list(out, &["COLUMN", "TYPE", "PLACE"], reachable_columns(&relation).into_iter().map(row));
    Ok(())
}

pub(super) fn describe_function(name: &Identifier, out: &mut dyn ResultSink) -> Checked<()> {
    let function = SqlFunction::named(name)?;
    let lines: Vec<String> =
        function.usages().chain([function.doc.to_owned(), format!("Example: {}", function.example)]).collect();
    out.done(&lines.join("\n"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::testing::TestBench;

    #[test]
    fn order_of_a_view_names_its_columns_by_their_positions() {
        for (select, order) in [
            ("SELECT k, SUM(v) AS n FROM s GROUP BY 1 ORDER BY SUM(v) DESC, k", "2 DESC, 1 ASC"),
            ("SELECT k, v AS n FROM s ORDER BY n, 1 DESC LIMIT 3", "2 ASC, 1 DESC"),
            ("SELECT *, v + 1 AS n FROM s ORDER BY v + 1, s.v", "3 ASC, 2 ASC"),
            ("SELECT k FROM s ORDER BY v, k LIMIT 3", ""),
        ] {
            let mut bench = TestBench::default();
            bench.run_all(&format!(
                "CREATE STREAM s (k INT, v INT) WITH (FORMAT='JSON'); CREATE MATERIALIZED VIEW m AS {select}"
            ));
            let (_, query) = bench.catalog.queries().next().unwrap();

            let found = super::view_order(&query.select, &query.target);

            assert_eq!(found.replace("ORDER BY ", "").replace(" NULLS FIRST", "").replace(" NULLS LAST", ""), order);
        }
    }
}
