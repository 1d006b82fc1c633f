//! Reduces a large witness generator to the part that describes its circuit.
//!
//! To add a circuit, a coordinator needs the generator's field, its number of wires and the
//! positions of its inputs. A few small functions tell these, and no signal is computed for it. The
//! outline has those functions and the beginning of each data segment. Calls of other functions
//! trap. So compiling the outline takes the same time and memory for a generator of any size.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, Read, Seek};
use std::ops::Range;

use wasmparser::{
    BinaryReader, ExportSectionReader, ExternalKind, FunctionBody, ImportSectionReader, Operator,
    TypeRef,
};

/// The ids of sections.
const CUSTOM: u8 = 0;
const IMPORTS: u8 = 2;
const FUNCTIONS: u8 = 3;
const EXPORTS: u8 = 7;
const START: u8 = 8;
const ELEMENTS: u8 = 9;
const CODE: u8 = 10;
const DATA: u8 = 11;
const DATA_COUNT: u8 = 12;

/// The most functions and data segments that a worker compiles.
const FUNCTIONS_MAX: u64 = 1_000_000;
const SEGMENTS_MAX: u64 = 100_000;
/// The most functions that are kept. Each takes the compiler some kilobytes.
const KEPT_MAX: usize = 2_048;
/// The largest section that is copied as it is.
const SECTION_BYTES_MAX: u64 = 2 << 20;
/// How much code is kept of one function, and of all.
const FUNCTION_BYTES_MAX: u64 = 64 << 10;
const CODE_BYTES_MAX: u64 = 512 << 10;
/// How much data is kept of one segment at least and at most, and of all.
const SEGMENT_BYTES_MIN: u64 = 256;
const SEGMENT_BYTES_MAX: u64 = 2 << 20;
const DATA_BYTES_MAX: u64 = 16 << 20;
/// Instructions, and a function without variables that traps.
const UNREACHABLE: u8 = 0x00;
const CALL: u8 = 0x10;
const END: u8 = 0x0b;
const TRAP: [u8; 3] = [0, UNREACHABLE, END];

/// Reads a module of `length` bytes, and returns its outline. The errors `InvalidData` and
/// `UnexpectedEof` are the module's fault.
pub(super) fn outline(file: impl Read + Seek, length: u64) -> io::Result<Vec<u8>> {
    let mut module = Module { file: BufReader::new(file), index: 0 };
    let mut outline = module.bytes(8)?;
    if !outline.starts_with(b"\0asm") {
        // The compiler says what the file is.
        return Ok(outline);
    }
    let mut seen = BTreeSet::new();
    let mut functions = Functions::default();
    let mut sections = Vec::new();
    while module.index < length {
        let id = module.byte()?;
        let size = module.number()?;
        let end = module.index + size;
        if end > length || id > DATA_COUNT || (id != CUSTOM && !seen.insert(id)) {
            return Err(malformed("its sections are damaged"));
        }
        let content = match id {
            // The elements are for calls between templates.
            CUSTOM | ELEMENTS => None,
            CODE => Some(module.keep_functions(&mut functions).map(|()| Vec::new())?),
            DATA => Some(module.data()?),
            _ if size > SECTION_BYTES_MAX => return Err(malformed("a section is too large")),
            _ => Some(module.bytes(size)?),
        };
        if module.index > end {
            return Err(malformed("its sections are damaged"));
        }
        module.go_to(end)?;
        let Some(content) = content else { continue };
        functions.note(id, &content).map_err(malformed)?;
        sections.push((id, content));
    }
    for (id, content) in sections {
        let content = match id {
            FUNCTIONS => functions.types(&content).map_err(malformed)?,
            CODE => functions.code().map_err(malformed)?,
            _ => content,
        };
        outline.push(id);
        put_bytes(&mut outline, &content);
    }
    Ok(outline)
}

/// The functions of a module, by their indices. The imported ones come first.
#[derive(Default)]
struct Functions {
    imports: u32,
    /// Those that the host can call.
    entries: BTreeSet<u32>,
    /// The bodies in the outline. All indices up to the last entry are here, so that no entry gets
    /// another index.
    kept: BTreeMap<u32, Vec<u8>>,
}

impl Functions {
    fn note(&mut self, id: u8, section: &[u8]) -> wasmparser::Result<()> {
        let mut reader = BinaryReader::new(section, 0);
        match id {
            IMPORTS => {
                for import in ImportSectionReader::new(reader)?.into_imports() {
                    self.imports += u32::from(matches!(import?.ty, TypeRef::Func(_)));
                }
            }
            EXPORTS => {
                for export in ExportSectionReader::new(reader)? {
                    let export = export?;
                    let is_function = export.kind == ExternalKind::Func;
                    self.entries.extend(is_function.then_some(export.index));
                }
            }
            START => self.entries.extend([reader.read_var_u32()?]),
            _ => {}
        }
        Ok(())
    }

