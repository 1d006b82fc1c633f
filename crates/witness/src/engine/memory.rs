//! Makes a module import its memory. In JavaScript, only such a memory can be limited or reused.

use wasm_encoder::{Encode as _, ExportKind, Module, RawSection, SectionId};
use wasmparser::{BinaryReader, MemoryType};

use crate::rewrite::parts::extended;

/// The limits of the memory that a module imports as `runtime.memory`.
#[non_exhaustive]
pub struct ImportedMemory {
    pub initial_pages: u32,
    pub maximum_pages: u32,
}

impl ImportedMemory {
    /// The same valid module with this import. `None` unless it defines one ordinary memory.
    pub fn split_from(wasm: &[u8]) -> Option<(Vec<u8>, Self)> {
        const TYPES: u8 = SectionId::Type as u8;
        const IMPORTS: u8 = SectionId::Import as u8;
        const MEMORIES: u8 = SectionId::Memory as u8;
        let sections = sections(wasm)?;
        // A missing section is like one with no entries.
        let content = |id| {
            sections.iter().find(|section| section.0 == id).map_or(&[0][..], |section| section.1)
        };
        let mut reader = BinaryReader::new(content(MEMORIES), 0);
        reader.read_var_u32().ok().filter(|count| *count == 1)?;
        let mut import = Vec::new();
        ["runtime", "memory"].iter().for_each(|name| name.encode(&mut import));
        import.push(ExportKind::Memory as u8);
        import.extend(&content(MEMORIES)[reader.current_position()..]);
        let memory =
            reader.read::<MemoryType>().ok().filter(|memory| !memory.memory64 && !memory.shared)?;

        let imports = extended(content(IMPORTS), 1, &import)?;
        let others =
            sections.iter().copied().filter(|section| section.0 > IMPORTS && section.0 != MEMORIES);
        let mut module = Module::new();
        for (id, data) in [(TYPES, content(TYPES)), (IMPORTS, &imports)].into_iter().chain(others) {
            module.section(&RawSection { id, data });
        }
        let maximum_pages = memory.maximum.map_or(u32::MAX, |pages| pages as u32);
        Some((module.finish(), Self { initial_pages: memory.initial as u32, maximum_pages }))
    }
}

/// The id and the content of each section, apart from custom ones.
fn sections(wasm: &[u8]) -> Option<Vec<(u8, &[u8])>> {
    let mut reader = BinaryReader::new(wasm.get(Module::HEADER.len()..)?, 0);
    let mut sections = Vec::new();
    while !reader.eof() {
        let id = reader.read_u8().ok()?;
        let len = reader.read_var_u32().ok()?;
        let content = reader.read_bytes(len as usize).ok()?;
        sections.extend((id != SectionId::Custom as u8).then_some((id, content)));
    }
    Some(sections)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(fields: &str) -> Option<(Vec<u8>, u32, u32)> {
        let (wasm, memory) = ImportedMemory::split_from(&wat::parse_str(fields).unwrap())?;
        Some((wasm, memory.initial_pages, memory.maximum_pages))
    }

    #[test]
    fn only_the_memory_becomes_an_import() {
        let rest = r#"(func) (export "memory" (memory 0)) (data (i32.const 8) "data")"#;
        for imports in ["", r#"(import "runtime" "printErrorMessage" (func))"#] {
            for (limits, maximum) in [("300", u32::MAX), ("300 400", 400)] {
                let memory = format!("(memory {limits})");
                let expected = format!(r#"{imports} (import "runtime" "memory" {memory}) {rest}"#);
                let expected = (wat::parse_str(expected).unwrap(), 300, maximum);
                assert_eq!(split(&format!("{imports} {memory} {rest}")), Some(expected));
            }
        }
        for other in ["(func)", "(memory 1) (memory 1)", "(memory i64 1)", "(memory 1 1 shared)"] {
            assert_eq!(split(other), None, "{other}");
        }
    }
}
