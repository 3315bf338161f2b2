//! The servers that run in a broker's process, and their part of its settings.

use super::{console, registry, rest};
use crate::failure::Failure;
use ottla_metadata::settings::BrokerConfig;
use std::collections::BTreeMap;

type Settings = BTreeMap<String, String>;

/// The servers that the settings ask for.
pub(super) struct Beside {
    pub(super) registry: Option<registry::Embedded>,
    pub(super) console: Option<console::Embedded>,
    pub(super) rest: Option<rest::Embedded>,
}

/// Checks the settings of a broker and of the servers beside it. The console and the proxy run unless they are turned off.
pub(super) fn split(mut settings: Settings) -> Result<(BrokerConfig, Beside), Failure> {
    // The proxy reads some settings of the console, and both read those of the registry.
    let rest = rest::take(&mut settings)?;
    let console = console::take(&mut settings)?;
    let (config, registry) = registry::split(settings)?;
    Ok((config, Beside { registry, console, rest }))
}

/// Turns off the servers that a file does not name, so that an upgrade opens no new port.
pub(super) fn close_unnamed_ports(settings: &mut Settings) {
    for listeners in [console::LISTENERS, rest::EMBEDDED_LISTENERS] {
        settings.entry(listeners.to_owned()).or_default();
    }
}

#[cfg(test)]
mod tests {
    use super::{Settings, close_unnamed_ports, console, rest};

    #[test]
    fn quick_start_has_both_servers_and_a_file_only_those_that_it_names() {
        let servers = |mut settings: Settings| {
            let taken = [rest::take(&mut settings).unwrap().is_some(), console::take(&mut settings).unwrap().is_some()];
            assert!(settings.is_empty(), "{settings:?}");
            taken
        };
        for (text, quickly, from_file) in [
            ("", [true, true], [false, false]),
            ("ottla.rest.listeners=", [false, true], [false, false]),
            ("ottla.console.listeners=", [true, false], [false, false]),
            ("ottla.rest.listeners=http://localhost:1", [true, true], [true, false]),
            ("ottla.console.listeners=http://localhost:1", [true, true], [false, true]),
        ] {
            let mut settings = ottla_host::properties::parse(text).unwrap();
            assert_eq!(servers(settings.clone()), quickly, "{text}");
            close_unnamed_ports(&mut settings);
            assert_eq!(servers(settings), from_file, "{text}");
        }
    }
}
