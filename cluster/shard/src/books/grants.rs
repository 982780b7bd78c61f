//! Authorises client commands against the grants at the current position of the shard's log. The result is
//! the same on every replica, regardless of what the admitting node knew.
//!
//! A gateway checks first, against its copy of the cluster directory, and records how many grant changes that
//! copy had (`CallerEntry`). If the shard's log has not reached that version, a command that would be
//! rejected must be retried instead, because its grant may still be in flight.
//!
//! **Invariants.** A rejected command changes nothing. Cross-shard steps follow from a command that was
//! authorised on the shard that received it. Tested here and by the simulator, which changes grants while
//! clients pay.

mod facts;
mod limit_usage;
pub mod preview;
mod rule_changes;

use super::{ShardLedger, invalid_entry_error};
use crate::command_subjects::{CommandAuthoriser, is_consent_copy};
use crate::cross_shard_transfer::steps::{self, LEDGER_INITIATED_FLAG};
use crate::kind;
use bytes::Bytes;
use fen_access::shard_grants::{GrantsUpdate, RequesterAndApprover};
use fen_access::{AccessDenial, Operation, ShardGrants};
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::callers::CALLER_NAME_BYTES_MAX;
use fen_book::command::kind as book;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::receivables::order::ReceivableAction;
use fen_book::{AccountId, Amount, Behaviour, Command, Transfer};
use std::io;
use thiserror::Error;

/// First behaviour version in which shards authorise commands.
const AUTHORIZATION_BEHAVIOUR_MIN: u16 = 3;

/// The length of a day of log time.
pub const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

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

/// The circumstances in which a command is authorised.
#[derive(Clone, Copy)]
struct Submission<'a> {
    callers: &'a RequesterAndApprover,
    /// The number of grant changes that the admitting gateway knew.
    grants_version: u32,
    proposed_time_ns: u64,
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

