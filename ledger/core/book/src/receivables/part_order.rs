//! The lists of parts backwards: which part stands before another, and which is a claim's last. So a part is added or taken out
//! without walking through all the others. It follows from the tables.
//!
//! As there, links are places plus one, and zero is none.

/// See the module.
#[derive(Default)]
pub(super) struct Order {
    /// By place.
    before: Vec<u32>,
    /// By claim.
    last: Vec<u32>,
}

fn get(links: &[u32], at: u32) -> u32 {
    usize::try_from(at).ok().and_then(|at| links.get(at)).copied().unwrap_or(0)
}

fn set(links: &mut Vec<u32>, at: u32, link: u32) {
    let at = usize::try_from(at).unwrap_or(usize::MAX);
    if at >= links.len() {
        links.resize(at.saturating_add(1), 0);
    }
    links[at] = link;
}

impl Order {
    /// The last part of a claim.
    pub(super) fn last(&self, claim: u32) -> u32 {
        get(&self.last, claim)
    }

    /// A part is a claim's last from now on.
    pub(super) fn push(&mut self, claim: u32, place: u32) {
        set(&mut self.before, place, get(&self.last, claim));
        set(&mut self.last, claim, place.saturating_add(1));
    }

    /// A part leaves its claim's list, in which `next` follows it; says which stood before it.
    pub(super) fn remove(&mut self, claim: u32, place: u32, next: u32) -> u32 {
        let before = get(&self.before, place);
        match next.checked_sub(1) {
            Some(next) => set(&mut self.before, next, before),
            None => set(&mut self.last, claim, before),
        }
        before
    }
}
