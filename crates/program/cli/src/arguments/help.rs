//! The list of commands in `ottla --help`, grouped by task.

use clap::Command;
use std::fmt::Write as _;

/// Commands for one task. Programs that read the help find each heading by its first word, `Commands`.
struct Group {
    heading: &'static str,
    names: &'static str,
}

const GROUPS: [Group; 11] = [
    Group {
        heading: "Commands to run servers",
        names: "start server container server-stop console schema-registry connect-distributed connect-standalone kafka-rest lake",
    },
    Group {
        heading: "Commands to write and read records",
        names: "produce consume sql console-producer console-consumer console-share-consumer",
    },
    Group {
        heading: "Commands to manage topics",
        names: "topics tables configs get-offsets delete-records transactions",
    },
    Group { heading: "Commands to manage schemas and connectors", names: "schemas connectors" },
    Group {
        heading: "Commands to manage groups",
        names: "groups consumer-groups share-groups streams-groups streams-application-reset",
    },
    Group {
        heading: "Commands to operate a cluster",
        names: "storage cluster metadata-quorum features balance drain safe-to-stop reassign-partitions leader-election",
    },
    Group {
        heading: "Commands to copy a cluster",
        names: "backup restore migrate cluster-mirrors connect-mirror-maker",
    },
    Group { heading: "Commands to secure a cluster", names: "secure acls delegation-tokens" },
    Group {
        heading: "Commands to find a problem",
        names: "health explain why-slow tier take-over log-dirs replica-verification dump-log broker-api-versions client-metrics",
    },
    Group {
        heading: "Commands to measure and test",
        names: "producer-perf-test consumer-perf-test share-consumer-perf-test e2e-latency verifiable-producer \
                verifiable-consumer verifiable-share-consumer",
    },
    Group { heading: "Commands for the shell", names: "profile links completions help" },
];

/// The parser adds the command `help` only when it runs.
const HELP: &str = "Print this message, or the help of a command";

/// Replaces the flat list of commands in the help by the groups.
pub(super) fn grouped(command: Command) -> Command {
    let header = *command.get_styles().get_header();
    let literal = *command.get_styles().get_literal();
    let width = command.get_subcommands().map(|tool| tool.get_name().len()).max().unwrap_or_default();
    let mut list = String::new();
    for Group { heading, names } in GROUPS {
        let _ = writeln!(list, "{header}{heading}:{header:#}");
        for name in names.split(' ') {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.map_or_else(|| HELP.to_owned(), ToString::to_string);
            let _ = writeln!(list, "  {literal}{name:width$}{literal:#}  {about}");
        }
        list.push('\n');
    }
    let options = format!("{header}Options:{header:#}\n{{options}}");
    command.help_template(format!("{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}{options}"))
}

#[cfg(test)]
mod tests {
    use super::{GROUPS, grouped};
    use crate::arguments::Arguments;
    use clap::CommandFactory;

    #[test]
    fn each_command_is_in_exactly_one_group() {
        let mut command = Arguments::command();
        command.build();
        let shown = command.get_subcommands().filter(|tool| !tool.is_hide_set());
        let mut declared: Vec<&str> = shown.map(clap::Command::get_name).collect();
        let mut listed: Vec<&str> = GROUPS.iter().flat_map(|group| group.names.split(' ')).collect();
        declared.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, declared);
    }

    #[test]
    fn help_has_the_groups_and_the_options() {
        let help = grouped(Arguments::command()).render_help().to_string();
        assert!(help.contains("\n\nCommands to manage topics:\n  topics  "), "{help}");
        assert!(help.contains("\n\nOptions:\n") && help.contains("--listen"), "{help}");
    }
}
