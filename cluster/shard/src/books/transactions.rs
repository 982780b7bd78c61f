//! Applies the steps of transactions (see `transaction.rs`), and decides which events must wait for a claim.

use super::waiting::{is_rejection_in_doubt, is_spending_limit};
use super::{ClearingAccounts, POST_OR_VOID_FLAGS, ShardLedger, invalid_entry_error};
use crate::cross_shard_transfer::steps;
use crate::error::ledger_io_error;
use crate::kind;
use crate::transaction::claims::{Claim, Claims, owner_of};
use crate::transaction::{
    BALANCING_FLAGS, CLOSING_FLAGS, PlacedTransfer, Rejection, Step, Transaction, Verdict, View, decode_steps,
};
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_book::clearing::is_clearing;
use fen_book::condition::is_condition;
use fen_book::id_homes::is_id_marker;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanAction;
use fen_book::reversal::reversed_payment_id;
use fen_book::side::{SideAction, SideResult};
use fen_book::{
    AccountFlags, AccountId, Amount, Command, CreateTransferStatus as Status, CrossShardFacts, PaymentStep,
    RemotePayee, Timestamp, TimestampedStatus, Transfer, TransferFlags, TransferId,
};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;
use zerocopy::IntoBytes;

/// The value of an outcome's marker if the attempt has committed. It is zero otherwise.
const COMMITTED: u64 = 1;

/// Returns the ids that an event uses or refers to.
fn named_ids(event: &Transfer) -> impl Iterator<Item = TransferId> {
    [event.id, event.ended_pending_id()].into_iter().chain(reversed_payment_id(event))
}

impl ShardLedger {
    /// Returns the open claims.
    pub fn claims(&self) -> &Claims {
        &self.claims
    }

    /// Sets the claims loaded from a checkpoint.
    #[must_use]
    pub(crate) fn with_claims(self, claims: Claims) -> Self {
        Self { claims, ..self }
    }

