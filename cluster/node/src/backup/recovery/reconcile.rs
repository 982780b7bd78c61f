//! Applies a lost shard's side of the cross-shard transfers that the other shards have recorded, with the ordinary
//! step commands.
//!
//! A side cannot be applied again if it depended on something that was lost, such as a new account or a deposit
//! within the shard. A suspense account then takes the customer's place, so that the clearing accounts balance. A
//! rejection makes the transfer's id unusable, so every attempt starts from a fresh copy of the ledger, until one
//! has no rejection.
//!
//! An outgoing reservation on a suspense account is voided unless it was posted. Its customer cannot post it, and on a
//! split shard it would never expire, because no slot owns it.

use super::report::RecoveredTransfer;
use super::steps::{LostShardStep, has_posted};
use crate::backup::{BackupError, rejection_error};
use crate::directory::Directory;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use fen_api::records;
use fen_base::entry_batch::PackedCommand;
use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::home::{Home, Slots, home};
use fen_book::reversal::{earlier_attempt_ids, reversed_payment_id};
use fen_book::{
    Account, AccountId, Amount, Code, CreateTransferStatus as Status, LedgerCode, Timestamp, Transfer,
    TransferFlags, TransferId,
};
use fen_raft::GroupId;
use fen_shard::books::ShardLedger;
use fen_shard::books::products::loan_or_agreement_kind;
use fen_shard::books::split_command::SplitCommand;
use fen_shard::cross_shard_transfer::steps::{self, EventDisposition, LegDecision, LegEnd};
use fen_shard::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use fen_shard::kind;
use fen_shard::transaction::{self, Transaction, Verdict, View};
use std::collections::BTreeMap;
use std::io;
use thiserror::Error;
use zerocopy::{FromBytes as _, IntoBytes as _};

const BALANCING_FLAGS: TransferFlags = TransferFlags::BALANCING_DEBIT.with(TransferFlags::BALANCING_CREDIT);

/// The code of a suspense account that a recovery opens: other payables, in the Chinese chart of accounts.
const SUSPENSE_CODE: Code = Code::new(2241);
/// Such an account belongs to the first customer id from here on that its shard serves.
const SUSPENSE_CUSTOMER_FIRST: u128 = 0xffff_ffff_0000_0000;

/// The accounts that can take a customer's place on one shard.
pub(super) struct SuspenseAccounts {
    /// Those that the operator has named.
    named: Vec<AccountId>,
    /// The customer id of those that the recovery opens, one for each currency.
    customer: Option<u128>,
}

impl SuspenseAccounts {
    /// After a split, a shard also has copies of accounts that have moved.
    fn is_served(directory: &Directory, group: u32, account: AccountId) -> bool {
        match home(account) {
            Home::Slot(slot) => directory.shard_of_slot(slot) == Some(GroupId(group)),
            Home::Everywhere => true,
            Home::Inherited => false,
        }
    }

    pub(super) fn check_served(
        directory: &Directory,
        shards: &[u32],
        named: &[AccountId],
    ) -> Result<(), BackupError> {
        let is_unused =
            |account: &&AccountId| !shards.iter().any(|group| Self::is_served(directory, *group, **account));
        named.iter().find(is_unused).map_or(Ok(()), |account| {
            Err(rejection_error(format!(
                "the suspense account {account} is on no lost shard: fen cluster locate shows an account's shard"
            )))
        })
    }

    pub(super) fn new(directory: &Directory, group: u32, named: &[AccountId]) -> Self {
        let is_served = |account: &AccountId| Self::is_served(directory, group, *account);
        let mut customers = (SUSPENSE_CUSTOMER_FIRST..).take(1 << 20);
        Self {
            named: named.iter().copied().filter(is_served).collect(),
            customer: customers.find(|customer| is_served(&AccountId::new(customer << 64))),
        }
    }

    /// Returns the account to open for a currency.
    fn own_account(&self, ledger: LedgerCode) -> Option<Account> {
        let id = AccountId::new(self.customer? << 64 | u128::from(ledger.get()));
        Some(Account { id, ledger, code: SUSPENSE_CODE, ..Account::default() })
    }
}

