//! Who a client is, what it may do and has done, and the broker's own identity as a client.

pub(crate) mod access;
pub(crate) mod audit;
pub(crate) mod authentication;
pub(crate) mod own_client;
pub(crate) mod random_id;
