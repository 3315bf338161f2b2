//! A container of Azure Blob Storage.

use super::address::{check_name, endpoint};
use crate::bucket::client::{Attempt, Client, Delete, no_retries};
use crate::bucket::http::connector::{Connector, origin};
use crate::bucket::http::failure::Remedies;
use crate::settings::{PART_BYTES, STALL_TIMEOUT, StoreSettings};
use object_store::azure::{AzureAuthorizer, AzureConfigKey, AzureCredentialProvider, MicrosoftAzureBuilder};
use object_store::client::{HttpRequestBody, HttpService};
use object_store::path::Path;
use ottla_auth::aws::is_loopback;
use ottla_host::Host;
use ottla_host::setting::Fault;
use ottla_net::http::escape;
use std::sync::Arc;

const NAME: &str = "azure.account.name";
const KEY: &str = "azure.account.key";
const SIGNATURE: &str = "azure.sas.token";
const ENDPOINT: &str = "azure.endpoint.url";
const CONNECTION: &str = "azure.connection.string";
/// The variables by which Azure's SDKs find an application, a workload identity or a managed identity.
const VARIABLES: [(&str, AzureConfigKey); 6] = [
    ("AZURE_CLIENT_ID", AzureConfigKey::ClientId),
    ("AZURE_CLIENT_SECRET", AzureConfigKey::ClientSecret),
    ("AZURE_TENANT_ID", AzureConfigKey::AuthorityId),
    ("AZURE_AUTHORITY_HOST", AzureConfigKey::AuthorityHost),
    ("AZURE_FEDERATED_TOKEN_FILE", AzureConfigKey::FederatedTokenFile),
    ("IDENTITY_ENDPOINT", AzureConfigKey::MsiEndpoint),
];

/// A storage account, from single settings or from a connection string.
struct Account<'a> {
    name: &'a str,
    key: Option<&'a str>,
    signature: Option<&'a str>,
    url: String,
}

/// Sends Delete Blob. `object_store` would send a batch, whose errors lack their reason and which Azurite refuses.
struct Deleter {
    connector: Connector,
    credentials: AzureCredentialProvider,
    account: String,
    container_url: String,
}

pub(crate) fn client(host: &Host, container: &str, settings: &StoreSettings) -> Result<Client, Fault> {
    check_name(settings.location_name(), container)?;
    let account = Account::read(settings)?;
    let url = endpoint(settings.name(ENDPOINT), &account.url)?;
    let connector = Connector::new(host, &url, settings.proxy("azure.proxy.url")?, STALL_TIMEOUT, None)?;
    let unusable = || {
        let [key, signature] = [KEY, SIGNATURE].map(|name| settings.name(name));
        Fault(format!("there are no usable credentials for container {container}; set {key} in base64, or {signature}"))
    };
    let builder = account.with_credentials().ok_or_else(unusable)?.with_account(account.name);
    let builder = builder.with_container_name(container).with_endpoint(account.url.trim_end_matches('/').to_owned());
    let backend =
        builder.with_retry(no_retries()).with_http_connector(connector.clone()).build().map_err(|_| unusable())?;
    let remedies = Remedies {
        origin: origin(&url),
        bucket: container.to_owned(),
        rights: "to read, write, delete and list blobs",
        bucket_setting: settings.location_name(),
        endpoint_setting: settings.name(ENDPOINT),
        identity_setting: settings
            .name([CONNECTION, SIGNATURE].into_iter().find(|name| settings.get(name).is_some()).unwrap_or(KEY)),
        ..Remedies::default()
    };
    let credentials = backend.credentials().clone();
    let container_url = format!("{}/{container}", account.url.trim_end_matches('/'));
    let mut client = Client::new(host, &connector, Arc::new(backend), remedies, PART_BYTES);
    client.deleter =
        Some(Box::new(Deleter { connector, credentials, account: account.name.to_owned(), container_url }));
    Ok(client)
}

impl Delete for Deleter {
    fn delete<'a>(&'a self, path: &'a Path) -> Attempt<'a, ()> {
        Box::pin(async move {
            let failed = |source| object_store::Error::Generic { store: "Azure", source };
            let url = format!("{}/{}", self.container_url, escape(path.as_ref()).replace("%2F", "/"));
            let mut request =
                hyper::Request::delete(url).body(HttpRequestBody::empty()).map_err(|error| failed(error.into()))?;
            let credential = self.credentials.get_credential().await?;
            AzureAuthorizer::new(&credential, &self.account).try_authorize(&mut request)?;
            self.connector.call(request).await.map(drop).map_err(|error| failed(error.into()))
        })
    }
}

impl Account<'_> {
    fn read(settings: &StoreSettings) -> Result<Account<'_>, Fault> {
        let connection = settings.get(CONNECTION).unwrap_or_default();
        let fields = || connection.split(';').filter_map(|field| field.trim().split_once('='));
        let field = |wanted: &str| fields().find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value);
        let key = field("AccountKey").or(settings.get(KEY));
        let url = field("BlobEndpoint").or(settings.get(ENDPOINT));
        // Only the address and the signatures of an account key have the account's name.
        let name =
            field("AccountName").or(settings.get(NAME)).or((url.is_some() && key.is_none()).then_some("unnamed"));
        let name =
            name.ok_or_else(|| Fault(format!("set {} or {}", settings.name(NAME), settings.name(CONNECTION))))?;
        check_name(settings.name(NAME), name)?;
        let scheme = field("DefaultEndpointsProtocol").unwrap_or("https");
        let usual = format!("{scheme}://{name}.blob.{}", field("EndpointSuffix").unwrap_or("core.windows.net"));
        let signature = field("SharedAccessSignature").or(settings.get(SIGNATURE));
        Ok(Account { name, key, signature, url: url.map_or(usual, str::to_owned) })
    }

    /// Returns None for a server on this machine without credentials, because it does not know the machine's identity.
    fn with_credentials(&self) -> Option<MicrosoftAzureBuilder> {
        let mut builder = MicrosoftAzureBuilder::new();
        if let Some(key) = self.key {
            return Some(builder.with_access_key(key));
        }
        if let Some(signature) = self.signature {
            return Some(builder.with_config(AzureConfigKey::SasKey, signature));
        }
        for (variable, name) in VARIABLES {
            if let Ok(value) = std::env::var(variable) {
                let value = if name == AzureConfigKey::AuthorityHost { value.trim_end_matches('/') } else { &value };
                builder = builder.with_config(name, value);
            }
        }
        let issuers = [AzureConfigKey::AuthorityHost, AzureConfigKey::MsiEndpoint];
        let names_issuer = issuers.iter().any(|name| builder.get_config_value(name).is_some());
        (names_issuer || !is_loopback(&self.url)).then_some(builder)
    }
}
