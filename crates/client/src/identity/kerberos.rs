//! Reads the files of Kerberos.

pub use ottla_auth::kerberos_files::{keytab_path, read_keytab, read_options, read_profile, with_moment};
