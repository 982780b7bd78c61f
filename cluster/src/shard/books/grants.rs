//! Authorises client commands against the grants at the current position of the shard's log. The result is
//! the same on every replica, regardless of what the admitting node knew.
//!
//! A gateway checks first, against its copy of the cluster directory, and records how many grant changes that
//! copy had ([`CallerEntry`]). If the shard's log has not reached that version, a command that would be
//! rejected must be retried instead, because its grant may still be in flight.
//!
//! **Invariants.** A rejected command changes nothing. Cross-shard steps follow from a command that was
//! authorised on the shard that received it. Tested here and by the simulator, which changes grants while
//! clients pay.

pub(crate) mod preview;
mod rule_changes;

use super::{ShardLedger, WRONG_SHARD_RESPONSE, invalid_entry_error};
use crate::command_subjects::{
    AuthorisationFacts, CommandAuthoriser, LedgerAndProduct, LoanEventDetails, MovedAmount,
    ReservationDetails, amount_of_loan_event, amounts_moved_by_agreements, amounts_moved_by_chain_ends,
    amounts_moved_by_loan_events, amounts_moved_by_records, classify_loan_event, is_consent_copy,
    owning_customer_id,
};
use crate::error::{ErrorDetail, ServeError};
use crate::shard::cross_shard_transfer::steps::{self, LEDGER_INITIATED_FLAG, kind};
use bytes::Bytes;
use fen_access::allowed_sums::DailyLimitCommand;
use fen_access::day_sums::DailyTotalKind;
use fen_access::role::Permission;
use fen_access::shard_grants::{GrantsUpdate, RequesterAndApprover};
use fen_access::{AccessDenial, Operation, Principal, ShardGrants};
use fen_api::records::unpack_results;
use fen_api::wire;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::callers::CALLER_NAME_BYTES_MAX;
use fen_book::clearing::{Step, step_id};
use fen_book::command::kind as book;
use fen_book::customer::CustomerRecord;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanId, LoanOperation};
use fen_book::loan::product::ProductId;
use fen_book::pendings::Pending;
use fen_book::purpose::rule::SpendingRule;
use fen_book::receivables::order::ReceivableAction;
use fen_book::{AccountId, Amount, Behaviour, BusinessDate, Command, LedgerCode, Transfer, TransferId};
use prost::Message as _;
use std::collections::BTreeMap;
use std::io;
use thiserror::Error;

/// First behaviour version in which shards authorise commands.
pub(crate) const AUTHORIZATION_BEHAVIOUR_MIN: u16 = 3;

pub(crate) const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

/// The first byte of the response to a command that was rejected as a whole; a message follows. No other
/// response starts with it and has a length of one more than a multiple of [`RESPONSE_ALIGNMENT`].
const FORBIDDEN_RESPONSE_TAG: u8 = 0xfe;
const RESPONSE_ALIGNMENT: usize = 16;

/// The caller of the subsequent commands, as recorded in a log entry: the number of grant changes that the
/// authorising gateway knew, then the name as stored in history. An empty body denotes the cluster itself.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct CallerEntry {
    pub(crate) grants_version: u32,
    pub(crate) name: String,
}

/// The reason why a [`CallerEntry`] cannot be decoded.
#[derive(PartialEq, Eq, Debug, Error)]
pub(super) enum CallerEntryError {
    #[error("caller record has no name")]
    MissingName,
    #[error("caller name is not valid UTF-8 or is too long")]
    InvalidName,
}

impl CallerEntry {
    pub(crate) fn encode(grants_version: u32, name: &str) -> Bytes {
        if name.is_empty() {
            Bytes::new()
        } else {
            [&grants_version.to_le_bytes(), name.as_bytes()].concat().into()
        }
    }

    pub(super) fn decode(body: &[u8]) -> Result<Self, CallerEntryError> {
        let Some((grants_version, name)) = body.split_first_chunk::<4>() else {
            return if body.is_empty() { Ok(Self::default()) } else { Err(CallerEntryError::MissingName) };
        };
        let name = String::from_utf8(name.to_vec()).ok().filter(|name| name.len() <= CALLER_NAME_BYTES_MAX);
        let name = name.ok_or(CallerEntryError::InvalidName)?;
        Ok(Self { grants_version: u32::from_le_bytes(*grants_version), name })
    }
}

