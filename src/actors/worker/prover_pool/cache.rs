//! Decides which circuits stay in memory, and which of them have tables. Tables are precomputed
//! multiples that make a key's proofs cheaper. One budget in bytes covers all of them.
//!
//! The least recently used circuits are evicted first. When memory is short, tables are evicted
//! before keys, because proofs work without them.
//!
//! A key gets tables when enough of the latest proofs used it that the tables will pay off. Tables
//! are made for one key at a time, within what the limits for tables and for keys leave free. The
//! memory that they will need is reserved while they are made. A key's tables are evicted only for
//! a key that is used more than twice as often, to avoid thrashing. They also give way when the
//! machine lacks memory for proofs or loads. A key that has lost its tables must earn new ones.

use super::admission::TicketId;
use super::steps::LoadTimes;
use metrics::Gauge;
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use zkpnet_base::telemetry::table;
use zkpnet_groth16::circom::tables::{Coverage, PROOFS_TO_EARN, Tables};
use zkpnet_ledger::{CircuitId, Digest};
use zkpnet_proof::circuit::CircuitDef;
use zkpnet_proof::loaded::LoadedCircuit;
use zkpnet_store::{Pin, Store};

/// How many of the latest proofs a key needs before it gets tables.
const TABLES_AFTER_PROOFS: u64 = 8;
/// When this many proofs are counted, all counts are halved, so that old proofs lose their weight.
const COUNTED_PROOFS_MAX: u64 = 128;
/// A proof pays at most one part in so many of its own CPU time for tables.
const TABLES_SURCHARGE_PARTS: u32 = 4;
/// How many names of one circuit are remembered. Tags and tenants can share the same files.
const NAMES_PER_CIRCUIT_MAX: usize = 16;
/// The most names in a report. Every heartbeat carries them.
const NAMES_MAX: usize = 1024;

/// A circuit in memory.
pub(super) struct Resident {
    pub(super) circuit: LoadedCircuit,
    /// Its files in a worker's cache. They are read again to explain a wrong witness.
    pub(super) files: Vec<Pinned>,
    pub(super) load: LoadTimes,
    /// The CPU time of making its tables, as far as no proof has paid for it.
    unpaid: Mutex<Duration>,
}

impl Resident {
    pub(super) fn new(circuit: LoadedCircuit, files: Vec<Pinned>) -> Self {
        Self { circuit, files, load: LoadTimes::default(), unpaid: Mutex::default() }
    }

    fn tables(&self) -> Option<&dyn Tables> {
        self.circuit.prover().map(|prover| prover.tables())
    }

    pub(super) fn make_tables(&self, bytes_max: u64, pause: &dyn Fn()) {
        if let Some(tables) = self.tables() {
            tables.make(Coverage::Gaining, bytes_max, pause);
        }
    }

    fn tables_bytes_for(&self, bytes_max: u64) -> u64 {
        self.tables().map_or(0, |tables| tables.planned_bytes(Coverage::Gaining, bytes_max))
    }

    pub(super) fn tables_bytes(&self) -> u64 {
        self.tables().map_or(0, Tables::bytes)
    }

    pub(super) fn owe_for_tables(&self, cpu_time: Duration) {
        *self.unpaid.lock() += cpu_time;
    }

    /// What a proof with this CPU time pays for the tables. The proofs that gain from them share
    /// their cost, so that none of them becomes expensive.
    pub(super) fn pay_for_tables(&self, of_proof: Duration) -> Duration {
        let mut unpaid = self.unpaid.lock();
        let paid = (of_proof / TABLES_SURCHARGE_PARTS).min(*unpaid);
        *unpaid -= paid;
        paid
    }
}

/// A file of a loaded circuit. It cannot be evicted, and counts as used until this is dropped.
pub(super) struct Pinned {
    pub(super) pin: Pin,
    pub(super) store: Store,
}

impl Drop for Pinned {
    fn drop(&mut self) {
        self.store.renew(&self.pin.digest());
    }
}

