//! Reads accounts of several shards at one point in time, without pausing any payment.
//!
//! **The cut.** Every log entry has a log time, and an entry that another one caused has a later time, in
//! whichever log it is (`log_time.rs`). The entries up to one log time therefore never contain a step of a
//! cross-shard transfer without the steps before it. A replica has only its current state, so the gateway
//! chooses a log time slightly in the future:
//! ```text
//! gateway   chooses T = now + lead, and sends the read to one replica of each shard
//! replica   catches up, then runs the read just before it applies the first entry with a time after T
//! gateway   after the lead, appends an empty command to each shard that has not responded, to create such an entry
//! ```
//! A replica that has already passed T reports a miss, and the gateway retries with a longer lead. Clocks affect
//! only the number of attempts, never the result.
//!
//! **Transfers in flight.** In the cut, the payee's shard may have credited a transfer that the payer's shard
//! still holds reserved, or not yet have posted a reservation that the payer's shard has. Each shard lists its
//! transfers in flight, the gateway looks up their payees' side as of the cut, and the payer's account is
//! shown as the payee's shard has it. Each transfer thus appears on both sides or on neither, and clearing
//! accounts are not needed to balance the result. A client's transfer is acknowledged only when both sides
//! agree, so no acknowledged transfer is hidden. Likewise, a claimed chain is shown as posted if any shard in the cut has
//! posted its side, and is otherwise left out.
//!
//! **Who pays.** A client's read gets a cut unless it opts out. The gateway's own lookups read each shard separately.
//!
//! **Limits.** A cut of several shards needs them to accept writes. Otherwise each is read separately, unless the client
//! requires a cut. Tested in `tests/cross_shard.rs`, and in the simulation by `clients/auditor.rs`.

use super::all_shards::sum_bank_account_parts;
use super::legacy_clearing::{ClearingAccounts, take_clearing_accounts};
use super::new_shards::gather;
use super::placement::{indexes_by_shard, shard_of_customer, shards_of_home};
use super::scatter::decode_by_shard;
use super::{CallContext, Gateway, LookupOption, malformed_response};
use bytes::Bytes;
use fen_access::Operation;
use fen_api::records::{self, u128_from_wire, u128_to_wire};
use fen_api::{ErrorCause, reports, wire};
use fen_base::clock::ProposalClock as _;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::cut::{
    CutRequest, InFlightTransfer, InFlightTransfers, PastDayRequest, ShardStateAtCut,
};
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_book::home::{Home, SLOTS, Slot, Slots};
use fen_book::{AccountId, Amount, EVENTS_MAX};
use fen_ledger::reports::TrialBalanceLine;
use fen_node::directory::Directory;
use fen_raft::GroupId;
use fen_shard::books::cut::sum_by_ledger;
use fen_shard::kind;
use futures_util::future::{BoxFuture, try_join_all};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;
use zerocopy::IntoBytes;

/// The lead time of the first attempt to read accounts: how far in the future the cut is. It must cover one
/// request to a shard's leader.
const ACCOUNT_CUT_LEAD_TIME: Duration = Duration::from_millis(10);
/// The lead time of the first attempt at a trial balance, which a follower serves and which is costly to repeat.
const TRIAL_BALANCE_CUT_LEAD_TIME: Duration = Duration::from_millis(40);
/// The factor by which the lead time grows after a shard misses the cut, up to `CUT_LEAD_TIME_MAX`.
const CUT_LEAD_GROWTH_FACTOR: u32 = 3;
const CUT_LEAD_TIME_MAX: Duration = Duration::from_secs(2);

/// The part of each shard in a cut.
type ShardStatesAtCut = BTreeMap<GroupId, ShardStateAtCut>;

/// A read from a cut.
#[derive(Clone, Copy)]
struct ConsistentCutRead<'a> {
    build_shard_query: fn(CutRequest) -> ShardQuery,
    /// The accounts to read, or `None` for the sums of all shards.
    accounts: Option<&'a wire::Ids>,
}