/// A transfer from the real payer to the real payee, whose side on the recovered shard was repeated.
struct RepeatedTransfer {
    transfer: Transfer,
    is_outgoing: bool,
    /// The account that took the customer's place, and why the customer's own was rejected.
    suspense_substitution: Option<(AccountId, Status)>,
}

impl RepeatedTransfer {
    fn to_report(&self, shard: u32) -> RecoveredTransfer {
        let (transfer, is_outgoing) = (&self.transfer, self.is_outgoing);
        let kinds = [
            (TransferFlags::PENDING, "reservation"),
            (TransferFlags::POST_PENDING_TRANSFER, "post"),
            (TransferFlags::VOID_PENDING_TRANSFER, "void"),
        ];
        let kind =
            kinds.iter().find(|(flag, _)| transfer.flags.contains(*flag)).map_or("payment", |(_, kind)| kind);
        RecoveredTransfer {
            shard,
            id: transfer.id.get(),
            kind: kind.to_owned(),
            is_outgoing,
            debit_account_id: transfer.debit_account_id.get(),
            credit_account_id: transfer.credit_account_id.get(),
            amount: transfer.amount.get(),
            ledger: transfer.ledger.get(),
            code: transfer.code.get(),
            pending_id: transfer.pending_id.get(),
            suspense: self
                .suspense_substitution
                .map(|(account, status)| (account.get(), status.name().to_owned())),
        }
    }
}

/// The commands that reconcile the ledger.
pub(super) struct ReconciliationPlan {
    pub(super) commands: Vec<PackedCommand>,
    pub(super) transfers: Vec<RecoveredTransfer>,
    /// The ledger's digest after the commands.
    pub(super) resulting_ledger_digest: [u8; 32],
}

/// A cross-shard transfer whose side the recovered shard rejects, and for which no suspense account can be used.
#[derive(Debug, Error)]
#[error(
    "transfer {} from account {} to account {} exists on another shard, but this shard rejects its side \
     ({rejection_status}): with --suspense, name an account of the bank in ledger {} that has no balance limits and \
     that this shard already had (ops/runbooks/Recovery.md)",
    .transfer.id,
    .transfer.debit_account_id,
    .transfer.credit_account_id,
    .transfer.ledger.get()
)]
pub(super) struct UnreconciledTransfer {
    transfer: Transfer,
    rejection_status: Status,
}

/// Returns the versions, grants, products and ends of splits that the directory has delivered to a shard, and that its
/// ledger lacks. The reconciler would not send them again.
pub(super) fn directory_updates(ledger: &ShardLedger, directory: &Directory) -> Vec<PackedCommand> {
    let Some(shard) = directory.shard_entry(GroupId(ledger.number())) else { return Vec::new() };
    let mut commands = Vec::new();
    let mut add =
        |kind, body: &[u8]| commands.push(PackedCommand { kind, body: Bytes::copy_from_slice(body) });
    if let Some(other) = ledger.split_destination().filter(|other| !directory.is_split_kept(*other)) {
        add(kind::SPLIT_RESUME, SplitCommand::new(other, Slots::NONE, Slots::NONE).as_bytes());
    }
    if shard.behaviour_version > ledger.behaviour() {
        add(kind::ACTIVATE_BEHAVIOUR, &shard.behaviour_version.to_le_bytes());
    }
    // The copy of a split has its parent's grants, until it has received its own.
    let is_own = ledger.grants().has_complete_grants_for_shard(shard.group);
    let mut since = if is_own { ledger.grants().version() } else { 0 };
    while let Some(update) =
        directory.access_control.next_grants_update(since).filter(|_| since < shard.grants_version)
    {
        add(kind::REPLACE_GRANTS, &serde_json::to_vec(&update).expect("grants always serialise"));
        since = update.version;
    }
    let mut versions: BTreeMap<(u16, &str), u32> = BTreeMap::new();
    for product in directory.products.iter().take(shard.registered_product_count) {
        let Ok(body) = HEXLOWER.decode(product.encoded_command_hex.as_bytes()) else { continue };
        let kind = loan_or_agreement_kind(&body);
        let version = versions.entry((kind, &product.id)).or_default();
        *version += 1;
        if *version > ledger.product_version_number(&body) {
            add(kind, &body);
        }
    }
    commands
}

