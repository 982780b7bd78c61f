//! Exports the simulation's `getrandom`, so that libraries that look up the symbol dynamically use it instead
//! of the operating system's.

fn main() {
    println!("cargo:rustc-link-arg-bins=-Wl,--export-dynamic-symbol=getrandom");
}
