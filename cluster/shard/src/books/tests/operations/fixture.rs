//! A test bank whose customers, Anna, the shop and the mill, are on two shards or will be after a split, and
//! the state that can be observed for Anna.

use super::*;
use fen_api::wire;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::receivables::order::{ReceivableAction, ReceivableOperation};
use fen_terms::Day;
use prost::Message;

/// The amount that each operation moves.
pub(super) const OPERATION_AMOUNT: u128 = 100;
/// The dollar amount of an exchange.
pub(super) const EXCHANGE_DOLLAR_AMOUNT: u128 = 15;
/// The bank's dollar account.
const DOLLAR_POSITION: AccountId = AccountId::new((u64::MAX as u128) << 64 | 3);
const USD_LEDGER: LedgerCode = LedgerCode::new(840);
const LAST_CLOSED_DAY: &str = "2026-01-20";

/// The ids of the prerequisite and of the operation under test. The requests that establish a condition use the ids
/// after `PREREQUISITE_ID`.
pub(super) const PREREQUISITE_ID: u128 = 1_000;
pub(super) const TESTED_OPERATION_ID: u128 = 2_000;

/// The observable state after an operation.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct ObservedState {
    pub(super) customer_balance: i128,
    pub(super) second_account_balance: i128,
    pub(super) shop_balance: i128,
    pub(super) bank_balance: i128,
    /// Anna's dollar balance.
    pub(super) usd_balance: i128,
    /// The amount reserved on Anna's account.
    pub(super) reserved_amount: i128,
    /// Her payments to others this year, in yuan.
    pub(super) payments_this_year: i128,
    /// The amount spent under her account's spending rule, and the number of payments.
    pub(super) spending_rule_usage: (i128, i128),
    /// The total of the receivable parts that she holds.
    pub(super) receivable_parts_total: i128,
}

impl std::ops::Add for ObservedState {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            customer_balance: self.customer_balance + other.customer_balance,
            second_account_balance: self.second_account_balance + other.second_account_balance,
            shop_balance: self.shop_balance + other.shop_balance,
            bank_balance: self.bank_balance + other.bank_balance,
            usd_balance: self.usd_balance + other.usd_balance,
            reserved_amount: self.reserved_amount + other.reserved_amount,
            payments_this_year: self.payments_this_year + other.payments_this_year,
            spending_rule_usage: (
                self.spending_rule_usage.0 + other.spending_rule_usage.0,
                self.spending_rule_usage.1 + other.spending_rule_usage.1,
            ),
            receivable_parts_total: self.receivable_parts_total + other.receivable_parts_total,
        }
    }
}

pub(super) struct OperationFixture {
    pub(super) bank: TestBank,
    pub(super) customer_account: AccountId,
    pub(super) customer_second_account: AccountId,
    pub(super) shop_account: AccountId,
    receivable_debtor_account: AccountId,
}

