//! Writes witness graphs in the format of circom-witnesscalc.

use std::collections::BTreeMap;
use std::path::Path;

/// Operators with two operands, by their numbers in a file.
pub const MUL: u32 = 0;
pub const ADD: u32 = 2;
pub const SUB: u32 = 3;
pub const SHR: u32 = 16;
pub const BAND: u32 = 18;

/// An input, or a field of a bus: its name, its dimensions, and the number of its bus.
pub type Declared = (&'static str, &'static [u32], Option<u32>);

/// Each method that adds a node returns its number.
#[derive(Clone, Default)]
pub struct Graph {
    nodes: Vec<Vec<u8>>,
    /// The node of each wire.
    pub wires: Vec<u32>,
    pub inputs: Vec<Declared>,
    /// The fields of each bus. Only version 2 has them.
    pub buses: Vec<Vec<Declared>>,
    /// Little-endian. Without it, the file names no prime.
    pub prime: Option<[u8; 32]>,
}

impl Graph {
    /// Value 0 is the constant 1.
    pub fn input(&mut self, value: u32) -> u32 {
        self.node(1, &numbers(&[value]))
    }

    pub fn constant(&mut self, little_endian: &[u8]) -> u32 {
        self.node(2, &bytes(1, &bytes(1, little_endian)))
    }

    pub fn number(&mut self, number: u64) -> u32 {
        self.constant(&number.to_le_bytes())
    }

    pub fn operation(&mut self, operator: u32, operands: &[u32]) -> u32 {
        self.node(2 + operands.len() as u8, &numbers(&[&[operator], operands].concat()))
    }

    fn node(&mut self, tag: u8, content: &[u8]) -> u32 {
        self.nodes.push(bytes(tag, content));
        self.nodes.len() as u32 - 1
    }

    /// The file in version 1 or 2.
    pub fn file(&self, version: u8) -> Vec<u8> {
        let mut file = format!("wtns.graph.00{version}").into_bytes();
        file.extend((self.nodes.len() as u64).to_le_bytes());
        self.nodes.iter().for_each(|node| file.extend(with_length(node)));
        let offset = file.len() as u64;
        let wires: Vec<u8> = self.wires.iter().flat_map(|node| varint(*node)).collect();
        let mut description = bytes(1, &wires);
        description.extend(if version == 1 { self.entries() } else { bytes(5, &self.block()) });
        description.extend(self.prime.iter().flat_map(|prime| bytes(3, &bytes(1, prime))));
        [file, with_length(&description), offset.to_le_bytes().into()].concat()
    }

    fn size(&self, (_, dimensions, bus): &Declared) -> u32 {
        let fields = |bus: u32| self.buses[bus as usize].iter().map(|field| self.size(field)).sum();
        dimensions.iter().product::<u32>() * bus.map_or(1, fields)
    }

    /// Each input with its first value, the last one first: files have them in any order.
    fn placed(&self) -> impl Iterator<Item = (&Declared, u32)> {
        let before = |count| self.inputs[..count].iter().map(|input| self.size(input)).sum::<u32>();
        self.inputs.iter().enumerate().rev().map(move |(count, input)| (input, 1 + before(count)))
    }

    fn entries(&self) -> Vec<u8> {
        let entry = |(input, start): (&Declared, u32)| {
            let position = bytes(2, &numbers(&[start, self.size(input)]));
            bytes(2, &[bytes(1, input.0.as_bytes()), position].concat())
        };
        self.placed().flat_map(entry).collect()
    }

    fn block(&self) -> Vec<u8> {
        let word = |number: u32| number.to_le_bytes().to_vec();
        let text = |text: &str| [word(text.len() as u32), text.into()].concat();
        let list = |all: &[u32]| -> Vec<u8> {
            [all.len() as u32].iter().chain(all).flat_map(|number| word(*number)).collect()
        };
        let mut block = word(self.inputs.len() as u32);
        for ((name, dimensions, bus), start) in self.placed() {
            let bus = bus.map_or(vec![0], |bus| [vec![1], text(&format!("Bus{bus}"))].concat());
            // Signals also count the outputs, so they begin anywhere.
            block.extend([text(name), word(start + 7), list(dimensions), bus].concat());
        }
        block.extend(word(self.buses.len() as u32));
        for (number, fields) in self.buses.iter().enumerate() {
            block.extend([text(&format!("Bus{number}")), word(fields.len() as u32)].concat());
            let mut offset = 0;
            for field @ (name, dimensions, bus) in fields {
                let kind = bus.map_or(vec![0], |bus| [vec![1], word(bus)].concat());
                let size = word(self.size(&(name, &[], *bus)));
                block.extend([text(name), kind, word(offset), size, list(dimensions)].concat());
                offset += self.size(field);
            }
        }
        block
    }