/// What has left the cache. Dropping it frees and wipes the memory. That takes long, so the actor
/// leaves it to the thread that asked.
#[derive(Default)]
pub(super) struct Evicted {
    circuits: Vec<Arc<Resident>>,
    tables_of: Vec<Arc<Resident>>,
}

impl Drop for Evicted {
    fn drop(&mut self) {
        self.tables_of.iter().filter_map(|resident| resident.tables()).for_each(Tables::clear);
    }
}

/// What the cache has, for reports.
#[derive(Debug, Default)]
pub struct Held {
    /// The most recently used circuits, each with the keys of its versions that are loaded.
    pub names: BTreeMap<CircuitId, BTreeSet<Digest>>,
    /// The metrics' label for each key.
    pub(super) labels: BTreeMap<Digest, &'static str>,
}

pub(super) struct Cache {
    entries: BTreeMap<CircuitDef, Entry>,
    /// The most bytes of circuits, including their tables.
    pub(super) bytes_max: u64,
    /// The most bytes of tables. 0 means no tables.
    pub(super) tables_bytes_max: u64,
    /// What the machine has beside the proofs that run or wait.
    free_bytes: u64,
    /// Counts uses. The circuit with the smallest number was used least recently.
    uses: u64,
    /// The ticket that makes tables, and their circuit.
    being_made: Option<(TicketId, CircuitDef)>,
    held: watch::Sender<Held>,
    count_gauge: Gauge,
    bytes_gauge: Gauge,
}

struct Entry {
    resident: Arc<Resident>,
    /// The names under which it was used. The newest is the last.
    names: VecDeque<CircuitId>,
    /// Its size without tables.
    key_bytes: u64,
    /// The size of its tables, or what is reserved for them.
    tables_bytes: u64,
    used: u64,
    /// How many of the latest proofs used this circuit.
    proofs: u64,
    /// How many more proofs it must make, however slowly, to be worth tables.
    proofs_to_earn: u64,
    /// A size that was too small for any tables. It is not tried again.
    too_few_bytes: u64,
}

impl Cache {
    pub(super) fn new(held: watch::Sender<Held>) -> Self {
        Self {
            entries: BTreeMap::new(),
            bytes_max: u64::MAX,
            tables_bytes_max: 0,
            free_bytes: u64::MAX,
            uses: 0,
            being_made: None,
            held,
            count_gauge: table::PROVER_KEYS.gauge(&[]),
            bytes_gauge: table::PROVER_KEY_BYTES.gauge(&[]),
        }
    }

    pub(super) fn get(&mut self, name: &CircuitId, def: &CircuitDef) -> Option<Arc<Resident>> {
        self.uses += 1;
        let entry = self.entries.get_mut(def)?;
        entry.used = self.uses;
        let resident = Arc::clone(&entry.resident);
        if !entry.names.contains(name) {
            if entry.names.len() == NAMES_PER_CIRCUIT_MAX {
                entry.names.pop_front();
            }
            entry.names.push_back(name.clone());
            self.publish();
        }
        Some(resident)
    }

    /// Adds a circuit, and evicts tables and circuits until all fit. The new one stays, whatever
    /// its size.
    pub(super) fn put(&mut self, def: CircuitDef, resident: Resident, evicted: &mut Evicted) {
        if def.points.is_some() {
            // Tasks now come with the points, so the original key would only take memory.
            let original = CircuitDef { points: None, ..def };
            evicted.circuits.extend(self.entries.remove(&original).map(|entry| entry.resident));
        }
        self.uses += 1;
        let entry = Entry {
            key_bytes: resident.circuit.memory_bytes(),
            proofs_to_earn: PROOFS_TO_EARN,
            resident: Arc::new(resident),
            names: VecDeque::new(),
            tables_bytes: 0,
            used: self.uses,
            proofs: 0,
            too_few_bytes: 0,
        };
        self.entries.insert(def, entry);
        self.make_space(evicted);
    }

