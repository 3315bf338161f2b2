//! Serves the tables of a lake as a read-only Iceberg REST catalog. It hands out no keys for the store.

use super::TableName;
use super::path::PathCatalog;
use crate::LakeConfig;
use crate::error::TableError;
use crate::store::Folder;
use ctutils::CtEq;
use ottla_host::setting::Fault;
use ottla_host::{CollectTree, Host, Tasks};
use ottla_net::http::header::{AUTHORIZATION, HeaderValue, WWW_AUTHENTICATE};
use ottla_net::http::{Handler, Head, Method, Query, Request, Response, StatusCode, empty, response};
use ottla_web::login::LoginRequirement;
use ottla_web::{Limits, NoRoute, Origins, Port, Ports, Route, Routes, Sites};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::sync::Arc;

const LIMITS: Limits = Limits { connections: 256, body_bytes: 1 << 20 };
const JSON: &str = "application/json";

/// The port of the REST catalog.
pub struct CatalogServer(Ports);

struct Server {
    catalog: PathCatalog,
    routes: Routes<Resource>,
    sites: Sites,
    token: String,
    /// Whether the lake's directory is made with the first table.
    is_lazy: bool,
}

#[derive(Clone, Copy)]
enum Resource {
    Config,
    Namespaces,
    Namespace,
    Tables,
    Table,
}

static RESOURCES: [Resource; 5] =
    [Resource::Config, Resource::Namespaces, Resource::Namespace, Resource::Tables, Resource::Table];

impl Route for Resource {
    fn method(&self) -> &'static str {
        "GET"
    }

    fn path(&self) -> String {
        let path = match self {
            Resource::Config => "config",
            Resource::Namespaces => "namespaces",
            Resource::Namespace => "namespaces/{namespace}",
            Resource::Tables => "namespaces/{namespace}/tables",
            Resource::Table => "namespaces/{namespace}/tables/{table}",
        };
        format!("/v1/{path}")
    }
}

impl CatalogServer {
    /// Opens the port that the settings name, if they name one. It waits on `waiting`, and requests run on `host`.
    ///
    /// # Errors
    /// The port or the store cannot be used.
    pub async fn open(waiting: &dyn Tasks, host: &Host, config: &LakeConfig) -> Result<Option<CatalogServer>, Fault> {
        let Some((origin, location)) = config.listener.as_ref().zip(config.location()) else { return Ok(None) };
        let demand = "ottla.lake.ssl.client.auth";
        ottla_web::check_client_auth(demand, config.given.get(demand), [origin])?;
        let catalog = PathCatalog { host: host.clone(), lake: Folder::open(host, location, &config.store)? };
        let port =
            Port::open(host, origin, LIMITS, |name| config.given.get(&format!("ottla.lake.{name}")).cloned()).await;
        let port = port.map_err(|error| Fault(format!("{}={origin}: {error}", LakeConfig::LISTENERS)))?;
        let sites = Sites {
            origins: Origins::Listed(Vec::new()),
            hosts: config.rows.hosts.clone(),
            hosts_setting: LakeConfig::ALLOWED_HOSTS,
            ..Sites::default()
        };
        let token = config.rows.token.clone();
        let server = Server { catalog, routes: Routes::new(&RESOURCES), sites, token, is_lazy: config.makes_directory };
        let mut ports = Ports::default();
        ports.serve(waiting, port, Arc::new(server));
        Ok(Some(CatalogServer(ports)))
    }

    /// Returns where clients reach it.
    #[must_use]
    pub fn url(&self) -> &str {
        self.0.url()
    }
}

impl Drop for CatalogServer {
    fn drop(&mut self) {
        self.0.close();
    }
}

fn error(status: StatusCode, kind: &str, message: &str) -> Response {
    response(status, JSON, json!({"error": {"message": message, "type": kind, "code": status.as_u16()}}).to_string())
}

fn success(body: &Json) -> Response {
    response(StatusCode::OK, JSON, body.to_string())
}

impl Handler for Server {
    async fn refusal(&self, head: &mut Head) -> Option<Response> {
        let requirement = if self.token.is_empty() { LoginRequirement::Nothing } else { LoginRequirement::Login };
        if let Err(foreign) = self.sites.check(head, requirement) {
            return Some(error(StatusCode::FORBIDDEN, "ForbiddenException", &foreign.to_string()));
        }
        let given =
            head.headers.get(AUTHORIZATION).and_then(|value| value.as_bytes().split_at_checked("Bearer ".len()));
        let given = given.filter(|(scheme, _)| scheme.eq_ignore_ascii_case(b"Bearer ")).map(|(_, token)| token);
        if self.token.is_empty() || given.is_some_and(|token| token.ct_eq(self.token.as_bytes()).to_bool()) {
            return None;
        }
        let mut refusal =
            error(StatusCode::UNAUTHORIZED, "NotAuthorizedException", "Send ottla.lake.token as a bearer token.");
        refusal.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        Some(refusal)
    }

