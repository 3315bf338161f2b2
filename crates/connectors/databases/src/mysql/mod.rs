//! Changes of MySQL and MariaDB, in place of Debezium's `MySqlConnector` and `MariaDbConnector`.
//!
//! The binlog names the columns of each row, so no history of schemas is kept. The catalogue adds what the binlog lacks.

mod binlog;
mod catalogue;
mod ddl;
mod gtid;
mod image;
mod place;
mod server;
mod settings;
mod snapshot;
mod types;

use crate::changes::{Common, Database, Offset, Patterns, Start};
use ottla_connector::data::{Field, Type};
use ottla_connector::{About, Done, Schema};
use server::Server;
use std::sync::Arc;

const VERSION: &str = "3.7.1.Final";

/// The connectors differ only in their names. What the server is, it says itself.
pub(crate) struct Binlog<const IS_MARIADB: bool>(Arc<Server>);

pub(crate) type MySql = Binlog<false>;
pub(crate) type MariaDb = Binlog<true>;

impl<const IS_MARIADB: bool> Database for Binlog<IS_MARIADB> {
    const ABOUT: About = if IS_MARIADB {
        About { name: "MariaDbConnector", java: &["io.debezium.connector.mariadb.MariaDbConnector"], version: VERSION }
    } else {
        About { name: "MySqlConnector", java: &["io.debezium.connector.mysql.MySqlConnector"], version: VERSION }
    };
    const JAVA_TASK: &'static str = if IS_MARIADB {
        "io.debezium.connector.mariadb.MariaDbConnectorTask"
    } else {
        "io.debezium.connector.mysql.MySqlConnectorTask"
    };
    const CONNECTOR: &'static str = if IS_MARIADB { "mariadb" } else { "mysql" };
    const HAS_SCHEMAS: bool = false;
    type Settings = settings::MySqlSettings;
    type Session = snapshot::Queries;
    type Stream = binlog::BinlogStream;
    type View = snapshot::BinlogView;

    fn source_fields() -> Vec<Field> {
        let required = |name, kind| Field::new(name, Schema::of(kind));
        let optional = |name, kind| Field::new(name, Schema::of(kind).optional());
        vec![
            optional("table", Type::String),
            required("server_id", Type::Int64),
            optional("gtid", Type::String),
            required("file", Type::String),
            required("pos", Type::Int64),
            required("row", Type::Int32),
            optional("thread", Type::Int64),
            optional("query", Type::String),
        ]
    }

    async fn open(settings: Self::Settings, common: Arc<Common>) -> Done<Self> {
        let server = Server::open(settings, common, Self::CONNECTOR).await?;
        binlog::check_privilege(&server).await?;
        Ok(Binlog(server))
    }

    async fn session(&self) -> Done<Self::Session> {
        snapshot::Queries::open(&self.0).await
    }

    async fn view(&self, wanted: &Patterns) -> Done<Self::View> {
        snapshot::BinlogView::open(&self.0, wanted).await
    }

    async fn stream(&self, from: Option<&Offset>) -> Done<Start<Self::Stream>> {
        Box::pin(binlog::open(&self.0, from)).await
    }
}
