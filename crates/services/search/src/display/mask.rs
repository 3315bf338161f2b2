//! The fields that `ottla.console.mask` hides.

use super::record::MASKED;
use crate::error::InputError;
use crate::value::Tree;
use ottla_client::data::Part;
use ottla_java::re2::TextPattern;

/// All rules of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Masks(Vec<(TextPattern, Hidden)>);

/// What is hidden in one topic.
#[derive(Clone, Debug, Default)]
pub struct Mask(Vec<Hidden>);

#[derive(Clone, Debug, PartialEq)]
enum Hidden {
    /// The field at a path, in which `*` is any name. The empty path is the whole key or value.
    Field(Part, Vec<String>),
    /// The headers with this name, or all.
    Header(Option<String>),
}

impl Masks {
    /// Reads rules of the form `TOPICS:FIELD`, such as `payments.*:value.card.number`.
    pub fn parse(rules: &[String]) -> Result<Masks, InputError> {
        let read = |rule: &String| rule_of(rule).map_err(|why| InputError::Mask { rule: rule.clone(), why });
        rules.iter().map(read).collect::<Result<_, _>>().map(Masks)
    }

    /// Returns what is hidden in a topic.
    pub fn of(&self, topic: &str) -> Mask {
        Mask(self.0.iter().filter(|(topics, _)| topics.is_match(topic)).map(|(_, hidden)| hidden.clone()).collect())
    }
}

fn rule_of(rule: &str) -> Result<(TextPattern, Hidden), String> {
    let (topics, field) = rule.split_once(':').ok_or("write TOPICS:FIELD, such as payments.*:value.card.number")?;
    let (topics, field) = (topics.trim(), field.trim());
    // A properties file keeps quotes and comments in the value, and the rule would then match nothing.
    if ["\"", "'", ";", " #", "\t#"].iter().any(|mark| rule.contains(mark))
        || [":key", ":value", ":headers"].iter().any(|root| field.contains(root))
    {
        return Err("write rules without quotes or comments, and with commas between them".to_owned());
    }
    // `payments*` is a valid regular expression, but it would leave `payments-eu` unmasked.
    if topics.is_empty() || topics.match_indices('*').any(|(at, _)| !topics[..at].ends_with(['.', ')', ']'])) {
        return Err("the topics are a regular expression, so write .* for any text".to_owned());
    }
    let topics = TextPattern::whole(topics).map_err(|error| format!("the topics are wrong: {error}"))?;
    let (root, rest) = field.split_once('.').map_or((field, None), |(root, rest)| (root, Some(rest)));
    let path: Vec<String> = rest.into_iter().flat_map(|rest| rest.split('.')).map(str::to_owned).collect();
    if path.iter().any(|step| step.is_empty() || step.contains('[') || step.contains('*') && step != "*") {
        return Err("each step of a field is a name or *; lists need no step".to_owned());
    }
    let hidden = match root {
        "key" => Hidden::Field(Part::Key, path),
        "value" => Hidden::Field(Part::Value, path),
        "headers" => Hidden::Header(rest.filter(|name| *name != "*").map(str::to_owned)),
        _ => return Err("the field begins with key, value or headers".to_owned()),
    };
    Ok((topics, hidden))
}

impl Mask {
    /// Returns true if nothing is hidden.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true if the key or the value is hidden, as a whole or in part.
    pub fn touches(&self, part: Part) -> bool {
        self.0.iter().any(|hidden| matches!(hidden, Hidden::Field(own, _) if *own == part))
    }

    /// Returns the paths of the hidden fields of the key or the value. A step is a name in any case, or `*`.
    pub fn paths(&self, part: Part) -> impl Iterator<Item = &[String]> {
        self.0.iter().filter_map(move |hidden| match hidden {
            Hidden::Field(own, path) if *own == part => Some(path.as_slice()),
            Hidden::Field(..) | Hidden::Header(_) => None,
        })
    }

    /// Returns true if the value of the header is hidden.
    pub fn hides_header(&self, name: &[u8]) -> bool {
        let hides = |own: &Option<String>| own.as_ref().is_none_or(|own| own.as_bytes().eq_ignore_ascii_case(name));
        self.0.iter().any(|hidden| matches!(hidden, Hidden::Header(own) if hides(own)))
    }

    /// Returns true if `other` has every rule of this mask, so that a copy of a record shows no more there.
    pub fn is_kept_by(&self, other: &Mask) -> bool {
        self.0.iter().all(|hidden| other.0.contains(hidden))
    }

    /// Replaces the hidden fields of a key or value.
    pub(super) fn apply(&self, part: Part, tree: &mut Tree) {
        for hidden in &self.0 {
            match hidden {
                Hidden::Field(own, path) if *own == part => hide(tree, path),
                Hidden::Field(..) | Hidden::Header(_) => {}
            }
        }
    }
}

/// The decoders limit the depth of a tree, and so that of this recursion.
fn hide(tree: &mut Tree, path: &[String]) {
    let Some((step, rest)) = path.split_first() else { return *tree = MASKED.into() };
    match tree {
        Tree::Object(members) => {
            for (name, member) in members {
                // A flattened record has the name `card.number` for the two steps.
                let steps = name.split('.').count().min(path.len());
                if name.split('.').zip(path).all(|(own, step)| step == "*" || step.eq_ignore_ascii_case(own)) {
                    hide(member, &path[steps..]);
                }
                if step == "*" && steps > 1 {
                    hide(member, rest);
                }
            }
        }
        Tree::List(items) => {
            for item in items {
                hide(item, path);
                if step == "*" {
                    hide(item, rest);
                }
            }
        }
        Tree::Logical(logical) => {
            let mut stored = logical.stored.clone();
            hide(&mut stored, path);
            if stored != logical.stored {
                *tree = stored;
            }
        }
        // A string may hold JSON that has the field.
        Tree::Text(text) if text.contains('{') => *tree = MASKED.into(),
        Tree::Null | Tree::Bool(_) | Tree::Number(_) | Tree::Text(_) => {}
    }
}
