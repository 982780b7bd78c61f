//! Aliases that keep the method names of earlier releases for the programs that use them.

#![allow(missing_docs, reason = "compatibility aliases are documented under their current names")]

use crate::account::{AccountFlags, Balances};
use crate::accounts::Accounts;
use crate::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use crate::agreement::lending::DecidedLoan;
use crate::agreement::status::AgreementStatus;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::callers::RecordedCallers;
use crate::command::{AccountFilter, BalancesAfterEntry, Command, QueryFilter};
use crate::customer::{Customer, Customers};
use crate::day_end_item::{DayEndItem, DayEndTask};
use crate::decision::order::CreditDecision;
use crate::decision::performance::ModelPerformance;
use crate::decision::register::Decisions;
use crate::decision::score::{Score, ScoreScale};
use crate::deposit::product::DepositProduct;
use crate::deposit::register::Deposits;
use crate::home::{ShardSplitSide, Slots};
use crate::journal::Chunk;
use crate::loan::allocation::Age;
use crate::loan::bank_days::BankDays;
use crate::loan::classes::{Class, Classes};
use crate::loan::command::LoanCommand;
use crate::loan::contract::Contract;
use crate::loan::event::EventId;
use crate::loan::fees::Fees;
use crate::loan::holidays::Holidays;
use crate::loan::lifecycle::LoanLifecycle;
use crate::loan::loans::{Loan, Loans};
use crate::loan::money::{Money, Parts};
use crate::loan::order::{LoanAction, LoanId, LoanOperation};
use crate::loan::product::{Product, SpecifiedTerms};
use crate::loan::product_status::ProductStatus;
use crate::loan::row::ScheduleRow;
use crate::loan::status::LoanStatus;
use crate::movement::{AccountSide, Movement};
use crate::non_money::{NonMoneyCommand, NonMoneyReadStep, NonMoneyReader, NonMoneyRecord};
use crate::opening::AccountOpening;
use crate::payment_files::{
    BatchEntry, BatchOperation, BatchReply, Batches, Instruction, InstructionFilter,
    StandingInstructionListing, StandingInstructions,
};
use crate::pendings::{Pending, Pendings};
use crate::prefetch::{Prefetch, ReferencedKeys};
use crate::purpose::register::{AccountHold, AccountRestrictionRegister, AccountRestrictions};
use crate::purpose::{PaymentStep, RemotePayee};
use crate::quantity::{AccountId, AccountSlot, Amount, BusinessDate, RecordNumber, Timestamp, TransferId};
use crate::read::{AccountWithReservations, TimestampRange};
use crate::receivables::order::{ReceivableAction, ReceivableAssignment};
use crate::receivables::register::Receivables;
use crate::slots::SlotIndex;
use crate::snapshot::{Header, Restore};
use crate::status::CreateTransferStatus;
use crate::tables::Table;
use crate::tail::Tail;
use crate::transfer::{Transfer, TransferFlags};
use fen_terms::{Day, DayCount, Percent, Rate, Rounding};
use std::collections::{BTreeMap, BTreeSet};

#[doc(hidden)]
impl Book {
    pub fn serve(&mut self, visible: &Slots, deciding: &Slots) {
        self.set_visible_and_owned_slots(visible, deciding);
    }

    pub fn position(&self, id: AccountId) -> Option<AccountWithReservations> {
        self.account_with_reservations(id)
    }

    pub fn model_performance(&self) -> Vec<ModelPerformance> {
        self.credit_model_performance()
    }

    pub fn counted_at(&self, pending: &Pending) -> Timestamp {
        self.counted_as_spent_at(pending)
    }

    pub fn tail_caller_named(&self, number: RecordNumber, timestamp: Timestamp) -> Option<String> {
        self.tail_caller_before_timestamp(number, timestamp)
    }

    pub fn recorded_balances(&self, slot: AccountSlot) -> Balances {
        self.journal_balances(slot)
    }

    pub fn tail(&self) -> &Tail {
        self.journal_tail()
    }

    pub fn batches(&self) -> &Batches {
        self.payment_files()
    }

    pub fn purposes(&self) -> &AccountRestrictionRegister {
        self.account_restrictions()
    }

    pub fn young(&self) -> &Tail {
        self.journal_tail()
    }

    pub fn first_young(&self) -> RecordNumber {
        self.tail_start()
    }

    pub fn young_record(&self, number: RecordNumber) -> Option<&Transfer> {
        self.tail_record(number)
    }

