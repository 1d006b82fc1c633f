//! The points of a prepared key, as a file of their own beside the original `.zkey`.
//!
//! The file has the four further sections and nothing else. So whoever makes it cannot change any
//! other part of the key.

use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::path::Path;

use zkpnet_circom::{FormatError, Zkey};

use super::keys::require_memory_for;
use zkpnet_groth16::circom::{KeyCheck, TestKeys, prepare_eliminating};
use zkpnet_groth16::{KeygenProgress, Stop};
use zkpnet_prover::files::{LoadError, Reader, open, open_key, open_r1cs, read_r1cs};

/// The numbers of the further sections (`zkpnet_circom::PreparedPart`).
const SECTIONS: [u32; 4] = [100, 101, 102, 103];
/// The size of the head of a `.zkey`, and of the head of each section.
const HEAD_BYTES: u64 = 12;

/// How a file of points begins: with the number and the length of its first section.
pub const POINTS_HEAD: [u8; 12] = [100, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0];

/// What it takes to prepare a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PointsCost {
    /// The exact size of the file.
    pub bytes: u64,
    /// An upper bound of the memory that [`make_points`] takes.
    pub memory_bytes: u64,
}

/// `None` for a key that is prepared already. `r1cs_bytes` is the size of the constraints, if the
/// circuit has them. This reads little of the key.
pub fn points_cost(key: &Path, r1cs_bytes: Option<u64>) -> Result<Option<PointsCost>, LoadError> {
    let key_bytes = key.metadata().map_err(|error| LoadError::from_system("zkey", error))?.len();
    let key = open_key(key)?;
    let header = key.header();
    let wires = u64::from(header.wires);
    let rows = u64::from(header.domain);
    let point = header.curve.g1_bytes() as u64;
    let lists = if r1cs_bytes.is_some() { 1 } else { 2 };
    let bytes = 4 * HEAD_BYTES + 8 + (wires + lists * rows) * point;
    // Each row takes up to five points, six scalars and four linear terms. Each wire takes four
    // points. The constraints are in memory as they were read, and as they are used.
    let of_lists = rows * (5 * (point + 8) + 6 * 32 + 4 * 40) + wires * 4 * (point + 8);
    let memory_bytes = (64 << 20) + of_lists + r1cs_bytes.map_or(key_bytes, |bytes| 3 * bytes);
    Ok((!key.is_prepared()).then_some(PointsCost { bytes, memory_bytes }))
}

/// Computes the content of the file, on the caller's rayon pool. This takes minutes. A coordinator
/// has decided whether a test key may be used.
pub fn make_points(
    key: &Path,
    r1cs: Option<&Path>,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<Vec<u8>, LoadError> {
    let r1cs = r1cs.map(read_r1cs).transpose()?;
    let mut original = open_key(key)?;
    let points = prepare_eliminating(r1cs.as_ref(), &mut original, TestKeys::Allow, progress, stop);
    let points = points.map_err(|error| LoadError::from_key(&error))?;
    drop(r1cs);
    let mut file = open("zkey", key)?;
    let mut write = || {
        let count = read_key_head(&mut file)?.1;
        let (_, skipped) = walk(&mut file, HEAD_BYTES, count)?;
        let mut tail = Tail { skipped, position: 0, kept: Cursor::default() };
        points.write(&mut original, &mut tail)?;
        Ok::<_, io::Error>(tail.kept.into_inner())
    };
    write().map_err(|error| LoadError::from_system("zkey", error))
}

/// Refuses a check of the points that would take more than `free_bytes` of memory.
pub fn require_memory_to_check_points(
    key: &Path,
    points: &Path,
    free_bytes: u64,
) -> Result<(), LoadError> {
    let refusal = require_memory_for(&open_with_points(key, points)?, free_bytes).err();
    refusal.map_or(Ok(()), |refusal| Err(LoadError::from_system(refusal.file, refusal.reason)))
}

/// Compares every point with the original key, on the caller's rayon pool.
pub fn check_points(
    key: &Path,
    r1cs: Option<&Path>,
    points: &Path,
    stop: &Stop,
) -> Result<(), LoadError> {
    let mut key = open_with_points(key, points)?;
    let mut r1cs = r1cs.map(open_r1cs).transpose()?;
    let progress = KeygenProgress::default();
    let check = KeyCheck::new(r1cs.as_mut(), &mut key, &progress, stop);
    let checked = check.and_then(|mut check| check.key(TestKeys::Allow));
    checked.map(drop).map_err(|error| LoadError::from_key(&error))
}

/// Opens a key and its points as one prepared key.
pub(crate) fn open_with_points(
    key: &Path,
    points: &Path,
) -> Result<Zkey<impl Read + Seek + use<>>, LoadError> {
    let joined = Joined::new(open("zkey", key)?, open("zkey", points)?);
    joined.and_then(Zkey::open).map_err(|error| LoadError::from_format("zkey", &error))
}

/// Returns the magic number with the version, and the number of sections.
fn read_key_head(file: &mut Reader) -> io::Result<([u8; 8], u32)> {
    let mut kind = [0; 8];
    let mut count = [0; 4];
    file.read_exact(&mut kind)?;
    file.read_exact(&mut count)?;
    Ok((kind, u32::from_le_bytes(count)))
}

/// Returns the numbers of so many sections from `offset` on, and where the last one ends.
fn walk(file: &mut Reader, mut offset: u64, count: u32) -> io::Result<(Vec<u32>, u64)> {
    let mut numbers = Vec::new();
    let end = file.length;
    for _ in 0..count {
        let mut number = [0; 4];
        let mut length = [0; 8];
        file.seek(SeekFrom::Start(offset.min(end)))?;
        file.read_exact(&mut number)?;
        file.read_exact(&mut length)?;
        numbers.push(u32::from_le_bytes(number));
        offset = (offset + HEAD_BYTES).saturating_add(u64::from_le_bytes(length));
    }
    Ok((numbers, offset))
}

fn moved(position: u64, end: u64, to: SeekFrom) -> io::Result<u64> {
    let position = match to {
        SeekFrom::Start(offset) => Some(offset),
        SeekFrom::Current(by) => position.checked_add_signed(by),
        SeekFrom::End(by) => end.checked_add_signed(by),
    };
    position.ok_or_else(|| io::ErrorKind::InvalidInput.into())
}

/// Reads as a `.zkey`: a head, the points, and the sections of the key. The points come first,
/// because a key may have bytes after its last section.
struct Joined {
    head: Vec<u8>,
    points: Reader,
    points_bytes: u64,
    key: Reader,
    position: u64,
}

impl Joined {
    fn new(mut key: Reader, mut points: Reader) -> Result<Self, FormatError> {
        let points_bytes = points.length;
        // Other sections or lengths would move or replace those of the key.
        let (numbers, end) = walk(&mut points, 0, SECTIONS.len() as u32)?;
        if numbers != SECTIONS || end != points_bytes {
            return Err(FormatError::malformed("has other sections than those of prepared points"));
        }
        let (kind, count) = read_key_head(&mut key)?;
        let count = count.saturating_add(SECTIONS.len() as u32);
        let head = [&kind[..], &count.to_le_bytes()].concat();
        Ok(Self { head, points, points_bytes, key, position: 0 })
    }
}

impl Read for Joined {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = match self.position.checked_sub(HEAD_BYTES) {
            None => (&self.head[self.position as usize..]).read(buffer)?,
            Some(offset) if offset < self.points_bytes => {
                self.points.seek(SeekFrom::Start(offset))?;
                (&mut self.points).take(self.points_bytes - offset).read(buffer)?
            }
            Some(_) => {
                self.key.seek(SeekFrom::Start(self.position - self.points_bytes))?;
                self.key.read(buffer)?
            }
        };
        self.position += length as u64;
        Ok(length)
    }
}

