//! Transactions: the state that one partition of `__transaction_state` holds (KIP-98, KIP-890).

pub mod command;
pub mod fault;
mod record;
pub mod settings;
pub mod state;
pub mod transactions;

pub use command::{Answer, Command};
pub use fault::Fault;
pub use record::RecordError;
pub use settings::TransactionSettings;
pub use transactions::{Change, Transactions};

#[cfg(test)]
mod tests;
