//! Backward links for the lists of parts: each part's predecessor, and each claim's last part. They allow
//! adding or removing a part without traversing its list, and are derived from the tables.
//!
//! As in the tables, a link is an index plus one, and zero means none.

use crate::cow::{CowMap, CowVec};

/// The backward links of all lists of parts. See the module documentation.
#[derive(Clone, Default)]
pub(super) struct ClaimPartBackLinks {
    /// The predecessor of each part, by part index.
    previous_by_part: CowVec<u32>,
    /// A map from claim index to the link to the claim's last part, for each claim that has a part.
    last_part_by_claim: CowMap<u32, u32>,
}

fn link_at(links: &CowVec<u32>, index: u32) -> u32 {
    usize::try_from(index).ok().and_then(|index| links.get(index)).copied().unwrap_or(0)
}

fn set_link(links: &mut CowVec<u32>, index: u32, link: u32) {
    let index = usize::try_from(index).unwrap_or(usize::MAX);
    if index >= links.len() {
        links.resize(index.saturating_add(1), 0);
    }
    links[index] = link;
}

impl ClaimPartBackLinks {
    /// Returns the link to a claim's last part.
    pub(super) fn last_part_link(&self, claim: u32) -> u32 {
        self.last_part_by_claim.get(&claim).copied().unwrap_or(0)
    }

    /// Appends a part to a claim's list.
    pub(super) fn push(&mut self, claim: u32, part_index: u32) {
        let previous = self.last_part_by_claim.insert(claim, part_index.saturating_add(1));
        set_link(&mut self.previous_by_part, part_index, previous.unwrap_or(0));
    }

    /// Removes a part, whose successor is `next`, from its claim's list. Returns the link to its predecessor.
    pub(super) fn remove(&mut self, claim: u32, part_index: u32, next: u32) -> u32 {
        let previous = link_at(&self.previous_by_part, part_index);
        if let Some(next) = next.checked_sub(1) {
            set_link(&mut self.previous_by_part, next, previous);
        } else if previous == 0 {
            self.last_part_by_claim.remove(&claim);
        } else {
            self.last_part_by_claim.insert(claim, previous);
        }
        previous
    }
}
