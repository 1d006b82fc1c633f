//! Keeps the addon loaded when a worker of Node.js ends: its threads and signal handlers stay.
//! On macOS and Windows, the first call does that.
//!
//! No linker needs to allow undefined symbols, because napi looks up Node's functions at run time.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if !matches!(std::env::var("CARGO_CFG_TARGET_OS").as_deref(), Ok("macos" | "windows")) {
        println!("cargo::rustc-link-arg-cdylib=-Wl,-z,nodelete");
    }
}
