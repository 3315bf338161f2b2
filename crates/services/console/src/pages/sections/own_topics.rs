//! The console makes no change that breaks a topic in which the platform keeps its own state.

use crate::settings::Options;
use crate::visit::{PageContext, Problem};

/// Returns why the console does not change a topic, if it holds the state of a server.
pub(crate) fn protection(options: &Options, topic: &str) -> Option<String> {
    let content = options.state_topics().owner(topic)?.content();
    Some(format!(
        "This topic holds {content}, which this change could destroy. If you must, make it on the command line."
    ))
}

/// Fails for a topic that holds the state of a server.
pub(crate) fn guard(cx: &PageContext, topic: &str) -> Result<(), Problem> {
    protection(cx.options(), topic).map_or(Ok(()), |reason| Err(Problem::bad(reason)))
}
