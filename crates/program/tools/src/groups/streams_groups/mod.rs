//! `ottla streams-groups`: lists, describes and deletes streams groups and moves their offsets, as `kafka-streams-groups` does.

mod arguments;
mod change;
mod describe;

pub(crate) use arguments::Arguments;

use super::ended::Ended;
use super::listing;
use crate::failure::Failure;

const KIND: &str = "Streams";
const STATES: [&str; 6] = ["Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"];

/// Does what the one action option says. Unlike the tool for consumer groups, Kafka's ends with 1 if a request fails.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.check().and_then(|()| act(arguments)).map_err(|ended| match ended {
        Ended::Usage(text) => Failure::new(text),
        Ended::Failed(text) => Failure::new(format!("Executing streams group command failed due to {text}")),
    })?;
    super::ended::check_change(&arguments.options)
}

fn act(arguments: &Arguments) -> Result<(), Ended> {
    let admin = arguments.options.admin()?;
    if arguments.options.list {
        return listing::print(&admin, &arguments.options, KIND, &STATES);
    }
    let groups = listing::chosen(&admin, &arguments.options, KIND)?;
    if arguments.options.describe {
        describe::print(&admin, arguments, &groups)
    } else if arguments.options.delete {
        change::delete(&admin, arguments, &groups)
    } else if arguments.options.reset_offsets {
        change::reset(&admin, arguments, &groups)
    } else {
        groups.iter().try_for_each(|group| change::delete_offsets(&admin, arguments, group))
    }
}
