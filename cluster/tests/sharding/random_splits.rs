//! Random requests on a cluster that stays on one shard and on a cluster that is split once or twice on the way.
//! `FEN_SHARDING_FIRST_SEED` and `FEN_SHARDING_SEEDS` select the seeds.
//!
//! A split copies all state to both shards, and exactly one of them must act on it. The requests leave
//! reservations, rules, holds, receivables, sweeps, deposits and loans open at the split, and the run continues
//! until the rules and receivables are due. Statuses are compared for each request, and balances and the trial
//! balance after each round. Statements are not compared: each shard posts its own discount accruals, and a split
//! voids and repeats the reservations that it separates.
//!
//! The requests avoid these documented exceptions:
//!
//! - After a split, the bank's accounts get no new rule, hold, sweep or debt. Those that have one, a deposit or a
//!   balance limit exchange payments only with the first shard.
//! - A sweep stays with one customer, and so does a remainder whose rule is set after a split.
//! - Shards round their own accruals, so a product is used on one shard only or accrues whole amounts. The
//!   discount on a sold receivable is a whole amount for each day.
//! - Days are closed one by one, and a request has one event.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::{BANK, CNY, pay};
use fen_book::{Account, AccountFlags, AccountId, Amount, Code, Transfer, TransferFlags};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

/// Each customer's quarter of the slots, and their index in it. The first split moves the quarters 3 and 4, and
/// the second moves quarter 2.
const CUSTOMERS: [(u32, usize); 6] = [(1, 0), (1, 1), (2, 0), (3, 0), (3, 1), (4, 0)];

// A customer's other accounts, as offsets from the current account's id.
const SAVINGS: u128 = 1;
const EARMARKED: u128 = 2;
const SWEEP_TARGET: u128 = 3;

// Pairs of the bank's accounts, as offsets from `BANK`. The second of each pair cannot be overdrawn.
const BANK_DEBTORS: [u128; 2] = [1, 2];
const BANK_FUNDS: [u128; 2] = [3, 4];
const BANK_DEPOSITS: [u128; 2] = [5, 6];

/// A loan product for all shards, whose daily interest is a whole amount. The others have their quarter's number.
const SHARED_PRODUCT_ID: u32 = 9;
const FIRST_CLOSED_DAY: u64 = 18;
const TERM_DAYS_MAX: u64 = 12;
/// Each round has every action once, in random order.
const ROUNDS: u64 = 14;
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Action {
    Pay,
    PayBankAccount,
    Reserve,
    PostOrVoid,
    SetRule,
    SetBankRule,
    Hold,
    Release,
    ConfirmReceivable,
    ConfirmBankDebt,
    AssignOrSell,
    PaySavings,
    SetSweep,
    Disburse,
    Repay,
    CloseDay,
}

const ACTIONS: [Action; 16] = [
    Action::Pay,
    Action::PayBankAccount,
    Action::Reserve,
    Action::PostOrVoid,
    Action::SetRule,
    Action::SetBankRule,
    Action::Hold,
    Action::Release,
    Action::ConfirmReceivable,
    Action::ConfirmBankDebt,
    Action::AssignOrSell,
    Action::PaySavings,
    Action::SetSweep,
    Action::Disburse,
    Action::Repay,
    Action::CloseDay,
];

pub(super) fn sibling(account: AccountId, offset: u128) -> AccountId {
    AccountId::new(account.get() + offset)
}

/// Formats a day of May or June 2026, counted from 1 May.
pub(super) fn date(day: u64) -> String {
    if day <= 31 { format!("2026-05-{day:02}") } else { format!("2026-06-{:02}", day - 31) }
}

pub(super) fn command(line: &Value) -> Request {
    Request::Json(line.to_string())
}

pub(super) fn payment(id: u64, (payer, payee): (AccountId, AccountId), amount: u64) -> Request {
    Request::Transfers(vec![pay(id.into(), payer, payee, amount.into())])
}

/// The random values from which an action's requests are built.
#[derive(Clone, Copy)]
struct Arguments {
    customer_index: usize,
    customer: AccountId,
    other_customer: AccountId,
    id: u64,
    amount: u64,
    due_day: u64,
    /// Selects among four forms of the action.
    variant: usize,
}

impl Arguments {
    fn payer_and_payee(self) -> (AccountId, AccountId) {
        match self.variant {
            0 => (BANK, self.customer),
            1 => (self.customer, BANK),
            _ => (self.customer, self.other_customer),
        }
    }
}

#[derive(Default)]
struct RequestGenerator {
    rng_state: u64,
    customers: Vec<AccountId>,
    /// The account at which a customer receives remainders and receivables, as an offset.
    payee_offset: u128,
    is_split: bool,
    last_id: u64,
    last_closed_day: u64,
    /// The id and amount of each open reservation.
    reservations: Vec<(u64, u64)>,
    holds: Vec<(AccountId, u64)>,
    /// The arguments of the customers' receivables that have not been assigned or sold.
    receivables: Vec<Arguments>,
    loans: Vec<u64>,
}