/// Encodes a rejection response.
pub(crate) fn encode_forbidden_response(rejection: &AccessDenial, behaviour: Behaviour) -> Bytes {
    let text = ErrorDetail::from(rejection).to_text(behaviour.sends_error_causes());
    let mut response = vec![FORBIDDEN_RESPONSE_TAG];
    let needs_approval = matches!(rejection, AccessDenial::NeedsApproval { .. });
    response.extend_from_slice(crate::compat_0_2_0_3::encode_denial(&text, needs_approval).as_bytes());
    let padded = (response.len() - 1).next_multiple_of(RESPONSE_ALIGNMENT) + 1;
    response.resize(padded, b' ');
    response.into()
}

/// Returns the rejection message if the response is a rejection.
pub fn parse_rejection(response: &[u8]) -> Option<String> {
    parse_denial(response).map(|denial| denial.to_string())
}

/// Returns the error for the client if the response is a rejection.
pub(crate) fn parse_denial(response: &[u8]) -> Option<ServeError> {
    let (first, message) = response.split_first()?;
    let is_rejection = *first == FORBIDDEN_RESPONSE_TAG
        && !message.is_empty()
        && message.len().is_multiple_of(RESPONSE_ALIGNMENT);
    is_rejection.then(|| crate::compat_0_2_0_3::decode_denial(String::from_utf8_lossy(message).trim_end()))
}

impl ShardLedger {
    /// Returns the grants recorded in this shard's log.
    pub(crate) fn grants(&self) -> &ShardGrants {
        &self.access_grants
    }

    /// Sets the grants loaded from a checkpoint.
    #[must_use]
    pub(crate) fn with_grants(self, access_grants: ShardGrants) -> Self {
        Self { access_grants, ..self }
    }

    /// Sets the caller of the subsequent commands.
    pub(super) fn apply_set_caller_command(&mut self, body: &[u8]) -> io::Result<()> {
        self.current_caller = CallerEntry::decode(body).map_err(invalid_entry_error)?;
        let name = &self.current_caller.name;
        self.storage.set_caller(name);
        // Usually this is the previous caller, with an empty one between log entries.
        if !name.is_empty() && *name != self.cached_parsed_caller.0 {
            self.cached_parsed_caller = (name.clone(), RequesterAndApprover::parse(name));
        }
        Ok(())
    }

    /// Applies a grants update from the log and records it in history.
    pub(super) fn apply_grants(&mut self, proposed_time: u64, body: &[u8]) -> io::Result<Bytes> {
        let update: GrantsUpdate = serde_json::from_slice(body).map_err(invalid_entry_error)?;
        if self.access_grants.apply(self.shard_number, update) {
            self.storage.record_grants(std::str::from_utf8(body).map_err(invalid_entry_error)?);
            // Counts this as a command, so that ledgers at the same command count are identical.
            self.timestamp_and_apply(proposed_time, &Command::Pulse)?;
        }
        Ok(Bytes::new())
    }

    /// Adjusts a user's daily total across all shards: allots a further amount of their daily limit, or releases
    /// an unused amount.
    pub(super) fn apply_daily_total(&mut self, proposed_time: u64, body: &[u8]) -> io::Result<Bytes> {
        let order: DailyLimitCommand = serde_json::from_slice(body).map_err(invalid_entry_error)?;
        let day = self.day_for_daily_totals(proposed_time);
        let reply = self.access_grants.apply_daily_limit_command(day, order);
        // Counts this as a command, so that ledgers at the same command count are identical.
        self.timestamp_and_apply(proposed_time, &Command::Pulse)?;
        Ok(Bytes::from(serde_json::to_vec(&reply).map_err(invalid_entry_error)?))
    }

    /// Returns the details that a gateway needs to authorise loan events, as far as this shard knows them.
    pub(crate) fn loan_event_details(&self, orders: &[LoanOperation]) -> Vec<LoanEventDetails> {
        let details = |order: &LoanOperation| {
            let (ledger, product) = self.loan_ledger_and_product(order, classify_loan_event(&order.act).1);
            let amount = amount_of_loan_event(order, self).get();
            LoanEventDetails { ledger, product: product.to_string(), amount: amount.to_string() }
        };
        orders.iter().map(details).collect()
    }

