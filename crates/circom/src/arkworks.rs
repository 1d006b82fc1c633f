//! Files with a proving key of arkworks and its matrices, often called `.arkzkey`.
//!
//! They have no header, curve or version. A list begins with its length, and all numbers are
//! little-endian with 64 bits. A matrix is a list of rows, a row a list of terms, and a term a
//! coefficient and a wire. Points can be compressed. The two halves come in either order:
//!
//! - ark-zkey writes the points, three sizes, three counts of terms, and the matrices A, B and C.
//! - TACEO's crates write the matrices, the counts of terms, the sizes, and the points.
//!
//! This module checks lengths and terms, but no point.

use std::io::{self, BufReader, Read, Seek, SeekFrom};

use crate::arkworks_head::{Encoding, is_arkworks_key};
use crate::foreign::{foreign_kind, read_head};
use crate::{AnyFile, FormatError, Part, Section, Sections, ZkeyHeader};

/// The matrices A, B and C count as sections, with numbers that no [`Part`] has.
const MATRICES: [u32; 3] = [11, 12, 13];
const TERM_BYTES: usize = 32 + 8;
/// Rows that are in memory at once.
const BLOCK_ROWS: u32 = 1 << 12;

/// A term of the matrix A or B.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct ArkworksTerm {
    /// 0 for A, and 1 for B.
    pub matrix: usize,
    /// The number of the constraint.
    pub row: u32,
    /// One of the key's wires.
    pub wire: u32,
    /// A little-endian number below the modulus.
    pub coefficient: [u8; 32],
}

/// An open key whose lists have the lengths that circom's reduction needs.
pub struct ArkworksKey<R> {
    header: ZkeyHeader,
    is_compressed: bool,
    constraints: u32,
    terms: u32,
    sections: Sections<R>,
}

impl<R: Read + Seek> ArkworksKey<R> {
    /// Finds the layout and the curve, and compares the lengths of all lists.
    ///
    /// # Errors
    /// Fails if this is another kind of file, a damaged one, or a key for another reduction.
    pub fn open(mut file: R) -> Result<Self, FormatError> {
        let mut walk = Walk::new(&mut file)?;
        let head = walk.head()?;
        let halves = match Encoding::of(&head) {
            Some(encoding) => walk.points_first(encoding),
            None => walk.matrices_first(),
        };
        let (points, matrices) = halves.map_err(|error| match error {
            FormatError::Malformed(_) | FormatError::CutShort(_) | FormatError::Unsupported(_)
                if !is_arkworks_key(&head) =>
            {
                let kind = foreign_kind(&head).map(|kind| format!(", but {kind}"));
                let reason = format!("is not a key of arkworks{}", kind.unwrap_or_default());
                FormatError::malformed(reason)
            }
            other => other,
        })?;
        if walk.left() > 0 {
            return Err(FormatError::malformed(format!("has {} bytes too many", walk.left())));
        }
        let Points { header, is_compressed } = points;
        let Matrices { constraints, public_wires, terms } = matrices;
        if public_wires != header.public_signals + 1 {
            return Err(contradiction("its points and its matrices have other public signals"));
        }
        let rows = u64::from(constraints) + u64::from(public_wires);
        if !header.domain.is_power_of_two() || u64::from(header.domain) < rows {
            return Err(other_reduction(header.domain, rows.next_power_of_two()));
        }
        let terms = narrow(terms + u64::from(public_wires))?;
        let table = walk.table;
        let sections = Sections::with_table(file, table);
        Ok(Self { header, is_compressed, constraints, terms, sections })
    }

    /// The same key, without the type of its file.
    pub fn as_any_file(&mut self) -> ArkworksKey<&mut dyn AnyFile> {
        let Self { is_compressed, constraints, terms, .. } = *self;
        let header = self.header.clone();
        let sections = self.sections.as_any_file();
        ArkworksKey { header, is_compressed, constraints, terms, sections }
    }

    /// The header for a `.zkey`, except that its points are as arkworks wrote them.
    pub const fn encoded_header(&self) -> &ZkeyHeader {
        &self.header
    }

    /// Whether points have only their first coordinate.
    pub const fn is_compressed(&self) -> bool {
        self.is_compressed
    }