impl ShardLedger {
    /// Returns the grants recorded in this shard's log.
    pub fn grants(&self) -> &ShardGrants {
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
    ///
    /// An outdated update changes nothing. The last one of a series is rejected, so that its sender does not report the
    /// shard as up to date. The others succeed: after a split or a restore, the series starts again from version 0, and
    /// the shard needs its last update.
    pub(super) fn apply_grants(&mut self, proposed_time: u64, body: &[u8]) -> io::Result<CommandOutcome> {
        let update: GrantsUpdate = serde_json::from_slice(body).map_err(invalid_entry_error)?;
        if update.version < self.access_grants.version()
            && self.storage.book().behaviour().skips_outdated_grants()
        {
            return Ok(if update.includes_all_changes { Err(ServeError::Busy) } else { Ok(Bytes::new()) });
        }
        if self.access_grants.apply(self.shard_number, update) {
            self.storage.record_grants(std::str::from_utf8(body).map_err(invalid_entry_error)?);
            // Counts this as a command, so that ledgers at the same command count are identical.
            self.timestamp_and_apply(proposed_time, &Command::Pulse)?;
        }
        Ok(Ok(Bytes::new()))
    }

    /// Returns the error for a command that its callers are not authorised for, or `None` if they are.
    pub(super) fn access_rejection(
        &self,
        proposed_time_ns: u64,
        number: u16,
        body: &[u8],
    ) -> io::Result<Option<ServeError>> {
        let anonymous = RequesterAndApprover::default();
        let callers =
            if self.current_caller.name.is_empty() { &anonymous } else { &self.cached_parsed_caller.1 };
        let grants_version = self.current_caller.grants_version;
        self.access_rejection_for(Submission { callers, grants_version, proposed_time_ns }, number, body)
    }

    /// Returns the error for reversals of another shard's loan events that need approval, because these debits take held funds.
    pub(super) fn held_funds_rejection(
        &self,
        proposed_time_ns: u64,
        debits: &[(AccountId, Amount)],
    ) -> Option<ServeError> {
        if debits.is_empty() || !self.access_grants.is_enforced() || self.current_caller.name.is_empty() {
            return None;
        }
        let (callers, grants_version) = (&self.cached_parsed_caller.1, self.current_caller.grants_version);
        let submission = Submission { callers, grants_version, proposed_time_ns };
        let denial = self
            .authorize_with_check(submission, |authoriser| {
                authoriser.check_reversal_debits(debits.iter().copied())
            })
            .err()?;
        let is_outdated = grants_version > self.access_grants.version();
        Some(if is_outdated { ServeError::Busy } else { ServeError::from_denial(&denial) })
    }

    /// Like [`ShardLedger::access_rejection`], for other callers than the current ones.
    fn access_rejection_for(
        &self,
        submission: Submission<'_>,
        number: u16,
        body: &[u8],
    ) -> io::Result<Option<ServeError>> {
        if !self.access_grants.is_enforced() || self.behaviour() < AUTHORIZATION_BEHAVIOUR_MIN {
            return Ok(None);
        }
        #[cfg(feature = "mutations")]
        if fen_raft::mutations::is_injected(fen_raft::mutations::InjectableBug::GrantsOfGateway) {
            return Ok(None);
        }
        Ok(match self.authorize_command(submission, number, body)? {
            Some(_) if !self.access_grants.has_complete_grants_for_shard(self.shard_number) => {
                Some(ServeError::Busy)
            }
            None | Some(Ok(())) => None,
            Some(Err(_)) if submission.grants_version > self.access_grants.version() => {
                Some(ServeError::Busy)
            }
            Some(Err(AccessDenial::NeedsApproval { .. })) if self.is_duplicate(number, body)? => None,
            Some(Err(_)) if self.is_approved_duplicate(submission, number, body)? => None,
            Some(Err(rejection)) => Some(ServeError::from_denial(&rejection)),
        })
    }

    /// Authorises a command. Returns `None` for the cluster's internal commands.
    fn authorize_command(
        &self,
        submission: Submission<'_>,
        number: u16,
        body: &[u8],
    ) -> io::Result<Option<Result<(), AccessDenial>>> {
        let records = |authoriser: CommandAuthoriser<'_>| authoriser.authorise_records(number, body);
        if number == kind::RESERVE_ON_SOURCE {
            let events: &[Transfer] = steps::borrow_aligned_records(body).map_err(invalid_entry_error)?;
            // Payments that a ledger initiated are submitted by the cluster itself and need no authorisation.
            let is_ordered = events.iter().all(|event| event.flags.contains(LEDGER_INITIATED_FLAG));
            return Ok((!is_ordered).then(|| self.authorize_with_check(submission, records)));
        }
        if number > kind::RESERVE_ON_SOURCE {
            return Ok(None);
        }
        if number == book::LOANS {
            return Ok(match LoanCommand::decode(body) {
                Ok(LoanCommand::Orders(orders)) => Some(
                    self.authorize_with_check(submission, |authoriser| authoriser.check_loan_events(&orders)),
                ),
                // The cluster also closes days on its own, once an operator has requested it.
                Ok(LoanCommand::DayEnd { .. }) if !self.current_caller.name.is_empty() => {
                    Some(self.authorize_with_check(submission, |authoriser| {
                        authoriser
                            .permissions
                            .check_role(
                                authoriser.principal,
                                Operation::CloseDay.under(self.storage.book().behaviour()),
                            )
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
            | Command::EndChains(_) => Some(self.authorize_with_check(submission, records)),
            Command::Agreements(command) => match AgreementCommand::decode(command) {
                // Gateways never accept a settlement or a security message from a client.
                Ok(AgreementCommand::Orders(orders)) if orders.iter().all(is_receivable_settlement) => None,
                Ok(AgreementCommand::Orders(orders)) if self.are_consent_copies(&orders) => None,
                Ok(AgreementCommand::Orders(orders)) => {
                    Some(self.authorize_with_check(submission, |authoriser| {
                        authoriser.authorise_agreements(&orders)
                    }))
                }
                Ok(AgreementCommand::Lend(loans)) => {
                    Some(self.authorize_with_check(submission, |authoriser| {
                        let decisions: Vec<AgreementOperation> =
                            loans.iter().map(DecidedLoan::to_decision_operation).collect();
                        authoriser.authorise_agreements(&decisions)?;
                        let orders: Vec<LoanOperation> =
                            loans.iter().map(|loan| loan.order.clone()).collect();
                        authoriser.check_loan_events(&orders)
                    }))
                }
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
        submission: Submission<'_>,
        check: impl Fn(CommandAuthoriser<'_>) -> Result<(), AccessDenial>,
    ) -> Result<(), AccessDenial> {
        let behaviour_version = Behaviour::new(self.behaviour());
        let facts = self.facts_at(submission.proposed_time_ns);
        self.access_grants.authorize(submission.callers, |permissions, principal, eyes| {
            check(CommandAuthoriser {
                permissions,
                principal,
                approval_role: eyes,
                authorisation_facts: &facts,
                behaviour_version,
            })
        })
    }

    /// Returns whether an approved command is a duplicate that its requester may send without the approver, whose daily
    /// total already includes it.
    fn is_approved_duplicate(
        &self,
        submission: Submission<'_>,
        number: u16,
        body: &[u8],
    ) -> io::Result<bool> {
        if submission.callers.approver.is_none()
            || !self.storage.book().behaviour().recognises_retries_on_executing_shard()
        {
            return Ok(false);
        }
        let requester =
            RequesterAndApprover { requester: submission.callers.requester.clone(), approver: None };
        let decision =
            self.authorize_command(Submission { callers: &requester, ..submission }, number, body)?;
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
                    orders.iter().all(|order| self.storage.book().loan_of_event(order.id).is_some())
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

/// Returns whether a command reports the outcome of a receivable payment.
fn is_receivable_settlement(order: &AgreementOperation) -> bool {
    matches!(&order.act, AgreementAction::Receivable(order) if matches!(order.act, ReceivableAction::Settle { .. }))
        || order.act.as_microfinance().is_some_and(|action| action.message().is_some())
}

#[cfg(test)]
mod tests;
