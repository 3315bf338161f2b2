//! The REST interface of a schema registry, as Ottla's and Confluent's serve it.

use super::service::{Call, Kind, Service, ServiceError, items, text};
use ottla_host::Host;
use ottla_net::http::Method;
use serde_json::{Value, json};

pub(crate) const KIND: Kind =
    Kind { title: "The schema registry", prefix: "ottla.console.schema.registry.", probe: "/config", page: "/schemas" };
/// The format of a schema that names none.
pub(crate) const AVRO: &str = "AVRO";

/// A schema in a subject.
#[derive(Clone, Default)]
pub(crate) struct Version {
    pub(crate) subject: String,
    pub(crate) number: i64,
    pub(crate) id: i64,
    pub(crate) schema: Schema,
}

/// What is registered.
#[derive(Clone, Default)]
pub(crate) struct Schema {
    /// `AVRO`, `JSON` or `PROTOBUF`.
    pub(crate) format: String,
    pub(crate) text: String,
    pub(crate) references: Vec<Reference>,
}

/// A schema that another one imports.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Reference {
    pub(crate) name: String,
    pub(crate) subject: String,
    pub(crate) version: i64,
}

impl Version {
    fn read(version: &Value) -> Version {
        let reference = |reference: &Value| Reference {
            name: text(&reference["name"]),
            subject: text(&reference["subject"]),
            version: reference["version"].as_i64().unwrap_or(0),
        };
        let schema = Schema {
            format: version["schemaType"].as_str().unwrap_or(AVRO).to_owned(),
            text: text(&version["schema"]),
            references: items(&version["references"]).map(reference).collect(),
        };
        let number = |name: &str| version[name].as_i64().unwrap_or(0);
        Version { subject: text(&version["subject"]), number: number("version"), id: number("id"), schema }
    }
}

impl Schema {
    /// Returns the request that adds the schema to a subject.
    pub(crate) fn registration(&self, subject: &str) -> Call {
        Call::new(Method::POST, "/subjects/*/versions", &[subject]).with(self.body())
    }

    fn body(&self) -> Value {
        let reference = |Reference { name, subject, version }: &Reference| json!({ "name": name, "subject": subject, "version": version });
        let references: Value = self.references.iter().map(reference).collect();
        json!({ "schemaType": self.format, "schema": self.text, "references": references })
    }
}

/// The nodes of one registry.
#[derive(Clone, Copy)]
pub(crate) struct Registry<'a> {
    pub(crate) host: &'a Host,
    pub(crate) service: &'a Service,
}

impl Registry<'_> {
    async fn get(self, pattern: &str, names: &[&str]) -> Result<Value, ServiceError> {
        self.service.send(self.host, &Call::get(pattern, names)).await
    }

    pub(crate) async fn subjects(self) -> Result<Vec<String>, ServiceError> {
        Ok(items(&self.get("/subjects", &[]).await?).map(text).collect())
    }

    /// Returns the numbers of a subject's versions, ascending.
    pub(crate) async fn numbers(self, subject: &str) -> Result<Vec<i64>, ServiceError> {
        Ok(items(&self.get("/subjects/*/versions", &[subject]).await?).filter_map(Value::as_i64).collect())
    }

    pub(crate) async fn version(self, subject: &str, number: i64) -> Result<Version, ServiceError> {
        Ok(Version::read(&self.get("/subjects/*/versions/*", &[subject, &number.to_string()]).await?))
    }

    /// Returns None if the subject has no version.
    pub(crate) async fn latest(self, subject: &str) -> Result<Option<Version>, ServiceError> {
        match self.get("/subjects/*/versions/latest", &[subject]).await {
            Err(ServiceError::Missing(_)) => Ok(None),
            latest => Ok(Some(Version::read(&latest?))),
        }
    }

    /// Returns the rule for a subject's next version: `BACKWARD`, `FULL_TRANSITIVE`, …
    pub(crate) async fn compatibility(self, subject: &str) -> Result<String, ServiceError> {
        let config = match self.get("/config/*?defaultToGlobal=true", &[subject]).await {
            Err(ServiceError::Missing(_)) => self.get("/config", &[]).await?,
            config => config?,
        };
        Ok(text(&config["compatibilityLevel"]))
    }

    /// Returns why a subject would refuse a schema; nothing if it takes it.
    pub(crate) async fn conflicts(self, subject: &str, schema: &Schema) -> Result<Vec<String>, ServiceError> {
        let call = Call::new(Method::POST, "/compatibility/subjects/*/versions?verbose=true", &[subject]);
        let checked = match self.service.send(self.host, &call.with(schema.body())).await {
            Err(ServiceError::Refused(reason)) => return Ok(vec![reason]),
            checked => checked?,
        };
        if checked["is_compatible"] == true {
            return Ok(Vec::new());
        }
        let reasons: Vec<String> = items(&checked["messages"]).map(text).collect();
        Ok(if reasons.is_empty() { vec!["The registry names no reason.".to_owned()] } else { reasons })
    }
}
