//! Settings together with their type and their documentation (KIP-569).

use super::{Configs, Setting, setting};
use crate::admin::{Admin, Describe, item, missing, read};
use crate::cluster::RequestError;
use crate::connection::Layouts;
use ottla_host::setting::Kind;
use ottla_messages::describe_configs::{self, DescribeConfigsRequest, DescribeConfigsResource};

/// Types in the order of their numbers in responses, from 1.
const KINDS: [Kind; 9] = [
    Kind::Boolean,
    Kind::String,
    Kind::Int,
    Kind::Short,
    Kind::Long,
    Kind::Double,
    Kind::List,
    Kind::Class,
    Kind::Password,
];

/// The settings of one thing, to be described with their documentation.
#[derive(Clone, Debug)]
pub struct Documented(Configs);

/// A setting with what the broker knows about it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DocumentedSetting {
    /// Its name and value.
    pub setting: Setting,
    /// Its type, None if the broker does not report it.
    pub kind: Option<Kind>,
    /// The broker's text about it, which may be empty. Apache Kafka's has HTML tags.
    pub doc: String,
}

impl Configs {
    /// Has a description include the type and the documentation of each setting.
    #[must_use]
    pub fn documented(self) -> Documented {
        Documented(self)
    }
}

impl Describe for Documented {
    /// Sorted by name.
    type Description = Vec<DocumentedSetting>;

    async fn describe(self, admin: &Admin) -> Result<Vec<DocumentedSetting>, RequestError> {
        let Documented(configs) = self;
        let resource = DescribeConfigsResource {
            resource_type: configs.kind as i8,
            resource_name: configs.name.as_str().into(),
            configuration_keys: None,
        };
        let request =
            DescribeConfigsRequest { resources: vec![resource], include_synonyms: true, include_documentation: true };
        let request =
            Layouts::of(describe_configs::DOCUMENTATION, request, |older| older.include_documentation = false);
        let reply = admin.ask(&configs.route(), &request).await?;
        let response = read(&reply)?;
        let result = response.results.first().ok_or_else(|| missing(&configs))?;
        item(&configs, result.error_code, result.error_message.as_deref())?;
        let mut settings: Vec<DocumentedSetting> = Vec::new();
        for found in &result.configs {
            let kind = (1..).zip(KINDS).find(|(number, _)| *number == found.config_type).map(|(_, kind)| kind);
            let doc = found.documentation.as_deref().unwrap_or_default().to_owned();
            let place = settings.partition_point(|other| *other.setting.name < *found.name);
            settings.insert(place, DocumentedSetting { setting: setting(found), kind, doc });
        }
        Ok(settings)
    }
}
