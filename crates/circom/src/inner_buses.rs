//! Finds the fields of a bus that is part of an input, such as `line.from` or `points[1]`.
//!
//! circom's table has the hashes of whole inputs and of single fields, and nothing between. So
//! the names of the fields must come from the schema, or be recovered from their hashes. The order
//! of a JSON object is no substitute, because a client may write its members in any order.

use crate::json::{HASH_PRIME, extend_hash, name_hash};
use crate::{InputSlot, InputTable, Schema};

/// The longest name that is recovered. Each further character would take 435 times as long.
const RECOVERED_MAX: u32 = 5;
/// The prime is 2^40 plus this, so the low 40 bits of a hash are a number in this base.
const BASE: i64 = (HASH_PRIME & LOW_BITS) as i64;
const LOW_BITS: u64 = (1 << 40) - 1;
/// Times the prime, this is 1 modulo 2^64.
const PRIME_INVERSE: u64 = 0xce96_5057_aff6_957b;

/// A field with its whole name.
pub(crate) struct Field {
    pub(crate) name: String,
    pub(crate) slot: InputSlot,
}

pub(crate) struct InnerBuses<'a> {
    table: &'a InputTable,
    schema: Option<&'a Schema>,
    /// The fields of each type of bus so far, as endings such as `.x`. A search reads all names,
    /// so an array of buses must not need one for each element.
    types: Vec<Vec<String>>,
}

impl<'a> InnerBuses<'a> {
    pub(crate) const fn new(table: &'a InputTable, schema: Option<&'a Schema>) -> Self {
        Self { table, schema, types: Vec::new() }
    }

    /// The fields of `bus` in their order, if they are known and have `count` values in all.
    pub(crate) fn fields(&mut self, bus: &str, count: usize) -> Option<Vec<Field>> {
        if let Some(fields) = self.types.iter().find_map(|endings| self.run(bus, endings, count)) {
            return Some(fields);
        }
        let listed = Some(self.listed(bus)).filter(|endings| !endings.is_empty());
        let endings = listed.unwrap_or_else(|| self.recovered(bus));
        let fields = self.run(bus, &endings, count)?;
        self.types.push(endings);
        Some(fields)
    }

    /// The number of values of `bus`, if the schema has it.
    pub(crate) fn size(&self, bus: &str) -> Option<usize> {
        let size = |ending: &String| {
            Some(self.table.find(name_hash([bus, ending].concat().as_bytes()))?.size as usize)
        };
        self.listed(bus).iter().map(size).sum::<Option<usize>>().filter(|size| *size > 0)
    }

    /// The fields with these endings, if they are `count` adjacent values.
    fn run(&self, bus: &str, endings: &[String], count: usize) -> Option<Vec<Field>> {
        let field = |ending: &String| {
            let name = [bus, ending].concat();
            self.table.find(name_hash(name.as_bytes())).map(|slot| Field { name, slot })
        };
        let mut fields: Vec<Field> = endings.iter().map(field).collect::<Option<_>>()?;
        fields.sort_by_key(|field| field.slot.start);
        let is_run =
            fields.array_windows().all(|[left, right]| left.slot.end() == right.slot.start);
        let size = fields.last()?.slot.end() - fields.first()?.slot.start;
        (is_run && size as usize == count).then_some(fields)
    }

    fn listed(&self, bus: &str) -> Vec<String> {
        let inputs = self.schema.iter().flat_map(|schema| &schema.inputs);
        let endings = inputs.filter_map(|input| input.name.strip_prefix(bus));
        endings.filter(|ending| ending.starts_with(['.', '['])).map(str::to_owned).collect()
    }

    fn recovered(&self, bus: &str) -> Vec<String> {
        let prefix = extend_hash(name_hash(bus.as_bytes()), b".");
        let names = self.table.slots().iter().filter_map(|slot| recover(prefix, slot.hash));
        names.map(|name| format!(".{name}")).collect()
    }
}

/// The short name that extends the hash `prefix` to `hash`.
///
/// A step of FNV-1a adds a difference between -127 and 127, and multiplies by the prime. So these
/// differences are the digits of a number in base 435, of which the hash shows the low 40 bits.
fn recover(prefix: u64, hash: u64) -> Option<String> {
    (1..=RECOVERED_MAX).find_map(|length| {
        let shifted = prefix.wrapping_mul(HASH_PRIME.wrapping_pow(length - 1));
        let low = (hash.wrapping_mul(PRIME_INVERSE).wrapping_sub(shifted) & LOW_BITS) as i64;
        let high_max = (128 * BASE.pow(length - 1)) >> 40;
        let mut names = (-high_max - 1..=high_max)
            .filter_map(|high| episode(prefix, (high << 40) + low, length));
        names.find(|name| extend_hash(prefix, name.as_bytes()) == hash)
    })
}

