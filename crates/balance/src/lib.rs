//! Plans and carries out the moves of replicas and leaders that balance a cluster or drain a broker.
#![forbid(unsafe_code)]