    async fn respond(&self, request: Request) -> Response {
        let reads = matches!(*request.method(), Method::GET | Method::HEAD);
        let matched = match self.routes.find(request.method(), request.uri().path()) {
            Ok(matched) => matched,
            Err(NoRoute::Malformed) => {
                return error(StatusCode::BAD_REQUEST, "BadRequestException", "The path is malformed.");
            }
            Err(NoRoute::Path) if reads => {
                return error(
                    StatusCode::NOT_FOUND,
                    "NotFoundException",
                    "This Iceberg REST catalog begins at /v1/config.",
                );
            }
            Err(NoRoute::Path | NoRoute::Method(_)) => {
                return error(
                    StatusCode::FORBIDDEN,
                    "ForbiddenException",
                    "This catalog only reads. Its tables are filled from topics.",
                );
            }
        };
        let parent = Query::parse(request.uri().query()).get("parent").unwrap_or_default().to_owned();
        let namespace = matched.parameters.get("namespace").unwrap_or(&parent);
        match Box::pin(self.serve(*matched.route, namespace, matched.parameters.get("table").unwrap_or_default())).await
        {
            Ok(found) if request.method() == Method::HEAD && found.status() == StatusCode::OK => {
                empty(StatusCode::NO_CONTENT)
            }
            Ok(found) => found,
            Err(why) => error(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailableException", &why.to_string()),
        }
    }
}

impl Server {
    async fn serve(&self, resource: Resource, namespace: &str, table: &str) -> Result<Response, TableError> {
        let inside = async || {
            Ok::<_, TableError>(
                self.tables().await?.into_iter().filter(|name| name.namespace == namespace).collect::<Vec<_>>(),
            )
        };
        let body = match resource {
            Resource::Config => json!({"defaults": {}, "overrides": {}, "endpoints": endpoints()}),
            Resource::Namespaces if namespace.is_empty() => {
                let names: BTreeSet<[String; 1]> =
                    self.tables().await?.into_iter().map(|name| [name.namespace]).collect_tree();
                json!({"namespaces": names})
            }
            Resource::Table => return self.table(&format!("{namespace}.{table}")).await,
            Resource::Namespaces | Resource::Namespace | Resource::Tables => {
                let names = inside().await?;
                if names.is_empty() {
                    return Ok(error(
                        StatusCode::NOT_FOUND,
                        "NoSuchNamespaceException",
                        &format!("Namespace does not exist: {namespace}"),
                    ));
                }
                let identifiers: Vec<Json> =
                    names.iter().map(|name| json!({"namespace": [namespace], "name": name.name})).collect();
                match resource {
                    Resource::Tables => json!({"identifiers": identifiers}),
                    Resource::Namespace => json!({"namespace": [namespace], "properties": {}}),
                    Resource::Config | Resource::Namespaces | Resource::Table => json!({"namespaces": []}),
                }
            }
        };
        Ok(success(&body))
    }

    /// Returns whether the quick start has not made the lake's directory yet.
    fn is_unmade(&self) -> bool {
        self.is_lazy && matches!(self.catalog.host.disk.stat(self.catalog.lake.location().as_ref()), Ok(None))
    }

    async fn tables(&self) -> Result<Vec<TableName>, TableError> {
        if self.is_unmade() { Ok(Vec::new()) } else { self.catalog.tables().await }
    }

    async fn table(&self, name: &str) -> Result<Response, TableError> {
        let newest = match TableName::parse(name).filter(|_| !self.is_unmade()) {
            Some(name) => self.catalog.newest(&name).await?,
            None => None,
        };
        let Some(newest) = newest else {
            return Ok(error(StatusCode::NOT_FOUND, "NoSuchTableException", &format!("Table does not exist: {name}")));
        };
        let start = format!(r#"{{"metadata-location":{},"config":{{}},"metadata":"#, json!(newest.path));
        Ok(response(StatusCode::OK, JSON, [start.as_bytes(), &newest.bytes, b"}"].concat()))
    }
}

/// Returns the routes as the protocol spells them, so that clients try no others.
fn endpoints() -> Vec<String> {
    let line =
        |method: &str, resource: &Resource| format!("{method} {}", resource.path().replace("/v1/", "/v1/{prefix}/"));
    let heads = [Resource::Namespace, Resource::Table].map(|resource| line("HEAD", &resource));
    RESOURCES[1..].iter().map(|resource| line("GET", resource)).chain(heads).collect()
}
