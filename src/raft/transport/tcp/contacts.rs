//! The open connections to each member, with the process at the other end. A restarted member
//! returns as another process. If the previous process still sends messages, one of the two runs on
//! a copy of the data.

use crate::types::{NodeId, ProcessId};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// How long an earlier process may take to end or to send a message. If a process has ended, its
/// connections are closed at once. They stay open, but silent, only if its machine has failed.
const WAIT: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(super) struct Contacts(Mutex<BTreeMap<NodeId, Vec<Weak<Contact>>>>);

/// One connection. It counts as open while this is held.
pub(super) struct Contact {
    process: ProcessId,
    heard: Mutex<Instant>,
    is_over: watch::Sender<bool>,
    asked: Notify,
}

impl Contact {
    /// Called when a message has arrived on the connection.
    pub(super) fn was_heard(&self) {
        *self.heard.lock() = Instant::now();
    }

    /// Returns when the other end must be pinged.
    pub(super) async fn asked(&self) {
        self.asked.notified().await;
    }

    /// Returns when the process at the other end has been replaced.
    pub(super) async fn over(&self) {
        // This cannot fail, because the sender lives as long as `self`.
        let _ = self.is_over.subscribe().wait_for(|is_over| *is_over).await;
    }
}

impl Contacts {
    pub(super) fn open(&self, node: NodeId, process: ProcessId) -> Arc<Contact> {
        let heard = Mutex::new(Instant::now());
        let is_over = watch::Sender::new(false);
        let contact = Arc::new(Contact { process, heard, is_over, asked: Notify::new() });
        let mut contacts = self.0.lock();
        contacts.retain(|_, open| {
            open.retain(|contact| contact.strong_count() > 0);
            !open.is_empty()
        });
        contacts.entry(node).or_default().push(Arc::downgrade(&contact));
        contact
    }

    fn other_processes(&self, node: NodeId, process: ProcessId) -> Vec<Arc<Contact>> {
        let contacts = self.0.lock();
        let open = contacts.get(&node).into_iter().flatten().filter_map(Weak::upgrade);
        open.filter(|contact| contact.process != process).collect()
    }

    /// Whether a process other than `process` is still active as `node`. Members may send as rarely
    /// as `raft.heartbeat_interval` says. So the other process is pinged after half of the time.
    pub(super) async fn has_another(&self, node: NodeId, process: ProcessId) -> bool {
        let began = Instant::now();
        let mut is_asked = false;
        while began.elapsed() < WAIT {
            if self.other_processes(node, process).is_empty() {
                return false;
            }
            if !is_asked && began.elapsed() > WAIT / 2 {
                is_asked = true;
                self.other_processes(node, process)
                    .iter()
                    .for_each(|contact| contact.asked.notify_one());
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        // Everything that a process sent before it ended has been read after half of the time.
        self.other_processes(node, process)
            .iter()
            .any(|contact| *contact.heard.lock() > began + WAIT / 2)
    }

    /// Ends the connections to all other processes of `node`.
    pub(super) fn end_others(&self, node: NodeId, process: ProcessId) {
        for contact in self.other_processes(node, process) {
            contact.is_over.send_replace(true);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    const NODE: NodeId = NodeId(3);

    #[tokio::test]
    async fn only_a_process_that_goes_on_speaking_counts() {
        let contacts = Contacts::default();
        let [old, new] = [(); 2].map(|()| ProcessId::random().unwrap());
        let contact = contacts.open(NODE, old);
        assert!(!contacts.has_another(NODE, old).await);
        // The connection stays open but silent, as if the machine had failed.
        assert!(!contacts.has_another(NODE, new).await);
        let speaking = async {
            loop {
                tokio::time::sleep(Duration::from_millis(50)).await;
                contact.was_heard();
            }
        };
        tokio::select! {
            has_another = contacts.has_another(NODE, new) => assert!(has_another),
            () = speaking => {}
        }
        let answering = async {
            loop {
                contact.asked().await;
                contact.was_heard();
            }
        };
        tokio::select! {
            has_another = contacts.has_another(NODE, new) =>
                assert!(has_another, "it answers when it is asked"),
            () = answering => {}
        }
        contacts.end_others(NODE, new);
        contact.over().await;
        drop(contact);
        let at_once = contacts.has_another(NODE, new).now_or_never();
        assert_eq!(at_once, Some(false), "a process that has ended is waited for");
    }
}
