//! The descriptions of the transfers in a request: their limits, and the customer whose key encrypts each.

use crate::FieldError;
use fen_book::home::{Slot, home, owning_slot};
use fen_book::{AccountId, Transfer, TransferId, first_difference};
use fen_ledger::lookup::customer_of;

/// The maximum length of a description.
pub(crate) const DESCRIPTION_BYTES_MAX: usize = 2_000;
/// The limits of a request with descriptions. They let its transfers and texts share one log entry.
const DESCRIBED_EVENTS_MAX: usize = 1_000;
const REQUEST_TEXT_BYTES_MAX: usize = 256 << 10;

/// What a transfer is for.
#[derive(Clone, PartialEq, Eq)]
pub struct Description {
    /// The transfer's position in its request.
    pub event_index: usize,
    /// The transfer's id, which no other event of the request has.
    pub transfer_id: TransferId,
    /// The customer with whom the text is erased: the payer, or the payee if the bank pays.
    pub customer: u64,
    /// The text, which is not empty.
    pub text: String,
}

impl Description {
    /// Returns whether the described event repeats `stored`, the transfer with its id. Its status does not tell, because
    /// only the first event of a repeated chain gets `exists`.
    pub fn is_retry_of(&self, events: &[Transfer], stored: Option<Transfer>) -> bool {
        stored.is_some_and(|stored| first_difference(&events[self.event_index], &stored).is_none())
    }
}

/// Omits the text, so that personal data never reaches the logs.
impl std::fmt::Debug for Description {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "description of transfer {}", self.transfer_id.get())
    }
}

/// Returns a customer in the slot that executes a transfer, if its accounts determine one. Between two of the bank's
/// accounts, the highest customer number of that slot stands for the bank.
fn text_owner(transfer: &Transfer) -> Option<u64> {
    let slot: Slot = owning_slot(transfer)?;
    let parties = [transfer.debit_account_id, transfer.credit_account_id].into_iter().filter_map(customer_of);
    parties
        .chain((1..u64::MAX).rev())
        .find(|customer| home(AccountId::new((*customer).into())).slot() == Some(slot))
}

/// Checks the texts of a request, one for each transfer, and returns those that are not empty.
pub(crate) fn read_descriptions<'a>(
    transfers: &[Transfer],
    texts: impl Iterator<Item = &'a str>,
) -> Result<Vec<Description>, FieldError> {
    let (mut descriptions, mut total_bytes) = (Vec::new(), 0);
    for (event_index, (transfer, text)) in transfers.iter().zip(texts).enumerate() {
        if text.is_empty() {
            continue;
        }
        let invalid = |reason: String| FieldError::new(&format!("events[{event_index}].description"), reason);
        total_bytes += text.len();
        if text.len() > DESCRIPTION_BYTES_MAX {
            return Err(invalid(format!("is longer than {DESCRIPTION_BYTES_MAX} bytes")));
        }
        if transfers.len() > DESCRIBED_EVENTS_MAX || total_bytes > REQUEST_TEXT_BYTES_MAX {
            return Err(invalid(format!(
                "a request with descriptions has at most {DESCRIBED_EVENTS_MAX} events and {REQUEST_TEXT_BYTES_MAX} bytes of text"
            )));
        }
        if transfers.iter().filter(|other| other.id == transfer.id).count() > 1 {
            return Err(invalid("needs an id that no other event of the request has".to_owned()));
        }
        let customer = text_owner(transfer)
            .ok_or_else(|| invalid("needs the accounts of the reservation".to_owned()))?;
        descriptions.push(Description {
            event_index,
            transfer_id: transfer.id,
            customer,
            text: text.to_owned(),
        });
    }
    Ok(descriptions)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BANK: u128 = u128::MAX << 64;

    fn transfer(id: u128, debit: u128, credit: u128) -> Transfer {
        Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(debit),
            credit_account_id: AccountId::new(credit),
            ..Transfer::default()
        }
    }

    #[test]
    fn text_belongs_to_a_customer_of_the_executing_slot() {
        assert_eq!(text_owner(&transfer(1, (7 << 64) | 2, 8)), Some(7));
        assert_eq!(text_owner(&transfer(1, BANK | 1, 8)), Some(8));
        let internal = transfer(1, BANK | 1, BANK | 2);
        let owner = AccountId::new(text_owner(&internal).unwrap().into());
        assert_eq!(home(owner).slot(), owning_slot(&internal));
    }

    #[test]
    fn request_beyond_a_limit_is_rejected_whole() {
        let check = |ids: Vec<u128>, text_bytes: usize| {
            let transfers: Vec<Transfer> = ids.into_iter().map(|id| transfer(id, 7, 8)).collect();
            let text = "x".repeat(text_bytes);
            let read = read_descriptions(&transfers, std::iter::repeat(text.as_str()));
            read.map(|descriptions| descriptions.len()).map_err(|error| error.field)
        };
        let field = |index: usize| Err(format!("events[{index}].description"));
        assert_eq!(check(vec![1], 2_000), Ok(1));
        assert_eq!(check(vec![1], 2_001), field(0));
        assert_eq!(check(vec![1, 2, 2], 1), field(1));
        assert_eq!(check((1..=1_001).collect(), 0), Ok(0));
        assert_eq!(check((1..=1_001).collect(), 1), field(0));
        assert_eq!(check((1..=132).collect(), 2_000), field(131));
    }
}
