//! `ottla client-metrics`: which metrics clients push, as `kafka-client-metrics` lists and changes them (KIP-714).

use crate::connection::{Bootstrap, Trouble};
use crate::failure::{Failure, While};
use crate::output::{self, json};
use ottla_client::admin::{ConfigKind, ConfigResources, Configs};
use ottla_client::{Admin, Wait, pipelined};
use ottla_host::real::Runtime;
use ottla_metadata::random_uuid;
use serde_json::{Value, json};

/// List, describe, alter and delete subscriptions to the metrics of clients.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Alter a subscription, or make it.
    #[arg(long)]
    alter: bool,
    /// Delete a subscription.
    #[arg(long)]
    delete: bool,
    /// Print the settings of one subscription or of all.
    #[arg(long)]
    describe: bool,
    /// List the subscriptions.
    #[arg(long)]
    list: bool,
    /// The name of the subscription.
    #[arg(long)]
    name: Option<String>,
    /// Make up a name.
    #[arg(long)]
    generate_name: bool,
    /// How often clients push, in milliseconds; empty for the default.
    #[arg(long)]
    interval: Option<String>,
    /// Which clients push, `client_id=a.*,client_source_address=…`.
    #[arg(long = "match")]
    matching: Option<String>,
    /// Prefixes of the names of metrics, `m1,m2`.
    #[arg(long)]
    metrics: Option<String>,
}

/// Does what the one action option says. What the cluster refuses is printed on standard output, as Kafka's tool does it.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    arguments.check()?;
    let properties = arguments.bootstrap.properties()?;
    let connected = arguments.bootstrap.admin_with(&properties).map_err(Trouble::from);
    connected.and_then(|admin| act(&admin, arguments)).map_err(|trouble| {
        output::problem(format_args!("Error while executing client metrics command : {}", trouble.text()));
        Failure::silent()
    })
}

impl Arguments {
    fn check(&self) -> Result<(), Failure> {
        let actions =
            [("alter", self.alter), ("delete", self.delete), ("describe", self.describe), ("list", self.list)];
        let mut chosen = actions.iter().filter(|(_, given)| *given);
        let (Some((action, _)), None) = (chosen.next(), chosen.next()) else {
            return Err(Failure::new(
                "Command must include exactly one action: --alter, --delete, --describe or --list.",
            ));
        };
        let others = [
            ("name", self.name.is_some() && self.list),
            ("generate-name", self.generate_name),
            ("interval", self.interval.is_some()),
            ("match", self.matching.is_some()),
            ("metrics", self.metrics.is_some()),
        ];
        if let Some((other, _)) = others.iter().find(|(_, given)| *given && !self.alter) {
            return Err(Failure::new(format!("Option \"[{action}]\" can't be used with option \"[{other}]\"")));
        }
        if self.alter && self.name.is_some() == self.generate_name {
            return Err(Failure::new("One of --name or --generate-name must be specified with --alter."));
        }
        if self.interval.as_ref().is_some_and(|text| !text.is_empty() && text.parse::<i32>().is_err()) {
            return Err(Failure::new("Invalid interval value. Enter an integer, or leave empty to reset."));
        }
        if self.delete && self.name.is_none() {
            return Err(Failure::new("A client metrics resource name must be specified with --delete."));
        }
        Ok(())
    }
}

fn act(admin: &Admin, arguments: &Arguments) -> Result<(), Trouble> {
    if arguments.list {
        let names = subscriptions(admin)?;
        names.iter().for_each(|name| json::item(|| json!({ "name": name })));
        output::line(names.join("\n"));
        return Ok(());
    }
    if arguments.describe {
        return describe(admin, arguments.name.as_deref());
    }
    let name = match &arguments.name {
        Some(name) => name.clone(),
        None => random_uuid(&*Runtime::start(1).during(|| "start a thread".to_owned())?.host().chance).to_string(),
    };
    let mut changes = subscription(&name);
    if arguments.delete {
        for setting in admin.describe(subscription(&name)).wait()? {
            changes = changes.unset(&setting.name);
        }
        admin.alter(changes).wait()?;
        output::line(format_args!("Deleted client metrics config for {name}."));
        return Ok(());
    }
    let given = [("interval.ms", &arguments.interval), ("match", &arguments.matching), ("metrics", &arguments.metrics)];
    for (setting, value) in given {
        changes = match value.as_deref() {
            None => changes,
            // An empty value takes the setting back.
            Some("") => changes.unset(setting),
            Some(value) => changes.set(setting, value),
        };
    }
    admin.alter(changes).wait()?;
    output::line(format_args!("Altered client metrics config for {name}."));
    Ok(())
}

fn subscription(name: &str) -> Configs {
    Configs::of(ConfigKind::ClientMetrics, name)
}

fn subscriptions(admin: &Admin) -> Result<Vec<String>, Trouble> {
    Ok(admin.list(ConfigResources::of(ConfigKind::ClientMetrics)).wait()?)
}

fn describe(admin: &Admin, name: Option<&str>) -> Result<(), Trouble> {
    let mut names = subscriptions(admin)?;
    if let Some(name) = name {
        names.retain(|known| known == name);
        if names.is_empty() {
            output::problem(format_args!(
                "The client metric resource {name} doesn't exist and doesn't have dynamic config."
            ));
        }
    }
    let described = pipelined(names.iter().map(|name| admin.describe(subscription(name)))).wait();
    for (name, settings) in names.into_iter().zip(described) {
        output::line(format_args!("Client metrics configs for {name} are:"));
        let settings = settings?;
        let configs = settings.iter().map(|setting| (&setting.name, setting.value.clone()));
        json::item(|| json!({ "name": name, "configs": configs.collect::<Value>() }));
        for setting in settings {
            output::line(format_args!("  {}={}", setting.name, setting.value.as_deref().unwrap_or("null")));
        }
    }
    Ok(())
}