/// Finds the commands that reconcile the ledger that `open` returns, or the reason why there are none.
pub(super) fn plan_reconciliation(
    open: &dyn Fn() -> io::Result<ShardLedger>,
    updates: &[PackedCommand],
    steps: &[LostShardStep],
    suspense: &SuspenseAccounts,
) -> io::Result<Result<ReconciliationPlan, UnreconciledTransfer>> {
    let (mut substitutes, mut opened) = (BTreeMap::new(), BTreeMap::<AccountId, Account>::new());
    loop {
        let mut attempt = ReconciliationAttempt {
            shard_ledger: open()?,
            suspense_substitutions: &substitutes,
            commands: Vec::new(),
            transfers: Vec::new(),
            rejected_transfers: Vec::new(),
        };
        for update in updates {
            attempt.apply(update.kind, update.body.clone())?;
        }
        for account in opened.values() {
            attempt.apply(kind::RECOVERED_ACCOUNTS, Bytes::copy_from_slice(account.as_bytes()))?;
        }
        for step in steps {
            attempt.replay_lost_shard_step(step)?;
        }
        attempt.void_suspense_reservations()?;
        let ReconciliationAttempt { shard_ledger, commands, transfers, rejected_transfers, .. } = attempt;
        if rejected_transfers.is_empty() {
            return Ok(Ok(ReconciliationPlan {
                commands,
                transfers: transfers
                    .iter()
                    .map(|transfer| transfer.to_report(shard_ledger.number()))
                    .collect(),
                resulting_ledger_digest: shard_ledger.state_digest(),
            }));
        }
        let known = substitutes.len();
        for (transfer, rejection_status) in &rejected_transfers {
            let is_usable = |id: &&AccountId| {
                !is_clearing(**id)
                    && shard_ledger
                        .shard()
                        .book()
                        .account(**id)
                        .is_some_and(|account| account.ledger == transfer.ledger)
            };
            let own =
                || suspense.own_account(transfer.ledger).map(|own| opened.entry(own.id).or_insert(own).id);
            if let Some(account) = suspense.named.iter().find(is_usable).copied().or_else(own) {
                substitutes.entry(transfer.id).or_insert((account, *rejection_status));
            }
        }
        if substitutes.len() == known {
            let (transfer, rejection_status) = rejected_transfers[0];
            return Ok(Err(UnreconciledTransfer { transfer, rejection_status }));
        }
    }
}

struct ReconciliationAttempt<'a> {
    shard_ledger: ShardLedger,
    /// The transfers that earlier attempts could not apply, each with the suspense account to use and the status of
    /// the rejection.
    suspense_substitutions: &'a BTreeMap<TransferId, (AccountId, Status)>,
    commands: Vec<PackedCommand>,
    transfers: Vec<RepeatedTransfer>,
    rejected_transfers: Vec<(Transfer, Status)>,
}

fn rejected_step_error(step: &str, id: TransferId) -> io::Error {
    io::Error::other(format!("the recovered shard does not accept the step `{step}` of transfer {id}"))
}

/// Returns the transfer with this exact amount and without its balancing flags.
fn with_fixed_amount(transfer: &Transfer, amount: Amount) -> Transfer {
    Transfer { amount, flags: transfer.flags.without(BALANCING_FLAGS), ..*transfer }
}

fn to_original_request(transfer: &Transfer) -> Transfer {
    Transfer {
        flags: transfer.flags.without(TransferFlags::TO_OTHER_SHARD),
        timestamp: Timestamp::ZERO,
        ..*transfer
    }
}