    /// Goes to the beginning of a list of points.
    ///
    /// # Errors
    /// Fails for [`Part::Coefficients`], or if the file cannot be read.
    pub fn points(&mut self, part: Part) -> Result<Section<'_, R>, FormatError> {
        self.sections.section(part as u32)
    }

    /// How many terms [`Self::terms`] gives.
    pub const fn term_count(&self) -> u32 {
        self.terms
    }

    /// Gives the terms of a `.zkey`, in snarkjs' order. They end with a row for the constant 1 and
    /// for each public signal, which arkworks adds only when it proves.
    ///
    /// # Errors
    /// Fails if a term is damaged, or if `take` fails.
    pub fn terms<E: From<FormatError>>(
        &mut self,
        mut take: impl FnMut(ArkworksTerm) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut offsets = [0; 2];
        let mut block = Vec::new();
        for first in (0..self.constraints).step_by(BLOCK_ROWS as usize) {
            for (matrix, offset) in offsets.iter_mut().enumerate() {
                *offset += self.read_block(matrix, first, *offset, &mut block)?;
            }
            block.sort_by_key(|term| term.row);
            block.drain(..).try_for_each(&mut take)?;
        }
        let one = std::array::from_fn(|index| u8::from(index == 0));
        (0..=self.header.public_signals).try_for_each(|wire| {
            take(ArkworksTerm { matrix: 0, row: self.constraints + wire, wire, coefficient: one })
        })
    }

    /// Appends the terms of the rows from `first` on, which is at `offset`. Returns their bytes.
    fn read_block(
        &mut self,
        matrix: usize,
        first: u32,
        offset: u64,
        block: &mut Vec<ArkworksTerm>,
    ) -> Result<u64, FormatError> {
        let mut section = self.sections.section_from(MATRICES[matrix], offset)?;
        let before = section.left();
        for row in (first..self.constraints).take(BLOCK_ROWS as usize) {
            for _ in 0..section.u64()? {
                let coefficient = section.bytes()?;
                let wire = u32::try_from(section.u64()?).unwrap_or(u32::MAX);
                if !self.header.curve.is_scalar(&coefficient) {
                    return Err(FormatError::malformed("has a coefficient above the modulus"));
                }
                if wire >= self.header.wires {
                    return Err(contradiction("its matrices have more wires than its points"));
                }
                block.push(ArkworksTerm { matrix, row, wire, coefficient });
            }
        }
        Ok(before - section.left())
    }
}

struct Points {
    /// Its domain is the length of the list H, and still unchecked.
    header: ZkeyHeader,
    is_compressed: bool,
}

/// The number of witness variables and the counts of terms are left out. Proofs do not depend on
/// them, and the programs that write keys disagree about them.
struct Matrices {
    constraints: u32,
    /// The constant 1 and the public signals.
    public_wires: u32,
    /// Those of A and B.
    terms: u64,
}

/// Goes through a file once, and notes where its lists are. No count makes it allocate memory.
struct Walk<R> {
    file: BufReader<R>,
    offset: u64,
    end: u64,
    table: Vec<(u32, u64, u64)>,
}

impl<R: Read + Seek> Walk<R> {
    fn new(mut file: R) -> io::Result<Self> {
        let end = file.seek(SeekFrom::End(0))?;
        file.rewind()?;
        Ok(Self { file: BufReader::new(file), offset: 0, end, table: Vec::new() })
    }

    fn points_first(&mut self, encoding: Encoding) -> Result<(Points, Matrices), FormatError> {
        let points = self.points(encoding)?;
        if self.left() == 0 {
            let count = points.header.domain;
            return Err(match count.is_power_of_two() {
                true => FormatError::malformed(
                    "has the points of a key of arkworks, but not its matrices: write both to one \
                     file, as the crate ark-zkey does",
                ),
                false => other_reduction(count, u64::from(count).next_power_of_two()),
            });
        }
        let [public_wires, _, constraints, _, _, _] = self.numbers()?;
        let shapes = self.matrices()?;
        Ok((points, compare(shapes, public_wires, constraints)?))
    }

    fn matrices_first(&mut self) -> Result<(Points, Matrices), FormatError> {
        let shapes = self.matrices()?;
        let [_, _, _, public_wires, _, constraints] = self.numbers()?;
        let matrices = compare(shapes, public_wires, constraints)?;
        let encoding = Encoding::of(&self.head()?).ok_or_else(|| {
            FormatError::malformed("has the matrices of a key of arkworks, but not its points")
        })?;
        Ok((self.points(encoding)?, matrices))
    }

