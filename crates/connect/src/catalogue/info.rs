//! Settings and their validation as the REST interface shows them. Web UIs draw their forms from this.

use ottla_host::setting::{self, Setting};
use serde::{Deserialize, Deserializer, Serialize};

/// The definition of a setting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ConfigKeyInfo {
    pub(crate) name: String,
    #[serde(rename = "type")]
    kind: String,
    required: bool,
    pub(crate) default_value: Option<String>,
    importance: String,
    #[serde(deserialize_with = "or_empty")]
    documentation: String,
    pub(crate) group: Option<String>,
    #[serde(alias = "order")]
    pub(crate) order_in_group: i32,
    width: String,
    #[serde(deserialize_with = "or_empty")]
    pub(crate) display_name: String,
    #[serde(deserialize_with = "or_empty")]
    dependents: Vec<String>,
}

/// The value of a setting, and what is wrong with it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ConfigValueInfo {
    pub(crate) name: String,
    pub(crate) value: Option<String>,
    #[serde(deserialize_with = "texts")]
    pub(crate) recommended_values: Vec<String>,
    #[serde(deserialize_with = "texts")]
    pub(crate) errors: Vec<String>,
    visible: bool,
}

/// A validated setting. An unknown one has no definition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "JavaInfo")]
pub struct ConfigInfo {
    pub(crate) definition: Option<ConfigKeyInfo>,
    pub(crate) value: ConfigValueInfo,
}

/// Java has no value for a setting that the connector's validation leaves out.
#[derive(Deserialize)]
struct JavaInfo {
    definition: Option<ConfigKeyInfo>,
    value: Option<ConfigValueInfo>,
}

/// A validated config.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ConfigInfos {
    /// `connector.class` as it was given.
    pub name: String,
    /// The number of errors in all settings.
    pub error_count: usize,
    /// The sections of the form.
    #[serde(deserialize_with = "texts")]
    pub groups: Vec<String>,
    /// The settings.
    pub configs: Vec<ConfigInfo>,
}

impl From<JavaInfo> for ConfigInfo {
    fn from(JavaInfo { definition, value }: JavaInfo) -> ConfigInfo {
        let name = definition.as_ref().map(|key| key.name.clone()).unwrap_or_default();
        ConfigInfo { definition, value: value.unwrap_or(ConfigValueInfo { name, visible: true, ..Default::default() }) }
    }
}

fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(json: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(json)?.unwrap_or_default())
}

/// A null in a list becomes the word that Java prints for it.
fn texts<'de, D: Deserializer<'de>>(json: D) -> Result<Vec<String>, D::Error> {
    let texts: Vec<Option<String>> = or_empty(json)?;
    Ok(texts.into_iter().map(|text| text.unwrap_or_else(|| "null".to_owned())).collect())
}

impl From<&Setting> for ConfigKeyInfo {
    fn from(row: &Setting) -> ConfigKeyInfo {
        ConfigKeyInfo {
            name: row.name.to_owned(),
            kind: row.kind.name().to_owned(),
            required: row.default == setting::Default::Required,
            default_value: row.default.text().map(str::to_owned),
            importance: format!("{:?}", row.importance).to_uppercase(),
            documentation: row.help(),
            group: row.form.map(|form| form.group.to_owned()).filter(|group| !group.is_empty()),
            order_in_group: row.form.map_or(-1, |form| form.order.into()),
            width: row.form.map_or_else(|| "NONE".to_owned(), |form| format!("{:?}", form.width).to_uppercase()),
            display_name: row.form.map_or(row.name, |form| form.label).to_owned(),
            dependents: Vec::new(),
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
