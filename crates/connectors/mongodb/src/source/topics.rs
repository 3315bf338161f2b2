//! Names the topic of a database and a collection.

use super::settings::SourceSettings;
use crate::document::{Checked, fields};
use crate::{class, json};
use ottla_connector::{Done, Fault, pattern};
use ottla_java::pattern::Pattern;
use std::collections::BTreeMap;

const MAP: &str = "topic.namespace.map";

pub(super) struct Topics {
    prefix: String,
    suffix: String,
    separator: String,
    /// By `db` or `db.collection`.
    named: BTreeMap<String, String>,
    /// With their templates.
    patterns: Vec<(Pattern, String)>,
    others: Option<String>,
}

impl Topics {
    pub(super) fn new(settings: &SourceSettings) -> Done<Topics> {
        class::choose("topic.mapper", &settings.mapper, "source.topic.mapping", &[("DefaultTopicMapper", ())])?;
        let mut topics = Topics {
            prefix: settings.prefix.clone(),
            suffix: settings.suffix.clone(),
            separator: settings.separator.clone(),
            named: BTreeMap::new(),
            patterns: Vec::new(),
            others: None,
        };
        for (namespace, topic) in fields(&json::document_setting(MAP, &settings.topic_map)?.unwrap_or_default()) {
            let topic = topic.as_str().ok_or_else(|| Fault::Stuck(format!("{MAP} must have only texts as values")))?;
            topics.add(namespace.as_str(), topic)?;
        }
        Ok(topics)
    }

    fn add(&mut self, namespace: &str, topic: &str) -> Done {
        match namespace.strip_prefix('/') {
            _ if topic.is_empty() => {}
            Some(_) if self.expand(topic, "", "").is_none() => {
                let known = "{db}, {coll}, {sep}, {sep_coll}, {coll_sep} and {sep_coll_sep}";
                return Err(Fault::Stuck(format!("{MAP} has the template {topic}, but only {known} are known")));
            }
            Some(regex) => self.patterns.push((pattern::whole(MAP, regex).map_err(Fault::stuck)?, topic.to_owned())),
            None if namespace == "*" => self.others = Some(topic.to_owned()),
            None if namespace.contains('/') => {
                return Err(Fault::Stuck(format!(
                    "{MAP} has a slash in {namespace}, which only an expression may have"
                )));
            }
            None => drop(self.named.insert(namespace.to_owned(), topic.to_owned())),
        }
        Ok(())
    }

    /// The collection is empty for an event of a whole database.
    pub(super) fn name(&self, database: &str, collection: &str) -> Checked<String> {
        Ok(joined(&[&self.prefix, &self.middle(database, collection)?, &self.suffix], &self.separator))
    }

    fn middle(&self, database: &str, collection: &str) -> Checked<String> {
        let namespace = joined(&[database, collection], ".");
        if let Some(topic) = self.named.get(&namespace) {
            return Ok(topic.clone());
        }
        if let Some(first) = self.named.get(database) {
            return Ok(joined(&[first, collection], &self.separator));
        }
        for (pattern, template) in &self.patterns {
            if pattern.matches(&namespace)? {
                return Ok(self.expand(template, database, collection).expect("the template was checked"));
            }
        }
        Ok(self.others.clone().unwrap_or_else(|| joined(&[database, collection], &self.separator)))
    }

    fn expand(&self, template: &str, database: &str, collection: &str) -> Option<String> {
        let separator = if collection.is_empty() { "" } else { &self.separator };
        let mut parts = template.split('{');
        let mut name = parts.next().filter(|text| !text.contains('}'))?.to_owned();
        for part in parts {
            let (variable, text) = part.split_once('}').filter(|(_, text)| !text.contains('}'))?;
            name.extend(match variable {
                "db" => [database, "", ""],
                "sep" => [&self.separator, "", ""],
                "coll" => [collection, "", ""],
                "sep_coll" => [separator, collection, ""],
                "coll_sep" => [collection, separator, ""],
                "sep_coll_sep" => [separator, collection, separator],
                _ => return None,
            });
            name.push_str(text);
        }
        Some(name)
    }
}

fn joined(parts: &[&str], separator: &str) -> String {
    parts.iter().copied().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(separator)
}
