//! The second phase for a folder of circuits. Each key takes the same steps as a single one, and so
//! gets its own secret.

use super::contributor::{Participant, say_beacon};
use super::input_check::InputCheck;
use super::keys::{self, Allowed, Basis, Origin};
use super::known_keys::{self, Content};
use super::round::{Hash, Latest, Listing, Round, list, list_some, require_partners};
use super::shared_powers::SharedPowers;
use crate::console::Console;
use crate::files::{open, open_key, open_powers};
use crate::location::{Input, Target};
use crate::print::tell;
use crate::{print_line, printable};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use zkpnet_groth16::circom::steps::{Secret, Tip};
use zkpnet_groth16::circom::{Contribution, Setup, TestKeys};
use zkpnet_system::FileId;

/// One command on folders.
pub(super) struct Folders<'a> {
    console: &'a Console,
    wants_json: bool,
}

/// The keys that a contribution builds on, and where their successors go.
pub(super) struct Handover<'a> {
    old: Listing,
    round: Round,
    new: &'a Path,
}

impl<'a> Folders<'a> {
    /// `None` if the command's first argument is a single file.
    pub(super) fn of(
        first: &Path,
        wants_json: bool,
        console: &'a Console,
    ) -> anyhow::Result<Option<Self>> {
        let is_folder = first.is_dir();
        ensure!(is_folder || !wants_json, "--json needs a folder in place of {}", first.display());
        if wants_json {
            console.keep_output_clear();
        }
        Ok(is_folder.then_some(Self { console, wants_json }))
    }

    pub(super) fn setup(
        &self,
        [circuits, ptau, new]: [&Path; 3],
        allowed: Allowed,
    ) -> anyhow::Result<()> {
        let files = list_some(circuits, "r1cs")?;
        let ptau = Input::from(ptau);
        let powers = Tip::of_powers(open_powers(&ptau)?.as_any_file())?.map(|tip| tip.hash);
        make_space(new, &files, (circuits, "r1cs"))?;
        let terms = [allowed.test_keys == TestKeys::Allow, allowed.bn254_parts].map(u8::from);
        let keys = self.each(&files, |name, r1cs| {
            let r1cs = Input::from(r1cs);
            let content = open("r1cs", &r1cs, |mut file| Ok(Content::of(&mut file)?))?;
            let step = [b"setup", &terms[..], content.as_bytes(), powers.as_slice().as_flattened()];
            let key = key_in(new, name);
            let make = || keys::setup(&r1cs, &ptau, Target::Path(&key), allowed, self.console);
            Ok(Latest { contributions: 0, hash: self.once(&step, &key, make)? })
        })?;
        self.publish(&Round::new(keys)?)?;
        let next = crate::line("zkey contribute OLD NEW");
        let risk = format!("Anyone can forge proofs for these keys until you run `{next}`.");
        self.console.say("INFO", &risk);
        Ok(())
    }

