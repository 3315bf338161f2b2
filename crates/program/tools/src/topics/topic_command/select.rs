//! Which topics an action is about: by name, regular expression or id, and the filters.

use super::Arguments;
use crate::failure::{Failure, While};
use crate::output;
use ottla_client::admin::{TopicDescription, Topics};
use ottla_client::{Admin, Wait};
use ottla_java::pattern::Pattern;
use ottla_wire::Uuid;

/// The topics that the arguments name, sorted; an error if they name one that does not exist, unless --if-exists.
pub(super) fn topics(admin: &Admin, arguments: &Arguments) -> Result<Vec<TopicDescription>, Failure> {
    if arguments.topic.is_none() && arguments.topic_id.is_none() && (arguments.delete || arguments.alter) {
        return Err(Failure::new("--topic says which topics"));
    }
    let chosen = Chosen::new(arguments)?;
    let mut found = Vec::new();
    for topic in admin.list(Topics::all()).wait()? {
        if chosen.has(&topic)? {
            found.push(topic);
        }
    }
    if let Some(text) = &arguments.topic
        && (arguments.delete || arguments.alter)
        && chosen.id.is_none()
    {
        for spared in found.extract_if(.., |topic| is_lookalike(text, &topic.name)) {
            output::note(format_args!(
                "Topic {} is left alone, because {text} is read as a name. Write '({text})' for the regular expression.",
                spared.name
            ));
        }
    }
    let named =
        arguments.topic_id.as_ref().map(|id| ("TopicId", id)).or(arguments.topic.as_ref().map(|name| ("Topic", name)));
    match named {
        Some((what, name)) if found.is_empty() && !arguments.if_exists && !arguments.list => {
            Err(Failure::new(format!("{what} '{name}' does not exist as expected")))
        }
        Some(_) | None => Ok(found),
    }
}

/// Returns whether `text` is a list of plain names without this topic, which it matches only because a dot matches everything.
fn is_lookalike(text: &str, topic: &str) -> bool {
    let text = text.trim_matches(['"', '\'']);
    let is_plain = text.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-,".contains(letter));
    is_plain && text.split(',').all(|name| name != topic)
}

/// What the arguments choose.
struct Chosen {
    id: Option<Uuid>,
    name: Option<Pattern>,
    without_internal: bool,
}

impl Chosen {
    fn new(arguments: &Arguments) -> Result<Chosen, Failure> {
        let id = match &arguments.topic_id {
            Some(text) => Some(Uuid::parse(text).ok_or_else(|| Failure::new(format!("{text:?} is no topic id")))?),
            None => None,
        };
        let name = match &arguments.topic {
            // Kafka's tool reads a comma as "or".
            Some(text) => {
                let pattern = text.trim_matches(['"', '\'']).replace(',', "|");
                Some(Pattern::new(&pattern).during(|| format!("read {text:?} as a regular expression"))?)
            }
            None => None,
        };
        Ok(Chosen { id, name, without_internal: arguments.exclude_internal })
    }

    fn has(&self, topic: &TopicDescription) -> Result<bool, Failure> {
        if self.without_internal && topic.is_internal {
            return Ok(false);
        }
        match (&self.id, &self.name) {
            (Some(id), _) => Ok(topic.id == *id),
            (None, Some(name)) => name.matches(&topic.name).during(|| format!("match the topic {}", topic.name)),
            (None, None) => Ok(true),
        }
    }
}
