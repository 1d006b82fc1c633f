//! Compiles a module a second time, against the model of the processor in `src/simd/bounds/`.
//!
//! `include!` cannot do this. It would keep `#[target_feature]`, with which the compiler uses
//! AVX-512 for any code.

#![allow(clippy::expect_used)]

use proc_macro::TokenStream;
use std::path::Path;

/// The items of a file and of its submodules. The path is relative to the caller's manifest. The
/// caller supplies the submodules `memory` and `arch`.
#[proc_macro]
pub fn recompile(path: TokenStream) -> TokenStream {
    let root = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it");
    let file = Path::new(&root).join(path.to_string().trim_matches('"'));
    items(&file).parse().expect("the file is Rust")
}

fn items(file: &Path) -> String {
    const DROPPED: [&str; 5] = ["//!", "#![", "#[target_feature", "#[cfg_attr", "#[inline"];
    let text = std::fs::read_to_string(file).expect("the file exists");
    // This tells cargo that the caller depends on the file.
    let mut code = format!("const _: &str = include_str!({file:?});\n");
    for line in
        text.lines().filter(|line| !DROPPED.iter().any(|prefix| line.trim().starts_with(prefix)))
    {
        code += &match line.strip_suffix(';').and_then(|line| line.split_once("mod ")) {
            Some((_, "memory" | "arch")) => continue,
            Some((visibility, name)) => {
                let items = items(&file.with_file_name(name).with_extension("rs"));
                format!("{visibility}mod {name} {{ {items} }}")
            }
            None => line
                .replace("std::arch::x86_64", "crate::simd::bounds::intrinsics")
                .replace("std::arch::asm", "crate::simd::bounds::assembly::asm"),
        };
        code.push('\n');
    }
    code
}
