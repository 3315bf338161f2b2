//! Who may do what, and how much of it: ACLs, credentials, delegation tokens and quotas.

pub(super) mod acls;
pub(super) mod quotas;
pub(super) mod scram;
pub(super) mod tokens;
