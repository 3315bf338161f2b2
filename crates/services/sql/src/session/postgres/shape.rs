//! The columns and the parameters of a statement that has not run yet.

use crate::bare::{ResultColumn, ResultSink};
use crate::error::SqlError;
use crate::session::dispatch::SqlSession;
use crate::syntax::tree::StatementTree;
use crate::syntax::{PgParameter, Statement};
use crate::types::SqlType;
use crate::types::postgres::PgType;
use ottla_connector::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// What a statement takes and returns.
#[derive(Default)]
pub struct StatementShape {
    /// None if it returns no rows.
    pub columns: Option<Vec<ResultColumn>>,
    /// The types that it shows for parameters without one, by their numbers.
    pub parameters: BTreeMap<usize, SqlType>,
}

impl PgParameter {
    /// Returns a parameter with the text of a value of this type, or with null.
    pub fn of(of: PgType, text: Option<String>) -> PgParameter {
        PgParameter { text, type_name: Some(of.computed_as()), is_array: of.is_array }
    }
}

impl Statement<'_> {
    /// Returns the tag with which PostgreSQL completes such a statement, unless it counts rows.
    pub fn postgres_tag(&self) -> Option<&'static str> {
        match &self.tree {
            StatementTree::Create(_) => Some("CREATE MATERIALIZED VIEW"),
            StatementTree::Drop(drop) if drop.is_view => Some("DROP MATERIALIZED VIEW"),
            StatementTree::Refresh(..) => Some("REFRESH MATERIALIZED VIEW"),
            _ => self.changes_cluster().then_some("ALTER"),
        }
    }
}

impl SqlSession {
    /// Returns the shape of a statement, and changes nothing.
    pub fn describe(&mut self, statement: &Statement<'_>) -> Result<StatementShape, SqlError> {
        let mut shape = StatementShape::default();
        let StatementTree::Select(select) = &statement.tree else {
            return if statement.changes_cluster() {
                Ok(shape)
            } else {
                self.execute(statement, &mut shape).map(|()| shape)
            };
        };
        let snapshot = self.snapshot(statement, &mut shape)?;
        let uses = RefCell::default();
        let columns = self.finite_plan(self.definer(&snapshot.catalog), select, &uses)?.statement.query.columns;
        Ok(StatementShape { columns: Some(columns), parameters: uses.take().parameters })
    }
}

impl ResultSink for StatementShape {
    fn columns(&mut self, columns: Vec<ResultColumn>, _: bool) {
        self.columns = Some(columns);
    }

    fn row(&mut self, _: &[Value]) -> ControlFlow<()> {
        ControlFlow::Break(())
    }

    fn deletion(&mut self, _: &[Value]) -> ControlFlow<()> {
        ControlFlow::Break(())
    }

    fn pause(&mut self, _: bool) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn done(&mut self, _: &str) {}

    fn warn(&mut self, _: &str) {}
}
