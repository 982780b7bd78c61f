//! The daily journal: the postings of a business date, summed by debited and credited chart account.
//!
//! The journal is built from the day's individual records and then checked against the trial balances of that
//! day and the previous day. **For every code and ledger they must agree to the last minor unit**; otherwise
//! no journal is produced. Only closed days have a final journal, which never changes. [Backdated entries](crate::late)
//! appear in the journal of their booking date, each with its effective date.
//!
//! Memory use: one small record per account that had an entry on the day, and one per cross-shard transfer of
//! which only one side has been read.

mod cross_shard;

use crate::balances::{CLEARING_ACCOUNT_CODE, ChartMappingKey, accounts_with_code, changes_posted_balances};
use crate::chart::Chart;
use crate::days::ensure_day_closed;
use crate::error::AccountingError;
use crate::late;
use crate::statements::chart_index;
use crate::sum::DebitsAndCredits;
use cross_shard::UnpairedLegs;
use fen_book::clearing::is_clearing;
use fen_book::{AccountId, BusinessDate};
use fen_connection::Connection;
use fen_ledger::export::ExportRequest;
use fen_ledger::{Period, Total, Transfer};
use fen_messages::message;
use fen_terms::{Currency, Day};
use std::collections::{BTreeMap, HashMap};

/// Totals by ledger and account code.
type TotalsByAccountCode = BTreeMap<(u32, u16), DebitsAndCredits>;

/// The sum of a day's transfers with the same debited chart account, credited chart account and effective
/// date.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JournalEntry {
    /// The numeric code of the currency or other asset.
    pub ledger: u32,
    /// The index of the debited account in the chart.
    pub debit_chart_index: usize,
    /// The index of the credited account in the chart.
    pub credit_chart_index: usize,
    /// The total amount.
    pub amount: Total,
    /// The number of transfers.
    pub transfer_count: u64,
    /// The effective date. Equals the journal's date except for backdated entries.
    pub effective_date: Day,
}

/// One side of an entry, in the form that accounting systems import.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JournalLine<'a> {
    /// The entry's number within the day. The lines of one entry balance.
    pub entry_number: usize,
    /// The branch that owns the account.
    pub branch: &'a str,
    /// The numeric code of the currency or other asset.
    pub ledger: u32,
    /// The account's number.
    pub account_number: &'a str,
    /// The account's name.
    pub account_name: &'a str,
    /// The debit amount.
    pub debit: Total,
    /// The credit amount.
    pub credit: Total,
    /// The number of transfers.
    pub transfer_count: u64,
    /// The effective date. Equals the journal's date except for backdated entries.
    pub effective_date: Day,
}

/// The journal of one business date.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DayJournal {
    /// The business date.
    pub day: Day,
    /// The entries, sorted by currency, then by both account numbers, then by effective date.
    pub entries: Vec<JournalEntry>,
}

impl DayJournal {
    /// Returns two lines per entry. An entry between two branches has four lines if the chart defines an
    /// inter-branch account, so that each branch balances on its own.
    pub fn lines<'a>(&self, chart: &'a Chart) -> Vec<JournalLine<'a>> {
        let mut lines = Vec::with_capacity(self.entries.len() * 2);
        let inter_branch = chart
            .inter_branch_account
            .as_deref()
            .and_then(|account_number| chart.accounts_with_number(account_number).next());
        for (index, entry) in self.entries.iter().enumerate() {
            let (debited, credited) =
                (&chart.accounts[entry.debit_chart_index], &chart.accounts[entry.credit_chart_index]);
            let zero = Total::default();
            let mut line =
                |branch: &'a str, (account_number, account_name): (&'a str, &'a str), is_debit: bool| {
                    let (debit, credit) = if is_debit { (entry.amount, zero) } else { (zero, entry.amount) };
                    let JournalEntry { ledger, transfer_count, effective_date, .. } = *entry;
                    lines.push(JournalLine {
                        entry_number: index + 1,
                        branch,
                        ledger,
                        account_number,
                        account_name,
                        debit,
                        credit,
                        transfer_count,
                        effective_date,
                    });
                };
            line(&debited.branch, (&debited.number, &debited.name), true);
            if let Some((_, inter_branch)) = inter_branch.filter(|_| debited.branch != credited.branch) {
                line(&debited.branch, (&inter_branch.number, &inter_branch.name), false);
                line(&credited.branch, (&inter_branch.number, &inter_branch.name), true);
            }
            line(&credited.branch, (&credited.number, &credited.name), false);
        }
        lines
    }
}

/// The attributes of an account that the journal needs.
#[derive(Clone, Copy)]
struct JournalAccount {
    code: u16,
    chart_index: usize,
}