impl RequestGenerator {
    fn below(&mut self, end: u64) -> u64 {
        self.rng_state =
            self.rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.rng_state >> 33) % end
    }

    fn index(&mut self, length: usize) -> usize {
        usize::try_from(self.below(u64::try_from(length).unwrap())).unwrap()
    }

    fn arguments(&mut self) -> Arguments {
        let customer_index = self.index(CUSTOMERS.len());
        let other_index = (customer_index + 1 + self.index(CUSTOMERS.len() - 1)) % CUSTOMERS.len();
        self.last_id += 1;
        let amount = 1 + self.below(20_000);
        let due_day = self.last_closed_day + 1 + self.below(TERM_DAYS_MAX);
        let variant = self.index(4);
        let (customer, other_customer) = (self.customers[customer_index], self.customers[other_index]);
        Arguments { customer_index, customer, other_customer, id: self.last_id, amount, due_day, variant }
    }

    fn payee_account(&self, customer: AccountId) -> AccountId {
        sibling(customer, self.payee_offset)
    }

    /// Returns an action's requests, or none if it is not possible at this point.
    fn requests(&mut self, action: Action) -> Vec<Request> {
        let arguments = self.arguments();
        let Arguments { customer_index, customer, other_customer, id, amount, due_day, variant } = arguments;
        let rule = |account: AccountId, rest_to: AccountId| {
            command(&json!({"op": "set_rule", "account_id": account.to_string(), "until": date(due_day),
                "rest_to": rest_to.to_string()}))
        };
        let receivable = |debtor: AccountId, supplier: AccountId| {
            command(&json!({"op": "confirm_receivable", "id": id, "debtor_account_id": debtor.to_string(),
                "supplier_account_id": supplier.to_string(), "amount": amount, "due_on": date(due_day)}))
        };
        let request = match action {
            Action::SetBankRule | Action::ConfirmBankDebt if self.is_split => None,
            Action::Pay => Some(payment(id, arguments.payer_and_payee(), amount)),
            Action::PayBankAccount => {
                let customer = if self.is_split { self.customers[customer_index % 2] } else { customer };
                let bank = sibling(BANK, u128::from(1 + self.below(6)));
                Some(payment(id, if variant == 0 { (bank, customer) } else { (customer, bank) }, amount))
            }
            Action::Reserve => {
                self.reservations.push((id, amount));
                let (payer, payee) = arguments.payer_and_payee();
                Some(Request::Transfers(vec![reserve(id.into(), payer, payee, amount.into())]))
            }
            Action::PostOrVoid => self.post_or_void(arguments),
            Action::SetRule => {
                let payee = self.payee_account(if self.is_split { customer } else { other_customer });
                let fund = sibling(customer, EARMARKED);
                let rest_to = if variant == 0 { BANK } else { payee };
                return vec![payment(id, (customer, fund), amount), rule(fund, rest_to)];
            }
            Action::SetBankRule => {
                Some(rule(sibling(BANK, BANK_FUNDS[variant % 2]), self.payee_account(customer)))
            }
            Action::Hold => Some(self.hold(arguments)),
            Action::Release => self.release(),
            Action::ConfirmReceivable => {
                self.receivables.push(arguments);
                Some(receivable(customer, self.payee_account(other_customer)))
            }
            Action::ConfirmBankDebt => {
                Some(receivable(sibling(BANK, BANK_DEBTORS[variant % 2]), self.payee_account(other_customer)))
            }
            Action::AssignOrSell => self.assign_or_sell(arguments),
            Action::PaySavings => {
                let savings = sibling(customer, SAVINGS);
                let parties =
                    if variant == 0 { (savings, other_customer) } else { (other_customer, savings) };
                Some(payment(id, parties, amount))
            }
            Action::SetSweep => Some(self.set_sweep(arguments)),
            Action::Disburse => Some(self.disburse(arguments)),
            Action::Repay => self.repay(arguments),
            Action::CloseDay => {
                self.last_closed_day += 1;
                Some(command(&json!({"op": "day_end", "through": date(self.last_closed_day)})))
            }
        };
        request.into_iter().collect()
    }

    /// Leaves two reservations open, so that every split finds some.
    fn post_or_void(&mut self, arguments: Arguments) -> Option<Request> {
        if self.reservations.len() < 3 {
            return None;
        }
        let index = self.index(self.reservations.len());
        let (pending, reserved) = self.reservations.remove(index);
        let post = post_of_reservation(arguments.id.into(), pending.into());
        let flags = if arguments.variant == 0 { TransferFlags::VOID_PENDING_TRANSFER } else { post.flags };
        let amount = [0, reserved.div_ceil(2), reserved, reserved][arguments.variant];
        Some(Request::Transfers(vec![Transfer { flags, amount: Amount::new(u128::from(amount)), ..post }]))
    }

    fn hold(&mut self, arguments: Arguments) -> Request {
        let account = match arguments.variant {
            0 if !self.is_split => sibling(BANK, BANK_FUNDS[1]),
            1 => sibling(arguments.customer, EARMARKED),
            _ => arguments.customer,
        };
        self.holds.push((account, arguments.id));
        command(&json!({"op": "hold", "account_id": account.to_string(), "reference": arguments.id,
            "amount": arguments.amount}))
    }

    /// Leaves two holds in place, so that every split finds some.
    fn release(&mut self) -> Option<Request> {
        if self.holds.len() < 3 {
            return None;
        }
        let index = self.index(self.holds.len());
        let (account, reference) = self.holds.remove(index);
        Some(command(&json!({"op": "release", "account_id": account.to_string(), "reference": reference})))
    }

    /// Sells half of a receivable to the bank, or assigns it to a third customer.
    fn assign_or_sell(&mut self, arguments: Arguments) -> Option<Request> {
        let today = self.last_closed_day + 1;
        self.receivables.retain(|receivable| receivable.due_day > today);
        if self.receivables.is_empty() {
            return None;
        }
        let index = self.index(self.receivables.len());
        let receivable = self.receivables.remove(index);
        let amount = receivable.amount.div_ceil(2);
        let holder = self.payee_account(receivable.other_customer);
        let mut line = json!({"op": "sell_receivable", "id": arguments.id, "receivable_id": receivable.id,
            "from_account_id": holder.to_string(), "to_account_id": BANK.to_string(), "amount": amount});
        if arguments.variant < 2 {
            line["price"] = json!(amount - (receivable.due_day - today) * (amount / 400));
        } else {
            let parties = [receivable.customer, receivable.other_customer];
            let preferred = [arguments.customer, arguments.other_customer];
            let assignee = preferred.iter().chain(&self.customers).find(|one| !parties.contains(one))?;
            line["op"] = json!("pass_receivable");
            line["to_account_id"] = json!(assignee.to_string());
        }
        Some(command(&line))
    }

    fn set_sweep(&self, arguments: Arguments) -> Request {
        let [source, target] = if arguments.variant == 0 && !self.is_split {
            BANK_DEPOSITS.map(|offset| sibling(BANK, offset))
        } else {
            [SAVINGS, SWEEP_TARGET].map(|offset| sibling(arguments.customer, offset))
        };
        command(&json!({"op": "set_sweep", "account_id": source.to_string(), "to": target.to_string(),
            "ceiling": 90_000 + arguments.amount, "floor": 80_000 + arguments.amount}))
    }

    fn disburse(&mut self, arguments: Arguments) -> Request {
        let Arguments { customer_index, customer, id, amount, variant, .. } = arguments;
        let product_id = if variant == 0 {
            SHARED_PRODUCT_ID
        } else {
            self.loans.push(id);
            CUSTOMERS[customer_index].0
        };
        let principal = (10 + amount / 1_000) * 1_000;
        command(&json!({"op": "disburse", "id": id, "loan_id": id, "product_id": product_id,
            "account_id": customer.to_string(), "amount": principal}))
    }

    fn repay(&mut self, arguments: Arguments) -> Option<Request> {
        if self.loans.is_empty() {
            return None;
        }
        let index = self.index(self.loans.len());
        let (loan_id, amount) = (self.loans.remove(index), 1 + arguments.amount / 10);
        Some(command(&json!({"op": "repay", "id": arguments.id, "loan_id": loan_id, "amount": amount})))
    }
}

