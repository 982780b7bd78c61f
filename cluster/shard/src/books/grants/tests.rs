//! Tests that a paying caller is authorised against the grants at the current position of a shard's log.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use super::*;
use crate::cross_shard_transfer::table::CrossShardTable;
use fen_access::access::{AccessChange, AccessCommand, AccessControl, Scope};
use fen_access::{Principal, Role};
use fen_api::records::unpack_results;
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::receivables::order::ReceivableOperation;
use fen_book::{Account, AccountId, Amount, ChainEnd, Code, LedgerCode, Transfer, TransferFlags, TransferId};
use fen_ledger::shard::Shard;
use fen_store::checkpoint::PageStore;
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::journal::Journal;
use std::path::Path;
use std::sync::Arc;
use zerocopy::IntoBytes;

/// The first behaviour version in which everything that moves money counts towards limits.
const COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN: u16 = 5;

const SECOND_NS: u64 = 1_000_000_000;

fn parse_principal(name: &str) -> Principal {
    name.parse().unwrap()
}

/// Returns the message of a denial. Panics on any other rejection.
fn denial_message(outcome: &CommandOutcome) -> Option<String> {
    let error = outcome.as_ref().err()?;
    assert!(matches!(error, ServeError::Forbidden(_) | ServeError::NeedsApproval(_)), "{error:?}");
    Some(error.to_string())
}

fn new_test_ledger(behaviour: u16) -> ShardLedger {
    let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
    for directory in ["checkpoint", "journal"] {
        disk.create_dir(Path::new(directory)).unwrap();
    }
    let store = PageStore::open(disk.clone(), Path::new("checkpoint")).unwrap();
    let journal = Arc::new(Journal::open(disk, Path::new("journal")).unwrap());
    let shard = Shard::restore(&store, journal).unwrap();
    ShardLedger::new(1, shard, CrossShardTable::default(), None).with_behaviour(behaviour, behaviour).unwrap()
}

/// A set of grants and a shard ledger that receives them.
struct GrantsFixture {
    access_control: AccessControl,
    ledger: ShardLedger,
    now: u64,
    last_transfer_id: u128,
}

impl GrantsFixture {
    fn open() -> Self {
        Self::with_behaviour(AUTHORIZATION_BEHAVIOUR_MIN)
    }

    fn with_behaviour(behaviour: u16) -> Self {
        let mut bank = Self {
            access_control: AccessControl::default(),
            ledger: new_test_ledger(behaviour),
            now: SECOND_NS,
            last_transfer_id: 0,
        };
        let account = |id| Account {
            id: AccountId::new(id),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Account::default()
        };
        bank.apply(book::CREATE_ACCOUNTS, [account(1), account(2)].as_bytes()).unwrap();
        for officer in ["sun", "wu"] {
            bank.grant_role(officer, Role::SecurityOfficer, Scope::default());
        }
        bank
    }

    fn grant_role(&mut self, name: &str, role: Role, scope: Scope) {
        self.change_access(AccessCommand::Grant {
            principal: parse_principal(name),
            role,
            scope,
            person: None,
        });
    }

    fn change_access(&mut self, change_access: AccessCommand) {
        self.access_control
            .apply_change(AccessChange::GrantOrRevokeRole {
                command: change_access,
                by: None,
                at: 1,
                proposal: None,
            })
            .unwrap();
    }

    /// Sends all grant updates to the shard.
    fn sync_grants(&mut self) {
        while let Some(update) = self.access_control.next_grants_update(self.ledger.grants().version()) {
            self.apply(kind::REPLACE_GRANTS, &serde_json::to_vec(&update).unwrap()).unwrap();
        }
    }

    fn apply(&mut self, number: u16, body: &[u8]) -> CommandOutcome {
        self.now += SECOND_NS;
        let mut aligned = vec![0_u128; body.len().div_ceil(16)];
        aligned.as_mut_bytes()[..body.len()].copy_from_slice(body);
        self.ledger.apply(self.now, number, &aligned.as_bytes()[..body.len()]).unwrap()
    }

