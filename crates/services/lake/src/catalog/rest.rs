//! The client of a foreign catalog with Iceberg's REST protocol.

mod commit;
pub(crate) mod owner;
mod session;

use super::path::Version;
use super::{Grant, Loaded, TableName};
use crate::error::TableError;
use crate::format::fields::{Field, schema_json};
use crate::format::metadata::{Metadata, Properties, Update};
use crate::store::{Folder, normal, with_vended};
use commit::{requirements, updates};
use ottla_host::Host;
use ottla_host::setting::{Fault, Kind, Setting};
use ottla_net::http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use ottla_net::http::{HeaderMap, HttpEndpoint, Method, Response, StatusCode, bearer, header_value, request};
use ottla_objects::StoreSettings;
use ottla_objects::s3::{S3Config, Signer};
use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use session::{Link, Session};
use std::sync::Arc;
use std::time::Duration;

const URI: &str = "ottla.lake.catalog.uri";
const SIGNED: &str = "ottla.lake.catalog.rest.sigv4-enabled";
const TIMEOUT: Duration = Duration::from_secs(60);
/// What a catalog hands out with a table is replaced after half of its lifetime, or after this time.
const GRANT_MS_MAX: i64 = 300_000;
/// The characters of a catalog's message that an error repeats.
const EXCERPT_CHARS: usize = 400;

ottla_host::settings! {
    #[derive(Clone)]
    pub(crate) struct RestSettings {
        uri: String = Setting::new(URI, Kind::String, "")
            .doc("URL of a foreign Iceberg REST catalog to which tables are committed. It also takes `ottla.lake.catalog.header.NAME` and `ottla.lake.catalog.ssl.*`."),
        warehouse: String = Setting::new("ottla.lake.catalog.warehouse", Kind::String, "").doc("Warehouse in the foreign catalog."),
        prefix: String = Setting::new("ottla.lake.catalog.prefix", Kind::String, "").low()
            .doc("Prefix in the paths of the foreign catalog, if it does not name one itself."),
        token: String = Setting::new("ottla.lake.catalog.token", Kind::Password, "").doc("Bearer token for the foreign catalog."),
        credential: String = Setting::new("ottla.lake.catalog.credential", Kind::Password, "")
            .doc("`client_id:client_secret` with which tokens for the foreign catalog are obtained."),
        scope: String = Setting::new("ottla.lake.catalog.scope", Kind::String, "catalog").low()
            .doc("OAuth scope of the tokens for the foreign catalog. Apache Polaris needs `PRINCIPAL_ROLE:ALL`."),
        audience: String = Setting::new("ottla.lake.catalog.audience", Kind::String, "").low()
            .doc("OAuth audience of the tokens for the foreign catalog."),
        resource: String = Setting::new("ottla.lake.catalog.resource", Kind::String, "").low()
            .doc("OAuth resource of the tokens for the foreign catalog."),
        token_uri: String = Setting::new("ottla.lake.catalog.oauth2-server-uri", Kind::String, "")
            .doc("URL that issues tokens for the foreign catalog. By default: its own `v1/oauth/tokens`."),
        is_signed: bool = Setting::new(SIGNED, Kind::Boolean, "false")
            .doc("Whether requests to the foreign catalog are signed with the keys of the lake's bucket, as AWS Glue and S3 Tables demand."),
        signing_name: String = Setting::new("ottla.lake.catalog.rest.signing-name", Kind::String, "execute-api")
            .doc("Service in the signatures for the foreign catalog, such as `glue` or `s3tables`."),
        signing_region: Option<String> = Setting::new("ottla.lake.catalog.rest.signing-region", Kind::String, "").null().low()
            .doc("Region in the signatures for the foreign catalog. By default: that of the lake's bucket."),
    }
}

pub(crate) struct RestCatalog {
    host: Host,
    settings: RestSettings,
    given: Properties,
    signer: Option<Signer>,
    /// Where new tables go. Without it the catalog chooses.
    lake: Option<Folder>,
    store: StoreSettings,
    /// A leaf lock.
    session: Mutex<Option<Arc<Session>>>,
}

/// The method and the path of the request that a response belongs to.
#[derive(Clone)]
struct Asked(String);