/// Starts two clusters of one shard, with funded accounts, products and deposits.
async fn start_bank(customers: &[AccountId]) -> SingleAndShardedClusters {
    let mut clusters = SingleAndShardedClusters::with_customers(1, customers, 1_000_000).await;
    let limited = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    let account =
        |id, code, flags| Account { id, ledger: CNY, code: Code::new(code), flags, ..Account::default() };
    let mut accounts = Vec::new();
    for customer in customers {
        for (offset, code) in [(SAVINGS, 11), (EARMARKED, 12), (SWEEP_TARGET, 13)] {
            accounts.push(account(sibling(*customer, offset), code, limited));
        }
    }
    for ([first, second], code) in [(BANK_DEBTORS, 21), (BANK_FUNDS, 23), (BANK_DEPOSITS, 25)] {
        accounts.push(account(sibling(BANK, first), code, AccountFlags::NONE));
        accounts.push(account(sibling(BANK, second), code + 1, limited));
    }
    let created = vec!["created"; accounts.len()];
    let funds = (2_000_000..).zip(&accounts).map(|(id, account)| pay(id, BANK, account.id, 100_000));
    let funds = Request::Transfers(funds.collect());
    clusters.expect(Request::Accounts(accounts), &created).await;
    clusters.expect(funds, &created).await;

    let mut lines = vec![
        json!({"op": "day_end", "through": date(FIRST_CLOSED_DAY)}),
        json!({"op": "put_product", "id": SHARED_PRODUCT_ID, "ledger": 156, "daily_rate": "0.1", "periods": 1,
            "period": {"unit": "month", "every": 12}}),
    ];
    for (quarter, auto_debit) in [(1_u32, true), (2, false), (3, true), (4, false)] {
        lines.push(
            json!({"op": "put_product", "id": quarter, "ledger": 156, "annual_rate": "18", "periods": 4,
            "period": {"unit": "day", "every": 5}, "auto_debit": auto_debit}),
        );
        lines.push(
            json!({"op": "put_deposit_product", "id": 300 + quarter, "ledger": 156, "annual_rate": "10",
            "posting": {"every": "month"}, "charges": {"monthly": "500"}}),
        );
    }
    let mut deposits = Vec::new();
    for (customer, (quarter, _)) in customers.iter().zip(CUSTOMERS) {
        deposits.extend([SAVINGS, SWEEP_TARGET].map(|offset| (sibling(*customer, offset), quarter)));
    }
    deposits.extend(BANK_DEPOSITS.map(|offset| (sibling(BANK, offset), 1)));
    for (id, quarter) in deposits {
        lines.push(json!({"op": "open_deposit", "account_id": id.to_string(), "product_id": 300 + quarter}));
    }
    for line in lines {
        clusters.expect(command(&line), &["created"]).await;
    }
    clusters
}

