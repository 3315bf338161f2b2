//! The settings of a bucket of Amazon S3 or of a compatible server.

pub use crate::bucket::clouds::s3::{Encryption, S3Config, SettingNames};
pub use crate::bucket::clouds::signer::Signer;
pub use ottla_auth::aws::{Credentials, Keys, Provider};
pub use ottla_net::http::Proxy;
