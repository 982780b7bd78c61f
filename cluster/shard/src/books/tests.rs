//! Compares a ledger that is split into two shards with one that is never split, given the same customers,
//! payments, reservations, loans and days.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod bank_accounts;
mod clearing;
mod deposits;
mod discounts;
mod operations;
mod products;
mod setting_requests;

use super::split_command::SplitCommand;
use super::*;
use crate::coordinator::{Shards, confirm_rejections};
use crate::cross_shard_transfer::steps::{EventDisposition, LegEnd};
use crate::cross_shard_transfer::table::CrossShardStage;
use crate::kind;
use crate::transaction::PlacedTransfer;
use fen_api::records;
use fen_base::entry_batch::PackedCommand;
use fen_book::TimestampedStatus;
use fen_book::command::kind as book_kind;
use fen_book::home::Slot;
use fen_book::home::{Slots, owning_slot};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::control::{Role, control_account};
use fen_book::{AccountFlags, Amount, TimeoutSeconds};
use fen_json::command::{ExecCommand, parse_command};
use fen_ledger::{LoanNumber, ProductNumber, SealedAudit};
use fen_store::checkpoint::{PageId, PageStore};
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::journal::Journal;
use fen_store::wal::SegmentNumber;
use futures_util::FutureExt as _;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::Mutex;

const CNY_LEDGER: LedgerCode = LedgerCode::new(156);
const BANK_ACCOUNT: AccountId = AccountId::new((u64::MAX as u128) << 64 | 1);
/// One of the bank's own accounts that must not be overdrawn.
const NO_OVERDRAFT_BANK_ACCOUNT: AccountId = AccountId::new((u64::MAX as u128) << 64 | 2);
const SECOND_NS: u64 = 1_000_000_000;
const CUSTOMER_COUNT: u128 = 12;
const PRODUCT_ID: u128 = 7;

fn customer_account_id(number: u128) -> AccountId {
    AccountId::new((number + 1) << 64 | 1)
}

/// Returns the shard number for an index.
fn shard_number(index: usize) -> u32 {
    u32::try_from(index + 1).unwrap()
}

/// Returns the upper half of the slots.
fn moving_slots() -> Slots {
    let mut slots = Slots::NONE;
    for slot in 2_048..4_096 {
        slots.add(slot);
    }
    slots
}

fn staying_slots() -> Slots {
    let mut slots = Slots::NONE;
    for slot in 0..2_048 {
        slots.add(slot);
    }
    slots
}

fn create_shard_storage(disk: &Arc<dyn Disk>, dir: &str) -> (PageStore, Arc<Journal>) {
    let (checkpoint, journal) = (Path::new(dir).join("checkpoint"), Path::new(dir).join("journal"));
    disk.create_dir(&checkpoint).unwrap();
    disk.create_dir(&journal).unwrap();
    (
        PageStore::open(disk.clone(), &checkpoint).unwrap(),
        Arc::new(Journal::open(disk.clone(), &journal).unwrap()),
    )
}

/// Makes the copy that a replica of the child starts from.
fn copy_for_child_shard(books: &mut ShardLedger, number: u32) -> ShardLedger {
    let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
    let (mut store, journal) = create_shard_storage(&disk, "copy");
    let (header, mut pages) = books.shard_mut().freeze(SegmentNumber::FIRST);
    while let Some(more) = books.shard_mut().take_frozen(64) {
        pages.extend(more);
    }
    let mut draft = store.begin_draft().unwrap();
    for page in pages {
        draft.put_page(PageId { table: page.table.number(), page: page.page }, &page.bytes).unwrap();
    }
    draft.finish(header.as_bytes()).unwrap();
    let mut crossings = CrossShardTable::default();
    for page in books.cross_shard_transfers().to_checkpoint_pages() {
        crossings.restore(&page).unwrap();
    }
    let mut ownership = crate::slot_ownership::OwnershipPages::default();
    for page in books.slot_ownership().unwrap().to_checkpoint_pages() {
        ownership.push_page(&page).unwrap();
    }
    ShardLedger::new(
        number,
        Shard::restore(&store, journal).unwrap(),
        crossings,
        ownership.decode("the deeds").unwrap(),
    )
}

