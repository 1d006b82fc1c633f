//! Tells whether a retry has the inputs of its first request, without storing what would confirm a
//! guess at them (`docs/decisions/0019`).
//!
//! A tag is a keyed hash of the inputs and the idempotency key. It needs the data key. For inputs
//! that are not kept, it needs a key that only a leader's memory holds.

use super::{DataKey, OneKey};
use zeroize::Zeroizing;
use zkpnet_ledger::{Digest, IdempotencyKey, InputTag, TaskOptions, TenantId};
use zkpnet_proof::Bytes32;
use zkpnet_proof::circom::is_witness;

/// A hash of what one request wants proved. It confirms a guess, so it is as secret as the inputs.
#[derive(Clone)]
pub struct InputDigest(Zeroizing<[u8; 32]>);

/// Hashes a witness that arrives in chunks.
pub struct WitnessHasher(blake3::Hasher);

impl WitnessHasher {
    #[must_use]
    pub fn new(options: &TaskOptions) -> Self {
        Self(hasher(b'w', &compared(options)))
    }

    pub fn update(&mut self, chunk: &[u8]) {
        self.0.update(chunk);
    }

    #[must_use]
    pub fn finish(&self) -> InputDigest {
        InputDigest::from_hasher(&self.0)
    }
}

/// The options that a retry must repeat.
fn compared(options: &TaskOptions) -> [u8; 1] {
    [options.keeps_inputs.into()]
}

fn hasher(kind: u8, first: &[u8]) -> blake3::Hasher {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&[kind]).update(first);
    hasher
}

impl InputDigest {
    fn from_hasher(hasher: &blake3::Hasher) -> Self {
        Self(Zeroizing::new(hasher.finalize().into()))
    }

    /// Hashes JSON or a finished witness. The order and the spelling of JSON make no difference.
    #[must_use]
    pub fn of_inputs(inputs: &[u8], options: &TaskOptions) -> Self {
        let mut hashes = Zeroizing::new(Vec::<[u8; 32]>::new());
        let mut add = |name: u64, values: &[u8]| {
            hashes.push(hasher(b'i', &name.to_le_bytes()).update(values).finalize().into());
        };
        let text = (!is_witness(inputs)).then(|| zkpnet_text::view(inputs).ok()).flatten();
        if text.is_none_or(|json| zkpnet_circom::canonical_inputs(&json, &mut add).is_err()) {
            let mut whole = WitnessHasher::new(options);
            whole.update(inputs);
            return whole.finish();
        }
        hashes.sort_unstable();
        Self::from_hasher(hasher(b'j', &compared(options)).update(hashes.as_flattened()))
    }

    /// The root is public, and fixes the rest of the tree.
    #[must_use]
    pub fn of_leaf(leaf: &Bytes32, index: u64) -> Self {
        Self::from_hasher(hasher(b'l', leaf.as_bytes()).update(&index.to_le_bytes()))
    }

    /// Stands for the inputs of a failed task that is submitted again.
    #[must_use]
    pub fn of_task(task: zkpnet_ledger::TaskId) -> Self {
        Self::from_hasher(&hasher(b't', task.0.as_bytes()))
    }

    /// Stands for all requests that an idempotency key covers, and for that key.
    #[must_use]
    pub fn under_key<'a>(key: &IdempotencyKey, all: impl Iterator<Item = &'a Self>) -> Self {
        let mut hasher = hasher(b'k', blake3::hash(key.as_str().as_bytes()).as_bytes());
        all.for_each(|digest| _ = hasher.update(&*digest.0));
        Self::from_hasher(&hasher)
    }
}

impl OneKey {
    fn tag(&self, tenant: TenantId, inputs: &InputDigest) -> InputTag {
        InputTag { key: self.number, mac: self.fingerprint(tenant, &*inputs.0) }
    }
}

impl DataKey {
    #[must_use]
    pub fn tag(&self, tenant: TenantId, inputs: &InputDigest, are_kept: bool) -> InputTag {
        match are_kept {
            true => self.0.get().first.tag(tenant, inputs),
            false => self.1.for_new_tags().tag(tenant, inputs),
        }
    }

    /// Whether the tag is that of these inputs. `None` if this process lacks its key.
    #[must_use]
    pub fn matches(&self, tag: &InputTag, tenant: TenantId, inputs: &InputDigest) -> Option<bool> {
        let stored = self.0.get();
        let mut keys = std::iter::once(&stored.first).chain(&stored.earlier);
        let key = keys.find(|key| key.number == tag.key).cloned();
        let own = key.or_else(|| self.1.for_tag(tag.key))?.tag(tenant, inputs);
        // This comparison takes constant time.
        let hash = |mac: Digest| blake3::Hash::from(mac.0);
        Some(hash(own.mac) == hash(tag.mac))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(key: &str, inputs: &str) -> InputDigest {
        let inputs = InputDigest::of_inputs(inputs.as_bytes(), &TaskOptions::default());
        InputDigest::under_key(&IdempotencyKey::new(key).unwrap(), [inputs].iter())
    }

    #[test]
    fn only_other_values_or_another_key_make_a_difference() {
        let key = DataKey::from_bytes(&[7; 32]);
        let tenant = TenantId(1);
        let first = r#"{"a": [1, 2], "b": {"x": 256}}"#;
        let tag = key.tag(tenant, &digest("k", first), true);
        let matches = |inputs| key.matches(&tag, tenant, &digest("k", inputs)).unwrap();
        assert!(matches(first) && matches(r#"{"b":{"x":"0x100"},"a":[[true],["2"]]}"#));
        for other in [
            r#"{"a": [2, 1], "b": {"x": 256}}"#,
            r#"{"a": [1, 2, 0], "b": {"x": 256}}"#,
            r#"{"a": [1, 2], "b": {"x": -256}}"#,
            r#"{"a": [1, 2], "b": {"y": 256}}"#,
            r#"{"a": [1, 2], "b": {"x": "text"}}"#,
            r#"{"a": [1], "b": {"x": [2, 256]}}"#,
            r#"{"a": [1, 2]}"#,
            "no JSON",
        ] {
            assert!(!matches(other), "{other}");
        }
        assert_eq!(key.matches(&tag, tenant, &digest("l", first)), Some(false));
    }

    #[test]
    fn the_data_key_confirms_no_guess_at_inputs_that_are_not_kept() {
        let tenant = TenantId(1);
        let inputs = digest("order-1", r#"{"pin": 1234}"#);
        let leader = DataKey::from_bytes(&[7; 32]);
        let kept = leader.tag(tenant, &inputs, true);
        let not_kept = leader.tag(tenant, &inputs, false);
        assert_eq!(leader.clone().matches(&not_kept, tenant, &inputs), Some(true));
        let successor = DataKey::from_bytes(&[7; 32]);
        assert_eq!(successor.matches(&kept, tenant, &inputs), Some(true));
        assert_eq!(successor.matches(&not_kept, tenant, &inputs), None);
        assert_ne!(not_kept.mac, kept.mac);
    }
}
