//! The commands for a developer's day: records with their schemas, and the profiles of clusters.

pub(crate) mod consume;
mod endpoints;
pub(crate) mod produce;
pub(crate) mod profile;
