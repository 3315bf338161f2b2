//! The changes of settings, without their secrets.

use super::change::{Change, Exchange, Outcomes, listed, outcome};
use super::seal;
use crate::api::session::ListenerKind;
use crate::security::audit::keeps_events;
use ottla_auth::audit::Outcome;
use ottla_host::secrets::{HIDDEN, Secrets};
use ottla_messages::alter_configs::{AlterConfigsRequest, AlterConfigsResponse};
use ottla_messages::incremental_alter_configs::AlterableConfig;
use ottla_messages::incremental_alter_configs::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};
use ottla_metadata::controller::ConfigOperation;
use ottla_metadata::settings::Layers;
use ottla_metadata::{ConfigResource, tier_notes};

pub(super) fn alter_configs(
    exchange: &Exchange<'_>,
    request: &AlterConfigsRequest<'_>,
    response: &AlterConfigsResponse<'_>,
) -> Vec<Change> {
    let results = response.responses.iter();
    let outcomes: Outcomes<_> = results
        .map(|one| ((one.resource_type, &*one.resource_name), outcome(one.error_code, one.error_message.as_deref())))
        .collect();
    let changes = request.resources.iter().map(|resource| {
        let name = &*resource.resource_name;
        let mut values = Values::of(resource.resource_type);
        let all = listed(resource.configs.iter().map(|one| values.show(&one.name, "=", one.value.as_deref())));
        let change =
            values.change(name, format!("replace all by [{all}]"), outcomes.of(&(resource.resource_type, name)));
        let breaks_seal = resource.resource_type == ConfigResource::TOPIC && seal::covers(exchange, name);
        Change { breaks_seal, ..change }.quiet_if(request.validate_only)
    });
    changes.collect()
}

pub(super) fn incremental_alter_configs(
    exchange: &Exchange<'_>,
    request: &IncrementalAlterConfigsRequest<'_>,
    response: &IncrementalAlterConfigsResponse<'_>,
) -> Vec<Change> {
    let is_harmless = |one: &AlterableConfig<'_>| {
        let is_set = ConfigOperation::of_number(one.config_operation) == Some(ConfigOperation::Set);
        keeps_events(&exchange.peer.cx.config, &one.name, one.value.as_deref().filter(|_| is_set).unwrap_or_default())
    };
    let results = response.responses.iter();
    let outcomes: Outcomes<_> = results
        .map(|one| ((one.resource_type, &*one.resource_name), outcome(one.error_code, one.error_message.as_deref())))
        .collect();
    let changes = request.resources.iter().map(|resource| {
        let name = &*resource.resource_name;
        let mut values = Values::of(resource.resource_type);
        let detail = listed(resource.configs.iter().map(|one| values.show_operation(one)));
        let change = values.change(name, detail, outcomes.of(&(resource.resource_type, name)));
        let is_sealed = resource.resource_type == ConfigResource::TOPIC && seal::covers(exchange, name);
        // Brokers renew their notes about the tier every few seconds.
        let is_note = exchange.peer.kind == ListenerKind::Controller
            && resource.configs.iter().all(|one| one.name.starts_with(tier_notes::PREFIX));
        let breaks_seal = is_sealed && !resource.configs.iter().all(is_harmless);
        Change { breaks_seal, ..change }.quiet_if(request.validate_only || is_note)
    });
    changes.collect()
}

/// Shows the values for one resource.
pub(super) struct Values {
    kind: i8,
    has_secret: bool,
}

impl Values {
    pub(super) fn of(kind: i8) -> Values {
        Values { kind, has_secret: false }
    }

    /// Returns `name=value`. A long value is cut, so that it cannot push other settings out of the event.
    pub(super) fn show(&mut self, name: &str, sign: &str, value: Option<&str>) -> String {
        let value = value.unwrap_or_default();
        let given = [(name.to_owned(), value.to_owned())].into();
        let is_sensitive = || Layers { cluster: Some(&given), ..Layers::default() }.describe_foreign(name).sensitive;
        let is_secret = Secrets::of(&given, &[]).has(name) || (self.kind == ConfigResource::BROKER && is_sensitive());
        self.has_secret |= is_secret;
        format!("{name:.200}{sign}{:.200}", if is_secret { HIDDEN } else { value.trim() })
    }

    fn show_operation(&mut self, config: &AlterableConfig<'_>) -> String {
        let sign = match ConfigOperation::of_number(config.config_operation) {
            Some(ConfigOperation::Delete) => return format!("remove {:.200}", config.name),
            Some(ConfigOperation::Append) => "+=",
            Some(ConfigOperation::Subtract) => "-=",
            Some(ConfigOperation::Set) | None => "=",
        };
        self.show(&config.name, sign, config.value.as_deref())
    }

    /// Keeps only the error's name if there is a secret, because the message may repeat a part of a value.
    pub(super) fn conceal(&self, mut outcome: Outcome) -> Outcome {
        if let Outcome::Partly(text) | Outcome::Failed(text) | Outcome::Unknown(text) = &mut outcome
            && self.has_secret
        {
            text.truncate(text.find(':').unwrap_or(text.len()));
        }
        outcome
    }

    fn change(&self, name: &str, detail: String, outcome: Outcome) -> Change {
        let kind = match self.kind {
            ConfigResource::TOPIC => "topic",
            ConfigResource::GROUP => "group",
            ConfigResource::BROKER => "broker",
            ConfigResource::LOGGER => "loggers",
            ConfigResource::CLIENT_METRICS => "client_metrics",
            _ => "unknown",
        };
        Change::new(kind, if name.is_empty() { "<default>" } else { name }, detail, self.conceal(outcome))
    }
}
