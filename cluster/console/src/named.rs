//! Choices that an address names, such as the forms of a page.

use crate::error::Error;

/// An enum whose variants each have a name in addresses and a title on pages.
pub(crate) trait Named: Copy + PartialEq {
    /// Returns every variant with its name and its title, in the order of display.
    fn entries() -> Vec<(Self, &'static str, &'static str)>;

    fn all() -> impl Iterator<Item = Self> {
        Self::entries().into_iter().map(|(variant, ..)| variant)
    }

    fn from_name(name: &str) -> Result<Self, Error> {
        Self::all().find(|variant| variant.name() == name).ok_or_else(Error::page_not_found)
    }

    fn name(self) -> &'static str {
        Self::entries().into_iter().find(|entry| entry.0 == self).expect("every variant has an entry").1
    }

    fn title(self) -> &'static str {
        Self::entries().into_iter().find(|entry| entry.0 == self).expect("every variant has an entry").2
    }
}