impl Seek for Joined {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let end = self.key.length + self.points_bytes;
        self.position = moved(self.position, end, to)?;
        Ok(self.position)
    }
}

/// Keeps what is written after the first bytes.
struct Tail {
    skipped: u64,
    position: u64,
    kept: Cursor<Vec<u8>>,
}

impl Write for Tail {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = match self.position.checked_sub(self.skipped) {
            Some(offset) => {
                self.kept.set_position(offset);
                self.kept.write(bytes)?
            }
            None => (self.skipped - self.position).min(bytes.len() as u64) as usize,
        };
        self.position += length as u64;
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for Tail {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let end = self.skipped + self.kept.get_ref().len() as u64;
        self.position = moved(self.position, end, to)?;
        Ok(self.position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::path::PathBuf;

    fn fixture(curve: &str, file: &str) -> PathBuf {
        let fixtures = zkpnet_test_support::repository().join("tests/fixtures/circom");
        fixtures.join(curve).join("age_check").join(file)
    }

    fn made(key: &Path, r1cs: Option<&Path>) -> Vec<u8> {
        make_points(key, r1cs, &KeygenProgress::default(), &Stop::new()).unwrap()
    }

    #[test]
    #[ignore = "is slow"]
    fn points_have_the_announced_size_and_pass_the_check_beside_a_key_with_bytes_left_over() {
        let folder = tempfile::tempdir().unwrap();
        let [key, points] = ["key", "points"].map(|name| folder.path().join(name));
        for curve in ["bn128", "bls12381"] {
            let original = fs::read(fixture(curve, "circuit.zkey")).unwrap();
            fs::write(&key, [&original[..], b"left over"].concat()).unwrap();
            for r1cs in [None, Some(fixture(curve, "circuit.r1cs"))] {
                let content = made(&key, r1cs.as_deref());
                let cost = points_cost(&key, r1cs.as_ref().map(|_| 1)).unwrap().unwrap();
                assert_eq!(content.len() as u64, cost.bytes);
                fs::write(&points, content).unwrap();
                assert!(open_with_points(&key, &points).unwrap().is_prepared());
                check_points(&key, r1cs.as_deref(), &points, &Stop::new()).unwrap();
            }
        }
        require_memory_to_check_points(&key, &points, 1 << 20).unwrap();
        assert!(require_memory_to_check_points(&key, &points, 1).unwrap_err().is_of_system());
    }

    #[test]
    fn a_file_of_points_can_neither_add_a_section_nor_reach_into_the_key() {
        let key = fixture("bn128", "circuit.zkey");
        let file = tempfile::NamedTempFile::new();
        let sound = made(&key, None);
        let file = file.unwrap();
        type Spoil = fn(&mut Vec<u8>);
        let spoilt: [(Spoil, &str); 6] = [
            // Without section 100, the key would pass as an ordinary one.
            (|bytes| bytes[0] = 99, "other sections"),
            (|bytes| bytes.extend([0; 12]), "other sections"),
            (|bytes| bytes.truncate(bytes.len() - 64), "other sections"),
            (|bytes| bytes[4..12].fill(0xff), "ends too early"),
            (|bytes| bytes[12] = 2, "later version"),
            (|bytes| bytes[32..32 + 128].rotate_left(64), "do not follow from the others"),
        ];
        for (spoil, reason) in spoilt {
            let mut content = sound.clone();
            spoil(&mut content);
            fs::write(&file, content).unwrap();
            let refusal = check_points(&key, None, file.path(), &Stop::new()).unwrap_err();
            assert!(refusal.reason.contains(reason) && !refusal.is_of_system(), "{refusal}");
        }
    }
}
