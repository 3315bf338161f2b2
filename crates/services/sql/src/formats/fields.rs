//! Matches the columns of a part with the fields of a schema once, instead of for each record.

use super::connect::{export, field_of, import};
use crate::types::{Computed, SqlType};
use ottla_connector::data::Type;
use ottla_connector::data::json::in_field;
use ottla_connector::{Schema, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The field of each column.
pub(super) struct FieldMatch {
    schema: Arc<Schema>,
    /// A position among the fields, and whether the values of that field need no conversion.
    fields: Vec<(usize, bool)>,
    /// Whether each column has the position of its field, and needs no conversion.
    is_identity: bool,
}

fn is_verbatim(schema: &Schema, of: &SqlType) -> bool {
    let is_same_type = matches!(
        (&schema.kind, of),
        (Type::Boolean, SqlType::Boolean)
            | (Type::Int32, SqlType::Integer)
            | (Type::Int64, SqlType::BigInt)
            | (Type::Float64, SqlType::Double)
            | (Type::String, SqlType::String | SqlType::TimeText)
            | (Type::Bytes, SqlType::Bytes)
    );
    is_same_type && schema.name.is_none()
}

impl FieldMatch {
    /// Returns None unless there are columns, and the schema has a different field for each.
    pub(super) fn of(schema: &Arc<Schema>, columns: &[(String, SqlType)]) -> Option<FieldMatch> {
        let field = |(name, of): &(String, SqlType)| {
            let at = field_of(name, schema.fields().iter().map(|field| &*field.name))?;
            Some((at, is_verbatim(&schema.fields()[at].schema, of)))
        };
        let fields: Vec<_> = columns.iter().map(field).collect::<Option<_>>()?;
        let is_shared = BTreeSet::from_iter(fields.iter().map(|(at, _)| at)).len() < fields.len();
        let is_identity = fields.iter().enumerate().all(|(at, field)| *field == (at, true));
        (!fields.is_empty() && !is_shared).then(|| FieldMatch { schema: schema.clone(), fields, is_identity })
    }

    pub(super) fn is_of(&self, schema: &Arc<Schema>) -> bool {
        Arc::ptr_eq(&self.schema, schema)
    }

    /// Like [`import`], for the values of a struct.
    #[inline]
    pub(super) fn import(&self, values: &mut Vec<Value>, columns: &[(String, SqlType)]) -> Computed<Vec<Value>> {
        if self.is_identity && values.len() == columns.len() {
            return Ok(std::mem::take(values));
        }
        let mut row = Vec::with_capacity(columns.len());
        for ((at, is_verbatim), (name, of)) in self.fields.iter().zip(columns) {
            let value = values.get_mut(*at).map(std::mem::take).unwrap_or_default();
            let schema = &self.schema.fields()[*at].schema;
            row.push(if *is_verbatim {
                value
            } else {
                import(value, Some(schema), of).map_err(|why| in_field(name, &why))?
            });
        }
        Ok(row)
    }

    /// Like [`export`], for the values of a row.
    pub(super) fn export(&self, row: &[Value], columns: &[(String, SqlType)]) -> Computed<Value> {
        let fields = self.schema.fields();
        let mut values: Vec<Value> = fields.iter().map(|field| field.schema.default.clone()).collect();
        for (((at, is_verbatim), (name, of)), value) in self.fields.iter().zip(columns).zip(row.iter().cloned()) {
            values[*at] = if *is_verbatim {
                value
            } else {
                export(value, of, &fields[*at].schema).map_err(|why| in_field(name, &why))?
            };
        }
        Ok(Value::Struct(values))
    }
}
