//! What a failed request means, and what a person can do about it.

use super::config::{S3Config, SettingNames};
use crate::store::StoreError;
use hyper::http::response;
use std::error::Error;

/// Characters of a server's text that an error repeats.
const EXCERPT_CHARS: usize = 200;

/// A response with a status other than 2xx. The rest of its body is dropped, because it may repeat a session token.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{origin} responds with status {status} {code} {message}")]
pub(super) struct Answer {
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
pub(super) struct Broken {
    pub(super) origin: String,
    pub(super) why: String,
}

/// A server whose certificate is not accepted.
#[derive(Debug, thiserror::Error)]
#[error(
    "the certificate of {origin} is not trusted ({why}); it must be valid for that host, and a private authority must be \
     named in the environment variable SSL_CERT_FILE"
)]
pub(super) struct Untrusted {
    pub(super) origin: String,
    pub(super) why: String,
}

/// The meaning of a failed request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Failure {
    /// The range begins at or behind the end of the object.
    BehindEnd,
    /// The server does not know the checksum algorithm.
    Checksum(String),
    /// The bucket does not exist. The text is the remedy.
    NoBucket(String),
    Other(StoreError),
}

impl Failure {
    /// Interprets an error of `object_store`. `origin` is that of the bucket; any other one is a source of credentials.
    pub(super) fn of(error: &object_store::Error, config: &S3Config, origin: &str) -> Failure {
        let names = &config.names;
        let without_keys = |why: &dyn Error| {
            let remedy = format!("set {} and {}, or repair that service", names.access_key, names.secret_key);
            Failure::Other(StoreError::Failed(format!("no credentials were obtained from {why}; {remedy}")))
        };
        let mut cause: Option<&(dyn Error + 'static)> = Some(error);
        while let Some(one) = cause {
            if let Some(answer) = one.downcast_ref::<Answer>() {
                return if answer.origin == origin { answer.meaning(config) } else { without_keys(answer) };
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
        StoreError::Failed(excerpt(&error.to_string())).into()
    }

    /// Interprets the failure of an upload that had no CRC. The server then lacks something else, such as an encryption.
    pub(super) fn without_crc(self) -> Failure {
        if let Failure::Checksum(answer) = self { StoreError::Refused(answer).into() } else { self }
    }

    /// Returns whether another attempt may succeed.
    pub(super) fn is_transient(&self) -> bool {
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
            Failure::Checksum(answer) => StoreError::Failed(answer),
            Failure::NoBucket(remedy) => StoreError::Refused(remedy),
            Failure::Other(error) => error,
        }
    }
}

impl Answer {
    pub(super) fn read(origin: String, head: &response::Parts, body: &[u8]) -> Answer {
        let body = String::from_utf8_lossy(body);
        let element = |name: &str| {
            let (_, rest) = body.split_once(&format!("<{name}>"))?;
            rest.split('<').next().map(excerpt)
        };
        let in_header = head.headers.get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
        Answer {
            origin,
            status: head.status.as_u16(),
            code: element("Code").unwrap_or_default(),
            message: element("Message").unwrap_or_default(),
            region: in_header.map(excerpt).or_else(|| element("Region")).unwrap_or_default(),
        }
    }

    fn meaning(&self, config: &S3Config) -> Failure {
        let text = self.to_string().trim_end().to_owned();
        if let Some(remedy) = self.remedy(config) {
            return if self.code == "NoSuchBucket" {
                Failure::NoBucket(remedy)
            } else {
                StoreError::Refused(remedy).into()
            };
        }
        match (self.status, self.code.as_str()) {
            (416, _) => Failure::BehindEnd,
            (429 | 503, _) => StoreError::Busy.into(),
            (304 | 412, _) => StoreError::Exists.into(),
            // The bytes were damaged on their way, or the server has dropped the upload.
            (_, "BadDigest" | "XAmzContentSHA256Mismatch" | "XAmzContentChecksumMismatch" | "IncompleteBody")
            | (_, "NoSuchUpload" | "RequestTimeout") => StoreError::Failed(text).into(),
            (400 | 501, _) if self.names_checksum() => Failure::Checksum(text),
            (404, _) => StoreError::Missing.into(),
            (408 | 409 | 500 | 502 | 504.., _) => StoreError::Failed(text).into(),
            _ => StoreError::Refused(format!("{text}; check {} and the server's log", config.names.endpoint)).into(),
        }
    }

    fn names_checksum(&self) -> bool {
        let text = format!("{} {}", self.code, self.message).to_ascii_lowercase();
        self.status == 501 || ["checksum", "crc"].iter().any(|word| text.contains(word))
    }

    fn remedy(&self, config: &S3Config) -> Option<String> {
        let SettingNames { access_key, secret_key, region: region_name, bucket: bucket_name, .. } = config.names;
        let Answer { origin, code, region, .. } = self;
        let bucket = &config.bucket;
        Some(match (self.status, code.as_str()) {
            (_, "NoSuchBucket") => {
                format!("the bucket {bucket} does not exist at {origin}; create it, or correct {bucket_name}")
            }
            (_, "InvalidAccessKeyId") => format!("{origin} does not know the access key; correct {access_key}"),
            (_, "SignatureDoesNotMatch") => format!("the secret key does not fit the access key; correct {secret_key}"),
            (_, "ExpiredToken" | "InvalidToken") => format!("{origin} refuses the session token ({code}); renew it"),
            (_, "RequestTimeTooSkewed") => format!("the clock of this machine differs from that of {origin}; set it"),
            (_, "InvalidObjectState") => {
                "the object is in an archive class; restore it, and change the bucket's lifecycle rules".to_owned()
            }
            (301 | 307 | 400, _) if !region.is_empty() && *region != config.region => {
                format!("the bucket {bucket} is in the region {region}; set {region_name}={region}")
            }
            (301, _) | (_, "AuthorizationHeaderMalformed" | "IllegalLocationConstraintException" | "InvalidRegion") => {
                format!("the bucket {bucket} is not in the region {}; correct {region_name}", config.region)
            }
            (401 | 403, _) => format!(
                "{origin} denies access to the bucket {bucket}; check {access_key}, and allow it s3:GetObject, s3:PutObject, s3:DeleteObject, s3:AbortMultipartUpload and s3:ListBucket"
            ),
            _ => return None,
        })
    }
}

fn excerpt(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control()).take(EXCERPT_CHARS).collect()
}