    fn next_sample_transfer(&mut self, amount: u128) -> Transfer {
        self.last_transfer_id += 1;
        Transfer {
            id: TransferId::new(self.last_transfer_id),
            debit_account_id: AccountId::new(1),
            credit_account_id: AccountId::new(2),
            amount: Amount::new(amount),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Transfer::default()
        }
    }

    /// Makes a payment as admitted by a gateway that knows `grants_version` grant changes, and returns the
    /// response.
    fn submit_payment(&mut self, callers: &str, amount: u128, grants_version: u32) -> CommandOutcome {
        let transfer = self.next_sample_transfer(amount);
        self.submit(callers, grants_version, (book::CREATE_TRANSFERS, transfer.as_bytes()))
    }

    fn submit(&mut self, callers: &str, grants_version: u32, (number, body): (u16, &[u8])) -> CommandOutcome {
        self.apply(kind::SET_CALLER, &CallerEntry::encode(grants_version, callers)).unwrap();
        let response = self.apply(number, body);
        self.apply(kind::SET_CALLER, &[]).unwrap();
        response
    }

    fn payment_rejection_message(&mut self, callers: &str, amount: u128) -> String {
        let (before, response) = (
            self.ledger.shard().book().journal_tail().next_number(),
            self.submit_payment(callers, amount, 0),
        );
        assert_eq!(
            self.ledger.shard().book().journal_tail().next_number(),
            before,
            "a rejected command must leave no record"
        );
        denial_message(&response).unwrap_or_default()
    }
}

#[test]
fn shard_authorizes_by_grants_at_its_log_position() {
    let mut bank = GrantsFixture::open();
    let small = Scope { ledgers: [156].into(), amount_limit: Some(500), ..Scope::default() };
    bank.grant_role("clerk", Role::Teller, small);
    bank.grant_role("chief", Role::Teller, Scope::default());
    bank.change_access(AccessCommand::Grant {
        principal: parse_principal("desk"),
        role: Role::Teller,
        scope: Scope::default(),
        person: Some(parse_principal("clerk")),
    });
    bank.sync_grants();
    assert_eq!(
        denial_message(&bank.submit_payment("person/stranger", 5, 0)),
        None,
        "grants are in audit-only mode"
    );
    bank.access_control
        .apply_change(AccessChange::EnforceGrants { by: parse_principal("sun"), at: 2 })
        .unwrap();
    assert_eq!(
        denial_message(&bank.submit_payment("person/stranger", 5, 0)),
        None,
        "the shard has not received the update yet"
    );
    bank.sync_grants();

    assert_eq!(
        bank.payment_rejection_message("person/stranger", 5),
        "create_transfers: person/stranger lacks the role teller or releaser or payment_service"
    );
    assert!(bank.payment_rejection_message("", 5).contains("the caller is not authenticated"));
    assert_eq!(denial_message(&bank.submit_payment("person/clerk", 500, 0)), None);
    assert!(bank.payment_rejection_message("person/clerk", 501).contains("a second person"));
    assert!(
        bank.payment_rejection_message("person/clerk, released by person/desk", 501)
            .contains("a second person")
    );
    assert!(
        bank.payment_rejection_message("person/clerk, released by person/sun", 501)
            .contains("person/sun lacks")
    );
    assert_eq!(denial_message(&bank.submit_payment("person/clerk, released by person/chief", 501, 0)), None);

    // The admitting node has newer grants than the shard, so the caller's grant may still be in flight.
    let grants_version = bank.ledger.grants().version() + 1;
    assert_eq!(bank.submit_payment("person/new", 5, grants_version), Err(ServeError::Busy));
    let order = AccessCommand::Revoke { principal: parse_principal("chief"), role: None };
    let proposal = fen_access::Proposal::new(
        Operation::Grant,
        String::new(),
        serde_json::to_string(&order).unwrap(),
        parse_principal("sun"),
        3,
    );
    let hash = proposal.approval_hash();
    bank.access_control.apply_change(AccessChange::Propose(proposal)).unwrap();
    bank.access_control
        .apply_change(AccessChange::ApproveProposal { id: 1, hash, by: parse_principal("wu"), at: 4 })
        .unwrap();
    let change = AccessChange::GrantOrRevokeRole {
        command: order,
        by: Some(parse_principal("sun")),
        at: 5,
        proposal: Some(1),
    };
    bank.access_control.apply_change(change).unwrap();
    assert_eq!(
        denial_message(&bank.submit_payment("person/chief", 5, 0)),
        None,
        "allowed until the shard receives the update"
    );
    bank.sync_grants();
    assert!(bank.payment_rejection_message("person/chief", 5).contains("lacks the role"));

    // Grants survive serialisation, and applying an update twice changes nothing.
    let serialized = serde_json::to_vec(bank.ledger.grants()).unwrap();
    assert_eq!(serde_json::from_slice::<ShardGrants>(&serialized).unwrap(), *bank.ledger.grants());
    let (before, records) =
        (bank.ledger.state_digest(), bank.ledger.shard().book().journal_tail().next_number());
    let replayed = bank.access_control.next_grants_update(0).unwrap();
    assert!(replayed.includes_all_changes && replayed.are_grants_enforced);
    bank.apply(kind::REPLACE_GRANTS, &serde_json::to_vec(&replayed).unwrap()).unwrap();
    assert_eq!(
        (bank.ledger.state_digest(), bank.ledger.shard().book().journal_tail().next_number()),
        (before, records)
    );
}