impl Gateway {
    /// Serves a client's lookup of accounts.
    pub(super) async fn lookup_accounts_at_cut(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<wire::Accounts, ServeError> {
        // This is the result unless a cut is needed and possible. It also names every shard that is down.
        let mut accounts = self.lookup_accounts(ids, call).await?;
        if let Some(mut cut) = self.accounts_at_cut(ids, call).await? {
            if let Some(scope) = self.caller_reading_scope(Operation::ReadAccounts) {
                cut.retain(|_, account| scope.allows_ledger(account.ledger));
            }
            for (id, found) in ids.ids.iter().zip(&mut accounts.found) {
                found.account = cut.get(&u128::from(*id)).copied();
            }
        }
        Ok(accounts)
    }

    /// Serves a client's lookup of accounts with their reservations.
    pub(super) async fn lookup_positions_at_cut(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<wire::AccountsWithPendingTransfers, ServeError> {
        let mut positions = self.lookup_positions(ids, call).await?;
        let accounts = positions.found.iter_mut().filter_map(|found| found.account.as_mut()).collect();
        self.update_balances_to_cut(accounts, call).await?;
        Ok(positions)
    }

    /// Gives accounts that were read from each shard separately their balances at one point in time.
    pub(super) async fn update_balances_to_cut(
        &self,
        accounts: Vec<&mut wire::Account>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let ids = wire::Ids { ids: accounts.iter().filter_map(|account| account.id).collect() };
        let Some(cut) = self.accounts_at_cut(&ids, call).await? else { return Ok(()) };
        for account in accounts {
            let at_cut = cut.get(&u128_from_wire(account.id)).ok_or_else(malformed_response)?;
            *account = wire::Account { timestamp: account.timestamp, ..*at_cut };
        }
        Ok(())
    }

    /// Returns accounts at one point in time, by id. Returns `None` if they are on one shard, or if each shard is to be
    /// read separately.
    async fn accounts_at_cut(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<Option<BTreeMap<u128, wire::Account>>, ServeError> {
        if indexes_by_shard(&self.directory(), ids)?.len() < 2 {
            return Ok(None);
        }
        let read = ConsistentCutRead { build_shard_query: ShardQuery::AccountsAtCut, accounts: Some(ids) };
        let cut = self.repeat_if_shard_added(call, move |directory| async move {
            self.read_cut_if_wanted(read, &directory, call).await
        });
        let Some(cut) = cut.await? else { return Ok(None) };
        let mut accounts: BTreeMap<u128, wire::Account> = BTreeMap::new();
        for part in cut.into_values().flat_map(|part| part.accounts) {
            let id = u128_from_wire(part.id);
            let sum = accounts.get(&id).map_or(Ok(part), |other| sum_bank_account_parts(other, &part))?;
            accounts.insert(id, sum);
        }
        Ok(Some(accounts))
    }

    /// Returns each shard's part of the trial balance by ledger and code.
    pub(super) async fn general_ledger_parts(
        &self,
        request: wire::GeneralLedgerRequest,
        call: &CallContext,
    ) -> Result<Vec<(GroupId, wire::ShardGeneralLedger)>, ServeError> {
        self.repeat_if_shard_added(call, move |directory| async move {
            self.try_general_ledger_parts(&directory, request, call).await
        })
        .await
    }

    async fn try_general_ledger_parts(
        &self,
        directory: &Directory,
        request: wire::GeneralLedgerRequest,
        call: &CallContext,
    ) -> Result<Vec<(GroupId, wire::ShardGeneralLedger)>, ServeError> {
        let query = ShardQuery::GeneralLedger(request);
        let cut = match request.as_of {
            None => self.totals_at_consistent_cut(ShardQuery::GeneralLedgerAtCut, directory, call).await?,
            Some(_past_day) => None,
        };
        let Some(cut) = cut else {
            let mut parts = match request.as_of {
                Some(day) => self.past_general_ledger_parts(directory, day, call).await?,
                None => decode_by_shard(
                    self.read_parts(directory, Home::Everywhere, &|_| query.clone(), call).await?,
                )?,
            };
            // A day that was closed before clearing accounts were netted keeps its original amounts.
            let is_final = request.as_of.is_some_and(|day| Some(day) <= directory.last_gross_clearing_day);
            if !is_final {
                net_clearing_accounts(&mut parts, self.legacy_clearing_accounts(directory, call).await?)?;
            }
            return Ok(parts);
        };
        let part = |part: ShardStateAtCut| wire::ShardGeneralLedger { lines: part.lines, own: part.accounts };
        Ok(cut.into_iter().map(|(group, cut_part)| (group, part(cut_part))).collect())
    }

    /// Returns each shard's part of the trial balance of a past day. One version of the directory assigns all
    /// slots, so each customer is counted once, even during a split.
    pub(super) async fn past_general_ledger_parts(
        &self,
        directory: &Directory,
        day: i32,
        call: &CallContext,
    ) -> Result<Vec<(GroupId, wire::ShardGeneralLedger)>, ServeError> {
        let mut reads = Vec::with_capacity(directory.shards.len());
        for group in shards_of_home(directory, Home::Everywhere)? {
            let mut slots = Slots::NONE;
            for slot in (0..SLOTS).filter_map(Slot::from_number) {
                if directory.shard_of_slot(slot) == Some(group) {
                    slots.add(slot.number());
                }
            }
            let query =
                ShardQuery::PastGeneralLedger(PastDayRequest { day, slots: slots.as_bytes().to_vec() });
            reads.push((group, self.read_part(directory, group, query, call)));
        }
        decode_by_shard(gather(reads).await?)
    }

    /// Returns each shard's part of the totals by ledger.
    pub(super) async fn ledger_totals_by_shard(
        &self,
        call: &CallContext,
    ) -> Result<Vec<(GroupId, wire::TrialBalance)>, ServeError> {
        self.repeat_if_shard_added(call, move |directory| async move {
            self.try_ledger_totals_by_shard(&directory, call).await
        })
        .await
    }

    async fn try_ledger_totals_by_shard(
        &self,
        directory: &Directory,
        call: &CallContext,
    ) -> Result<Vec<(GroupId, wire::TrialBalance)>, ServeError> {
        let Some(cut) = self.totals_at_consistent_cut(ShardQuery::TotalsAtCut, directory, call).await? else {
            return decode_by_shard(
                self.read_parts(directory, Home::Everywhere, &|_| ShardQuery::Totals, call).await?,
            );
        };
        let part = |(group, part): (GroupId, ShardStateAtCut)| {
            let accounts: Result<Vec<_>, _> = part.accounts.iter().map(records::decode_account).collect();
            let mut ledgers = part.totals;
            ledgers.extend(sum_by_ledger(accounts.map_err(|_| malformed_response())?.into_iter()));
            Ok((group, wire::TrialBalance { ledgers }))
        };
        cut.into_iter().map(part).collect()
    }

    /// Sums all shards at one point in time. Returns `None` if each shard is to be read separately instead.
    async fn totals_at_consistent_cut(
        &self,
        build_shard_query: fn(CutRequest) -> ShardQuery,
        directory: &Directory,
        call: &CallContext,
    ) -> Result<Option<ShardStatesAtCut>, ServeError> {
        let read = ConsistentCutRead { build_shard_query, accounts: None };
        let Some(mut cut) = self.read_cut_if_wanted(read, directory, call).await? else { return Ok(None) };
        let legacy = self.legacy_clearing_accounts(directory, call).await?;
        if let Some(first) = cut.values_mut().next() {
            first.accounts.extend(legacy.into_values());
        }
        Ok(Some(cut))
    }

    /// Reads a cut. Returns `None` if the caller has opted out, or if the shards cannot append the entries that complete
    /// one, because the ledger must stay readable.
    async fn read_cut_if_wanted(
        &self,
        read: ConsistentCutRead<'_>,
        directory: &Directory,
        call: &CallContext,
    ) -> Result<Option<ShardStatesAtCut>, ServeError> {
        if call.allows_replica_reads
            || call.partial_lookup.is_some()
            || matches!(call.lookup_option, Some(LookupOption::PerShard | LookupOption::CompleteAccounts))
        {
            return Ok(None);
        }
        let is_required = call.lookup_option == Some(LookupOption::Snapshot);
        if let Some(reason) = self.router().read_only_reason().filter(|_| directory.shards.len() > 1) {
            let message = format!("a snapshot read is not available: {reason}");
            return if is_required {
                Err(ServeError::invalid(ErrorCause::ReadOnlySite, message))
            } else {
                Ok(None)
            };
        }
        match self.read_consistent_cut(read, directory, call).await {
            Err(ServeError::DiskFull(_)) if !is_required => Ok(None),
            result => result.map(Some),
        }
    }

    /// Reads a cut, with the payers of transfers in flight adjusted to the payees' side. Returns `Busy` if a shard's slots
    /// are not those in `directory`.
    fn read_consistent_cut<'a>(
        &'a self,
        read: ConsistentCutRead<'a>,
        directory: &'a Directory,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<ShardStatesAtCut, ServeError>> {
        Box::pin(async move {
            let mut lead =
                if read.accounts.is_some() { ACCOUNT_CUT_LEAD_TIME } else { TRIAL_BALANCE_CUT_LEAD_TIME };
            loop {
                let mut cut = self.try_read_consistent_cut(read, directory, lead, call).await?;
                if cut.values().all(|part| !part.is_missed) {
                    self.align_in_flight_transfer_sides(&mut cut, directory, call).await?;
                    self.resolve_claims_in_cut(&mut cut, call).await?;
                    return Ok(cut);
                }
                tokio::time::sleep(ACCOUNT_CUT_LEAD_TIME).await;
                lead = (lead * CUT_LEAD_GROWTH_FACTOR).min(CUT_LEAD_TIME_MAX);
                if Instant::now() + lead >= call.deadline {
                    return Err(ServeError::Busy);
                }
            }
        })
    }

    /// Reads the cut that is `lead` in the future, which some shards may have passed already.
    async fn try_read_consistent_cut(
        &self,
        read: ConsistentCutRead<'_>,
        directory: &Directory,
        lead: Duration,
        call: &CallContext,
    ) -> Result<ShardStatesAtCut, ServeError> {
        let shards: BTreeMap<GroupId, Vec<wire::Uint128>> = match read.accounts {
            Some(ids) => {
                let indexes = indexes_by_shard(directory, ids)?.into_iter();
                indexes.map(|(group, indexes)| (group, ids.select(&indexes).ids)).collect()
            }
            None => shards_of_home(directory, Home::Everywhere)?
                .into_iter()
                .map(|group| (group, Vec::new()))
                .collect(),
        };
        let (has_several, due) = (shards.len() > 1, Instant::now() + lead);
        let log_time = if has_several {
            let lead_ns = u64::try_from(lead.as_nanos()).unwrap_or(u64::MAX);
            self.router().clocks().next_log_time().saturating_add(lead_ns)
        } else {
            CutRequest::CURRENT_STATE
        };
        let reads = shards.into_iter().map(|(group, accounts)| async move {
            let query = (read.build_shard_query)(CutRequest {
                log_time,
                slot_count: directory.slot_count(group),
                accounts,
            });
            let response = tokio::select! {
                biased;
                response = self.read_shard(group, &query, call) => response?,
                Err(error) = self.advance_log_time_past_cut(group, log_time, due, call), if has_several => {
                    return Err(error);
                }
            };
            Ok((group, peer_request::decode_message::<ShardStateAtCut>(response)?))
        });
        Ok(try_join_all(reads).await?.into_iter().collect())
    }

    /// Once a cut is due, appends an entry with a later log time to a shard's log.
    async fn advance_log_time_past_cut(
        &self,
        group: GroupId,
        log_time: u64,
        due: Instant,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        tokio::time::sleep_until(due).await;
        // The request carries this node's log time to the shard's leader.
        self.router().clocks().log_time().observe(log_time);
        let pulse = PeerRequest::SubmitCommand(PackedCommand { kind: kind::PULSE, body: Bytes::new() });
        self.router().request_from_leader(group, &pulse, call.deadline).await.map(drop)
    }

    /// Replaces the payer's side of each transfer in flight with the payee's side. A transfer to a shard
    /// outside the cut is left as it is.
    async fn align_in_flight_transfer_sides(
        &self,
        cut: &mut ShardStatesAtCut,
        directory: &Directory,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let mut by_target: BTreeMap<GroupId, Vec<InFlightTransfer>> = BTreeMap::new();
        for transfer in cut.values().flat_map(|part| &part.in_flight) {
            if let Some(target) = shard_of_customer(directory, AccountId::new(u128_from_wire(transfer.payee)))
            {
                by_target.entry(target).or_default().push(*transfer);
            }
        }
        let mut lookups = Vec::new();
        for (target, transfers) in by_target {
            if let Some(part) = cut.get(&target) {
                lookups.push(self.pair_payer_and_payee_sides(target, part.clock, transfers, call));
            }
        }
        let sides = try_join_all(lookups).await?;
        let accounts = cut.values_mut().flat_map(|part| &mut part.accounts);
        let mut accounts: BTreeMap<u128, &mut wire::Account> =
            accounts.map(|account| (u128_from_wire(account.id), account)).collect();
        for (at_payer, at_payee) in sides.into_iter().flatten() {
            let payer = accounts.get_mut(&u128_from_wire(at_payer.payer)).ok_or_else(malformed_response)?;
            payer.debits_pending =
                replace_balance_component(payer.debits_pending, at_payer.pending, at_payee.pending)?;
            payer.debits_posted =
                replace_balance_component(payer.debits_posted, at_payer.posted, at_payee.posted)?;
        }
        Ok(())
    }

    /// Replaces the pending amounts of claims with their outcome as of the cut.
    async fn resolve_claims_in_cut(
        &self,
        cut: &mut ShardStatesAtCut,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let claims = cut.values().flat_map(|part| &part.claims);
        let attempts: BTreeMap<u128, InFlightTransfer> = claims
            .filter(|claim| claim.pending.is_some())
            .map(|claim| (u128_from_wire(claim.id), *claim))
            .collect();
        let lookups = cut.iter().map(|(group, part)| {
            self.pair_payer_and_payee_sides(*group, part.clock, attempts.values().copied().collect(), call)
        });
        let sides = try_join_all(lookups).await?.into_iter().flatten();
        let posted: BTreeSet<u128> = sides
            .filter(|(_, found)| found.posted.is_some())
            .map(|(claim, _)| u128_from_wire(claim.id))
            .collect();
        for part in cut.values_mut().filter(|part| !part.claims.is_empty()) {
            let mut accounts: BTreeMap<u128, &mut wire::Account> =
                part.accounts.iter_mut().map(|account| (u128_from_wire(account.id), account)).collect();
            for claim in &part.claims {
                let amount = claim.pending.filter(|_| posted.contains(&u128_from_wire(claim.id)));
                if let Some(payer) = accounts.get_mut(&u128_from_wire(claim.payer)) {
                    payer.debits_pending =
                        replace_balance_component(payer.debits_pending, claim.pending, None)?;
                    payer.debits_posted = replace_balance_component(payer.debits_posted, None, amount)?;
                }
                if let Some(payee) = accounts.get_mut(&u128_from_wire(claim.payee)) {
                    payee.credits_pending =
                        replace_balance_component(payee.credits_pending, claim.pending, None)?;
                    payee.credits_posted = replace_balance_component(payee.credits_posted, None, amount)?;
                }
            }
        }
        Ok(())
    }

    /// Pairs the payer's side of each transfer with its side on the target shard as of `clock`.
    async fn pair_payer_and_payee_sides(
        &self,
        target: GroupId,
        clock: u64,
        transfers: Vec<InFlightTransfer>,
        call: &CallContext,
    ) -> Result<Vec<(InFlightTransfer, InFlightTransfer)>, ServeError> {
        let mut sides = Vec::with_capacity(transfers.len());
        for chunk in transfers.chunks(EVENTS_MAX) {
            let query = ShardQuery::PayeeSides(InFlightTransfers { clock, transfers: chunk.to_vec() });
            let found: InFlightTransfers = self.read_message(target, &query, call).await?;
            if found.transfers.len() != chunk.len() {
                return Err(malformed_response());
            }
            sides.extend(chunk.iter().copied().zip(found.transfers));
        }
        Ok(sides)
    }
}

/// Replaces one part of a balance with another amount.
fn replace_balance_component(
    balance: Option<wire::Uint128>,
    old: Option<wire::Uint128>,
    new: Option<wire::Uint128>,
) -> Result<Option<wire::Uint128>, ServeError> {
    let replaced = u128_from_wire(balance)
        .checked_sub(u128_from_wire(old))
        .and_then(|rest| rest.checked_add(u128_from_wire(new)));
    replaced.map(u128_to_wire).ok_or_else(malformed_response)
}

/// Replaces the parts of each clearing account with their difference, so that a cross-shard transfer counts once.
/// The difference is the money in transit: transfers that only one of the two shards had booked. It is added to the
/// `legacy` turnover.
fn net_clearing_accounts(
    parts: &mut [(GroupId, wire::ShardGeneralLedger)],
    legacy: ClearingAccounts,
) -> Result<(), ServeError> {
    let clearing = take_clearing_accounts(parts.iter_mut().map(|(_, part)| part))?;
    let (_, first) = parts.first_mut().ok_or_else(malformed_response)?;
    for (id, account) in clearing {
        let [debits, credits] = [account.debits_posted, account.credits_posted].map(u128_from_wire);
        if debits == credits {
            continue;
        }
        let mut line = TrialBalanceLine {
            ledger: account.ledger,
            code: u16::try_from(account.code).unwrap_or_default(),
            accounts: u64::from(!legacy.contains_key(&id)),
            ..TrialBalanceLine::default()
        };
        line.debits.add(Amount::new(debits.saturating_sub(credits)));
        line.credits.add(Amount::new(credits.saturating_sub(debits)));
        (line.debit_balances, line.credit_balances) = (line.debits, line.credits);
        first.lines.push(reports::encode_general_ledger_line(&line));
    }
    first.own.extend(legacy.into_values());
    Ok(())
}
