//! The command `bulkWrite` of MongoDB 8.0, which takes writes of all verbs and collections in their order.

use super::chunk::Step;
use super::shape::{Namespace, Verb};
use crate::document::fields;
use mongodb::bson::raw::cstr;
use mongodb::bson::{Document, RawArrayBuf, RawBsonRef, RawDocumentBuf, rawdoc};
use std::collections::BTreeMap;

/// Returns a command that ends at the first step that fails.
pub(super) fn command(steps: &[Step]) -> RawDocumentBuf {
    let mut numbers: BTreeMap<&Namespace, i32> = BTreeMap::new();
    let mut namespaces = RawArrayBuf::new();
    let mut operations = RawArrayBuf::new();
    for step in steps {
        let next = i32::try_from(numbers.len()).unwrap_or(i32::MAX);
        let number = *numbers.entry(&step.namespace).or_insert(next);
        if number == next {
            namespaces.push(rawdoc! { "ns": step.namespace.to_string() });
        }
        operations.push(operation(step, number));
    }
    rawdoc! { "bulkWrite": 1, "ordered": true, "errorsOnly": true, "nsInfo": namespaces, "ops": operations }
}

fn operation(Step { write, .. }: &Step, namespace: i32) -> RawDocumentBuf {
    let mut operation = match write.verb {
        Verb::Insert => return rawdoc! { "insert": namespace, "document": RawBsonRef::Document(&write.statement) },
        Verb::Update => rawdoc! { "update": namespace },
        Verb::Delete => rawdoc! { "delete": namespace },
    };
    for (name, value) in fields(&write.statement) {
        match name.as_str() {
            "q" => operation.append(cstr!("filter"), value),
            "u" => operation.append(cstr!("updateMods"), value),
            // An operation changes one document by default.
            "limit" => {}
            _ => operation.append(name, value),
        }
    }
    operation
}

/// Returns the index and the error of the step that has failed, if a response names them.
pub(super) fn refusal(response: &Document) -> Option<(usize, &Document)> {
    let error = response.get_document("cursor").ok()?.get_array("firstBatch").ok()?.first()?.as_document()?;
    Some((error.get_i32("idx").ok()?.try_into().ok()?, error))
}
