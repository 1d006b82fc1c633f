//! Checks a witness piece by piece, while it arrives. The checks are those of `Witness::read` and
//! of `Details::signals`. The header must come before the values, as every generator writes it.

use std::ops::Range;

use zeroize::Zeroizing;
use zkpnet_circom::{Artifact, Curve, CurveMismatch, FormatError};

use zkpnet_prover::description::{Details, WitnessError};

/// The bytes before the first value.
const HEADER_BYTES: usize = 76;
const VALUE_BYTES: usize = 32;
/// Where the header has the field's modulus.
const MODULUS: Range<usize> = 28..60;

pub struct WitnessScan {
    curve: Curve,
    wires: u32,
    public_signals: usize,
    /// How many values are checked.
    checked: u32,
    /// The beginning of a value whose end is in the next piece.
    begun: Zeroizing<Vec<u8>>,
}

fn malformed(reason: impl Into<String>) -> WitnessError {
    WitnessError::File(FormatError::malformed(reason))
}

impl WitnessScan {
    /// Fails if the circuit has no witness of so many bytes.
    pub fn new(details: &Details, bytes: u64) -> Result<Self, WitnessError> {
        let values = bytes.saturating_sub(HEADER_BYTES as u64) / VALUE_BYTES as u64;
        // A stored circuit may lack the number of wires.
        let wires = details.wires.unwrap_or(u32::try_from(values).unwrap_or(u32::MAX));
        let expected = HEADER_BYTES as u64 + u64::from(wires) * VALUE_BYTES as u64;
        let curve = details.description.curve;
        if bytes != expected {
            return Err(malformed(format!(
                "has {bytes} bytes, but this circuit's has {expected}: it is incomplete, or for \
                 another circuit, or was compiled with another `--prime` than that of {curve}"
            )));
        }
        let public_signals = details.description.public_signals as usize;
        Ok(Self { curve, wires, public_signals, checked: 0, begun: Zeroizing::default() })
    }

    pub const fn wires(&self) -> u32 {
        self.wires
    }

    /// Checks the first piece, which must reach past the public signals. Returns these.
    pub fn first(&mut self, chunk: &[u8]) -> Result<Vec<[u8; 32]>, WitnessError> {
        let split = chunk.split_at_checked(HEADER_BYTES);
        let (header, values) = split.ok_or_else(|| malformed("ends too early"))?;
        self.check_header(header)?;
        let (whole, _) = values.as_chunks::<VALUE_BYTES>();
        if !matches!(whole.first(), Some([1, rest @ ..]) if *rest == [0; 31]) {
            return Err(malformed("does not begin with the constant 1"));
        }
        self.further(values)?;
        Ok(whole.get(1..=self.public_signals).ok_or(WitnessError::OtherCircuit)?.to_vec())
    }

    fn check_header(&self, header: &[u8]) -> Result<(), WitnessError> {
        let number = u32::to_le_bytes;
        let section = |id: u32, bytes: u64| [&number(id)[..], &bytes.to_le_bytes()].concat();
        // Version 1 has the same layout. Each has two sections.
        let begins = |version: u32| {
            header.starts_with(&[&b"wtns"[..], &number(version), &number(2)].concat())
        };
        if !(begins(1) || begins(2)) || !header[12..].starts_with(&section(1, 40)) {
            return Err(malformed("does not begin like a .wtns file of circom or snarkjs"));
        }
        if let Some(curve) = header.get(MODULUS).and_then(Curve::with_scalar_modulus) {
            CurveMismatch::check((Artifact::Witness, curve), (Artifact::Circuit, self.curve))?;
        }
        let values = section(2, u64::from(self.wires) * VALUE_BYTES as u64);
        let field = [&number(32)[..], self.curve.scalar_modulus()].concat();
        match header.ends_with(&[&field[..], &number(self.wires), &values].concat()) {
            true => Ok(()),
            false => Err(WitnessError::OtherCircuit),
        }
    }

    /// Checks the next piece.
    pub fn further(&mut self, chunk: &[u8]) -> Result<(), WitnessError> {
        let missing = (VALUE_BYTES - self.begun.len()) % VALUE_BYTES;
        let (end, chunk) = chunk.split_at(missing.min(chunk.len()));
        self.begun.extend_from_slice(end);
        if let Ok(value) = <[u8; VALUE_BYTES]>::try_from(self.begun.as_slice()) {
            self.begun.clear();
            self.check_value(&value)?;
        }
        let (values, rest) = chunk.as_chunks::<VALUE_BYTES>();
        self.begun.extend_from_slice(rest);
        values.iter().try_for_each(|value| self.check_value(value))
    }

    fn check_value(&mut self, value: &[u8; VALUE_BYTES]) -> Result<(), WitnessError> {
        let wire = self.checked;
        self.checked += 1;
        match self.curve.is_scalar(value) {
            true => Ok(()),
            false => {
                Err(malformed(format!("has a value above the field's modulus, on wire {wire}")))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Description;
    use super::*;
    use std::io::Cursor;
    use zkpnet_circom::Witness;

    fn scanned(details: &Details, file: &[u8], chunk_bytes: usize) -> Option<Vec<[u8; 32]>> {
        let mut scan = WitnessScan::new(details, file.len() as u64).ok()?;
        let (first, rest) = file.split_at(HEADER_BYTES + 3 * VALUE_BYTES + 5);
        let signals = scan.first(first).ok()?;
        rest.chunks(chunk_bytes).try_for_each(|chunk| scan.further(chunk)).ok()?;
        Some(signals)
    }

    #[test]
    fn a_scan_decides_as_the_reader_of_whole_witnesses_does() {
        let description = Description::new(Curve::Bn254, 1, 2, None);
        let details = Details { wires: Some(8), ..description.into() };
        let values = (1..=8).map(|number| std::array::from_fn(|at| number * u8::from(at == 0)));
        let mut file = Cursor::new(Vec::new());
        Witness::new(Curve::Bn254, values.collect()).unwrap().write(&mut file).unwrap();
        let file = file.into_inner();
        assert!(scanned(&details, &file, 32).is_some());
        let mut other_curve = file.clone();
        other_curve[MODULUS].copy_from_slice(Curve::Bls12_381.scalar_modulus());
        let refused = WitnessScan::new(&details, file.len() as u64).unwrap().first(&other_curve);
        assert!(matches!(refused, Err(WitnessError::OtherCurve(_))));
        for position in 0..file.len() {
            let mut changed = file.clone();
            changed[position] ^= 0x80;
            let expected = details.public_inputs(&changed, false).ok();
            for chunk_bytes in [1, 31, 32, 100] {
                assert_eq!(scanned(&details, &changed, chunk_bytes), expected, "byte {position}");
            }
        }
    }
}