    /// The function section of the outline, from that of the module.
    fn types(&self, original: &[u8]) -> wasmparser::Result<Vec<u8>> {
        let mut reader = BinaryReader::new(original, 0);
        let mut section = Vec::new();
        put_number(&mut section, self.kept.len() as u64);
        for index in (self.imports..).take(reader.read_var_u32()? as usize) {
            let signature = reader.read_var_u32()?;
            if self.kept.contains_key(&index) {
                put_number(&mut section, signature.into());
            }
        }
        Ok(section)
    }

    /// The code section of the outline, in which calls have the new indices.
    fn code(&self) -> wasmparser::Result<Vec<u8>> {
        let indices: Vec<u32> = (0..self.imports).chain(self.kept.keys().copied()).collect();
        let mut section = Vec::new();
        put_number(&mut section, self.kept.len() as u64);
        for body in self.kept.values() {
            let mut new = Vec::<u8>::new();
            let mut copied = 0;
            for (callee, position) in calls_in(body)? {
                new.extend(&body[copied..position.start]);
                copied = position.end;
                match indices.binary_search(&callee) {
                    Ok(index) => {
                        new.push(CALL);
                        put_number(&mut new, index as u64);
                    }
                    Err(_) => new.push(UNREACHABLE),
                }
            }
            new.extend(&body[copied..]);
            put_bytes(&mut section, &new);
        }
        Ok(section)
    }
}

/// The functions that a body calls, each with the place of the instruction.
fn calls_in(body: &[u8]) -> wasmparser::Result<Vec<(u32, Range<usize>)>> {
    let mut operators = FunctionBody::new(BinaryReader::new(body, 0)).get_operators_reader()?;
    let mut calls = Vec::new();
    while !operators.eof() {
        let start = operators.original_position() as usize;
        if let Operator::Call { function_index } = operators.read()? {
            calls.push((function_index, start..operators.original_position() as usize));
        }
    }
    Ok(calls)
}

struct Module<R> {
    file: BufReader<R>,
    index: u64,
}

impl<R: Read + Seek> Module<R> {
    /// Reads the code section. Keeps the entries and the functions that they call, as far as they
    /// fit.
    fn keep_functions(&mut self, functions: &mut Functions) -> io::Result<()> {
        let Functions { imports, entries, kept } = functions;
        let fixed = *imports..entries.last().map_or(0, |last| last.saturating_add(1));
        if fixed.len() > KEPT_MAX {
            return Err(malformed("its interface does not come before its templates"));
        }
        let mut bodies = Vec::new();
        for _ in 0..self.count("functions", FUNCTIONS_MAX)? {
            let size = self.number()?;
            bodies.push((self.index, size));
            self.go_to(self.index + size)?;
        }
        let end = self.index;
        let mut wanted = entries.clone();
        let mut left = CODE_BYTES_MAX;
        // circom puts its field functions and its interface before the templates, and each
        // template's constructor before its code. So the lowest indices get the room first.
        while let Some(index) = wanted.pop_first().filter(|_| kept.len() < KEPT_MAX) {
            let own = index.checked_sub(*imports).and_then(|own| bodies.get(own as usize));
            let Some(&(position, size)) = own else { continue };
            if size <= left.min(FUNCTION_BYTES_MAX) && !kept.contains_key(&index) {
                self.go_to(position)?;
                let body = self.bytes(size)?;
                let calls = calls_in(&body).map_err(malformed)?;
                wanted.extend(calls.into_iter().map(|(callee, _)| callee));
                kept.insert(index, body);
                left -= size;
            }
        }
        for index in fixed {
            kept.entry(index).or_insert_with(|| TRAP.to_vec());
        }
        self.go_to(end)
    }

    /// The data section, with the beginning of each segment.
    fn data(&mut self) -> io::Result<Vec<u8>> {
        let count = self.count("data segments", SEGMENTS_MAX)?;
        let mut section = Vec::new();
        let mut left = DATA_BYTES_MAX;
        put_number(&mut section, count);
        for _ in 0..count {
            let begin = self.index;
            // A segment is passive, or its address is `i32.const` with a number and `end`.
            let kind = self.number()?;
            let has_address =
                kind == 0 && matches!((self.byte()?, self.number()?, self.byte()?), (0x41, _, END));
            if kind != 1 && !has_address {
                return Err(malformed("a data segment has an unknown form"));
            }
            let head = self.index - begin;
            self.go_to(begin)?;
            section.extend(self.bytes(head)?);
            let size = self.number()?;
            let kept = size.min(left.clamp(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX));
            put_bytes(&mut section, &self.bytes(kept)?);
            self.go_to(self.index + size - kept)?;
            left = left.saturating_sub(kept);
        }
        Ok(section)
    }

    fn count(&mut self, what: &str, most: u64) -> io::Result<u64> {
        match self.number()? {
            count if count <= most => Ok(count),
            count => Err(malformed(format!("it has {count} {what}, and {most} are allowed"))),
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
        self.index += 1;
        Ok(byte[0])
    }

    fn bytes(&mut self, count: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; count as usize];
        self.file.read_exact(&mut bytes)?;
        self.index += count;
        Ok(bytes)
    }

    fn go_to(&mut self, index: u64) -> io::Result<()> {
        self.file.seek_relative(index.cast_signed() - self.index.cast_signed())?;
        self.index = index;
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