/// The name whose differences are the digits of `number`.
fn episode(mut hash: u64, mut number: i64, length: u32) -> Option<String> {
    let mut letter = |index: u32| {
        let weight = BASE.pow(index);
        let digit = (number + weight / 2).div_euclid(weight);
        number -= digit * weight;
        let byte = u8::try_from(hash ^ hash.wrapping_add_signed(digit)).ok()?;
        hash = extend_hash(hash, &[byte]);
        (byte.is_ascii_alphanumeric() || b"_$.".contains(&byte)).then_some(char::from(byte))
    };
    (0..length).rev().map(&mut letter).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Curve, InputError, Signal};

    #[test]
    fn names_of_up_to_five_characters_are_recovered_and_no_others() {
        let letters: Vec<char> =
            ('a'..='z').chain('A'..='Z').chain('0'..='9').chain(['_', '$']).collect();
        let mut seed = 1;
        for round in 0..7_000 {
            let mut letter = |_| {
                seed = extend_hash(seed, b"next");
                letters[(seed >> 40) as usize % letters.len()]
            };
            let name: String = (0..=round % 7).map(&mut letter).collect();
            let prefix = name_hash(format!("bus[{round}].").as_bytes());
            let hash = extend_hash(prefix, name.as_bytes());
            assert_eq!(recover(prefix, hash), (name.len() <= 5).then_some(name));
            assert_eq!(recover(name_hash(b"other."), hash), None);
        }
    }

    /// Reads JSON for inputs of one value each, with their names or with only their hashes.
    fn read(names: &[&str], has_names: bool, json: &str) -> Result<Vec<u8>, InputError> {
        let signal =
            |name: &&str| Signal { name: (*name).into(), dimensions: vec![], public: false };
        let schema = Schema { outputs: vec![], inputs: names.iter().map(signal).collect() };
        let table = InputTable::from_schema(&schema);
        let inputs = table.read(json, has_names.then_some(&schema), Curve::Bn254)?;
        Ok(inputs.signals().flat_map(|(_, values)| values).map(|value| value[0]).collect())
    }

    #[test]
    fn an_inner_bus_can_be_a_list_in_any_place_of_its_object() {
        let line = ["line.from.x", "line.from.y", "line.to.x", "line.to.y"];
        let points = ["p[0].x", "p[0].y", "p[1].x", "p[1].y"];
        for has_names in [true, false] {
            for (names, json) in [
                (line, r#"{"line": {"from": [1, 2], "to": [3, 4]}}"#),
                (line, r#"{"line": {"to": [3, 4], "from": [1, 2]}}"#),
                (line, r#"{"line": {"to": {"y": 4, "x": 3}, "from": [1, 2]}}"#),
                (points, r#"{"p": [{"x": 1, "y": 2}, [3, 4]]}"#),
            ] {
                assert_eq!(read(&names, has_names, json), Ok(vec![1, 2, 3, 4]), "{json}");
            }
            for json in [
                r#"{"line": {"from": [1, 2], "ot": [3, 4]}}"#,
                r#"{"line": {"from": [1, 2, 3], "to": [4]}}"#,
                r#"{"line": {"from": [1, 2], "from": [3, 4]}}"#,
                r#"{"line": {"from": [1, 2], "from.x": 3, "to.y": 4}}"#,
            ] {
                assert!(read(&line, has_names, json).is_err(), "{json}");
            }
        }
    }

    #[test]
    fn errors_about_buses_lead_to_the_remedy() {
        let names = ["a.note.amount", "a.note.owner", "a.list[0].x", "a.list[1].x"];
        let said = |has_names, json| read(&names, has_names, json).unwrap_err().to_string();
        let lists = r#"{"a": {"list": [3, 4], "note": [1, 2]}}"#;
        assert_eq!(read(&names, true, lists), Ok(vec![1, 2, 3, 4]));
        assert!(said(false, lists).contains("if `a.list` is a bus, write it with the names"));
        assert_eq!(said(true, r#"{"a": {"note": [1]}}"#), "`a.note` has 1 value, 2 are expected");
        for has_names in [true, false] {
            let mixed = said(has_names, r#"{"a": [[1, 2], {"x": 3}]}"#);
            assert!(mixed.contains("all buses of an array in the same form"), "{mixed}");
            let object = said(has_names, r#"{"a": {"note": {"amount": {"hex": "0x1"}}}}"#);
            assert!(object.starts_with("`a.note.amount` is not an integer"), "{object}");
        }
    }
}
