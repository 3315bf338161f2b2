//! The connection to a deployment of MongoDB, and the settings that both connectors have for it.

mod setback;
mod tls;
mod uri;

pub(crate) use setback::{Patience, Setback, UNAUTHORIZED, code_of};
pub(crate) use uri::Uri;

use mongodb::bson::{Document, doc};
use mongodb::options::{
    Acknowledgment, ClientOptions, DriverInfo, ReadPreference, SelectionCriteria, ServerApi, ServerApiVersion, Tls,
};
use mongodb::{Client, error::ErrorKind};
use ottla_connector::{Done, Fault, Kind, OldName, Properties, Setting, Valid, host};
use std::time::Duration;

/// The collection in which sinks keep their offsets, and which sources leave out.
pub(crate) const OFFSETS_COLLECTION: &str = "ottla_connect_offsets";
/// The databases of the server itself.
pub(crate) const INTERNAL_DATABASES: [&str; 3] = ["admin", "config", "local"];
/// A server that takes longer for a trial login is left to the task, which waits for it.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The connections to one server, unless the URI has `maxPoolSize`. Java's driver has this default, and Rust's has 10.
const POOL_SIZE: u32 = 100;
/// After this time without a server, the status of a task names the reason.
const SELECTION_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) const API: Setting = Setting::new("server.api.version", Kind::String, "")
    .valid(Valid::OneOf(&["", "1"]))
    .low()
    .doc("Version of MongoDB's Stable API that commands declare.");
pub(crate) const API_STRICT: Setting = Setting::new("server.api.strict", Kind::Boolean, "false")
    .low()
    .doc("Whether the server refuses commands outside of the Stable API.");
pub(crate) const API_DEPRECATION: Setting = Setting::new("server.api.deprecation.errors", Kind::Boolean, "false")
    .low()
    .doc("Whether the server refuses commands that the Stable API deprecates.");
/// MongoDB's manual has this spelling.
pub(crate) const OLD_DEPRECATION: OldName = OldName::of("server.api.deprecationErrors", API_DEPRECATION.name);

/// Declares settings like `settings!`, and appends the rows of the connection. The body must have its `;`.
macro_rules! settings_with_server {
    ($vis:vis struct $name:ident { $($body:tt)* }) => {
        ottla_connector::settings! { $vis struct $name {
            $($body)*
            $crate::server::API,
            $crate::server::API_STRICT,
            $crate::server::API_DEPRECATION,
            Setting::new("connection.ssl.truststore", Kind::String, "")
                .doc("JKS, PKCS12 or PEM file with the authorities that are trusted for TLS. Without it, those of the system are."),
            Setting::new("connection.ssl.truststorePassword", Kind::Password, "").doc("Password of the truststore."),
            Setting::new("connection.ssl.keystore", Kind::String, "").doc("JKS, PKCS12 or PEM file with the client's certificate and key."),
            Setting::new("connection.ssl.keystorePassword", Kind::Password, "").doc("Password of the keystore and its key."),
            Setting::new("mongo.custom.auth.mechanism.enable", Kind::Boolean, "false").low()
                .refused("a provider of credentials is a Java class; log in by connection.uri, or set connector.runtime=java"),
            Setting::new("provider", Kind::String, "").low().without_effect("it only labels connections"),
        } }
    };
}

pub(crate) use settings_with_server;

#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) client: Client,
    /// The hosts, for messages.
    pub(crate) hosts: String,
    /// None if the server was away at the start.
    pub(crate) is_standalone: Option<bool>,
    /// Why the server was away at the start.
    absence: Option<String>,
}