    fn make_space(&mut self, evicted: &mut Evicted) {
        while self.bytes() > self.bytes_max && self.drop_oldest_tables(|_| true, evicted) {}
        while self.bytes() > self.bytes_max && self.entries.len() > 1 {
            self.remove_oldest(|_| true, evicted);
        }
        self.publish();
    }

    /// Tells how much memory the machine has for circuits, and evicts the tables that exceed it.
    pub(super) fn set_capacity(&mut self, bytes: u64, evicted: &mut Evicted) {
        self.free_bytes = bytes;
        while self.bytes() > bytes && self.drop_oldest_tables(|_| true, evicted) {
            self.publish();
        }
    }

    /// Evicts the tables of the least recently used circuit that has any.
    pub(super) fn evict_tables(&mut self) -> Option<Evicted> {
        let mut evicted = Evicted::default();
        if !self.drop_oldest_tables(|_| true, &mut evicted) {
            return None;
        }
        self.publish();
        Some(evicted)
    }

    /// Evicts the least recently used circuit that no proof uses, among those that `which` accepts.
    pub(super) fn evict_idle(&mut self, which: impl Fn(&Resident) -> bool) -> Option<Evicted> {
        let mut evicted = Evicted::default();
        let may_go =
            |entry: &Entry| Arc::strong_count(&entry.resident) == 1 && which(&entry.resident);
        self.remove_oldest(may_go, &mut evicted);
        self.publish();
        (!evicted.circuits.is_empty()).then_some(evicted)
    }

    fn remove_oldest(&mut self, which: impl Fn(&Entry) -> bool, evicted: &mut Evicted) {
        let Some(def) = self.oldest(|_, entry| which(entry)) else { return };
        tracing::debug!(key = %def.key, "a proving key leaves the memory");
        evicted.circuits.extend(self.entries.remove(&def).map(|entry| entry.resident));
    }

    /// Counts a proof. If the circuit is due for tables, this reserves memory for them and returns
    /// the most bytes that they may take. [`Self::end_tables`] ends the reservation.
    pub(super) fn count_proof(
        &mut self,
        ticket: TicketId,
        def: &CircuitDef,
        evicted: &mut Evicted,
    ) -> Option<u64> {
        let used = self.entries.get_mut(def)?;
        used.proofs += 1;
        used.proofs_to_earn = used.proofs_to_earn.saturating_sub(1);
        if self.entries.values().map(|entry| entry.proofs).sum::<u64>() >= COUNTED_PROOFS_MAX {
            self.entries.values_mut().for_each(|entry| entry.proofs /= 2);
        }
        let entry = self.entries.get(def)?;
        let has_earned = entry.proofs >= TABLES_AFTER_PROOFS && entry.proofs_to_earn == 0;
        let is_due = has_earned && entry.tables_bytes == 0;
        if self.tables_bytes_max == 0 || self.being_made.is_some() || !is_due {
            return None;
        }
        let resident = Arc::clone(&entry.resident);
        let proofs = entry.proofs;
        let size_within = |bytes_max| resident.tables_bytes_for(bytes_max);
        // Other keys lose tables only if that helps. If everything that may be evicted is still not
        // enough for any tables, nothing is evicted.
        let may_lose = |other: &Entry| 2 * other.proofs < proofs;
        let lost =
            self.entries.values().filter(|entry| may_lose(entry)).map(|entry| entry.tables_bytes);
        let wanted = size_within(self.free_for_tables().saturating_add(lost.sum()));
        if wanted <= entry.too_few_bytes {
            return None;
        }
        while size_within(self.free_for_tables()) < wanted
            && self.drop_oldest_tables(may_lose, evicted)
        {}
        let bytes_max = self.free_for_tables();
        self.entries.get_mut(def)?.tables_bytes = size_within(bytes_max);
        self.being_made = Some((ticket, *def));
        Some(bytes_max)
    }

