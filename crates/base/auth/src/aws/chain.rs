//! Selects the issuer of the keys by the environment and the profiles, without a request.
//!
//! A provider that is selected but unusable is an error. The next one would be another identity.

use super::issuers::{Issuer, is_protected};
use super::keys::{DOCUMENT_BYTES_MAX, KeyError, Keys, Role, read_file};
use super::profiles::{self, Profile};
use ottla_host::{CollectTree, Disk, properties};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The services of ECS and EKS, which have no TLS.
const CONTAINER_SERVICES: [&str; 3] = ["http://169.254.170.2", "http://169.254.170.23", "http://[fd00:ec2::23]"];
/// Most profiles that name each other as their source.
const SOURCES_MAX: usize = 8;

/// Where keys are looked for.
#[derive(Clone)]
pub enum Credentials {
    /// Fixed keys.
    Keys(Keys),
    /// A properties file whose names end with `aws.access.key.id`, `aws.secret.access.key` and `aws.session.token`.
    File(PathBuf),
    /// The first of some providers that the environment selects, as in the AWS SDK.
    Chain {
        /// The providers, in their order.
        providers: &'static [Provider],
        /// The environment variables of the process.
        environment: BTreeMap<String, String>,
    },
}

/// A provider of the AWS SDK.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Provider {
    /// `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
    Environment,
    /// `AWS_WEB_IDENTITY_TOKEN_FILE` and `AWS_ROLE_ARN`.
    WebIdentity,
    /// The keys, the role or the `credential_process` of a profile.
    Profile,
    /// The credentials service of ECS or EKS.
    Container,
    /// The metadata service of an EC2 instance.
    Instance,
}

/// The way to the keys: those of an issuer, which then assume each role in turn.
pub(super) struct Selection {
    pub(super) issuer: Issuer,
    pub(super) roles: Vec<Role>,
}

impl Provider {
    /// All providers, in the order of the AWS SDK for Java.
    pub const ALL: &[Provider] =
        &[Provider::Environment, Provider::WebIdentity, Provider::Profile, Provider::Container, Provider::Instance];
}

impl From<Issuer> for Selection {
    fn from(issuer: Issuer) -> Selection {
        Selection { issuer, roles: Vec::new() }
    }
}

impl Credentials {
    /// Returns a chain with the environment of this process.
    #[must_use]
    pub fn of_process(providers: &'static [Provider]) -> Credentials {
        let variables =
            std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Credentials::Chain { providers, environment: variables.collect_tree() }
    }

    /// Takes the instance's service out of the whole chain, unless the environment names its address.
    #[must_use]
    pub fn without_unasked_instance(mut self) -> Credentials {
        if self.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT").is_none()
            && let Credentials::Chain { providers, .. } = &mut self
            && *providers == Provider::ALL
        {
            *providers = &Provider::ALL[..Provider::ALL.len() - 1];
        }
        self
    }

    /// Selects the issuer. A chain then keeps its provider, so a file that is being rewritten changes no identity.
    pub(super) fn select(&mut self, disk: &dyn Disk) -> Result<Selection, KeyError> {
        let candidates = match self {
            Credentials::Keys(keys) => return fixed(keys.clone()),
            Credentials::File(path) => return fixed(of_properties(disk, path)?),
            Credentials::Chain { providers, .. } => *providers,
        };
        for provider in candidates {
            let Some(selection) = self.ask(disk, *provider)? else { continue };
            if let Credentials::Chain { providers, .. } = self {
                *providers = std::slice::from_ref(provider);
            }
            return Ok(selection);
        }
        Err(KeyError::Absent)
    }

    pub(super) fn variable(&self, name: &str) -> Option<String> {
        let Credentials::Chain { environment, .. } = self else { return None };
        environment.get(name).map(|text| text.trim().to_owned()).filter(|text| !text.is_empty())
    }

    fn ask(&self, disk: &dyn Disk, provider: Provider) -> Result<Option<Selection>, KeyError> {
        match provider {
            Provider::Environment => keys_in(&|name| self.variable(&name.to_ascii_uppercase())).map(fixed).transpose(),
            Provider::WebIdentity => Ok(self.web_identity().map(Selection::from)),
            Provider::Profile => self.profile(disk),
            Provider::Container => Ok(self.container(disk)?.map(Selection::from)),
            Provider::Instance => Ok(self.instance().map(Selection::from)),
        }
    }

    fn web_identity(&self) -> Option<Issuer> {
        let session_name = self.variable("AWS_ROLE_SESSION_NAME");
        let role = Role { arn: self.variable("AWS_ROLE_ARN")?, session_name, external_id: None };
        Some(Issuer::WebIdentity { token_file: self.variable("AWS_WEB_IDENTITY_TOKEN_FILE")?.into(), role })
    }

    fn container(&self, disk: &dyn Disk) -> Result<Option<Issuer>, KeyError> {
        let relative = self.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
        let url = relative.map(|path| format!("{}{path}", CONTAINER_SERVICES[0]));
        let Some(url) = url.or_else(|| self.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")) else { return Ok(None) };
        let is_at = |service: &&str| url.strip_prefix(service).is_some_and(|rest| rest.starts_with(['/', ':']));
        if !is_protected(&url) && !CONTAINER_SERVICES.iter().any(is_at) {
            return Err(KeyError::Unusable(
                "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, loopback or the address of ECS or EKS".to_owned(),
            ));
        }
        let authorization = match self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
            Some(path) => Some(read_file(disk, path.as_ref())?),
            None => self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"),
        };
        Ok(Some(Issuer::Container { url, authorization }))
    }