    /// The graph of the fixture `age_check`, on BN254 unless its prime is set.
    pub fn age_check(sym: &Path) -> Self {
        let inputs: [Declared; 4] = [
            ("today", &[], None),
            ("years", &[], None),
            ("birth", &[3], None),
            ("salt", &[], None),
        ];
        let mut graph = Self { inputs: inputs.into(), ..Self::default() };
        let mut named = BTreeMap::new();
        let [one, today, years, year, month, day, salt] =
            [0, 1, 2, 3, 4, 5, 6].map(|n| graph.input(n));
        let names = ["today", "years", "birth[0]", "birth[1]", "birth[2]", "salt"];
        named.extend(
            names.map(String::from).into_iter().zip([today, years, year, month, day, salt]),
        );
        let mut sum = |terms: &[(i64, u32)]| {
            terms.iter().fold(graph.number(0), |sum, (factor, node)| {
                let size = graph.number(factor.unsigned_abs());
                let term = graph.operation(MUL, &[size, *node]);
                graph.operation(if *factor < 0 { SUB } else { ADD }, &[sum, term])
            })
        };
        let date = sum(&[(10_000, year), (100, month), (1, day)]);
        let ranges = [
            ("year", year, 12),
            ("month[0]", sum(&[(1, month), (-1, one)]), 4),
            ("month[1]", sum(&[(12, one), (-1, month)]), 4),
            ("day[0]", sum(&[(1, day), (-1, one)]), 5),
            ("day[1]", sum(&[(31, one), (-1, day)]), 5),
            ("limit", years, 8),
            ("old_enough", sum(&[(1, today), (-1, date), (-10_000, years)]), 26),
        ];
        for (name, number, bits) in ranges {
            named.insert(format!("{name}.number"), number);
            for bit in 0..bits {
                let distance = graph.number(bit);
                let shifted = graph.operation(SHR, &[number, distance]);
                named.insert(format!("{name}.bit[{bit}]"), graph.operation(BAND, &[shifted, one]));
            }
        }
        let commitment = graph.commit(date, salt, &mut named);
        named.extend([("date".to_owned(), date), ("commitment".to_owned(), commitment)]);
        graph.wires.push(one);
        for line in std::fs::read_to_string(sym).unwrap().lines() {
            let fields: Vec<&str> = line.split(',').collect();
            if fields[1] != "-1" {
                assert_eq!(fields[1], graph.wires.len().to_string());
                graph.wires.push(named[&fields[3]["main.".len()..]]);
            }
        }
        graph
    }

    /// The template `Commit` of `age_check`.
    fn commit(&mut self, value: u32, salt: u32, named: &mut BTreeMap<String, u32>) -> u32 {
        let mut text = value;
        let mut constant = self.number(0);
        for round in 0..110 {
            let keyed = self.operation(ADD, &[text, salt]);
            let sum = self.operation(ADD, &[keyed, constant]);
            let square = self.operation(MUL, &[sum, sum]);
            let fourth = self.operation(MUL, &[square, square]);
            text = self.operation(MUL, &[fourth, sum]);
            for (name, node) in [("square", square), ("fourth", fourth), ("out", text)] {
                named.insert(format!("commit.round[{round}].{name}"), node);
            }
            let squared = self.operation(MUL, &[constant, constant]);
            let seed = self.number(20_261_217 + round);
            constant = self.operation(ADD, &[squared, seed]);
        }
        let keyed = self.operation(ADD, &[text, salt]);
        self.operation(ADD, &[keyed, value])
    }
}

fn varint(mut number: u32) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

fn with_length(content: &[u8]) -> Vec<u8> {
    [&varint(content.len() as u32), content].concat()
}

fn bytes(tag: u8, content: &[u8]) -> Vec<u8> {
    [vec![tag << 3 | 2], with_length(content)].concat()
}

/// The fields from 1 on. Zeros are left out, as Protocol Buffers do.
fn numbers(numbers: &[u32]) -> Vec<u8> {
    let present = (1u8..).zip(numbers).filter(|(_, number)| **number != 0);
    present.flat_map(|(tag, number)| [vec![tag << 3], varint(*number)].concat()).collect()
}
