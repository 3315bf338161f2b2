//! The form in which a statement has to write its topic: without skipping rules, and with ids where the topic has them.

use super::dispatch::SqlSession;
use crate::bare::ResultSink;
use crate::catalog::Relation;
use crate::error::{Checked, SqlError};
use crate::topology::WrittenRecord;
use ottla_client::Wait;
use ottla_client::data::Part;
use ottla_schema::client::{RULES_DISABLED, UnrunRules, WriteContract};
use ottla_search::export::OwnedHeader;
use ottla_search::writing::{IdPosition, TopicStyle};

/// The style of a topic, and the contract of each part that has a registered schema.
pub(super) struct TargetFraming {
    style: TopicStyle,
    contracts: Vec<(Part, WriteContract)>,
}

impl SqlSession {
    /// The schemas of `target` are registered already.
    pub(super) fn framing(&self, target: &Relation, out: &mut dyn ResultSink) -> Checked<TargetFraming> {
        let mut contracts = Vec::new();
        for part in [Part::Key, Part::Value] {
            if let Some(id) = target.part(part).encoding.schema_id {
                contracts.push((part, self.topics.schemas.contract(id)?));
            }
        }
        let read = (!contracts.is_empty()).then(|| TopicStyle::read(&self.topics.client, &target.topic).wait());
        let style = read.unwrap_or_default();
        style.doubt.iter().for_each(|doubt| out.warn(doubt));
        Ok(TargetFraming { style, contracts })
    }
}

impl TargetFraming {
    /// Returns the headers that a record needs.
    pub(super) fn frame(&self, record: &mut WrittenRecord) -> Checked<Vec<OwnedHeader>> {
        let mut headers = Vec::new();
        for (part, contract) in &self.contracts {
            let bytes = if *part == Part::Key { &mut record.key.bytes } else { &mut record.value };
            if let Some(bytes) = bytes {
                headers.extend(self.style.frame(*part, contract, bytes).map_err(|rules| refusal(&rules))?);
            }
        }
        Ok(headers)
    }

    /// A stored query writes ids before the payload.
    pub(super) fn check_for_query(&self, out: &mut dyn ResultSink) -> Checked<()> {
        for (part, contract) in &self.contracts {
            contract.check_rules().map_err(|rules| refusal(&rules))?;
            if self.style.position(*part) == Some(IdPosition::Header) {
                out.warn(&format!(
                    "The topic has the ids of its {part} schemas in headers, but the query writes them before the payload. \
                     Readers without Confluent's deserializers cannot read its records."
                ));
            }
        }
        Ok(())
    }
}

fn refusal(rules: &UnrunRules) -> SqlError {
    SqlError::new(format!(
        "{rules}; {RULES_DISABLED}=true in the settings of the registry's client writes without that"
    ))
}
