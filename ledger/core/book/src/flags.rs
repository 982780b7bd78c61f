//! Common operations for flag types: sets of named bits in a `u16`.

/// Implements set operations for a flag type. `$known` is the number of bits, starting at bit 0, that a
/// client may set.
macro_rules! impl_flags {
    ($name:ident, $known:literal) => {
        impl $name {
            /// The bits that a client may set.
            pub const KNOWN: Self = Self((1 << $known) - 1);

            /// Returns the flags in their wire representation.
            pub const fn bits(self) -> u16 {
                self.0
            }
            /// Creates flags from their wire representation, keeping unknown bits.
            pub const fn from_bits(bits: u16) -> Self {
                Self(bits)
            }
            /// Returns whether every flag in `other` is set.
            pub const fn contains(self, other: Self) -> bool {
                self.0 & other.0 == other.0
            }
            /// Returns whether any flag in `other` is set.
            pub const fn intersects(self, other: Self) -> bool {
                self.0 & other.0 != 0
            }
            /// Returns the union with `other`.
            #[must_use]
            pub const fn with(self, other: Self) -> Self {
                Self(self.0 | other.0)
            }
            /// Returns the intersection with `other`.
            #[must_use]
            pub const fn only(self, other: Self) -> Self {
                Self(self.0 & other.0)
            }
            /// Returns these flags with those in `other` cleared.
            #[must_use]
            pub const fn without(self, other: Self) -> Self {
                Self(self.0 & !other.0)
            }
            /// Returns whether any bit is set that clients may not set.
            pub const fn has_unknown(self) -> bool {
                self.0 & !Self::KNOWN.0 != 0
            }
        }

        impl core::ops::BitOr for $name {
            type Output = Self;

            fn bitor(self, other: Self) -> Self {
                self.with(other)
            }
        }

        impl core::ops::BitOrAssign for $name {
            fn bitor_assign(&mut self, other: Self) {
                *self = self.with(other);
            }
        }
    };
}