    pub fn young_number_at_stamp(&self, timestamp: Timestamp) -> Option<RecordNumber> {
        self.tail_number_at_timestamp(timestamp)
    }

    pub fn young_balances_before(&self, slot: AccountSlot, number: RecordNumber) -> Option<Balances> {
        self.tail_balances_before(slot, number)
    }

    pub fn young_account_transfers(&self, filter: &AccountFilter) -> Vec<Transfer> {
        self.tail_account_transfers(filter)
    }

    pub fn young_account_balances(&self, filter: &AccountFilter) -> Vec<BalancesAfterEntry> {
        self.tail_account_balances(filter)
    }

    pub fn query_young_transfers(&self, filter: &QueryFilter) -> Vec<Transfer> {
        self.query_tail_transfers(filter)
    }

    pub fn part_loans(&mut self, moving: &Slots, side: ShardSplitSide) {
        self.split_loans(moving, side);
    }

    pub fn tail_standing(&self, number: RecordNumber, visit: impl FnMut(AccountSlot, Balances)) {
        self.visit_balances_before(number, visit);
    }

    pub fn asked_by(&mut self, name: &str) {
        self.set_caller(name);
    }

    pub fn asks(&self) -> &str {
        self.caller()
    }

    pub fn callers_told(&self) -> &RecordedCallers {
        self.recorded_callers()
    }

    pub fn stamp_count(&self, command: &Command<'_>) -> usize {
        self.timestamp_count(command)
    }

    pub fn set_aside_in_day_end(&mut self, item: DayEndItem) {
        self.quarantine_day_end_task(item.into());
    }

    pub fn day_end_item(&self) -> Option<DayEndItem> {
        self.day_end_task().and_then(DayEndTask::item)
    }

    pub fn id_of(&self, item: DayEndItem) -> u128 {
        self.day_end_task_id(item.into())
    }

    pub fn sales_taken_back(&self, command: &Command<'_>) -> Vec<Transfer> {
        self.build_sale_reversal_payments(command)
    }

    pub fn behave(&mut self, version: Behaviour) {
        self.set_behaviour_version(version);
    }

    pub fn pays_elsewhere(&mut self, payees: BTreeMap<TransferId, RemotePayee>) {
        self.set_remote_payees(payees);
    }

    pub fn takes_steps(&mut self, steps: BTreeMap<TransferId, PaymentStep>) {
        self.mark_cross_shard_payment_steps(steps);
    }

    pub fn taken_back(&self) -> impl Iterator<Item = TransferId> + '_ {
        self.payments_to_reverse()
    }

    pub fn pays_what_is_due(&mut self, transfers: BTreeSet<TransferId>) {
        self.mark_cross_shard_claim_payments(transfers);
    }

    pub fn tell_grants(&mut self, grants: &str) {
        self.record_grants(grants);
    }

    pub fn said_value_dates(&self, account_id: Option<AccountId>) -> BTreeMap<TransferId, BusinessDate> {
        self.explicit_value_dates(account_id)
    }

    pub fn tail_number_at_stamp(&self, timestamp: Timestamp) -> Option<RecordNumber> {
        self.tail_number_at_timestamp(timestamp)
    }

    pub fn rest_payments(&self, limit: usize) -> Vec<Transfer> {
        self.spending_rule_remainder_payments(limit)
    }

    pub fn moves_between_shards(&mut self) {
        self.allow_cross_shard_steps();
    }

    pub fn forget_chunk(&mut self, number: u32) {
        self.evict_sealed_chunk(number);
    }

    pub fn agreed_on(&self, account_id: AccountId) -> Option<(AccountRestrictions, Option<Customer>)> {
        self.restrictions_and_customer(account_id)
    }

    pub fn forget_sent(&mut self, id: TransferId) {
        self.discard_moved_payment(id);
    }
}

#[doc(hidden)]
impl Batches {
    pub fn take(&mut self, command: &BatchOperation, now: Timestamp) -> BatchReply {
        self.apply_command(command, now)
    }

    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        self.visit_state_bytes(sink);
    }

    pub fn standing(&self) -> &StandingInstructions {
        self.standing_instructions()
    }
}

#[doc(hidden)]
impl Accounts {
    pub fn last_stamp(&self) -> Timestamp {
        self.last_timestamp()
    }

    pub fn slot_at_stamp(&self, timestamp: Timestamp) -> usize {
        self.first_slot_at_or_after(timestamp)
    }

    pub fn has_stamp(&self, timestamp: Timestamp) -> bool {
        self.has_timestamp(timestamp)
    }

