//! `.r1cs` files: the constraints of a circuit.
//!
//! Each constraint is `A·w ∘ B·w = C·w` for the vector `w` of all wires. Wire 0 is the constant 1.
//! The public outputs follow, then the public inputs, the private inputs, and all others.

use std::collections::HashMap;
use std::io::{self, Read, Seek, Write};

use crate::sections::OTHER_CURVE;
use crate::{AnyFile, Curve, FormatError, R1csCounts, Sections, Writer};

pub(crate) const MAGIC: [u8; 4] = *b"r1cs";
pub(crate) const VERSION: u32 = 1;
pub(crate) const HEADER: u32 = 1;
const CONSTRAINTS: u32 = 2;
const LABELS: u32 = 3;
/// Custom gates, which Groth16 does not have.
pub(crate) const GATES: [u32; 2] = [4, 5];
/// A reader remembers up to 2^this recent coefficients.
const RECENT_BITS: u32 = 10;

/// The constraints of a circuit, with its numbers of wires.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct R1cs {
    /// The curve in whose scalar field the constraints are.
    pub curve: Curve,
    /// All wires, with the constant 1.
    pub wires: u32,
    /// Public outputs: the wires from 1 on.
    pub public_outputs: u32,
    /// Public inputs: the wires after the public outputs.
    pub public_inputs: u32,
    /// Private inputs. The next wires are theirs, but circom leaves out those that no constraint
    /// uses.
    pub private_inputs: u32,
    /// The matrices A, B and C. All have the same number of rows.
    pub matrices: [Matrix; 3],
    /// The distinct coefficients, little-endian. [`Term::coefficient`] is an index into them.
    pub coefficients: Vec<[u8; 32]>,
}

/// The rows of a sparse matrix.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Matrix {
    /// Where each row ends in `terms`.
    ends: Vec<u32>,
    terms: Vec<Term>,
}

/// A wire times a coefficient.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_structs)]
pub struct Term {
    /// The number of the wire.
    pub wire: u32,
    /// The coefficient's place in [`R1cs::coefficients`].
    pub coefficient: u32,
}

impl Matrix {
    /// A matrix without rows, with room for that many rows and terms.
    #[must_use]
    pub fn with_capacity(rows: usize, terms: usize) -> Matrix {
        Matrix { ends: Vec::with_capacity(rows), terms: Vec::with_capacity(terms) }
    }

    /// The terms of a row. A wire can occur several times in it.
    #[must_use]
    #[inline]
    pub fn row(&self, row: usize) -> &[Term] {
        let begin = row.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.terms[begin as usize..self.ends[row] as usize]
    }

    /// All rows, in order.
    pub fn rows(&self) -> impl Iterator<Item = &[Term]> {
        (0..self.ends.len()).map(|row| self.row(row))
    }

    /// Adds a row.
    pub fn push(&mut self, terms: impl IntoIterator<Item = Term>) {
        self.terms.extend(terms);
        self.ends.push(self.terms.len() as u32);
    }

    /// The number of terms in all rows.
    #[must_use]
    pub fn terms(&self) -> usize {
        self.terms.len()
    }
}

impl R1cs {
    /// The number of constraints.
    #[must_use]
    pub fn constraints(&self) -> usize {
        self.matrices[0].ends.len()
    }

    /// The number of public signals: the outputs and the public inputs, without the constant 1.
    #[must_use]
    pub const fn public_signals(&self) -> u32 {
        self.public_outputs + self.public_inputs
    }

    /// The sizes of the circuit.
    #[must_use]
    pub fn header(&self) -> R1csHeader {
        let Self { curve, wires, public_outputs, public_inputs, private_inputs, .. } = *self;
        let constraints = self.constraints() as u32;
        let terms = self.matrices.iter().map(|matrix| matrix.terms() as u64).sum();
        R1csHeader {
            curve,
            wires,
            public_outputs,
            public_inputs,
            private_inputs,
            constraints,
            terms,
        }
    }

