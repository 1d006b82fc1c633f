//! The container of `.r1cs`, `.wtns`, `.zkey` and `.ptau` files: a magic number, a version, and
//! numbered sections in any order.

use std::io::{self, BufReader, Read, Seek, SeekFrom, Take, Write};

use crate::SharedFile;
use crate::foreign::{is_not, read_head};

/// How many sections a file may have. A `.zkey` has ten.
const SECTIONS_MAX: u32 = 64;

pub(crate) const OTHER_CURVE: &str = "is for another curve than bn254 or bls12-381";

/// Why a file cannot be used. The message names no value of a witness.
#[derive(Debug, thiserror::Error)]
#[expect(clippy::exhaustive_enums)]
pub enum FormatError {
    /// The file cannot be read. A file that ends too early is [`FormatError::CutShort`].
    #[error("cannot be read: {0}")]
    Io(io::Error),
    /// The file's content is wrong.
    #[error("{0}")]
    Malformed(String),
    /// The file is shorter than its table of sections says.
    #[error("{0}")]
    CutShort(String),
    /// The file may be intact, but has another curve or proof system.
    #[error("{0}")]
    Unsupported(&'static str),
}

impl FormatError {
    /// The file's content is wrong for this reason.
    pub fn malformed(reason: impl Into<String>) -> Self {
        Self::Malformed(reason.into())
    }

    /// Whether this is [`Self::Unsupported`].
    #[must_use]
    pub const fn is_unsupported(&self) -> bool {
        matches!(self, Self::Unsupported(_))
    }
}

impl From<io::Error> for FormatError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::CutShort("ends too early".into()),
            _ => Self::Io(error),
        }
    }
}

/// A file, whatever its type.
pub trait AnyFile: Read + Seek {}
impl<T: Read + Seek> AnyFile for T {}

/// An open file, whose sections can be read one after the other.
#[derive(Clone)]
pub struct Sections<R> {
    file: R,
    /// The number, the offset and the length of each section.
    table: Vec<(u32, u64, u64)>,
}

impl<R: Read + Seek> Sections<R> {
    /// For a file that has no table of its own. All sections are within it.
    pub(crate) const fn with_table(file: R, table: Vec<(u32, u64, u64)>) -> Self {
        Self { file, table }
    }

    pub(crate) fn as_any_file(&mut self) -> Sections<&mut dyn AnyFile> {
        Sections { file: &mut self.file, table: self.table.clone() }
    }

    pub(crate) fn shared(&mut self) -> Sections<SharedFile<'_>>
    where
        R: Send,
    {
        Sections { file: SharedFile::new(&mut self.file), table: self.table.clone() }
    }

    /// Reads the table of sections, and checks that all of them are within the file.
    ///
    /// # Errors
    /// Fails if this is another kind of file, or another version.
    pub fn open(mut file: R, magic: [u8; 4], versions: &[u32]) -> Result<Self, FormatError> {
        let end = file.seek(SeekFrom::End(0))?;
        file.rewind()?;
        let head = read_head(&mut file)?;
        // The files of circom-witnesscalc begin with `wtns.`, and a witness with `wtns`.
        if !head.starts_with(&magic) || head.starts_with(b"wtns.") {
            return Err(FormatError::malformed(is_not(&String::from_utf8_lossy(&magic), &head)));
        }
        file.seek(SeekFrom::Start(4))?;
        let version = u32::from_le_bytes(read_array(&mut file)?);
        if !versions.contains(&version) {
            return Err(FormatError::malformed(format!("has the unknown version {version}")));
        }
        let count = u32::from_le_bytes(read_array(&mut file)?);
        if count > SECTIONS_MAX {
            return Err(FormatError::malformed(format!("claims to have {count} sections")));
        }
        let mut table: Vec<(u32, u64, u64)> = Vec::new();
        let mut offset = 12;
        for _ in 0..count {
            file.seek(SeekFrom::Start(offset))?;
            let number = u32::from_le_bytes(read_array(&mut file)?);
            let length = u64::from_le_bytes(read_array(&mut file)?);
            offset += 12;
            if length > end.saturating_sub(offset) {
                let reason = format!("section {number} goes past the end of the file");
                return Err(FormatError::CutShort(reason));
            }
            if table.iter().any(|(known, ..)| *known == number) {
                return Err(FormatError::malformed(format!("has section {number} twice")));
            }
            table.push((number, offset, length));
            offset += length;
        }
        Ok(Self { file, table })
    }

