//! Backward links for the lists of parts: each part's predecessor, and each claim's last part. They allow
//! adding or removing a part without traversing its list, and are derived from the tables.
//!
//! As in the tables, a link is an index plus one, and zero means none.

/// The backward links of all lists of parts. See the module documentation.
#[derive(Default)]
pub(super) struct BackLinks {
    /// The predecessor of each part, by part index.
    previous: Vec<u32>,
    /// The last part of each claim, by claim index.
    last: Vec<u32>,
}

fn get(links: &[u32], index: u32) -> u32 {
    usize::try_from(index).ok().and_then(|index| links.get(index)).copied().unwrap_or(0)
}

fn set(links: &mut Vec<u32>, index: u32, link: u32) {
    let index = usize::try_from(index).unwrap_or(usize::MAX);
    if index >= links.len() {
        links.resize(index.saturating_add(1), 0);
    }
    links[index] = link;
}

impl BackLinks {
    /// Returns the link to a claim's last part.
    pub(super) fn last(&self, claim: u32) -> u32 {
        get(&self.last, claim)
    }

    /// Appends a part to a claim's list.
    pub(super) fn push(&mut self, claim: u32, part_index: u32) {
        set(&mut self.previous, part_index, get(&self.last, claim));
        set(&mut self.last, claim, part_index.saturating_add(1));
    }

    /// Removes a part, whose successor is `next`, from its claim's list. Returns the link to its predecessor.
    pub(super) fn remove(&mut self, claim: u32, part_index: u32, next: u32) -> u32 {
        let previous = get(&self.previous, part_index);
        match next.checked_sub(1) {
            Some(next) => set(&mut self.previous, next, previous),
            None => set(&mut self.last, claim, previous),
        }
        previous
    }
}
