//! A broker for the tests of everyone who uses Kafka: a real one, in the process of the test, ready within milliseconds.
//!
//! ```
//! # #[tokio::main]
//! # async fn main() -> std::io::Result<()> {
//! let broker = ottla_testing::Broker::start().await;
//! let stream = tokio::net::TcpStream::connect(broker.address()).await?;
//! # drop(stream);
//! # Ok(())
//! # }
//! ```
#![forbid(unsafe_code)]

mod broker;
mod clock;
mod conversation;
mod net;
mod node;
#[doc(hidden)]
pub mod ports;
mod refusal;
mod release;
mod script;
#[doc(hidden)]
pub mod temporary;

pub use broker::Broker;
pub use node::Node;
pub use ottla_messages::api::ApiKey;
pub use ottla_wire::ErrorCode;
pub use script::Fault;
