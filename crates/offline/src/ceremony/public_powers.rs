//! Recognises snarkjs' public `.ptau` files. Anyone can make a valid file whose secrets they know,
//! so only its hash shows that a download is the result of a public ceremony.

use super::public_hashes::{Hashes, ON_BLS12_381, ON_BN254, POWERS};
use crate::console::Console;
use crate::files::{open, unusable};
use crate::location::Input;
use blake2::{Blake2b512, Digest};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;
use zkpnet_circom::{Curve, FormatError, Ptau};
use zkpnet_groth16::KeygenProgress;
use zkpnet_prover::Stop;
use zkpnet_prover::files::{LoadError, Reader};

const CHUNK_BYTES: usize = 1 << 20;

struct PublicFile {
    name: String,
    hash: &'static str,
}

impl PublicFile {
    fn new(curve: Curve, power: u32) -> Option<Self> {
        let (stem, hashes): (_, &Hashes) = match curve {
            Curve::Bls12_381 => ("pot28_bls12381_0008_prepared", &ON_BLS12_381),
            Curve::Bn254 => ("powersOfTau28_hez_final", &ON_BN254),
        };
        let hash = *hashes.get(power.checked_sub(*POWERS.start())? as usize)?;
        let suffix = if power == *POWERS.end() { String::new() } else { format!("_{power:02}") };
        Some(Self { name: format!("{stem}{suffix}.ptau"), hash })
    }

    fn all() -> impl Iterator<Item = Self> {
        let on = |curve| POWERS.filter_map(move |power| Self::new(curve, power));
        Curve::ALL.into_iter().flat_map(on)
    }

    /// The public file with this header. No other file is worth hashing.
    fn like(file: &Ptau<impl Read + Seek>) -> Option<Self> {
        let is_alike = file.is_prepared() && file.ceremony_power() == *POWERS.end();
        Self::new(file.curve(), file.power()).filter(|_| is_alike)
    }
}

/// Says whether the file is a public one. It is pinned, so it keeps the bytes that were hashed.
pub(super) fn open_and_identify(file: &Input, console: &Console) -> anyhow::Result<Ptau<Reader>> {
    let refused = |error: FormatError| unusable(file, &LoadError::from_format("ptau", &error));
    let mut reader = open("ptau", file, Ok)?;
    let candidate = PublicFile::like(&Ptau::open(&mut reader).map_err(refused)?);
    let hash = candidate.as_ref().map(|_| {
        console.long_step("hashing the file", |progress, stop| hash_of(&mut reader, progress, stop))
    });
    let hash = hash.transpose().map_err(|error| refused(error.into()))?;
    if let Some((level, text)) = origin(file, hash.as_deref()) {
        console.say(level, &text);
    }
    reader.rewind().map_err(|error| refused(error.into()))?;
    Ptau::open(reader).map_err(refused)
}

/// The level and the text of the message. There is a hash only if the header is a public file's.
fn origin(file: &Input, hash: Option<&str>) -> Option<(&'static str, String)> {
    if let Some(PublicFile { name, .. }) = PublicFile::all().find(|known| Some(known.hash) == hash)
    {
        return Some(("INFO", format!("{file} has the published hash of snarkjs' {name}.")));
    }
    let name = file.path().and_then(Path::file_name).unwrap_or_default();
    if PublicFile::all().any(|known| name == known.name.as_str()) {
        let text = "has the name of snarkjs' public file, but not its hash: download it again.";
        return Some(("WARN", format!("{file} {text}")));
    }
    hash.map(|_| ("INFO", format!("{file} is none of snarkjs' public files.")))
}

fn hash_of(
    file: &mut (impl Read + Seek),
    progress: &KeygenProgress,
    stop: &Stop,
) -> io::Result<String> {
    let length = file.seek(SeekFrom::End(0))?;
    let chunks = length.div_ceil(CHUNK_BYTES as u64);
    progress.expect(chunks as usize);
    file.rewind()?;
    let mut hash = Blake2b512::new();
    let mut buffer = vec![0; CHUNK_BYTES];
    for first in (0..length).step_by(CHUNK_BYTES) {
        if stop.is_stopped() {
            return Err(io::Error::other("the check was stopped"));
        }
        let chunk = &mut buffer[..(length - first).min(CHUNK_BYTES as u64) as usize];
        file.read_exact(chunk)?;
        hash.update(chunk);
        progress.advance(1);
    }
    Ok(hex::encode(hash.finalize()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_known_by_its_hash_and_not_by_its_name() {
        let said = |name: &str, hash| origin(&name.into(), hash).unwrap_or_default();
        for (curve, power, name, beginning) in [
            (Curve::Bls12_381, 8, "pot28_bls12381_0008_prepared_08.ptau", "fffe843b"),
            (Curve::Bls12_381, 28, "pot28_bls12381_0008_prepared.ptau", "81c5bb77"),
            (Curve::Bn254, 16, "powersOfTau28_hez_final_16.ptau", "6a6277a2"),
        ] {
            let hash = PublicFile::new(curve, power).unwrap().hash;
            assert!(hash.starts_with(beginning) && hash.len() == 128);
            assert!(said("pot.ptau", Some(hash)).1.ends_with(&format!("of snarkjs' {name}.")));
            assert_eq!([said(name, Some("00")).0, said(name, None).0], ["WARN"; 2]);
        }
        assert!(said("pot.ptau", Some("00")).1.contains("is none of"));
        assert_eq!(origin(&"pot.ptau".into(), None), None);
    }

    #[test]
    fn the_hash_covers_every_piece() {
        let content =
            Vec::from_iter((0..2 * CHUNK_BYTES + 5).map(|location| (location % 251) as u8));
        let file = &mut io::Cursor::new(&content);
        let hash = hash_of(file, &KeygenProgress::default(), &Stop::new()).unwrap();
        assert_eq!(hash, hex::encode(Blake2b512::digest(&content)));
    }
}
