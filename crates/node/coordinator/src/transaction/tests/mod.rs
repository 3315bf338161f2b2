//! Transactions by their rules: stories as text, and random walks.

mod beside_kafka;
mod late;
mod script;
mod walks;
