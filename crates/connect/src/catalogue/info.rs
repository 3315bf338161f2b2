//! Settings and their validation as the REST interface shows them. Web UIs draw their forms from this.

use ottla_host::setting::{self, Setting};
use serde::Serialize;

/// The definition of a setting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ConfigKeyInfo {
    pub(crate) name: String,
    #[serde(rename = "type")]
    kind: &'static str,
    required: bool,
    pub(crate) default_value: Option<String>,
    importance: String,
    documentation: String,
    pub(crate) group: Option<String>,
    pub(crate) order_in_group: i16,
    width: String,
    pub(crate) display_name: String,
    dependents: [&'static str; 0],
}

/// The value of a setting, and what is wrong with it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ConfigValueInfo {
    pub(crate) name: String,
    pub(crate) value: Option<String>,
    pub(crate) recommended_values: Vec<String>,
    pub(crate) errors: Vec<String>,
    visible: bool,
}

/// A validated setting. An unknown one has no definition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ConfigInfo {
    pub(crate) definition: Option<ConfigKeyInfo>,
    pub(crate) value: ConfigValueInfo,
}

/// A validated config.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct ConfigInfos {
    /// `connector.class` as it was given.
    pub name: String,
    /// The number of errors in all settings.
    pub error_count: usize,
    /// The sections of the form.
    pub groups: Vec<String>,
    /// The settings.
    pub configs: Vec<ConfigInfo>,
}

impl From<&Setting> for ConfigKeyInfo {
    fn from(row: &Setting) -> ConfigKeyInfo {
        ConfigKeyInfo {
            name: row.name.to_owned(),
            kind: row.kind.name(),
            required: row.default == setting::Default::Required,
            default_value: row.default.text().map(str::to_owned),
            importance: format!("{:?}", row.importance).to_uppercase(),
            documentation: row.help(),
            group: row.form.map(|form| form.group.to_owned()).filter(|group| !group.is_empty()),
            order_in_group: row.form.map_or(-1, |form| form.order),
            width: row.form.map_or_else(|| "NONE".to_owned(), |form| format!("{:?}", form.width).to_uppercase()),
            display_name: row.form.map_or(row.name, |form| form.label).to_owned(),
            dependents: [],
        }
    }
}

impl ConfigInfos {
    /// Returns the errors in the order of the settings.
    pub fn errors(&self) -> impl Iterator<Item = &str> {
        self.configs.iter().flat_map(|config| &config.value.errors).map(String::as_str)
    }

    /// Adds an error to a setting, unless the setting has it already.
    pub fn add_error(&mut self, name: &str, text: impl Into<String>) {
        let (errors, text) = (&mut self.entry(name).value.errors, text.into());
        if !errors.contains(&text) {
            errors.push(text);
            self.error_count += 1;
        }
    }

    /// Returns a setting, which is appended if it is new.
    pub(crate) fn entry(&mut self, name: &str) -> &mut ConfigInfo {
        let at = self.configs.iter().position(|config| config.value.name == name).unwrap_or_else(|| {
            let name = name.to_owned();
            let value = ConfigValueInfo {
                name,
                value: None,
                recommended_values: Vec::new(),
                errors: Vec::new(),
                visible: true,
            };
            self.configs.push(ConfigInfo { definition: None, value });
            self.configs.len() - 1
        });
        &mut self.configs[at]
    }
}
