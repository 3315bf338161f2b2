//! Where the keys of an S3 store come from.

use super::config::{ConfigError, S3Config};
use async_trait::async_trait;
use object_store::CredentialProvider;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential};
use ottla_host::{CollectTree, Host, Monotonic, properties};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Time between two reads of a file with keys.
const READ_EVERY: Duration = Duration::from_secs(10);
/// Largest file with keys.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The source of the keys.
#[derive(Clone)]
pub enum Credentials {
    /// Fixed keys.
    Keys(Keys),
    /// A properties file that is read again every 10 s. Its names end with `aws.access.key.id`,
    /// `aws.secret.access.key` and `aws.session.token`.
    File(PathBuf),
    /// The first of some providers that the environment selects, as in the AWS SDK.
    Chain {
        /// The providers, in their order.
        providers: &'static [Provider],
        /// The environment variables of the process.
        environment: BTreeMap<String, String>,
    },
}

/// An access key with its secret.
#[derive(Clone)]
pub struct Keys {
    /// The access key id.
    pub id: String,
    /// The secret access key.
    pub secret: String,
    /// The token of temporary keys.
    pub token: Option<String>,
}

/// A provider of the AWS SDK.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Provider {
    /// `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
    Environment,
    /// `AWS_WEB_IDENTITY_TOKEN_FILE` and `AWS_ROLE_ARN`.
    WebIdentity,
    /// Fixed keys of a profile in `~/.aws/credentials`.
    Profile,
    /// The credentials service of ECS or EKS.
    Container,
    /// The metadata service of an EC2 instance.
    Instance,
}

impl Provider {
    /// All providers, in the order of the AWS SDK.
    pub const ALL: &[Provider] =
        &[Provider::Environment, Provider::WebIdentity, Provider::Profile, Provider::Container, Provider::Instance];
}

/// Settings of `object_store` that select a source of keys.
type Selection = Vec<(AmazonS3ConfigKey, String)>;

/// Gives the builder its source of keys. Without a source this fails, because the builder would fall back to the
/// instance's metadata service.
pub(super) fn apply(
    host: &Host,
    config: &S3Config,
    purpose: &str,
    builder: AmazonS3Builder,
) -> Result<AmazonS3Builder, ConfigError> {
    let selection = match &config.credentials {
        Credentials::Keys(keys) => Some(keys.clone().selection()),
        Credentials::File(path) => return Ok(builder.with_credentials(Arc::new(KeyFile::open(host, path)?))),
        Credentials::Chain { providers, environment } => {
            let usable = |provider: &&Provider| **provider != Provider::Instance || config.endpoint.is_none();
            providers.iter().filter(usable).find_map(|provider| select(host, *provider, environment))
        }
    };
    let names = config.names;
    let selection = selection.ok_or_else(|| {
        ConfigError(format!(
            "there are no credentials for {purpose}; set {} and {}, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment",
            names.access_key, names.secret_key
        ))
    })?;
    // `object_store` panics if it cannot put a key into a header.
    let in_header = |key: &AmazonS3ConfigKey| matches!(key, AmazonS3ConfigKey::AccessKeyId | AmazonS3ConfigKey::Token);
    if selection.iter().any(|(key, value)| in_header(key) && !fits_header(value)) {
        return Err(ConfigError(
            "the access key or the session token has a character that is not printable ASCII".into(),
        ));
    }
    Ok(selection.into_iter().fold(builder, |builder, (key, value)| builder.with_config(key, value)))
}

fn fits_header(text: &str) -> bool {
    text.bytes().all(|byte| (b' '..=b'~').contains(&byte))
}

