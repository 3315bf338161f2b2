//! The servers that run in a broker's process, and their part of its settings.

use super::service::{Embedded, Settings};
use super::{console, registry, rest};
use crate::configuration;
use crate::failure::Failure;
use ottla_metadata::settings::BrokerConfig;

/// The servers that the settings ask for.
pub(super) struct Beside {
    pub(super) registry: Option<Embedded>,
    pub(super) console: Option<Embedded>,
    pub(super) rest: Option<Embedded>,
}

/// Checks the settings of a broker and of the servers beside it. The console and the proxy run unless they are turned off.
pub(super) fn split(mut settings: Settings) -> Result<(BrokerConfig, Beside), Failure> {
    // The registry and the proxy read some settings of the console.
    let registry = registry::take(&mut settings)?;
    let rest = rest::take(&mut settings, registry.as_ref())?;
    let console = console::take(&mut settings, registry.as_ref())?;
    let mut config = configuration::checked(&settings)?;
    let of_registry = registry.as_ref().map_or(Ok(Vec::new()), |it| registry::warnings(it, &config))?;
    config.warnings.extend(of_registry);
    config.warnings.extend(rest.as_ref().map_or(Ok(Vec::new()), rest::warnings)?);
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
    use super::{Settings, close_unnamed_ports, console, registry, rest};

    #[test]
    fn console_finds_the_registry_of_its_broker_and_logs_in_there() {
        let text = "schema.registry.listeners=http://0.0.0.0:8081\nschema.registry.ottla.login.enable=true";
        let mut settings = ottla_host::properties::parse(text).unwrap();
        let registry = registry::take(&mut settings).unwrap().unwrap();
        let console = console::take(&mut settings, Some(&registry)).unwrap().unwrap().settings;
        assert_eq!(console["ottla.console.schema.registry.url"], "http://localhost:8081");
        let login = format!("ottla-node:{}", registry.settings["ottla.login.node.secret"]);
        assert_eq!(console["ottla.console.schema.registry.basic.auth.user.info"], login);
    }

    #[test]
    fn quick_start_has_both_servers_and_a_file_only_those_that_it_names() {
        let servers = |mut settings: Settings| {
            let taken = [
                rest::take(&mut settings, None).unwrap().is_some(),
                console::take(&mut settings, None).unwrap().is_some(),
            ];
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