    /// Makes the quick checks of a contribution, before anybody types a secret.
    pub(super) fn handover<'p>(
        &self,
        [old, new]: [&'p Path; 2],
        circuits: Option<&Path>,
        expected: Option<&[u8]>,
    ) -> anyhow::Result<Handover<'p>> {
        let files = match circuits {
            Some(circuits) => pairs(circuits, old)?.1,
            None => list_some(old, "zkey")?,
        };
        let latest = |(name, key): (&String, &PathBuf)| {
            let latest = Latest::of(&mut open_key(&key.into())?);
            Ok((name.clone(), latest.with_context(|| key.display().to_string())?))
        };
        let round = Round::new(files.iter().map(latest).collect::<anyhow::Result<_>>()?)?;
        self.say_round("Builds on round", &round);
        ensure!(
            expected.is_none_or(|start| round.hash().starts_with(start)),
            "the keys in {} are not those that --expect names; one may be missing, swapped or old",
            old.display()
        );
        // After an interruption, such a folder would have keys of two rounds.
        let is_same = FileId::at(new).is_ok_and(|new| FileId::at(old).is_ok_and(|old| old == new));
        ensure!(!is_same, "the new keys need another folder than {}", old.display());
        make_space(new, &files, (old, "zkey"))?;
        Ok(Handover { old: files, round, new })
    }

    /// `check` names the folder of the circuits in place of one `.r1cs`.
    pub(super) fn contribute(
        &self,
        Handover { old, round, new }: &Handover<'_>,
        participant: Participant<'_>,
        check: &InputCheck,
    ) -> anyhow::Result<()> {
        let by = participant.by;
        let beacon = if let Secret::Beacon(beacon) = by.secret { Some(beacon) } else { None };
        let beacon = beacon.map(|beacon| [&[beacon.iterations_log], &beacon.value[..]].concat());
        let keys = self.each(old, |name, old| {
            let before = &round.keys[name][..];
            let own = |(circuits, ptau): (Input, SharedPowers)| {
                let r1cs = circuits.path().map(|folder| folder.join(format!("{name}.r1cs")));
                (r1cs.map_or(circuits, Input::from), ptau)
            };
            let check = InputCheck { files: check.files.clone().map(own), ..*check };
            let key = key_in(new, name);
            // The file may have changed since the round's hash was computed.
            let expected = (round.number > 0).then_some(before);
            let to = Target::Path(&key);
            let make =
                || keys::contribute(&old.into(), to, participant, expected, &check, self.console);
            let step = [
                b"contribution",
                before,
                by.name.unwrap_or_default().as_bytes(),
                beacon.as_deref().unwrap_or_default(),
                // A run that checks the keys must not keep what an unchecked one has made.
                &[check.is_optional().into(), (check.test_keys == TestKeys::Allow).into()],
            ];
            Ok(Latest { contributions: round.number + 1, hash: self.once(&step, &key, make)? })
        })?;
        self.publish(&Round::new(keys)?)
    }

    pub(super) fn verify(
        &self,
        [circuits, ptau, keys]: [&Path; 3],
        test_keys: TestKeys,
        expected: Option<&[u8]>,
    ) -> anyhow::Result<()> {
        let (circuits, files) = pairs(circuits, keys)?;
        let ptau = SharedPowers::new(ptau.into());
        let setups = self.each(&files, |name, key| {
            let basis = Basis::Constraints((&circuits[name]).into());
            let origin = Origin { basis, ptau: ptau.clone(), test_keys };
            keys::verify(&key.into(), &origin, None, self.console)
        })?;
        // This fails unless all keys have the same number of contributions.
        let last = round_of(&setups, usize::MAX)?;
        let mut rounds = Vec::new();
        let mut matched = None;
        for number in (0..=last.number).rev() {
            let round = round_of(&setups, number)?;
            if expected.is_some_and(|start| round.hash().starts_with(start)) {
                matched = Some(number);
            }
            rounds.push(self.show_verified(&round, contribution_of(&setups, number)?));
        }
        ensure!(
            expected.is_none() || matched.is_some(),
            "no round has the hash that --expect names; a key may be missing, swapped or old"
        );
        if let Some(number) = matched {
            let text = format!("--expect names round #{number} of {}.", last.number);
            self.console.say("INFO", &text);
        }
        keys::say_verified(&ptau.input, self.console);
        rounds.reverse();
        self.print(&json!({"hash": hex::encode(last.hash()), "rounds": rounds}))
    }

    fn show_verified(&self, round: &Round, contribution: Option<&Contribution>) -> Value {
        let name = contribution.and_then(|contribution| contribution.name.as_deref());
        let title = format!("round #{} {}", round.number, printable(name.unwrap_or_default()));
        self.console.say_hash(title.trim_end(), &round.hash());
        let mut shown = round.to_json();
        shown["name"] = name.into();
        if let Some(contribution) = contribution {
            say_beacon(contribution, self.console);
            shown["beacon"] = Value::from(contribution.beacon.as_ref().map(|beacon| {
                json!({"value": hex::encode(&beacon.value), "exponent": beacon.iterations_log})
            }));
        }
        shown
    }

    fn each<T>(
        &self,
        files: &Listing,
        work: impl Fn(&str, &Path) -> anyhow::Result<T>,
    ) -> anyhow::Result<BTreeMap<String, T>> {
        let one = |(number, (name, file)): (usize, (&String, &PathBuf))| {
            let title = format!("{number} of {}: {name}", files.len());
            let result = self.console.as_part(&title, || work(name, file));
            Ok((name.clone(), result.with_context(|| format!("circuit {name}"))?))
        };
        (1..).zip(files).map(one).collect()
    }

    /// Makes a key, unless an earlier run of this user has made it by the same step. A file from
    /// elsewhere is replaced, because its secret is not this user's.
    fn once(
        &self,
        step: &[&[u8]],
        key: &Path,
        make: impl FnOnce() -> anyhow::Result<Hash>,
    ) -> anyhow::Result<Hash> {
        let mark = |hash: &Hash| Content::of_step(&[step, &[hash]].concat());
        let earlier = known_keys::open_key(&key.into()).ok().and_then(|(mut key, content)| {
            let latest = Latest::of(&mut key).ok()?;
            // No later check could show that a first key's record was copied into another key.
            let is_intact = latest.contributions > 0 || content.is_known();
            (is_intact && mark(&latest.hash).is_known()).then_some(latest.hash)
        });
        if let Some(hash) = earlier {
            tell(&format!("{} is from your earlier run", key.display()));
            return Ok(hash);
        }
        make().inspect(|hash| mark(hash).remember(true))
    }

    fn say_round(&self, title: &str, round: &Round) {
        let title = format!("{title} #{}, with {} keys", round.number, round.keys.len());
        self.console.say_hash(&title, &round.hash());
    }

    fn publish(&self, round: &Round) -> anyhow::Result<()> {
        self.say_round("Hash of round", round);
        self.print(&round.to_json())
    }

    fn print(&self, result: &Value) -> anyhow::Result<()> {
        if self.wants_json {
            print_line(&format!("{result:#}"))?;
        }
        Ok(())
    }
}

