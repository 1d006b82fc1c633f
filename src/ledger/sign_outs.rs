//! The logins to the dashboard that were ended by signing out. The ledger does not know the other
//! logins. A login is named by its API key and by the time at which it expires.

use super::ids::{KeyId, UnixMillis};
use super::outcome::{Decision, Effects, Rejection, Reply, require};
use super::record::{RecordKey, SignOuts};
use super::state::Ledger;

impl Ledger {
    pub(super) fn sign_out(
        &mut self,
        key: KeyId,
        ends_at: UnixMillis,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.has_sign_outs())?;
        if !self.api_keys.contains_key(&key) {
            return Err(Rejection::UnknownKey);
        }
        if self.is_signed_out(key, ends_at) {
            return Ok(Reply::Done);
        }
        let none = || SignOuts { key, logins: Default::default(), all_until: None };
        let ended = self.sign_outs.entry(key).or_insert_with(none);
        ended.logins.insert(ends_at);
        if ended.logins.len() > SignOuts::LOGINS_MAX {
            // No login may come back. So the oldest one takes all earlier ones with it.
            ended.all_until = ended.logins.pop_first();
        }
        effects.touched.insert(RecordKey::SignOuts(key));
        Ok(Reply::Done)
    }

    /// Whether the key's login that expires at this time was ended.
    #[must_use]
    pub fn is_signed_out(&self, key: KeyId, ends_at: UnixMillis) -> bool {
        let ended = self.sign_outs.get(&key);
        ended.is_some_and(|ended| {
            Some(ends_at) <= ended.all_until || ended.logins.contains(&ends_at)
        })
    }
}
