//! The day's journal: what was posted on a business date, summed by the accounts of the chart on either side.
//!
//! It is made of the records of the day, one by one, and then held against the trial balances of that day and the one before:
//! **code by code, ledger by ledger, they must agree to the last minor unit**, or there is no journal. Only closed days have one,
//! so it is the same whenever it is asked for. [Late entries](crate::late) stand in the journal of the day on which they were booked, each
//! with the day that it counts on.
//!
//! Memory: what is needed of each account that had an entry on the day.

use crate::chart::Chart;
use crate::days::{date, must_be_closed};
use crate::fault::AccountingFault;
use crate::held::{BalanceSource, moves};
use crate::late;
use crate::statements::placed;
use crate::sum::DebitsAndCredits;
use fen_book::{AccountId, BusinessDate};
use fen_connection::Connection;
use fen_ledger::export::ExportAsked;
use fen_ledger::{Period, Total, Transfer};
use fen_terms::{Currency, Day};
use std::collections::{BTreeMap, HashMap};

/// All transfers of a day that debit one account of the chart, credit another, and count on the same day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JournalEntry {
    /// The currency, or another asset, by its number.
    pub ledger: u32,
    /// Debited, by its place in the chart.
    pub debit: usize,
    /// Credited.
    pub credit: usize,
    /// How much.
    pub amount: Total,
    /// In how many transfers.
    pub transfers: u64,
    /// The day they count on: that of the journal, but for late entries.
    pub counts_on: Day,
}

/// One side of an entry, as accounting systems take them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct JournalLine<'a> {
    /// Which entry of the day; the lines of one balance.
    pub entry: usize,
    /// Whose it is.
    pub branch: &'a str,
    /// The currency, or another asset, by its number.
    pub ledger: u32,
    /// The account's number.
    pub number: &'a str,
    /// What it is called.
    pub name: &'a str,
    /// What it is debited.
    pub debit: Total,
    /// What it is credited.
    pub credit: Total,
    /// In how many transfers.
    pub transfers: u64,
    /// The day it counts on: that of the journal, but for late entries.
    pub counts_on: Day,
}

/// The journal of a day.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DayJournal {
    /// The day.
    pub day: Day,
    /// By currency, then by the numbers of both accounts, then by the day they count on.
    pub entries: Vec<JournalEntry>,
}

impl DayJournal {
    /// Both sides of each entry. Where an entry goes from one branch to another and the chart says through which account, there
    /// are four: each branch's books balance by themselves.
    pub fn lines<'a>(&self, chart: &'a Chart) -> Vec<JournalLine<'a>> {
        let mut lines = Vec::with_capacity(self.entries.len() * 2);
        let between = chart.between_branches.as_deref().and_then(|number| chart.numbered(number).next());
        for (place, entry) in self.entries.iter().enumerate() {
            let (debited, credited) = (&chart.accounts[entry.debit], &chart.accounts[entry.credit]);
            let nothing = Total::default();
            let mut line = |branch: &'a str, (number, name): (&'a str, &'a str), is_debit: bool| {
                let (debit, credit) =
                    if is_debit { (entry.amount, nothing) } else { (nothing, entry.amount) };
                let JournalEntry { ledger, transfers, counts_on, .. } = *entry;
                lines.push(JournalLine {
                    entry: place + 1,
                    branch,
                    ledger,
                    number,
                    name,
                    debit,
                    credit,
                    transfers,
                    counts_on,
                });
            };
            line(&debited.branch, (&debited.number, &debited.name), true);
            if let Some((_, between)) = between.filter(|_| debited.branch != credited.branch) {
                line(&debited.branch, (&between.number, &between.name), false);
                line(&credited.branch, (&between.number, &between.name), true);
            }
            line(&credited.branch, (&credited.number, &credited.name), false);
        }
        lines
    }
}

/// What the journal has to know of an account.
#[derive(Clone, Copy)]
struct JournalAccount {
    code: u16,
    place: usize,
}

/// What is being summed.
#[derive(Default)]
struct JournalTally {
    known: HashMap<AccountId, JournalAccount>,
    /// By ledger, the places of both accounts, and the day they count on.
    entries: BTreeMap<(u32, usize, usize, Day), (Total, u64)>,
    by_code: BTreeMap<(u32, u16), DebitsAndCredits>,
}