    pub fn any_slot_of(&self, id: AccountId) -> Option<AccountSlot> {
        self.slot_including_unserved(id)
    }
}

#[doc(hidden)]
impl Tail {
    pub fn has_stamp(&self, timestamp: Timestamp) -> bool {
        self.has_timestamp(timestamp)
    }

    pub fn last_transfer_stamp(&self) -> Timestamp {
        self.last_transfer_timestamp()
    }
}

#[doc(hidden)]
impl Command<'_> {
    pub fn stamp_count(&self) -> usize {
        self.timestamp_count()
    }
}

#[doc(hidden)]
impl Customers {
    pub fn whose(&self, account: AccountId) -> Option<&Customer> {
        self.owner_of(account)
    }
}

#[doc(hidden)]
impl Movement {
    pub fn of(flags: TransferFlags, amount: Amount, reserved: Amount) -> Self {
        Self::from_flags_and_amounts(flags, amount, reserved)
    }

    pub fn take_back(self, balances: &mut Balances, side: AccountSide) -> bool {
        self.revert(balances, side)
    }
}

#[doc(hidden)]
impl NonMoneyReader {
    pub fn take(&mut self, record: &Transfer) -> NonMoneyReadStep {
        self.consume_record(record)
    }

    pub fn lose(&mut self) {
        self.discard_partial();
    }

    pub fn is_within(&self) -> bool {
        self.is_mid_record()
    }
}

#[doc(hidden)]
impl AgreementAction {
    pub const fn is_the_banks(&self) -> bool {
        self.is_bank_wide()
    }
}

#[doc(hidden)]
impl BatchEntry {
    pub fn fault(&self, key: u128) -> Option<String> {
        self.violated_invariant(key)
    }
}

#[doc(hidden)]
impl Instruction {
    pub fn fault(&self, name: &str) -> Option<String> {
        self.violated_invariant(name)
    }

    pub fn falls_on(&self, day: BusinessDate) -> bool {
        self.is_due_on(day)
    }
}

#[doc(hidden)]
impl Receivables {
    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        self.visit_state_bytes(sink);
    }

    pub fn faults(&self) -> Vec<String> {
        self.violated_invariants()
    }
}

#[doc(hidden)]
impl StandingInstructions {
    pub fn find(&self, filter: InstructionFilter) -> StandingInstructionListing {
        self.list_matching(filter)
    }

    pub fn next_on(&self) -> Option<BusinessDate> {
        self.next_due_date()
    }

    pub fn begun(&self) -> BusinessDate {
        self.last_started_day()
    }
}

#[doc(hidden)]
impl Pendings {
    pub fn decides(&self, pending: &Pending) -> bool {
        self.owns(pending)
    }

    pub fn of_chain(&self, chain: Timestamp) -> impl Iterator<Item = &Pending> {
        self.in_linked_chain(chain)
    }
}

#[doc(hidden)]
impl ReferencedKeys {
    pub fn note_reversal(&mut self, transfer: &Transfer) {
        self.add_reversal(transfer);
    }

    pub fn note_taken_back(&mut self, payment: TransferId) {
        self.add_reversed_payment(payment);
    }
}

#[doc(hidden)]
impl Prefetch {
    pub fn nothing() -> Self {
        Self::empty()
    }

    pub fn add_stamp(&mut self, timestamp: Timestamp) {
        self.add_timestamp(timestamp);
    }
}

#[doc(hidden)]
impl AccountHold {
    pub fn waits_for(&self) -> impl Iterator<Item = AccountId> + '_ {
        self.missing_approvers()
    }
}

#[doc(hidden)]
impl TimestampRange {
    pub fn asked(min: Timestamp, max: Timestamp) -> Option<Self> {
        Self::from_filter(min, max)
    }
}

#[doc(hidden)]
impl ReceivableAction {
    pub fn sale(&self) -> Option<u128> {
        self.sale_id()
    }

    pub fn passing(&self) -> Option<&ReceivableAssignment> {
        self.assignment()
    }
}

#[doc(hidden)]
impl CreateTransferStatus {
    pub const OF_RULES: &'static [Self] = Self::RESTRICTION_REJECTIONS;
    pub const OF_SEVERAL_SHARDS: &'static [Self] = Self::MULTI_SHARD_REJECTIONS;

    pub const fn comes_after_the_id(self) -> bool {
        self.is_checked_after_id()
    }

    pub fn tells_of_the_id(self) -> bool {
        self.means_id_is_used()
    }
}

