//! Requests that create, change and delete connectors.

use crate::catalogue::ConfigInfos;
use crate::herd::{Herd, Outcome, Refusal};
use crate::store::config::{self, Connector, Restart, TargetState};
use crate::store::{Entry, Job};
use crate::{Fault, Properties};
use ottla_host::CollectTree;
use ottla_host::secrets::Secrets;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A name is part of group ids, transactional ids and assignments, whose texts have a limited length.
const NAME_BYTES_MAX: usize = 4096;

/// A config as a request has it. None is JSON's null.
pub(crate) type Draft = BTreeMap<String, Option<String>>;

impl Herd {
    pub(crate) async fn validate(&self, draft: &Draft) -> Outcome<ConfigInfos> {
        let mut infos = self.runner.check(&without_nulls(draft)).await.map_err(|fault| match fault {
            Fault::Stuck(text) => Refusal::Invalid(text),
            Fault::Retry(text) => Refusal::Failed(text),
        })?;
        for (name, _) in draft.iter().filter(|(_, value)| value.is_none()) {
            infos.add_error(name, "Null value can not be supplied as the configuration value.");
        }
        Ok(infos)
    }

    pub(crate) async fn create(
        self: &Arc<Self>,
        name: &str,
        draft: Draft,
        target: Option<TargetState>,
    ) -> Outcome<Connector> {
        let _turn = self.turn(name).await?;
        let entry = self.checked(name, draft).await?;
        if self.connector(name).is_ok() {
            return Err(Refusal::Exists(name.to_owned()));
        }
        // The state comes first, so that a connector that is created as paused never runs.
        let target = target.map(|target| config::target_entry(name, target));
        self.write_configs(target.into_iter().chain([entry]).collect()).await?;
        self.connector(name)
    }

    /// Creates a connector or replaces its config. Also returns whether it is new.
    pub(crate) async fn configure(self: &Arc<Self>, name: &str, draft: Draft) -> Outcome<(Connector, bool)> {
        let _turn = self.turn(name).await?;
        let is_new = self.connector(name).is_err();
        self.write_configs(vec![self.checked(name, draft).await?]).await?;
        Ok((self.connector(name)?, is_new))
    }

    /// Changes single settings. Null removes one (KIP-477).
    pub(crate) async fn patch(self: &Arc<Self>, name: &str, patch: Draft) -> Outcome<Connector> {
        let _turn = self.turn(name).await?;
        let old = Arc::unwrap_or_clone(self.connector(name)?.config);
        let mut draft: Draft = old.into_iter().map(|(name, value)| (name, Some(value))).collect_tree();
        draft.extend(patch);
        draft.retain(|_, value| value.is_some());
        self.write_configs(vec![self.checked(name, draft).await?]).await?;
        self.connector(name)
    }

    pub(crate) async fn delete(self: &Arc<Self>, name: &str) -> Outcome {
        let turn = self.turn(name).await?;
        let connector = self.connector(name)?;
        self.write_configs(config::removal_entries(name)).await?;
        if self.runner.leaves(&connector.config)
            && let Err(refusal) = Box::pin(self.leave(&turn, &connector)).await
        {
            tracing::error!("the deleted connector {name} has left something behind at its server: {refusal}");
        }
        Ok(())
    }

    pub(crate) async fn set_target(self: &Arc<Self>, name: &str, target: TargetState) -> Outcome {
        let _turn = self.turn(name).await?;
        self.connector(name).map_err(|_| Refusal::NotFound(format!("Unknown connector {name}")))?;
        let mut entries = if target == TargetState::Stopped { config::task_entries(name, &[]) } else { Vec::new() };
        entries.push(config::target_entry(name, target));
        self.write_configs(entries).await
    }

    /// Has every worker restart its part of a connector.
    pub(crate) async fn restart_everywhere(self: &Arc<Self>, name: &str, restart: Restart) -> Outcome {
        let _turn = self.turn(name).await?;
        self.connector(name).map_err(|_| Refusal::NotFound(format!("Unknown connector: {name}")))?;
        self.write_configs(vec![config::restart_entry(name, restart)]).await
    }

    pub(crate) async fn set_level_everywhere(&self, logger: &str, level: &str) -> Outcome {
        // Any worker writes this record, as in Kafka: the leader's advertised listener may not serve `/admin`.
        self.configs.write(&[config::level_entry(logger, level)]).await
    }

    /// Returns the record of a config that is valid.
    async fn checked(&self, name: &str, mut draft: Draft) -> Outcome<Entry> {
        if name.len() > NAME_BYTES_MAX {
            return Err(Refusal::Invalid(format!("The name of a connector may have at most {NAME_BYTES_MAX} bytes")));
        }
        if let Some(other) =
            draft.insert("name".to_owned(), Some(name.to_owned())).flatten().filter(|other| other != name)
        {
            let text =
                format!("Connector name configuration ({other}) doesn't match connector name in the URL ({name})");
            return Err(Refusal::Invalid(text));
        }
        let infos = self.validate(&draft).await?;
        let errors: Vec<&str> = infos.errors().collect();
        if errors.is_empty() {
            let config = without_nulls(&draft);
            warn_of_plain_passwords(name, &config);
            return Ok(config::config_entry(&Job::connector(name), &config));
        }
        Err(Refusal::Invalid(format!(
            "Connector configuration is invalid and contains the following {} error(s):\n{}\nYou can also find the above list \
             of errors at the endpoint `/connector-plugins/{{connectorType}}/config/validate`",
            errors.len(),
            errors.join("\n")
        )))
    }
}

fn warn_of_plain_passwords(connector: &str, config: &Properties) {
    let secrets = Secrets::of(config, &[]);
    for (setting, value) in config {
        // A setting such as `http.authorization.type` only chooses a kind of login.
        if secrets.has(setting) && !setting.ends_with(".type") && !value.is_empty() && !value.contains("${") {
            tracing::warn!(
                connector,
                setting,
                "the config topic and the REST interface show this value; use a config provider"
            );
        }
    }
}

fn without_nulls(draft: &Draft) -> Properties {
    draft.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect_tree()
}
