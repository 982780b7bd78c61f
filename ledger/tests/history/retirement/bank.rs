//! Two shards that receive the same commands. One takes checkpoints and retires loans; the other never does.

use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::decision::{CreditDecision, DecisionCause, DecisionOutcome, Score, ScoreScale};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::event::ChargeKind;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, OriginationData};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::microfinance::MicrofinanceAction;
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::slots::hash_of;
use fen_book::snapshot::Table;
use fen_book::{
    Account, AccountId, Amount, Behaviour, BusinessDate, Code, Command, LedgerCode, LoanNumber,
    ProductNumber, Reply, Timestamp, Transfer, TransferId,
};
use fen_ledger::shard::Shard;
use fen_store::checkpoint::{PageId, PageStore};
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::journal::Journal;
use fen_store::wal::{LogIndex, SegmentNumber};
use fen_terms::{Amortisation, Day, Percent, Period, PeriodUnit, Rate};
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use zerocopy::IntoBytes;

pub(super) type TestResult<T> = Result<T, Box<dyn Error>>;

const CNY: LedgerCode = LedgerCode::new(156);
const PRODUCT: u128 = 7;
pub(super) const BORROWERS: u128 = 40;
/// 5 January 2026.
const FIRST_DAY: i32 = 20_458;

pub(super) fn borrower(number: u128) -> AccountId {
    AccountId::new((number % BORROWERS + 10) << 64 | 1)
}

/// A shard on a disk. The journal is on another disk and stays empty, because the tests post less than a chunk.
pub(super) struct Replica {
    pub(super) shard: Shard,
    pub(super) store: PageStore,
}

impl Replica {
    pub(super) fn open(disk: &MemoryDisk) -> TestResult<Self> {
        let (disk, journal_disk): (Arc<dyn Disk>, Arc<dyn Disk>) =
            (Arc::new(disk.clone()), Arc::new(MemoryDisk::new()));
        let store = PageStore::open(disk, Path::new("checkpoint"))?;
        let shard = Shard::restore(&store, Arc::new(Journal::open(journal_disk, Path::new("journal"))?))?;
        Ok(Self { shard, store })
    }

    pub(super) fn apply(&mut self, command: &Command<'_>) -> TestResult<Reply> {
        let index = LogIndex::new(self.shard.applied().get() + 1);
        let timestamp = self.shard.book().clock().get() + u64::try_from(command.timestamp_count())?.max(1);
        Ok(self.shard.apply(index, command, Timestamp::new(timestamp))?)
    }

    /// Writes a checkpoint, during which `meanwhile` runs.
    pub(super) fn checkpoint(&mut self, meanwhile: impl FnOnce(&mut Self)) -> TestResult<()> {
        let (header, mut pages) = self.shard.freeze(SegmentNumber::FIRST);
        meanwhile(self);
        while let Some(more) = self.shard.catch_storage_failure(|shard| shard.take_frozen(3))? {
            pages.extend(more);
        }
        let previous = self.store.pin_current_generation();
        let mut draft = self.store.begin_draft()?;
        for (id, _) in previous.pages() {
            if Table::REWRITTEN_BY_EVERY_CHECKPOINT.iter().any(|table| table.number() == id.table) {
                draft.remove(id);
            }
        }
        for page in pages {
            draft.put_page(PageId { table: page.table.number(), page: page.page }, &page.bytes)?;
        }
        draft.finish(header.as_bytes())?;
        self.shard.attach_checkpoint(self.store.pin_current_generation());
        Ok(())
    }

    pub(super) fn retire(&mut self) -> TestResult<()> {
        while self.shard.run_retirement_step()? {}
        Ok(())
    }
}

pub(super) struct Bank {
    pub(super) disk: MemoryDisk,
    pub(super) evicting_replica: Replica,
    pub(super) reference_replica: Replica,
    /// The disbursement of every loan, and every other operation that was sent.
    pub(super) disbursements: Vec<LoanOperation>,
    other_loan_operations: Vec<LoanOperation>,
    /// The confirmation and an assignment of every receivable.
    receivable_operations: Vec<AgreementOperation>,
    today: i32,
    rng_counter: u128,
}