/// The running totals of a journal being built.
#[derive(Default)]
struct JournalTotals {
    accounts: HashMap<AccountId, JournalAccount>,
    /// Keyed by ledger, the chart indexes of both accounts, and effective date.
    entries: BTreeMap<(u32, usize, usize, Day), (Total, u64)>,
    totals_by_account_code: TotalsByAccountCode,
}

/// Builds the journal of a closed day.
///
/// # Errors
/// Returns an [`AccountingError`] if the day is not closed, an account is not mapped in the chart, history is
/// corrupt, or the journal does not agree with the trial balance.
pub fn build_day_journal(
    books: &dyn Connection,
    chart: &Chart,
    day: Day,
) -> Result<DayJournal, AccountingError> {
    ensure_day_closed(books, day)?;
    let (mut tally, has_clearing) = sum_day_postings(books, chart, day, true)?;
    let opening =
        day.plus_days(-1).map(|before| trial_balance_totals(books, before)).transpose()?.unwrap_or_default();
    let closing = trial_balance_totals(books, day)?;
    if let Err(mismatch) = tally.check_against_trial_balance(&opening, &closing, false) {
        // On a day that began before behaviour version 6, the trial balance counts both records of a
        // cross-shard transfer, and so does the journal.
        if has_clearing
            && let Ok((unpaired, _)) = sum_day_postings(books, chart, day, false)
            && unpaired.check_against_trial_balance(&opening, &closing, false).is_ok()
        {
            tally = unpaired;
        } else if has_clearing || has_clearing_accounts(books, &opening)? {
            tally.check_against_trial_balance(&opening, &closing, true)?;
        } else {
            return Err(mismatch);
        }
    }
    Ok(DayJournal { day, entries: tally.into_entries(chart) })
}

/// Sums the postings that the business date has so far. More may follow at any moment, so they cannot be checked against
/// a trial balance and are not for export.
///
/// # Errors
/// Returns an [`AccountingError`] if an account is not mapped in the chart or history is corrupt.
pub fn build_provisional_journal(
    books: &dyn Connection,
    chart: &Chart,
    day: Day,
) -> Result<DayJournal, AccountingError> {
    Ok(DayJournal { day, entries: sum_day_postings(books, chart, day, true)?.0.into_entries(chart) })
}

