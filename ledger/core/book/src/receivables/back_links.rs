//! The lists of parts backwards: which part stands before another, and which is a claim's last. So a part is added or taken out
//! without walking through all the others. It follows from the tables.
//!
//! As there, links are places plus one, and zero is none.

/// See the module.
#[derive(Default)]
pub(super) struct BackLinks {
    /// By place.
    previous: Vec<u32>,
    /// By claim.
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
    /// The last part of a claim.
    pub(super) fn last(&self, claim: u32) -> u32 {
        get(&self.last, claim)
    }

    /// A part is a claim's last from now on.
    pub(super) fn push(&mut self, claim: u32, part_index: u32) {
        set(&mut self.previous, part_index, get(&self.last, claim));
        set(&mut self.last, claim, part_index.saturating_add(1));
    }

    /// A part leaves its claim's list, in which `next` follows it; says which stood before it.
    pub(super) fn remove(&mut self, claim: u32, part_index: u32, next: u32) -> u32 {
        let previous = get(&self.previous, part_index);
        match next.checked_sub(1) {
            Some(next) => set(&mut self.previous, next, previous),
            None => set(&mut self.last, claim, previous),
        }
        previous
    }
}
