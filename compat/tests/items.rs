//! Checks that every public item of a release still exists at every path that a program could use, and that
//! struct literals and exhaustive matches of its types still compile. This file only has to compile.

#![allow(
    deprecated,
    non_snake_case,
    dead_code,
    unused_imports,
    dropping_references,
    clippy::all,
    clippy::pedantic,
    reason = "items are referenced but never used"
)]

/// The traits that a program may rely on.
mod traits {
    macro_rules! traits {
        ($($name:ident: $bound:path),*) => { $(pub(crate) fn $name<T: $bound>(_: &T) {})* };
    }
    traits! {
        Clone: Clone, Copy: Copy, Debug: std::fmt::Debug, Default: Default, Display: std::fmt::Display, Eq: Eq,
        Error: std::error::Error, Hash: std::hash::Hash, Ord: Ord, PartialEq: PartialEq, PartialOrd: PartialOrd
    }
}

/// References a type and the fields, variants, members and traits that a program may use.
macro_rules! item {
    (
        $type:ty: $(fields($($field:ident),*))? $(variants($($variant:ident),*))?
        $(members($($member:ident),*))? $(traits($($trait:ident),*))?
    ) => {
        const _: () = {
            type It = $type;
            $($(const _: fn(&It) = |it| { let _ = &it.$field; };)*)?
            $($(const _: fn(&It) -> bool = |it| matches!(it, It::$variant { .. });)*)?
            $($(const _: fn() = || { let _ = It::$member; };)*)?
            $($(const _: fn(&It) = traits::$trait;)*)?
        };
    };
}

/// Matches a type without `..` or `_`, which fails to compile once the type gains a field or a variant.
macro_rules! shape {
    ($type:ty: struct $($field:tt),*) => {
        const _: () = {
            type It = $type;
            const _: fn(&It) = |it| {
                let It { $($field: _),* } = it;
            };
        };
    };
    ($type:ty: enum $($variant:ident($($field:tt),*)),*) => {
        const _: () = {
            type It = $type;
            const _: fn(&It) = |it| match it {
                $(It::$variant { $($field: _),* } => {})*
            };
        };
    };
}

include!("../0.1.0/items.rs");
include!("../0.2.0/items.rs");
include!("../0.3.0/items.rs");
include!("../0.3.0/shapes.rs");

#[test]
fn released_items_compile() {}
