//! What the pages of several nouns share.

pub(super) mod action;
pub(super) mod cells;
pub(super) mod guard;
pub(super) mod obstacles;
pub(super) mod own_topics;
pub(super) mod past;
pub(super) mod settings;
pub(super) mod step;
