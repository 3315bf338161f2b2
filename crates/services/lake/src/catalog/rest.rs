//! The client of a foreign catalog with Iceberg's REST protocol.

use super::path::Version;
use super::{Loaded, TableName};
use crate::error::TableError;
use crate::format::fields::{Field, schema_json};
use crate::format::metadata::{MAIN, Metadata, Properties, Update};
use crate::store::{Folder, normal, with_vended};
use ottla_auth::oauth::{ACCESS_TOKEN, IssuedToken, TokenRequest};
use ottla_host::Host;
use ottla_host::setting::{Fault, Kind, Setting};
use ottla_net::http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use ottla_net::http::{HeaderMap, HttpEndpoint, Method, Response, StatusCode, escape, request};
use ottla_objects::StoreSettings;
use ottla_objects::s3::{S3Config, Signer};
use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use std::time::Duration;

const URI: &str = "ottla.lake.catalog.uri";
const SIGNED: &str = "ottla.lake.catalog.rest.sigv4-enabled";
const TIMEOUT: Duration = Duration::from_secs(60);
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
            .doc("OAuth scope of the tokens for the foreign catalog."),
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
    endpoint: HttpEndpoint,
    issuer: HttpEndpoint,
    headers: HeaderMap,
    signer: Option<Signer>,
    /// Where new tables go. Without it the catalog chooses.
    lake: Option<Folder>,
    store: StoreSettings,
    /// A leaf lock.
    session: Mutex<Option<Session>>,
}

#[derive(Clone)]
struct Session {
    token: String,
    /// `/v1` with the catalog's prefix.
    base: String,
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
        let header = HeaderName::try_from(name).ok().zip(HeaderValue::try_from(value).ok());
        let (name, value) = header.ok_or_else(|| Fault(format!("{setting} is no header of HTTP")))?;
        headers.insert(name, value);
    }
    Ok(headers)
}

