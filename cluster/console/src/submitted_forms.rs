//! Forms that were done and set what bears no id in the books, as a limit: sent again, as by a tab that is restored, one would bring back what
//! others have changed since. Kept in the memory of this process.
//!
//! **Limit.** Several nodes do not tell each other: a form that was done by one is done by another as well.

use std::collections::{HashSet, VecDeque};
use std::sync::{Mutex, PoisonError};
use uuid::Uuid;

/// Forms that are remembered, the latest last.
const FORMS_MAX: usize = 65_536;

/// Who sent a form, and its id.
type SentForm = (String, u128);

#[derive(Default)]
struct Forms {
    done: HashSet<SentForm>,
    order: VecDeque<SentForm>,
}

/// See the module.
pub(crate) struct SubmittedForms {
    /// An id of the moment from which on all are known.
    since: Uuid,
    forms: Mutex<Forms>,
}

impl Default for SubmittedForms {
    fn default() -> Self {
        Self { since: Uuid::now_v7(), forms: Mutex::default() }
    }
}

/// What is known of a form.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FormState {
    New,
    Done,
    /// Its page is older than this memory: nobody knows.
    Unknown,
}

impl SubmittedForms {
    pub(crate) fn state(&self, principal: &str, form: u128) -> FormState {
        let is_done = {
            let forms = self.forms.lock().unwrap_or_else(PoisonError::into_inner);
            forms.done.contains(&(principal.to_owned(), form))
        };
        let page = Uuid::from_u128(form);
        // Pages give ids of this version, which begin with their time.
        let is_older = page.get_version_num() == 7 && page < self.since;
        match (is_done, is_older) {
            (true, _) => FormState::Done,
            (false, true) => FormState::Unknown,
            (false, false) => FormState::New,
        }
    }

    pub(crate) fn record(&self, principal: &str, form: u128) {
        let mut forms = self.forms.lock().unwrap_or_else(PoisonError::into_inner);
        let sent = (principal.to_owned(), form);
        if !forms.done.insert(sent.clone()) {
            return;
        }
        forms.order.push_back(sent);
        if forms.order.len() > FORMS_MAX
            && let Some(oldest) = forms.order.pop_front()
        {
            forms.done.remove(&oldest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn form_is_processed_once_per_sender() {
        let before = Uuid::now_v7().as_u128();
        let forms = SubmittedForms::default();
        let form = Uuid::now_v7().as_u128();
        assert_eq!(forms.state("anna", form), FormState::New);
        forms.record("anna", form);
        assert_eq!([forms.state("anna", form), forms.state("bo", form)], [FormState::Done, FormState::New]);
        assert_eq!(forms.state("anna", before), FormState::Unknown, "from before the node was started");
        assert_eq!(forms.state("anna", 77), FormState::New, "a program's own id");
    }
}