    /// Reads the constraints. The memory that this takes is proportional to the size of the file.
    ///
    /// # Errors
    /// Fails if the file is damaged, is for another curve, or has custom gates.
    pub fn read(file: impl Read + Seek) -> Result<R1cs, FormatError> {
        let mut file = R1csFile::open(file)?;
        let R1csHeader { curve, wires, public_outputs, public_inputs, private_inputs, .. } =
            file.header;
        let mut matrices = [const { Matrix::new() }; 3];
        let mut indices = HashMap::new();
        // Most terms repeat one of few coefficients, and so need no expensive hash.
        let mut recent = vec![None; 1 << RECENT_BITS];
        file.terms(|constraint, matrix, wire, coefficient| {
            let matrix = &mut matrices[matrix];
            let next = indices.len() as u32;
            if matrix.terms.len() == u32::MAX as usize {
                return Err(FormatError::malformed("has more than 2^32 terms"));
            }
            matrix.end_rows(constraint);
            let recent = &mut recent[recent_slot(coefficient)];
            let coefficient = match *recent {
                Some((known, index)) if known == *coefficient => index,
                _ => recent.insert((*coefficient, *indices.entry(*coefficient).or_insert(next))).1,
            };
            matrix.terms.push(Term { wire, coefficient });
            Ok(())
        })??;
        matrices.iter_mut().for_each(|matrix| matrix.end_rows(file.header.constraints));
        let mut coefficients = vec![[0; 32]; indices.len()];
        for (coefficient, index) in indices {
            coefficients[index as usize] = coefficient;
        }
        Ok(R1cs {
            curve,
            wires,
            public_outputs,
            public_inputs,
            private_inputs,
            matrices,
            coefficients,
        })
    }

    /// As [`R1csFile::require_distinct_wires`].
    ///
    /// # Errors
    /// Fails if a sum has a wire twice.
    pub fn require_distinct_wires(&self) -> Result<(), FormatError> {
        let mut wires = Vec::new();
        let mut sums = self.matrices.iter().flat_map(|matrix| (0..).zip(matrix.rows()));
        sums.try_for_each(|(constraint, terms)| {
            wires.extend(terms.iter().map(|term| term.wire));
            require_distinct(constraint, &mut wires)
        })
    }

    /// Writes the constraints as circom does. The labels are the numbers of the wires.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn write(&self, file: impl Write + Seek) -> io::Result<()> {
        let mut writer = Writer::new(file, MAGIC, VERSION, 3)?;
        writer.section(HEADER, |file| {
            file.write_all(&32u32.to_le_bytes())?;
            file.write_all(self.curve.scalar_modulus())?;
            let counts = [self.wires, self.public_outputs, self.public_inputs, self.private_inputs];
            counts.iter().try_for_each(|count| file.write_all(&count.to_le_bytes()))?;
            let named = 1 + u64::from(self.public_signals()) + u64::from(self.private_inputs);
            file.write_all(&named.max(u64::from(self.wires)).to_le_bytes())?;
            file.write_all(&(self.constraints() as u32).to_le_bytes())
        })?;
        writer.section(CONSTRAINTS, |file| {
            for constraint in 0..self.constraints() {
                for matrix in &self.matrices {
                    let terms = matrix.row(constraint);
                    file.write_all(&(terms.len() as u32).to_le_bytes())?;
                    for term in terms {
                        file.write_all(&term.wire.to_le_bytes())?;
                        file.write_all(&self.coefficients[term.coefficient as usize])?;
                    }
                }
            }
            Ok(())
        })?;
        writer.section(LABELS, |file| {
            (0..u64::from(self.wires)).try_for_each(|wire| file.write_all(&wire.to_le_bytes()))
        })?;
        writer.finish().flush()
    }
}

