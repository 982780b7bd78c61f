//! Papers of a loan: its schedule, and the letter to who is late.

use crate::fault::PaperFault;
use crate::paper::{Paper, PaperTable};
use crate::source::{PaperSource, account_name};
use crate::words::{PaperWords, fill};
use fen_book::AccountId;
use fen_terms::Day;
use fen_terms::shown::money;
use fen_workflows::figures::{id, money_in, read_id};
use fen_workflows::loan::{LoanPaper, Minor, ShownInstalment};

/// A loan with the account that it is repaid from.
pub(crate) struct LoanWithAccount {
    pub(crate) loan: LoanPaper,
    pub(crate) account: AccountId,
    pub(crate) ledger: u32,
    /// As people name it.
    pub(crate) name: String,
}

impl LoanWithAccount {
    pub(crate) fn money(&self, minor: Minor) -> String {
        money(self.ledger, minor.0)
    }

    fn money_in(&self, minor: Minor) -> String {
        money_in(self.ledger, minor.0.unsigned_abs())
    }
}

impl PaperSource<'_> {
    pub(crate) fn loan(&self, number: u128) -> Result<LoanWithAccount, PaperFault> {
        let name = id(number);
        let loan = self.books.loan(number)?;
        let loan = loan.ok_or_else(|| PaperFault::NotFound(format!("there is no loan {name}")))?;
        let account = AccountId::new(read_id(&loan.account_id).unwrap_or_default());
        let ledger = self.books.account(account)?.map_or(0, |account| account.ledger.get());
        Ok(LoanWithAccount { loan, account, ledger, name })
    }

    /// `12 % a year`.
    pub(crate) fn rate_of(&self, loan: &LoanPaper) -> Option<String> {
        let words = PaperWords::of(self.language);
        let sentence = match loan.rate_per.as_deref()? {
            "day" => words.rate_a_day,
            "month" => words.rate_a_month,
            _ => words.rate_a_year,
        };
        Some(fill(sentence, &[loan.rate.as_deref()?]))
    }

    /// All instalments of a loan, with what was paid of each.
    ///
    /// # Errors
    /// Where there is no such loan, or the books do not answer.
    pub fn schedule(&self, number: u128) -> Result<Paper, PaperFault> {
        let words = PaperWords::of(self.language);
        let found = self.loan(number)?;
        let loan = &found.loan;
        let mut paper = self.paper_for(found.account, words.schedule);
        paper.file_name = format!("schedule-{}", found.name);
        paper.fact(words.loan, found.name.clone());
        paper.fact(words.account, account_name(found.account));
        paper.fact(words.drawn, found.money_in(loan.drawn));
        paper.facts.extend(self.rate_of(loan).map(|rate| (words.rate.to_owned(), rate)));
        if let Some(cost) = &loan.annual_cost {
            paper.fact(words.yearly_cost, format!("{cost} %"));
        }
        let today = Day::parse(&loan.as_of).map_or_else(|| loan.as_of.clone(), |day| self.language.day(day));
        paper.fact(&fill(words.settles_today, &[&today]), found.money_in(loan.payoff));
        paper.text.extend(self.settings.own_text("schedule", self.language, &[]));
        paper.table = Some(instalments(words, &found, loan.instalments.iter()));
        Ok(paper)
    }

    /// The letter to a borrower who is late.
    ///
    /// # Errors
    /// Where there is no such loan, nothing of it is late, or the books do not answer.
    pub fn reminder(&self, number: u128) -> Result<Paper, PaperFault> {
        let words = PaperWords::of(self.language);
        let found = self.loan(number)?;
        let loan = &found.loan;
        if loan.overdue.total().0 <= 0 {
            return Err(PaperFault::NothingToSay(format!("nothing of loan {} is past due", found.name)));
        }
        let mut paper = self.paper_for(found.account, words.reminder);
        paper.file_name = format!("reminder-{}-{}", found.name, loan.as_of);
        let (amount, days) = (found.money_in(loan.overdue.total()), loan.days_past_due.to_string());
        let (account, name) =
            (account_name(found.account), paper.holder.first().cloned().unwrap_or_default());
        let day = Day::parse(&loan.as_of).map_or_else(String::new, |day| self.language.day(day));
        paper.fact(words.made_on, day.clone());
        paper.fact(words.loan, found.name.clone());
        let parts = [
            ("name", name.as_str()),
            ("amount", &amount),
            ("loan", &found.name),
            ("days", &days),
            ("account", &account),
            ("day", &day),
        ];
        if let Some(own) = self.settings.own_text("reminder", self.language, &parts) {
            paper.text.push(own);
        } else {
            paper.text.push(self.greeting(&name));
            paper.text.push(fill(words.reminder_text, &[&amount, &found.name, &days, &account]));
            paper.end.push(words.reminder_end.to_owned());
        }
        let late =
            loan.instalments.iter().filter(|row| row.due_on < loan.as_of && row.outstanding.total().0 > 0);
        paper.table = Some(instalments(words, &found, late));
        Ok(paper)
    }

    pub(crate) fn greeting(&self, name: &str) -> String {
        let words = PaperWords::of(self.language);
        if name.is_empty() { words.dear_customer.to_owned() } else { fill(words.dear, &[name]) }
    }
}

/// Rows of a schedule with their sums. What others bear, or the bank has waived, has a column where there is some.
pub(crate) fn instalments<'a>(
    words: &PaperWords,
    found: &LoanWithAccount,
    rows: impl Iterator<Item = &'a ShownInstalment>,
) -> PaperTable {
    let names =
        [words.principal, words.interest, words.fees, words.total, words.paid, words.borne, words.open];
    let figures = |row: &ShownInstalment| {
        let (due, paid, open) = (row.due.total().0, row.paid.total().0, row.outstanding.total().0);
        let fees = row.due.fees.0 + row.due.penalties.0;
        [row.due.principal.0, row.due.interest.0, fees, due, paid, due - paid - open, open]
    };
    let rows: Vec<(&ShownInstalment, [i128; 7])> = rows.map(|row| (row, figures(row))).collect();
    let is_told = |place: usize| place != 5 || rows.iter().any(|(_, figures)| figures[place] != 0);
    let told: Vec<usize> = (0..names.len()).filter(|place| is_told(*place)).collect();
    let heads = [words.row.to_owned(), words.due_on.to_owned()];
    let heads = heads.into_iter().chain(told.iter().map(|place| format!(">{}", names[*place])));
    let mut table =
        PaperTable::under(&heads.collect::<Vec<_>>().iter().map(String::as_str).collect::<Vec<_>>());
    let cells = |head: [String; 2], figures: &[i128; 7]| {
        let figures = told.iter().map(|place| found.money(Minor(figures[*place])));
        head.into_iter().chain(figures).collect::<Vec<String>>()
    };
    let mut sums = [0_i128; 7];
    for (row, figures) in &rows {
        sums.iter_mut().zip(figures).for_each(|(sum, figure)| *sum += figure);
        table.rows.push(cells([row.n.to_string(), row.due_on.clone()], figures));
    }
    table.push_strong(cells([String::new(), words.total.to_owned()], &sums));
    table
}