impl RestSettings {
    pub(crate) const HEADER_PREFIX: &str = "ottla.lake.catalog.header.";

    pub(crate) fn is_used(&self) -> bool {
        !self.uri.is_empty()
    }

    pub(crate) fn check(&self, given: &Properties) -> Result<(), Fault> {
        match given.keys().find(|name| name.starts_with("ottla.lake.catalog.") && *name != URI) {
            _ if self.is_signed && !(self.token.is_empty() && self.credential.is_empty()) => {
                Err(Fault(format!("{SIGNED} takes the place of ottla.lake.catalog.token and .credential; remove them")))
            }
            _ if self.is_used() => self.endpoints(given).and_then(|_| headers(given)).map(drop),
            Some(name) => Err(Fault(format!("{name} needs {URI}"))),
            None => Ok(()),
        }
    }

    fn signer(&self, host: &Host, store: &StoreSettings) -> Result<Signer, Fault> {
        let unusable = |why: String| Fault(format!("{SIGNED}: {why}"));
        let config = S3Config::of("catalog", &store.clone().with("s3.region", self.signing_region.as_deref()))
            .map_err(|fault| unusable(fault.0))?;
        config.signer(host, &self.signing_name).map_err(|error| unusable(error.to_string()))
    }

    /// Returns the catalog and the issuer of its tokens.
    fn endpoints(&self, given: &Properties) -> Result<[HttpEndpoint; 2], Fault> {
        let tls = |name: &str| given.get(&format!("ottla.lake.catalog.{name}")).cloned();
        let open = |url: &str| HttpEndpoint::new(url, &tls).map_err(|error| Fault(format!("{URI}: {error}")));
        Ok([open(&self.uri)?, open(&self.issuer_parts().0)?])
    }

    /// Returns the URL of the tokens without its last segment, and that segment.
    fn issuer_parts(&self) -> (String, String) {
        let own = format!("{}/v1/oauth/tokens", self.uri.trim_end_matches('/'));
        let url = if self.token_uri.is_empty() { &own } else { &self.token_uri };
        let at = url.rfind('/').filter(|at| !url[..*at].ends_with('/')).unwrap_or(url.len());
        (url[..at].to_owned(), format!("/{}", url[at..].trim_start_matches('/')))
    }
}

fn headers(given: &Properties) -> Result<HeaderMap, Fault> {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    for (setting, value) in given {
        let Some(name) = setting.strip_prefix(RestSettings::HEADER_PREFIX) else { continue };
        let header = HeaderName::try_from(name).ok().zip(header_value(value).ok());
        let (name, value) = header.ok_or_else(|| Fault(format!("{setting} is no header of HTTP")))?;
        headers.insert(name, value);
    }
    Ok(headers)
}

impl RestCatalog {
    pub(crate) fn new(host: &Host, config: &crate::LakeConfig, lake: Option<Folder>) -> Result<RestCatalog, Fault> {
        let settings = config.foreign.clone();
        let signer = settings.is_signed.then(|| settings.signer(host, &config.store)).transpose()?;
        Ok(RestCatalog {
            host: host.clone(),
            settings,
            given: config.given.clone(),
            signer,
            lake,
            store: config.store.clone(),
            session: Mutex::default(),
        })
    }

    pub(super) async fn load(&self, name: &TableName) -> Result<Option<Loaded>, TableError> {
        let response = self.call(Method::GET, &table_path(name), &Json::Null).await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        self.loaded(&self.accepted(&response)?).map(Some)
    }

    pub(super) async fn create(
        &self,
        name: &TableName,
        fields: &[Field],
        properties: &Properties,
    ) -> Result<Loaded, TableError> {
        let mut properties = properties.clone();
        properties.insert("format-version".to_owned(), "2".to_owned());
        let mut body = json!({"name": name.name, "schema": schema_json(0, fields), "properties": properties});
        if let Some(lake) = &self.lake {
            body["location"] = json!(name.folder(lake)?.location());
        }
        self.require_namespace(&name.namespace).await?;
        let tables = format!("/namespaces/{}/tables", name.namespace);
        self.loaded(&self.accepted(&self.call(Method::POST, &tables, &body).await?)?)
    }

