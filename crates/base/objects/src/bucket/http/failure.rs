//! What a failed request means, and what a person can do about it.

use super::documents::element;
use crate::store::StoreError;
use hyper::http::response;
use ottla_auth::aws::KeyError;
use std::error::Error;

/// Characters of a server's text that an error repeats.
const EXCERPT_CHARS: usize = 400;

/// What errors say about a bucket and its settings.
#[derive(Default)]
pub(crate) struct Remedies {
    /// Scheme, host and port of the bucket. Any other server is a source of credentials.
    pub(crate) origin: String,
    pub(crate) bucket: String,
    /// The region in the signatures of S3.
    pub(crate) region: String,
    /// The rights that the credentials need, in the cloud's words.
    pub(crate) rights: &'static str,
    pub(crate) bucket_setting: &'static str,
    pub(crate) region_setting: &'static str,
    pub(crate) endpoint_setting: &'static str,
    pub(crate) identity_setting: &'static str,
    pub(crate) secret_setting: &'static str,
}

/// A response with a status other than 2xx. The rest of its body is dropped, because it may repeat a session token.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{origin} responds with status {status} {code} {message}")]
pub(crate) struct Answer {
    origin: String,
    status: u16,
    code: String,
    message: String,
    /// The bucket's region, if the server names it.
    region: String,
}

/// An exchange that has no whole response.
#[derive(Debug, thiserror::Error)]
#[error("{origin}: {why}")]
pub(crate) struct Broken {
    pub(crate) origin: String,
    pub(crate) why: String,
}

/// A server whose certificate is not accepted.
#[derive(Debug, thiserror::Error)]
#[error(
    "the certificate of {origin} is not trusted ({why}); it must be valid for that host, and a private authority must be \
     named in the environment variable SSL_CERT_FILE"
)]
pub(crate) struct Untrusted {
    pub(crate) origin: String,
    pub(crate) why: String,
}

/// The meaning of a failed request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Failure {
    /// The range begins at or behind the end of the object.
    BehindEnd,
    /// The server does not accept something in the request, which may be the checksum algorithm.
    Rejected(String),
    /// The bucket does not exist. The text is the remedy.
    NoBucket(String),
    Other(StoreError),
}

impl Failure {
    /// Interprets an error of `object_store`.
    pub(crate) fn of(error: &object_store::Error, remedies: &Remedies) -> Failure {
        let origin = remedies.origin.as_str();
        let remedy = format!("set {}, or repair that source", remedies.identity_setting);
        let without_keys = |why: &dyn Error| {
            Failure::Other(StoreError::Failed(format!("no credentials were obtained from {why}; {remedy}")))
        };
        let mut cause: Option<&(dyn Error + 'static)> = Some(error);
        while let Some(one) = cause {
            if let Some(answer) = one.downcast_ref::<Answer>() {
                return if answer.origin == origin { answer.meaning(remedies) } else { without_keys(answer) };
            }
            if let Some(error) = one.downcast_ref::<KeyError>() {
                return StoreError::Failed(format!("{error}; {remedy}")).into();
            }
            match one.downcast_ref::<Untrusted>() {
                Some(server) if server.origin == origin => return StoreError::Refused(server.to_string()).into(),
                Some(server) => return without_keys(server),
                None => {}
            }
            match one.downcast_ref::<Broken>() {
                Some(broken) if broken.origin == origin => return StoreError::Failed(broken.to_string()).into(),
                Some(broken) => return without_keys(broken),
                None => cause = one.source(),
            }
        }
        // The query of a URL may be a shared access signature.
        StoreError::Failed(excerpt(error.to_string().split('?').next().unwrap_or_default())).into()
    }

    /// Returns whether another attempt may succeed.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(self, Failure::Other(StoreError::Busy | StoreError::Failed(_)))
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Failure {
        Failure::Other(error)
    }
}

impl From<Failure> for StoreError {
    fn from(failure: Failure) -> StoreError {
        match failure {
            Failure::BehindEnd => StoreError::Failed("the server refuses a range".to_owned()),
            Failure::Rejected(remedy) | Failure::NoBucket(remedy) => StoreError::Refused(remedy),
            Failure::Other(error) => error,
        }
    }
}

impl Answer {
    pub(crate) fn read(origin: String, head: &response::Parts, body: &[u8]) -> Answer {
        let body = String::from_utf8_lossy(body);
        // Azure adds lines with the id and the time of the request, which would make every error a new one.
        let element = |name: &str| element(&body, name)?.lines().next().map(excerpt);
        let header = |name: &str| head.headers.get(name)?.to_str().ok().map(excerpt);
        // An issuer of tokens responds as in RFC 6749. Azure ends its description with the id and the time, too.
        let json: serde_json::Value = serde_json::from_str(&body).unwrap_or_default();
        let field = |name: &str| json[name].as_str()?.lines().next()?.split(" Trace ID:").next().map(excerpt);
        Answer {
            origin,
            status: head.status.as_u16(),
            code: element("Code").or_else(|| header("x-ms-error-code")).or_else(|| field("error")).unwrap_or_default(),
            message: element("Message").or_else(|| field("error_description")).unwrap_or_default(),
            region: header("x-amz-bucket-region").or_else(|| element("Region")).unwrap_or_default(),
        }
    }