    /// Ends this ticket's reservation for tables, if it has one.
    pub(super) fn end_tables(&mut self, ticket: TicketId, was_tried: bool) {
        let Some((_, def)) = self.being_made.take_if(|(maker, _)| *maker == ticket) else { return };
        if let Some(entry) = self.entries.get_mut(&def) {
            let made = entry.resident.tables_bytes();
            if was_tried && made == 0 {
                entry.too_few_bytes = entry.tables_bytes;
            }
            entry.tables_bytes = made;
        }
        self.publish();
    }

    /// How many more bytes tables could take.
    fn free_for_tables(&self) -> u64 {
        let of_tables = self.tables_bytes_max.saturating_sub(self.tables_bytes());
        // Tables that filled the machine would be lost with the next burst of proofs.
        let of_machine = self.free_bytes.saturating_sub(self.bytes()) / 2;
        of_tables.min(self.bytes_max.saturating_sub(self.bytes())).min(of_machine)
    }

    /// Evicts the tables of the least recently used circuit among those that may lose them. Returns
    /// whether there were any.
    fn drop_oldest_tables(
        &mut self,
        may_lose: impl Fn(&Entry) -> bool,
        evicted: &mut Evicted,
    ) -> bool {
        let unfinished = self.being_made.map(|(_, def)| def);
        let oldest = self.oldest(|def, entry| {
            entry.tables_bytes > 0 && Some(*def) != unfinished && may_lose(entry)
        });
        let Some(entry) = oldest.and_then(|def| self.entries.get_mut(&def)) else { return false };
        (entry.tables_bytes, entry.proofs) = (0, 0);
        entry.proofs_to_earn = PROOFS_TO_EARN;
        evicted.tables_of.push(Arc::clone(&entry.resident));
        true
    }

    fn oldest(&self, which: impl Fn(&CircuitDef, &Entry) -> bool) -> Option<CircuitDef> {
        let candidates = self.entries.iter().filter(|(def, entry)| which(def, entry));
        candidates.min_by_key(|(_, entry)| entry.used).map(|(def, _)| *def)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.entries.values().map(|entry| entry.key_bytes + entry.tables_bytes).sum()
    }

    fn tables_bytes(&self) -> u64 {
        self.entries.values().map(|entry| entry.tables_bytes).sum()
    }