impl Server {
    /// Tries the login. A server that is away is no fault.
    pub(crate) async fn open(uri: &Uri, given: &Properties) -> Done<Server> {
        let mut options =
            Box::pin(ClientOptions::parse(&uri.for_driver).into_future()).await.map_err(|error| match *error.kind {
                ErrorKind::DnsResolve { message, .. } => {
                    Fault::Retry(format!("connection.uri has no servers: {message}"))
                }
                other => uri.invalid(&other),
            })?;
        options.server_selection_timeout = Some(SELECTION_TIMEOUT);
        // Each partition's request takes a connection, so a small pool would make partitions wait for each other.
        options.max_pool_size.get_or_insert(options.min_pool_size.unwrap_or(0).max(POOL_SIZE));
        options.driver_info =
            Some(DriverInfo::builder().name("ottla").version(env!("CARGO_PKG_VERSION").to_owned()).build());
        options.server_api = stable_api(given)?;
        if let Some(concern) = &mut options.write_concern {
            // With only `wtimeoutMS` or `journal`, the server would take its default, which may be `w=1`.
            concern.w.get_or_insert(Acknowledgment::Majority);
        }
        // The driver reads these files once, when the client is made.
        let _files = match &mut options.tls {
            Some(Tls::Enabled(tls)) => tls::export(given, tls)?,
            Some(Tls::Disabled) | None => Vec::new(),
        };
        let has_login = options.credential.is_some();
        let client = Client::with_options(options).map_err(|error| uri.invalid(&error.kind))?;
        let mut server = Server { client, hosts: uri.hosts.clone(), is_standalone: None, absence: None };
        let trial = async {
            let is_standalone = server.asks_if_standalone().await?;
            if !has_login && server.needs_login().await {
                return Err(Setback::Stuck(format!(
                    "connection.uri has no user, but MongoDB at {} needs a login",
                    uri.hosts
                )));
            }
            Ok(is_standalone)
        };
        match host().within(TRIAL_TIMEOUT, Box::pin(trial)).await {
            Some(Err(Setback::Stuck(why))) => return Err(Fault::Stuck(why)),
            Some(Ok(is_standalone)) => server.is_standalone = Some(is_standalone),
            Some(Err(Setback::Later(why))) => server.absence = Some(why),
            None => {}
        }
        Ok(server)
    }

    /// Returns the patience of a new reader or writer, which shows at once if the server was away.
    pub(crate) fn patience(&self) -> Patience {
        let mut patience = Patience::default();
        self.absence.iter().for_each(|why| patience.show_retry(why));
        patience
    }

    async fn needs_login(&self) -> bool {
        let command = doc! { "listDatabases": 1, "nameOnly": true, "authorizedDatabases": true };
        self.client
            .database("admin")
            .run_command(command)
            .await
            .is_err_and(|error| code_of(&error) == Some(UNAUTHORIZED))
    }

    /// Returns whether the server is neither a member of a replica set nor a router. It then has no transactions.
    pub(crate) async fn asks_if_standalone(&self) -> Result<bool, Setback> {
        let any = SelectionCriteria::ReadPreference(ReadPreference::PrimaryPreferred { options: None });
        let admin = self.client.database("admin");
        let mut hello = admin.run_command(doc! { "hello": 1 }).selection_criteria(any.clone()).await;
        if hello.as_ref().is_err_and(|error| code_of(error) == Some(setback::COMMAND_NOT_FOUND)) {
            hello = admin.run_command(doc! { "isMaster": 1 }).selection_criteria(any).await;
        }
        let hello: Document = hello.map_err(|error| self.setback(&error))?;
        Ok(!["setName", "isreplicaset", "msg"].iter().any(|name| hello.contains_key(name)))
    }

    /// Returns the type of a collection, such as `timeseries`, or None if it does not exist.
    pub(crate) async fn kind(&self, database: &str, collection: &str) -> Result<Option<String>, Setback> {
        let command = doc! { "listCollections": 1, "filter": { "name": collection }, "nameOnly": true, "authorizedCollections": true };
        let listed = self.client.database(database).run_command(command).await;
        let listed = listed.map_err(|error| self.setback(&error))?;
        let first = listed
            .get_document("cursor")
            .ok()
            .and_then(|cursor| cursor.get_array("firstBatch").ok()?.first()?.as_document());
        Ok(first.map(|entry| entry.get_str("type").unwrap_or("collection").to_owned()))
    }

    pub(crate) fn setback(&self, error: &mongodb::error::Error) -> Setback {
        Setback::of_error(&self.hosts, error)
    }
}

fn stable_api(given: &Properties) -> Done<Option<ServerApi>> {
    let builder = ServerApi::builder().version(ServerApiVersion::V1);
    let api =
        builder.strict(API_STRICT.field::<bool>(given)?).deprecation_errors(API_DEPRECATION.field::<bool>(given)?);
    Ok((!API.field::<String>(given)?.is_empty()).then(|| api.build()))
}

/// Returns why a database cannot have this name.
pub(crate) fn check_database(name: &str) -> Result<(), &'static str> {
    let is_valid = (1..64).contains(&name.len()) && !name.contains(['/', '\\', '.', ' ', '"', '$', '\0']);
    if is_valid { Ok(()) } else { Err("the name of a database has 1 to 63 bytes, and no space or any of / \\ . \" $") }
}

/// Returns why a collection cannot have this name.
pub(crate) fn check_collection(name: &str) -> Result<(), &'static str> {
    let is_valid = !name.is_empty() && !name.contains(['$', '\0']) && !name.starts_with("system.");
    if is_valid {
        Ok(())
    } else {
        Err("the name of a collection is not empty, has no $, and does not begin with system.")
    }
}
