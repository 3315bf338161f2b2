//! Changes of PostgreSQL, in place of Debezium's `PostgresConnector`.

mod catalogue;
mod publication;
mod server;
mod settings;
mod slot;
mod snapshot;
mod stream;
mod types;
mod unlogged;
mod wire;

use crate::changes::{Common, Database, Offset, Patterns, Start};
use ottla_connector::data::Field;
use ottla_connector::{About, Done, Fault};
use publication::IdentityRule;
use server::Server;
use settings::PostgresSettings;
use snapshot::{PostgresSession, PostgresView};
use std::sync::Arc;
use stream::{Messages, Place, PostgresStream};
use wire::Connection;

pub(crate) struct Postgres {
    server: Arc<Server>,
    messages: Arc<Messages>,
    identities: Vec<IdentityRule>,
}

impl Database for Postgres {
    const ABOUT: About = About {
        name: "PostgresConnector",
        java: &["io.debezium.connector.postgresql.PostgresConnector"],
        version: "3.7.1.Final",
    };
    const JAVA_TASK: &'static str = "io.debezium.connector.postgresql.PostgresConnectorTask";
    const CONNECTOR: &'static str = "postgresql";
    const HAS_SCHEMAS: bool = true;
    type Settings = PostgresSettings;
    type Session = PostgresSession;
    type Stream = PostgresStream;
    type View = PostgresView;

    fn source_fields() -> Vec<Field> {
        server::source_fields()
    }

    async fn open(settings: PostgresSettings, common: Arc<Common>) -> Done<Postgres> {
        let identities = settings.identities.iter().map(|entry| IdentityRule::parse(entry)).collect::<Done<_>>()?;
        let messages = Messages::new(&common)?.into();
        Ok(Postgres { server: Box::pin(Server::open(settings, common)).await?.into(), messages, identities })
    }

    async fn session(&self) -> Done<PostgresSession> {
        PostgresSession::open(self.server.clone()).await
    }

    async fn view(&self, wanted: &Patterns) -> Done<PostgresView> {
        PostgresView::open(self.server.clone(), wanted).await
    }

    async fn stream(&self, from: Option<&Offset>) -> Done<Start<PostgresStream>> {
        let mut connection = self.server.connect().await?;
        publication::prepare(&mut connection, &self.server, &self.identities).await?;
        self.open_slot(connection, from).await
    }

    async fn stream_again(&self, from: &Offset) -> Done<Start<PostgresStream>> {
        self.open_slot(self.server.connect().await?, Some(from)).await
    }
}

impl Postgres {
    async fn open_slot(&self, mut connection: Connection, from: Option<&Offset>) -> Done<Start<PostgresStream>> {
        let server = &self.server;
        let place = match from.map(Place::read) {
            None => slot::begin(&mut connection, server).await?,
            Some(None) => return Err(Fault::stuck("the stored offset has no field lsn; correct or reset the offsets")),
            Some(Some(place)) => match slot::resume(&mut connection, server, place).await? {
                Ok(place) => place,
                Err(why) => return Ok(Start::Gone(why)),
            },
        };
        Box::pin(PostgresStream::open(server.clone(), self.messages.clone(), connection, place)).await.map(Start::Open)
    }
}
