//! Lists the settings of a connector and of the plugins that its config names, each with its checked value.

use crate::catalogue::{ConfigInfos, ConfigKeyInfo, grouped};
use crate::config::clients::Role;
use crate::config::rows;
use crate::task::java::JavaStep;
use crate::task::job::{PARTS, Shared};
use crate::transform::{Condition, PREDICATES, TRANSFORMS, aliases};
use crate::{KAFKA_VERSION, Kind, Properties, Setting, Settings, Width};
use ottla_connector::class::{self, Class, Invalid, below};
use ottla_connector::plugin::{Connector, PluginType};
use ottla_host::CollectTree;
use ottla_host::secrets::HIDDEN;
use std::collections::BTreeSet;

const TYPE: Setting =
    Setting::new("type", Kind::Class, "").required().high().form("", 0, Width::Long, "").doc("The plugin's class.");
const VERSION: Setting = rows::version("plugin.version").high().form("", 1, Width::Long, "");

pub(super) struct Form<'a> {
    shared: &'a Shared,
    config: &'a Properties,
    in_java: &'a [JavaStep],
    pub(super) infos: ConfigInfos,
    /// The names of all settings, also of those that are not shown.
    pub(super) known: Vec<String>,
}

/// Transforms or predicates.
struct Family<T: 'static> {
    /// The setting that lists the aliases.
    list: &'static str,
    heading: &'static str,
    noun: &'static str,
    kind: PluginType,
    classes: &'static [Class<T>],
    /// The rows that each member has.
    rows: &'static [Setting],
}