    /// Returns the details of the given pending transfers that are open on this shard.
    pub(crate) fn reservation_details(&self, pendings: &[TransferId]) -> Vec<Option<ReservationDetails>> {
        pendings.iter().map(|pending| ReservationDetails::look_up_open_reservation(*pending, self)).collect()
    }

    /// Returns the response to a command that its callers are not authorised for, or `None` if they are.
    pub(super) fn access_denial_response(&self, number: u16, body: &[u8]) -> io::Result<Option<Bytes>> {
        let anonymous = RequesterAndApprover::default();
        let callers =
            if self.current_caller.name.is_empty() { &anonymous } else { &self.cached_parsed_caller.1 };
        self.access_denial_response_for((callers, self.current_caller.grants_version), number, body)
    }

    /// Like [`ShardLedger::access_denial_response`], for the given callers and the grants version that admitted them.
    fn access_denial_response_for(
        &self,
        (callers, grants_version): (&RequesterAndApprover, u32),
        number: u16,
        body: &[u8],
    ) -> io::Result<Option<Bytes>> {
        if !self.access_grants.is_enforced() || self.behaviour() < AUTHORIZATION_BEHAVIOUR_MIN {
            return Ok(None);
        }
        #[cfg(feature = "mutations")]
        if fen_raft::mutations::is_injected(fen_raft::mutations::InjectableBug::GrantsOfGateway) {
            return Ok(None);
        }
        let retry = || Some(Bytes::from_static(WRONG_SHARD_RESPONSE));
        Ok(match self.authorize_command(callers, number, body)? {
            Some(_) if !self.access_grants.has_complete_grants_for_shard(self.shard_number) => retry(),
            None | Some(Ok(())) => None,
            Some(Err(_)) if grants_version > self.access_grants.version() => retry(),
            Some(Err(AccessDenial::NeedsApproval { .. })) if self.is_duplicate(number, body)? => None,
            Some(Err(_)) if self.is_approved_duplicate(callers, number, body)? => None,
            Some(Err(rejection)) => {
                Some(encode_forbidden_response(&rejection, self.storage.book().behaviour()))
            }
        })
    }

    /// Authorises a command. Returns `None` for the cluster's internal commands.
    fn authorize_command(
        &self,
        callers: &RequesterAndApprover,
        number: u16,
        body: &[u8],
    ) -> io::Result<Option<Result<(), AccessDenial>>> {
        let records = |authoriser: CommandAuthoriser<'_>| authoriser.authorise_records(number, body);
        if number == kind::RESERVE_ON_SOURCE {
            let events: &[Transfer] = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
            // Payments that a ledger initiated are submitted by the cluster itself and need no authorisation.
            let is_ordered = events.iter().all(|event| event.flags.contains(LEDGER_INITIATED_FLAG));
            return Ok((!is_ordered).then(|| self.authorize_with_check(callers, records)));
        }
        if number > kind::RESERVE_ON_SOURCE {
            return Ok(None);
        }
        if number == book::LOANS {
            return Ok(match LoanCommand::decode(body) {
                Ok(LoanCommand::Orders(orders)) => Some(
                    self.authorize_with_check(callers, |authoriser| authoriser.check_loan_events(&orders)),
                ),
                // The cluster also closes days on its own, once an operator has requested it.
                Ok(LoanCommand::DayEnd { .. }) if !self.current_caller.name.is_empty() => {
                    Some(self.authorize_with_check(callers, |authoriser| {
                        authoriser
                            .permissions
                            .check_role(authoriser.principal, Operation::CloseDay)
                            .map(|_| ())
                    }))
                }
                // Products come from the cluster directory. An undecodable command has no effect.
                Ok(LoanCommand::DayEnd { .. } | LoanCommand::PutProduct(_)) | Err(_) => None,
            });
        }
        Ok(match Command::decode_log_entry(number, body).map_err(invalid_entry_error)? {
            Command::CreateAccounts(_)
            | Command::CreateTransfers(_)
            | Command::CreateTransfersWithBalances(_)
            | Command::OpenAccounts(_)
            | Command::SetLimits(_)
            | Command::EndChains(_) => Some(self.authorize_with_check(callers, records)),
            Command::Agreements(command) => match AgreementCommand::decode(command) {
                // Gateways never accept a settlement or a security message from a client.
                Ok(AgreementCommand::Orders(orders)) if orders.iter().all(is_receivable_settlement) => None,
                Ok(AgreementCommand::Orders(orders)) if self.are_consent_copies(&orders) => None,
                Ok(AgreementCommand::Orders(orders)) => Some(
                    self.authorize_with_check(callers, |authoriser| authoriser.authorise_agreements(&orders)),
                ),
                Ok(AgreementCommand::Lend(loans)) => Some(self.authorize_with_check(callers, |authoriser| {
                    let decisions: Vec<AgreementOperation> =
                        loans.iter().map(DecidedLoan::to_decision_operation).collect();
                    authoriser.authorise_agreements(&decisions)?;
                    let orders: Vec<LoanOperation> = loans.iter().map(|loan| loan.order.clone()).collect();
                    authoriser.check_loan_events(&orders)
                })),
                // Products come from the cluster directory.
                Ok(AgreementCommand::PutProduct(_)) | Err(_) => None,
            },
            Command::Loans(_)
            | Command::Batch(_)
            | Command::Behave(_)
            | Command::Caller(_)
            | Command::Unreadable { .. }
            | Command::Pulse => None,
        })
    }