impl OperationFixture {
    /// Creates the bank. `moves` selects whether Anna or the other customers move to the second shard.
    pub(super) fn new(layout: ShardTopology, moves: bool) -> Self {
        let mut bank = TestBank::new();
        bank.apply(0, kind::ACTIVATE_BEHAVIOUR, &Behaviour::NEWEST.get().to_le_bytes());
        let customers_moving = |moves: bool| {
            (0..CUSTOMER_COUNT)
                .map(customer_account_id)
                .filter(move |id| moving_slots().contains_account(*id) == moves)
        };
        let (customer_account, mut others) =
            (customers_moving(moves).next().unwrap(), customers_moving(!moves));
        let customer_second_account = AccountId::new(customer_account.get() + 1);
        let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
        let account = Account {
            id: customer_second_account,
            ledger: CNY_LEDGER,
            code: Code::new(1),
            flags,
            ..Account::default()
        };
        let dollars =
            Account { id: AccountId::new(customer_account.get() + 9), ledger: USD_LEDGER, ..account };
        let position = Account { id: DOLLAR_POSITION, flags: AccountFlags::NONE, ..dollars };
        bank.apply(0, book_kind::CREATE_ACCOUNTS, [account, dollars, position].as_bytes());
        let mut fixture = Self {
            bank,
            customer_account,
            customer_second_account,
            shop_account: others.next().unwrap(),
            receivable_debtor_account: others.next().unwrap(),
        };
        fixture.run_day_end_through(LAST_CLOSED_DAY);
        fixture.send_expecting_created(
            r#"{"op":"put_deposit_product","id":300,"ledger":156,"annual_rate":"0","posting":{"every":"year"},
                "dormant_after_months":1}"#,
        );
        fixture.send_expecting_created(r#"{"op":"open_deposit","account_id":"ANNA","product_id":300}"#);
        fixture.set_customer_record("");
        fixture.send_expecting_created(r#"{"op":"set_rule","account_id":"ANNA","total_max":"1000000"}"#);
        if layout == ShardTopology::TwoShards {
            fixture.bank.split_shard(|_| ());
        }
        fixture
    }

    pub(super) fn run_day_end_through(&mut self, day: &str) {
        self.bank.apply_loan_command(None, &format!(r#"{{"op":"day_end","through":"{day}"}}"#));
    }

    fn dollar_account(&self) -> AccountId {
        AccountId::new(self.customer_account.get() + 9)
    }

    /// Returns the net balance of every account across all shards, omitting zero balances.
    pub(super) fn net_balances(&self) -> BTreeMap<AccountId, i128> {
        let mut ledger = BTreeMap::new();
        for account in self.bank.shards.iter().flat_map(ShardLedger::served_accounts) {
            let sum = |amount: Amount| i128::try_from(amount.get()).unwrap();
            *ledger.entry(account.id).or_default() +=
                sum(account.credits_posted) - sum(account.debits_posted);
        }
        ledger.retain(|_, net| *net != 0);
        ledger
    }

    /// Parses a line of `fen exec` in which accounts are given by name.
    pub(super) fn parse(&self, line: &str) -> ExecCommand {
        let accounts = [
            ("DOLLAR_POSITION", DOLLAR_POSITION),
            ("DOLLARS", self.dollar_account()),
            ("ANNA", self.customer_account),
            ("SECOND", self.customer_second_account),
            ("THIRD", AccountId::new(self.customer_account.get() + 2)),
            ("SHOP", self.shop_account),
            ("MILL", self.receivable_debtor_account),
            ("BANK", BANK_ACCOUNT),
            ("POOL", NO_OVERDRAFT_BANK_ACCOUNT),
        ];
        let line = line.replace("HASH", &"0f".repeat(32));
        let line = accounts.iter().fold(line, |line, (name, id)| line.replace(name, &id.to_string()));
        let parsed = parse_command(&fen_json::parse(&line).unwrap());
        parsed.unwrap_or_else(|invalid| panic!("{line}: {}: {}", invalid.field, invalid.reason))
    }

    /// Routes a line with one event as a gateway would, and returns the status that the client receives.
    #[allow(clippy::wildcard_enum_match_arm, reason = "every line in the table is one of these commands")]
    pub(super) fn send(&mut self, line: &str) -> &'static str {
        let home = self.bank.home_shard_index(self.customer_account);
        let all_shards = 0..self.bank.shards.len();
        match self.parse(line) {
            ExecCommand::CreateTransfers(events) if events.len() == 1 => {
                self.bank.submit_transfer(events[0]).name()
            }
            ExecCommand::CreateTransfers(events) => {
                let response = self.bank.apply(home, book_kind::CREATE_TRANSFERS, events.as_bytes());
                let results = records::unpack_results(&response).unwrap();
                let outcome = results.iter().map(|result| Status::from_number(result.status).unwrap());
                let not_the_cause = [Status::Created, Status::LinkedEventFailed];
                outcome
                    .clone()
                    .find(|status| !not_the_cause.contains(status))
                    .unwrap_or(Status::Created)
                    .name()
            }
            ExecCommand::CreateAccounts(events) => {
                let response = self.bank.apply(home, book_kind::CREATE_ACCOUNTS, events.as_bytes());
                let status = records::unpack_results(&response).unwrap()[0].status;
                fen_book::CreateAccountStatus::from_number(status).unwrap().name()
            }
            ExecCommand::CreateAccountsWithOpening(events) => {
                let response = self.bank.apply(home, book_kind::OPEN_ACCOUNTS, events.as_bytes());
                let outcome = wire::AccountOpeningResults::decode(&response[..]).unwrap().openings.remove(0);
                leak_status_name(if outcome.transfer_name.is_empty() {
                    outcome.name
                } else {
                    outcome.transfer_name
                })
            }
            ExecCommand::SetLimits(events) => {
                let response = self.bank.apply(home, book_kind::SET_LIMITS, events.as_bytes());
                match leak_status_name(wire::Results::decode(&response[..]).unwrap().results.remove(0).name) {
                    // Setting a limit is declarative, so a retry returns the same status.
                    "set" => "created",
                    other => other,
                }
            }
            ExecCommand::PostPendingChains(events) => {
                let response = self.bank.apply(home, book_kind::END_CHAINS, events.as_bytes());
                leak_status_name(
                    wire::PendingChainResults::decode(&response[..]).unwrap().results.remove(0).name,
                )
            }
            ExecCommand::LoanEvents(_, events) => {
                let commands =
                    events.into_iter().map(fen_json::loans::LoanEventRequest::into_command).collect();
                self.apply_for_status(home, book_kind::LOANS, &LoanCommand::Orders(commands).encode())
            }
            ExecCommand::PutDepositProducts(products) => {
                let body = AgreementCommand::PutProduct(Box::new(products[0].clone())).encode();
                all_shards
                    .map(|shard| self.apply_for_status(shard, book_kind::AGREEMENTS, &body))
                    .last()
                    .unwrap()
            }
            ExecCommand::PutProducts(products) => {
                let body = LoanCommand::PutProduct(Box::new(products[0].clone())).encode();
                all_shards.map(|shard| self.apply_for_status(shard, book_kind::LOANS, &body)).last().unwrap()
            }
            ExecCommand::Agreements(_, commands) => self.send_agreements(commands),
            other => panic!("{line}: {other:?}"),
        }
    }

    /// Applies a command on a shard and returns the status name of its first result.
    fn apply_for_status(&mut self, shard: usize, kind: u16, body: &[u8]) -> &'static str {
        let response = self.bank.apply(shard, kind, body);
        leak_status_name(wire::LoanCommandReply::decode(&response[..]).unwrap().results.remove(0).name)
    }

    fn send_agreements(&mut self, mut commands: Vec<AgreementOperation>) -> &'static str {
        let shards = if commands[0].act.is_bank_wide() {
            0..self.bank.shards.len()
        } else {
            let home = self.bank.home_shard_index(commands[0].account_id);
            home..home + 1
        };
        self.mark_remote_receivable_holders(&mut commands, shards.start);
        let body = AgreementCommand::Orders(commands).encode();
        let status =
            shards.map(|shard| self.apply_for_status(shard, book_kind::AGREEMENTS, &body)).last().unwrap();
        self.pay_pending_receivables().unwrap_or(status)
    }