/// Returns whether the totals include clearing accounts, which the trial balance of the next day may net.
fn has_clearing_accounts(
    books: &dyn Connection,
    totals: &TotalsByAccountCode,
) -> Result<bool, AccountingError> {
    for (ledger, code) in totals.keys().filter(|(_, code)| *code == CLEARING_ACCOUNT_CODE) {
        if accounts_with_code(books, *ledger, *code)?.iter().any(|account| is_clearing(account.id)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Sums a day's postings. Also returns whether it has tried to pair any records of cross-shard transfers.
fn sum_day_postings(
    books: &dyn Connection,
    chart: &Chart,
    day: Day,
    pairs_legs: bool,
) -> Result<(JournalTotals, bool), AccountingError> {
    let period = Period::Booked { first: BusinessDate::from(day), last: BusinessDate::from(day) };
    let request = ExportRequest { period, ..ExportRequest::default() };
    let (mut tally, mut legs, mut after) = (JournalTotals::default(), UnpairedLegs::default(), None);
    loop {
        let page = books.export(request.clone(), after)?;
        if !page.errors.is_empty() {
            return Err(AccountingError::Corrupt(page.errors.join("; ")));
        }
        let postings = page.lines.iter().map(|(_, line)| line.record).filter(changes_posted_balances);
        let records: Vec<Transfer> = postings
            .filter_map(|record| if pairs_legs { legs.pair_cross_shard_leg(record) } else { Some(record) })
            .collect();
        tally.add_transfers(books, chart, day, &records)?;
        after = page.next_cursor;
        if after.is_none() {
            break;
        }
    }
    let has_clearing = legs.has_seen_clearing_posting;
    tally.add_transfers(books, chart, day, &legs.into_unpaired_legs())?;
    Ok((tally, has_clearing))
}

/// Returns the totals of the trial balance at the end of a day.
fn trial_balance_totals(books: &dyn Connection, day: Day) -> Result<TotalsByAccountCode, AccountingError> {
    let lines = books.trial_balance(Some(BusinessDate::from(day)))?;
    let sum = |line: &fen_ledger::reports::TrialBalanceLine| DebitsAndCredits {
        debits: line.debits,
        credits: line.credits,
    };
    Ok(lines.iter().map(|line| ((line.ledger, line.code), sum(line))).collect())
}

fn mismatch_error((ledger, code): (u32, u16), detail: &str) -> AccountingError {
    let currency = Currency::from_number(ledger)
        .map_or_else(|| ledger.to_string(), |currency| currency.code().to_owned());
    AccountingError::rejected(
        message!(
            "error-journal-and-trial-balance-do-not-agree",
            detail = format_args!("{currency}, accounts with code {code}: {detail}")
        ),
        message!("error-run-fen-verify-to-recalculate-all-totals"),
    )
}

impl JournalTotals {
    /// Looks up and caches the accounts that have not been seen yet.
    fn load_accounts(
        &mut self,
        books: &dyn Connection,
        chart: &Chart,
        records: &[Transfer],
    ) -> Result<(), AccountingError> {
        let sides = records.iter().flat_map(|record| [record.debit_account_id, record.credit_account_id]);
        let mut unseen: Vec<AccountId> = sides.filter(|id| !self.accounts.contains_key(id)).collect();
        unseen.sort_unstable();
        unseen.dedup();
        if unseen.is_empty() {
            return Ok(());
        }
        for (id, account) in unseen.iter().zip(books.accounts_per_shard(&unseen)?) {
            let account = account.ok_or_else(|| {
                AccountingError::Corrupt(format!("account {} has entries but cannot be found", id.get()))
            })?;
            let chart_index = chart_index(chart, ChartMappingKey::from_account(&account))?;
            self.accounts.insert(*id, JournalAccount { code: account.code.get(), chart_index });
        }
        Ok(())
    }

    fn add_transfers(
        &mut self,
        books: &dyn Connection,
        chart: &Chart,
        day: Day,
        records: &[Transfer],
    ) -> Result<(), AccountingError> {
        self.load_accounts(books, chart, records)?;
        for record in records {
            self.add_transfer(record, late::effective_date(record).unwrap_or(day));
        }
        Ok(())
    }

    fn add_transfer(&mut self, record: &Transfer, effective_date: Day) {
        let [debit, credit] =
            [record.debit_account_id, record.credit_account_id].map(|id| self.accounts[&id]);
        let ledger = record.ledger.get();
        let key = (ledger, debit.chart_index, credit.chart_index, effective_date);
        let (amount, transfers) = self.entries.entry(key).or_default();
        amount.add(record.amount);
        *transfers += 1;
        self.totals_by_account_code.entry((ledger, debit.code)).or_default().debits.add(record.amount);
        self.totals_by_account_code.entry((ledger, credit.code)).or_default().credits.add(record.amount);
    }

    /// Checks that the totals of the records match the movements of the accounts. The trial balance has only the
    /// balance of clearing accounts, so on a day with cross-shard transfers their code is checked by its balance.
    fn check_against_trial_balance(
        &self,
        opening: &TotalsByAccountCode,
        closing: &TotalsByAccountCode,
        has_clearing: bool,
    ) -> Result<(), AccountingError> {
        for key in self.totals_by_account_code.keys().chain(opening.keys()).chain(closing.keys()) {
            let [journal, opening, closing] = [&self.totals_by_account_code, opening, closing]
                .map(|sums| sums.get(key).copied().unwrap_or_default());
            if has_clearing && key.1 == CLEARING_ACCOUNT_CODE {
                let mut rest = DebitsAndCredits { debits: closing.credits, credits: closing.debits };
                rest.add_totals(&opening);
                rest.add_totals(&journal);
                if rest.debits == rest.credits {
                    continue;
                }
            }
            let balance = closing
                .movement_since(&opening)
                .ok_or_else(|| mismatch_error(*key, "the trial balance totals decreased during the day"))?;
            if journal != balance {
                let detail = format!(
                    "debits {} and credits {} in the journal, {} and {} in the trial balance, in minor units",
                    journal.debits, journal.credits, balance.debits, balance.credits
                );
                return Err(mismatch_error(*key, &detail));
            }
        }
        Ok(())
    }

    fn into_entries(self, chart: &Chart) -> Vec<JournalEntry> {
        let entry =
            |((ledger, debit_chart_index, credit_chart_index, effective_date), (amount, transfer_count))| {
                JournalEntry {
                    ledger,
                    debit_chart_index,
                    credit_chart_index,
                    amount,
                    transfer_count,
                    effective_date,
                }
            };
        let mut entries: Vec<JournalEntry> =
            self.entries.into_iter().map(entry).filter(|entry| entry.amount != Total::default()).collect();
        let name = |index: usize| (&chart.accounts[index].number, &chart.accounts[index].branch);
        entries.sort_by_key(|entry| {
            (
                entry.ledger,
                name(entry.debit_chart_index),
                name(entry.credit_chart_index),
                entry.effective_date,
            )
        });
        entries
    }
}