/// Powers of two are frequent, so every bit counts.
fn recent_slot(coefficient: &[u8; 32]) -> usize {
    let mixed = |all: u64, word: &[u8; 8]| {
        (all.rotate_left(29) ^ u64::from_le_bytes(*word)).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    };
    (coefficient.as_chunks().0.iter().fold(0, mixed) >> (u64::BITS - RECENT_BITS)) as usize
}

impl Matrix {
    const fn new() -> Matrix {
        Matrix { ends: Vec::new(), terms: Vec::new() }
    }

    /// Ends all rows before this one.
    fn end_rows(&mut self, row: u32) {
        self.ends.resize(row as usize, self.terms.len() as u32);
    }
}

/// The sizes of a circuit, as the beginning of its file tells them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct R1csHeader {
    /// See [`R1cs::curve`].
    pub curve: Curve,
    /// See [`R1cs::wires`].
    pub wires: u32,
    /// See [`R1cs::public_outputs`].
    pub public_outputs: u32,
    /// See [`R1cs::public_inputs`].
    pub public_inputs: u32,
    /// See [`R1cs::private_inputs`].
    pub private_inputs: u32,
    /// The number of constraints.
    pub constraints: u32,
    /// The number of terms in all matrices.
    pub terms: u64,
}

impl R1csHeader {
    /// See [`R1cs::public_signals`].
    #[must_use]
    pub const fn public_signals(&self) -> u32 {
        self.public_outputs + self.public_inputs
    }

    /// The constraints, and the rows that Groth16 appends for the constant 1 and for each public
    /// signal.
    #[must_use]
    pub const fn rows(&self) -> usize {
        self.constraints as usize + self.public_signals() as usize + 1
    }

    /// The size of the domain that snarkjs gives these rows.
    #[must_use]
    pub fn domain(&self) -> usize {
        self.rows().next_power_of_two().max(2)
    }
}

/// An open `.r1cs`, whose terms can be read without keeping them in memory.
pub struct R1csFile<R> {
    header: R1csHeader,
    labels: u64,
    sections: Sections<R>,
}

