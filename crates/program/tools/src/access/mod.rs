//! The tools for rights and tokens.

pub(crate) mod acls;
pub(crate) mod delegation_tokens;
