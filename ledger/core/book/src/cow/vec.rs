//! A copy-on-write vector.

use core::fmt;
use core::ops::{Index, IndexMut};
use std::borrow::Cow;
use std::collections::BTreeMap;
use triomphe::Arc;

/// A `Vec` whose clones share their elements. See the [module documentation](super).
#[derive(Clone)]
pub(crate) struct CowVec<T> {
    shared: Arc<Vec<T>>,
    overlay: Option<Box<Overlay<T>>>,
}

/// The writes that were made while the elements were shared.
#[derive(Clone)]
struct Overlay<T> {
    /// The number of shared elements that have not been popped.
    shared_len: usize,
    changed: BTreeMap<usize, T>,
    appended: Vec<T>,
}

impl<T> Default for CowVec<T> {
    fn default() -> Self {
        Vec::new().into()
    }
}

impl<T> From<Vec<T>> for CowVec<T> {
    fn from(elements: Vec<T>) -> Self {
        Self { shared: Arc::new(elements), overlay: None }
    }
}

impl<T> CowVec<T> {
    #[inline]
    pub(crate) fn len(&self) -> usize {
        let overlay = self.overlay.as_ref();
        overlay.map_or(self.shared.len(), |overlay| overlay.shared_len.saturating_add(overlay.appended.len()))
    }

    /// Returns whether a clone uses the same elements.
    #[inline]
    pub(crate) fn is_shared(&self) -> bool {
        !self.shared.is_unique()
    }

    /// Returns the elements without the overlay's writes. That is faster, and good enough for prefetching.
    #[inline(always)]
    pub(crate) fn without_overlay(&self) -> &[T] {
        &self.shared
    }

    /// Returns the elements if they can be written in place.
    #[inline(always)]
    pub(crate) fn as_mut_slice(&mut self) -> Option<&mut [T]> {
        if self.overlay.is_none() { Some(Arc::get_mut(&mut self.shared)?) } else { None }
    }

    #[inline(always)]
    fn is_writable_in_place(&self) -> bool {
        self.overlay.is_none() && self.shared.is_unique()
    }

    #[inline(always)]
    pub(crate) fn get(&self, index: usize) -> Option<&T> {
        match &self.overlay {
            None => self.shared.get(index),
            Some(overlay) => self.get_through(overlay, index),
        }
    }

    #[cold]
    #[inline(never)]
    fn get_through<'a>(&'a self, overlay: &'a Overlay<T>, index: usize) -> Option<&'a T> {
        match index.checked_sub(overlay.shared_len) {
            Some(position) => overlay.appended.get(position),
            None => overlay.changed.get(&index).or(self.shared.get(index)),
        }
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &T> + ExactSizeIterator + Clone {
        (0..self.len()).map(|index| &self[index])
    }
}

impl<T: Clone> CowVec<T> {
    /// Returns the elements as a `Vec`, after copying all of them if they are shared.
    #[inline]
    pub(crate) fn make_mut(&mut self) -> &mut Vec<T> {
        if self.overlay.is_some() {
            self.apply_overlay();
        }
        Arc::make_mut(&mut self.shared)
    }

    #[cold]
    fn apply_overlay(&mut self) {
        let Some(overlay) = self.overlay.take() else { return };
        let elements = Arc::make_mut(&mut self.shared);
        for (index, element) in overlay.changed {
            elements[index] = element;
        }
        elements.truncate(overlay.shared_len);
        elements.extend(overlay.appended);
    }

    pub(crate) fn into_vec(mut self) -> Vec<T> {
        core::mem::take(self.make_mut())
    }

    /// Returns the elements as a slice, which is a copy if there is an overlay.
    pub(crate) fn to_slice(&self) -> Cow<'_, [T]> {
        if self.overlay.is_none() { Cow::Borrowed(&self.shared) } else { self.iter().cloned().collect() }
    }

    #[cold]
    fn overlay_mut(&mut self) -> (&[T], &mut Overlay<T>) {
        let shared_len = self.shared.len();
        let empty = || Box::new(Overlay { shared_len, changed: BTreeMap::new(), appended: Vec::new() });
        (&self.shared, self.overlay.get_or_insert_with(empty))
    }

    #[inline(always)]
    pub(crate) fn get_mut(&mut self, index: usize) -> Option<&mut T> {
        if self.is_writable_in_place() {
            Arc::get_mut(&mut self.shared)?.get_mut(index)
        } else {
            self.get_mut_after_clone(index)
        }
    }

    #[cold]
    #[inline(never)]
    fn get_mut_after_clone(&mut self, index: usize) -> Option<&mut T> {
        if !self.is_shared() {
            return self.make_mut().get_mut(index);
        }
        let (shared, overlay) = self.overlay_mut();
        match index.checked_sub(overlay.shared_len) {
            Some(position) => overlay.appended.get_mut(position),
            None => Some(overlay.changed.entry(index).or_insert_with(|| shared[index].clone())),
        }
    }

    #[inline]
    pub(crate) fn push(&mut self, element: T) {
        if self.is_shared() { &mut self.overlay_mut().1.appended } else { self.make_mut() }.push(element);
    }

    #[inline]
    pub(crate) fn pop(&mut self) -> Option<T> {
        if !self.is_shared() {
            return self.make_mut().pop();
        }
        let (shared, overlay) = self.overlay_mut();
        overlay.appended.pop().or_else(|| {
            let last = overlay.shared_len.checked_sub(1)?;
            overlay.shared_len = last;
            Some(overlay.changed.remove(&last).unwrap_or_else(|| shared[last].clone()))
        })
    }

    pub(crate) fn resize(&mut self, len: usize, element: T) {
        match len.checked_sub(self.len()).filter(|_| self.is_shared()) {
            Some(added) => self.overlay_mut().1.appended.extend(core::iter::repeat_n(element, added)),
            None => self.make_mut().resize(len, element),
        }
    }
}

impl<T> Index<usize> for CowVec<T> {
    type Output = T;

    #[inline(always)]
    fn index(&self, index: usize) -> &T {
        self.get(index).expect("the index is within the vector")
    }
}

impl<T: Clone> IndexMut<usize> for CowVec<T> {
    #[inline(always)]
    fn index_mut(&mut self, index: usize) -> &mut T {
        self.get_mut(index).expect("the index is within the vector")
    }
}

impl<T: Clone> IntoIterator for CowVec<T> {
    type Item = T;
    type IntoIter = std::vec::IntoIter<T>;

    fn into_iter(self) -> Self::IntoIter {
        self.into_vec().into_iter()
    }
}

impl<T: PartialEq> PartialEq for CowVec<T> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<T: Eq> Eq for CowVec<T> {}

impl<T: fmt::Debug> fmt::Debug for CowVec<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.iter()).finish()
    }
}