impl ReconciliationAttempt<'_> {
    /// Applies a command without advancing time, so that no reservation expires before its post.
    fn apply(&mut self, kind: u16, body: Bytes) -> io::Result<Bytes> {
        let mut words = vec![0_u128; body.len().div_ceil(size_of::<u128>())];
        let aligned = &mut words.as_mut_bytes()[..body.len()];
        aligned.copy_from_slice(&body);
        self.commands.push(PackedCommand { kind, body });
        let outcome =
            self.shard_ledger.apply(self.shard_ledger.shard().book().clock().get(), kind, aligned)?;
        // A command that is rejected as a whole has no results.
        Ok(outcome.unwrap_or_default())
    }

    fn has_record(&self, id: TransferId) -> io::Result<bool> {
        Ok(self.shard_ledger.shard().find_record(id).map_err(io::Error::other)?.is_some())
    }

    fn is_rejected(&self, id: TransferId) -> bool {
        self.rejected_transfers.iter().any(|(transfer, _)| transfer.id == id)
    }

    fn replay_lost_shard_step(&mut self, step: &LostShardStep) -> io::Result<()> {
        match *step {
            LostShardStep::ReceivedTransfer { pair, transfer, amount } => {
                self.replay_incoming_transfer(pair, &transfer, amount)
            }
            LostShardStep::PostedOrVoidedIncomingLeg { pair, end, is_awaited } => {
                let results = records::unpack_results(
                    &self.apply(kind::END_LEG_ON_TARGET, steps::encode_step(pair, &[end]))?,
                );
                let status = results.and_then(|results| Status::from_number(results.first()?.status));
                // The void of a leg that was never accepted has nothing to undo.
                let is_done = matches!(status, Some(Status::Created | Status::Exists)) || !end.is_post();
                // A split that continues has paused the customer. The sender repeats the step afterwards.
                let is_deferred = status.is_none() && is_awaited;
                if is_done || is_deferred || self.is_rejected(end.transfer_id) {
                    Ok(())
                } else {
                    Err(rejected_step_error("end", end.transfer_id))
                }
            }
            LostShardStep::SentTransfer { target, transfer, amount, reversed_post } => {
                self.replay_outgoing_transfer(target, &transfer, amount, reversed_post.as_ref())
            }
            LostShardStep::PostedOrVoidedReservation(end) => self.end_reservation(end),
            LostShardStep::CommittedChain(ref chain) => {
                self.apply_step(transaction::Step::Commit, chain).map(drop)
            }
            LostShardStep::PostedLoanEvent(ref event) => self.replay_loan_event(event),
            LostShardStep::PostedChainEvent(ref event) => self.replay_chain_event(event.clone()),
            LostShardStep::OrderedDayEndPayment { payment, is_posted } => {
                if is_posted || has_posted(&self.shard_ledger, payment.id)? {
                    self.apply(
                        kind::RECOVERED_RECEIVABLE_PAYMENT,
                        Bytes::copy_from_slice(payment.as_bytes()),
                    )?;
                }
                Ok(())
            }
            LostShardStep::ChangedState(ref command) => {
                self.apply(command.kind, command.body.clone()).map(drop)
            }
        }
    }

    fn apply_step(&mut self, step: transaction::Step, transaction: &Transaction) -> io::Result<Verdict> {
        let mut body = Vec::new();
        transaction.encode(step, &mut body);
        let views: Vec<View> = serde_json::from_slice(&self.apply(kind::TRANSACTION_STEPS, body.into())?)?;
        let view = views.into_iter().next();
        view.map(|view| view.verdict)
            .ok_or_else(|| rejected_step_error("chain", transaction.events[0].transfer.id))
    }

    /// Repeats an event on a loan of this shard, if it still has the same legs.
    fn replay_loan_event(&mut self, transaction: &Transaction) -> io::Result<()> {
        if self.apply_step(transaction::Step::Repeat, transaction)? == Verdict::Passed {
            self.transfers.extend(transaction.events.iter().map(|leg| RepeatedTransfer {
                transfer: leg.transfer,
                is_outgoing: leg.payer_shard == transaction.decider,
                suspense_substitution: None,
            }));
        }
        Ok(())
    }

    /// Repeats the only event of a transaction. One within this shard is lost if it is rejected, like any local transfer.
    fn replay_chain_event(&mut self, mut transaction: Transaction) -> io::Result<()> {
        let placed = transaction.events[0];
        let (id, is_outgoing) = (placed.transfer.id, placed.payer_shard == self.shard_ledger.number());
        if self.has_record(id)? {
            return Ok(());
        }
        // Another attempt has committed with this id, so a claim on it has been aborted.
        let has_id = |claim: &&Transaction| claim.events.iter().any(|event| event.transfer.id == id);
        let aborted: Vec<Transaction> =
            self.shard_ledger.claims().transactions().filter(has_id).cloned().collect();
        for claim in &aborted {
            self.apply_step(transaction::Step::Release { consumed: None }, claim)?;
        }
        if !placed.is_cross_shard() {
            return self.apply_step(transaction::Step::Repeat, &transaction).map(drop);
        }
        let transfer = with_fixed_amount(&placed.transfer, placed.amount);
        let suspense_substitution = self.suspense_substitutions.get(&id).copied();
        transaction.events[0].transfer = match suspense_substitution {
            Some((debit_account_id, _)) if is_outgoing => Transfer { debit_account_id, ..transfer },
            Some((credit_account_id, _)) => Transfer { credit_account_id, ..transfer },
            None => transfer,
        };
        if is_outgoing {
            self.reject_lost_attempts(placed.payee_shard, &transfer)?;
        }
        let status = match self.apply_step(transaction::Step::Repeat, &transaction)? {
            Verdict::Rejected(rejection) => Status::from_number(rejection.status),
            Verdict::Passed => Some(Status::Created),
            Verdict::Waits
            | Verdict::OtherAmounts(_)
            | Verdict::Legs(_)
            | Verdict::Committed(_)
            | Verdict::Aborted => None,
        };
        let status = status.ok_or_else(|| rejected_step_error("chain", id))?;
        self.record_transfer_outcome(
            RepeatedTransfer { transfer, is_outgoing, suspense_substitution },
            status,
        );
        Ok(())
    }

    fn replay_incoming_transfer(
        &mut self,
        pair: (u32, u32),
        transfer: &Transfer,
        amount: Option<Amount>,
    ) -> io::Result<()> {
        let has_one_record = transfer.flags.contains(TransferFlags::TO_OTHER_SHARD);
        if self.has_record(if has_one_record { transfer.id } else { step_id(transfer.id, Step::Leg) })? {
            return Ok(());
        }
        let Some(amount) = amount else {
            // The sender will repeat this step and get the same decision.
            return self.apply(kind::APPLY_LEG_ON_TARGET, steps::encode_step(pair, &[*transfer])).map(drop);
        };
        let (requested, suspense_substitution) =
            (with_fixed_amount(transfer, amount), self.suspense_substitutions.get(&transfer.id).copied());
        let leg = suspense_substitution.map_or(requested, |(credit_account_id, _)| Transfer {
            credit_account_id,
            flags: requested.flags.without(TransferFlags::CLOSING_CREDIT),
            ..requested
        });
        let decision = LegDecision::read_from_bytes(
            &self.apply(kind::APPLY_LEG_ON_TARGET, steps::encode_step(pair, &[leg]))?,
        )
        .ok();
        let status = decision
            .and_then(|decision| decision.status())
            .ok_or_else(|| rejected_step_error("in", transfer.id))?;
        self.record_transfer_outcome(
            RepeatedTransfer {
                transfer: to_original_request(&requested),
                is_outgoing: false,
                suspense_substitution,
            },
            status,
        );
        Ok(())
    }

    fn replay_outgoing_transfer(
        &mut self,
        target: u32,
        transfer: &Transfer,
        amount: Amount,
        reversed_post: Option<&Transfer>,
    ) -> io::Result<()> {
        if self.has_record(transfer.id)?
            || self.shard_ledger.cross_shard_transfers().get(transfer.id).is_some()
        {
            return Ok(());
        }
        let is_reservation = transfer.flags.contains(TransferFlags::PENDING);
        let requested = to_original_request(&with_fixed_amount(
            transfer,
            if is_reservation { transfer.amount } else { amount },
        ));
        let suspense_substitution = self.suspense_substitutions.get(&transfer.id).copied();
        let event = suspense_substitution.map_or(requested, |(debit_account_id, status)| Transfer {
            debit_account_id,
            flags: requested.flags.without(TransferFlags::CLOSING_DEBIT),
            // Without its attempt number, a reversal that is out of sequence is an ordinary payment.
            user_data_64: if status == Status::TakesBackNothing { 0 } else { requested.user_data_64 },
            ..requested
        });
        self.reject_lost_attempts(target, &event)?;
        let mut marked = steps::mark_cross_shard(&event, target);
        // A suspense account need not be the payee of the reversed reservation, so it makes an ordinary payment.
        if let Some(post) = reversed_post.filter(|_| suspense_substitution.is_none()) {
            marked = steps::with_reversed_reservation(&marked, post);
        }
        let response = self.apply(kind::RECOVERED_RESERVATION, Bytes::copy_from_slice(marked.as_bytes()))?;
        let result = steps::decode_step_results(&response).and_then(|results| results.first().copied());
        let (result, disposition) = result.ok_or_else(|| rejected_step_error("out", transfer.id))?;
        let status =
            Status::from_number(result.status).ok_or_else(|| rejected_step_error("out", transfer.id))?;
        if status == Status::Created {
            if disposition != EventDisposition::InFlight {
                return Err(rejected_step_error("out", transfer.id));
            }
            self.apply_accepted_decision(transfer.id, amount)?;
        }
        self.record_transfer_outcome(
            RepeatedTransfer { transfer: requested, is_outgoing: true, suspense_substitution },
            status,
        );
        Ok(())
    }

    /// Uses up the ids of a reversal's earlier attempts. No other shard has a record of their rejection, and the book
    /// accepts the reversal only after them.
    fn reject_lost_attempts(&mut self, target: u32, event: &Transfer) -> io::Result<()> {
        if reversed_payment_id(event).is_none() {
            return Ok(());
        }
        let pair = (target, self.shard_ledger.number());
        for id in earlier_attempt_ids(event) {
            if self.has_record(id)? || self.shard_ledger.cross_shard_transfers().get(id).is_some() {
                continue;
            }
            // Abandoning an incoming payment uses up its id and posts nothing.
            let incoming = Transfer {
                id,
                debit_account_id: event.credit_account_id,
                credit_account_id: event.debit_account_id,
                flags: TransferFlags::TO_OTHER_SHARD,
                ..*event
            };
            self.apply(kind::ABANDON_LEG_ON_TARGET, steps::encode_step(pair, &[incoming]))?;
        }
        Ok(())
    }

    fn apply_accepted_decision(&mut self, id: TransferId, amount: Amount) -> io::Result<()> {
        let decision = LegDecision::new(id, Status::Created, amount);
        self.apply(kind::DECIDE_ON_SOURCE, Bytes::copy_from_slice(decision.as_bytes())).map(drop)
    }

    /// Posts or voids a reservation under a derived id, because the client's own id was lost.
    fn end_reservation(&mut self, end: LegEnd) -> io::Result<()> {
        let open = self.shard_ledger.cross_shard_transfers().get(end.transfer_id);
        let Some(open) = open.filter(CrossShardTransfer::is_reservation) else { return Ok(()) };
        match open.stage() {
            CrossShardStage::AwaitingTargetDecision => {
                self.apply_accepted_decision(end.transfer_id, open.transfer.amount)?;
            }
            CrossShardStage::ReservedOnBothShards => {}
            CrossShardStage::Posting | CrossShardStage::Voiding => return Ok(()),
        }
        let flags = if end.is_post() {
            TransferFlags::POST_PENDING_TRANSFER
        } else {
            TransferFlags::VOID_PENDING_TRANSFER
        };
        let event = Transfer {
            id: step_id(end.transfer_id, Step::Settle),
            pending_id: end.transfer_id,
            amount: end.amount_to_post,
            flags,
            ..Transfer::default()
        };
        self.apply(kind::RECOVERED_RESERVATION, Bytes::copy_from_slice(event.as_bytes()))?;
        let expected = if end.is_post() { CrossShardStage::Posting } else { CrossShardStage::Voiding };
        if self.shard_ledger.cross_shard_transfers().get(end.transfer_id).map(|open| open.stage())
            != Some(expected)
        {
            return Err(rejected_step_error("post or void", end.transfer_id));
        }
        let Transfer { debit_account_id, credit_account_id, ledger, code, .. } = open.transfer;
        let transfer = Transfer { debit_account_id, credit_account_id, ledger, code, ..event };
        self.transfers.push(RepeatedTransfer { transfer, is_outgoing: true, suspense_substitution: None });
        Ok(())
    }

    fn void_suspense_reservations(&mut self) -> io::Result<()> {
        self.suspense_substitutions.keys().try_for_each(|id| self.end_reservation(LegEnd::void(*id)))
    }

    fn record_transfer_outcome(&mut self, recovered: RepeatedTransfer, status: Status) {
        if status == Status::Created {
            self.transfers.push(recovered);
        } else {
            self.rejected_transfers.push((recovered.transfer, status));
        }
    }
}