    /// The length of a section, or 0 if the file does not have it.
    #[must_use]
    pub fn length(&self, number: u32) -> u64 {
        let found = self.table.iter().find(|(known, ..)| *known == number);
        found.map_or(0, |(_, _, length)| *length)
    }

    pub(crate) fn check_length(&self, number: u32, expected: u64) -> Result<(), FormatError> {
        let found = self.length(number);
        if found == expected {
            return Ok(());
        }
        let reason = format!("section {number} has {found} bytes instead of {expected}");
        Err(FormatError::malformed(reason))
    }

    /// The numbers of the sections, in the order of the file.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = u32> {
        self.table.iter().map(|(number, ..)| *number)
    }

    /// Goes to the beginning of a section.
    ///
    /// # Errors
    /// Fails if the file has no such section.
    pub fn section(&mut self, number: u32) -> Result<Section<'_, R>, FormatError> {
        self.section_from(number, 0)
    }

    /// Goes to a place in a section. `skipped` is its distance from the beginning, in bytes.
    ///
    /// # Errors
    /// Fails if the file has no such section, or if the section ends before that place.
    pub fn section_from(
        &mut self,
        number: u32,
        skipped: u64,
    ) -> Result<Section<'_, R>, FormatError> {
        let found = self.table.iter().find(|(known, ..)| *known == number);
        let (_, offset, length) =
            *found.ok_or_else(|| FormatError::malformed(format!("has no section {number}")))?;
        let left = length.checked_sub(skipped).ok_or_else(|| ends_too_early(number))?;
        self.file.seek(SeekFrom::Start(offset + skipped))?;
        Ok(Section { number, left, bytes: BufReader::new((&mut self.file).take(left)) })
    }
    /// Reads bytes after a place in a section. They can be those of the next sections.
    pub(crate) fn fill_across(
        &mut self,
        number: u32,
        skipped: u64,
        buffer: &mut [u8],
    ) -> Result<(), FormatError> {
        drop(self.section_from(number, skipped)?);
        Ok(self.file.read_exact(buffer)?)
    }
}

/// A section that is being read.
pub struct Section<'a, R> {
    number: u32,
    left: u64,
    bytes: BufReader<Take<&'a mut R>>,
}

impl<R: Read> Section<'_, R> {
    /// The section's number in its file.
    #[must_use]
    pub const fn number(&self) -> u32 {
        self.number
    }

    /// Copies the rest of the section.
    pub(crate) fn copy_to(mut self, file: &mut impl Write) -> io::Result<()> {
        let is_whole = io::copy(&mut self.bytes, file)? == self.left;
        if is_whole { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }

    /// Reads the next `length` bytes.
    pub(crate) fn take(&mut self, length: usize) -> Result<Vec<u8>, FormatError> {
        let mut bytes = vec![0; length];
        self.fill(&mut bytes).map(|()| bytes)
    }

    /// How many bytes of the section are left. This is never more than the file has.
    #[must_use]
    pub const fn left(&self) -> u64 {
        self.left
    }

    /// Reads the next bytes.
    ///
    /// # Errors
    /// Fails if the section is too short.
    pub fn bytes<const N: usize>(&mut self) -> Result<[u8; N], FormatError> {
        let mut bytes = [0; N];
        self.fill(&mut bytes)?;
        Ok(bytes)
    }

    /// Reads the next bytes into a buffer.
    ///
    /// # Errors
    /// Fails if the section is too short.
    pub fn fill(&mut self, buffer: &mut [u8]) -> Result<(), FormatError> {
        let length = buffer.len() as u64;
        self.left = self.left.checked_sub(length).ok_or_else(|| ends_too_early(self.number))?;
        Ok(self.bytes.read_exact(buffer)?)
    }

    /// Reads a number.
    ///
    /// # Errors
    /// Fails if the section is too short.
    pub fn u32(&mut self) -> Result<u32, FormatError> {
        self.bytes().map(u32::from_le_bytes)
    }

    /// Reads a number.
    ///
    /// # Errors
    /// Fails if the section is too short.
    pub fn u64(&mut self) -> Result<u64, FormatError> {
        self.bytes().map(u64::from_le_bytes)
    }

    /// Checks that the section has been read to its end.
    ///
    /// # Errors
    /// Fails if there are bytes left.
    pub fn end(&self) -> Result<(), FormatError> {
        match self.left {
            0 => Ok(()),
            left => {
                let reason = format!("section {} has {left} bytes too many", self.number);
                Err(FormatError::malformed(reason))
            }
        }
    }
}

