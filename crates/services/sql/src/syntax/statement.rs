//! The grammar of statements and scripts.

use super::joined_tables::mark_joined_tables;
use super::parser::SqlParser;
use super::postgres::{PgContext, without_schemas};
use super::tokens::{SqlToken, TokenKind, Tokenizer};
use super::tree::{
    ColumnRole, ColumnSyntax, CreateRelation, Dialect, DropRelation, Identifier, IfExists, Property, QueryAction,
    RelationKind, RowSyntax, ShowSubject, StatementTree, Term,
};
use crate::error::{Checked, ErrorClass, Span, SqlError};
use ottla_connector::Value;

const STATEMENT_BYTES_MAX: usize = 256 << 10;

const KINDS: [(&str, RelationKind); 2] = [("STREAM", RelationKind::Stream), ("TABLE", RelationKind::Table)];

pub(super) const LISTS: [(&str, ShowSubject); 10] = [
    ("STREAMS", ShowSubject::Relations(RelationKind::Stream)),
    ("TABLES", ShowSubject::Relations(RelationKind::Table)),
    ("VIEWS", ShowSubject::Views),
    ("MATERIALIZED VIEWS", ShowSubject::Views),
    ("QUERIES", ShowSubject::Queries),
    ("TOPICS", ShowSubject::Topics),
    ("ALL TOPICS", ShowSubject::Topics),
    ("TYPES", ShowSubject::Types),
    ("FUNCTIONS", ShowSubject::Functions),
    ("PROPERTIES", ShowSubject::Properties),
];

const ACTIONS: [(&str, QueryAction); 3] =
    [("PAUSE", QueryAction::Pause), ("RESUME", QueryAction::Resume), ("TERMINATE", QueryAction::Terminate)];

const USE_CONNECTORS: &str = "use ottla connectors";
const USE_MATERIALIZED: &str = "write MATERIALIZED VIEW";

/// Statements of ksqlDB and of other databases, each with what to do instead.
const UNSUPPORTED: [(&str, &str); 20] = [
    ("CREATE SOURCE CONNECTOR", USE_CONNECTORS),
    ("CREATE SINK CONNECTOR", USE_CONNECTORS),
    ("CREATE VIEW", USE_MATERIALIZED),
    ("CREATE OR REPLACE VIEW", USE_MATERIALIZED),
    ("DROP CONNECTOR", USE_CONNECTORS),
    ("DESCRIBE CONNECTOR", USE_CONNECTORS),
    ("SHOW CONNECTORS", USE_CONNECTORS),
    ("LIST CONNECTORS", USE_CONNECTORS),
    ("SHOW CREATE", "EXPLAIN name shows the statement of a stored query or view, and DESCRIBE name the columns"),
    ("PRINT", "use SELECT * FROM the topic, or ottla consume"),
    ("RUN SCRIPT", "use ottla sql --file"),
    ("DEFINE", "put the values into the statements"),
    ("UNDEFINE", "put the values into the statements"),
    ("ALTER", "use CREATE OR REPLACE"),
    ("UPDATE", "INSERT INTO a table replaces the row of its key"),
    ("DELETE", "write a record with the key and without a value"),
    ("ASSERT STREAM", "use DESCRIBE"),
    ("ASSERT TABLE", "use DESCRIBE"),
    ("ASSERT TOPIC", "use SHOW TOPICS"),
    ("ASSERT SCHEMA", "use ottla schemas"),
];

/// One statement of a script.
#[derive(Clone, Debug)]
pub struct Statement<'a> {
    pub(crate) tree: StatementTree,
    pub(crate) span: Span,
    pub(crate) dialect: Dialect,
    /// Whether it creates a table that a stream joins later in the script.
    pub(crate) is_joined_later: bool,
    script: &'a str,
}

impl<'a> Statement<'a> {
    /// Returns the statement as it was typed, without its semicolon.
    pub fn text(&self) -> &'a str {
        self.part(self.span)
    }

    /// Returns whether it can change anything outside of its session.
    pub fn changes_cluster(&self) -> bool {
        use StatementTree::{Control, Create, CreateType, Drop, DropType, InsertSelect, InsertValues, Refresh};
        matches!(
            self.tree,
            Create(_)
                | CreateType { .. }
                | Drop(_)
                | DropType { .. }
                | InsertSelect { .. }
                | InsertValues(_)
                | Refresh(..)
                | Control(..)
        )
    }

    /// Returns whether it is a `SELECT`.
    pub fn is_select(&self) -> bool {
        matches!(self.tree, StatementTree::Select(_))
    }

    /// Returns whether it is a `SELECT` that does not end by itself.
    pub fn is_following(&self) -> bool {
        matches!(&self.tree, StatementTree::Select(select) if select.emit.is_some())
    }

    pub(crate) fn part(&self, span: Span) -> &'a str {
        &self.script[span.start..span.end]
    }
}

