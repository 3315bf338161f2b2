//! The client against real brokers.

mod bad_input;
mod consumer;
mod encrypted;
mod login;
mod producer;
mod programs;
