//! What is checked before a module is compiled.

use std::collections::BTreeSet;

use wasmparser::{Operator, Parser, Payload, VisitOperator};
use zkpnet_circom::foreign_kind;

use crate::GeneratorError;
use crate::abi::Import;

const FROM_CIRCOM_0_5: &str = "it comes from circom 0.5, whose generators cannot be run; leave out \
    the .wasm and the .sym: a finished witness (.wtns) works with the circuit's key";

/// The compiler's time and memory grow with the number of variables times the number of branches in
/// a function. For the modules that circom makes, this is a small multiple of their size.
const WORK_PER_BYTE: u64 = 4;
const WORK_ALWAYS: u64 = 1 << 18;

/// Checks the imports of a module, and that it can be compiled in a time proportional to its size.
pub(crate) fn check(wasm: &[u8]) -> Result<(), GeneratorError> {
    let malformed = |error: wasmparser::BinaryReaderError| {
        // Later lines are dumps of bytes.
        let reason = error.message().lines().next().unwrap_or_default();
        let offset = error.offset();
        GeneratorError::NotCircom(format!("{reason} at byte {offset}"))
    };
    if !wasm.starts_with(b"\0asm") {
        let kind = foreign_kind(wasm).map(|kind| format!(", but {kind}")).unwrap_or_default();
        return Err(GeneratorError::NotCircom(format!("it is not a .wasm file{kind}")));
    }
    let mut work = 0u64;
    for payload in Parser::new(0).parse_all(wasm) {
        match payload.map_err(malformed)? {
            Payload::ImportSection(imports) => {
                let mut all = imports.clone().into_imports().map_while(Result::ok);
                if all.any(|import| (import.module, import.name) == ("runtime", "logSetSignal")) {
                    return Err(GeneratorError::Unsupported(FROM_CIRCOM_0_5));
                }
                for import in imports.into_imports() {
                    let import = import.map_err(malformed)?;
                    let is_known = Import::ALL.map(Import::name).contains(&import.name);
                    if import.module != "runtime" || !is_known {
                        let name = format!("{}.{}", import.module, import.name);
                        let printable = name.chars().filter(|letter| !letter.is_control());
                        return Err(GeneratorError::ForeignImport(printable.take(100).collect()));
                    }
                }
            }
            // This bounds Cranelift's work. A browser has its own limits.
            Payload::CodeSectionEntry(body) if !crate::IS_HOSTED => {
                let mut variables = 1;
                let mut branches = 1;
                for locals in body.get_locals_reader().map_err(malformed)? {
                    variables += u64::from(locals.map_err(malformed)?.0);
                }
                let mut operators = body.get_operators_reader().map_err(malformed)?;
                while !operators.eof() {
                    branches += operators.visit_operator(&mut Branches).map_err(malformed)?;
                }
                work = work.saturating_add(variables.saturating_mul(branches));
            }
            _ => {}
        }
    }
    if work > WORK_ALWAYS + WORK_PER_BYTE * wasm.len() as u64 {
        let reason = "its functions have far more variables and branches than circom makes";
        return Err(GeneratorError::NotCircom(reason.into()));
    }
    Ok(())
}

/// Applies [`branches`] while an instruction is decoded, which is several times as fast as after.
struct Branches;

macro_rules! count_branches {
    ($(@$_proposal:ident $name:ident $({ $($field:ident: $kind:ty),* })? => $visit:ident $_arity:tt)*) => {$(
        fn $visit(&mut self $($(, $field: $kind)*)?) -> u64 {
            branches(&Operator::$name $({ $($field),* })?)
        }
    )*};
}

impl<'a> VisitOperator<'a> for Branches {
    type Output = u64;

    wasmparser::for_each_visit_operator!(count_branches);
}

#[inline]
pub(crate) fn branches(operator: &Operator<'_>) -> u64 {
    match operator {
        Operator::Block { .. }
        | Operator::Loop { .. }
        | Operator::If { .. }
        | Operator::Else
        | Operator::BrIf { .. } => 1,
        Operator::BrTable { targets } => u64::from(targets.len()) + 1,
        _ => 0,
    }
}

/// The names of templates and functions in circom's error messages.
pub(crate) fn templates(wasm: &[u8]) -> Vec<String> {
    let begin = b"Error in ";
    let mut names = BTreeSet::new();
    for index in memchr::memmem::find_iter(wasm, begin) {
        let rest = &wasm[index + begin.len()..];
        let kinds = [b"template ", b"function "];
        let Some(rest) = kinds.iter().find_map(|kind| rest.strip_prefix(*kind)) else { continue };
        let is_part = |letter: &u8| letter.is_ascii_alphanumeric() || matches!(letter, b'_' | b'$');
        let length = rest.iter().take(256).take_while(|letter| is_part(letter)).count();
        names.insert(String::from_utf8_lossy(&rest[..length]).into_owned());
    }
    names.into_iter().collect()
}
