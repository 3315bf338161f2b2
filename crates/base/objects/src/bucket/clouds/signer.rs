//! Signs requests to the services of AWS with the keys of a store.

use crate::bucket::http::connector::Resign;
use crate::store::StoreError;
use async_trait::async_trait;
use hyper::Uri;
use object_store::CredentialProvider;
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::HttpRequest;
use object_store::signer::Url;
use ottla_auth::aws::{KeySource, Keys};
use ottla_host::BoxFuture;
use ottla_net::http::Request;
use std::fmt;
use std::sync::Arc;

/// Adds signatures of version 4 to the requests for one service.
#[derive(Clone)]
pub struct Signer {
    pub(super) keys: Arc<KeySource>,
    pub(super) service: String,
    pub(super) region: String,
}

impl Signer {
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
        self.resign(&mut signed).await.map_err(failed)?;
        *request.headers_mut() = signed.into_parts().0.headers;
        Ok(())
    }
}

impl Resign for Signer {
    fn resign<'a>(&'a self, request: &'a mut HttpRequest) -> BoxFuture<'a, object_store::Result<()>> {
        Box::pin(async move {
            let keys = self.get_credential().await?;
            AwsAuthorizer::new(&keys, &self.service, &self.region).try_authorize(request, None)
        })
    }
}

#[async_trait]
impl CredentialProvider for Signer {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let keys = self
            .keys
            .keys()
            .await
            .map_err(|error| object_store::Error::Generic { store: "S3", source: error.into() })?;
        let Keys { id, secret, token } = Keys::clone(&keys);
        Ok(Arc::new(AwsCredential { key_id: id, secret_key: secret, token }))
    }
}

impl fmt::Debug for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Signer")
    }
}