fn ends_too_early(section: u32) -> FormatError {
    FormatError::malformed(format!("section {section} ends too early"))
}

/// Writes a file section by section.
pub struct Writer<W>(W);

impl<W: Write + Seek> Writer<W> {
    /// Writes the head of a file with `count` sections.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn new(mut file: W, magic: [u8; 4], version: u32, count: u32) -> io::Result<Self> {
        file.write_all(&magic)?;
        file.write_all(&version.to_le_bytes())?;
        file.write_all(&count.to_le_bytes())?;
        Ok(Self(file))
    }

    /// Writes a section. Its length need not be known before.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn section(
        &mut self,
        number: u32,
        write: impl FnOnce(&mut W) -> io::Result<()>,
    ) -> io::Result<()> {
        self.try_section(number, write)
    }

    /// As [`Self::section`], for content that can fail in its own ways. `write` may seek, but must
    /// stop at the end of the section.
    pub(crate) fn try_section<T, E: From<io::Error>>(
        &mut self,
        number: u32,
        write: impl FnOnce(&mut W) -> Result<T, E>,
    ) -> Result<T, E> {
        self.0.write_all(&number.to_le_bytes())?;
        self.0.write_all(&[0; 8])?;
        let begin = self.0.stream_position()?;
        let made = write(&mut self.0)?;
        let end = self.0.stream_position()?;
        self.0.seek(SeekFrom::Start(begin - 8))?;
        self.0.write_all(&(end - begin).to_le_bytes())?;
        self.0.seek(SeekFrom::Start(end))?;
        Ok(made)
    }

    pub(crate) const fn file(&mut self) -> &mut W {
        &mut self.0
    }

    /// Returns the file, which may still have to be flushed.
    pub fn finish(self) -> W {
        self.0
    }
}

fn read_array<const N: usize>(file: &mut impl Read) -> Result<[u8; N], FormatError> {
    let mut bytes = [0; N];
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Cursor;

    fn file() -> Vec<u8> {
        let mut writer = Writer::new(Cursor::new(Vec::new()), *b"test", 1, 2).unwrap();
        writer.section(7, |file| file.write_all(&[1, 0, 0, 0, 9])).unwrap();
        writer.section(3, |_| Ok(())).unwrap();
        writer.finish().into_inner()
    }

    #[test]
    fn what_is_written_is_read() {
        let mut sections = Sections::open(Cursor::new(file()), *b"test", &[1]).unwrap();
        sections.section(3).unwrap().end().unwrap();
        let mut section = sections.section(7).unwrap();
        assert_eq!(section.u32().unwrap(), 1);
        assert!(section.end().is_err());
        assert_eq!(section.bytes().unwrap(), [9]);
        assert!(section.end().is_ok() && section.u32().is_err());
        assert_eq!(sections.section_from(7, 4).unwrap().bytes().unwrap(), [9]);
        assert!(sections.section_from(7, 6).is_err());
        assert!(sections.section(1).is_err());
    }

    #[test]
    fn a_cut_file_is_refused_at_every_length() {
        let file = file();
        for length in 0..file.len() {
            let cut = Cursor::new(&file[..length]);
            let error = Sections::open(cut, *b"test", &[1]).err().unwrap();
            assert_eq!(matches!(error, FormatError::CutShort(_)), length >= 4, "{length}: {error}");
        }
    }
}
