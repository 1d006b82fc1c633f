//! The addresses of the coordinators, and the way to the leader.

use crate::common::is_usable_address;

/// The most addresses that are learned from coordinators. A cluster has a handful.
const LEARNED_MAX: usize = 32;

#[derive(Debug)]
pub struct Addresses {
    given: Vec<String>,
    learned: Vec<String>,
}

impl Addresses {
    pub fn new(given: Vec<String>) -> Self {
        Self { given, learned: Vec::new() }
    }

    /// All addresses without duplicates, the configured ones first.
    pub fn all(&self) -> Vec<String> {
        let learned = self.learned.iter().filter(|address| !self.given.contains(address));
        self.given.iter().chain(learned).cloned().collect()
    }

    /// Replaces the learned addresses. An empty list changes nothing.
    pub fn learn(&mut self, addresses: Vec<String>) {
        let usable =
            addresses.into_iter().filter(|address| is_usable_address(address)).take(LEARNED_MAX);
        let usable: Vec<String> = usable.collect();
        if !usable.is_empty() {
            self.learned = usable;
        }
    }

    /// The address to try after `failed`: the one that `failed` has named, or else the next one in
    /// turn.
    pub fn after(&self, failed: &str, named: Option<String>) -> Option<String> {
        if let Some(named) = named.filter(|named| named != failed && is_usable_address(named)) {
            return Some(named);
        }
        let all = self.all();
        let position = all.iter().position(|address| address == failed);
        let next = position.map_or(0, |position| (position + 1) % all.len().max(1));
        all.get(next).cloned()
    }
}

/// The cluster that a gateway or worker serves, if `known` coordinators have given the ids `named`.
/// A majority decides. Without one the `current` cluster stays. Without that, a cluster is chosen
/// only if all coordinators were asked, and none has named another.
pub fn choose_cluster<'a>(
    named: &[&'a str],
    known: usize,
    current: Option<&'a str>,
    were_all_asked: bool,
) -> Option<&'a str> {
    let votes = |id: &str| named.iter().filter(|other| **other == id).count();
    let only = named.first().filter(|id| were_all_asked && votes(id) == named.len());
    named.iter().copied().find(|id| votes(id) * 2 > known).or(current).or(only.copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn every_known_coordinator_is_tried_in_turn() {
        let mut addresses = Addresses::new(texts(&["a:1"]));
        addresses.learn(texts(&["b:1", "a:1", "c:1"]));
        let mut tried = vec!["a:1".to_owned()];
        for _ in 0..3 {
            let last = tried.last().cloned().unwrap_or_default();
            tried.extend(addresses.after(&last, None));
        }
        assert_eq!(tried, ["a:1", "b:1", "c:1", "a:1"]);
    }

    #[test]
    fn whom_a_coordinator_names_is_tried_next_unless_that_is_itself_or_nonsense() {
        let addresses = Addresses::new(texts(&["a:1", "b:1"]));
        let after = |named: &str| addresses.after("a:1", Some(named.to_owned()));
        assert_eq!(after("leader:9090").as_deref(), Some("leader:9090"));
        for nonsense in ["a:1", "", "leader", "leader:0", ":9", "evil/path:80", "a b:1"] {
            assert_eq!(after(nonsense).as_deref(), Some("b:1"), "{nonsense:?}");
        }
        assert_eq!(
            addresses.after("leader:9090", None).as_deref(),
            Some("a:1"),
            "somebody who was only named"
        );
    }

    #[test]
    fn what_was_learned_is_bounded_and_not_forgotten_for_nothing() {
        let mut addresses = Addresses::new(texts(&["a:1"]));
        addresses.learn((1..1000).map(|port| format!("b:{port}")).collect());
        assert_eq!(addresses.all().len(), 1 + LEARNED_MAX);
        addresses.learn(Vec::new());
        assert_eq!(addresses.all().len(), 1 + LEARNED_MAX);
    }
}
