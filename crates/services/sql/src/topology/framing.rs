//! The form in which a topic has to be written: without skipping rules, and with ids where the topic has them.

use super::sink::WrittenRecord;
use crate::catalog::Relation;
use crate::formats::{CodecError, SchemaStore};
use crate::types::bad;
use ottla_client::Client;
use ottla_client::data::Part;
use ottla_schema::client::{UnrunRules, WriteContract};
use ottla_search::export::OwnedHeader;
use ottla_search::writing::{IdPosition, TopicStyle};

/// The style of a topic, and the contracts of some parts that have a registered schema.
pub(crate) struct TargetFraming {
    style: TopicStyle,
    contracts: Vec<(Part, WriteContract)>,
}

impl Relation {
    fn schema_ids(&self) -> impl Iterator<Item = (Part, i32)> {
        [Part::Key, Part::Value].into_iter().filter_map(|part| Some((part, self.part(part).encoding.schema_id?)))
    }

    /// Reads the end of its topic, if it has registered schemas.
    pub(crate) async fn style(&self, client: &Client) -> TopicStyle {
        if self.schema_ids().next().is_none() {
            return TopicStyle::default();
        }
        Box::pin(TopicStyle::read(client, &self.topic)).await
    }
}

impl TargetFraming {
    /// Fails if a schema, or the latest one of its subject, has rules for writers.
    pub(crate) fn checked(target: &Relation, style: TopicStyle, schemas: &dyn SchemaStore) -> Result<Self, CodecError> {
        let mut contracts = Vec::new();
        for (part, id) in target.schema_ids() {
            let contract = schemas.contract((&target.topic, part), id)?;
            let newer = schemas.latest(&target.topic, part)?.filter(|latest| *latest != id);
            let newer =
                newer.map(|latest| schemas.contract((&target.topic, part), latest)).transpose()?.unwrap_or_default();
            contract.check_rules().and(newer.check_rules()).map_err(|rules| refusal(&rules))?;
            contracts.push((part, contract));
        }
        Ok(TargetFraming { style, contracts })
    }

    /// The rules were checked when the query was created, with its creator's settings.
    pub(super) fn of_query(
        target: &Relation,
        style: &TopicStyle,
        schemas: &dyn SchemaStore,
    ) -> Result<Self, CodecError> {
        let mut contracts = Vec::new();
        for (part, id) in target.schema_ids().filter(|(part, _)| style.position(*part) == Some(IdPosition::Header)) {
            contracts.push((part, WriteContract { rules: Vec::new(), ..schemas.contract((&target.topic, part), id)? }));
        }
        Ok(TargetFraming { style: style.clone(), contracts })
    }

    /// Returns the headers that a record needs.
    pub(crate) fn frame(&self, record: &mut WrittenRecord) -> Result<Vec<OwnedHeader>, CodecError> {
        let mut headers = Vec::new();
        for (part, contract) in &self.contracts {
            let bytes = if *part == Part::Key { &mut record.key.bytes } else { &mut record.value };
            if let Some(bytes) = bytes {
                headers.extend(self.style.frame(*part, contract, bytes).map_err(|rules| refusal(&rules))?);
            }
        }
        Ok(headers)
    }
}

fn refusal(rules: &UnrunRules) -> CodecError {
    bad(rules.with_setting()).into()
}
