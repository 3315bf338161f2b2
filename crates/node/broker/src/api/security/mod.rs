//! APIs for authentication, authorization and quotas.

pub(crate) mod alter_client_quotas;
pub(crate) mod alter_user_scram_credentials;
pub(crate) mod create_acls;
pub(crate) mod create_delegation_token;
pub(crate) mod delete_acls;
pub(crate) mod describe_acls;
pub(crate) mod describe_delegation_token;
pub(crate) mod describe_user_scram_credentials;
pub(crate) mod expire_delegation_token;
pub(crate) mod renew_delegation_token;
pub(crate) mod sasl_authenticate;
pub(crate) mod sasl_handshake;
mod token_requests;

/// Error text for ACL requests when no authorizer is configured.
const NO_AUTHORIZER: &str = "No Authorizer is configured.";
/// The UNKNOWN value of every ACL enum. Kafka closes the connection of a client that sends it.
const UNKNOWN: i8 = 0;