#[test]
fn delayed_grants_update_restores_a_revoked_role_only_before_behaviour_version_6() {
    for (behaviour, is_restored) in [(5, true), (6, false)] {
        let mut bank = GrantsFixture::with_behaviour(behaviour);
        bank.grant_role("clerk", Role::Teller, Scope::default());
        let delayed = serde_json::to_vec(&bank.access_control.next_grants_update(0).unwrap()).unwrap();
        bank.sync_grants();
        bank.change_access(AccessCommand::Revoke { principal: parse_principal("clerk"), role: None });
        bank.access_control
            .apply_change(AccessChange::EnforceGrants { by: parse_principal("sun"), at: 2 })
            .unwrap();
        bank.sync_grants();
        assert!(bank.payment_rejection_message("person/clerk", 5).contains("lacks the role"));

        let before = bank.ledger.state_digest();
        let response = bank.apply(kind::REPLACE_GRANTS, &delayed);
        assert_eq!(response == Err(ServeError::Busy), !is_restored);
        assert_eq!(bank.ledger.state_digest() == before, !is_restored);
        assert_eq!(denial_message(&bank.submit_payment("person/clerk", 5, 0)).is_none(), is_restored);
    }
}

#[test]
fn copied_ledger_accepts_a_series_of_grants_updates_from_version_0() {
    let mut bank = GrantsFixture::with_behaviour(6);
    for number in 0..1_000 {
        bank.grant_role(&format!("clerk-{number}"), Role::Teller, Scope::default());
    }
    bank.sync_grants();
    let copied_grants = bank.ledger.grants().clone();
    bank.ledger.shard_number = 2;
    let (mut since, mut update_count) = (0, 0);
    while let Some(update) = bank.access_control.next_grants_update(since) {
        assert!(!bank.ledger.grants().has_complete_grants_for_shard(2));
        assert!(bank.apply(kind::REPLACE_GRANTS, &serde_json::to_vec(&update).unwrap()).unwrap().is_empty());
        assert_eq!(bank.ledger.grants().version(), copied_grants.version());
        (since, update_count) = (update.version, update_count + 1);
    }
    assert!(update_count > 1, "the series must include an outdated update");
    assert!(bank.ledger.grants().has_complete_grants_for_shard(2));
    assert_eq!(bank.ledger.grants().permission_table(), copied_grants.permission_table());
}