impl<'a> Form<'a> {
    pub(super) fn fill(
        shared: &'a Shared,
        connector: &Connector,
        config: &'a Properties,
        in_java: &'a [JavaStep],
    ) -> Form<'a> {
        let mut form = Form { shared, config, in_java, infos: ConfigInfos::default(), known: Vec::new() };
        rows::shared(connector.kind).for_each(|row| form.add(row, "", config, row.into()));
        form.offer_version(rows::VERSION.name, connector.about.version);
        form.family(&Family {
            list: "transforms",
            heading: "Transforms",
            noun: "Transformation",
            kind: PluginType::Transformation,
            classes: TRANSFORMS,
            rows: Condition::ROWS,
        });
        form.family(&Family {
            list: "predicates",
            heading: "Predicates",
            noun: "Predicate",
            kind: PluginType::Predicate,
            classes: PREDICATES,
            rows: &[],
        });
        connector.rows.iter().for_each(|row| form.add(row, "", config, grouped(connector, row)));
        form.known.extend(connector.old_names.iter().map(|name| name.old.to_owned()));
        Role::ALL.into_iter().for_each(|role| form.overrides(role));
        ["header", PARTS[0], PARTS[1]].into_iter().for_each(|part| form.converter(part));
        form
    }

    pub(super) fn refuse_all(&mut self, errors: impl IntoIterator<Item = Invalid>) {
        errors.into_iter().for_each(|invalid| self.infos.add_error(&invalid.setting, invalid.message));
    }

    /// Adds one of `settings`, which stood under `prefix`. An internal row is shown only if it was given.
    fn add(&mut self, row: &Setting, prefix: &str, settings: &Properties, mut key: ConfigKeyInfo) {
        key.name.insert_str(0, prefix);
        self.known.push(key.name.clone());
        if row.internal && !settings.contains_key(row.name) {
            return;
        }
        let group = key.group.clone().filter(|group| !self.infos.groups.contains(group));
        self.infos.groups.extend(group);
        // A value of the right type is shown even if it is out of bounds.
        let parsed = row.valid(crate::Valid::Any).read(settings).ok().flatten();
        let entry = self.infos.entry(&key.name);
        entry.value.value =
            parsed.map(|value| if row.kind == Kind::Password { HIDDEN.to_owned() } else { value.to_string() });
        entry.definition = Some(key);
        self.refuse_all(class::read(row, prefix, settings).err());
    }

    fn set_default(&mut self, name: &str, default: &str) {
        let entry = self.infos.entry(name);
        entry.value.value.get_or_insert_with(|| default.to_owned());
        entry.definition.iter_mut().for_each(|key| key.default_value = Some(default.to_owned()));
    }

    fn offer_version(&mut self, name: &str, version: &str) {
        self.set_default(name, version);
        self.infos.entry(name).value.recommended_values = vec![version.to_owned()];
    }

    /// Shows the full name of the chosen class, and the others that could be chosen.
    fn offer_classes<T: 'static>(
        &mut self,
        name: &str,
        kind: PluginType,
        chosen: Option<&str>,
        classes: impl Iterator<Item = &'static Class<T>>,
    ) {
        let shown = &mut self.infos.entry(name).value;
        shown.value = chosen.map(str::to_owned);
        let of_java = self.shared.java().classes();
        let of_java = of_java.iter().filter(|class| class.kind == kind).map(|class| class.name);
        let names: BTreeSet<&str> = classes.map(|class| class.name).chain(of_java).collect_tree();
        shown.recommended_values = names.into_iter().map(str::to_owned).collect();
    }

    /// Returns whether the step that `chooser` names is for Java, and then shows its class or why there is none.
    fn choose_java(&mut self, chooser: &str) -> bool {
        let Some(step) = self.in_java.iter().find(|step| step.chooser == chooser) else { return false };
        // Only the plug-in knows which names it reads.
        self.known.extend(self.config.keys().filter(|name| name.starts_with(&step.prefix)).cloned());
        let class = self.shared.java_class(step);
        self.infos.entry(chooser).value.value = class.as_ref().ok().map(|class| class.name.to_owned());
        self.refuse_all(class.err());
        true
    }

    fn family<T>(&mut self, family: &Family<T>) {
        for alias in aliases(family.list, self.config).unwrap_or_default() {
            let prefix = format!("{}.{alias}.", family.list);
            let (settings, chooser) = (below(self.config, &prefix), format!("{prefix}type"));
            let found = class::find(family.classes.iter(), &chooser, self.config);
            let step = self.in_java.iter().find(|step| step.chooser == chooser);
            let rows = match step {
                Some(step) => self.shared.java_class(step).ok().map(|_| &[][..]),
                None => found.as_ref().ok().map(|class| class.rows),
            };
            let own = rows.into_iter().flat_map(|rows| family.rows.iter().chain(rows));
            for (order, row) in (0..).zip([TYPE, VERSION].iter().chain(own)) {
                let mut key = ConfigKeyInfo::from(row);
                (key.group, key.order_in_group) = (Some(format!("{}: {alias}", family.heading)), order);
                if key.display_name.is_empty() {
                    key.display_name =
                        format!("{} {} for {alias}", family.noun, row.name.trim_start_matches("plugin."));
                }
                self.add(row, &prefix, &settings, key);
            }
            self.offer_classes(
                &chooser,
                family.kind,
                found.as_ref().ok().map(|class| class.name),
                family.classes.iter(),
            );
            if self.choose_java(&chooser) {
                continue;
            }
            if found.is_ok() {
                self.offer_version(&format!("{prefix}{}", VERSION.name), KAFKA_VERSION);
            }
            self.refuse_all(found.and_then(|class| class.configure(&prefix, &settings)).err());
        }
    }

    fn overrides(&mut self, role: Role) {
        let prefix = role.overrides();
        let settings = below(self.config, &prefix);
        for name in settings.keys() {
            match role.row(name) {
                Some(row) => self.add(row, &prefix, &settings, row.into()),
                // Without a row it is not known whether the value is a password.
                None => self.infos.entry(&format!("{prefix}{name}")).value.value = Some(HIDDEN.to_owned()),
            }
        }
    }

    fn converter(&mut self, part: &str) {
        let (shared, chooser) = (self.shared, format!("{part}.converter"));
        let (found, version) = (shared.converter_class(part, self.config), format!("{chooser}.{}", VERSION.name));
        if let Ok((default, _)) = shared.converter_class(part, &Properties::new()) {
            self.set_default(&chooser, default.name);
        }
        self.offer_classes(
            &chooser,
            if part == "header" { PluginType::HeaderConverter } else { PluginType::Converter },
            found.as_ref().ok().map(|(class, _)| class.name),
            shared.catalogue.converters(part),
        );
        if self.choose_java(&chooser) {
            return;
        }
        if let Ok((class, settings)) = found {
            self.offer_version(&version, KAFKA_VERSION);
            let own = if self.config.contains_key(&chooser) { class.rows } else { &[] };
            own.iter().for_each(|row| self.add(row, &format!("{chooser}."), &settings, row.into()));
        }
        self.refuse_all(shared.converter(part, self.config).err());
    }
}