async fn run(seed: u64, payee_offset: u128) {
    let customers = CUSTOMERS.map(|(quarter, index)| customer_on_shard(quarter, 4, index));
    let mut clusters = start_bank(&customers).await;
    let mut generator = RequestGenerator {
        rng_state: seed,
        customers: customers.to_vec(),
        payee_offset,
        last_closed_day: FIRST_CLOSED_DAY,
        ..RequestGenerator::default()
    };
    // A round closes one day, so both splits precede the month-end.
    let first_split_round = 6 + generator.below(3);
    println!("seed {seed}: first split before round {first_split_round}");
    let (mut sent_count, mut rejections, mut successful_actions) = (0_usize, Vec::new(), BTreeSet::new());
    let last_round = ROUNDS + TERM_DAYS_MAX;
    for round in 0..=last_round {
        if round == first_split_round {
            clusters.add_shard(2).await;
            generator.is_split = true;
        } else if round == first_split_round + 2 && !seed.is_multiple_of(2) {
            clusters.add_shard(3).await;
        }
        let mut actions = if round < ROUNDS { ACTIONS.to_vec() } else { vec![Action::CloseDay] };
        while !actions.is_empty() {
            let action = actions.remove(generator.index(actions.len()));
            for request in generator.requests(action) {
                let result = clusters.send(request).await;
                let statuses = result.unwrap_or_else(|error| panic!("seed {seed}, round {round}: {error}"));
                sent_count += 1;
                if statuses == ["created"] {
                    successful_actions.insert(action);
                } else {
                    rejections.push((action, statuses));
                }
            }
        }
        if payee_offset != SAVINGS || round == last_round {
            let result = clusters.compare_balances(COMPARISON_TIMEOUT).await;
            assert_eq!(result, Ok(()), "seed {seed}, round {round}");
        }
    }
    // Two clusters that reject everything would also agree.
    assert_eq!(successful_actions, BTreeSet::from(ACTIONS), "seed {seed}: {rejections:?}");
    assert!(rejections.len() * 10 <= sent_count, "seed {seed}: {rejections:?}");
    clusters.stop().await;
}

pub(super) fn seeds(default: Range<u64>) -> Range<u64> {
    let number = |name: &str, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    number("FEN_SHARDING_FIRST_SEED", default.start)..number("FEN_SHARDING_SEEDS", default.end)
}

#[tokio::test(flavor = "multi_thread")]
async fn random_requests_around_a_split_give_the_results_of_one_shard() {
    for seed in seeds(1..2) {
        run(seed, 0).await;
    }
}

/// Remainders and receivables are paid into savings accounts, so their value dates affect the balances. An amount
/// due from another shard has a later booking date and accrues a day late, so only the final balances are compared.
#[tokio::test(flavor = "multi_thread")]
async fn amounts_due_after_a_split_earn_the_interest_of_one_shard() {
    for seed in seeds(0..1) {
        run(seed, SAVINGS).await;
    }
}
