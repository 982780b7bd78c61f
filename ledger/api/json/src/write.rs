//! Writes JSON text by hand.

/// Appends formatted text. Writing to a string cannot fail.
macro_rules! append {
    ($out:expr, $($format:tt)*) => { write!($out, $($format)*).expect("writing to a string cannot fail") };
}

pub(crate) use append;
