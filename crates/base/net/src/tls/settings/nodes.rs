//! What other nodes check in a node's certificate. It is a setting, so that it reaches each client in the node's process.

/// The setting with the text of [`NodeChecks`]. A node derives it, and users do not set it.
pub const BETWEEN_NODES: &str = "ssl.ottla.between.nodes";

/// The checks beside that of a server's chain.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct NodeChecks {
    /// The node shows the certificate as a client too.
    pub is_client: bool,
    /// The node's rights depend on the subject.
    pub keeps_subject: bool,
    /// The host that the certificate must name.
    pub host: Option<String>,
}

impl NodeChecks {
    /// Returns the value of [`BETWEEN_NODES`].
    #[must_use]
    pub fn text(&self) -> String {
        format!("{},{},{}", self.is_client, self.keeps_subject, self.host.as_deref().unwrap_or_default())
    }

    pub(super) fn parse(text: &str) -> NodeChecks {
        let mut parts = text.split(',');
        NodeChecks {
            is_client: parts.next() == Some("true"),
            keeps_subject: parts.next() == Some("true"),
            host: parts.next().filter(|host| !host.is_empty()).map(str::to_owned),
        }
    }
}