#[doc(hidden)]
impl AccountFlags {
    pub const AGREED: Self = Self::RESTRICTED;
    pub const EARNS: Self = Self::INTEREST_BEARING;
}

#[doc(hidden)]
impl TransferFlags {
    pub const ELSEWHERE: Self = Self::CROSS_SHARD;
    pub const FROM_ELSEWHERE: Self = Self::FROM_OTHER_SHARD;
    pub const TO_ELSEWHERE: Self = Self::TO_OTHER_SHARD;
}

#[doc(hidden)]
impl AgreementCommand {
    pub fn refusal(&self) -> Option<AgreementStatus> {
        self.encoding_rejection()
    }

    pub fn is_one(body: &[u8]) -> bool {
        Self::is_agreement_command(body)
    }

    pub fn order_id(&self) -> Option<u128> {
        self.command_id()
    }
}

#[doc(hidden)]
impl LoanCommand {
    pub fn refusal(&self) -> Option<ProductStatus> {
        self.unencodable_product_status()
    }
}

#[doc(hidden)]
impl Loans {
    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        self.visit_state_bytes(sink);
    }

    pub fn folded_count(&self) -> usize {
        self.expanded_loan_count()
    }

    pub fn controls(&self, account: AccountId) -> bool {
        self.is_control_account(account)
    }

    pub fn whose(&self, id: LoanId, accounts: &Accounts) -> Option<AccountId> {
        self.borrower_account(id, accounts)
    }

    pub fn audit_lives(&self, accounts: &Accounts, first: u32, count: u32) -> Vec<String> {
        self.audit_loan_states(accounts, first, count)
    }

    pub fn life<'a>(&self, loan: &'a Loan) -> LoanLifecycle<'a> {
        self.lifecycle(loan)
    }

    pub fn to_watch(&self, accounts: &Accounts, limit: usize) -> Vec<LoanId> {
        self.watch_list(accounts, limit)
    }

    pub fn holds_event(&self, id: EventId) -> bool {
        self.contains_event(id)
    }

    pub fn order(&self, id: EventId, accounts: &Accounts) -> Option<(LoanOperation, Timestamp)> {
        self.applied_operation(id, accounts)
    }
}

#[doc(hidden)]
impl Classes {
    pub fn provision_of(&self, class: Class) -> Percent {
        self.provision_rate(class)
    }

    pub fn thresholds_rise(&self) -> bool {
        self.has_increasing_thresholds()
    }

    pub fn stages_rise(&self) -> bool {
        self.has_increasing_stages()
    }
}

#[doc(hidden)]
impl Holidays {
    pub fn rises(&self) -> bool {
        self.is_sorted()
    }
}

#[doc(hidden)]
impl Contract {
    pub fn kept_back(&self, drawn: Money) -> Parts {
        self.withheld_from_draw(drawn)
    }
}

#[doc(hidden)]
impl LoanLifecycle<'_> {
    pub fn owed_today(&self, on: Day) -> Parts {
        self.ledger_amounts_owed_on(on)
    }

    pub fn bears_lateness(&self) -> bool {
        self.accrues_penalty_interest()
    }
}

#[doc(hidden)]
impl LoanAction {
    pub const fn event(&self) -> Option<EventId> {
        self.referenced_event_id()
    }

    pub fn needs(&self) -> Behaviour {
        self.required_behaviour()
    }
}

#[doc(hidden)]
impl SpecifiedTerms {
    pub fn needs(&self) -> Behaviour {
        self.required_behaviour()
    }
}

#[doc(hidden)]
impl Behaviour {
    pub const FIRST: Self = Self::V1;
    pub const SECOND: Self = Self::V2;
    pub const THIRD: Self = Self::V3;
    pub const FOURTH: Self = Self::V4;
    pub const FIFTH: Self = Self::V5;
}

#[doc(hidden)]
impl ScheduleRow {
    pub fn age(&self, on: Day) -> Age {
        self.due_status_on(on)
    }

    pub fn level_is_nothing(&self) -> bool {
        self.has_no_principal_or_interest()
    }

    pub fn credited_open(&self) -> Money {
        self.unpaid_credited_principal()
    }
}

#[doc(hidden)]
impl Product {
    pub fn is_outside_band(&self, rate: Rate, day_count: DayCount) -> bool {
        self.is_converted_rate_outside_band(rate, day_count)
    }

    pub fn needs(&self) -> Behaviour {
        self.required_behaviour()
    }

