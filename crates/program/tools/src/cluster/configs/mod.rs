//! `ottla configs`: describes and alters settings, as `kafka-configs` does.

mod arguments;
mod changes;
mod entity;
mod quotas;
mod resources;
mod scram;

pub(crate) use arguments::Arguments;

use crate::connection::Trouble;
use crate::failure::Failure;
use crate::output;
use changes::Changes;
use entity::Entity;
use ottla_client::RequestError;
use resources::Resource;

/// Why the tool ends with 1.
enum Ended {
    /// The arguments make no sense: the text alone is printed.
    Usage(Failure),
    /// The cluster refused: Kafka's tool prints the command line and the exception.
    Refused(Trouble),
}

impl From<Failure> for Ended {
    fn from(failure: Failure) -> Ended {
        Ended::Usage(failure)
    }
}

impl From<RequestError> for Ended {
    fn from(error: RequestError) -> Ended {
        Ended::Refused(error.into())
    }
}

impl From<Trouble> for Ended {
    fn from(trouble: Trouble) -> Ended {
        Ended::Refused(trouble)
    }
}

/// Describes or alters the settings of the entities that the arguments name.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    act(arguments).map_err(|ended| match ended {
        Ended::Usage(failure) => failure,
        Ended::Refused(trouble) => {
            let typed: Vec<String> = std::env::args().skip(1).skip_while(|first| first == "configs").collect();
            let typed = typed.join(" ");
            Failure::new(format!("Error while executing config command with args '{typed}'\n{trouble}"))
        }
    })
}

fn act(arguments: &Arguments) -> Result<(), Ended> {
    let entities = arguments.entities()?;
    let changes = Changes::read(arguments)?;
    let admin = arguments.connection.open()?;
    let first = &entities[0];
    match Resource::of(first) {
        Some(resource) if arguments.describe => return resources::describe(&admin, &resource, arguments.all),
        Some(resource) => resources::alter(&admin, &resource, &changes)?,
        None if arguments.describe => {
            quotas::describe(&admin, &entities)?;
            return scram::describe(&admin, &entities);
        }
        None if scram::is_meant(&entities, &changes)? => scram::alter(&admin, first, &changes)?,
        None => quotas::alter(&admin, &entities, &changes)?,
    }
    print_updated(first);
    Ok(())
}

fn print_updated(entity: &Entity) {
    match entity.name.as_deref().filter(|name| !name.is_empty()) {
        Some(name) => output::line(format_args!("Completed updating config for {} {name}.", entity.kind.singular())),
        None => {
            output::line(format_args!("Completed updating default config for {} in the cluster.", entity.kind.name()));
        }
    }
}