/// A bank with one or two shards.
struct TestBank {
    shards: Vec<ShardLedger>,
    now: u64,
    submitted_transfers: BTreeMap<TransferId, Transfer>,
}

/// A coordinator's access to the shards of a test bank.
struct BankShards<'a>(Mutex<&'a mut TestBank>);

impl Shards for BankShards<'_> {
    fn submit(&self, shard: u32, command: PackedCommand) -> impl Future<Output = CommandOutcome> {
        std::future::ready(self.0.lock().unwrap().try_apply(shard as usize - 1, command.kind, &command.body))
    }

    fn shard_of_slot(&self, slot: Slot) -> u32 {
        shard_number(usize::from(moving_slots().has(slot)))
    }

    fn nonce(&self) -> u128 {
        1
    }

    fn pause(&self, _earlier_pauses: u32) -> impl Future<Output = bool> {
        std::future::ready(false)
    }
}

impl TestBank {
    fn new() -> Self {
        let (store, journal) = create_shard_storage(&(Arc::new(MemoryDisk::new()) as Arc<dyn Disk>), "first");
        let first =
            ShardLedger::new(1, Shard::restore(&store, journal).unwrap(), CrossShardTable::default(), None);
        let mut bank = Self { shards: vec![first], now: SECOND_NS, submitted_transfers: BTreeMap::new() };
        let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
        let account =
            |id, flags| Account { id, ledger: CNY_LEDGER, code: Code::new(1), flags, ..Account::default() };
        let mut accounts =
            vec![account(BANK_ACCOUNT, AccountFlags::NONE), account(NO_OVERDRAFT_BANK_ACCOUNT, flags)];
        accounts.extend((0..CUSTOMER_COUNT).map(|number| account(customer_account_id(number), flags)));
        bank.apply(0, book_kind::CREATE_ACCOUNTS, accounts.as_bytes());
        for number in 0..CUSTOMER_COUNT {
            assert_eq!(
                bank.submit_transfer(sample_transfer(
                    100 + number,
                    BANK_ACCOUNT,
                    customer_account_id(number),
                    100_000
                )),
                Status::Created
            );
        }
        assert_eq!(
            bank.submit_transfer(sample_transfer(200, BANK_ACCOUNT, NO_OVERDRAFT_BANK_ACCOUNT, 500)),
            Status::Created
        );
        bank
    }

    fn apply(&mut self, shard: usize, number: u16, body: &[u8]) -> Bytes {
        self.try_apply(shard, number, body).unwrap()
    }

    fn try_apply(&mut self, shard: usize, number: u16, body: &[u8]) -> CommandOutcome {
        let mut aligned = vec![0_u128; body.len().div_ceil(16)];
        aligned.as_mut_bytes()[..body.len()].copy_from_slice(body);
        self.shards[shard].apply(self.now, number, &aligned.as_bytes()[..body.len()]).unwrap()
    }

    /// Returns the index of the shard that serves a customer.
    fn home_shard_index(&self, account: AccountId) -> usize {
        usize::from(self.shards.len() > 1 && moving_slots().contains_account(account))
    }

    /// Submits a transfer, post or void, and returns the final status that its client would receive.
    fn submit_transfer(&mut self, event: Transfer) -> Status {
        let original = self.submitted_transfers.get(&event.pending_id).copied().unwrap_or(event);
        let shard = usize::from(self.shards.len() > 1 && moving_slots().has(owning_slot(&original).unwrap()));
        let payee = self.home_shard_index(original.credit_account_id);
        let is_customer =
            fen_book::home::home(original.credit_account_id) != fen_book::home::Home::Everywhere;
        let is_cross_shard = event.pending_id.is_zero() && is_customer && payee != shard;
        let sent = if is_cross_shard { steps::mark_cross_shard(&event, shard_number(payee)) } else { event };
        self.submitted_transfers.entry(event.id).or_insert(event);
        let response = self.apply(shard, kind::RESERVE_ON_SOURCE, sent.as_bytes());
        let (result, state) = steps::decode_step_results(&response).unwrap()[0];
        let status = Status::from_number(result.status).unwrap();
        let decided = self.run_cross_shard_steps();
        match state {
            EventDisposition::InFlight if is_cross_shard => decided.get(&event.id).copied().unwrap(),
            EventDisposition::AlreadyDecided => Status::Exists,
            EventDisposition::Tentative => {
                let placed = PlacedTransfer::new(event, shard_number(shard), shard_number(payee));
                let rejected = [(placed, TimestampedStatus { timestamp: result.timestamp, status })];
                let shards = BankShards(Mutex::new(self));
                confirm_rejections(&shards, &rejected).now_or_never().unwrap().unwrap()[0].unwrap().status
            }
            EventDisposition::Final
            | EventDisposition::InFlight
            | EventDisposition::AlreadyInFlight
            | EventDisposition::RetryAfterDecision
            | EventDisposition::RetryNow
            | EventDisposition::NeedsPayeeAccountCode => status,
        }
    }

