//! APIs that partition leaders serve to the members of share groups.

mod acknowledgements;
pub(crate) mod share_acknowledge;
pub(crate) mod share_fetch;