impl RestCatalog {
    pub(crate) fn new(host: &Host, config: &crate::LakeConfig, lake: Option<Folder>) -> Result<RestCatalog, Fault> {
        let settings = config.foreign.clone();
        let [endpoint, issuer] = settings.endpoints(&config.given)?;
        let headers = headers(&config.given)?;
        let signer = settings.is_signed.then(|| settings.signer(host, &config.store)).transpose()?;
        Ok(RestCatalog {
            host: host.clone(),
            settings,
            endpoint,
            issuer,
            headers,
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
        let namespace = format!("/namespaces/{}", name.namespace);
        if self.call(Method::GET, &namespace, &Json::Null).await?.status() == StatusCode::NOT_FOUND {
            let request = json!({"namespace": [name.namespace], "properties": {}});
            self.accepted(&self.call(Method::POST, "/namespaces", &request).await?)?;
        }
        self.loaded(&self.accepted(&self.call(Method::POST, &format!("{namespace}/tables"), &body).await?)?)
    }

    pub(super) async fn commit(&self, name: &TableName, base: &Loaded, update: &Update) -> Result<Loaded, TableError> {
        let body =
            json!({"requirements": requirements(&base.metadata, update), "updates": updates(&base.metadata, update)});
        let response = self.call(Method::POST, &table_path(name), &body).await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Err(TableError::Conflict);
        }
        Ok(Loaded {
            metadata: self.metadata(&self.accepted(&response)?)?,
            folder: base.folder.clone(),
            version: Version::default(),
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
        let vended = with_vended(&self.store, &[&body["storage-credentials"][0]["config"], &body["config"]]);
        let folder = match self.lake.as_ref().filter(|_| vended.is_none()).and_then(|lake| lake.at(&location)) {
            Some(folder) => folder,
            None => {
                if location.starts_with('/') {
                    let made = self.host.disk.create_dir_all(location.as_ref());
                    made.map_err(|error| TableError::Refused(format!("create {location}: {error}")))?;
                }
                Folder::open(&self.host, &location, vended.as_ref().unwrap_or(&self.store))
                    .map_err(|fault| TableError::Refused(fault.0))?
            }
        };
        Ok(Loaded { metadata, folder, version: Version::default() })
    }

    /// Sends a request. A refused token is renewed once.
    async fn call(&self, method: Method, path: &str, body: &Json) -> Result<Response, TableError> {
        let known = self.session.lock().clone();
        if let Some(Session { token, base }) = known {
            let response = self.send(method.clone(), &format!("{base}{path}"), &token, body).await?;
            if ![401, 419].contains(&response.status().as_u16()) {
                return Ok(response);
            }
        }
        let session = Box::pin(self.log_in()).await?;
        *self.session.lock() = Some(session.clone());
        self.send(method, &format!("{}{path}", session.base), &session.token, body).await
    }

    async fn log_in(&self) -> Result<Session, TableError> {
        let RestSettings { warehouse, credential, .. } = &self.settings;
        let token = if credential.is_empty() { self.settings.token.clone() } else { self.new_token().await? };
        let query = if warehouse.is_empty() { String::new() } else { format!("?warehouse={}", escape(warehouse)) };
        let config =
            self.accepted(&self.send(Method::GET, &format!("/v1/config{query}"), &token, &Json::Null).await?)?;
        let own = Some(self.settings.prefix.as_str()).filter(|prefix| !prefix.is_empty());
        let prefix = config["overrides"]["prefix"].as_str().or(own).or(config["defaults"]["prefix"].as_str());
        Ok(Session { token, base: format!("/v1/{}", prefix.unwrap_or_default()).trim_end_matches('/').to_owned() })
    }

    async fn new_token(&self) -> Result<String, TableError> {
        let RestSettings { credential, scope, .. } = &self.settings;
        let (id, secret) = credential.split_once(':').unwrap_or(("", credential));
        let form = TokenRequest::client_credentials()
            .field("client_id", id)
            .field("client_secret", secret)
            .field("scope", scope);
        let mut headers = self.headers.clone();
        headers.remove(CONTENT_TYPE);
        let response = self.exchange(&self.issuer, form.post(&self.settings.issuer_parts().1), headers).await?;
        self.accepted(&response)?;
        let token = IssuedToken::read(response.body(), ACCESS_TOKEN).map(|issued| issued.token.reveal().to_owned());
        token.ok_or_else(|| {
            TableError::Refused("no token was issued; check ottla.lake.catalog.oauth2-server-uri".to_owned())
        })
    }

    async fn send(&self, method: Method, target: &str, token: &str, body: &Json) -> Result<Response, TableError> {
        let mut headers = self.headers.clone();
        headers.extend(
            HeaderValue::try_from(format!("Bearer {token}"))
                .ok()
                .filter(|_| !token.is_empty())
                .map(|value| (AUTHORIZATION, value)),
        );
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.exchange(&self.endpoint, request(method, target, body), headers).await
    }

    async fn exchange(
        &self,
        to: &HttpEndpoint,
        request: Option<ottla_net::http::Request>,
        headers: HeaderMap,
    ) -> Result<Response, TableError> {
        let uri = &self.settings.uri;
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
        let message = body["error"]["message"].as_str().or(body["error"].as_str()).unwrap_or_default();
        let message: String = message.chars().filter(|letter| !letter.is_control()).take(EXCERPT_CHARS).collect();
        let colon = if message.is_empty() { "" } else { ": " };
        let asked = response.extensions().get().map_or("", |Asked(asked)| asked);
        let text = format!("the catalog {} responds to {asked} with {status}{colon}{message}", self.settings.uri);
        match status.as_u16() {
            200..300 => Ok(body),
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

fn requirements(base: &Metadata, update: &Update) -> Vec<Json> {
    let head = base.current().map(|current| current.snapshot_id);
    let mut all = vec![
        json!({"type": "assert-table-uuid", "uuid": base.table_uuid}),
        json!({"type": "assert-ref-snapshot-id", "ref": MAIN, "snapshot-id": head}),
        json!({"type": "assert-current-schema-id", "current-schema-id": base.current_schema_id}),
    ];
    if update.schema.is_some() {
        all.push(json!({"type": "assert-last-assigned-field-id", "last-assigned-field-id": base.last_column_id}));
    }
    if update.spec.is_some() {
        all.push(json!({"type": "assert-default-spec-id", "default-spec-id": base.default_spec_id}));
        all.push(
            json!({"type": "assert-last-assigned-partition-id", "last-assigned-partition-id": base.last_partition_id}),
        );
    }
    // Removing a snapshot also removes its references, so none may have moved onto one.
    for (name, reference) in base.refs.iter().filter(|(name, _)| !update.expired.is_empty() && *name != MAIN) {
        all.push(json!({"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": reference["snapshot-id"]}));
    }
    all
}

fn updates(base: &Metadata, update: &Update) -> Vec<Json> {
    let mut all = Vec::new();
    if let Some(schema) = &update.schema {
        all.push(json!({"action": "add-schema", "schema": schema, "last-column-id": update.last_column_id}));
        all.push(json!({"action": "set-current-schema", "schema-id": -1}));
    }
    if let Some(spec) = &update.spec {
        let is_new = base.spec(spec.spec_id).is_none();
        all.extend(is_new.then(|| json!({"action": "add-spec", "spec": spec})));
        all.push(json!({"action": "set-default-spec", "spec-id": if is_new { -1 } else { spec.spec_id }}));
    }
    if let Some(snapshot) = &update.snapshot {
        let mut main = base.main_at(snapshot.snapshot_id);
        main["action"] = json!("set-snapshot-ref");
        main["ref-name"] = json!(MAIN);
        all.extend([json!({"action": "add-snapshot", "snapshot": snapshot}), main]);
    }
    all.extend(
        (!update.properties.is_empty()).then(|| json!({"action": "set-properties", "updates": update.properties})),
    );
    // Older catalogs take only one snapshot in such an update.
    all.extend(update.expired.iter().map(|id| json!({"action": "remove-snapshots", "snapshot-ids": [id]})));
    all
}
