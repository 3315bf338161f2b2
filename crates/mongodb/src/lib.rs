//! The sink and the source for MongoDB.