/// Sets up a teller with two names who may move 500 alone and 1,000 per day, and a supervisor without limits.
fn with_limited_teller(behaviour: u16) -> GrantsFixture {
    let mut bank = GrantsFixture::with_behaviour(behaviour);
    let scope = Scope {
        ledgers: [156].into(),
        amount_limit: Some(500),
        daily_limit: Some(1_000),
        ..Scope::default()
    };
    bank.grant_role("clerk", Role::Teller, scope.clone());
    let (principal, person) = (parse_principal("desk"), Some(parse_principal("clerk")));
    bank.change_access(AccessCommand::Grant { principal, role: Role::Teller, scope, person });
    bank.grant_role("chief", Role::Teller, Scope::default());
    bank.grant_role("li", Role::LoanOfficer, Scope::default());
    bank.access_control
        .apply_change(AccessChange::EnforceGrants { by: parse_principal("sun"), at: 2 })
        .unwrap();
    bank.sync_grants();
    bank
}

#[test]
fn small_payments_count_towards_the_daily_limit() {
    let mut bank = with_limited_teller(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN);
    let is_allowed = |response: &CommandOutcome| denial_message(response).is_none();
    let first = bank.next_sample_transfer(400);
    let pay_first =
        |bank: &mut GrantsFixture| bank.submit("person/clerk", 0, (book::CREATE_TRANSFERS, first.as_bytes()));
    assert!(is_allowed(&pay_first(&mut bank)));
    assert!(is_allowed(&bank.submit_payment("person/clerk", 400, 0)));
    // 800 has been paid; another 400 would make 1,200, under either name.
    for name in ["person/clerk", "person/desk"] {
        assert!(bank.payment_rejection_message(name, 400).contains("10.00 CNY a day"), "{name}");
    }
    assert!(is_allowed(&pay_first(&mut bank)), "a retry must get the original response");
    assert!(is_allowed(&bank.submit_payment("person/clerk, released by person/chief", 400, 0)));
    assert!(
        is_allowed(&bank.submit_payment("person/desk", 200, 0)),
        "an approved payment counts against the approver"
    );
    assert!(bank.payment_rejection_message("person/clerk", 1).contains("a day"));
    // A payment that the ledger rejects does not count.
    bank.now += NANOSECONDS_PER_DAY;
    let invalid = Transfer { credit_account_id: AccountId::new(99), ..bank.next_sample_transfer(500) };
    for _ in 0..3 {
        assert!(is_allowed(&bank.submit("person/clerk", 0, (book::CREATE_TRANSFERS, invalid.as_bytes()))));
    }
    assert!(
        is_allowed(&bank.submit_payment("person/clerk", 500, 0))
            && is_allowed(&bank.submit_payment("person/clerk", 500, 0))
    );
    assert!(!is_allowed(&bank.submit_payment("person/clerk", 1, 0)));
    // Grants survive serialisation.
    let serialized = serde_json::to_vec(bank.ledger.grants()).unwrap();
    assert_eq!(serde_json::from_slice::<ShardGrants>(&serialized).unwrap(), *bank.ledger.grants());
}

#[test]
fn idle_shard_previews_a_payment_against_the_totals_of_the_current_day() {
    let mut bank = with_limited_teller(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN);
    for _ in 0..2 {
        bank.submit_payment("person/clerk", 500, 0).unwrap();
    }
    let (caller, payment) = (CallerEntry::encode(0, "person/clerk"), bank.next_sample_transfer(1));
    let query = preview::encode_access_preview_query(&caller, book::CREATE_TRANSFERS, payment.as_bytes());
    assert!(matches!(bank.ledger.preview_access(&query, bank.now), Err(ServeError::NeedsApproval(_))));
    assert_eq!(bank.ledger.preview_access(&query, bank.now + NANOSECONDS_PER_DAY), Ok(()));
}

