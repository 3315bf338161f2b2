//! `ottla topics`: create, list, describe, alter and delete topics, as `kafka-topics` does.

mod arguments;
mod change;
mod describe;
mod select;

pub(crate) use arguments::Arguments;

use crate::failure::Failure;
use crate::output::{self, json};
use serde_json::json;

/// Does what the one action option says. Kafka's tool prints every failure on standard output, where scripts look for it.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    if arguments.alter && !arguments.config.is_empty() {
        return Err(Failure::new(settings_refused(arguments)));
    }
    act(arguments).map_err(|failure| {
        output::problem(format_args!("Error while executing topic command : {failure}"));
        // Kafka's tool also logs the reason to standard error. Whoever reads both in one place sees it once.
        if output::is_one_stream() || json::is_wanted() {
            Failure::silent()
        } else {
            Failure::new(format!("ERROR {failure}"))
        }
    })
}

/// Settings are altered by another tool. The first line is that of Kafka's tool, the second the command to type.
fn settings_refused(arguments: &Arguments) -> String {
    let topic = arguments.topic.as_deref().unwrap_or("TOPIC");
    let grouped = arguments.config.iter().map(|setting| match setting.split_once('=') {
        Some((name, value)) if value.contains(',') => format!("{name}=[{value}]"),
        Some(_) | None => setting.clone(),
    });
    let settings = grouped.collect::<Vec<_>>().join(",");
    format!(
        "Option combination \"[[bootstrap-server], [config]]\" can't be used with option \"[alter]\" (To alter topic \
         configurations, the kafka-configs tool can be used.)\nottla configs{} --alter --topic \
         {topic} --add-config {settings}",
        arguments.bootstrap.as_typed()
    )
}

fn act(arguments: &Arguments) -> Result<(), Failure> {
    let admin = arguments.bootstrap.admin()?;
    if arguments.create {
        return change::create(&admin, arguments);
    }
    let topics = select::topics(&admin, arguments)?;
    if arguments.list {
        for topic in topics {
            json::item(|| json!({ "topic": topic.name, "internal": topic.is_internal }));
            output::line(topic.name);
        }
        Ok(())
    } else if arguments.describe {
        describe::describe(&admin, arguments, &topics)
    } else if arguments.alter {
        change::alter(&admin, arguments, &topics)
    } else {
        change::delete(&admin, &topics)
    }
}

#[cfg(test)]
mod tests {
    use super::{Arguments, settings_refused};
    use clap::Parser;

    #[derive(Parser)]
    struct Typed {
        #[command(flatten)]
        arguments: Arguments,
    }

    #[test]
    fn altering_settings_is_refused_with_the_command_that_does_it() {
        let typed = "topics --bootstrap-server localhost:9092 --alter --topic a --config retention.ms=5 --config cleanup.policy=compact,delete";
        let text = settings_refused(&Typed::parse_from(typed.split(' ')).arguments);
        assert_eq!(
            text.lines().last(),
            Some(
                "ottla configs --bootstrap-server localhost:9092 --alter --topic a --add-config \
                 retention.ms=5,cleanup.policy=[compact,delete]"
            )
        );
    }
}
