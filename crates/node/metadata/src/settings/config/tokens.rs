//! Settings of delegation tokens.

use ottla_wire::sasl::token::TokenKey;

/// How delegation tokens are made (KIP-48).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokensConfig {
    /// `delegation.token.secret.key`; None if there are no tokens.
    pub key: Option<TokenKey>,
    /// `delegation.token.max.lifetime.ms`.
    pub lifetime_ms_max: i64,
    /// `delegation.token.expiry.time.ms`.
    pub renewal_ms_max: i64,
}