    fn meaning(&self, remedies: &Remedies) -> Failure {
        let text = self.to_string().trim_end().to_owned();
        if let Some(remedy) = self.remedy(remedies) {
            return if ["NoSuchBucket", "ContainerNotFound"].contains(&self.code.as_str()) {
                Failure::NoBucket(remedy)
            } else {
                StoreError::Refused(remedy).into()
            };
        }
        let unexplained = format!("{text}; check {} and the server's log", remedies.endpoint_setting);
        match (self.status, self.code.as_str()) {
            (416, _) => Failure::BehindEnd,
            (429 | 503, _) => StoreError::Busy.into(),
            (304 | 412, _) | (409, "BlobAlreadyExists") => StoreError::Exists.into(),
            // The bytes were damaged on their way, or the server has dropped the upload.
            (_, "BadDigest" | "XAmzContentSHA256Mismatch" | "XAmzContentChecksumMismatch" | "IncompleteBody")
            | (_, "NoSuchUpload" | "RequestTimeout") => StoreError::Failed(text).into(),
            (400 | 501, _) => Failure::Rejected(unexplained),
            (404, _) => StoreError::Missing.into(),
            (409, "BlobImmutableDueToPolicy" | "BlobImmutableDueToLegalHold") => StoreError::Refused(text).into(),
            (408 | 409 | 500 | 502 | 504.., _) => StoreError::Failed(text).into(),
            _ => StoreError::Refused(unexplained).into(),
        }
    }

    fn remedy(&self, remedies: &Remedies) -> Option<String> {
        let Remedies { bucket, rights, bucket_setting, region_setting, identity_setting, secret_setting, .. } =
            remedies;
        let Answer { origin, code, region, message, .. } = self;
        Some(match (self.status, code.as_str()) {
            (_, "NoSuchBucket" | "ContainerNotFound") => {
                format!("the bucket {bucket} does not exist at {origin}; create it, or correct {bucket_setting}")
            }
            (_, "InvalidAccessKeyId") => format!("{origin} does not know the access key; correct {identity_setting}"),
            (_, "SignatureDoesNotMatch") => {
                format!("the secret key does not fit the access key; correct {secret_setting}")
            }
            (_, "ExpiredToken" | "InvalidToken") => format!("{origin} refuses the session token ({code}); renew it"),
            (_, "RequestTimeTooSkewed") => format!("the clock of this machine differs from that of {origin}; set it"),
            (_, "InvalidObjectState" | "BlobArchived") => {
                "the object is in an archive class; restore it, and change the bucket's lifecycle rules".to_owned()
            }
            (301 | 307 | 400, _) if !region.is_empty() && *region != remedies.region => {
                format!("the bucket {bucket} is in the region {region}; set {region_setting}={region}")
            }
            (301, _) | (_, "AuthorizationHeaderMalformed" | "IllegalLocationConstraintException" | "InvalidRegion") => {
                format!("the bucket {bucket} is not in the region {}; correct {region_setting}", remedies.region)
            }
            (401 | 403, _) => format!(
                "{origin} denies access to the bucket {bucket} ({}); check {identity_setting}, and allow it {rights}",
                format!("{} {code} {message}", self.status).trim_end()
            ),
            _ => return None,
        })
    }
}

fn excerpt(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control()).take(EXCERPT_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::Answer;

    #[test]
    fn refusal_of_an_identity_keeps_its_reason() {
        let head = hyper::Response::builder().status(401).body(()).unwrap().into_parts().0;
        let body = br#"{"error":"invalid_client","error_description":"AADSTS7000215: Wrong secret. Trace ID: 7"}"#;
        let text = Answer::read("issuer".to_owned(), &head, body).to_string();
        assert_eq!(text, "issuer responds with status 401 invalid_client AADSTS7000215: Wrong secret.");
    }
}