    fn publish(&self) {
        self.count_gauge.set(self.entries.len() as f64);
        self.bytes_gauge.set(self.bytes() as f64);
        let mut entries: Vec<_> = self.entries.iter().collect();
        entries.sort_by_key(|(_, entry)| Reverse(entry.used));
        let labels = entries.iter().map(|(def, entry)| (def.key, entry.resident.circuit.label()));
        let mut held = Held { names: BTreeMap::new(), labels: labels.collect() };
        let all =
            entries.iter().flat_map(|(def, entry)| entry.names.iter().map(|name| (name, def.key)));
        for (name, key) in all.take(NAMES_MAX) {
            held.names.entry(name.clone()).or_default().insert(key);
        }
        self.held.send_replace(held);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_proof::circom::GENERATOR_LIMITS;
    use zkpnet_proof::circuit::NamedFiles;
    use zkpnet_proof::{Bytes32, CircuitInput, MerkleWitness, ProvingKey, UserInput, catalog};

    type Key = (CircuitDef, Arc<Resident>);

    /// A cache with two keys.
    fn cache(tables_bytes_max: u64) -> (Cache, Key, Key) {
        let mut cache = Cache { tables_bytes_max, ..Cache::new(watch::Sender::default()) };
        let [first, second] = ["merkle-poseidon-4", "merkle-poseidon-8"].map(|name| {
            let key = ProvingKey::generate(
                catalog::find(name).unwrap(),
                &mut rand_core::UnwrapErr(getrandom::SysRng),
            );
            let key = key.unwrap();
            let def = CircuitDef::new(name, key.digest(), None).unwrap();
            let circuit = LoadedCircuit::from_catalog(&key).unwrap();
            // Only a proof shows that tables would gain.
            let witness = MerkleWitness::open(&[Bytes32::new([1; 32]); 16], 3).unwrap();
            circuit.prove_input(&CircuitInput::MerklePoseidon(witness)).unwrap();
            cache.put(def, Resident::new(circuit, Vec::new()), &mut Evicted::default());
            (def, Arc::clone(&cache.entries[&def].resident))
        });
        (cache, first, second)
    }

    fn count(cache: &mut Cache, (def, key): &Key) -> Option<u64> {
        cache.get(&CircuitId::new(key.circuit.label()).unwrap(), def);
        cache.count_proof(1, def, &mut Evicted::default())
    }

    /// Counts proofs, and makes tables when they are due. Returns how often tables were made.
    fn prove(cache: &mut Cache, key: &Key, proofs: u64) -> u64 {
        let mut made = 0;
        for _ in 0..proofs {
            if let Some(bytes_max) = count(cache, key) {
                key.1.make_tables(bytes_max, &|| {});
                assert_eq!(key.1.tables_bytes(), cache.entries[&key.0].tables_bytes);
                cache.end_tables(1, true);
                made += 1;
            }
            assert!(cache.tables_bytes() <= cache.tables_bytes_max);
            assert!(cache.bytes() <= cache.bytes_max);
        }
        made
    }

    #[test]
    #[ignore = "is slow"]
    fn tables_go_before_keys_and_the_least_recently_used_first() {
        let (mut cache, first, second) = cache(u64::MAX);
        assert_eq!(
            prove(&mut cache, &second, PROOFS_TO_EARN + 2)
                + prove(&mut cache, &first, PROOFS_TO_EARN + 2),
            2
        );
        let mut shrink = || {
            cache.bytes_max = cache.bytes() - 1;
            cache.make_space(&mut Evicted::default());
            ([&first, &second].map(|(_, key)| key.tables_bytes() > 0), cache.entries.len())
        };
        assert_eq!(shrink(), ([true, false], 2));
        assert_eq!(shrink(), ([false, false], 2));
        assert_eq!(shrink(), ([false, false], 1));
        assert!(cache.entries.contains_key(&first.0));
    }

    #[test]
    fn a_key_gets_tables_when_they_pay_and_not_while_others_are_made() {
        let (mut cache, first, second) = cache(0);
        assert!((1..100).all(|_| count(&mut cache, &first).is_none()), "tables are switched off");
        cache.entries.values_mut().for_each(|entry| entry.proofs = 0);

        cache.tables_bytes_max = 64 << 20;
        assert!((1..TABLES_AFTER_PROOFS).all(|_| count(&mut cache, &first).is_none()));
        count(&mut cache, &first).unwrap();
        let bytes = first.1.tables_bytes_for(64 << 20);
        assert_eq!(
            cache.bytes(),
            first.1.circuit.memory_bytes() + second.1.circuit.memory_bytes() + bytes
        );
        assert!(
            (1..50).all(|_| count(&mut cache, &first).or(count(&mut cache, &second)).is_none())
        );
        // The proof was stopped before it began them.
        cache.end_tables(1, false);
        count(&mut cache, &first).unwrap();
        // No tables were made, and another attempt would fail as well.
        cache.end_tables(1, true);
        assert_eq!(count(&mut cache, &first), None);
        assert!(count(&mut cache, &second).is_some());
    }

    #[test]
    #[ignore = "is slow"]
    fn tables_are_made_within_what_other_tables_and_keys_leave() {
        let (mut cache, first, second) = cache(0);
        // Enough for each key alone, but not for both.
        let [of_first, of_second] = [&first, &second].map(|key| key.1.tables_bytes_for(64 << 20));
        cache.tables_bytes_max = of_first + of_second / 2;
        assert_eq!(
            (prove(&mut cache, &first, PROOFS_TO_EARN + 2), first.1.tables_bytes()),
            (1, of_first)
        );
        assert_eq!(prove(&mut cache, &second, PROOFS_TO_EARN + 2), 1);
        assert!(first.1.tables_bytes() == of_first && second.1.tables_bytes() > 0);

        while cache.drop_oldest_tables(|_| true, &mut Evicted::default()) {}
        // The keys leave less room than tables may take.
        cache.bytes_max = cache.bytes() + of_first / 2;
        assert_eq!(prove(&mut cache, &first, PROOFS_TO_EARN + 2), 1);
        assert!((1..=of_first / 2).contains(&first.1.tables_bytes()));
        cache.drop_oldest_tables(|_| true, &mut Evicted::default());
        cache.bytes_max = cache.bytes();
        assert_eq!(prove(&mut cache, &first, PROOFS_TO_EARN + 2), 0, "no room is left");
    }

    #[test]
    #[ignore = "is slow"]
    fn tables_go_from_a_key_that_is_used_little_to_one_that_is_used_much_and_back() {
        let (mut cache, first, second) = cache(0);
        // Enough for either key alone. When the first key has its tables, the rest is too small for
        // the second.
        let of_first = |max| first.1.tables_bytes_for(max);
        let of_second = |max| second.1.tables_bytes_for(max);
        let fits_one = |max: &u64| of_second(*max) > 0 && of_second(max - of_first(*max)) == 0;
        cache.tables_bytes_max = (1..64).map(|step| step << 18).find(fits_one).unwrap();
        let have = || [&first, &second].map(|(_, key)| key.tables_bytes() > 0);
        prove(&mut cache, &first, PROOFS_TO_EARN + 2);
        assert_eq!(have(), [true, false]);
        let taking_turns: u64 =
            (0..300).map(|_| prove(&mut cache, &first, 1) + prove(&mut cache, &second, 1)).sum();
        assert_eq!((have(), taking_turns), ([true, false], 0), "they evicted each other's");
        prove(&mut cache, &second, 200);
        assert_eq!(have(), [false, true]);
        prove(&mut cache, &first, 200);
        assert_eq!(have(), [true, false]);
    }

    #[test]
    fn a_zkey_earns_its_tables_and_they_give_way_to_proofs_and_loads() {
        let folder =
            zkpnet_test_support::repository().join("tests/fixtures/circom/bn128/age_check");
        let key = Digest::of(b"");
        let files = NamedFiles { constraints: key, generator: None, symbols: None };
        let def = CircuitDef::new("age", key, Some(files)).unwrap();
        let path = |_| folder.join("circuit.zkey");
        let circuit = LoadedCircuit::from_files(
            &def,
            path,
            None,
            GENERATOR_LIMITS,
            zkpnet_gpu::cards::Cards::none(),
        )
        .unwrap();
        let planned = circuit.prover().unwrap().tables().planned_bytes(Coverage::Gaining, u64::MAX);
        assert_eq!(planned, 0, "no proof has shown a gain");
        let inputs = std::fs::read(folder.join("circuit.wtns")).unwrap();
        let input = UserInput { constraints: key, generator: None, symbols: None, inputs };
        circuit.prove_input(&CircuitInput::User(input)).unwrap();
        let mut cache =
            Cache { tables_bytes_max: u64::MAX, ..Cache::new(watch::Sender::default()) };
        cache.put(def, Resident::new(circuit, Vec::new()), &mut Evicted::default());
        let resident = Arc::clone(&cache.entries[&def].resident);
        let bare = cache.bytes();
        let earn = |cache: &mut Cache| {
            let due = (1..100).find_map(|proofs| {
                Some((proofs, cache.count_proof(1, &def, &mut Evicted::default())?))
            });
            due.map(|(proofs, bytes_max)| {
                resident.make_tables(bytes_max, &|| {});
                cache.end_tables(1, true);
                assert!(cache.bytes() > bare && cache.bytes() == resident.circuit.memory_bytes());
                proofs
            })
        };
        assert_eq!(earn(&mut cache), Some(32));
        assert!(cache.evict_tables().is_some() && cache.evict_tables().is_none());
        assert_eq!(earn(&mut cache), Some(32));
        cache.set_capacity(cache.bytes(), &mut Evicted::default());
        assert!(resident.tables_bytes() > 0);
        cache.set_capacity(bare, &mut Evicted::default());
        assert_eq!((resident.tables_bytes(), earn(&mut cache)), (0, None));
    }
}