    /// Marks whether a receivable's future holder is on another shard, as a gateway does.
    fn mark_remote_receivable_holders(&self, commands: &mut [AgreementOperation], debtor_shard: usize) {
        let AgreementAction::Receivable(ReceivableOperation { act: operation, .. }) = &mut commands[0].act
        else {
            return;
        };
        let is_elsewhere = |holder: AccountId| {
            let is_customer = fen_book::home::home(holder) != fen_book::home::Home::Everywhere;
            is_customer && self.bank.home_shard_index(holder) != debtor_shard
        };
        match operation {
            ReceivableAction::Confirm { supplier, is_elsewhere: mark, .. } => {
                *mark = is_elsewhere(*supplier);
            }
            ReceivableAction::Pass(part) | ReceivableAction::Sell { passing: part, .. } => {
                part.is_elsewhere = is_elsewhere(part.to);
            }
            ReceivableAction::Settle { .. } => {}
        }
    }

    /// Makes the cross-shard payments that receivables are waiting for. Returns the status of the last one if
    /// it was rejected.
    pub(super) fn pay_pending_receivables(&mut self) -> Option<&'static str> {
        let mut rejected = None;
        for shard in 0..self.bank.shards.len() {
            for payment in self.bank.shards[shard].shard().book().receivable_payments(10) {
                let status = self.bank.submit_transfer(steps::mark_ledger_initiated(&payment));
                let is_paid = status == Status::Created;
                rejected = (!is_paid).then(|| status.name());
                assert_eq!(self.settle_receivable_payment(&payment, is_paid), "created");
            }
        }
        rejected
    }

    /// Reports the outcome of a payment for a part to the shard that stores the receivable.
    pub(super) fn settle_receivable_payment(&mut self, payment: &Transfer, is_paid: bool) -> &'static str {
        let operation = ReceivableAction::Settle { id: payment.id.get(), is_paid };
        let command = ReceivableOperation { receivable_id: payment.user_data_128, act: operation };
        let command = AgreementOperation {
            account_id: AccountId::ZERO,
            effective_on: fen_book::BusinessDate::default(),
            act: AgreementAction::Receivable(command),
        };
        let body = AgreementCommand::Orders(vec![command]).encode();
        let debtor_shard = self.bank.home_shard_index(self.receivable_debtor_account);
        self.apply_for_status(debtor_shard, book_kind::AGREEMENTS, &body)
    }

    /// Submits a cross-shard sale without making its payment.
    pub(super) fn submit_without_payment(&mut self, line: &str) -> Transfer {
        let ExecCommand::Agreements(_, mut commands) = self.parse(line) else {
            panic!("{line} is not an agreement command")
        };
        let debtor_shard = self.bank.home_shard_index(commands[0].account_id);
        self.mark_remote_receivable_holders(&mut commands, debtor_shard);
        let body = AgreementCommand::Orders(commands).encode();
        assert_eq!(self.apply_for_status(debtor_shard, book_kind::AGREEMENTS, &body), "created");
        self.bank.shards[debtor_shard].shard().book().receivable_payments(1).remove(0)
    }

    pub(super) fn send_expecting_created(&mut self, line: &str) {
        assert_eq!(self.send(line), "created", "{line}");
    }

    /// Sets Anna's customer record for both of her accounts. Omitted fields impose no restriction.
    pub(super) fn set_customer_record(&mut self, fields: &str) {
        for account in ["ANNA", "SECOND"] {
            let ledger = if fields.contains("ledger") { "" } else { r#","ledger":156"# };
            let state = if fields.contains("state") { "" } else { r#","state":"active""# };
            let line = format!(r#"{{"op":"set_customer","account_id":"{account}"{state}{ledger}{fields}}}"#);
            let status = self.send(&line);
            assert!(["created", "exists"].contains(&status), "{line}: {status}");
        }
    }

    /// Returns the observable state in yuan. Limits in another currency would count the payments in that
    /// currency instead.
    pub(super) fn observe_in_yuan(&mut self, circumstance: CustomerCondition) -> ObservedState {
        if circumstance != CustomerCondition::LimitsInDollars {
            return self.observe_state();
        }
        self.set_customer_record("");
        let observation = self.observe_state();
        self.establish_condition(circumstance, CustomerAction::Pay);
        observation
    }

    pub(super) fn observe_state(&self) -> ObservedState {
        let sum =
            |account| self.bank.sum_balances_across_shards(account).map(|sum| i128::try_from(sum).unwrap());
        let net = |account| {
            let [_, debits, _, credits] = sum(account);
            credits - debits
        };
        let signed = |sum: u128| i128::try_from(sum).unwrap();
        let home = self.bank.home_shard_index(self.customer_account);
        let (agreements, record) =
            self.bank.shards[home].shard().book().restrictions_and_customer(self.customer_account).unwrap();
        let claims = self
            .bank
            .shards
            .iter()
            .flat_map(|books| books.shard().book().receivables_of(self.customer_account));
        let parts = claims.flat_map(|claim| claim.holdings);
        let annas_parts = parts.filter(|part| part.account_id == self.customer_account && !part.is_under_way);
        ObservedState {
            customer_balance: net(self.customer_account),
            second_account_balance: net(self.customer_second_account),
            shop_balance: net(self.shop_account),
            bank_balance: net(BANK_ACCOUNT),
            usd_balance: net(self.dollar_account()),
            reserved_amount: sum(self.customer_account)[0],
            payments_this_year: signed(record.unwrap().spent_on(Day::parse("2026-12-31").unwrap()).1),
            spending_rule_usage: (signed(agreements.spent), i128::from(agreements.payments)),
            receivable_parts_total: annas_parts.map(|part| signed(part.amount.get())).sum(),
        }
    }

    /// Sets up the prerequisites of an operation.
    pub(super) fn set_up_prerequisites(&mut self, operation: CustomerAction) {
        let product = PRODUCT_JSON.replace("\"7\"", "\"8\"").replace("true", "false");
        let needs_loan_product = matches!(
            operation.kind(),
            OperationKind::LoanDisbursement
                | OperationKind::LoanRepayment
                | OperationKind::Reversal
                | OperationKind::NonMonetary
        );
        if needs_loan_product || operation == CustomerAction::RepayAhead {
            self.send_expecting_created(&product);
        }
        for line in requests::prerequisite_requests(operation) {
            self.send_expecting_created(&line);
        }
    }

    /// Withdraws all of Anna's unreserved funds.
    fn withdraw_unreserved_funds(&mut self) {
        let [pending, debits, _, credits] = self.bank.sum_balances_across_shards(self.customer_account);
        let all = sample_transfer(
            PREREQUISITE_ID + 1,
            self.customer_account,
            BANK_ACCOUNT,
            credits - debits - pending,
        );
        assert_eq!(self.bank.submit_transfer(all), Status::Created);
    }

    fn allow_overdraft(&mut self) {
        self.send_expecting_created(r#"{"op":"set_limits","events":[{"account_id":"ANNA","limit":"1000"}]}"#);
    }

    /// Establishes a condition for Anna. Returns `false` if the rules forbid it because it would strand something
    /// that is still open.
    pub(super) fn establish_condition(
        &mut self,
        circumstance: CustomerCondition,
        operation: CustomerAction,
    ) -> bool {
        match circumstance {
            CustomerCondition::Unrestricted => {}
            CustomerCondition::DaysClosedAtOnce => self.run_day_end_through("2026-02-15"),
            MonthClosed => self.send_expecting_created(r#"{"op":"close_period","through":"2025-12-31"}"#),
            AccountClosed => {
                let closes = sample_transfer(PREREQUISITE_ID + 2, self.customer_account, BANK_ACCOUNT, 0);
                let flags = TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT);
                assert_eq!(self.bank.submit_transfer(Transfer { flags, ..closes }), Status::Created);
            }
            CustomerClosed => return self.try_close_customer(operation),
            Dormant => self.run_day_end_through("2026-03-31"),
            Blocked => self.set_customer_record(r#","state":"blocked""#),
            Deceased => self.set_customer_record(r#","state":"deceased""#),
            Held => self.send_expecting_created(r#"{"op":"hold","account_id":"ANNA","reference":5}"#),
            Empty => self.withdraw_unreserved_funds(),
            CustomerCondition::Overdrawn => {
                self.allow_overdraft();
                self.withdraw_unreserved_funds();
                assert_eq!(
                    self.bank.submit_transfer(sample_transfer(
                        PREREQUISITE_ID + 3,
                        self.customer_account,
                        BANK_ACCOUNT,
                        50
                    )),
                    Status::Created
                );
            }
            AtOwedMax => {
                self.allow_overdraft();
                self.withdraw_unreserved_funds();
                self.set_customer_record(r#","owed_max":"1""#);
            }
            CustomerCondition::LimitsInDollars => {
                self.set_customer_record(r#","ledger":840,"day_max":"1","year_max":"1""#);
            }
            AtDayMax => self.set_customer_record(r#","day_max":"1""#),
            AtBalanceMax => self.set_customer_record(r#","balance_max":"1""#),
            AtTotalMax => {
                self.send_expecting_created(r#"{"op":"set_rule","account_id":"ANNA","total_max":"1"}"#);
            }
        }
        true
    }

    /// Tries to close Anna's customer record. This fails while she still holds anything, with a status that
    /// names the obstacle.
    #[allow(clippy::wildcard_enum_match_arm, reason = "the other operations leave nothing open")]
    fn try_close_customer(&mut self, operation: CustomerAction) -> bool {
        const CLOSE_CUSTOMER_REQUEST: &str =
            r#"{"op":"set_customer","account_id":"ANNA","state":"closed","ledger":156}"#;
        assert!(self.send(CLOSE_CUSTOMER_REQUEST).starts_with("customer_has_a_"), "Anna still has a balance");
        self.withdraw_unreserved_funds();
        let obstacle = match operation {
            CustomerAction::Post
            | CustomerAction::PostChain
            | CustomerAction::Void
            | CustomerAction::ExpireReservation => Some("customer_has_a_balance"),
            CustomerAction::SetSweep | CustomerAction::EndSweep => Some("customer_has_a_deposit"),
            CustomerAction::ReversePurchase
            | CustomerAction::SellClaimPart
            | CustomerAction::ReverseSale
            | CustomerAction::TransferClaimPart => Some("customer_has_a_receivable"),
            _ if requests::prerequisite_requests(operation).iter().any(|line| line.contains("disburse"))
                && operation != CustomerAction::Recover =>
            {
                Some("customer_has_a_loan")
            }
            _ => None,
        };
        if obstacle != Some("customer_has_a_balance") {
            assert!(obstacle.is_some() || self.send(CLOSE_CUSTOMER_REQUEST) == "customer_has_a_deposit");
            self.send_expecting_created(r#"{"op":"close_deposit","account_id":"ANNA"}"#);
        }
        let Some(expected_status) = obstacle else {
            self.set_customer_record(r#","state":"closed""#);
            return true;
        };
        // A receivable whose debtor is on another shard is known only there, so the gateway queries for it.
        if expected_status != "customer_has_a_receivable" || self.bank.shards.len() == 1 {
            assert_eq!(self.send(CLOSE_CUSTOMER_REQUEST), expected_status, "{operation:?}");
        }
        false
    }

    /// Executes an operation and returns the status that the client receives.
    pub(super) fn execute(&mut self, operation: CustomerAction) -> &'static str {
        if operation == CustomerAction::ExpireReservation {
            self.bank.advance_seconds(60);
            return "created";
        }
        self.send(&requests::request_for(operation))
    }

    /// Reverses an operation. Returns `false` if it has no reversal.
    pub(super) fn reverse_operation(&mut self, operation: CustomerAction, case: &str) -> bool {
        let Some(reversal) = requests::reversal_request(operation) else { return false };
        assert_eq!(self.send(&reversal), "created", "{case}, reversed");
        true
    }

    /// Asserts that every shard passes its audit and that its views are consistent.
    pub(super) fn assert_consistent(&self, case: &str) {
        for books in &self.bank.shards {
            assert_eq!(books.shard().audit().faults, Vec::<String>::new(), "{case}");
            history_views::check_history_views(
                books,
                &[
                    self.customer_account,
                    self.customer_second_account,
                    self.shop_account,
                    self.receivable_debtor_account,
                ],
                case,
            );
        }
    }
}

/// Leaks a status name. There are only a few.
fn leak_status_name(name: String) -> &'static str {
    name.leak()
}