    /// Runs all pending cross-shard steps and returns the decisions.
    fn run_cross_shard_steps(&mut self) -> BTreeMap<TransferId, Status> {
        let mut decided = BTreeMap::new();
        for source in (0..self.shards.len()).cycle().take(2 * self.shards.len()) {
            while let Some((_, open)) = self.shards[source].due_transfers_after(0, 1).first().copied() {
                let pair = (open.source_shard(shard_number(source)), open.target_shard);
                let target = self.home_shard_index(open.transfer.credit_account_id);
                let id = open.transfer.id;
                if open.stage() == CrossShardStage::AwaitingTargetDecision {
                    let decisions = self.apply(
                        target,
                        kind::APPLY_LEG_ON_TARGET,
                        &steps::encode_step(pair, &[open.transfer]),
                    );
                    let response = self.apply(source, kind::DECIDE_ON_SOURCE, &decisions);
                    let status = steps::decode_step_results(&response).unwrap()[0].0.status;
                    decided.insert(id, Status::from_number(status).unwrap());
                    continue;
                }
                let is_post = open.stage() == CrossShardStage::Posting;
                let end = if is_post {
                    LegEnd::post(id, open.posted_amount_or_initiator)
                } else {
                    LegEnd::void(id)
                };
                let response = self.apply(target, kind::END_LEG_ON_TARGET, &steps::encode_step(pair, &[end]));
                assert_eq!(
                    records::unpack_results(&response).unwrap()[0].status,
                    0,
                    "the leg can be posted or voided"
                );
                self.apply(source, kind::RECORD_LEG_END_ON_SOURCE, id.as_bytes());
            }
        }
        decided
    }

    /// Applies a JSON loan command on one customer's shard, or on all shards.
    fn apply_loan_command(&mut self, customer_number: Option<u128>, json: &str) -> Vec<CommandOutcome> {
        let command = parse_command(&fen_json::parse(json).unwrap()).unwrap();
        let body = if let ExecCommand::PutProducts(products) = &command {
            LoanCommand::PutProduct(Box::new(products[0].clone()))
        } else if let ExecCommand::DayEnd(through) = command {
            LoanCommand::DayEnd { through, loans_max: 0 }
        } else if let ExecCommand::LoanEvents(_, events) = command {
            LoanCommand::Orders(
                events.into_iter().map(fen_json::loans::LoanEventRequest::into_command).collect(),
            )
        } else {
            panic!("not a loan command: {json}")
        };
        let shards = customer_number.map_or(0..self.shards.len(), |customer_number| {
            let home = self.home_shard_index(customer_account_id(customer_number));
            home..home + 1
        });
        shards.map(|shard| self.try_apply(shard, book_kind::LOANS, &body.encode())).collect()
    }