fn key_in(folder: &Path, name: &str) -> PathBuf {
    folder.join(format!("{name}.zkey"))
}

/// The circuits and their keys. None of either may be left over.
fn pairs(circuits: &Path, keys: &Path) -> anyhow::Result<(Listing, Listing)> {
    let of_circuits = list_some(circuits, "r1cs")?;
    let of_keys = list(keys, "zkey")?;
    require_partners(&of_circuits, &of_keys, (keys, "zkey"))?;
    require_partners(&of_keys, &of_circuits, (circuits, "r1cs"))?;
    Ok((of_circuits, of_keys))
}

/// Makes the folder for a key of each source. Another key in it would change the round's hash.
fn make_space(folder: &Path, sources: &Listing, origin: (&Path, &str)) -> anyhow::Result<()> {
    let name = folder.display();
    let is_key = folder.extension().is_some_and(|extension| extension == "zkey");
    ensure!(!is_key, "several keys need a folder in place of {name}");
    if !folder.is_dir() {
        fs::create_dir(folder).with_context(|| format!("cannot make the folder {name}"))?;
    }
    require_partners(&list(folder, "zkey")?, sources, origin)
}

/// The keys after at most so many contributions.
fn round_of(setups: &BTreeMap<String, Setup>, number: usize) -> anyhow::Result<Round> {
    let latest = |(name, setup): (&String, &Setup)| {
        let so_far = setup.contributions.get(..number).unwrap_or(&setup.contributions);
        let hash = so_far.last().map_or(setup.circuit_hash, |last| last.hash);
        (name.clone(), Latest { contributions: so_far.len(), hash })
    };
    Round::new(setups.iter().map(latest).collect())
}

/// The first key's contribution to a round. It stands for all, so they must have the same beacon.
fn contribution_of(
    setups: &BTreeMap<String, Setup>,
    number: usize,
) -> anyhow::Result<Option<&Contribution>> {
    let mut all =
        setups.values().filter_map(|setup| setup.contributions.get(number.checked_sub(1)?));
    let Some(first) = all.next() else { return Ok(None) };
    let is_same = all.all(|other| other.beacon == first.beacon);
    ensure!(is_same, "the keys do not have the same beacon in round {number}");
    Ok(Some(first))
}
