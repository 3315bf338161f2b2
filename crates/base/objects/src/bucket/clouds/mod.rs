//! What differs between the clouds: addresses, credentials and the names of settings.

mod address;
pub(crate) mod azure;
pub(crate) mod gcs;
pub(crate) mod s3;
pub(crate) mod signer;
