//! A converter, transform or predicate in the host.

use super::batch::{Results, Schemas, Writer};
use super::{JavaClass, Lease};
use crate::Done;
use serde_json::{Value as Json, json};

/// A configured plug-in. It is closed when it is dropped.
pub(crate) struct Stage {
    lease: Lease,
    number: u64,
    pub(crate) class: &'static str,
    schemas: Schemas,
}

impl Stage {
    /// `arguments` name the class and its settings, as for the call `check`.
    pub(crate) async fn open(lease: Lease, class: JavaClass, mut arguments: Json) -> Done<Stage> {
        let stage = Stage { number: lease.number(), lease, class: class.name, schemas: Schemas::default() };
        arguments["number"] = stage.number.into();
        stage.lease.call::<Json>("stage", arguments).await?;
        Ok(stage)
    }

    /// Has the plug-in do `verb` with each item of a batch. `Stage.java` has the verbs and the layout of their items.
    pub(crate) async fn apply(&mut self, verb: &str, batch: Writer) -> Done<Results> {
        let arguments = json!({ "number": self.number, "verb": verb });
        let reply = self.lease.exchange("apply", arguments, &batch.finish()).await?;
        Ok(Results::new(reply.bytes, &mut self.schemas)?)
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        self.lease.send("close", json!({ "number": self.number }));
    }
}
