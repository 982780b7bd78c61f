//! Posts, reverses and lists manual journal vouchers. [`fen_accounting::voucher`] defines their transfers.
//!
//! The narrative is stored before the voucher is submitted, so that it exists when an approver executes the
//! proposal. A stored narrative is shown only if it matches the checksum in the ledger.

use crate::input::field_error;
use crate::order::{CommandError, CommandOutcome};
use crate::reversal::{find_reversal, find_transfer_to_reverse};
use fen_accounting::PostingSide;
use fen_accounting::internal::account_in_slot_of;
use fen_accounting::voucher::{Voucher, build_reversal_chain, further_leg_ids, lines_from_legs};
use fen_book::reversal::REVERSAL_ATTEMPTS_MAX;
use fen_book::voucher::{VOUCHER_CODE, is_voucher};
use fen_book::{BusinessDate, Code, CreateTransferStatus, TimestampedStatus, Transfer, TransferId};
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerDetails, CustomerFile, CustomerRequest, DetailField, payment_purpose_key};
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{Period, TransferSearch};
use fen_terms::Day;
use serde_json::{Value, json};

/// A voucher in the ledger.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostedVoucher {
    /// The voucher. Its narrative is empty if it was erased or replaced.
    pub voucher: Voucher,
    /// The business date on which the voucher was booked.
    pub booked_on: Day,
    /// Whether the voucher was reversed.
    pub is_reversed: bool,
}

impl PostedVoucher {
    /// Returns the voucher as REST and `--json` show it.
    pub fn to_json(&self) -> Value {
        let Voucher { id, ledger, lines, narrative } = &self.voucher;
        let lines = lines.iter().map(|line| {
            let side = if line.side == PostingSide::Debit { "debit" } else { "credit" };
            json!({"account_id": line.account.to_string(), "side": side, "amount": line.amount.to_string()})
        });
        json!({
            "id": id.to_string(), "ledger": ledger, "narrative": narrative, "lines": lines.collect::<Vec<_>>(),
            "booked_on": self.booked_on.to_string(), "reversed": self.is_reversed,
        })
    }
}

fn outcome_from_transfer(transfer: &Transfer, status: &str) -> CommandOutcome {
    CommandOutcome::from(&TimestampedStatus { timestamp: transfer.timestamp, status })
}

/// Submits a chain of linked transfers. Returns the index and the outcome of the transfer that decided the
/// chain's result.
fn submit_linked_transfers(
    books: &dyn Connection,
    chain: &[Transfer],
) -> Result<(usize, CommandOutcome), CommandError> {
    let outcomes = books.create_transfers(chain)?;
    let mut outcomes = outcomes.iter().enumerate();
    let decisive = outcomes.find(|(_, outcome)| outcome.status != CreateTransferStatus::LinkedEventFailed);
    let decisive = decisive.map(|(index, outcome)| (index, CommandOutcome::from(outcome)));
    decisive.ok_or_else(|| CommandError::InvalidResponse("no transfer of the chain has a result".to_owned()))
}

/// Posts a voucher atomically. The customer file stores its narrative, so without that file every new voucher is rejected.
///
/// # Errors
/// Returns an error if the voucher is invalid, awaits approval or has no outcome. A retry is idempotent.
pub fn post_voucher(
    books: &dyn Connection,
    file: Option<&dyn CustomerFile>,
    voucher: &Voucher,
) -> Result<CommandOutcome, CommandError> {
    // The checksum covers the narrative in the form in which the customer file stores it.
    let stored = CustomerDetails::default().with(DetailField::Notes, &voucher.narrative);
    let voucher = Voucher { narrative: stored.get(DetailField::Notes).to_owned(), ..voucher.clone() };
    let legs = voucher.build_legs().map_err(|error| {
        let (field, reason) = error.field_and_reason();
        field_error(&field, reason)
    })?;
    let main_leg = legs.iter().find(|leg| leg.id.get() == voucher.id);
    // An earlier attempt is on the shard of the main leg. The other shards can only have a conflicting id.
    let found =
        books.available_transfers(&[TransferId::new(voucher.id)], main_leg.map(account_in_slot_of))?;
    if let Some(existing) = found.into_iter().flatten().next() {
        let is_same = is_voucher(&existing)
            && (existing.user_data_64, existing.ledger.get()) == (voucher.checksum(), voucher.ledger);
        return Ok(outcome_from_transfer(
            &existing,
            if is_same { "exists" } else { "exists_with_different_voucher" },
        ));
    }
    let file = file.ok_or_else(|| field_error("narrative", "cannot be stored: there is no customer file"))?;
    let payer = main_leg.map_or(0, |leg| crate::customer::customer_number(leg.debit_account_id.get()));
    file.execute(CustomerRequest::SetPaymentPurpose {
        payment: payment_purpose_key(voucher.id),
        payer,
        text: voucher.narrative,
    })?;
    Ok(submit_linked_transfers(books, &legs)?.1)
}

