//! Money in suspense: the work list, the loans that a receipt may belong to, and its assignment or return.
//!
//! There is no state besides the ledger's transfers. A receipt is any credit to a suspense account. It is assigned or
//! returned under the id of its reversal, so only one of the three can happen, and a retry changes nothing.

use super::{PaymentFiles, PaymentFilesError};
use crate::customer::{account_loans, customer_accounts};
use crate::loan::LoanResponse;
use crate::order::{CommandOutcome, post_unless_rejected};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::reversal::{returned_payment, reversal_id};
use fen_book::{Account, AccountId, BusinessDate, Code, LoanNumber, Reply, Transfer, TransferFlags};
use fen_connection::ConnectionError;
use fen_ledger::{Body, StatementLine};
use fen_payments::suspense::suspense_account;
use fen_payments::texts::RemittanceInfo;
use fen_payments::values::parse_id;
use fen_terms::Day;
use std::collections::HashSet;

/// The largest ISO 4217 number.
const CURRENCY_NUMBER_MAX: u32 = 999;

/// The fewest digits of a telephone number.
const PHONE_DIGITS_MIN: usize = 7;

/// The most words of a receipt, and the most customers per word, that are tried.
const CANDIDATES_MAX: usize = 8;

/// Money in suspense.
#[derive(Clone, Debug)]
pub struct Receipt {
    /// The transfer to the suspense account.
    pub transfer: Transfer,
    /// The day on which the money was received.
    pub value_date: Day,
    /// The sender's id and the payer's texts.
    pub texts: RemittanceInfo,
}

fen_terms::named! {
    /// What connects a receipt with a loan.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum Clue {
        /// The reference, or the whole remittance text, is the id of the loan or of its account.
        Reference = "reference",
        /// The receipt has the borrower's telephone or identity number.
        Phone = "phone",
        /// A number within a text is the id of the loan or of its account.
        Number = "number",
        /// The payer has the borrower's name.
        Name = "name",
    }
}

fn value_date(line: &StatementLine) -> Day {
    let stated = line.transfer.user_data_32.cast_signed();
    let is_stated = (1..=line.booked_on.get()).contains(&stated);
    Day::from_number(if is_stated { stated } else { line.value_on.get() }).unwrap_or(Day::MIN)
}

