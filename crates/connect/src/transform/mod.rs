//! Transforms change single records between a connector and its converters (KIP-66). Predicates select them (KIP-585).

mod cast;
mod extract_field;
mod fields;
mod flatten;
mod headers;
mod hoist_field;
mod insert_field;
mod logical_router;
mod mask_field;
mod new_record_state;
mod outbox;
mod predicates;
mod replace_field;
mod routers;
mod schema_metadata;
mod table;
mod timestamp_converter;
mod timezone;
mod value_to_key;

pub(crate) use predicates::{PREDICATES, Predicate};
pub(crate) use table::TRANSFORMS;

use crate::data::BadRecord;
use crate::{Data, Kind, OldName, Properties, Record, Setting, Settings, settings};
use ottla_connector::class::{self, Class, Invalid, below};
use ottla_host::CollectTree;

/// Whether a record goes on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fate {
    Keep,
    Drop,
}

/// A configured transform. After an error, the record may be half changed.
pub(crate) type Transform = Box<dyn FnMut(&mut Record) -> Result<Fate, BadRecord> + Send>;

/// Selects the key or the value, for Java's classes `…$Key` and `…$Value`.
type Side = fn(&mut Record) -> &mut Data;

/// The settings of a transform, from which it is built.
trait Build: Settings {
    /// Each also needs an internal row, so that it does not count as a misspelling.
    const OLD_NAMES: &'static [OldName] = &[];

    fn build(self, side: Side) -> Result<Transform, Invalid>;
}

/// Returns a transform that keeps each record.
fn editing(mut edit: impl FnMut(&mut Record) -> Result<(), BadRecord> + Send + 'static) -> Transform {
    Box::new(move |record| edit(record).map(|()| Fate::Keep))
}

/// Returns a transform that replaces the key or the value.
fn replacing(side: Side, change: impl Fn(Data) -> Result<Data, BadRecord> + Send + 'static) -> Transform {
    editing(move |record| change(std::mem::take(side(record))).map(|data| *side(record) = data))
}

settings! { pub(crate) struct Condition {
    predicate: Option<String> = Setting::new("predicate", Kind::String, "").null()
        .doc("Alias of the predicate that selects the records for this transform."),
    is_negated: bool = Setting::new("negate", Kind::Boolean, "false").doc("Whether the other records are selected."),
} }

/// The transforms of a connector, in order.
#[derive(Default)]
pub(crate) struct Chain(Vec<Step>);

struct Step {
    class: &'static str,
    transform: Transform,
    predicate: Option<Predicate>,
    is_negated: bool,
}

/// A transform in the config, whichever side runs it.
pub(crate) struct Link {
    /// Begins the names of its settings.
    pub(crate) prefix: String,
    /// The prefix of its predicate.
    pub(crate) predicate: Option<String>,
    pub(crate) is_negated: bool,
}

impl Chain {
    pub(crate) fn new(config: &Properties) -> Result<Chain, Invalid> {
        links(config)?.iter().map(|link| Step::new(link, config)).collect::<Result<_, _>>().map(Chain)
    }

    /// An error comes with the class that has raised it.
    pub(crate) fn apply(&mut self, record: &mut Record) -> Result<Fate, (&'static str, BadRecord)> {
        for step in &mut self.0 {
            if step.apply(record).map_err(|bad| (step.class, bad))? == Fate::Drop {
                return Ok(Fate::Drop);
            }
        }
        Ok(Fate::Keep)
    }
}

impl Link {
    fn new(alias: &str, predicates: &[String], config: &Properties) -> Result<Link, Invalid> {
        const CONDITION: Class<Condition> =
            Class { name: "", rows: Condition::ROWS, make: |given| Ok(Condition::read(given)?) };
        let prefix = format!("transforms.{alias}.");
        let Condition { predicate, is_negated } = CONDITION.configure(&prefix, &below(config, &prefix))?;
        let predicate = match predicate {
            Some(name) if predicates.contains(&name) => Some(format!("predicates.{name}.")),
            Some(name) => {
                return Err(Invalid::value("predicate", name, "Add this alias to 'predicates'").under(&prefix));
            }
            None if is_negated => {
                let lack = format!("there is no config '{prefix}predicate' defining a predicate to be negated");
                return Err(
                    Invalid::new("type", format!("Config '{prefix}negate' was provided but {lack}.")).under(&prefix)
                );
            }
            None => None,
        };
        Ok(Link { prefix, predicate, is_negated })
    }
}

impl Step {
    fn new(link: &Link, config: &Properties) -> Result<Step, Invalid> {
        let (class, transform) = configure(TRANSFORMS, &link.prefix, config)?;
        let predicate = link.predicate.as_ref().map(|prefix| configure(PREDICATES, prefix, config)).transpose()?;
        Ok(Step { class, transform, predicate: predicate.map(|(_, predicate)| predicate), is_negated: link.is_negated })
    }

    fn apply(&mut self, record: &mut Record) -> Result<Fate, BadRecord> {
        let holds = self.predicate.as_mut().map(|predicate| predicate(record)).transpose()?;
        if holds == Some(self.is_negated) { Ok(Fate::Keep) } else { (self.transform)(record) }
    }
}

/// Returns the transforms of a config in their order.
pub(crate) fn links(config: &Properties) -> Result<Vec<Link>, Invalid> {
    let transforms = aliases("transforms", config)?;
    let predicates = aliases("predicates", config)?;
    transforms.iter().map(|alias| Link::new(alias, &predicates, config)).collect()
}

/// Makes the built-in transform or predicate whose settings begin with `prefix`, and returns it with its class.
pub(crate) fn configure<T>(
    classes: &[Class<T>],
    prefix: &str,
    config: &Properties,
) -> Result<(&'static str, T), Invalid> {
    let class = class::find(classes.iter(), &format!("{prefix}type"), config)?;
    Ok((class.name, class.configure(prefix, &below(config, prefix))?))
}

/// Returns the aliases of `transforms` or `predicates`.
pub(crate) fn aliases(list: &'static str, config: &Properties) -> Result<Vec<String>, Invalid> {
    let aliases: Vec<String> = Setting::new(list, Kind::List, "").field(config)?;
    if aliases.iter().collect_tree::<std::collections::BTreeSet<_>>().len() < aliases.len() {
        return Err(Invalid::value(list, format!("[{}]", aliases.join(", ")), "Duplicate alias provided."));
    }
    Ok(aliases)
}

#[cfg(test)]
mod tests;
