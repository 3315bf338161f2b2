//! The consumer instances of a node, by user, group and name. One that is idle for too long ends.

use super::instance::Instance;
use crate::error::{INSTANCE_EXISTS, RestError, TOO_MANY, UNKNOWN};
use crate::settings::Options;
use ottla_host::Host;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{OwnedMappedMutexGuard, OwnedMutexGuard};

/// User, group and name. The user keeps the instances of users apart.
type Key = [String; 3];
/// Requests for an instance take turns. It is None once the instance has ended.
type Slot = tokio::sync::Mutex<Option<Instance>>;

/// All instances.
pub(crate) struct Instances {
    host: Host,
    count_max: usize,
    idle_max: Duration,
    slots: Mutex<BTreeMap<Key, Arc<Slot>>>,
}

impl Instances {
    pub(super) fn new(host: &Host, options: &Options) -> Instances {
        Instances {
            host: host.clone(),
            count_max: options.instances_max,
            idle_max: options.idle_max,
            slots: Mutex::default(),
        }
    }

    pub(crate) fn insert(self: &Arc<Self>, key: Key, instance: Instance) -> Result<(), RestError> {
        let mut slots = self.slots.lock();
        if slots.contains_key(&key) {
            let text = "Consumer with specified consumer ID already exists in the specified consumer group.";
            return Err(RestError::new(INSTANCE_EXISTS, text));
        }
        if slots.len() >= self.count_max {
            let text = format!(
                "This node has its limit of {} consumer instances. Delete those that are not needed.",
                self.count_max
            );
            return Err(RestError::new(TOO_MANY, text));
        }
        let ended = instance.ended();
        let slot = Arc::new(Slot::new(Some(instance)));
        let expiry = Box::pin(self.clone().expire(key.clone(), Arc::downgrade(&slot)));
        self.host.tasks.spawn(
            "consumer instance expiry",
            Box::pin(async move {
                tokio::select! {
                    biased;
                    () = expiry => {}
                    () = ended => {}
                }
            }),
        );
        slots.insert(key, slot);
        Ok(())
    }

    /// Waits for the turn at an instance.
    pub(crate) async fn get(&self, key: &Key) -> Result<OwnedMappedMutexGuard<Option<Instance>, Instance>, RestError> {
        let slot = self.slots.lock().get(key).cloned().ok_or_else(missing)?;
        let mut instance = OwnedMutexGuard::try_map(slot.lock_owned().await, Option::as_mut).map_err(|_| missing())?;
        instance.used = self.host.clock.monotonic();
        Ok(instance)
    }

    /// Ends an instance. It commits if it does so automatically, and leaves its group.
    pub(crate) async fn delete(&self, key: &Key) -> Result<(), RestError> {
        let slot = self.slots.lock().remove(key).ok_or_else(missing)?;
        let instance = slot.lock().await.take().ok_or_else(missing)?;
        Box::pin(instance.close()).await;
        Ok(())
    }

    /// Ends all instances at once, so that a silent coordinator holds up only its own groups.
    pub(crate) async fn close(self: &Arc<Self>) {
        let keys: Vec<Key> = self.slots.lock().keys().cloned().collect();
        let (open, mut closed) = tokio::sync::mpsc::channel::<()>(1);
        for key in keys {
            let (instances, open) = (self.clone(), open.clone());
            let close = async move { drop((instances.delete(&key).await, open)) };
            self.host.tasks.spawn("consumer instance close", Box::pin(close));
        }
        drop(open);
        closed.recv().await;
    }

    async fn expire(self: Arc<Self>, key: Key, slot: Weak<Slot>) {
        let mut due = self.host.clock.monotonic() + self.idle_max;
        loop {
            self.host.tasks.sleep_until(due).await;
            let Some(slot) = slot.upgrade() else { return };
            let mut turn = slot.lock().await;
            due = turn.as_ref().map_or(due, |instance| instance.used + self.idle_max);
            if due <= self.host.clock.monotonic() {
                self.slots.lock().retain(|known, other| *known != key || !Arc::ptr_eq(other, &slot));
                let Some(instance) = turn.take() else { return };
                return Box::pin(instance.close()).await;
            }
        }
    }
}

fn missing() -> RestError {
    RestError::new(UNKNOWN, "Consumer instance not found.")
}