impl<R: Read + Seek> R1csFile<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// Fails if the file is damaged, is for another curve, or has custom gates.
    pub fn open(file: R) -> Result<Self, FormatError> {
        let mut sections = Sections::open(file, MAGIC, &[VERSION])?;
        let counts = R1csCounts::of(&mut sections)?;
        if counts.has_custom_gates {
            return Err(FormatError::Unsupported("has custom gates, which Groth16 cannot prove"));
        }
        Self::checked(&counts, sections)
    }

    /// As [`Self::open`], and also takes a file with custom gates. [`Self::terms`] leaves these
    /// out, so this is only for showing a file, and never for making a key.
    ///
    /// # Errors
    /// Fails if the file is damaged, or is for another curve.
    pub fn open_to_show(file: R) -> Result<Self, FormatError> {
        let mut sections = Sections::open(file, MAGIC, &[VERSION])?;
        Self::checked(&R1csCounts::of(&mut sections)?, sections)
    }

    fn checked(counts: &R1csCounts, sections: Sections<R>) -> Result<Self, FormatError> {
        let malformed = |reason: &str| Err(FormatError::malformed(reason));
        let curve = counts.curve().ok_or(FormatError::Unsupported(OTHER_CURVE))?;
        let R1csCounts { wires, public_outputs, public_inputs, private_inputs, .. } = *counts;
        let R1csCounts { labels: signals, constraints, .. } = *counts;
        let labels = sections.length(LABELS);
        let public = 1 + u64::from(public_outputs) + u64::from(public_inputs);
        if public > u64::from(wires) {
            return malformed("has fewer wires than public signals");
        }
        if public + u64::from(private_inputs) > signals {
            return malformed("has fewer signals than inputs and outputs");
        }
        // Each wire has a label in the file, so the number of wires cannot be arbitrary.
        if labels != 8 * u64::from(wires) {
            return malformed("does not have one label for each wire");
        }
        // A constraint has three counts, and a term has a wire and a coefficient.
        let terms = sections.length(CONSTRAINTS).saturating_sub(12 * u64::from(constraints)) / 36;
        let header = R1csHeader {
            curve,
            wires,
            public_outputs,
            public_inputs,
            private_inputs,
            constraints,
            terms,
        };
        Ok(Self { header, labels: signals, sections })
    }

    /// The same file, without its type. See [`Zkey::as_any_file`](crate::Zkey::as_any_file).
    pub fn as_any_file(&mut self) -> R1csFile<&mut dyn AnyFile> {
        R1csFile { header: self.header, labels: self.labels, sections: self.sections.as_any_file() }
    }

    /// The sizes of the circuit.
    pub const fn header(&self) -> &R1csHeader {
        &self.header
    }

    /// The number of signals in the source, including those that the compiler removed.
    pub const fn labels(&self) -> u64 {
        self.labels
    }

    /// Reads all terms in the order of the constraints. `take` gets the constraint, the matrix (0
    /// for A), the wire and the little-endian coefficient. Its first error ends the reading, and is
    /// the inner result.
    ///
    /// # Errors
    /// Fails if the file is damaged.
    pub fn terms<E>(
        &mut self,
        mut take: impl FnMut(u32, usize, u32, &[u8; 32]) -> Result<(), E>,
    ) -> Result<Result<(), E>, FormatError> {
        let R1csHeader { curve, wires, constraints, .. } = self.header;
        let mut section = self.sections.section(CONSTRAINTS)?;
        for constraint in 0..constraints {
            for matrix in 0..3 {
                for _ in 0..section.u32()? {
                    let wire = section.u32()?;
                    let coefficient = section.bytes::<32>()?;
                    if wire >= wires {
                        return Err(FormatError::malformed(format!(
                            "constraint {constraint} uses wire {wire}, and there are only {wires}"
                        )));
                    }
                    if !curve.is_scalar(&coefficient) {
                        return Err(FormatError::malformed(format!(
                            "constraint {constraint} has a coefficient above the field's modulus"
                        )));
                    }
                    if let Err(error) = take(constraint, matrix, wire, &coefficient) {
                        return Ok(Err(error));
                    }
                }
            }
        }
        section.end().map(Ok)
    }

    /// Tools disagree on a sum that names a wire twice, and snarkjs refuses it. So no second tool
    /// could check a key of such constraints.
    ///
    /// # Errors
    /// Fails if there is such a sum, or if the file is damaged.
    pub fn require_distinct_wires(&mut self) -> Result<(), FormatError> {
        let mut wires = Vec::new();
        let mut sum = (0, 0);
        self.terms(|constraint, matrix, wire, _| {
            if sum != (constraint, matrix) {
                require_distinct(std::mem::replace(&mut sum, (constraint, matrix)).0, &mut wires)?;
            }
            wires.push(wire);
            Ok::<(), FormatError>(())
        })??;
        require_distinct(sum.0, &mut wires)
    }
}

/// Checks the wires of one sum, and empties the list for the next.
fn require_distinct(constraint: u32, wires: &mut Vec<u32>) -> Result<(), FormatError> {
    wires.sort_unstable();
    if let Some([wire, _]) = wires.array_windows().find(|[one, next]| one == next) {
        let defect = format!("has wire {wire} twice in one sum of constraint {constraint}");
        return Err(FormatError::malformed(defect));
    }
    wires.clear();
    Ok(())
}

/// Reads the size of a scalar and the modulus, with which the headers of all files begin.
pub(crate) fn read_field<R: Read>(
    header: &mut crate::Section<'_, R>,
) -> Result<Curve, FormatError> {
    let unknown = || FormatError::Unsupported(OTHER_CURVE);
    if header.u32()? != 32 {
        return Err(unknown());
    }
    Curve::with_scalar_modulus(&header.bytes::<32>()?).ok_or_else(unknown)
}
