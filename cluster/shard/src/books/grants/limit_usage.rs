//! Records the state that later commands are authorised against: each user's daily totals, and which customers have
//! limits that a teller set. A command's usage is calculated before it is applied, and recorded afterwards.

use super::{NANOSECONDS_PER_DAY, ShardLedger, invalid_entry_error};
use crate::command_subjects::{
    MovedAmount, amounts_moved_by_agreements, amounts_moved_by_chain_ends, amounts_moved_by_loan_events,
    amounts_moved_by_records, owning_customer_id,
};
use crate::cross_shard_transfer::steps;
use crate::kind;
use bytes::Bytes;
use fen_access::allowed_sums::DailyLimitCommand;
use fen_access::role::Permission;
use fen_api::records::unpack_results;
use fen_api::wire;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::command::kind as book;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::{BusinessDate, Command, Transfer};
use prost::Message as _;
use std::io;

/// A command's prospective changes to the per-user state stored alongside the ledger.
#[derive(Default)]
pub(in crate::books) struct CommandLimitUsage {
    /// Each amount with the index of its event.
    moved_amounts_by_event: Vec<(usize, MovedAmount)>,
    /// The customers whose limits the command sets, and whether those limits then count as teller-set.
    customer_limit_changes: Vec<(u128, bool)>,
}

impl ShardLedger {
    /// Adjusts a user's daily total across all shards: allots a further amount of their daily limit, or releases
    /// an unused amount.
    pub(in crate::books) fn apply_daily_total(
        &mut self,
        proposed_time: u64,
        body: &[u8],
    ) -> io::Result<Bytes> {
        let order: DailyLimitCommand = serde_json::from_slice(body).map_err(invalid_entry_error)?;
        let day = self.day_for_daily_totals(proposed_time);
        let assigns_generations = self.storage.book().behaviour().releases_allowances_by_generation();
        let reply = self.access_grants.apply_daily_limit_command(day, order, assigns_generations);
        // Counts this as a command, so that ledgers at the same command count are identical.
        self.timestamp_and_apply(proposed_time, &Command::Pulse)?;
        Ok(Bytes::from(serde_json::to_vec(&reply).map_err(invalid_entry_error)?))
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
    pub(in crate::books) fn command_limit_usage(
        &self,
        proposed_time: u64,
        number: u16,
        body: &[u8],
    ) -> CommandLimitUsage {
        let mut usage_of = CommandLimitUsage::default();
        if self.current_caller.name.is_empty()
            || !self.access_grants.is_enforced()
            || !self.storage.book().behaviour().authorises_all_money_movements()
        {
            return usage_of;
        }
        let has_daily_limit = self.access_grants.accountable_person(&self.cached_parsed_caller.1).is_some();
        let facts = &self.facts_at(proposed_time);
        match number {
            book::LOANS if has_daily_limit => {
                if let Ok(LoanCommand::Orders(orders)) = LoanCommand::decode(body) {
                    usage_of.moved_amounts_by_event =
                        index_amounts_by_event(amounts_moved_by_loan_events(&orders, facts));
                }
            }
            book::AGREEMENTS => match AgreementCommand::decode(body) {
                Ok(AgreementCommand::Orders(orders)) => {
                    usage_of.moved_amounts_by_event = if has_daily_limit {
                        index_amounts_by_event(amounts_moved_by_agreements(&orders, facts))
                    } else {
                        Vec::new()
                    };
                    usage_of.customer_limit_changes =
                        orders.iter().filter_map(|order| self.customer_limits_set_by(order)).collect();
                }
                Ok(AgreementCommand::Lend(loans)) if has_daily_limit => {
                    let orders: Vec<LoanOperation> = loans.into_iter().map(|loan| loan.order).collect();
                    usage_of.moved_amounts_by_event =
                        index_amounts_by_event(amounts_moved_by_loan_events(&orders, facts));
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
                    index_amounts_by_event(amounts_moved_by_records(number, body, facts));
                if number == kind::RESERVE_ON_SOURCE {
                    self.omit_centrally_counted_transfers(&mut usage_of.moved_amounts_by_event, body);
                }
            }
            book::END_CHAINS if has_daily_limit => {
                usage_of.moved_amounts_by_event = amounts_moved_by_chain_ends(body, facts);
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
    pub(in crate::books) fn record_usage(
        &mut self,
        proposed_time: u64,
        usage_of: CommandLimitUsage,
        number: u16,
        response: &[u8],
    ) {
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
            (self.day_for_daily_totals(proposed_time), which_events_were_applied(number, response));
        for (index, (ledger, kind, amount)) in usage_of.moved_amounts_by_event {
            if done.get(index) == Some(&true) {
                self.access_grants.unapproved_daily_totals_mut().add(&person, day, (ledger, kind), amount);
            }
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

/// Indexes a list that has one amount per event.
fn index_amounts_by_event(moved: Vec<MovedAmount>) -> Vec<(usize, MovedAmount)> {
    moved.into_iter().enumerate().collect()
}