#[test]
fn posting_a_reservation_counts_against_the_poster() {
    for (behaviour, counts) in
        [(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN - 1, false), (COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN, true)]
    {
        let mut bank = with_limited_teller(behaviour);
        let none = TransferFlags::NONE;
        let reserve = |bank: &mut GrantsFixture, amount, linked: TransferFlags| {
            let flags = TransferFlags::PENDING.with(linked);
            Transfer { flags, ..bank.next_sample_transfer(amount) }
        };
        let singles = [700, 400, 400, 400].map(|amount| reserve(&mut bank, amount, none));
        let chains = [0, 1]
            .map(|_chain| [reserve(&mut bank, 300, TransferFlags::LINKED), reserve(&mut bank, 300, none)]);
        for reservation in [&singles[..], &chains[0], &chains[1]] {
            let response = bank.submit("person/chief", 0, (book::CREATE_TRANSFERS, reservation.as_bytes()));
            assert!(unpack_results(&response.unwrap()).unwrap().iter().all(|result| result.status == 0));
        }
        let mut end = |pending: &Transfer, amount, flags| {
            let amount = Amount::new(amount);
            let id = bank.next_sample_transfer(0).id;
            let end = Transfer { id, pending_id: pending.id, amount, flags, ..Transfer::default() };
            denial_message(&bank.submit("person/clerk", 0, (book::CREATE_TRANSFERS, end.as_bytes())))
        };
        let (post, void) = (TransferFlags::POST_PENDING_TRANSFER, TransferFlags::VOID_PENDING_TRANSFER);
        let all = u128::MAX;
        assert_eq!(end(&singles[0], all, post).is_some(), counts, "behaviour {behaviour}");
        assert_eq!(end(&singles[1], 0, void), None, "a void moves no money");
        assert_eq!(end(&singles[2], all, post), None);
        assert_eq!(end(&singles[3], all, post), None);
        let mut end_chain = |chain: &[Transfer; 2], flags| {
            let id = bank.next_sample_transfer(0).id;
            // Each event of the chain takes the next id.
            bank.last_transfer_id += 1;
            let end = ChainEnd { id, pending_id: chain[0].id, flags, ..ChainEnd::default() };
            denial_message(&bank.submit("person/clerk", 0, (book::END_CHAINS, end.as_bytes())))
        };
        assert_eq!(end_chain(&chains[0], post).is_some(), counts, "behaviour {behaviour}");
        assert_eq!(end_chain(&chains[1], void), None);
        // 800 has been posted; another 300 would make 1,100.
        assert_eq!(
            denial_message(&bank.submit_payment("person/clerk", 300, 0)).is_some(),
            counts,
            "behaviour {behaviour}"
        );
        assert_eq!(denial_message(&bank.submit_payment("person/clerk", 200, 0)), None);
    }
}

#[test]
fn own_reservation_and_post_count_once() {
    let mut bank = with_limited_teller(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN);
    for _ in 0..2 {
        let reservation = Transfer { flags: TransferFlags::PENDING, ..bank.next_sample_transfer(500) };
        let ends = Transfer {
            id: bank.next_sample_transfer(0).id,
            pending_id: reservation.id,
            amount: Amount::MAX,
            flags: TransferFlags::POST_PENDING_TRANSFER,
            ..Transfer::default()
        };
        for event in [reservation, ends] {
            let response = bank.submit("person/clerk", 0, (book::CREATE_TRANSFERS, event.as_bytes()));
            assert_eq!(denial_message(&response), None);
        }
    }
    assert!(bank.payment_rejection_message("person/clerk", 1).contains("a day"));
}

