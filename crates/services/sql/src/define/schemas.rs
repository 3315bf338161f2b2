//! Gives the parts of a relation the registered schemas with which they are written.

use super::definer::Definer;
use super::entries::CatalogEntry;
use crate::catalog::Relation;
use crate::error::Checked;
use crate::formats::{RecordFormat, SchemaStore, add_logical_times};
use ottla_client::data::Part;

impl Definer<'_> {
    /// Has a relation written with the schemas that its topic has, as far as it names none.
    pub(crate) fn with_latest_schemas(&self, mut relation: Relation) -> Checked<Relation> {
        for part in relation.parts_without_schema() {
            relation.part_mut(part).encoding.schema_id = self.schemas.latest(&relation.topic, part)?;
        }
        self.choose_precision(&mut relation, &[]).map(|()| relation)
    }
}

impl Relation {
    fn parts_without_schema(&self) -> Vec<Part> {
        let lacks_schema = |part: &Part| {
            let layout = self.part(*part);
            RecordFormat::has_registry(layout.encoding.format)
                && layout.encoding.schema_id.is_none()
                && !layout.columns.is_empty()
        };
        [Part::Key, Part::Value].into_iter().filter(lacks_schema).collect()
    }

    /// Registers a schema for each part that needs one, and checks that the schemas hold the columns.
    pub(crate) fn register_schemas(&mut self, schemas: &dyn SchemaStore) -> Checked<()> {
        for part in self.parts_without_schema() {
            let mut definition = self.part(part).definition()?;
            // The readers of a stream or a table know its times by their logical types, as ksqlDB writes them.
            if !self.is_view {
                add_logical_times(&mut definition);
            }
            let id = schemas.register(&self.topic, part, definition)?;
            self.part_mut(part).encoding.schema_id = Some(id);
        }
        crate::topology::RecordWriter::new(self, schemas)?;
        Ok(())
    }
}

impl CatalogEntry {
    /// Registers the schemas with which its query writes.
    pub(crate) fn register_schemas(&mut self, schemas: &dyn SchemaStore) -> Checked<()> {
        let Some(query) = &mut self.query else { return Ok(()) };
        query.target.register_schemas(schemas)?;
        query.view.iter_mut().for_each(|view| view.target.clone_from(&query.target));
        self.relation = self.relation.as_ref().map(|_| query.target.clone());
        Ok(())
    }
}
