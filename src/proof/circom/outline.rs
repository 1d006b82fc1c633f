//! Reduces a large witness generator to the part that describes its circuit.
//!
//! To add a circuit, a coordinator needs the generator's field, its number of wires and the
//! positions of its inputs. A few small functions tell these, and no signal is computed for it. The
//! outline has those functions and the beginning of each data segment. All other functions trap.
//! So compiling the outline takes the same time and memory for a generator of any size.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, Read, Seek};

use wasmparser::{
    BinaryReader, ExportSectionReader, ExternalKind, FunctionBody, ImportSectionReader, Operator,
    TypeRef,
};

/// The ids of sections.
const CUSTOM: u8 = 0;
const IMPORTS: u8 = 2;
const EXPORTS: u8 = 7;
const START: u8 = 8;
const ELEMENTS: u8 = 9;
const CODE: u8 = 10;
const DATA: u8 = 11;
const DATA_COUNT: u8 = 12;

/// The most functions or data segments. circom makes two functions for each instance of a template.
const ENTRIES_MAX: u64 = 100_000;
/// The largest section that is copied as it is.
const SECTION_BYTES_MAX: u64 = 1 << 20;
/// How much code is kept of one function, and of all.
const FUNCTION_BYTES_MAX: u64 = 64 << 10;
const CODE_BYTES_MAX: u64 = 512 << 10;
/// How much data is kept of one segment at least and at most, and of all.
const SEGMENT_BYTES_MIN: u64 = 256;
const SEGMENT_BYTES_MAX: u64 = 2 << 20;
const DATA_BYTES_MAX: u64 = 16 << 20;
/// A function without variables that traps.
const TRAP: &[u8] = &[0x00, 0x00, 0x0b];

/// Reads a module of `length` bytes, and returns its outline. The errors `InvalidData` and
/// `UnexpectedEof` are the module's fault.
pub(super) fn outline(file: impl Read + Seek, length: u64) -> io::Result<Vec<u8>> {
    let mut module = Module { file: BufReader::new(file), place: 0 };
    let mut outline = module.bytes(8)?;
    if !outline.starts_with(b"\0asm") {
        // The compiler says what the file is.
        return Ok(outline);
    }
    let (mut seen, mut imports, mut entries) = (BTreeSet::new(), 0, BTreeSet::new());
    while module.place < length {
        let (id, size) = (module.byte()?, module.number()?);
        let end = module.place + size;
        if end > length || id > DATA_COUNT || (id != CUSTOM && !seen.insert(id)) {
            return Err(malformed("its sections are damaged"));
        }
        let content = match id {
            // The elements are for calls between templates.
            CUSTOM | ELEMENTS => None,
            CODE => Some(module.code(imports, std::mem::take(&mut entries))?),
            DATA => Some(module.data()?),
            _ if size > SECTION_BYTES_MAX => return Err(malformed("a section is too large")),
            _ => Some(module.bytes(size)?),
        };
        if module.place > end {
            return Err(malformed("its sections are damaged"));
        }
        module.go_to(end)?;
        let Some(content) = content else { continue };
        note_functions(id, &content, &mut imports, &mut entries).map_err(malformed)?;
        outline.push(id);
        put_bytes(&mut outline, &content);
    }
    Ok(outline)
}

/// Counts the imported functions of a section, and collects those that the host can call.
fn note_functions(
    id: u8,
    content: &[u8],
    imports: &mut u32,
    entries: &mut BTreeSet<u32>,
) -> wasmparser::Result<()> {
    let mut reader = BinaryReader::new(content, 0);
    match id {
        IMPORTS => {
            for import in ImportSectionReader::new(reader)?.into_imports() {
                *imports += u32::from(matches!(import?.ty, TypeRef::Func(_)));
            }
        }
        EXPORTS => {
            for export in ExportSectionReader::new(reader)? {
                let export = export?;
                entries.extend((export.kind == ExternalKind::Func).then_some(export.index));
            }
        }
        START => entries.extend([reader.read_var_u32()?]),
        _ => {}
    }
    Ok(())
}

fn called_by(body: &[u8]) -> wasmparser::Result<Vec<u32>> {
    let mut called = Vec::new();
    for operator in FunctionBody::new(BinaryReader::new(body, 0)).get_operators_reader()? {
        if let Operator::Call { function_index } = operator? {
            called.push(function_index);
        }
    }
    Ok(called)
}

