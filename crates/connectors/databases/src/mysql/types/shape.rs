//! A table together with the conversions of its columns.

use super::conversion::Conversion;
use super::{Cell, Charset, ColumnDefinition, Options, TableDefinition};
use crate::changes::{Column, OnFailure, Table};
use ottla_connector::{Done, Fault, Value};
use std::sync::Arc;

pub(crate) struct Shape {
    pub(crate) definition: TableDefinition,
    pub(crate) table: Arc<Table>,
    pub(crate) conversions: Vec<Conversion>,
}

impl Shape {
    /// Takes the character set of each column, and a test for the columns that are true or false.
    pub(crate) fn new(
        definition: TableDefinition,
        charsets: Vec<Charset>,
        options: Options,
        is_boolean: impl Fn(&ColumnDefinition) -> bool,
    ) -> Shape {
        let columns = definition.columns.iter().zip(charsets);
        let conversions: Vec<_> = columns
            .map(|(column, charset)| Conversion::new(column.clone(), charset, options, is_boolean(column)))
            .collect();
        let columns = conversions.iter().map(column).collect();
        let table = Table { id: definition.id.clone(), columns, key: definition.key.clone(), message_key: Vec::new() };
        Shape { definition, table: Arc::new(table), conversions }
    }

    /// Converts the value of a column. One that cannot be converted is null, unless `on_failure` stops the task.
    /// A key always stops it, because null would become the key of another row.
    pub(crate) fn value(&self, index: usize, cell: Cell<'_>, on_failure: OnFailure) -> Done<Value> {
        let conversion = &self.conversions[index];
        conversion.value(cell).or_else(|why| {
            let text = format!(
                "a value of {}.{} cannot be converted, because {why}",
                self.table.id, conversion.definition.name
            );
            if self.table.key.contains(&index) {
                return Err(Fault::Stuck(format!("{text}. It is part of the key, so exclude the table")));
            }
            match on_failure {
                OnFailure::Fail => {
                    return Err(Fault::Stuck(format!(
                        "{text}. event.converting.failure.handling.mode=warn makes it null"
                    )));
                }
                OnFailure::Warn => tracing::warn!("{text}, so it is null"),
                OnFailure::Skip => {}
            }
            Ok(Value::Null)
        })
    }
}

fn column(conversion: &Conversion) -> Column {
    let definition = &conversion.definition;
    Column {
        name: definition.name.clone(),
        schema: conversion.schema(),
        type_name: definition.type_name(),
        length: definition.reported_length(),
        scale: definition.scale,
        comment: definition.comment.clone(),
    }
}