#[test]
fn reserve_and_post_in_one_command_frees_no_allowance() {
    let mut bank = with_limited_teller(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN);
    let foreign_pending = Transfer { flags: TransferFlags::PENDING, ..bank.next_sample_transfer(500) };
    assert_eq!(
        denial_message(&bank.submit("person/chief", 0, (book::CREATE_TRANSFERS, foreign_pending.as_bytes()))),
        None
    );
    let ends = |bank: &mut GrantsFixture, pending_id| Transfer {
        id: bank.next_sample_transfer(0).id,
        pending_id,
        amount: Amount::MAX,
        flags: TransferFlags::POST_PENDING_TRANSFER,
        ..Transfer::default()
    };
    // A chain is one payment, so it is within the 500 that the teller may move alone.
    let flags = TransferFlags::PENDING.with(TransferFlags::LINKED);
    let reservation = Transfer { flags, ..bank.next_sample_transfer(500) };
    let both = [reservation, ends(&mut bank, reservation.id)];
    let response = bank.submit("person/clerk", 0, (book::CREATE_TRANSFERS, both.as_bytes()));
    assert!(unpack_results(&response.unwrap()).unwrap().iter().all(|result| result.status == 0));
    // 500 has been paid, and another 500 uses up the daily limit.
    let end = ends(&mut bank, foreign_pending.id);
    assert_eq!(
        denial_message(&bank.submit("person/clerk", 0, (book::CREATE_TRANSFERS, end.as_bytes()))),
        None
    );
    assert!(bank.payment_rejection_message("person/clerk", 1).contains("a day"));
}

#[test]
fn a_void_can_end_a_chain() {
    let mut bank = with_limited_teller(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN);
    let reservation = Transfer { flags: TransferFlags::PENDING, ..bank.next_sample_transfer(5) };
    assert_eq!(
        denial_message(&bank.submit("person/chief", 0, (book::CREATE_TRANSFERS, reservation.as_bytes()))),
        None
    );
    let chain = [
        Transfer { flags: TransferFlags::LINKED, ..bank.next_sample_transfer(300) },
        Transfer {
            id: bank.next_sample_transfer(0).id,
            pending_id: reservation.id,
            flags: TransferFlags::VOID_PENDING_TRANSFER,
            ..Transfer::default()
        },
        // A separate payment after the chain.
        bank.next_sample_transfer(300),
    ];
    let response = bank.submit("person/clerk", 0, (book::CREATE_TRANSFERS, chain.as_bytes()));
    assert_eq!(denial_message(&response), None);
}

#[test]
fn linked_amounts_are_summed_and_unlimited_accounts_need_permission() {
    for (behaviour, is_rejected) in
        [(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN - 1, false), (COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN, true)]
    {
        let mut bank = with_limited_teller(behaviour);
        let linked = Transfer { flags: fen_book::TransferFlags::LINKED, ..bank.next_sample_transfer(300) };
        let chain = [linked, bank.next_sample_transfer(300)];
        let response = bank.submit("person/clerk", 0, (book::CREATE_TRANSFERS, chain.as_bytes()));
        assert_eq!(denial_message(&response).is_some(), is_rejected, "behaviour {behaviour}");
        let account = Account {
            id: AccountId::new(7),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Account::default()
        };
        let response = bank.submit("person/chief", 0, (book::CREATE_ACCOUNTS, account.as_bytes()));
        assert_eq!(denial_message(&response).is_some(), is_rejected, "behaviour {behaviour}");
        let self_approved =
            bank.submit("person/li, released by person/li", 0, (book::CREATE_ACCOUNTS, account.as_bytes()));
        assert_eq!(
            denial_message(&self_approved).is_some(),
            is_rejected,
            "a user cannot approve their own command"
        );
    }
}