struct Module<R> {
    file: BufReader<R>,
    place: u64,
}

impl<R: Read + Seek> Module<R> {
    /// The code section, with the functions that `wanted` ones call as far as they fit.
    fn code(&mut self, imports: u32, mut wanted: BTreeSet<u32>) -> io::Result<Vec<u8>> {
        let mut bodies = Vec::new();
        for _ in 0..self.count("functions")? {
            let size = self.number()?;
            bodies.push((self.place, size));
            self.go_to(self.place + size)?;
        }
        let (end, mut kept, mut left) = (self.place, BTreeMap::new(), CODE_BYTES_MAX);
        // circom puts its field functions and its interface before the templates, and each
        // template's constructor before its code. So the lowest numbers get the room first.
        while let Some(function) = wanted.pop_first() {
            let Some(number) = function.checked_sub(imports).map(|it| it as usize) else {
                continue;
            };
            let Some(&(place, size)) = bodies.get(number) else { continue };
            if size <= left.min(FUNCTION_BYTES_MAX) && !kept.contains_key(&number) {
                self.go_to(place)?;
                let body = self.bytes(size)?;
                wanted.extend(called_by(&body).map_err(malformed)?);
                kept.insert(number, body);
                left -= size;
            }
        }
        self.go_to(end)?;
        let mut section = Vec::new();
        put_number(&mut section, bodies.len() as u64);
        for number in 0..bodies.len() {
            put_bytes(&mut section, kept.get(&number).map_or(TRAP, Vec::as_slice));
        }
        Ok(section)
    }

    /// The data section, with the beginning of each segment.
    fn data(&mut self) -> io::Result<Vec<u8>> {
        let (count, mut section, mut left) =
            (self.count("data segments")?, Vec::new(), DATA_BYTES_MAX);
        put_number(&mut section, count);
        for _ in 0..count {
            let begin = self.place;
            // A segment is passive, or its address is `i32.const` with a number and `end`.
            let kind = self.number()?;
            let has_address = kind == 0
                && matches!((self.byte()?, self.number()?, self.byte()?), (0x41, _, 0x0b));
            if kind != 1 && !has_address {
                return Err(malformed("a data segment has an unknown form"));
            }
            let head = self.place - begin;
            self.go_to(begin)?;
            section.extend(self.bytes(head)?);
            let size = self.number()?;
            let kept = size.min(left.clamp(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX));
            put_bytes(&mut section, &self.bytes(kept)?);
            self.go_to(self.place + size - kept)?;
            left = left.saturating_sub(kept);
        }
        Ok(section)
    }

    fn count(&mut self, what: &str) -> io::Result<u64> {
        match self.number()? {
            count @ 0..=ENTRIES_MAX => Ok(count),
            count => {
                Err(malformed(format!("it has {count} {what}, and {ENTRIES_MAX} are allowed")))
            }
        }
    }

    /// A number of 32 bits in LEB128.
    fn number(&mut self) -> io::Result<u64> {
        let mut number = 0;
        for shift in [0, 7, 14, 21, 28] {
            let byte = self.byte()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(malformed("a number is too long"))
    }

    fn byte(&mut self) -> io::Result<u8> {
        let mut byte = [0];
        self.file.read_exact(&mut byte)?;
        self.place += 1;
        Ok(byte[0])
    }

    fn bytes(&mut self, count: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; count as usize];
        self.file.read_exact(&mut bytes)?;
        self.place += count;
        Ok(bytes)
    }

    fn go_to(&mut self, place: u64) -> io::Result<()> {
        self.file.seek_relative(place.cast_signed() - self.place.cast_signed())?;
        self.place = place;
        Ok(())
    }
}

fn put_number(to: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        to.push(number as u8 | 0x80);
        number >>= 7;
    }
    to.push(number as u8);
}

fn put_bytes(to: &mut Vec<u8>, bytes: &[u8]) {
    put_number(to, bytes.len() as u64);
    to.extend(bytes);
}

fn malformed(reason: impl ToString) -> io::Error {
    // Later lines of the parser's errors are dumps of bytes.
    let reason = reason.to_string().lines().next().unwrap_or_default().to_owned();
    io::Error::new(io::ErrorKind::InvalidData, reason)
}
