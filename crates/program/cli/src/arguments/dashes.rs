//! Long options with one dash, such as `-topic`, which Kafka's tools accept.

use clap::{Arg, Command};
use std::ffi::OsString;

/// Gives a second dash to each argument that names a long option of its tool, in full or abbreviated.
pub(super) fn double(mut command: &Command, arguments: &mut [OsString]) {
    let mut options: Vec<&Arg> = command.get_arguments().collect();
    let mut words = arguments.iter_mut().skip(1).take_while(|word| *word != "--");
    while let Some(word) = words.next() {
        if let Some(tool) = command.find_subcommand(&*word) {
            command = tool;
            options.retain(|option| option.is_global_set());
            options.extend(tool.get_arguments());
        }
        let Some(text) = word.to_str().and_then(|text| text.strip_prefix('-')) else { continue };
        let name = text.split_once('=').map_or(text, |(name, _)| name);
        let option = find(&options, name.trim_start_matches('-'));
        if name == text && option.is_some_and(Arg::is_allow_hyphen_values_set) {
            words.next();
        }
        let is_long = name.len() > 1 && (option.is_some() || ["help", "version"].contains(&name));
        if is_long && !name.starts_with('-') {
            *word = format!("--{text}").into();
        }
    }
}

/// Returns the option with this letter or name, or else one whose name begins so.
pub(super) fn find<'c>(options: &[&'c Arg], name: &str) -> Option<&'c Arg> {
    let longs = |option: &'c Arg| option.get_long().into_iter().chain(option.get_all_aliases().unwrap_or_default());
    let is_short = |option: &Arg| option.get_short().is_some_and(|short| name.chars().eq([short]));
    let exact = options.iter().find(|option| is_short(option) || longs(option).any(|long| long == name));
    exact
        .or_else(|| options.iter().find(|option| name.len() > 1 && longs(option).any(|long| long.starts_with(name))))
        .copied()
}

#[cfg(test)]
mod tests {
    use crate::arguments::Arguments;
    use clap::CommandFactory;
    use std::ffi::OsString;

    #[test]
    fn b_names_the_cluster_in_every_command() {
        let program = Arguments::command();
        for tool in program.get_subcommands().flat_map(|tool| tool.get_subcommands().chain([tool])) {
            let mut options = tool.get_arguments().filter(|option| option.get_long() == Some("bootstrap-server"));
            assert!(options.all(|option| option.get_short() == Some('b')), "{tool}");
        }
    }

    #[test]
    fn long_options_get_a_second_dash_and_values_keep_theirs() {
        // `~` marks the dashes that are added.
        for line in [
            "ottla topics ~-create ~-topic a ~-part=3 --bootstrap-server a:1",
            "ottla get-offsets ~-time -1 ~-broker-list a:1 -nonsense",
            "ottla metadata-quorum -ba:1 remove-controller -i 1 -d -dry ~-dry-run ~-command-config a",
            "ottla server ~-daemon -- -daemon",
        ] {
            let mut words: Vec<OsString> = line.replace('~', "").split(' ').map(OsString::from).collect();
            super::double(&Arguments::command(), &mut words);
            assert_eq!(words.join(" ".as_ref()), *line.replace('~', "-"));
        }
    }
}