impl PaymentFiles<'_> {
    /// Returns the receipts that are neither assigned nor returned, oldest first in each currency.
    ///
    /// # Errors
    /// Returns an error if a ledger request fails.
    pub fn open_receipts(&self) -> Result<Vec<Receipt>, PaymentFilesError> {
        let (books, mut store, mut receipts) = (self.ledger.0, self.remittance_store(), Vec::new());
        let ids = (1..=CURRENCY_NUMBER_MAX).map(|ledger| suspense_account(ledger).id).collect();
        for account in books.accounts(ids)?.into_iter().flatten() {
            let mut unexplained = account.credits_posted.get().wrapping_sub(account.debits_posted.get());
            // A reversal that was rejected once has a later id.
            let mut reversed = HashSet::new();
            self.visit_statement(account.id, |lines| {
                reversed.extend(lines.iter().filter_map(|line| returned_payment(&line.transfer)));
                let is_receipt = |line: &&StatementLine| {
                    let Transfer { credit_account_id, flags, .. } = line.transfer;
                    credit_account_id == account.id
                        && !flags.contains(TransferFlags::PENDING)
                        && !flags.contains(TransferFlags::VOID_PENDING_TRANSFER)
                };
                let credits: Vec<&StatementLine> = lines.iter().filter(is_receipt).collect();
                if credits.is_empty() {
                    return Ok(true);
                }
                let resolutions =
                    books.transfers(credits.iter().map(|line| reversal_id(line.transfer.id)).collect())?;
                for (line, resolution) in credits.into_iter().zip(resolutions) {
                    if resolution.is_none() && !reversed.contains(&line.transfer.id) {
                        unexplained = unexplained.wrapping_sub(line.transfer.amount.get());
                        let texts = store.remittance_for_statement_line(line).unwrap_or_default();
                        receipts.push(Receipt {
                            transfer: line.transfer,
                            value_date: value_date(line),
                            texts,
                        });
                    }
                }
                // Once the open receipts add up to the balance, older history has none.
                Ok(unexplained != 0)
            })?;
        }
        store.check_readable()?;
        receipts.reverse();
        Ok(receipts)
    }

    /// Returns the loans that a receipt may belong to, with the strongest clue first.
    ///
    /// # Errors
    /// Returns an error if a ledger request fails.
    pub fn suggest_loans(&self, receipt: &Receipt) -> Result<Vec<(LoanNumber, Clue)>, PaymentFilesError> {
        let mut suggestions: Vec<(LoanNumber, Clue)> = Vec::new();
        for clue in [Clue::Reference, Clue::Phone, Clue::Number, Clue::Name] {
            for loan in self.loans_by_clue(receipt, clue)? {
                if suggestions.iter().all(|(known, _)| *known != loan) {
                    suggestions.push((loan, clue));
                }
            }
        }
        Ok(suggestions)
    }

    /// Assigns each open receipt whose reference, or else whose telephone number, fits exactly one loan. `file` limits
    /// this to the receipts of the payment file with that key. Returns the number assigned.
    ///
    /// # Errors
    /// Returns an error if a ledger request fails. A retry resumes.
    pub fn match_receipts(&self, file: Option<u128>) -> Result<u64, PaymentFilesError> {
        let mut assigned = 0;
        for receipt in self.open_receipts()? {
            if file.is_some_and(|key| key != receipt.transfer.user_data_128) {
                continue;
            }
            let mut loans = self.loans_by_clue(&receipt, Clue::Reference)?;
            if loans.is_empty() {
                loans = self.loans_by_clue(&receipt, Clue::Phone)?;
            }
            if let [loan] = loans[..] {
                assigned += u64::from(self.assign_receipt(&receipt, loan, receipt.value_date)?.is_success());
            }
        }
        Ok(assigned)
    }

    /// Books a receipt as a repayment, or as a recovery if the loan was written off.
    ///
    /// # Errors
    /// Returns an error if there is no outcome. A retry is idempotent.
    pub fn assign_receipt(
        &self,
        receipt: &Receipt,
        loan_id: LoanNumber,
        on: Day,
    ) -> Result<CommandOutcome, ConnectionError> {
        let (books, Transfer { credit_account_id: account_id, amount, .. }) =
            (self.ledger.0, receipt.transfer);
        let act = if books.loan(loan_id)?.is_some_and(|loan| loan.recoverable.is_some()) {
            LoanAction::Recover { account_id, amount }
        } else {
            LoanAction::Repay { account_id, amount, in_advance: None }
        };
        let (id, effective_on) = (reversal_id(receipt.transfer.id).get(), BusinessDate::from(on));
        let events = [LoanOperation { id, loan_id, effective_on, act }];
        // On several shards, even a rejected event would bind the id to its loan.
        let preview = books.preview(Body::Loans(LoanCommand::Orders(events.to_vec()).encode()))?;
        if let Reply::Loans(LoanReply::Orders(outcomes)) = &preview.reply
            && let Some(rejection) =
                outcomes.iter().map(CommandOutcome::from).find(|outcome| !outcome.is_success())
        {
            return Ok(rejection);
        }
        Ok(CommandOutcome::from(&books.apply_loan_events(&events)?[0]))
    }

    /// Pays a receipt to an account, by default the one that it came from.
    ///
    /// # Errors
    /// Returns an error if there is no outcome. A retry is idempotent.
    pub fn return_receipt(
        &self,
        receipt: &Receipt,
        to: Option<AccountId>,
    ) -> Result<CommandOutcome, ConnectionError> {
        let transfer = Transfer {
            id: reversal_id(receipt.transfer.id),
            debit_account_id: receipt.transfer.credit_account_id,
            credit_account_id: to.unwrap_or(receipt.transfer.debit_account_id),
            amount: receipt.transfer.amount,
            ledger: receipt.transfer.ledger,
            code: Code::new(1),
            ..Transfer::default()
        };
        post_unless_rejected(self.ledger.0, transfer)
    }

    /// Returns the loans that a clue points to and on which something is owed.
    fn loans_by_clue(&self, receipt: &Receipt, clue: Clue) -> Result<Vec<LoanNumber>, ConnectionError> {
        let (books, texts) = (self.ledger.0, &receipt.texts.payer_texts);
        let remittance = texts.remittance.concat();
        let fields = [texts.reference.trim(), remittance.trim(), texts.debtor.name.trim()];
        let words =
            fields.into_iter().flat_map(|field| field.split(|letter: char| !letter.is_alphanumeric()));
        let is_phone = |text: &&str| {
            !text.contains(char::is_alphabetic) && text.matches(char::is_numeric).count() >= PHONE_DIGITS_MIN
        };
        let (ids, searches): (Vec<u128>, Vec<&str>) = match clue {
            // The creditor's account is the reference as the file's rules resolve it.
            Clue::Reference => {
                let id =
                    [texts.creditor.account.as_str(), fields[0], fields[1]].into_iter().find_map(parse_id);
                (Vec::from_iter(id), Vec::new())
            }
            Clue::Phone => (Vec::new(), fields.into_iter().chain(words).filter(is_phone).collect()),
            Clue::Number => (words.filter_map(parse_id).collect(), Vec::new()),
            Clue::Name => (Vec::new(), Vec::from_iter(Some(fields[2]).filter(|name| !name.is_empty()))),
        };
        let (mut loans, mut accounts) = (Vec::<LoanResponse>::new(), Vec::<Account>::new());
        for id in ids.into_iter().take(CANDIDATES_MAX) {
            loans.extend(books.loan(LoanNumber(id))?);
            accounts.extend(books.account(AccountId::new(id))?);
        }
        // A number that is both a loan and another account identifies neither, even if only one of them owes something.
        if let (Clue::Reference, [loan], [account]) = (clue, &loans[..], &accounts[..])
            && loan.account_id != account.id.to_string()
        {
            return Ok(Vec::new());
        }
        for (customers, text) in self.customers.iter().cycle().zip(searches.into_iter().take(CANDIDATES_MAX))
        {
            for found in customers.find_by_name(text, CANDIDATES_MAX)? {
                accounts.extend(customer_accounts(books, found.customer)?);
            }
        }
        for account in accounts.iter().filter(|account| account.ledger == receipt.transfer.ledger) {
            loans.extend(account_loans(books, account)?);
        }
        let owed = loans.iter().filter(|loan| loan.recoverable.unwrap_or(loan.payoff).0 > 0);
        let mut ids: Vec<LoanNumber> = owed.filter_map(|loan| loan.id.parse().ok()).collect();
        ids.sort_unstable();
        ids.dedup();
        Ok(ids)
    }
}
