//! The parts of a validation that run in Java.

use super::form::Form;
use crate::catalogue::{ConfigInfos, PluginType};
use crate::config::rows::{CLASS, RUNTIME};
use crate::plugin::java::JavaClass;
use crate::task::java::{Checked, JavaStep, arguments};
use crate::task::job::Shared;
use crate::{Connector, Done, Kind, Properties};
use ottla_connector::class::{self, Invalid};
use ottla_host::properties::providers::Resolved;
use serde_json::json;
use std::sync::Arc;

/// Returns Apache's validation of a Java connector. `config` is `resolved`, or the written one if that has failed.
pub(super) async fn connector(
    shared: &Shared,
    kind: PluginType,
    config: &Properties,
    resolved: Option<&Resolved>,
) -> Done<ConfigInfos> {
    let lease = shared.java().lease().await?;
    lease.conceal(&Vec::from_iter(resolved.cloned().map(Arc::new)));
    let Checked { mut infos, errors } = lease.call("validate", arguments(shared, json!({ "config": config }))).await?;
    errors.into_iter().for_each(|(setting, error)| infos.add_error(&setting, error));
    for invalid in shared.java_obstacles(kind, config).into_iter().chain(class::read(&RUNTIME, "", config).err()) {
        infos.add_error(&invalid.setting, invalid.message);
    }
    Ok(infos)
}

/// Adds the settings of a Java step to the form of a built-in connector.
pub(super) async fn step(
    shared: &Shared,
    form: &mut Form<'_>,
    step: &JavaStep,
    class: JavaClass,
    secrets: &[Arc<Resolved>],
) {
    let Checked { infos, errors } = match shared.check_step(step, class, secrets).await {
        Ok(checked) => checked,
        Err(fault) => return form.refuse_all([Invalid::value(&step.chooser, class.name, fault)]),
    };
    let is_converter = matches!(step.kind, PluginType::Converter | PluginType::HeaderConverter);
    let chooser = form.infos.entry(&step.chooser).definition.as_ref();
    let group = chooser.and_then(|key| key.group.clone()).filter(|_| !is_converter);
    for mut info in infos.configs {
        let name = format!("{}{}", step.prefix, info.value.name);
        for error in std::mem::take(&mut info.value.errors) {
            form.refuse_all([Invalid::new(&info.value.name, error).under(&step.prefix)]);
        }
        let entry = form.infos.entry(&name);
        entry.value.value = info.value.value;
        entry.value.recommended_values = info.value.recommended_values;
        entry.definition = info.definition.map(|mut key| {
            key.name = name;
            key.group.clone_from(&group);
            key
        });
    }
    form.refuse_all(errors.into_values().map(|error| Invalid::value(&step.chooser, class.name, error)));
}

/// Points to the Java original at each given setting that a built-in connector refuses.
pub(super) async fn suggest_original(
    shared: &Shared,
    connector: &Connector,
    config: &Properties,
    infos: &mut ConfigInfos,
) {
    let is_option = |name: &str| {
        config.contains_key(name) && connector.rows.iter().any(|row| row.name == name && row.kind != Kind::Password)
    };
    let mut refused = infos.configs.iter_mut().map(|info| &mut info.value).filter(|value| is_option(&value.name));
    let Some(error) = refused.find_map(|value| value.errors.last_mut()) else { return };
    let java = shared.java();
    if java.has_plugins() && java.list().await.is_ok() && java.find(&[connector.kind], &config[CLASS.name]).is_some() {
        *error = format!(
            "{}. If the connector's Java original accepts this, select it with connector.runtime=java",
            error.trim_end_matches('.')
        );
    }
}