#[test]
fn teller_can_remove_only_limits_set_by_tellers() {
    let mut bank = with_limited_teller(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN);
    let set = |bank: &mut GrantsFixture, caller: &str, account: u128, state, day_max: Option<u128>| {
        let record = CustomerRecord {
            state,
            level: 0,
            ledger: LedgerCode::new(156),
            day_max: day_max.map(Amount::new),
            year_max: None,
            balance_max: None,
            owed_max: None,
            shares_facts: false,
            reference: 0,
        };
        let order = AgreementOperation {
            account_id: AccountId::new(account),
            effective_on: fen_book::BusinessDate::default(),
            act: AgreementAction::SetCustomer(Box::new(record)),
        };
        let command = AgreementCommand::Orders(vec![order]).encode();
        denial_message(&bank.submit(caller, 0, (book::AGREEMENTS, &command)))
    };
    let (blocked, active) = (CustomerState::Blocked, CustomerState::Active);
    // Customer 1's limits are set by the teller, customer 2's by a loan officer.
    assert_eq!(set(&mut bank, "person/clerk", 1, blocked, Some(5)), None);
    assert_eq!(set(&mut bank, "person/desk", 1, active, None), None);
    assert_eq!(set(&mut bank, "person/li", 2, active, Some(1_000)), None);
    assert_eq!(
        set(&mut bank, "person/clerk", 2, blocked, Some(1_000)),
        None,
        "any teller may tighten restrictions"
    );
    for (state, day_max) in [(active, Some(1_000)), (blocked, Some(1_001)), (blocked, None)] {
        let rejection = set(&mut bank, "person/clerk", 2, state, day_max).unwrap();
        assert!(
            rejection.contains("lift_customer_limits: person/clerk lacks the role loan_officer"),
            "{rejection}"
        );
    }
    assert_eq!(set(&mut bank, "person/li", 2, active, None), None);
}

#[test]
fn limit_changes_need_currency_scope_but_state_changes_do_not() {
    let mut bank = with_limited_teller(COUNT_ALL_AMOUNTS_BEHAVIOUR_MIN);
    let set = |bank: &mut GrantsFixture, caller: &str, state, ledger, day_max: Option<u128>| {
        let record = CustomerRecord {
            state,
            level: 0,
            ledger: LedgerCode::new(ledger),
            day_max: day_max.map(Amount::new),
            year_max: None,
            balance_max: None,
            owed_max: None,
            shares_facts: false,
            reference: 0,
        };
        let order = AgreementOperation {
            account_id: AccountId::new(1),
            effective_on: fen_book::BusinessDate::default(),
            act: AgreementAction::SetCustomer(Box::new(record)),
        };
        let command = AgreementCommand::Orders(vec![order]).encode();
        denial_message(&bank.submit(caller, 0, (book::AGREEMENTS, &command)))
    };
    let out_of_scope = "set_customer: the role of person/clerk does not reach ledger 840";
    let (active, blocked) = (CustomerState::Active, CustomerState::Blocked);
    assert_eq!(set(&mut bank, "person/clerk", active, 840, Some(5)).as_deref(), Some(out_of_scope));
    assert_eq!(set(&mut bank, "person/li", active, 840, Some(5)), None);
    assert_eq!(set(&mut bank, "person/clerk", blocked, 840, Some(5)), None, "the limits are unchanged");
    let rejection = set(&mut bank, "person/clerk", blocked, 156, Some(5)).unwrap();
    assert!(rejection.contains("lacks the role loan_officer"), "{rejection}");
}

#[test]
fn ledger_initiated_payments_need_no_role() {
    let mut bank = GrantsFixture::open();
    bank.access_control
        .apply_change(AccessChange::EnforceGrants { by: parse_principal("sun"), at: 2 })
        .unwrap();
    bank.sync_grants();
    let payment = Transfer {
        id: TransferId::new(1),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2),
        amount: Amount::new(5),
        ledger: LedgerCode::new(156),
        code: Code::new(fen_book::receivables::CLAIM_DUE_PAYMENT_CODE),
        ..Transfer::default()
    };
    assert!(
        denial_message(&bank.apply(kind::RESERVE_ON_SOURCE, payment.as_bytes()))
            .unwrap()
            .contains("the caller is not authenticated")
    );
    let response = bank.apply(kind::RESERVE_ON_SOURCE, steps::mark_ledger_initiated(&payment).as_bytes());
    let (result, progress) = steps::decode_step_results(&response.unwrap()).unwrap()[0];
    assert_eq!((result.status, progress), (0, steps::EventDisposition::Final));
    let settle = |act| AgreementOperation {
        account_id: AccountId::ZERO,
        effective_on: fen_book::BusinessDate::default(),
        act: AgreementAction::Receivable(ReceivableOperation { receivable_id: 1, act }),
    };
    let settle = AgreementCommand::Orders(vec![settle(ReceivableAction::Settle { id: 1, is_paid: true })]);
    assert_eq!(denial_message(&bank.apply(book::AGREEMENTS, &settle.encode())), None);
}