    pub fn first_contradiction(&self) -> Option<ProductStatus> {
        self.first_validation_error()
    }

    pub fn is_rate_outside(&self, rate: Percent) -> bool {
        self.is_rate_outside_band(rate)
    }

    pub fn contract_under(
        &self,
        loan_terms: &SpecifiedTerms,
        behaviour: Behaviour,
    ) -> Result<Contract, LoanStatus> {
        self.contract_for_behaviour(loan_terms, behaviour)
    }
}

#[doc(hidden)]
impl crate::loan::view::LoanView {
    pub fn moved_by(&self, event: EventId) -> Option<crate::Amount> {
        self.event_amount(event)
    }
}

#[doc(hidden)]
impl Table {
    pub const OF_OPEN_CHUNK: [Table; 13] = Self::REWRITTEN_BY_EVERY_CHECKPOINT;
}

#[doc(hidden)]
impl<'a> Command<'a> {
    pub fn of_log(number: u16, body: &'a [u8]) -> Result<Self, String> {
        Self::decode_log_entry(number, body)
    }
}

#[doc(hidden)]
impl BankDays {
    pub fn lines(&self) -> &[(Day, Timestamp)] {
        self.day_start_timestamps()
    }

    pub fn close_of(&self, day: Day, now: Timestamp) -> Option<Timestamp> {
        self.closing_timestamp(day, now)
    }

    pub fn value_day_of(&self, record: &Transfer) -> BusinessDate {
        self.value_date_of(record)
    }
}

#[doc(hidden)]
impl Fees {
    pub fn of_draw(&self, drawn: Money, rounding: &Rounding) -> Money {
        self.fee_withheld_from_draw(drawn, rounding)
    }
}

#[doc(hidden)]
impl AccountOpening {
    pub const fn has_two_sides(&self) -> bool {
        self.has_debit_and_credit_balance()
    }
}

#[doc(hidden)]
impl Transfer {
    pub const fn is_transfer(&self) -> bool {
        self.is_money_transfer()
    }

    pub const fn ended_id(&self) -> TransferId {
        self.ended_pending_id()
    }
}

#[doc(hidden)]
impl DepositProduct {
    pub fn first_contradiction(&self) -> Option<AgreementStatus> {
        self.first_validation_error()
    }
}

#[doc(hidden)]
impl DecidedLoan {
    pub fn recorded(&self) -> AgreementOperation {
        self.to_decision_operation()
    }
}

#[doc(hidden)]
impl CreditDecision {
    pub fn approved(&self) -> Amount {
        self.approved_amount()
    }
}

#[doc(hidden)]
impl Decisions {
    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        self.visit_state_bytes(sink);
    }

    pub fn is_withdrawn(&self, consent: u128) -> bool {
        self.is_consent_withdrawn(consent)
    }
}

#[doc(hidden)]
impl ScoreScale {
    pub fn ends(self, band: i64) -> (Option<Score>, Option<Score>) {
        self.band_bounds(band)
    }
}

#[doc(hidden)]
impl Deposits {
    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        self.visit_state_bytes(sink);
    }
}

#[doc(hidden)]
impl Slots {
    pub fn decide(&self, pending: &Transfer) -> bool {
        self.owns_pending_transfer(pending)
    }

    pub fn holds(&self, account: AccountId) -> bool {
        self.contains_account(account)
    }
}

#[doc(hidden)]
impl Chunk {
    pub fn first(&self) -> RecordNumber {
        self.first_record_number()
    }
}

#[doc(hidden)]
impl Money {
    pub fn or_zero(self) -> Self {
        self.clamp_to_non_negative()
    }
}

#[doc(hidden)]
impl NonMoneyRecord {
    pub fn applied(&self) -> Result<NonMoneyCommand, String> {
        self.decode_command()
    }
}

#[doc(hidden)]
impl AccountRestrictionRegister {
    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        self.visit_state_bytes(sink);
    }

    pub fn closed_through(&self) -> Option<Day> {
        self.closed_period_end()
    }
}

#[doc(hidden)]
impl SlotIndex {
    pub fn peek(&self, hash: u32) -> u64 {
        self.touch_home_bucket(hash)
    }
}

#[doc(hidden)]
impl Restore {
    pub fn page(&mut self, table: u16, page: u32, bytes: &[u8]) -> Result<(), String> {
        self.add_page_bytes(table, page, bytes)
    }

    pub fn of(header: &Header) -> Result<Self, String> {
        Self::for_header(header)
    }
}
