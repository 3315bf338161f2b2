//! The cluster as facts: settings, features, the image that records build, and the controller that decides.
#![forbid(unsafe_code)]

pub mod acl;
pub mod concerns;
pub mod condition;
pub mod controller;
pub mod duties;
pub mod features;
pub mod image;
pub mod internal;
pub mod lifecycle;
pub mod mirror;
mod mirror_names;
mod new_topic;
pub mod own_names;
pub mod quota;
mod random;
pub mod reading;
pub mod settings;
mod shared_map;
pub mod survey;
pub mod tier_notes;

pub use controller::{Answer, Budget, Command, Controller, Decision, Moment, Refusal};
pub use features::MetadataVersion;
pub use image::{ConfigResource, Delta, Image, ImageFault, Topic};
pub use random::random_uuid;
pub use settings::{BrokerConfig, TopicConfig};
pub use shared_map::SharedMap;