#[test]
fn role_for_one_currency_cannot_withdraw_a_consent() {
    let withdrawal = AgreementCommand::Orders(vec![AgreementOperation {
        account_id: AccountId::new(1),
        effective_on: fen_book::BusinessDate::default(),
        act: AgreementAction::WithdrawConsent { consent: 5 },
    }]);
    let denial =
        "withdraw_consent: the role of person/clerk does not reach consents, which apply to all currencies";
    for (behaviour, expected) in [(6, None), (7, Some(denial))] {
        let mut bank = GrantsFixture::with_behaviour(behaviour);
        bank.grant_role("clerk", Role::LoanOfficer, Scope { ledgers: [156].into(), ..Scope::default() });
        bank.grant_role("chief", Role::LoanOfficer, Scope { amount_limit: Some(500), ..Scope::default() });
        let enforce = AccessChange::EnforceGrants { by: parse_principal("sun"), at: 2 };
        bank.access_control.apply_change(enforce).unwrap();
        bank.sync_grants();
        let mut withdraw =
            |caller| denial_message(&bank.submit(caller, 0, (book::AGREEMENTS, &withdrawal.encode())));
        assert_eq!(withdraw("person/clerk").as_deref(), expected);
        assert_eq!(withdraw("person/chief"), None);
    }
}

#[test]
fn caller_entry_round_trips() {
    let caller = CallerEntry { grants_version: 7, name: "person/li".to_owned() };
    assert_eq!(CallerEntry::decode(&CallerEntry::encode(7, "person/li")), Ok(caller));
    assert_eq!(CallerEntry::decode(&CallerEntry::encode(7, "")), Ok(CallerEntry::default()));
    assert!(CallerEntry::decode(b"li").is_err());
}

#[test]
fn transactions_need_a_role_and_recovered_steps_do_not() {
    use crate::transaction::{PlacedTransfer, Step, Transaction};
    let mut bank = GrantsFixture::with_behaviour(Behaviour::NEWEST.get());
    bank.grant_role("clerk", Role::PaymentService, Scope::default());
    bank.access_control
        .apply_change(AccessChange::EnforceGrants { by: parse_principal("sun"), at: 2 })
        .unwrap();
    bank.sync_grants();
    let events = vec![PlacedTransfer::new(bank.next_sample_transfer(5), 1, 2)];
    let mut claim = Vec::new();
    Transaction::new(events, |_| fen_book::home::Slot::from_number(0))
        .unwrap()
        .encode(Step::Claim, &mut claim);
    assert!(denial_message(&bank.submit("person/stranger", 0, (kind::START_TRANSACTIONS, &claim))).is_some());
    assert!(bank.ledger.claims().is_empty());
    bank.submit("person/clerk", 0, (kind::START_TRANSACTIONS, &claim)).unwrap();
    assert!(!bank.ledger.claims().is_empty());

    let lost = steps::mark_cross_shard(&bank.next_sample_transfer(5), 2);
    assert!(denial_message(&bank.apply(kind::RESERVE_ON_SOURCE, lost.as_bytes())).is_some());
    bank.apply(kind::RECOVERED_RESERVATION, lost.as_bytes()).unwrap();
    assert!(bank.ledger.cross_shard_transfers().get(lost.id).is_some());
}