/// Returns None if the environment does not select the provider.
fn select(host: &Host, provider: Provider, environment: &BTreeMap<String, String>) -> Option<Selection> {
    use AmazonS3ConfigKey as Name;
    let get =
        |variable: &str| environment.get(variable).map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
    let pair = |name: Name, variable: &str| Some((name, get(variable)?));
    match provider {
        Provider::Environment => {
            let keys = Keys {
                id: get("AWS_ACCESS_KEY_ID")?,
                secret: get("AWS_SECRET_ACCESS_KEY")?,
                token: get("AWS_SESSION_TOKEN"),
            };
            Some(keys.selection())
        }
        Provider::WebIdentity => {
            let mut selection = vec![
                pair(Name::WebIdentityTokenFile, "AWS_WEB_IDENTITY_TOKEN_FILE")?,
                pair(Name::RoleArn, "AWS_ROLE_ARN")?,
            ];
            selection.extend(pair(Name::RoleSessionName, "AWS_ROLE_SESSION_NAME"));
            selection.extend(pair(Name::StsEndpoint, "AWS_ENDPOINT_URL_STS"));
            Some(selection)
        }
        Provider::Profile => {
            let path =
                get("AWS_SHARED_CREDENTIALS_FILE").or_else(|| Some(format!("{}/.aws/credentials", get("HOME")?)))?;
            let text = host.disk.read(Path::new(&path), FILE_BYTES_MAX).ok()??;
            let profile = get("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
            Keys::of_profile(&String::from_utf8_lossy(&text), &profile).map(Keys::selection)
        }
        Provider::Container => {
            match pair(Name::ContainerCredentialsRelativeUri, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
                Some(relative) => Some(vec![relative]),
                None => Some(vec![
                    pair(Name::ContainerCredentialsFullUri, "AWS_CONTAINER_CREDENTIALS_FULL_URI")?,
                    pair(Name::ContainerAuthorizationTokenFile, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")?,
                ]),
            }
        }
        Provider::Instance
            if get("AWS_EC2_METADATA_DISABLED").is_some_and(|text| text.eq_ignore_ascii_case("true")) =>
        {
            None
        }
        Provider::Instance => {
            let endpoint = get("AWS_EC2_METADATA_SERVICE_ENDPOINT");
            Some(endpoint.iter().map(|url| (Name::MetadataEndpoint, url.trim_end_matches('/').to_owned())).collect())
        }
    }
}

impl Keys {
    fn selection(self) -> Selection {
        let mut selection =
            vec![(AmazonS3ConfigKey::AccessKeyId, self.id), (AmazonS3ConfigKey::SecretAccessKey, self.secret)];
        selection.extend(self.token.map(|token| (AmazonS3ConfigKey::Token, token)));
        selection
    }

    fn of_profile(text: &str, profile: &str) -> Option<Keys> {
        let heading = format!("[{profile}]");
        let section = text.lines().map(str::trim).skip_while(|line| *line != heading).skip(1);
        let pairs = section.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
        let values: BTreeMap<&str, &str> = pairs.map(|(name, value)| (name.trim(), value.trim())).collect_tree();
        let get = |name: &str| values.get(name).map(|value| (*value).to_owned());
        Some(Keys {
            id: get("aws_access_key_id")?,
            secret: get("aws_secret_access_key")?,
            token: get("aws_session_token"),
        })
    }
}

/// Keys in a file that another program rotates. If the file is unusable for a while, the last keys stay.
struct KeyFile {
    host: Host,
    path: PathBuf,
    last: Mutex<LastRead>,
}

struct LastRead {
    at: Monotonic,
    keys: Arc<AwsCredential>,
    has_failed: bool,
}

impl KeyFile {
    fn open(host: &Host, path: &Path) -> Result<KeyFile, ConfigError> {
        let last = LastRead { at: host.clock.monotonic(), keys: KeyFile::read(host, path)?, has_failed: false };
        Ok(KeyFile { host: host.clone(), path: path.to_owned(), last: Mutex::new(last) })
    }

    fn read(host: &Host, path: &Path) -> Result<Arc<AwsCredential>, ConfigError> {
        let unusable = |why: &dyn fmt::Display| ConfigError(format!("the credentials file {}: {why}", path.display()));
        let bytes = host.disk.read(path, FILE_BYTES_MAX).map_err(|error| unusable(&error))?;
        let text = String::from_utf8_lossy(&bytes.ok_or_else(|| unusable(&"it does not exist"))?).into_owned();
        let values = properties::parse(&text).map_err(|_| unusable(&"it is not a properties file"))?;
        let get = |end: &str| {
            let found = values.iter().rfind(|(name, _)| name.ends_with(end));
            found.map(|(_, value)| value.trim().to_owned()).filter(|value| !value.is_empty() && fits_header(value))
        };
        let keys = get("aws.access.key.id").zip(get("aws.secret.access.key"));
        let (key_id, secret_key) =
            keys.ok_or_else(|| unusable(&"it must set aws.access.key.id and aws.secret.access.key"))?;
        Ok(Arc::new(AwsCredential { key_id, secret_key, token: get("aws.session.token") }))
    }
}

#[async_trait]
impl CredentialProvider for KeyFile {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let now = self.host.clock.monotonic();
        let mut last = self.last.lock();
        if now.since(last.at) >= READ_EVERY {
            let read = KeyFile::read(&self.host, &self.path);
            if let (Err(error), false) = (&read, last.has_failed) {
                tracing::warn!("{error}; the former keys stay in use");
            }
            *last = LastRead { at: now, has_failed: read.is_err(), keys: read.unwrap_or_else(|_| last.keys.clone()) };
        }
        Ok(last.keys.clone())
    }
}

impl fmt::Debug for KeyFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}