    /// Gives every customer a loan, part of which is repaid.
    fn lend_to_all_customers(&mut self) {
        self.apply_loan_command(None, PRODUCT_JSON);
        for number in 0..CUSTOMER_COUNT {
            let loan = format!(
                r#"{{"op":"disburse","id":"{}","loan_id":"{}","product_id":"7","account_id":"{}",
                "amount":"{}","effective_on":"2025-12-{:02}"}}"#,
                3_000 + number,
                900 + number,
                customer_account_id(number),
                10_007 + 31 * number,
                12 - number
            );
            self.apply_loan_command(Some(number), &loan);
        }
        self.apply_loan_command(None, r#"{"op":"day_end","through":"2026-01-20"}"#);
    }

    fn sum_balances_across_shards(&self, account: AccountId) -> [u128; 4] {
        let mut sum = [0; 4];
        for account in self
            .shards
            .iter()
            .flat_map(ShardLedger::served_accounts)
            .filter(|candidate| candidate.id == account)
        {
            let parts = [
                account.debits_pending,
                account.debits_posted,
                account.credits_pending,
                account.credits_posted,
            ];
            sum.iter_mut().zip(parts).for_each(|(sum, part)| *sum += part.get());
        }
        sum
    }

    fn advance_seconds(&mut self, seconds: u64) {
        self.now += seconds * SECOND_NS;
        for shard in 0..self.shards.len() {
            self.apply(shard, book_kind::PULSE, &[]);
        }
        self.run_cross_shard_steps();
    }

    /// Moves the second half of the customers to a new shard, running `between_steps` between the steps.
    fn split_shard(&mut self, mut between_steps: impl FnMut(&mut Self)) {
        let command = SplitCommand::new(2, staying_slots(), moving_slots());
        self.apply(0, kind::SPLIT_RELEASE_SLOTS, command.as_bytes());
        between_steps(self);
        let mut child = copy_for_child_shard(&mut self.shards[0], 2);
        let early = child.apply(self.now, kind::RESERVE_ON_SOURCE, &[]).unwrap();
        assert_eq!(early, Err(ServeError::Busy), "a copy accepts nothing before it has taken over");
        between_steps(self);
        let to_child = SplitCommand::new(1, staying_slots(), moving_slots());
        for _attempt in 0..2 {
            child.apply(self.now, kind::SPLIT_TAKE_OVER, to_child.as_bytes()).unwrap().unwrap();
            self.apply(0, kind::SPLIT_STOP_SERVING, command.as_bytes());
        }
        self.shards.push(child);
        self.apply(0, kind::SPLIT_RESUME, command.as_bytes());
        // A late command from a completed split changes nothing.
        let before = self.shards[0].state_digest();
        self.apply(0, kind::SPLIT_RELEASE_SLOTS, command.as_bytes());
        assert_eq!(self.shards[0].state_digest(), before);
    }
}

fn sample_transfer(id: u128, debit: AccountId, credit: AccountId, amount: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: debit,
        credit_account_id: credit,
        amount: Amount::new(amount),
        ledger: CNY_LEDGER,
        code: Code::new(1),
        ..Transfer::default()
    }
}

fn into_pending_transfer(timeout: u32, transfer: Transfer) -> Transfer {
    Transfer { flags: TransferFlags::PENDING, timeout: TimeoutSeconds::new(timeout), ..transfer }
}

fn post_or_void(id: u128, pending: u128, amount: Option<u128>) -> Transfer {
    let flags = match amount {
        Some(_) => TransferFlags::POST_PENDING_TRANSFER,
        None => TransferFlags::VOID_PENDING_TRANSFER,
    };
    let (pending_id, amount) = (TransferId::new(pending), Amount::new(amount.unwrap_or(0)));
    Transfer { id: TransferId::new(id), pending_id, amount, flags, ..Transfer::default() }
}

const PRODUCT_JSON: &str = r#"{"op":"put_product","id":"7","ledger":156,"daily_rate":"0.05","periods":5,
    "period":{"unit":"month","every":1},"amortisation":"equal_principal","day_count":"act/365",
    "rounding":{"mode":"half_even","to":"1"},"auto_debit":true}"#;