impl Bank {
    pub(super) fn new(seed: u128, behaviour: Behaviour) -> Self {
        let disk = MemoryDisk::new();
        let (evicting_replica, reference_replica) =
            (Replica::open(&disk).unwrap(), Replica::open(&MemoryDisk::new()).unwrap());
        let (disbursements, other_loan_operations) = (Vec::new(), Vec::new());
        let mut bank = Self {
            disk,
            evicting_replica,
            reference_replica,
            disbursements,
            other_loan_operations,
            receivable_operations: Vec::new(),
            today: FIRST_DAY,
            rng_counter: seed << 64,
        };
        bank.apply(&Command::Behave(&behaviour));
        let (cash, code) = (AccountId::new(1), Code::new(1));
        let account = |id| Account { id, ledger: CNY, code, ..Account::default() };
        let accounts: Vec<Account> = (0..BORROWERS).map(borrower).chain([cash]).map(account).collect();
        bank.apply(&Command::CreateAccounts(&accounts));
        // The first borrower has nothing to pay interest from, and falls into arrears.
        let deposit = |number| Transfer {
            id: TransferId::new(number),
            debit_account_id: cash,
            credit_account_id: borrower(number),
            amount: Amount::new(1 << 40),
            ledger: CNY,
            code,
            ..Transfer::default()
        };
        bank.apply(&Command::CreateTransfers(&(1..BORROWERS).map(deposit).collect::<Vec<_>>()));
        let terms = SpecifiedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualPrincipal),
            rate: Percent::parse("0.05").map(Rate::daily),
            ..SpecifiedTerms::default()
        };
        let product = Product { id: PRODUCT, ledger: CNY, terms, collects: true, ..Product::default() };
        bank.send(&LoanCommand::PutProduct(Box::new(product)));
        bank
    }

    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.rng_counter += 1;
        usize::try_from(hash_of(self.rng_counter)).unwrap() % bound
    }

    /// Returns an unused id. The ids are in no order.
    fn new_id(&mut self) -> u128 {
        self.rng_counter += 1;
        u128::from(hash_of(self.rng_counter)) << 32 | (self.rng_counter & 0xffff_ffff) | 1 << 70
    }

    /// Applies a command to both shards, whose replies must be equal.
    pub(super) fn apply(&mut self, command: &Command<'_>) -> Reply {
        let reply = self.reference_replica.apply(command).unwrap();
        assert_eq!(self.evicting_replica.apply(command).unwrap(), reply);
        reply
    }

    pub(super) fn send(&mut self, command: &LoanCommand) -> LoanReply {
        let Reply::Loans(reply) = self.apply(&Command::Loans(&command.encode())) else {
            panic!("wrong reply")
        };
        reply
    }

    /// Lets the borrowers of all loans that were written off borrow again.
    fn allow_new_loans(&mut self) {
        let book = self.reference_replica.shard.book();
        let allow = |order: &LoanOperation| {
            let act =
                AgreementAction::Microfinance(MicrofinanceAction::AllowNewLoans { loan_id: order.loan_id });
            let account_id = book.borrower_of(order.loan_id)?;
            Some(AgreementOperation { account_id, effective_on: BusinessDate::default(), act })
        };
        let write_offs = self.other_loan_operations.iter().filter(|order| order.act == LoanAction::WriteOff);
        let orders: Vec<AgreementOperation> = write_offs.filter_map(allow).collect();
        for batch in orders.chunks(32) {
            self.apply(&Command::Agreements(&AgreementCommand::Orders(batch.to_vec()).encode()));
        }
    }

    /// Disburses loans after a decision on each. One in sixteen runs for years, and the others for a month or two.
    pub(super) fn lend(&mut self, count: usize) {
        self.allow_new_loans();
        let (mut decisions, mut orders) = (Vec::new(), Vec::new());
        for _ in 0..count {
            let (id, loan_id) = (self.new_id(), self.new_id());
            let account_id = borrower(u128::try_from(self.below(1_000)).unwrap());
            let periods = if self.below(16) == 0 { 60 } else { [1, 2][self.below(2)] };
            let opening = Opening {
                product_id: ProductNumber(PRODUCT),
                account_id,
                amount: Amount::new(100_000),
                terms: SpecifiedTerms { periods: Some(periods), ..SpecifiedTerms::default() },
                facts: OriginationData { decision: loan_id, ..OriginationData::default() },
                merchant: None,
            };
            let (effective_on, act) =
                (BusinessDate::new(self.today), LoanAction::Disburse(Box::new(opening)));
            orders.push(LoanOperation { id, loan_id: LoanNumber(loan_id), effective_on, act });
            decisions.push(decision(loan_id, account_id));
        }
        self.apply(&Command::Agreements(&AgreementCommand::Orders(decisions).encode()));
        self.disbursements.extend_from_slice(&orders);
        self.send(&LoanCommand::Orders(orders));
    }

    /// Confirms receivables and assigns a part of each, then retries earlier orders. One in sixteen is due in years.
    pub(super) fn confirm_receivables(&mut self, count: usize) {
        let mut orders = Vec::new();
        for _ in 0..count {
            let (receivable_id, id) = (self.new_id(), self.new_id());
            let number = u128::try_from(self.below(30)).unwrap() + 1;
            let [account_id, from, to] = [0, 1, 2].map(|offset| borrower(number + offset));
            let due_on = Day::from_number(self.today + if self.below(16) == 0 { 900 } else { 20 }).unwrap();
            let (amount, late, is_elsewhere) = (Amount::new(5_000), LatePaymentTerms::default(), false);
            let passing = ReceivableAssignment { id, from, to, amount, with_recourse: true, is_elsewhere };
            let confirmation =
                ReceivableAction::Confirm { supplier: from, amount, due_on, is_elsewhere, late };
            for act in [confirmation, ReceivableAction::Pass(passing)] {
                let act = AgreementAction::Receivable(ReceivableOperation { receivable_id, act });
                orders.push(AgreementOperation { account_id, effective_on: BusinessDate::default(), act });
            }
        }
        self.receivable_operations.extend_from_slice(&orders);
        orders.extend(self.receivable_operations.iter().step_by(37).cloned());
        self.apply(&Command::Agreements(&AgreementCommand::Orders(orders).encode()));
    }

    /// Returns operations on loans of any age: retries, reused ids, reversals and new events.
    pub(super) fn random_operations(&mut self, count: usize) -> LoanCommand {
        let mut orders = Vec::new();
        for _ in 0..count {
            let (first, other) =
                (self.below(self.disbursements.len()), self.below(self.other_loan_operations.len() + 1));
            let first = self.disbursements[first].clone();
            let other = self.other_loan_operations.get(other).unwrap_or(&first).clone();
            let (id, effective_on) = (self.new_id(), BusinessDate::new(self.today));
            let on = |loan_id, act| LoanOperation { id, loan_id, effective_on, act };
            let (account_id, amount) = (AccountId::ZERO, Amount::new(700));
            let order = match self.below(10) {
                0 => first,
                1 => other,
                2 => on(first.loan_id, first.act),
                3 => LoanOperation { loan_id: LoanNumber(id), effective_on, ..first },
                4 => on(LoanNumber::ZERO, LoanAction::Reverse { event_id: other.id }),
                5 => on(first.loan_id, LoanAction::Repay { account_id, amount, in_advance: None }),
                6 => on(first.loan_id, LoanAction::Chargeback { account_id, amount }),
                7 => on(
                    first.loan_id,
                    LoanAction::Charge { kind: ChargeKind::Fee, amount, due_on: effective_on },
                ),
                8 => on(first.loan_id, LoanAction::Recover { account_id, amount }),
                _ => on(first.loan_id, LoanAction::WriteOff),
            };
            orders.push(order);
        }
        self.other_loan_operations.extend_from_slice(&orders);
        LoanCommand::Orders(orders)
    }

    pub(super) fn close_days(&mut self, days: i32) {
        self.today += days;
        let command = LoanCommand::DayEnd { through: BusinessDate::new(self.today - 1), loans_max: 0 };
        while matches!(self.send(&command), LoanReply::DayEnd(reply) if !reply.is_done) {}
    }
}

pub(super) fn decision(id: u128, account_id: AccountId) -> AgreementOperation {
    let decision = CreditDecision {
        id,
        model: [1; 32],
        policy: [2; 32],
        features: [3; 32],
        hash: [4; 32],
        outcome: DecisionOutcome::Approve,
        cause: DecisionCause::Score,
        scale: ScoreScale::Points,
        score: "440".parse::<Score>().unwrap(),
        ledger: CNY,
        amount: Amount::new(100_000),
        limit: Amount::new(100_000_000),
        annual_rate: None,
        periods: None,
        shared: Vec::new(),
        sandbox: None,
    };
    let act = AgreementAction::Decide(Box::new(decision));
    AgreementOperation { account_id, effective_on: BusinessDate::default(), act }
}