/// Parses all statements of a script. The last one needs no semicolon.
pub fn parse(script: &str) -> Result<Vec<Statement<'_>>, SqlError> {
    parse_with(script, &[])
}

/// Like [`parse`], with the values of `$1`, `$2` and so on. A value is never read as SQL.
pub fn parse_with<'a>(script: &'a str, parameters: &[Value]) -> Result<Vec<Statement<'a>>, SqlError> {
    let mut statements = Vec::new();
    let mut postgres = None;
    let mut unused_dialect = None;
    each_statement(script, |tokens, span| {
        let tree = tree_of(script, tokens, parameters, postgres.as_ref())?;
        unused_dialect = None;
        match tree {
            StatementTree::Set { name, value } if name == Dialect::SETTING => {
                postgres = match value.as_deref() {
                    Some("postgresql") => Some(PgContext::of_values(parameters)),
                    Some("ottla") | None => None,
                    Some(other) => {
                        return Err(span.error(format!("the dialect {other} is neither ottla nor postgresql")));
                    }
                };
                unused_dialect = Some(span);
            }
            tree => {
                let dialect = if postgres.is_some() { Dialect::Postgres } else { Dialect::Ottla };
                statements.push(Statement { tree, span, dialect, is_joined_later: false, script });
            }
        }
        Ok(())
    })?;
    if let Some(span) = unused_dialect {
        return Err(span.error("a dialect holds only for the statements behind it in the same script"));
    }
    mark_joined_tables(&mut statements);
    Ok(statements)
}

/// Parses one statement in the dialect `postgresql`.
pub fn parse_postgres<'a>(script: &'a str, context: &PgContext) -> Result<Statement<'a>, SqlError> {
    let mut statements = Vec::new();
    let parsed = each_statement(script, |tokens, span| {
        statements.push(Statement {
            tree: tree_of(script, tokens, &[], Some(context))?,
            span,
            dialect: Dialect::Postgres,
            is_joined_later: false,
            script,
        });
        Ok(())
    });
    let only = parsed.and_then(|()| statements.try_into().map_err(|_| SqlError::new("expected one statement")));
    only.map(|[only]: [_; 1]| only).map_err(|error| error.of_class(ErrorClass::Syntax))
}

/// Passes the tokens and the place of each statement to `take`. The last token is `End`.
pub(super) fn each_statement<'a>(
    script: &'a str,
    mut take: impl FnMut(Vec<SqlToken<'a>>, Span) -> Checked<()>,
) -> Checked<()> {
    let mut tokenizer = Tokenizer::new(script);
    let mut tokens: Vec<SqlToken<'_>> = Vec::new();
    loop {
        let token = tokenizer.next_token()?;
        if !matches!(token.kind, TokenKind::End | TokenKind::Symbol(";")) {
            if token.span.end - tokens.first().unwrap_or(&token).span.start > STATEMENT_BYTES_MAX {
                return Err(token.span.error(format!("the statement has more than {STATEMENT_BYTES_MAX} bytes")));
            }
            tokens.push(token);
            continue;
        }
        if let (Some(first), Some(last)) = (tokens.first(), tokens.last()) {
            let span = first.span.to(last.span);
            tokens.push(SqlToken { kind: TokenKind::End, span: Span { start: span.end, end: span.end } });
            take(std::mem::take(&mut tokens), span)?;
        }
        if token.kind == TokenKind::End {
            return Ok(());
        }
    }
}

fn tree_of(
    script: &str,
    tokens: Vec<SqlToken<'_>>,
    parameters: &[Value],
    postgres: Option<&PgContext>,
) -> Checked<StatementTree> {
    let mut parser =
        SqlParser::new(script, if postgres.is_some() { without_schemas(tokens) } else { tokens }, parameters);
    parser.postgres = postgres;
    parser.refuse_postgres_statement()?;
    parser.whole_statement()
}

