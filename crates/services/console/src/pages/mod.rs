//! The pages and actions. Each page has `load`, which waits for brokers, and `render`, a pure function of what was loaded.

mod backups;
mod brokers;
mod connectors;
mod flows;
#[cfg(test)]
pub(crate) mod gallery;
mod groups;
pub(crate) mod heads;
pub(crate) mod layout;
pub(crate) mod menus;
mod overview;
mod records;
mod schemas;
mod sections;
mod sql;
mod streams;
mod team;
mod topics;
mod transactions;

use crate::visit::Route;

/// All routes, a table for each noun.
const ROUTES: &[&[Route]] = &[
    overview::ROUTES,
    topics::ROUTES,
    records::ROUTES,
    groups::ROUTES,
    flows::ROUTES,
    brokers::ROUTES,
    transactions::ROUTES,
    sql::ROUTES,
    streams::ROUTES,
    connectors::ROUTES,
    schemas::ROUTES,
    team::ROUTES,
    backups::ROUTES,
];

/// The pages of the gallery, a table for each noun.
#[cfg(test)]
const SAMPLES: &[&[gallery::Sample]] = &[
    overview::SAMPLES,
    topics::SAMPLES,
    records::SAMPLES,
    groups::SAMPLES,
    flows::SAMPLES,
    brokers::SAMPLES,
    transactions::SAMPLES,
    sql::SAMPLES,
    streams::SAMPLES,
    connectors::SAMPLES,
    schemas::SAMPLES,
    team::SAMPLES,
    backups::SAMPLES,
];

pub(crate) fn routes() -> impl Iterator<Item = &'static Route> {
    ROUTES.iter().copied().flatten()
}
