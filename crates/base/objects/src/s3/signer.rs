//! Signs requests to other services of AWS with the keys of a store.

use super::client::builder;
use super::config::{ConfigError, S3Config};
use super::credentials;
use super::driver::Driver;
use crate::store::StoreError;
use hyper::Uri;
use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::client::HttpRequest;
use object_store::signer::Url;
use ottla_host::Host;
use ottla_net::http::Request;

/// Adds signatures of version 4 to the requests for one service.
pub struct Signer {
    keys: AwsCredentialProvider,
    service: String,
    region: String,
}

impl Signer {
    /// Makes the signer of a service such as `glue`, with the region and the keys of `config`. It contacts nothing.
    ///
    /// # Errors
    /// There is no source of credentials, or the name of the service cannot stand in a signature.
    pub fn new(host: &Host, config: &S3Config, service: &str) -> Result<Signer, ConfigError> {
        if service.is_empty() || !service.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return Err(ConfigError(format!("{service:?} is no name of a service")));
        }
        let builder = builder(host, config, &config.bucket_url()?, Driver::new(host))?;
        let store = credentials::apply(host, config, &format!("the service {service}"), builder)?.build();
        let keys = store.map_err(|error| ConfigError(error.to_string()))?.credentials().clone();
        Ok(Signer { keys, service: service.to_owned(), region: config.region.clone() })
    }

    /// Signs the headers and the body of a request, whose path and query will be appended to the URL `base`.
    ///
    /// # Errors
    /// The keys cannot be obtained, or the URL is malformed.
    pub async fn sign(&self, base: &str, request: &mut Request) -> Result<(), StoreError> {
        let failed = |error: object_store::Error| StoreError::Failed(error.to_string());
        let url = format!("{}{}", base.trim_end_matches('/'), request.uri());
        // `object_store` panics at a URL that its own parser refuses.
        let uri = url.parse::<Uri>().ok().filter(|_| Url::parse(&url).is_ok());
        let mut signed = HttpRequest::new(request.body().clone().into());
        *signed.uri_mut() = uri.ok_or_else(|| StoreError::Refused(format!("{url} is no URL")))?;
        *signed.method_mut() = request.method().clone();
        *signed.headers_mut() = std::mem::take(request.headers_mut());
        let keys = self.keys.get_credential().await.map_err(failed)?;
        AwsAuthorizer::new(&keys, &self.service, &self.region).try_authorize(&mut signed, None).map_err(failed)?;
        *request.headers_mut() = signed.into_parts().0.headers;
        Ok(())
    }
}
