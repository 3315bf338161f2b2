//! The pages and actions. Each page has `load`, which waits for brokers, and `render`, a pure function of what was loaded.

mod change;
#[cfg(test)]
pub(crate) mod gallery;
pub(crate) mod heads;
pub(crate) mod layout;
pub(crate) mod menus;
mod platform;
mod records;
mod see;
mod team;

use crate::visit::Route;

/// All routes, a table for each folder.
const ROUTES: &[&[Route]] = &[
    // The cluster, its topics, groups and brokers.
    see::ROUTES,
    records::ROUTES,
    change::ROUTES,
    platform::ROUTES,
    // Logins and the Access pages.
    team::ROUTES,
];

/// The pages of the gallery, a table for each folder.
#[cfg(test)]
const SAMPLES: &[&[gallery::Sample]] = &[
    // The cluster, its topics, groups and brokers.
    see::SAMPLES,
    records::SAMPLES,
    change::SAMPLES,
    platform::SAMPLES,
    // Logins and the Access pages.
    team::SAMPLES,
];

pub(crate) fn routes() -> impl Iterator<Item = &'static Route> {
    ROUTES.iter().copied().flatten()
}