/// Returns whether a transfer is the main leg of the voucher with this id.
fn is_main_leg(transfer: &Transfer, id: u128) -> bool {
    is_voucher(transfer) && transfer.id.get() == id && transfer.user_data_128 == id
}

/// Returns the legs of a voucher in the order of their chain. The shard of the main leg has them all.
fn lookup_voucher_legs(
    books: &dyn Connection,
    main_leg: &Transfer,
) -> Result<Vec<Transfer>, ConnectionError> {
    let found = books.available_transfers(&further_leg_ids(main_leg), Some(account_in_slot_of(main_leg)))?;
    let mut legs: Vec<Transfer> =
        found.into_iter().flatten().filter(|leg| is_same_voucher(leg, main_leg)).collect();
    legs.push(*main_leg);
    legs.sort_by_key(|leg| leg.timestamp);
    Ok(legs)
}

/// Returns whether a transfer belongs to the voucher of a leg. Another transfer may have the id of one of its legs, but
/// it does not have the checksum.
fn is_same_voucher(transfer: &Transfer, leg: &Transfer) -> bool {
    is_voucher(transfer)
        && (transfer.user_data_128, transfer.user_data_64) == (leg.user_data_128, leg.user_data_64)
}

fn unknown_voucher_error(id: u128) -> CommandError {
    field_error("id", format!("there is no voucher {id}")).into()
}

/// Reverses all lines of a voucher atomically, on the business date. Returns the id of the transfer that
/// reverses its main leg, and the outcome.
///
/// # Errors
/// Returns an error if the voucher does not exist or shares its id with a transfer on another shard, or if the reversal
/// awaits approval or has no outcome. A retry is idempotent.
pub fn reverse_voucher(books: &dyn Connection, id: u128) -> Result<(u128, CommandOutcome), CommandError> {
    let (found, _warnings) = find_transfer_to_reverse(books, id, None)?;
    let main_leg =
        found.filter(|transfer| is_main_leg(transfer, id)).ok_or_else(|| unknown_voucher_error(id))?;
    reverse_voucher_of_leg(books, &main_leg)
}

/// Like [`reverse_voucher`], for the voucher that has this leg.
pub(crate) fn reverse_voucher_of_leg(
    books: &dyn Connection,
    leg: &Transfer,
) -> Result<(u128, CommandOutcome), CommandError> {
    let id = leg.user_data_128;
    let found =
        books.available_transfers(&[TransferId::new(id)], Some(account_in_slot_of(leg)))?.pop().flatten();
    let main_leg =
        found.filter(|found| is_same_voucher(found, leg)).ok_or_else(|| unknown_voucher_error(id))?;
    let legs = lookup_voucher_legs(books, &main_leg)?;
    if let Some(existing) = find_reversal(books, &main_leg)? {
        return Ok((existing.id.get(), outcome_from_transfer(&existing, "exists")));
    }
    let mut rejected_attempts = vec![0; legs.len()];
    loop {
        let chain = build_reversal_chain(&legs, &rejected_attempts);
        let (index, outcome) = submit_linked_transfers(books, &chain)?;
        let attempts = rejected_attempts.get_mut(index).filter(|_| outcome.status == "id_already_failed");
        let Some(attempts) = attempts.filter(|attempts| **attempts + 1 < REVERSAL_ATTEMPTS_MAX) else {
            let of_main_leg = chain.iter().find(|reversal| reversal.user_data_128 == id);
            return Ok((of_main_leg.map_or(0, |reversal| reversal.id.get()), outcome));
        };
        *attempts += 1;
    }
}

