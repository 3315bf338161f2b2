//! Who a client is and what it may do, and the broker's own identity as a client.

pub(crate) mod access;
pub(crate) mod authentication;
pub(crate) mod own_client;
pub(crate) mod random_id;
