//! Copies of topics in another cluster, with their settings, groups, ACLs and schemas.
