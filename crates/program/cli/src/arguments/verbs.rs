//! Actions as words, such as `topics list` and `topics describe orders`, for the tools whose actions are options in Kafka.

use clap::{Arg, Command};
use std::ffi::OsString;

const VERBS: [&str; 5] = ["list", "describe", "create", "alter", "delete"];
/// The option that a word behind the action stands for.
const OBJECTS: [(&str, &str); 4] =
    [("topics", "--topic"), ("consumer-groups", "--group"), ("share-groups", "--group"), ("streams-groups", "--group")];

/// Turns such words into options. A tool that has subcommands or takes words of its own keeps its arguments.
pub(super) fn into_options(program: &Command, words: &mut [OsString]) {
    let takes_only_options = |tool: &&Command| !tool.has_subcommands() && tool.get_positionals().next().is_none();
    let Some(tool) = words.get(1).and_then(|name| program.find_subcommand(name)).filter(takes_only_options) else {
        return;
    };
    let free = free_words(tool, words);
    let is_action = |verb: &&str| tool.get_arguments().any(|it| it.get_long() == Some(verb) && !takes_value(it));
    let Some(verb) =
        VERBS.into_iter().filter(is_action).find(|verb| free.first().is_some_and(|at| words[*at] == *verb))
    else {
        return;
    };
    words[free[0]] = format!("--{verb}").into();
    if let Some((at, (_, option))) = free.get(1).zip(OBJECTS.iter().find(|(name, _)| *name == tool.get_name())) {
        words[*at] = [option.as_ref(), words[*at].as_os_str()].join("=".as_ref());
    }
}

/// Returns the positions of the words that are neither an option nor its value.
fn free_words(tool: &Command, words: &[OsString]) -> Vec<usize> {
    let options: Vec<&Arg> = tool.get_arguments().collect();
    let is_option = |at: usize| words[at].as_encoded_bytes().starts_with(b"-");
    let wants_value = |at: usize| {
        let name = words[at].to_str().filter(|_| is_option(at)).map(|word| word.trim_start_matches('-'));
        name.and_then(|name| super::dashes::find(&options, name)).is_some_and(takes_value)
    };
    (2..words.len()).filter(|at| !is_option(*at) && !wants_value(at - 1)).collect()
}

fn takes_value(option: &Arg) -> bool {
    option.get_action().takes_values()
}

#[cfg(test)]
mod tests {
    use crate::arguments::Arguments;
    use clap::CommandFactory;
    use std::ffi::OsString;

    #[test]
    fn action_and_its_object_may_be_words() {
        for (typed, meant) in [
            ("topics list", "topics --list"),
            (
                "topics --bootstrap-server a:1 describe list --json",
                "topics --bootstrap-server a:1 --describe --topic=list --json",
            ),
            ("consumer-groups describe billing", "consumer-groups --describe --group=billing"),
            ("topics --describe --topic delete", "topics --describe --topic delete"),
            ("schemas list", "schemas list"),
            ("consume list", "consume list"),
        ] {
            let mut words: Vec<OsString> = format!("ottla {typed}").split(' ').map(OsString::from).collect();
            super::into_options(&Arguments::command(), &mut words);
            assert_eq!(words[1..].join(" ".as_ref()), *meant);
        }
    }
}