    fn points(&mut self, encoding: Encoding) -> Result<Points, FormatError> {
        let g1 = encoding.g1_bytes();
        let g2 = encoding.g2_bytes();
        let alpha1 = self.take(g1)?;
        let [beta2, gamma2, delta2] = [self.take(g2)?, self.take(g2)?, self.take(g2)?];
        let public_wires = self.list(Part::Ic, g1)?;
        let [beta1, delta1] = [self.take(g1)?, self.take(g1)?];
        let wires = self.list(Part::A, g1)?;
        let in_b = [self.list(Part::B1, g1)?, self.list(Part::B2, g2)?];
        let domain = self.list(Part::H, g1)?;
        let private_wires = self.list(Part::L, g1)?;
        let all = public_wires.checked_add(private_wires);
        if in_b != [wires; 2] || all != Some(wires) || public_wires == 0 {
            return Err(contradiction("its lists of points are for different numbers of wires"));
        }
        let header = ZkeyHeader {
            curve: encoding.curve,
            wires,
            public_signals: public_wires - 1,
            domain,
            alpha1,
            beta1,
            beta2,
            gamma2,
            delta1,
            delta2,
        };
        Ok(Points { header, is_compressed: encoding.is_compressed })
    }

    /// Returns the number of points.
    fn list(&mut self, part: Part, point_bytes: usize) -> Result<u32, FormatError> {
        let [count] = self.numbers()?;
        let begin = self.offset;
        self.skip(count, point_bytes)?;
        self.table.push((part as u32, begin, self.offset - begin));
        narrow(count)
    }

    /// A `.zkey` has no place for C, which most of these files leave empty.
    fn matrices(&mut self) -> io::Result<[Shape; 2]> {
        let [a, b, c] = MATRICES;
        let shapes = [self.matrix(a)?, self.matrix(b)?];
        self.matrix(c).map(|_| shapes)
    }

    fn matrix(&mut self, number: u32) -> io::Result<Shape> {
        let [rows] = self.numbers()?;
        let begin = self.offset;
        let mut terms = 0;
        for _ in 0..rows {
            let [count] = self.numbers()?;
            self.skip(count, TERM_BYTES)?;
            terms += count;
        }
        self.table.push((number, begin, self.offset - begin));
        Ok(Shape { rows, terms })
    }

    const fn left(&self) -> u64 {
        self.end.saturating_sub(self.offset)
    }

    /// The next bytes, without going past them.
    fn head(&mut self) -> io::Result<Vec<u8>> {
        let head = read_head(&mut self.file)?.to_vec();
        self.file.seek(SeekFrom::Start(self.offset))?;
        Ok(head)
    }

    fn take(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.fill(&mut bytes).map(|()| bytes)
    }

    fn numbers<const N: usize>(&mut self) -> io::Result<[u64; N]> {
        let mut words = [[0; 8]; N];
        self.fill(words.as_flattened_mut())?;
        Ok(words.map(u64::from_le_bytes))
    }

    fn fill(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        self.offset += buffer.len() as u64;
        self.file.read_exact(buffer)
    }

    fn skip(&mut self, count: u64, bytes_of_each: usize) -> io::Result<()> {
        let length = count.saturating_mul(bytes_of_each as u64);
        if length > self.left() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.offset += length;
        self.file.seek_relative(length as i64)
    }
}

struct Shape {
    rows: u64,
    terms: u64,
}

fn compare([a, b]: [Shape; 2], public: u64, constraints: u64) -> Result<Matrices, FormatError> {
    if [a.rows, b.rows] != [constraints; 2] {
        return Err(contradiction("its matrices do not have a row for each constraint"));
    }
    let terms = a.terms + b.terms;
    Ok(Matrices { constraints: narrow(constraints)?, public_wires: narrow(public)?, terms })
}

fn narrow(count: u64) -> Result<u32, FormatError> {
    u32::try_from(count).map_err(|_| FormatError::malformed("is too large for a .zkey"))
}

fn contradiction(what: &str) -> FormatError {
    FormatError::malformed(format!("contradicts itself: {what}"))
}

fn other_reduction(points: u32, domain: u64) -> FormatError {
    let is_libsnarks = u64::from(points) + 1 == domain;
    let known = if is_libsnarks { ", but for libsnark's, the default of arkworks" } else { "" };
    FormatError::malformed(format!(
        "was not made for circom's reduction{known}: its list H has {points} points instead of \
         {domain}. Make a new key with `zkpnet groth16 setup`"
    ))
}
