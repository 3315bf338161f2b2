//! Sources that read all topics whose names match.

use super::physical::Topic;
use ottla_java::pattern::Pattern;
use std::sync::OnceLock;

/// The names that a source reads, and the topics that have them.
#[derive(Debug)]
pub(crate) struct TopicPattern {
    /// The pattern as the user has written it.
    pub(crate) text: Topic,
    regex: Pattern,
    found: Found,
}

/// Topics that were found, and after them those that were found later. The list only grows, so that tasks can go on with the topics
/// that they have begun with. It has an entry for each time at which topics have come or gone.
#[derive(Default, Debug)]
struct Found {
    topics: Vec<Topic>,
    later: OnceLock<Box<Found>>,
}

impl PartialEq for TopicPattern {
    fn eq(&self, other: &TopicPattern) -> bool {
        self.text == other.text
    }
}

impl Eq for TopicPattern {}

impl TopicPattern {
    /// Reads one of Java's regular expressions, which has to match whole names.
    pub(super) fn new(text: &str) -> Result<TopicPattern, String> {
        let regex = Pattern::with_named_classes(text).map_err(|error| error.to_string())?;
        let text = Topic { name: text.to_owned(), internal: false };
        Ok(TopicPattern { text, regex, found: Found::default() })
    }

    pub(crate) fn matches(&self, topic: &str) -> bool {
        self.regex.matches(topic).inspect_err(|error| tracing::error!(topic, %error, "the topic is not read"))
            == Ok(true)
    }

    fn newest(&self) -> &Found {
        let mut found = &self.found;
        while let Some(later) = found.later.get() {
            found = later;
        }
        found
    }

    /// Returns the topics that were found last.
    pub(crate) fn topics(&self) -> &[Topic] {
        &self.newest().topics
    }

    /// Takes in which topics exist.
    pub(super) fn find<'a>(&self, names: impl Iterator<Item = &'a str>) {
        let topic = |name: &str| Topic { name: name.to_owned(), internal: false };
        let topics: Vec<Topic> = names.filter(|name| self.matches(name)).map(topic).collect();
        let newest = self.newest();
        if newest.topics != topics {
            // If another thread was faster, it has seen the same cluster.
            newest.later.get_or_init(|| Box::new(Found { topics, later: OnceLock::new() }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::TopicPattern;

    #[test]
    fn a_pattern_matches_whole_names_and_has_the_topics_that_were_found_last() {
        let pattern = TopicPattern::new(r"(?!my).*orders-\p{Digit}|\Qreturns\E").unwrap();
        let names = |pattern: &TopicPattern| -> Vec<String> {
            pattern.topics().iter().map(|topic| topic.name.clone()).collect()
        };
        pattern.find(["my-orders-1", "orders-1", "returns", "returns-2"].into_iter());
        assert_eq!(names(&pattern), ["orders-1", "returns"]);
        pattern.find(["orders-1", "orders-2"].into_iter());
        assert_eq!(names(&pattern), ["orders-1", "orders-2"]);
        assert!(TopicPattern::new("orders-(").is_err());
    }
}