impl SqlParser<'_> {
    fn whole_statement(&mut self) -> Checked<StatementTree> {
        if let Some((words, remedy)) = UNSUPPORTED.iter().find(|(words, _)| self.sees(words)) {
            return Err(self.span().error(format!("{words} is not supported; {remedy}")));
        }
        let tree = self.statement()?;
        if *self.peek(0) == TokenKind::End { Ok(tree) } else { Err(self.expected("the end of the statement")) }
    }

    fn statement(&mut self) -> Checked<StatementTree> {
        Ok(if self.sees_query() || self.sees("(") {
            StatementTree::Select(self.select()?)
        } else if self.takes("CREATE TYPE") {
            let if_exists = if self.takes("IF NOT EXISTS") { IfExists::Keep } else { IfExists::Fail };
            let name = self.identifier()?;
            self.require("AS")?;
            StatementTree::CreateType { name, of: self.type_syntax()?, if_exists }
        } else if self.takes("CREATE") {
            StatementTree::Create(self.create()?)
        } else if self.takes("DROP TYPE") {
            StatementTree::DropType { may_be_missing: self.takes("IF EXISTS"), name: self.identifier()? }
        } else if self.takes("DROP") {
            let is_view = self.takes("MATERIALIZED VIEW") || self.takes("VIEW");
            StatementTree::Drop(DropRelation {
                kind: if is_view { RelationKind::Table } else { self.relation_kind()? },
                is_view,
                may_be_missing: self.takes("IF EXISTS"),
                name: self.topic_like()?,
                deletes_topic: self.takes("DELETE TOPIC"),
            })
        } else if self.takes("REFRESH") {
            self.require("MATERIALIZED VIEW")?;
            // Readers are never blocked, so PostgreSQL's word for that changes nothing.
            self.takes("CONCURRENTLY");
            StatementTree::Refresh(self.topic_like()?, self.properties()?)
        } else if self.takes("INSERT INTO") {
            self.insert()?
        } else if self.takes("SET") {
            let name = self.text()?;
            self.require("=")?;
            StatementTree::Set { name, value: Some(self.text()?) }
        } else if self.takes("UNSET") {
            StatementTree::Set { name: self.text()?, value: None }
        } else if let Some(action) = self.choice(&ACTIONS) {
            StatementTree::Control(action, self.topic_like()?)
        } else if self.takes("ASSERT") {
            self.assertion()?
        } else {
            self.inspection()?
        })
    }

    fn inspection(&mut self) -> Checked<StatementTree> {
        let tree = if self.takes("SHOW") || self.takes("LIST") {
            let expected = "STREAMS, TABLES, VIEWS, QUERIES, TOPICS, TYPES, FUNCTIONS or PROPERTIES";
            StatementTree::Show(self.choice(&LISTS).ok_or_else(|| self.expected(expected))?)
        } else if self.takes("DESCRIBE FUNCTION") {
            StatementTree::DescribeFunction(self.identifier()?)
        } else if self.takes("DESCRIBE EXTENDED") || self.takes("DESCRIBE") {
            StatementTree::Describe(self.topic_like()?)
        } else if !self.takes("EXPLAIN") {
            return Err(self.expected("a statement, such as SELECT, CREATE, INSERT INTO, DROP, SHOW or DESCRIBE"));
        } else if self.sees_query() {
            StatementTree::ExplainSelect(self.select()?)
        } else {
            StatementTree::ExplainQuery(self.explained_query()?)
        };
        self.takes("EXTENDED");
        Ok(tree)
    }

    /// A query may be called `CREATE` or `INSERT`, so only a further word shows that a statement begins here.
    fn explained_query(&mut self) -> Checked<Identifier> {
        let name = self.topic_like()?;
        let is_statement = !name.is_quoted && ["CREATE", "INSERT"].contains(&name.name().as_str());
        if is_statement && *self.peek(0) != TokenKind::End && !self.sees("EXTENDED") {
            return Err(name.span.error(format!(
                "EXPLAIN {} is not supported; write EXPLAIN before its SELECT, or before the name of a stored query or view",
                name.name()
            )));
        }
        Ok(name)
    }

    fn relation_kind(&mut self) -> Checked<RelationKind> {
        self.choice(&KINDS).ok_or_else(|| self.expected("MATERIALIZED VIEW, STREAM, TABLE or TYPE"))
    }

    fn create(&mut self) -> Checked<CreateRelation> {
        let usual = if self.takes("OR REPLACE") { IfExists::Replace } else { IfExists::Fail };
        let is_view = self.takes("MATERIALIZED VIEW");
        let is_read_only = !is_view && self.takes("SOURCE");
        let kind = if is_view { RelationKind::Table } else { self.relation_kind()? };
        let if_exists = if self.takes("IF NOT EXISTS") { IfExists::Keep } else { usual };
        let name = self.identifier()?;
        if self.sees(".") || self.sees("-") {
            return Err(self.span().error("a new name needs backticks around it if it has a dot or a hyphen"));
        }
        if is_view && self.sees("(") {
            return Err(self.span().error("the columns of a view get their names with AS in its SELECT"));
        }
        let columns = if self.takes("(") { self.list_until(")", Self::column)? } else { Vec::new() };
        let properties = self.properties()?;
        let has_query = if is_view {
            self.require("AS").map(|()| true)?
        } else {
            columns.is_empty() && !is_read_only && self.takes("AS")
        };
        let select = has_query.then(|| self.select()).transpose()?;
        Ok(CreateRelation { kind, name, if_exists, is_read_only, is_view, columns, properties, select })
    }

    fn properties(&mut self) -> Checked<Vec<Property>> {
        if self.takes("WITH (") { self.list_until(")", Self::property) } else { Ok(Vec::new()) }
    }

    fn column(&mut self) -> Checked<ColumnSyntax> {
        let name = self.identifier()?;
        let of = self.type_syntax()?;
        let role = if self.takes("KEY") || self.takes("PRIMARY KEY") {
            ColumnRole::Key
        } else if self.takes("HEADERS") {
            ColumnRole::Header(None)
        } else if self.takes("HEADER (") {
            let header = self.text()?;
            self.require(")").map(|()| ColumnRole::Header(Some(header)))?
        } else {
            ColumnRole::Value
        };
        Ok(ColumnSyntax { name, of, role })
    }

    fn property(&mut self) -> Checked<Property> {
        let span = self.span();
        let name = match self.peek(0) {
            TokenKind::Text(_) => Identifier { typed: self.text()?, is_quoted: false, span },
            _ => self.identifier()?,
        };
        self.require("=")?;
        let sign = if self.takes("-") { "-" } else { "" };
        let value = match self.peek(0) {
            TokenKind::Text(text) => text.clone(),
            TokenKind::Number(digits) => format!("{sign}{digits}"),
            TokenKind::Word(word) if self.sees("TRUE") || self.sees("FALSE") => word.to_lowercase(),
            _ => return Err(self.expected("a number, TRUE, FALSE or a text in single quotes")),
        };
        self.advance();
        Ok(Property { name, value })
    }

    fn insert(&mut self) -> Checked<StatementTree> {
        let target = self.topic_like()?;
        if self.sees("WITH") {
            return Err(self.span().unsupported("INSERT INTO … WITH"));
        }
        if self.sees("SELECT") {
            return Ok(StatementTree::InsertSelect { target, select: self.select()? });
        }
        let columns = self.column_names()?;
        self.require("VALUES")?;
        let row = |values| RowSyntax { target: target.clone(), columns: columns.clone(), values };
        Ok(StatementTree::InsertValues(self.list(Self::values)?.into_iter().map(row).collect()))
    }

    fn assertion(&mut self) -> Checked<StatementTree> {
        if self.takes("NO MORE VALUES") {
            return Ok(StatementTree::AssertNoMore(self.topic_like()?));
        }
        let is_deletion = self.takes("NULL");
        self.require("VALUES")?;
        let target = self.topic_like()?;
        let columns = self.column_names()?;
        self.require(if is_deletion { "KEY" } else { "VALUES" })?;
        let row = RowSyntax { target, columns, values: self.values()? };
        Ok(if is_deletion { StatementTree::AssertDeletion(row) } else { StatementTree::AssertRow(row) })
    }

    pub(super) fn column_names(&mut self) -> Checked<Vec<Identifier>> {
        if self.takes("(") { self.list_until(")", Self::identifier) } else { Ok(Vec::new()) }
    }

    fn values(&mut self) -> Checked<Vec<Term>> {
        self.require("(")?;
        self.list_until(")", Self::term)
    }
}