    async fn require_namespace(&self, name: &str) -> Result<(), TableError> {
        if self.call(Method::GET, &format!("/namespaces/{name}"), &Json::Null).await?.status() == StatusCode::NOT_FOUND
        {
            let request = json!({"namespace": [name], "properties": {}});
            self.accepted(&self.call(Method::POST, "/namespaces", &request).await?)?;
        }
        Ok(())
    }

    pub(super) async fn commit(&self, name: &TableName, base: &Loaded, update: &Update) -> Result<Loaded, TableError> {
        let body =
            json!({"requirements": requirements(&base.metadata, update), "updates": updates(&base.metadata, update)});
        let response = self.call_with(base.grant.token.as_deref(), Method::POST, &table_path(name), &body).await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Err(TableError::Conflict);
        }
        Ok(Loaded {
            metadata: self.metadata(&self.accepted(&response)?)?,
            folder: base.folder.clone(),
            version: Version::default(),
            grant: base.grant.clone(),
        })
    }

    fn metadata(&self, body: &Json) -> Result<Metadata, TableError> {
        serde::Deserialize::deserialize(&body["metadata"]).map_err(|error| {
            TableError::Refused(format!(
                "the catalog {} has sent no table of format version 2: {error}",
                self.settings.uri
            ))
        })
    }

    /// Finds the store of a table. Keys that the catalog hands out are used if the node has none.
    fn loaded(&self, body: &Json) -> Result<Loaded, TableError> {
        let metadata = self.metadata(body)?;
        let location = normal(&metadata.location);
        let general = self.session.lock().as_ref().map(|session| session.config.clone()).unwrap_or_default();
        let configs = [storage_config(body, &location), &body["config"], &general["overrides"], &general["defaults"]];
        let vended = with_vended(&self.store, &configs);
        let token = body["config"]["token"].as_str().map(str::to_owned);
        let renew_at_ms = (vended.is_some() || token.is_some()).then(|| renewal_ms(&configs, self.host.clock.wall().0));
        let folder = match self.lake.as_ref().filter(|_| vended.is_none()).and_then(|lake| lake.at(&location)) {
            Some(folder) => folder,
            None => {
                if location.starts_with('/') {
                    let made = self.host.disk.create_dir_durably(location.as_ref());
                    made.map_err(|error| TableError::Refused(format!("create {location}: {error}")))?;
                }
                Folder::open(&self.host, &location, vended.as_ref().unwrap_or(&self.store))
                    .map_err(|fault| TableError::Refused(fault.0))?
            }
        };
        Ok(Loaded { metadata, folder, version: Version::default(), grant: Grant { token, renew_at_ms } })
    }

    async fn call(&self, method: Method, path: &str, body: &Json) -> Result<Response, TableError> {
        self.call_with(None, method, path, body).await
    }

    /// Sends a request, with the token of a table if it has one. After a refusal it logs in anew, once.
    async fn call_with(
        &self,
        token: Option<&str>,
        method: Method,
        path: &str,
        body: &Json,
    ) -> Result<Response, TableError> {
        let known = self.session.lock().clone().filter(|session| session.token.is_fresh(self.host.clock.monotonic()));
        let is_last = known.is_none() && token.is_none();
        let session = match known {
            Some(session) => session,
            None => Box::pin(self.log_in()).await?,
        };
        let token = token.unwrap_or(&session.token.text);
        let response = self.send(&session.link, method.clone(), &session.target(path), token, body).await?;
        if is_last || ![401, 403, 419].contains(&response.status().as_u16()) {
            return Ok(response);
        }
        let session = Box::pin(self.log_in()).await?;
        self.send(&session.link, method, &session.target(path), &session.token.text, body).await
    }

    async fn send(
        &self,
        link: &Link,
        method: Method,
        target: &str,
        token: &str,
        body: &Json,
    ) -> Result<Response, TableError> {
        let mut headers = link.headers.clone();
        if !token.is_empty() {
            let unusable = |_| {
                TableError::Refused(format!("the token for the catalog {} has a control character", link.settings.uri))
            };
            headers.insert(AUTHORIZATION, bearer(token).map_err(unusable)?);
        }
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.exchange(&link.endpoint, &link.settings.uri, request(method, target, body), headers).await
    }

    async fn exchange(
        &self,
        to: &HttpEndpoint,
        uri: &str,
        request: Option<ottla_net::http::Request>,
        headers: HeaderMap,
    ) -> Result<Response, TableError> {
        let mut request =
            request.ok_or_else(|| TableError::Refused(format!("the prefix of the catalog {uri} is no path")))?;
        request.headers_mut().extend(headers);
        if let Some(signer) = &self.signer {
            let signed = Box::pin(signer.sign(uri, &mut request)).await;
            signed.map_err(|error| TableError::Unavailable(format!("no request to {uri} can be signed: {error}")))?;
        }
        let asked = Asked(format!("{} {}", request.method(), request.uri().path()));
        let response = Box::pin(to.call(&self.host, request, TIMEOUT)).await;
        let mut response =
            response.map_err(|error| TableError::Unavailable(format!("the catalog {uri} fails: {error}")))?;
        response.extensions_mut().insert(asked);
        Ok(response)
    }

    /// Returns the body of a success.
    fn accepted(&self, response: &Response) -> Result<Json, TableError> {
        let body: Json = serde_json::from_slice(response.body()).unwrap_or_default();
        let status = response.status();
        let message = [&body["error"]["message"], &body["error_description"], &body["error"]];
        let message = message.into_iter().find_map(Json::as_str).unwrap_or_default();
        let message: String = message.chars().filter(|letter| !letter.is_control()).take(EXCERPT_CHARS).collect();
        let colon = if message.is_empty() { "" } else { ": " };
        let asked = response.extensions().get().map_or("", |Asked(asked)| asked);
        let text = format!("the catalog {} responds to {asked} with {status}{colon}{message}", self.settings.uri);
        match status.as_u16() {
            200..300 => Ok(body),
            _ if body["error"] == "invalid_scope" => {
                Err(TableError::Refused(format!("{text}; set ottla.lake.catalog.scope")))
            }
            409 => Err(TableError::Conflict),
            401 | 403 if self.signer.is_some() => Err(TableError::Refused(format!(
                "{text}; check the keys of ottla.lake.s3, their rights, and ottla.lake.catalog.rest.signing-name"
            ))),
            401 | 403 | 419 => Err(TableError::Refused(format!(
                "{text}; check ottla.lake.catalog.token or .credential, and its rights"
            ))),
            404 | 405 if asked.ends_with(&self.settings.issuer_parts().1) => {
                Err(TableError::Refused(format!("{text}; set ottla.lake.catalog.oauth2-server-uri")))
            }
            404 | 405 => Err(TableError::Refused(format!("{text}; check {URI}, which ends before /v1, and .prefix"))),
            408 | 429 | 500.. => Err(TableError::Unavailable(text)),
            _ => Err(TableError::Refused(text)),
        }
    }
}

fn table_path(name: &TableName) -> String {
    format!("/namespaces/{}/tables/{}", name.namespace, name.name)
}

/// Returns the vended settings with the longest prefix of a location.
fn storage_config<'a>(body: &'a Json, location: &str) -> &'a Json {
    let folder = format!("{location}/");
    let length = |entry: &&Json| {
        Some(normal(entry["prefix"].as_str()?)).filter(|prefix| folder.starts_with(prefix)).map(|prefix| prefix.len())
    };
    body["storage-credentials"]
        .as_array()
        .into_iter()
        .flatten()
        .rev()
        .max_by_key(length)
        .map_or(&Json::Null, |entry| &entry["config"])
}

fn renewal_ms(configs: &[&Json], now_ms: i64) -> i64 {
    let settings = configs.iter().filter_map(|config| config.as_object()).flatten();
    let expiries = settings.filter(|(name, _)| name.contains("expires-at") || *name == "expiration-time");
    let expiries = expiries.filter_map(|(_, time)| time.as_str()?.parse::<i64>().ok());
    now_ms + expiries.map(|time| time.saturating_sub(now_ms) / 2).fold(GRANT_MS_MAX, i64::min)
}
