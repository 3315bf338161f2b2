//! The web console for people, and the routes of Confluent's REST Proxy for programs.
#![forbid(unsafe_code)]