    fn instance(&self) -> Option<Issuer> {
        let is = |name: &str, value: &str| self.variable(name).is_some_and(|text| text.eq_ignore_ascii_case(value));
        let usual =
            if is("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "IPv6") { "[fd00:ec2::254]" } else { "169.254.169.254" };
        let url = self.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT").unwrap_or_else(|| format!("http://{usual}"));
        (!is("AWS_EC2_METADATA_DISABLED", "true")).then(|| Issuer::Instance(url.trim_end_matches('/').to_owned()))
    }

    fn shared_file(&self, disk: &dyn Disk, variable: &str, name: &str) -> Result<String, KeyError> {
        let named = self.variable(variable);
        let path = named.clone().unwrap_or_else(|| format!("~/.aws/{name}"));
        let home = self.variable("HOME").zip(path.strip_prefix("~/")).map(|(home, rest)| format!("{home}/{rest}"));
        let path = home.unwrap_or(path);
        match disk.read(path.as_ref(), DOCUMENT_BYTES_MAX) {
            Ok(bytes) => Ok(String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()),
            // A service often has no home that it may enter.
            Err(error) if named.is_none() && error.kind() != ErrorKind::InvalidData => Ok(String::new()),
            Err(error) => Err(KeyError::Unusable(format!("the credentials file {path}: {error}"))),
        }
    }

    fn profile(&self, disk: &dyn Disk) -> Result<Option<Selection>, KeyError> {
        let config = self.shared_file(disk, "AWS_CONFIG_FILE", "config")?;
        let all = profiles::parse(&config, &self.shared_file(disk, "AWS_SHARED_CREDENTIALS_FILE", "credentials")?);
        let name = self.variable("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
        if name == "default" && !all.contains_key(&name) { Ok(None) } else { self.follow(disk, &all, &name, 0) }
    }

    /// Returns None for a profile that says nothing about credentials. `depth` counts the profiles that led to it.
    fn follow(
        &self,
        disk: &dyn Disk,
        all: &BTreeMap<String, Profile>,
        name: &str,
        depth: usize,
    ) -> Result<Option<Selection>, KeyError> {
        let unusable = |why: &str| KeyError::Unusable(format!("the AWS profile {name} {why}"));
        let profile = all.get(name).ok_or_else(|| unusable("does not exist; correct AWS_PROFILE or source_profile"))?;
        let get = |property: &str| profile.get(property).cloned();
        // The keys of a source come before its role, so a profile can be its own source.
        let Some(arn) = get("role_arn").filter(|_| depth == 0 || keys_in(&get).is_none()) else {
            return without_role(name, profile);
        };
        let role = Role { arn, session_name: get("role_session_name"), external_id: get("external_id") };
        if let Some(path) = get("web_identity_token_file") {
            return Ok(Some(Issuer::WebIdentity { token_file: path.into(), role }.into()));
        }
        let source = match (get("source_profile"), get("credential_source").as_deref()) {
            _ if depth == SOURCES_MAX => return Err(unusable("is its own source; correct source_profile")),
            (Some(source), None) => self.follow(disk, all, &source, depth + 1)?,
            (None, Some("Environment")) => self.ask(disk, Provider::Environment)?,
            (None, Some("EcsContainer")) => self.ask(disk, Provider::Container)?,
            (None, Some("Ec2InstanceMetadata")) => self.ask(disk, Provider::Instance)?,
            _ => return Err(unusable("has a role, so it needs either source_profile or a known credential_source")),
        };
        let mut selection = source.ok_or_else(|| unusable("has a role whose source has no credentials"))?;
        selection.roles.push(role);
        Ok(Some(selection))
    }
}

fn without_role(name: &str, profile: &Profile) -> Result<Option<Selection>, KeyError> {
    if let Some(keys) = keys_in(&|property| profile.get(property).cloned()) {
        return fixed(keys).map(Some);
    }
    if let Some(command) = profile.get("credential_process") {
        return Ok(Some(Issuer::Process(command.clone()).into()));
    }
    if profile.keys().any(|property| property.starts_with("sso_") || property == "login_session") {
        return Err(KeyError::Unusable(format!(
            "the AWS profile {name} needs a person's login; use another profile with credential_process = aws configure \
             export-credentials --profile {name}"
        )));
    }
    if profile.contains_key("aws_access_key_id") {
        return Err(KeyError::Unusable(format!("the AWS profile {name} lacks aws_secret_access_key")));
    }
    Ok(None)
}

fn fixed(keys: Keys) -> Result<Selection, KeyError> {
    keys.check().map(|()| Issuer::Fixed(keys).into())
}

fn keys_in(get: &dyn Fn(&str) -> Option<String>) -> Option<Keys> {
    Some(Keys { id: get("aws_access_key_id")?, secret: get("aws_secret_access_key")?, token: get("aws_session_token") })
}

fn of_properties(disk: &dyn Disk, path: &Path) -> Result<Keys, KeyError> {
    let unusable = |why: &str| KeyError::Unusable(format!("the credentials file {}: {why}", path.display()));
    let values = properties::parse(&read_file(disk, path)?).map_err(|_| unusable("it is not a properties file"))?;
    let get = |end: &str| {
        let found = values.iter().rfind(|(name, _)| name.ends_with(&end.replace('_', ".")));
        found.map(|(_, value)| value.trim().to_owned()).filter(|value| !value.is_empty())
    };
    keys_in(&get).ok_or_else(|| unusable("it must set aws.access.key.id and aws.secret.access.key"))
}
