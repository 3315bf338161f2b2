//! The console as a browser meets it, in front of a real broker.

mod backfill;
mod change;
mod frame;
mod records;
mod see;
mod site;
mod team;
mod timings;
