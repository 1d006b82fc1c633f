//! Sets the shared library's name, and keeps it loaded: its threads and signal handlers stay.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-link-arg-cdylib=-Wl,-soname,librapidsnark.so,-z,nodelete");
}