/// The journal of a closed day.
///
/// # Errors
/// Any [`AccountingFault`]: the day is not closed, something has no place in the chart, history is damaged, or the journal does
/// not agree with the trial balance.
pub fn day(books: &dyn Connection, chart: &Chart, day: Day) -> Result<DayJournal, AccountingFault> {
    must_be_closed(books, day)?;
    let period = Period::Booked { first: date(day), last: date(day) };
    let asked = ExportAsked { period, ..ExportAsked::default() };
    let (mut tally, mut after) = (JournalTally::default(), None);
    loop {
        let page = books.export(asked.clone(), after)?;
        if !page.faults.is_empty() {
            return Err(AccountingFault::Damaged(page.faults.join("; ")));
        }
        let records: Vec<Transfer> = page.lines.iter().map(|(_, line)| line.record).filter(moves).collect();
        tally.learn(books, chart, &records)?;
        for record in &records {
            tally.add(record, late::counts_on(record).unwrap_or(day));
        }
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    tally.must_agree(&moved(books, day)?)?;
    Ok(DayJournal { day, entries: tally.into_entries(chart) })
}

/// What the trial balance of a day has more than that of the day before, by ledger and code.
fn moved(
    books: &dyn Connection,
    day: Day,
) -> Result<BTreeMap<(u32, u16), DebitsAndCredits>, AccountingFault> {
    let balances = |date: BusinessDate| -> Result<BTreeMap<(u32, u16), DebitsAndCredits>, AccountingFault> {
        let lines = books.trial_balance(Some(date))?;
        let sum = |line: &fen_ledger::reports::TrialBalanceLine| DebitsAndCredits {
            debits: line.debits,
            credits: line.credits,
        };
        Ok(lines.iter().map(|line| ((line.ledger, line.code), sum(line))).collect())
    };
    let mut moved = balances(date(day))?;
    let before = day.plus_days(-1).map(|before| balances(date(before))).transpose()?.unwrap_or_default();
    for (key, earlier) in before {
        let sum = moved.entry(key).or_default();
        *sum = sum.since(&earlier).ok_or_else(|| disagree(key, "the trial balance fell within the day"))?;
    }
    Ok(moved)
}

fn disagree((ledger, code): (u32, u16), what: &str) -> AccountingFault {
    let currency =
        Currency::from_number(ledger).map_or_else(|| ledger.to_string(), |known| known.code().to_owned());
    AccountingFault::refused(
        format!(
            "the journal and the trial balance do not agree: {currency}, accounts with code {code}: {what}"
        ),
        "`fen verify` adds everything up again and names what is wrong",
    )
}

impl JournalTally {
    /// Looks up the accounts that are met for the first time.
    fn learn(
        &mut self,
        books: &dyn Connection,
        chart: &Chart,
        records: &[Transfer],
    ) -> Result<(), AccountingFault> {
        let sides = records.iter().flat_map(|record| [record.debit_account_id, record.credit_account_id]);
        let mut new: Vec<AccountId> = sides.filter(|id| !self.known.contains_key(id)).collect();
        new.sort_unstable();
        new.dedup();
        if new.is_empty() {
            return Ok(());
        }
        for (id, account) in new.iter().zip(books.accounts(new.clone())?) {
            let account = account.ok_or_else(|| {
                AccountingFault::Damaged(format!("account {} has entries and cannot be found", id.get()))
            })?;
            let place = placed(chart, BalanceSource::of(&account))?;
            self.known.insert(*id, JournalAccount { code: account.code.get(), place });
        }
        Ok(())
    }

    fn add(&mut self, record: &Transfer, counts_on: Day) {
        let [debit, credit] = [record.debit_account_id, record.credit_account_id].map(|id| self.known[&id]);
        let ledger = record.ledger.get();
        let key = (ledger, debit.place, credit.place, counts_on);
        let (amount, transfers) = self.entries.entry(key).or_default();
        amount.add(record.amount);
        *transfers += 1;
        self.by_code.entry((ledger, debit.code)).or_default().debits.add(record.amount);
        self.by_code.entry((ledger, credit.code)).or_default().credits.add(record.amount);
    }

    /// Holds the sums of the records against those of the accounts.
    fn must_agree(&self, moved: &BTreeMap<(u32, u16), DebitsAndCredits>) -> Result<(), AccountingFault> {
        for key in self.by_code.keys().chain(moved.keys()) {
            let [journal, balance] =
                [&self.by_code, moved].map(|sums| sums.get(key).copied().unwrap_or_default());
            if journal != balance {
                let what = format!(
                    "debits {} and credits {} in the journal, {} and {} in the trial balance, in minor units",
                    journal.debits, journal.credits, balance.debits, balance.credits
                );
                return Err(disagree(*key, &what));
            }
        }
        Ok(())
    }

    fn into_entries(self, chart: &Chart) -> Vec<JournalEntry> {
        let entry = |((ledger, debit, credit, counts_on), (amount, transfers))| JournalEntry {
            ledger,
            debit,
            credit,
            amount,
            transfers,
            counts_on,
        };
        let mut entries: Vec<JournalEntry> =
            self.entries.into_iter().map(entry).filter(|entry| entry.amount != Total::default()).collect();
        let name = |place: usize| (&chart.accounts[place].number, &chart.accounts[place].branch);
        entries.sort_by_key(|entry| (entry.ledger, name(entry.debit), name(entry.credit), entry.counts_on));
        entries
    }
}
