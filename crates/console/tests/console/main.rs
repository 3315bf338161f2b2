//! The console as a browser meets it, in front of a real broker.
#![allow(dead_code, reason = "pages use the rest of the frame")]

mod change;
mod frame;
mod records;
mod rest;
mod see;
mod site;
mod team;
mod timings;