    /// Returns the time at which this shard posted its side of an attempt, if it has.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub fn commit_time(&self, attempt: TransferId) -> io::Result<Option<Timestamp>> {
        let marker = self.find_transfer_record(attempt)?;
        Ok(marker
            .filter(|one| is_id_marker(one) && one.user_data_128 == u128::from(COMMITTED))
            .map(|one| one.timestamp))
    }

    /// Applies a command's steps in order, unless it is rejected as a whole.
    pub(super) fn apply_transaction_steps(
        &mut self,
        now_ns: u64,
        body: &[u8],
        facts: &CrossShardFacts,
    ) -> io::Result<CommandOutcome> {
        let steps = decode_steps(body).ok_or_else(|| invalid_entry_error("malformed transaction"))?;
        if let Some(rejection) = self.rejection_of_steps(now_ns, &steps)? {
            return Ok(Err(rejection));
        }
        let (mut views, mut waiting) = (Vec::with_capacity(steps.len()), BTreeSet::new());
        for (step, mut transaction) in steps {
            let standing = if step == Step::Claim { self.standing_of_party(&transaction)? } else { None };
            if let Some(loan) = &mut transaction.loan {
                loan.standing = standing.or(loan.standing);
                loan.remote_usage.clone_from(&facts.remote_usage);
            }
            let (queues, payee_codes) = (self.queues_of(&transaction), self.payee_codes(&transaction));
            // A later transaction must not take the funds of one that waits or will be tried again.
            let is_queued = !waiting.is_disjoint(&queues);
            let is_tried_again = step == Step::Claim && self.may_collect_part(&transaction);
            let verdict = self.apply_step(now_ns, step, transaction, is_queued)?;
            if verdict == Verdict::Waits || is_tried_again {
                waiting.extend(queues);
            }
            views.push(View {
                verdict,
                payee_codes,
                standing: standing.map(|bytes| zerocopy::transmute!(bytes)),
            });
        }
        Ok(Ok(Bytes::from(serde_json::to_vec(&views).map_err(io::Error::other)?)))
    }

    /// Returns the payers and the loan on this shard whose transactions keep their order within a command.
    fn queues_of(&self, transaction: &Transaction) -> BTreeSet<u128> {
        let Some(loan) = &transaction.loan else {
            let own = transaction.events.iter().filter(|event| event.payer_shard == self.shard_number);
            return own.map(|event| owner_of(event.transfer.debit_account_id)).collect();
        };
        let account = match loan.party {
            Some(_) => loan.party_on(self.shard_number).map(|party| party.account),
            None => {
                self.storage.book().requested_loan_payment(&loan.operation).map(|payment| payment.account)
            }
        };
        account.map(owner_of).into_iter().chain([loan.operation.loan_id.get()]).collect()
    }

    /// Returns the error for steps that this shard does not serve, has no room for, or does not permit their caller.
    fn rejection_of_steps(
        &self,
        now_ns: u64,
        steps: &[(Step, Transaction)],
    ) -> io::Result<Option<ServeError>> {
        let ownership = self.slot_ownership.as_ref();
        let (mut paid, mut loan_events, mut reversed_payouts) = (Vec::new(), Vec::new(), Vec::new());
        for (step, transaction) in steps {
            let mut is_admitted = match step {
                Step::Check => true,
                // The new shard's copy must have no claim.
                Step::Claim => {
                    self.claims.admits(transaction.decider, now_ns)
                        && ownership.is_none_or(|slots| slots.departing_customers.is_none())
                }
                Step::Decide | Step::Abort => {
                    ownership.is_none_or(|slots| slots.accepts_writes_in_slot(transaction.decider_slot))
                }
                Step::Commit | Step::Release { .. } | Step::Repeat => continue,
            };
            let loan = transaction.loan.as_ref().filter(|_| *step != Step::Abort);
            if let Some((loan, party)) = loan.and_then(|loan| Some((loan, loan.party_on(self.shard_number)?)))
            {
                is_admitted &= ownership.is_none_or(|slots| slots.accepts_writes(party.account));
                let is_reversal = matches!(loan.operation.act, LoanAction::Reverse { .. });
                let debits =
                    transaction.events.iter().filter(|leg| is_reversal && leg.payer_shard == party.shard);
                reversed_payouts.extend(debits.map(|leg| (party.account, leg.amount)));
            } else if let Some(loan) = loan {
                is_admitted &= self.serves_loan_event(&loan.operation, loan.party.is_some());
                loan_events.push(loan.operation.clone());
            }
            for event in transaction.events.iter().filter(|_| *step != Step::Abort && loan.is_none()) {
                if event.payer_shard == self.shard_number {
                    paid.push(event.to_marked());
                } else if event.payee_shard == self.shard_number {
                    is_admitted &=
                        ownership.is_none_or(|slots| slots.accepts_writes(event.transfer.credit_account_id));
                }
            }
            if !is_admitted {
                return Ok(Some(ServeError::Busy));
            }
        }
        if let Some(rejection) = self.held_funds_rejection(now_ns, &reversed_payouts) {
            return Ok(Some(rejection));
        }
        if paid.is_empty() && loan_events.is_empty() {
            return Ok(None);
        }
        if !self.serves_all_customers(kind::RESERVE_ON_SOURCE, paid.as_bytes())?
            || self.may_lack_daily_allowance()
        {
            return Ok(Some(ServeError::Busy));
        }
        if !loan_events.is_empty() {
            return self.access_rejection(now_ns, kind::LOANS, &LoanCommand::Orders(loan_events).encode());
        }
        self.access_rejection(now_ns, kind::RESERVE_ON_SOURCE, paid.as_bytes())
    }

    /// Returns whether the caller has a daily limit that the gateway may not have known. Only gateways count transactions.
    fn may_lack_daily_allowance(&self) -> bool {
        !self.current_caller.name.is_empty()
            && self.current_caller.grants_version < self.access_grants.version()
            && self.access_grants.accountable_person(&self.cached_parsed_caller.1).is_some()
    }

    fn apply_step(
        &mut self,
        now_ns: u64,
        step: Step,
        transaction: Transaction,
        is_queued: bool,
    ) -> io::Result<Verdict> {
        let attempt = transaction.attempt;
        match step {
            Step::Check => self.try_side(now_ns, &transaction, SideAction::Check, is_queued),
            Step::Claim if self.claims.transaction(attempt).is_some() => Ok(Verdict::Passed),
            Step::Claim => {
                let verdict = self.try_side(now_ns, &transaction, SideAction::Claim, is_queued)?;
                if verdict == Verdict::Passed {
                    let caller = self.current_caller.name.clone();
                    self.claims
                        .insert(self.shard_number, Claim { transaction, caller, claimed_at_ns: now_ns });
                }
                Ok(verdict)
            }
            Step::Decide | Step::Abort
                if transaction.has_claims() && self.find_transfer_record(attempt)?.is_some() =>
            {
                match self.commit_time(attempt)? {
                    Some(_) => self.committed_verdict(&transaction, transaction.decider),
                    None => Ok(Verdict::Aborted),
                }
            }
            Step::Decide => {
                let verdict = self.try_side(now_ns, &transaction, SideAction::Post, is_queued)?;
                if transaction.has_claims() {
                    self.storage.push_marker(attempt, if verdict == Verdict::Passed { COMMITTED } else { 0 });
                }
                if verdict == Verdict::Passed {
                    self.committed_verdict(&transaction, self.shard_number)
                } else {
                    Ok(verdict)
                }
            }
            Step::Abort => {
                self.storage.push_marker(attempt, 0);
                Ok(Verdict::Aborted)
            }
            Step::Commit => {
                if let Some(claim) = self.claims.remove(self.shard_number, attempt) {
                    self.storage.set_caller(&claim.caller);
                    self.apply_side(now_ns, &claim.transaction, SideAction::PostClaimed)?;
                    self.storage.set_caller(&self.current_caller.name);
                }
                // A read of several shards, or the recovery of a lost decider, learns the outcome from any participant.
                if self.find_transfer_record(attempt)?.is_none() {
                    self.storage.push_marker(attempt, COMMITTED);
                }
                self.committed_verdict(&transaction, self.shard_number)
            }
            Step::Release { consumed } => {
                if let Some(claim) = self.claims.remove(self.shard_number, attempt) {
                    self.apply_side(now_ns, &claim.transaction, SideAction::Release)?;
                }
                consumed
                    .map_or(Ok(Verdict::Aborted), |index| self.consume_id(now_ns, &transaction.events[index]))
            }
            Step::Repeat => self.apply_side(now_ns, &transaction, SideAction::Post),
        }
    }

    /// Consumes the id of a rejected event. Waits if another attempt has used it, or may have on another shard.
    fn consume_id(&mut self, now_ns: u64, event: &PlacedTransfer) -> io::Result<Verdict> {
        let id = event.transfer.id;
        if self.storage.book().pendings().get(id).is_some()
            || !self.serves_all_customers(kind::RESERVE_ON_SOURCE, event.to_marked().as_bytes())?
        {
            return Ok(Verdict::Waits);
        }
        if let Some(record) = self.find_transfer_record(id)? {
            return Ok(if record.is_money_transfer() { Verdict::Waits } else { Verdict::Aborted });
        }
        let payment_steps = BTreeMap::from([(id, PaymentStep::GivenUp)]);
        self.apply_with_facts(
            now_ns,
            &Command::Pulse,
            &CrossShardFacts { payment_steps, ..CrossShardFacts::default() },
        )?;
        Ok(Verdict::Aborted)
    }

    fn committed_verdict(&self, transaction: &Transaction, shard: u32) -> io::Result<Verdict> {
        if let Some(loan) = &transaction.loan {
            let applied = self.storage.book().applied_loan_operation(loan.operation.id);
            let own =
                applied.filter(|_| shard == transaction.decider).map(|(_, timestamp)| (0, timestamp.get()));
            return Ok(Verdict::Committed(own.into_iter().collect()));
        }
        let mut timestamps = Vec::new();
        for (index, event) in
            transaction.events.iter().enumerate().filter(|(_, event)| event.payer_shard == shard)
        {
            let record = self.find_transfer_record(event.transfer.id)?;
            timestamps.extend(record.map(|record| (index, record.timestamp.get())));
        }
        Ok(Verdict::Committed(timestamps))
    }

    /// Returns the codes that this shard has yet to report. A missing account has code zero.
    fn payee_codes(&self, transaction: &Transaction) -> Vec<(usize, u16)> {
        let is_due = |event: &PlacedTransfer| {
            event.is_cross_shard() && event.payee_shard == self.shard_number && event.payee_code().is_none()
        };
        let code_of = |id| self.storage.book().account(id).map_or(0, |account| account.code.get());
        let due = transaction
            .events
            .iter()
            .enumerate()
            .filter(|(_, event)| transaction.loan.is_none() && is_due(event));
        due.map(|(index, event)| (index, code_of(event.transfer.credit_account_id))).collect()
    }

    /// Takes an action on this shard's side, unless it must wait.
    fn try_side(
        &mut self,
        now_ns: u64,
        transaction: &Transaction,
        action: SideAction,
        is_queued: bool,
    ) -> io::Result<Verdict> {
        if is_queued {
            return Ok(Verdict::Waits);
        }
        if let Some(loan) = &transaction.loan {
            return self.try_loan_side(now_ns, (transaction, loan), action);
        }
        let pendings = self.storage.book().pendings();
        for (index, event) in transaction.side(self.shard_number) {
            let placed = &transaction.events[index];
            let lacks_code = event.flags.contains(TransferFlags::TO_OTHER_SHARD)
                && placed.payee_code().is_none()
                && self.needs_payee_code(&placed.transfer);
            let is_undecided = |id| pendings.get(id).is_some_and(|pending| !pending.is_recorded());
            if lacks_code || named_ids(&event).any(is_undecided) || self.needs_exact_balance(&event) {
                return Ok(Verdict::Waits);
            }
            if event.flags.intersects(POST_OR_VOID_FLAGS)
                && self.is_reserved_across_shards(event.pending_id)?
            {
                let status = Status::LinkedEventsCrossShards.number();
                return Ok(Verdict::Rejected(Rejection {
                    event: index,
                    status,
                    timestamp: 0,
                    account_ledger: 0,
                }));
            }
        }
        let verdict = self.apply_side(now_ns, transaction, action)?;
        let waits = matches!(&verdict, Verdict::Rejected(rejection) if self.may_be_caused_by_claim(transaction, rejection));
        Ok(if waits { Verdict::Waits } else { verdict })
    }

    fn is_reserved_across_shards(&self, id: TransferId) -> io::Result<bool> {
        let record = self.find_transfer_record(self.reservation_id_after_split(id)?)?;
        Ok(record.is_some_and(|record| {
            record.flags.contains(TransferFlags::PENDING)
                && (is_clearing(record.debit_account_id) || is_clearing(record.credit_account_id))
        }))
    }

    /// Passes this shard's side to the book.
    fn apply_side(
        &mut self,
        now_ns: u64,
        transaction: &Transaction,
        action: SideAction,
    ) -> io::Result<Verdict> {
        if let Some(loan) = &transaction.loan {
            return self.apply_loan_side(now_ns, (transaction, loan), action);
        }
        let (indexes, events): (Vec<usize>, Vec<Transfer>) = transaction.side(self.shard_number).unzip();
        let (mut clearing, mut amounts, mut remote_payees) =
            (ClearingAccounts::default(), BTreeMap::new(), BTreeMap::new());
        for placed in indexes.iter().map(|index| &transaction.events[*index]) {
            let (Some(account), transfer) = (placed.clearing_account(), &placed.transfer) else { continue };
            clearing.add(account, transfer.ledger);
            remote_payees.insert(
                transfer.id,
                RemotePayee { account: transfer.credit_account_id, code: placed.payee_code() },
            );
            if transfer.flags.intersects(BALANCING_FLAGS) {
                amounts.entry(transfer.id).or_insert(placed.amount);
            }
        }
        self.open_missing_clearing_accounts(now_ns, &clearing)?;
        let facts = CrossShardFacts {
            allows_steps: true,
            chain_amounts: Some(amounts),
            remote_payees,
            ..CrossShardFacts::default()
        };
        let timestamp_count = self.storage.book().timestamp_count(&Command::CreateTransfers(&events));
        let (_, last) = self.next_index_and_timestamp(now_ns, timestamp_count)?;
        let result = self.storage.apply_side(&Command::CreateTransfers(&events), &facts, |book, prefetch| {
            book.apply_side((action, &events), last, prefetch, &facts)
        });
        Ok(match result.map_err(ledger_io_error)? {
            SideResult::Done => Verdict::Passed,
            SideResult::OtherAmounts(amounts) => Verdict::OtherAmounts(
                amounts.into_iter().map(|(position, amount)| (indexes[position], amount.get())).collect(),
            ),
            SideResult::Rejected(position, TimestampedStatus { timestamp, status }) => {
                let Transfer { debit_account_id: debit, credit_account_id: credit, .. } = events[position];
                let account = self.storage.book().account(if is_clearing(debit) { credit } else { debit });
                Verdict::Rejected(Rejection {
                    event: indexes[position],
                    status: status.number(),
                    timestamp: timestamp.get(),
                    account_ledger: account.map_or(0, |account| account.ledger.get()),
                })
            }
        })
    }

    /// Returns whether an event balances, closes or checks an account whose balance a claim may still change.
    fn needs_exact_balance(&self, event: &Transfer) -> bool {
        let debit_flags = TransferFlags::BALANCING_DEBIT.with(TransferFlags::CLOSING_DEBIT);
        let credit_flags = TransferFlags::BALANCING_CREDIT.with(TransferFlags::CLOSING_CREDIT);
        ((event.flags.intersects(debit_flags) || is_condition(event))
            && self.claims.concerns(event.debit_account_id))
            || (event.flags.intersects(credit_flags) && self.claims.concerns(event.credit_account_id))
    }

    /// Returns bounds on the funds that an account will have once all its pending amounts have ended, if it has a limit.
    fn funds_of(&self, id: AccountId) -> Option<RangeInclusive<Amount>> {
        let account = self.storage.book().account(id)?;
        self.funds_of_any_account(id)
            .filter(|_| account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS))
    }

    /// Like [`Self::funds_of`], whether or not the account has a limit.
    pub(super) fn funds_of_any_account(&self, id: AccountId) -> Option<RangeInclusive<Amount>> {
        let book = self.storage.book();
        let account = book.account(id)?;
        let credits =
            account.credits_posted.saturating_add(book.accounts().limit(book.accounts().slot_of(id)?));
        let least = credits.saturating_sub(account.debits_posted).saturating_sub(account.debits_pending);
        Some(least..=credits.saturating_add(account.credits_pending).saturating_sub(account.debits_posted))
    }

    /// Returns whether the check that has failed might pass once other shards have decided.
    fn may_be_caused_by_claim(&self, transaction: &Transaction, rejection: &Rejection) -> bool {
        let Some(status) = Status::from_number(rejection.status) else { return false };
        let assumed = |event: &PlacedTransfer| Transfer { amount: event.amount, ..event.transfer };
        let earlier: Vec<Transfer> = transaction.events[..rejection.event].iter().map(assumed).collect();
        let event = assumed(&transaction.events[rejection.event]);
        // These limits count all accounts of a customer.
        (is_spending_limit(status) && self.claims.concerns(event.debit_account_id))
            || (status == Status::ExceedsCustomerBalanceMax && self.claims.concerns(event.credit_account_id))
            || is_rejection_in_doubt(self.storage.book(), &earlier, &event, status)
    }

    /// Returns whether a debit may need funds that depend on a claim. `debits` sums those of a command by account.
    pub(super) fn may_need_claimed_funds(
        &self,
        payer: AccountId,
        amount: Amount,
        debits: &mut BTreeMap<AccountId, Amount>,
    ) -> bool {
        let funds =
            Some(payer).filter(|payer| self.claims.concerns(*payer)).and_then(|payer| self.funds_of(payer));
        funds.filter(|funds| amount <= *funds.end()).is_some_and(|funds| {
            let sum = debits.entry(payer).or_default();
            *sum = sum.saturating_add(amount);
            *sum > *funds.start()
        })
    }

    /// Returns whether a whole command must wait: it names a claimed id or closes a claimed account, or its loan events or
    /// transfers with receipts spend funds that depend on a claim. Other transfers wait one by one (`waiting.rs`).
    pub(super) fn must_wait_for_claims(&self, number: u16, body: &[u8]) -> io::Result<bool> {
        if self.claims.is_empty() {
            return Ok(false);
        }
        let events: &[Transfer] = match number {
            kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES | kind::RESERVE_ON_SOURCE => {
                steps::borrow_aligned_records(body).map_err(invalid_entry_error)?
            }
            kind::APPLY_LEG_ON_TARGET | kind::ABANDON_LEG_ON_TARGET => {
                steps::decode_step(body).map_err(invalid_entry_error)?.1
            }
            kind::LOANS => {
                let Ok(LoanCommand::Orders(events)) = LoanCommand::decode(body) else { return Ok(false) };
                return Ok(self.loan_events_must_wait(&events));
            }
            _other => return Ok(false),
        };
        let pendings = self.storage.book().pendings();
        let is_claimed =
            |id| pendings.get(id).is_some_and(|pending| pending.transfer.flags == TransferFlags::CLAIMED);
        let mut debits: BTreeMap<AccountId, Amount> = BTreeMap::new();
        Ok(events.iter().any(|event| {
            let (payer, flags) = (event.debit_account_id, event.flags);
            let may_wait =
                number == kind::CREATE_TRANSFERS_WITH_BALANCES && !flags.intersects(POST_OR_VOID_FLAGS);
            (may_wait && self.may_need_claimed_funds(payer, event.amount, &mut debits))
                || named_ids(event).any(is_claimed)
                || ((may_wait || flags.intersects(CLOSING_FLAGS)) && self.needs_exact_balance(event))
        }))
    }
}
