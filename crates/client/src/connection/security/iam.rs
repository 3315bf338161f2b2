//! The IAM login of Amazon MSK, with the settings of Amazon's library `aws-msk-iam-auth`.

use super::{Lookup, NoToken, SecurityError};
use ottla_auth::aws::{Credentials, KeyError, KeySource, Keys, Provider, Role};
use ottla_auth::sasl::msk::{Signer, region_of};
use ottla_host::Host;
use ottla_wire::sasl::Mechanism;
use ottla_wire::sasl::jaas::LoginModule;
use tokio::sync::OnceCell;

/// The name of Amazon's own mechanism, and its login module.
pub(in crate::connection) const MECHANISM: &str = "AWS_MSK_IAM";
pub(super) const LOGIN_MODULE: &str = "software.amazon.msk.auth.iam.IAMLoginModule";
/// The package of Amazon's callback handlers.
const PACKAGE: &str = "software.amazon.msk.auth.iam.";

/// The identity with which a client signs its logins.
pub(in crate::connection) struct Iam {
    /// [`MECHANISM`] or `OAUTHBEARER`.
    pub(in crate::connection) mechanism: &'static str,
    module: Option<LoginModule>,
    /// It is made at the first login, because the broker's name has the region.
    keys: OnceCell<KeySource>,
}

impl Iam {
    /// Reads the settings. Returns None if they name another login.
    pub(super) fn read(given: Lookup<'_>) -> Result<Option<Iam>, SecurityError> {
        let has_handler = given("sasl.login.callback.handler.class").is_some_and(|class| class.starts_with(PACKAGE));
        let mechanism = match given("sasl.mechanism").as_deref() {
            Some(MECHANISM) => MECHANISM,
            Some("OAUTHBEARER") if has_handler => Mechanism::OauthBearer.name(),
            Some(_) | None => return Ok(None),
        };
        let expected = if mechanism == MECHANISM { LOGIN_MODULE } else { Mechanism::OauthBearer.login_module() };
        let module = given("sasl.jaas.config").map(|text| LoginModule::parse(&text)).transpose()?;
        if let Some(other) = module.as_ref().filter(|module| module.class != expected) {
            return Err(SecurityError::Class { class: other.class.clone(), mechanism, expected });
        }
        let iam = Iam { mechanism, module, keys: OnceCell::new() };
        if iam.option("awsMskRegionProvider").is_some()
            || iam.option("awsShouldUseFips").is_some_and(|it| it != "false")
        {
            let reason = "cannot have awsMskRegionProvider or awsShouldUseFips: set AWS_REGION or AWS_ENDPOINT_URL_STS"
                .to_owned();
            return Err(SecurityError::Token { setting: "sasl.jaas.config", reason });
        }
        Ok(Some(iam))
    }

    fn option(&self, name: &str) -> Option<String> {
        self.module.as_ref()?.option(name).map(str::to_owned)
    }

    /// Returns what `sign` makes with the present keys, for the broker of this host name.
    pub(in crate::connection) async fn signed<T>(
        &self,
        host: &Host,
        broker: &str,
        sign: impl FnOnce(&Signer<'_>) -> T,
    ) -> Result<T, NoToken> {
        let of_process = || ["AWS_REGION", "AWS_DEFAULT_REGION"].into_iter().find_map(|name| std::env::var(name).ok());
        let region = region_of(broker).map(str::to_owned).or_else(of_process);
        let region =
            region.ok_or_else(|| NoToken::Refused(format!("the name {broker} shows no region: set AWS_REGION")))?;
        let source = self.keys.get_or_try_init(async || self.source(host, &region)).await;
        let source = source.map_err(|error| NoToken::Refused(error.to_string()))?;
        let keys = Box::pin(source.keys()).await.map_err(|error| NoToken::Unavailable(error.to_string()))?;
        Ok(sign(&Signer { keys: &keys, region: &region, now: host.clock.wall() }))
    }

    fn source(&self, host: &Host, region: &str) -> Result<KeySource, KeyError> {
        let source =
            KeySource::new(host, self.credentials(), self.option("awsStsRegion").as_deref().unwrap_or(region), None)?;
        let Some(arn) = self.option("awsRoleArn") else { return Ok(source) };
        let session_name = self.option("awsRoleSessionName");
        Ok(source.assuming(Role { arn, session_name, external_id: self.option("awsRoleExternalId") }))
    }

    fn credentials(&self) -> Credentials {
        if let Some((id, secret)) = self.option("awsRoleAccessKeyId").zip(self.option("awsRoleSecretAccessKey")) {
            return Credentials::Keys(Keys { id, secret, token: self.option("awsRoleSessionToken") });
        }
        let Some(profile) = self.option("awsProfileName") else { return Credentials::of_process(Provider::ALL) };
        let mut credentials = Credentials::of_process(&[Provider::Profile]);
        if let Credentials::Chain { environment, .. } = &mut credentials {
            environment.insert("AWS_PROFILE".to_owned(), profile);
        }
        credentials
    }
}