    /// Returns whether the cluster itself sent these operations, to copy withdrawals that another shard has authorised.
    fn are_consent_copies(&self, operations: &[AgreementOperation]) -> bool {
        self.storage.book().behaviour().copies_consent_withdrawals()
            && self.current_caller.name.is_empty()
            && operations.iter().all(is_consent_copy)
    }

    fn authorize_with_check(
        &self,
        callers: &RequesterAndApprover,
        check: impl Fn(CommandAuthoriser<'_>) -> Result<(), AccessDenial>,
    ) -> Result<(), AccessDenial> {
        let behaviour_version = Behaviour::new(self.behaviour());
        self.access_grants.authorize(callers, |permissions, principal, eyes| {
            check(CommandAuthoriser {
                permissions,
                principal,
                approval_role: eyes,
                authorisation_facts: self,
                behaviour_version,
            })
        })
    }

    /// Returns the day to which daily totals apply: the business date or, before there is one, the date of
    /// the log time as advanced by the leader's clock.
    pub(crate) fn day_for_daily_totals(&self, proposed: u64) -> i32 {
        let book = self.storage.book();
        let time = || book.clock().get().max(proposed);
        let by_clock = || i32::try_from(time() / NANOSECONDS_PER_DAY).unwrap_or(i32::MAX);
        book.loans().business_date().map_or_else(by_clock, BusinessDate::get)
    }

    /// Returns the per-event amounts that a command would add to a user's daily total, and the customer
    /// limits that it would set.
    pub(super) fn command_limit_usage(&self, number: u16, body: &[u8]) -> CommandLimitUsage {
        let mut usage_of = CommandLimitUsage::default();
        if self.current_caller.name.is_empty()
            || !self.access_grants.is_enforced()
            || !self.storage.book().behaviour().authorises_all_money_movements()
        {
            return usage_of;
        }
        let has_daily_limit = self.access_grants.accountable_person(&self.cached_parsed_caller.1).is_some();
        match number {
            book::LOANS if has_daily_limit => {
                if let Ok(LoanCommand::Orders(orders)) = LoanCommand::decode(body) {
                    usage_of.moved_amounts_by_event =
                        index_amounts_by_event(amounts_moved_by_loan_events(&orders, self));
                }
            }
            book::AGREEMENTS => match AgreementCommand::decode(body) {
                Ok(AgreementCommand::Orders(orders)) => {
                    usage_of.moved_amounts_by_event = if has_daily_limit {
                        index_amounts_by_event(amounts_moved_by_agreements(&orders, self))
                    } else {
                        Vec::new()
                    };
                    usage_of.customer_limit_changes =
                        orders.iter().filter_map(|order| self.customer_limits_set_by(order)).collect();
                }
                Ok(AgreementCommand::Lend(loans)) if has_daily_limit => {
                    let orders: Vec<LoanOperation> = loans.into_iter().map(|loan| loan.order).collect();
                    usage_of.moved_amounts_by_event =
                        index_amounts_by_event(amounts_moved_by_loan_events(&orders, self));
                }
                Ok(AgreementCommand::Lend(_) | AgreementCommand::PutProduct(_)) | Err(_) => {}
            },
            kind::RESERVE_ON_SOURCE
            | book::CREATE_TRANSFERS
            | book::CREATE_TRANSFERS_WITH_BALANCES
            | book::OPEN_ACCOUNTS
                if has_daily_limit =>
            {
                usage_of.moved_amounts_by_event =
                    index_amounts_by_event(amounts_moved_by_records(number, body, self));
                if number == kind::RESERVE_ON_SOURCE {
                    self.omit_centrally_counted_transfers(&mut usage_of.moved_amounts_by_event, body);
                }
            }
            book::END_CHAINS if has_daily_limit => {
                usage_of.moved_amounts_by_event = amounts_moved_by_chain_ends(body, self);
            }
            _moves_nothing => {}
        }
        usage_of
    }

    /// Removes the amounts of cross-shard transfers. The payee's shard can still reject them, and only the cluster's
    /// totals are then corrected. A gateway reserves every such transfer there, provided that it knows the daily limit,
    /// so those from a gateway with older grants count here.
    fn omit_centrally_counted_transfers(&self, moved: &mut Vec<(usize, MovedAmount)>, body: &[u8]) {
        if self.storage.book().behaviour().counts_cross_shard_transfers_centrally()
            && self.current_caller.grants_version >= self.access_grants.version()
            && let Ok(events) = steps::borrow_aligned_records::<Transfer>(body)
        {
            moved.retain(|(index, _)| events.get(*index).and_then(steps::unmark_cross_shard).is_none());
        }
    }

    /// Returns the customer whose limits a command sets, and whether the limits then count as set by a teller. They
    /// do if the caller lacks the `Lend` permission, and the customer had either no limits or limits set by a
    /// teller.
    fn customer_limits_set_by(&self, order: &AgreementOperation) -> Option<(u128, bool)> {
        let AgreementAction::SetCustomer(_) = &order.act else { return None };
        let (principal, customer) =
            (self.cached_parsed_caller.1.requester.as_ref()?, owning_customer_id(order.account_id));
        let can_lend = self
            .access_grants
            .permission_table()
            .get(principal)
            .is_some_and(|permissions| permissions.has_permission(Permission::Lend));
        let had_none = self.customer_record_of_account(order.account_id).is_none();
        Some((customer, !can_lend && (had_none || self.access_grants.has_teller_set_limits(customer))))
    }

    /// Records the events that took effect. Duplicates were already counted the first time.
    pub(super) fn record_usage(&mut self, usage_of: CommandLimitUsage, number: u16, response: &[u8]) {
        for (customer, by_teller) in usage_of.customer_limit_changes {
            if self.access_grants.has_teller_set_limits(customer) != by_teller {
                self.access_grants.record_limit_setter(customer, by_teller);
            }
        }
        if usage_of.moved_amounts_by_event.is_empty() {
            return;
        }
        let Some(person) = self.access_grants.accountable_person(&self.cached_parsed_caller.1).cloned()
        else {
            return;
        };
        let (day, done) =
            (self.day_for_daily_totals(self.leader_timestamp), which_events_were_applied(number, response));
        for (index, (ledger, kind, amount)) in usage_of.moved_amounts_by_event {
            if done.get(index) == Some(&true) {
                self.access_grants.unapproved_daily_totals_mut().add(&person, day, (ledger, kind), amount);
            }
        }
    }

    fn customer_record_of_account(&self, account: AccountId) -> Option<CustomerRecord> {
        let (_, customer) = self.storage.book().restrictions_and_customer(account)?;
        customer.map(|customer| customer.record)
    }

    /// Returns whether an approved command is a duplicate that its requester may send without the approver, whose daily
    /// total already includes it.
    fn is_approved_duplicate(
        &self,
        callers: &RequesterAndApprover,
        number: u16,
        body: &[u8],
    ) -> io::Result<bool> {
        if callers.approver.is_none()
            || !self.storage.book().behaviour().recognises_retries_on_executing_shard()
        {
            return Ok(false);
        }
        let requester = RequesterAndApprover { requester: callers.requester.clone(), approver: None };
        let decision = self.authorize_command(&requester, number, body)?;
        Ok(matches!(decision, Some(Err(AccessDenial::NeedsApproval { .. })))
            && self.is_duplicate(number, body)?)
    }

    /// Returns whether every event of a command was applied before. A retry then gets the original response,
    /// regardless of the current daily totals.
    fn is_duplicate(&self, number: u16, body: &[u8]) -> io::Result<bool> {
        if !self.storage.book().behaviour().authorises_all_money_movements() {
            return Ok(false);
        }
        match number {
            kind::RESERVE_ON_SOURCE | book::CREATE_TRANSFERS | book::CREATE_TRANSFERS_WITH_BALANCES => {
                for event in steps::borrow_aligned_records::<Transfer>(body).map_err(invalid_entry_error)? {
                    if self.cross_shard_transfers().get(event.id).is_none()
                        && self.find_transfer_record(event.id)?.is_none()
                    {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
            book::LOANS => Ok(match LoanCommand::decode(body) {
                Ok(LoanCommand::Orders(orders)) => {
                    orders.iter().all(|order| self.storage.book().loans().contains_event(order.id))
                }
                Ok(LoanCommand::DayEnd { .. } | LoanCommand::PutProduct(_)) | Err(_) => false,
            }),
            book::AGREEMENTS if self.storage.book().behaviour().recognises_retries_on_executing_shard() => {
                Ok(match AgreementCommand::decode(body) {
                    Ok(AgreementCommand::Lend(loans)) => {
                        loans.iter().all(|loan| self.storage.book().loans().contains_event(loan.order.id))
                    }
                    Ok(AgreementCommand::Orders(_) | AgreementCommand::PutProduct(_)) | Err(_) => false,
                })
            }
            _other => Ok(false),
        }
    }
}

/// Returns, for each event of a command, whether the response shows it as newly applied.
fn which_events_were_applied(number: u16, response: &[u8]) -> Vec<bool> {
    let is_created = |name: &str| name == "created";
    match number {
        kind::RESERVE_ON_SOURCE => {
            let results = steps::decode_step_results(response).unwrap_or_default();
            let is_new = |progress| {
                !matches!(
                    progress,
                    steps::EventDisposition::AlreadyInFlight | steps::EventDisposition::AlreadyDecided
                )
            };
            results.into_iter().map(|(result, progress)| result.status == 0 && is_new(progress)).collect()
        }
        book::CREATE_TRANSFERS => {
            let results = unpack_results(response).unwrap_or_default();
            results.into_iter().map(|result| result.status == 0).collect()
        }
        book::CREATE_TRANSFERS_WITH_BALANCES => {
            let receipts = wire::TransferReceipts::decode(response).unwrap_or_default().receipts;
            receipts.iter().map(|receipt| is_created(&receipt.name)).collect()
        }
        book::OPEN_ACCOUNTS => {
            let openings = wire::AccountOpeningResults::decode(response).unwrap_or_default().openings;
            openings.iter().map(|opening| is_created(&opening.name)).collect()
        }
        book::END_CHAINS => {
            let results = wire::PendingChainResults::decode(response).unwrap_or_default().results;
            results.iter().map(|result| is_created(&result.name)).collect()
        }
        _of_results => {
            let results = wire::LoanCommandReply::decode(response).unwrap_or_default().results;
            results.iter().map(|result| is_created(&result.name)).collect()
        }
    }
}

/// A command's prospective changes to the per-user state stored alongside the ledger.
#[derive(Default)]
pub(super) struct CommandLimitUsage {
    /// Each amount with the index of its event.
    moved_amounts_by_event: Vec<(usize, MovedAmount)>,
    /// The customers whose limits the command sets, and whether those limits then count as teller-set.
    customer_limit_changes: Vec<(u128, bool)>,
}

/// Indexes a list that has one amount per event.
fn index_amounts_by_event(moved: Vec<MovedAmount>) -> Vec<(usize, MovedAmount)> {
    moved.into_iter().enumerate().collect()
}

/// Returns the currency and amount of an open pending transfer.
fn reserved_amount(open: &Pending) -> (LedgerCode, Amount) {
    (open.transfer.ledger, open.transfer.amount)
}

impl AuthorisationFacts for ShardLedger {
    fn loan_ledger_and_product(
        &self,
        order: &LoanOperation,
        specified_product: ProductId,
    ) -> LedgerAndProduct {
        if specified_product != 0 {
            return (self.ledger_of_product(specified_product), specified_product);
        }
        let (loans, accounts) = (self.storage.book().loans(), self.storage.book().accounts());
        let event =
            || order.act.referenced_event_id().and_then(|event| loans.applied_operation(event, accounts));
        let loan_id =
            if order.loan_id == 0 { event().map_or(0, |(event, _)| event.loan_id) } else { order.loan_id };
        let product_id = self.product_of_loan(loan_id);
        (self.ledger_of_product(product_id), product_id)
    }

    fn ledger_of_product(&self, product_id: ProductId) -> u32 {
        self.storage.book().loans().product(product_id).map_or(0, |product| product.ledger.get())
    }

    fn product_of_loan(&self, loan_id: LoanId) -> ProductId {
        let (loans, accounts) = (self.storage.book().loans(), self.storage.book().accounts());
        // Collections also apply to takings loans, which are not in the loan register.
        let of_case = || self.storage.book().collections().case(loan_id).map(|case| case.product_id);
        let product_id =
            loans.loan(loan_id, accounts).map(|loan| loans.product_of(&loan).id).or_else(of_case);
        product_id.filter(|id| loans.product(*id).is_some()).unwrap_or(0)
    }

    fn amount_moved_by(&self, order: &LoanOperation) -> Amount {
        let (loans, accounts) = (self.storage.book().loans(), self.storage.book().accounts());
        let counts_changes = self.storage.book().behaviour().counts_loan_changes_towards_limits();
        let view_of = |loan| counts_changes.then(|| loans.view(loan, accounts)).flatten();
        if matches!(order.act, LoanAction::Reschedule(_)) {
            let owed = view_of(order.loan_id)
                .map(|view| view.owed_today.total().clamp_to_non_negative().to_amount());
            return owed.unwrap_or_default();
        }
        let id = order.act.referenced_event_id().unwrap_or(order.id);
        if let Some((event, _)) = loans.applied_operation(id, accounts) {
            // The amount of a waiver or write-off is the amount that it forgave. For any other event without an
            // amount, it is the amount owed.
            let by_effect = || {
                let view = view_of(event.loan_id)?;
                let forgiven = view.event_amount(id).filter(|amount| !amount.is_zero());
                Some(forgiven.unwrap_or_else(|| view.owed_today.total().clamp_to_non_negative().to_amount()))
            };
            return event.act.amount().or_else(by_effect).unwrap_or_default();
        }
        let Some(view) = loans.view(order.loan_id, accounts) else { return Amount::ZERO };
        let through = view.as_of.number().max(order.effective_on.get());
        let due = view.rows.iter().filter(|row| row.due_on.number() <= through);
        due.map(|row| row.outstanding().total().clamp_to_non_negative().to_amount())
            .fold(Amount::ZERO, |sum, row| sum.checked_add(row).unwrap_or(Amount::MAX))
    }

    fn ledger_of(&self, account: AccountId) -> LedgerCode {
        let accounts = self.storage.book().accounts();
        accounts.slot_of(account).map_or_else(LedgerCode::default, |slot| accounts.get(slot).ledger)
    }

    fn reservation(&self, pending: TransferId) -> (LedgerCode, Amount) {
        let pendings = self.storage.book().pendings();
        let open = pendings.get(pending).or_else(|| pendings.get(step_id(pending, Step::Hold)));
        open.map_or_else(Default::default, reserved_amount)
    }

    fn linked_reservation_totals(&self, pending: TransferId) -> Vec<(LedgerCode, Amount)> {
        let pendings = self.storage.book().pendings();
        let Some(open) = pendings.get(pending) else { return vec![self.reservation(pending)] };
        let mut sums: BTreeMap<LedgerCode, Amount> = BTreeMap::new();
        for (ledger, amount) in pendings.in_linked_chain(open.chain).map(reserved_amount) {
            let sum = sums.entry(ledger).or_default();
            *sum = sum.checked_add(amount).unwrap_or(Amount::MAX);
        }
        sums.into_iter().collect()
    }

    fn currencies_of_changed_limits(&self, account: AccountId, record: &CustomerRecord) -> Vec<LedgerCode> {
        let existing = self.customer_record_of_account(account);
        let limits = |record: &CustomerRecord| (record.ledger, customer_limit_amounts(record));
        let is_limited =
            |record: &&CustomerRecord| customer_limit_amounts(record).iter().any(Option::is_some);
        if existing.as_ref().map(limits) == Some(limits(record)) {
            return Vec::new();
        }
        existing.iter().chain([record]).filter(is_limited).map(|record| record.ledger).collect()
    }

    fn relaxes_restrictions(&self, account: AccountId, record: &CustomerRecord) -> bool {
        self.customer_record_of_account(account)
            .is_some_and(|existing| relaxes_customer_restrictions(&existing, record))
            && !self.access_grants.has_teller_set_limits(owning_customer_id(account))
    }

    fn relaxes_rule(&self, account: AccountId, rule: &SpendingRule) -> bool {
        let today = self.day_for_daily_totals(self.leader_timestamp);
        let current = self.storage.book().restrictions_and_customer(account);
        current.is_some_and(|(current, _)| rule_changes::relaxes_spending_rule(&current, rule, today))
    }

    fn funds_free_of_holds(&self, account: AccountId) -> Option<u128> {
        let book = self.storage.book();
        let (restrictions, _) =
            book.restrictions_and_customer(account).filter(|(agreed, _)| !agreed.holds.is_empty())?;
        let held = restrictions.holds.values().map(|hold| hold.amount.get()).fold(0, u128::saturating_add);
        let account = book.account(account)?;
        let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
        Some(account.credits_posted.get().saturating_sub(debits).saturating_sub(held))
    }

    fn debit_of_payout_reversal(&self, order: &LoanOperation) -> Option<(AccountId, Amount)> {
        let LoanAction::Reverse { event_id } = order.act else { return None };
        let (loans, accounts) = (self.storage.book().loans(), self.storage.book().accounts());
        let (event, _) = loans.applied_operation(event_id, accounts)?;
        if !matches!(
            event.act,
            LoanAction::Disburse(_) | LoanAction::Refund { .. } | LoanAction::Chargeback { .. }
        ) {
            return None;
        }
        let own_account = || loans.loan(event.loan_id, accounts).map(|loan| loan.account_id);
        let account = event.act.account().filter(|account| !account.is_zero()).or_else(own_account)?;
        Some((account, event.act.amount()?))
    }

    fn daily_limit_usage(&self, principal: &Principal, ledger: u32, kind: DailyTotalKind) -> u128 {
        let day = self.day_for_daily_totals(self.leader_timestamp);
        self.access_grants.unapproved_daily_totals().total_for(
            self.access_grants.resolve_person_alias(principal),
            day,
            ledger,
            kind,
        )
    }
}

/// Returns whether the later record allows the customer something that the earlier one forbids.
fn relaxes_customer_restrictions(earlier: &CustomerRecord, later: &CustomerRecord) -> bool {
    let is_raised = |(before, after): (Option<Amount>, Option<Amount>)| {
        before
            .is_some_and(|before| after.is_none_or(|after| after > before || earlier.ledger != later.ledger))
    };
    later.state.number() < earlier.state.number()
        || customer_limit_amounts(earlier).into_iter().zip(customer_limit_amounts(later)).any(is_raised)
}

fn customer_limit_amounts(record: &CustomerRecord) -> [Option<Amount>; 4] {
    [record.day_max, record.year_max, record.balance_max, record.owed_max]
}

/// Returns whether a command reports the outcome of a receivable payment.
fn is_receivable_settlement(order: &AgreementOperation) -> bool {
    matches!(&order.act, AgreementAction::Receivable(order) if matches!(order.act, ReceivableAction::Settle { .. }))
        || order.act.as_microfinance().is_some_and(|action| action.message().is_some())
}

#[cfg(test)]
mod tests;
