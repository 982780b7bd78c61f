//! Remembers submitted forms that set something without an id in the ledger, such as a limit. Resubmitting
//! one, for example from a restored tab, would overwrite later changes by other users. The set is kept in
//! this process's memory. With an embedded ledger, it also holds the forms that have stored a new customer's
//! details or a payment's purpose.
//!
//! **Limit.** Nodes do not share this set, so a form that one node has processed can be processed again by
//! another.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Mutex, PoisonError};
use uuid::Uuid;

/// Maximum number of remembered forms. The most recent is last.
const REMEMBERED_FORMS_MAX: usize = 65_536;

/// A form's sender and id.
type SubmittedFormKey = (String, u128);

struct ProcessedFormSet {
    /// A time-ordered id. Every form that was processed after it is in the set.
    tracking_start_id: Uuid,
    /// The hash of the input with which each form was processed.
    input_hashes: HashMap<SubmittedFormKey, u64>,
    /// Each form, with a time-ordered id that marks when it was processed.
    insertion_order: VecDeque<(SubmittedFormKey, Uuid)>,
}

/// The set of processed forms. See the module documentation.
pub(crate) struct SubmittedForms {
    input_hasher: RandomState,
    processed_forms: Mutex<ProcessedFormSet>,
}

impl Default for SubmittedForms {
    fn default() -> Self {
        let forms = ProcessedFormSet {
            tracking_start_id: Uuid::now_v7(),
            input_hashes: HashMap::new(),
            insertion_order: VecDeque::new(),
        };
        Self { input_hasher: RandomState::new(), processed_forms: Mutex::new(forms) }
    }
}

/// The known state of a form.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FormState {
    NotYetProcessed,
    AlreadyProcessed,
    /// The form was processed with different input, and then edited.
    Edited,
    /// The form's page predates tracking, so its state is unknown.
    Unknown,
}

impl SubmittedForms {
    pub(crate) fn form_state(&self, principal: &str, form: u128, input: &[(&str, &str)]) -> FormState {
        let (processed_input_hash, tracking_start_id) = {
            let forms = self.processed_forms.lock().unwrap_or_else(PoisonError::into_inner);
            (forms.input_hashes.get(&(principal.to_owned(), form)).copied(), forms.tracking_start_id)
        };
        let page = Uuid::from_u128(form);
        // Pages issue version 7 UUIDs, which start with their timestamp.
        let is_older = page.get_version_num() == 7 && page < tracking_start_id;
        match processed_input_hash {
            Some(hash) if hash == self.input_hasher.hash_one(input) => FormState::AlreadyProcessed,
            Some(_) => FormState::Edited,
            None if is_older => FormState::Unknown,
            None => FormState::NotYetProcessed,
        }
    }

    pub(crate) fn record_processed(&self, principal: &str, form: u128, input: &[(&str, &str)]) {
        let mut forms = self.processed_forms.lock().unwrap_or_else(PoisonError::into_inner);
        let sent = (principal.to_owned(), form);
        if forms.input_hashes.insert(sent.clone(), self.input_hasher.hash_one(input)).is_some() {
            return;
        }
        forms.insertion_order.push_back((sent, Uuid::now_v7()));
        if forms.insertion_order.len() > REMEMBERED_FORMS_MAX
            && let Some((oldest, processed_at)) = forms.insertion_order.pop_front()
        {
            forms.input_hashes.remove(&oldest);
            forms.tracking_start_id = processed_at;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evicted_form_is_not_processed_again() {
        let forms = SubmittedForms::default();
        let oldest = Uuid::now_v7().as_u128();
        forms.record_processed("anna", oldest, &[]);
        for form in (1..).take(REMEMBERED_FORMS_MAX) {
            forms.record_processed("anna", form, &[]);
        }
        assert_eq!(forms.form_state("anna", oldest, &[]), FormState::Unknown);
        assert_eq!(forms.form_state("anna", Uuid::now_v7().as_u128(), &[]), FormState::NotYetProcessed);
    }

    #[test]
    fn form_is_processed_once_per_sender() {
        let before = Uuid::now_v7().as_u128();
        let forms = SubmittedForms::default();
        let form = Uuid::now_v7().as_u128();
        let input = [("limit", "5")];
        assert_eq!(forms.form_state("anna", form, &input), FormState::NotYetProcessed);
        forms.record_processed("anna", form, &input);
        assert_eq!(forms.form_state("anna", form, &[("limit", "6")]), FormState::Edited);
        assert_eq!(
            [forms.form_state("anna", form, &input), forms.form_state("bo", form, &input)],
            [FormState::AlreadyProcessed, FormState::NotYetProcessed]
        );
        assert_eq!(
            forms.form_state("anna", before, &input),
            FormState::Unknown,
            "a form id issued before the node started has an unknown state"
        );
        assert_eq!(
            forms.form_state("anna", 77, &input),
            FormState::NotYetProcessed,
            "an id chosen by a client program"
        );
    }
}
