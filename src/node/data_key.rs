//! Follows the file of the data key. Unlike other secrets, new keys must fit the other members and
//! the stored inputs, so they wait until they do.

use super::process::blocking;
use anyhow::Context as _;
use std::path::PathBuf;
use std::sync::Arc;
use zkpnet_actors::coordinator::raft_node::RaftNodeHandle;
use zkpnet_actors::coordinator::{held_inputs, resealer};
use zkpnet_actors::runtime::Loops;
use zkpnet_base::reload::{LOOK_EVERY, Watch};
use zkpnet_config::Config;
use zkpnet_raft::RaftService;
use zkpnet_sealing::{DataKey, DataKeyError};

pub(super) fn path(Config { storage, .. }: &Config) -> PathBuf {
    storage.key_file.clone().unwrap_or_else(|| storage.data_dir.join("data.key"))
}

/// The file with the fingerprint of the key that the node last sealed with.
pub(super) fn marker(config: &Config) -> PathBuf {
    config.raft.data_dir.join("data-key.id")
}

#[derive(Clone)]
pub(super) struct KeyFile {
    pub(super) keys: DataKey,
    path: PathBuf,
    marker: PathBuf,
    watch: Watch,
}

impl KeyFile {
    /// Opens the file. Only the default one is created, because a configured name may be mistyped.
    pub(super) fn open(config: &Config) -> Result<Self, DataKeyError> {
        let path = path(config);
        let marker = marker(config);
        if config.storage.key_file.is_some() {
            path.metadata().map_err(|source| DataKeyError::Io { path: path.clone(), source })?;
        } else if !path.exists() {
            // Its creation is no change to report.
            DataKey::for_store(&path, &marker)?;
        }
        let watch = Watch::new("data keys", vec![path.clone()]);
        Ok(Self { keys: DataKey::for_store(&path, &marker)?, path, marker, watch })
    }

    /// Starts the loops that take up new keys, and seal the inputs again.
    pub(super) fn start(self, loops: &Loops, raft: &RaftService, node: &RaftNodeHandle) {
        let keys = self.keys.clone();
        raft.add_facts(move |facts| {
            facts.sealing_key = Some(keys.key_fingerprint());
            facts.data_keys = Some(keys.key_fingerprints());
        });
        let own_node = node.clone();
        let own_raft = raft.clone();
        let keys = self.keys.clone();
        loops.spawn("resealer", move || async move {
            loop {
                resealer::run(own_node.clone(), own_raft.clone(), keys.clone()).await;
                tokio::time::sleep(LOOK_EVERY).await;
            }
        });
        raft.pass_on_with_leadership(Arc::new(held_inputs::PassedKeys(self.keys.clone())));
        let own_node = node.clone();
        let keys = self.keys.clone();
        loops.spawn("held inputs", move || held_inputs::run(own_node, keys));
        let node = node.clone();
        let raft = raft.clone();
        loops.spawn("data key reload", move || self.follow(raft, node));
    }

    async fn follow(self, raft: RaftService, node: RaftNodeHandle) {
        let mut watch = self.watch.clone();
        watch.is_busy = true;
        while let Some((is_new, back)) = blocking(move || (watch.has_changed(), watch)).await {
            watch = back;
            if is_new {
                let outcome = self.take_up(&raft, &node).await;
                watch.is_busy |= outcome.is_ok();
                watch.report(outcome);
            }
            // A rotation's next step removes the earlier key, so it must wait for the resealer.
            watch.is_busy = watch.is_busy && self.needs_earlier_key(&node).await;
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    async fn needs_earlier_key(&self, node: &RaftNodeHandle) -> bool {
        self.keys.has_earlier()
            && resealer::is_still_needed(node, &self.keys, &self.keys.first_alone()).await
                != Ok(false)
    }

    async fn take_up(&self, raft: &RaftService, node: &RaftNodeHandle) -> anyhow::Result<()> {
        const STOPS: &str = "the node stops";
        let Self { keys, path, marker, .. } = self.clone();
        let new = blocking(move || DataKey::load(&path)).await.context(STOPS)??;
        let new = new.with_context(|| format!("{} is missing", self.path.display()))?;
        resealer::check_change(node, raft, &keys, &new).await.map_err(anyhow::Error::msg)?;
        Ok(blocking(move || keys.replace(&new, &marker)).await.context(STOPS)??)
    }
}