/// Returns the main legs of the vouchers that were booked in a period.
fn booked_main_legs(books: &dyn Connection, first: Day, last: Day) -> Result<Vec<Transfer>, ConnectionError> {
    let code = Bounds::only(Code::new(VOUCHER_CODE));
    let search = TransferSearch { code, limit: SEARCH_LIMIT_MAX, ..TransferSearch::default() };
    let period = Period::Booked { first: BusinessDate::from(first), last: BusinessDate::from(last) };
    let (mut main_legs, mut cursor) = (Vec::new(), None);
    loop {
        let (found, next) = books.find_transfers(search.clone(), period, cursor)?;
        if let Some(error) = found.faults.first() {
            return Err(ConnectionError::Unreachable(format!("history is corrupt: {error}")));
        }
        main_legs.extend(found.transfers.into_iter().filter(|leg| is_main_leg(leg, leg.user_data_128)));
        cursor = next;
        if cursor.is_none() {
            return Ok(main_legs);
        }
    }
}

/// Lists the vouchers that were booked from `first` to `last`, oldest first.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn list_vouchers(
    books: &dyn Connection,
    file: Option<&dyn CustomerFile>,
    first: Day,
    last: Day,
) -> Result<Vec<PostedVoucher>, CommandError> {
    let main_legs = if first <= last { booked_main_legs(books, first, last)? } else { Vec::new() };
    if main_legs.is_empty() {
        return Ok(Vec::new());
    }
    // A search does not return booking dates, so the period is halved until it is one day.
    if first < last {
        let middle = first.plus_days(i64::from(first.days_until(last) / 2)).unwrap_or(first);
        let mut vouchers = list_vouchers(books, file, first, middle)?;
        vouchers.extend(list_vouchers(books, file, middle.plus_days(1).unwrap_or(last), last)?);
        return Ok(vouchers);
    }
    let ids: Vec<u128> = main_legs.iter().map(|leg| leg.id.get()).collect();
    let mut narratives =
        file.map(|file| file.lookup_descriptions(&ids)).transpose()?.unwrap_or_default().into_iter();
    let mut vouchers = Vec::new();
    for leg in &main_legs {
        let (id, legs) = (leg.id.get(), lookup_voucher_legs(books, leg)?);
        let narrative = narratives.next().flatten().unwrap_or_default();
        let mut voucher = Voucher { id, ledger: leg.ledger.get(), lines: lines_from_legs(&legs), narrative };
        if voucher.checksum() != leg.user_data_64 {
            voucher.narrative.clear();
        }
        vouchers.push(PostedVoucher {
            voucher,
            booked_on: first,
            is_reversed: find_reversal(books, leg)?.is_some(),
        });
    }
    Ok(vouchers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_accounting::voucher::VoucherLine;
    use fen_book::{Account, AccountId, LedgerCode};
    use fen_customers::CustomerReply;
    use fen_ledger::{Ledger, Timestamp};
    use fen_payments::ids::FileIds;

    /// A customer file that accepts every text and keeps none.
    struct DiscardingCustomerFile;

    impl CustomerFile for DiscardingCustomerFile {
        fn execute(&self, _request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
            Ok(CustomerReply::Done { missing: Vec::new() })
        }
    }

    #[test]
    fn voucher_is_posted_and_reversed_as_a_whole() {
        let ledger = Ledger::in_memory(Timestamp::new(1_000));
        let books: &dyn Connection = &ledger;
        let run = |line: Value| {
            assert!(books.execute_line(&line.to_string()).unwrap().contains("created"), "{line}");
        };
        let pay = |id: u32, from: u32, to: u32| {
            let transfer = json!({"id": id, "debit_account_id": from, "credit_account_id": to, "amount": 30, "ledger": 156, "code": 1});
            run(json!({"op": "create_transfers", "events": [transfer]}));
        };
        // Accounts 2 and 3 cannot be overdrawn.
        for (id, flags) in [
            (1, vec![]),
            (2, vec!["debits_must_not_exceed_credits"]),
            (3, vec!["debits_must_not_exceed_credits"]),
        ] {
            run(
                json!({"op": "create_accounts", "events": [{"id": id, "ledger": 156, "code": 1, "flags": flags}]}),
            );
        }
        let balances = || {
            [2, 3].map(|id| {
                let account = books.account(AccountId::new(id)).unwrap().unwrap();
                account.credits_posted.get() - account.debits_posted.get()
            })
        };
        let voucher = |id, lines: [(u128, PostingSide, u128); 3]| {
            let lines = lines.map(|(account, side, amount)| VoucherLine {
                account: AccountId::new(account),
                side,
                amount,
            });
            Voucher { id, ledger: 156, lines: lines.to_vec(), narrative: "Bonus".to_owned() }
        };
        let status =
            |voucher: &Voucher| post_voucher(books, Some(&DiscardingCustomerFile), voucher).unwrap().status;
        let (debit, credit) = (PostingSide::Debit, PostingSide::Credit);

        let unfunded = voucher(70, [(1, debit, 70), (2, debit, 30), (3, credit, 100)]);
        assert_eq!((status(&unfunded), balances()), ("exceeds_credits".to_owned(), [0, 0]));
        let bonus = voucher(71, [(1, debit, 100), (2, credit, 30), (3, credit, 70)]);
        assert_eq!([status(&bonus), status(&bonus)], ["created", "exists"]);
        assert_eq!(
            status(&Voucher { narrative: "Other".to_owned(), ..bonus }),
            "exists_with_different_voucher"
        );
        assert_eq!(balances(), [30, 70]);

        pay(80, 2, 1);
        assert_eq!(
            (reverse_voucher(books, 71).unwrap().1.status, balances()),
            ("exceeds_credits".to_owned(), [0, 70])
        );
        pay(81, 1, 2);
        for expected in ["created", "exists"] {
            assert_eq!(
                (reverse_voucher(books, 71).unwrap().1.status, balances()),
                (expected.to_owned(), [0, 0])
            );
        }
        assert!(reverse_voucher(books, 80).is_err(), "a payment is not a voucher");
    }

    #[test]
    fn voucher_whose_bank_legs_are_not_colocated_is_retried_and_reversed() {
        let ledger = Ledger::in_memory(Timestamp::new(1_000));
        let books: &dyn Connection = &ledger;
        let bank = u128::MAX << 64;
        let (debit, credit) = (PostingSide::Debit, PostingSide::Credit);
        let lines =
            [(bank | 0x1aa, debit, 10), (bank | 0x2aa, credit, 5), (bank | 0x3aa, credit, 3), (4, credit, 2)]
                .map(|(account, side, amount)| VoucherLine {
                    account: AccountId::new(account),
                    side,
                    amount,
                });
        let accounts = lines.map(|line| Account {
            id: line.account,
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Account::default()
        });
        books.create_accounts(&accounts).unwrap();
        let voucher = Voucher { id: 7, ledger: 156, lines: lines.to_vec(), narrative: "Rent".to_owned() };
        let mut legs = voucher.build_legs().unwrap();
        let ids = [7, FileIds::derive_id(7, "voucher leg 2"), FileIds::derive_id(7, "voucher leg 3")];
        for (leg, id) in legs.iter_mut().zip(ids) {
            leg.id = TransferId::new(id);
        }
        assert_eq!(submit_linked_transfers(books, &legs).unwrap().1.status, "created");

        assert_eq!(post_voucher(books, Some(&DiscardingCustomerFile), &voucher).unwrap().status, "exists");
        let main_leg = books.transfer(TransferId::new(7)).unwrap().unwrap();
        assert_eq!(lines_from_legs(&lookup_voucher_legs(books, &main_leg).unwrap()), lines);
        for expected in ["created", "exists"] {
            assert_eq!(reverse_voucher(books, 7).unwrap().1.status, expected);
        }
        for line in lines {
            let account = books.account(line.account).unwrap().unwrap();
            assert_eq!([account.debits_posted.get(), account.credits_posted.get()], [line.amount; 2]);
        }
    }
}