fn repayment_json(id: u128, customer_number: u128, amount: u128) -> String {
    format!(r#"{{"op":"repay","id":"{id}","loan_id":"{}","amount":"{amount}"}}"#, 900 + customer_number)
}

/// Applies the same event to an unsplit bank and a split one, and compares the results.
fn assert_same_result(unsplit: &mut TestBank, split: &mut TestBank, event: Transfer) {
    assert_eq!(split.submit_transfer(event), unsplit.submit_transfer(event), "{event:?}");
}

fn assert_same_state(unsplit: &TestBank, split: &TestBank) {
    for number in 0..CUSTOMER_COUNT {
        assert_eq!(
            split.sum_balances_across_shards(customer_account_id(number)),
            unsplit.sum_balances_across_shards(customer_account_id(number)),
            "customer {number}"
        );
        let view = |bank: &TestBank| {
            let book = bank.shards[bank.home_shard_index(customer_account_id(number))].shard().book();
            let view = book.loans().view(LoanNumber(900 + number), book.accounts());
            // Ignore the effects: the ids of automatic collections depend on the time.
            view.map(|view| fen_ledger::LoanView { effects: Vec::new(), ..view })
        };
        assert!(view(unsplit).is_some());
        assert_eq!(view(split), view(unsplit), "the loan of customer {number}");
    }
    assert_eq!(
        split.sum_balances_across_shards(BANK_ACCOUNT),
        unsplit.sum_balances_across_shards(BANK_ACCOUNT)
    );
    for role in Role::ALL {
        let account = control_account(ProductNumber(PRODUCT_ID), *role);
        let balance = |bank: &TestBank| {
            let [_, debits, _, credits] =
                bank.sum_balances_across_shards(account).map(|sum| i128::try_from(sum).unwrap());
            debits - credits
        };
        let tolerance = i128::from([Role::InterestAccrued, Role::InterestIncome].contains(role));
        assert!((balance(split) - balance(unsplit)).abs() <= tolerance, "{}", role.name());
    }
    for books in split.shards.iter().chain(&unsplit.shards) {
        let shard = books.shard();
        assert_eq!(shard.audit().faults, Vec::<String>::new());
        // The totals that replicas compute before a comparison can be reused for several comparisons.
        let mut sealed = SealedAudit::new(shard);
        sealed.sum_and_verify_until(&shard.audit_position(0));
        for _ in 0..2 {
            assert_eq!(sealed.finish(shard), shard.audit_sums());
        }
    }
}

#[test]
fn split_shards_match_an_unsplit_ledger() {
    let (mut unsplit, mut split) = (TestBank::new(), TestBank::new());
    let (moves, stays): (Vec<u128>, Vec<u128>) =
        (0..CUSTOMER_COUNT).partition(|number| moving_slots().contains_account(customer_account_id(*number)));
    assert!(moves.len() > 2 && stays.len() > 2, "{moves:?} {stays:?}");
    let [f, g] = [moves[0], moves[1]].map(customer_account_id);
    let [s, t] = [stays[0], stays[1]].map(customer_account_id);
    unsplit.lend_to_all_customers();
    split.lend_to_all_customers();
    // Reservations made before the split, between all kinds of parties. Some have a timeout.
    let reserved = [
        into_pending_transfer(0, sample_transfer(1, f, s, 10)),
        into_pending_transfer(0, sample_transfer(2, s, f, 20)),
        into_pending_transfer(50, sample_transfer(3, f, t, 30)),
        into_pending_transfer(50, sample_transfer(4, t, g, 40)),
        into_pending_transfer(0, sample_transfer(5, f, BANK_ACCOUNT, 50)),
        into_pending_transfer(0, sample_transfer(6, s, BANK_ACCOUNT, 60)),
        into_pending_transfer(50, sample_transfer(7, BANK_ACCOUNT, g, 70)),
        into_pending_transfer(0, sample_transfer(8, f, g, 80)),
        into_pending_transfer(0, sample_transfer(9, s, t, 90)),
        into_pending_transfer(0, sample_transfer(10, g, t, 100)),
        sample_transfer(11, f, s, 1),
        sample_transfer(12, s, f, 2),
    ];
    for event in reserved {
        assert_same_result(&mut unsplit, &mut split, event);
    }
    let mut id = 10_000;
    split.split_shard(|bank| {
        id += 10;
        for event in [
            sample_transfer(id, f, s, 1),
            sample_transfer(id, f, BANK_ACCOUNT, 1),
            sample_transfer(id, s, f, 1),
            post_or_void(id, 1, None),
        ] {
            let response = bank.try_apply(0, kind::RESERVE_ON_SOURCE, event.as_bytes());
            assert_eq!(response, Err(ServeError::Busy), "moving customers must wait: {event:?}");
        }
        assert_eq!(
            bank.apply_loan_command(Some(moves[0]), &repayment_json(id, moves[0], 5))[0],
            Err(ServeError::Busy)
        );
        assert_same_result(&mut unsplit, bank, sample_transfer(id + 1, s, t, 1));
        assert_same_result(&mut unsplit, bank, sample_transfer(id + 2, BANK_ACCOUNT, t, 1));
    });
    assert_same_state(&unsplit, &split);

    // Existing ids are recognised, whichever shards now serve payer and payee.
    for event in reserved {
        assert_same_result(&mut unsplit, &mut split, event);
    }
    let ends = [
        post_or_void(21, 1, Some(7)),
        post_or_void(22, 2, Some(20)),
        post_or_void(25, 5, Some(50)),
        post_or_void(26, 6, None),
        post_or_void(28, 8, Some(80)),
        post_or_void(29, 9, None),
        post_or_void(30, 10, None),
    ];
    for event in ends.into_iter().chain(ends) {
        assert_same_result(&mut unsplit, &mut split, event);
    }
    for event in [
        sample_transfer(41, f, t, 3),
        sample_transfer(42, t, g, 4),
        sample_transfer(43, f, BANK_ACCOUNT, 5),
        sample_transfer(44, BANK_ACCOUNT, s, 6),
        sample_transfer(45, f, s, 1 << 60),
    ] {
        assert_same_result(&mut unsplit, &mut split, event);
    }
    assert_same_state(&unsplit, &split);
    unsplit.advance_seconds(60);
    split.advance_seconds(60);
    assert_same_result(&mut unsplit, &mut split, post_or_void(51, 7, Some(70)));
    assert_same_state(&unsplit, &split);

    // Loans are repaid on their new shards, days are closed on both, and further borrowers are added.
    for (day, number) in ["2026-01-21", "2026-02-03", "2026-02-28"].into_iter().zip(0_u128..) {
        for bank in [&mut unsplit, &mut split] {
            for customer_number in [moves[0], stays[0]] {
                bank.apply_loan_command(
                    Some(customer_number),
                    &repayment_json(5_000 + 100 * number + customer_number, customer_number, 1_500),
                );
            }
            bank.apply_loan_command(None, &format!(r#"{{"op":"day_end","through":"{day}"}}"#));
        }
        assert_same_state(&unsplit, &split);
    }
    // The child cannot spend the parent's share of a pool a second time.
    assert_eq!(
        split.submit_transfer(sample_transfer(61, NO_OVERDRAFT_BANK_ACCOUNT, f, 400)),
        Status::ExceedsCredits
    );
    assert_eq!(
        split.submit_transfer(sample_transfer(62, NO_OVERDRAFT_BANK_ACCOUNT, s, 400)),
        Status::Created
    );
}

#[test]
fn aborted_split_leaves_customers_on_the_parent() {
    let (mut unsplit, mut split) = (TestBank::new(), TestBank::new());
    unsplit.lend_to_all_customers();
    split.lend_to_all_customers();
    let (moves, stays): (Vec<u128>, Vec<u128>) =
        (0..CUSTOMER_COUNT).partition(|number| moving_slots().contains_account(customer_account_id(*number)));
    let (f, s) = (customer_account_id(moves[0]), customer_account_id(stays[0]));
    let reserved = [
        into_pending_transfer(0, sample_transfer(1, f, s, 10)),
        into_pending_transfer(50, sample_transfer(2, s, f, 20)),
        into_pending_transfer(0, sample_transfer(3, f, BANK_ACCOUNT, 30)),
    ];
    for event in reserved {
        assert_same_result(&mut unsplit, &mut split, event);
    }
    let command = SplitCommand::new(2, staying_slots(), moving_slots());
    split.apply(0, kind::SPLIT_RELEASE_SLOTS, command.as_bytes());
    split.apply(0, kind::SPLIT_RESUME, command.as_bytes());
    for event in reserved.into_iter().chain([
        sample_transfer(4, f, s, 1),
        sample_transfer(5, s, f, 2),
        post_or_void(6, 1, Some(4)),
        post_or_void(7, 3, None),
    ]) {
        assert_same_result(&mut unsplit, &mut split, event);
    }
    unsplit.advance_seconds(60);
    split.advance_seconds(60);
    assert_same_state(&unsplit, &split);
}

#[test]
fn reservation_expiring_during_split_is_released_on_both_shards() {
    let (moves, stays): (Vec<u128>, Vec<u128>) =
        (0..CUSTOMER_COUNT).partition(|number| moving_slots().contains_account(customer_account_id(*number)));
    let (f, s) = (customer_account_id(moves[0]), customer_account_id(stays[0]));
    for (payer, payee) in [(f, s), (s, f)] {
        let mut bank = TestBank::new();
        assert_eq!(
            bank.submit_transfer(into_pending_transfer(3, sample_transfer(1, payer, payee, 10))),
            Status::Created
        );
        bank.split_shard(|bank| bank.now += 5 * SECOND_NS);
        // Like a leader, advance time only on shards that have an expiry due.
        for shard in 0..bank.shards.len() {
            if bank.shards[shard].next_expiry().is_some_and(|at| at <= bank.now) {
                bank.apply(shard, book_kind::PULSE, &[]);
            }
        }
        bank.run_cross_shard_steps();
        assert!(
            bank.shards
                .iter()
                .all(|shard| shard.cross_shard_transfers().is_empty() && shard.next_expiry().is_none())
        );
        assert_eq!(
            [bank.sum_balances_across_shards(payer), bank.sum_balances_across_shards(payee)],
            [[0, 0, 0, 100_000]; 2]
        );
    }
}

#[test]
fn timestamps_that_ran_ahead_converge_monotonically() {
    let mut bank = TestBank::new();
    bank.apply(0, kind::ACTIVATE_BEHAVIOUR, &time::CLOCK_SLEW_BEHAVIOUR_MIN.to_le_bytes());
    let clock = |bank: &TestBank| bank.shards[0].shard().book().clock().get();
    bank.advance_seconds(1);
    let started = bank.now;
    // A node whose clock is an hour ahead is briefly the leader.
    bank.advance_seconds(3_600);
    bank.now = started;
    let held = |bank: &TestBank| bank.sum_balances_across_shards(customer_account_id(1))[2];
    assert_eq!(
        bank.submit_transfer(into_pending_transfer(
            5,
            sample_transfer(900, BANK_ACCOUNT, customer_account_id(1), 10)
        )),
        Status::Created
    );
    assert_eq!(held(&bank), 10);
    let mut last = clock(&bank);
    for _second in 0..11 {
        bank.advance_seconds(1);
        assert!(clock(&bank) > last, "time advances");
        last = clock(&bank);
    }
    assert_eq!(held(&bank), 0, "a five-second reservation is not held for an hour");
    while clock(&bank) > bank.now + SECOND_NS {
        bank.advance_seconds(60);
        assert!(clock(&bank) > last, "time advances");
        last = clock(&bank);
    }
    assert!(bank.now - started < 2 * 3_700 * SECOND_NS, "an hour of skew is absorbed within two hours");
}

/// A copy that has not taken over rejects most commands before it reads them, so they must not be decoded earlier.
#[test]
fn malformed_commands_stop_a_replica_unless_it_rejects_them_first() {
    let mut bank = TestBank::new();
    bank.apply(
        0,
        kind::SPLIT_RELEASE_SLOTS,
        SplitCommand::new(2, staying_slots(), moving_slots()).as_bytes(),
    );
    let mut copy = copy_for_child_shard(&mut bank.shards[0], 2);
    let always_read = [
        kind::SLOT_CHECKED,
        kind::IDENTIFIED_SETTING,
        kind::DAY_END_WITH_LOAN_IDS,
        kind::CONDITIONAL_PRODUCT,
        kind::SPLIT_TAKE_OVER,
        kind::CUSTOMER_RECORDS,
        kind::RECOVERED_RECEIVABLE_PAYMENT,
        kind::SET_CALLER,
    ];
    for number in always_read {
        assert!(copy.apply(bank.now, number, &[0xff]).is_err(), "kind {number}");
    }
    let read_if_served = [
        kind::CHANGE_FORWARDING_RECORDS,
        kind::ADVANCE_BACKFILL_STAGE,
        kind::LENDING_QUOTA,
        kind::DECIDE_ON_SOURCE,
        kind::ACTIVATE_BEHAVIOUR,
        kind::REPLACE_GRANTS,
        kind::DAILY_ALLOWANCE,
        u16::MAX,
    ];
    for number in read_if_served {
        assert_eq!(copy.apply(bank.now, number, &[0xff]).unwrap(), Err(ServeError::Busy), "kind {number}");
        assert!(bank.shards[0].apply(bank.now, number, &[0xff]).is_err(), "kind {number}");
    }
}
