//! Keeps the addon loaded when a worker of Node.js ends: its threads and signal handlers stay.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-link-arg-cdylib=-Wl,-z,nodelete");
}
