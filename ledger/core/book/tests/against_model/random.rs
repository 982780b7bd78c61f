//! Seeded random commands, biased to collide: few accounts, few ids, retries, chains, timeouts at nanosecond
//! boundaries, and imports at and around used timestamps.

use super::pair::BookAndModel;
use super::products::{BANK_RESERVED_ID, BANK_RESERVED_ID_PLACEHOLDER, widen_id};
use fen_book::{
    Account, AccountFilter, AccountFlags, AccountId, AccountOpening, Amount, Behaviour, ChainEnd, Code,
    Command, CreateTransferStatus, LedgerCode, LimitChange, QueryFilter, Reply, TimeoutSeconds, Timestamp,
    TimestampedStatus, Transfer, TransferFlags, TransferId,
};
use std::collections::BTreeMap;

const SECOND: u64 = 1_000_000_000;
const START_TIMESTAMP_NS: u64 = 1_000_000 * SECOND;

/// A xorshift generator. The same seed produces the same scenario on every machine.
pub(crate) struct Rng(u64);

impl Rng {
    pub(crate) fn new(seed: u64) -> Self {
        // Adjacent seeds must not produce similar scenarios.
        Self(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1)
    }

    fn next_u64(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0.wrapping_mul(0x2545_F491_4F6C_DD1D) >> 16
    }

    /// Returns a number from zero up to but excluding `n`.
    pub(crate) fn below(&mut self, n: u64) -> u64 {
        self.next_u64() % n
    }

    /// Returns `true` with a probability of 1 in `n`.
    pub(crate) fn once_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    pub(crate) fn choose<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.below(choices.len() as u64)).unwrap()]
    }
}

/// The number of accounts in a scenario.
const ACCOUNT_COUNT: u64 = 6;

/// Returns the initial accounts of a scenario: all but two, most of them without a limit.
fn first_accounts(rng: &mut Rng) -> Vec<Account> {
    let kinds = [
        AccountFlags::NONE,
        AccountFlags::HISTORY,
        AccountFlags::HISTORY,
        AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
        AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS,
    ];
    let account = |id: u64| Account {
        id: AccountId::new(id.into()),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        flags: rng.choose(&kinds),
        ..Account::default()
    };
    (1..ACCOUNT_COUNT - 1).map(account).collect()
}

/// One scenario: a book and model pair, and earlier values to collide with.
pub(crate) struct Scenario {
    pub(crate) book_and_model: BookAndModel,
    pub(crate) rng: Rng,
    /// The start of the slowly advancing window from which ids are chosen.
    first_id: u64,
    pending_ids: Vec<u64>,
    /// How often each status occurred.
    pub(crate) status_counts: BTreeMap<CreateTransferStatus, u64>,
    /// The number of ended chains that had more than one reservation.
    pub(crate) multi_member_chain_ends: usize,
    chain_end_ids: Vec<u64>,
    sent_transfers: Vec<Transfer>,
    timestamps: Vec<Timestamp>,
}

impl Scenario {
    pub(crate) fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut book_and_model = BookAndModel::new(START_TIMESTAMP_NS + rng.below(1_000));
        if seed % 2 == 1 {
            book_and_model.apply(&Command::Behave(&Behaviour::NEWEST));
        }
        book_and_model.create_accounts(&first_accounts(&mut rng));
        Self {
            book_and_model,
            rng,
            first_id: 1,
            pending_ids: Vec::new(),
            status_counts: BTreeMap::new(),
            multi_member_chain_ends: 0,
            chain_end_ids: Vec::new(),
            sent_transfers: Vec::new(),
            timestamps: Vec::new(),
        }
    }

    pub(crate) fn account_ids() -> Vec<AccountId> {
        let small = (0..=ACCOUNT_COUNT + 1).map(u128::from);
        small.chain([BANK_RESERVED_ID]).map(AccountId::new).collect()
    }

    /// Applies one random command and checks the accounts afterwards.
    pub(crate) fn step(&mut self) {
        match self.rng.below(25) {
            0..=1 => self.open_accounts(),
            2..=4 => self.pass_time(),
            5 => self.open_with_balances(),
            6 => self.set_limits(),
            7 => self.reserve_in_chain(),
            8 => self.end_chains(),
            9 => self.put_product(),
            _ => self.send_random_transfers(),
        }
        self.book_and_model.compare_accounts(&Self::account_ids());
    }

    /// Advances a checkpoint between commands, and occasionally crashes and recovers.
    pub(crate) fn checkpoint_or_crash(&mut self, odds: u64) {
        if self.rng.once_in(3) {
            let pages_max = 1 + usize::try_from(self.rng.below(3)).unwrap();
            self.book_and_model.checkpoint(pages_max);
        }
        if self.rng.once_in(odds) {
            self.book_and_model.crash();
            self.book_and_model.compare_accounts(&Self::account_ids());
        }
    }

    fn open_accounts(&mut self) {
        let imported = self.rng.once_in(3);
        let count = 1 + self.rng.below(3);
        let events: Vec<Account> = (0..count).map(|_| self.account(imported)).collect();
        self.book_and_model.create_accounts(&events);
    }

    fn account(&mut self, imported: bool) -> Account {
        let mut flags = self.rng.choose(&[
            AccountFlags::NONE,
            AccountFlags::HISTORY,
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS.with(AccountFlags::HISTORY),
            AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS.with(AccountFlags::HISTORY),
        ]);
        for (odds, flag) in [
            (6, AccountFlags::LINKED),
            (20, AccountFlags::CLOSED),
            (40, AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS),
            (40, AccountFlags::from_bits(1 << 9)),
        ] {
            if self.rng.once_in(odds) {
                flags = flags.with(flag);
            }
        }
        let imported = if self.rng.once_in(20) { !imported } else { imported };
        if imported {
            flags = flags.with(AccountFlags::IMPORTED);
        }
        let mostly_zero = self.rng.choose(&[0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);
        Account {
            id: AccountId::new(widen_id(self.account_id())),
            ledger: LedgerCode::new(self.rng.choose(&[156, 156, 156, 156, 156, 156, 156, 156, 840, 0])),
            code: Code::new(self.rng.choose(&[1, 1, 1, 2, 0])),
            user_data_128: self.rng.choose(&[0, 0, 1]),
            user_data_64: self.rng.choose(&[0, 0, 1]),
            user_data_32: self.rng.choose(&[0, 0, 1]),
            reserved: u32::from(self.rng.once_in(60)),
            debits_posted: Amount::new(mostly_zero),
            flags,
            timestamp: self.client_timestamp(imported),
            ..Account::default()
        }
    }

    fn account_id(&mut self) -> u64 {
        if self.rng.once_in(60) {
            return self.rng.choose(&[
                0,
                ACCOUNT_COUNT + 1,
                BANK_RESERVED_ID_PLACEHOLDER,
                BANK_RESERVED_ID_PLACEHOLDER,
                BANK_RESERVED_ID_PLACEHOLDER,
                u64::MAX,
            ]);
        }
        let last = if self.rng.once_in(20) { ACCOUNT_COUNT } else { ACCOUNT_COUNT - 1 };
        1 + self.rng.below(last)
    }

    /// Returns a fresh id most of the time, and occasionally one that was or will be used.
    fn transfer_id(&mut self) -> u64 {
        if self.rng.once_in(8) {
            return self.first_id.saturating_sub(6) + self.rng.below(9);
        }
        if self.rng.once_in(200) {
            return self.rng.choose(&[0, BANK_RESERVED_ID_PLACEHOLDER, u64::MAX]);
        }
        self.first_id += 1;
        self.first_id
    }

    fn client_timestamp(&mut self, imported: bool) -> Timestamp {
        if !imported {
            return if self.rng.once_in(80) { Timestamp::new(5) } else { Timestamp::ZERO };
        }
        let account = AccountId::new(self.account_id().into());
        let opened = self.book_and_model.book.account(account).map(|account| account.timestamp);
        let near = if let Some(opened) = opened.filter(|_| self.rng.once_in(6)) {
            opened
        } else if self.timestamps.is_empty() || self.rng.once_in(4) {
            self.book_and_model.clock
        } else {
            let recent = self.timestamps.len().saturating_sub(2);
            self.rng.choose(&self.timestamps[recent..])
        };
        let shift = self.rng.choose(&[0, 1, 1, 2, 3, 4, 5, 100]);
        let later = near < self.book_and_model.clock && !self.rng.once_in(5);
        let timestamp =
            if later { near.get().saturating_add(shift) } else { near.get().saturating_sub(shift) };
        let timestamp =
            Timestamp::new(if self.rng.once_in(50) { self.rng.choose(&[0, u64::MAX]) } else { timestamp });
        if timestamp.is_in_range() {
            self.timestamps.push(timestamp);
        }
        timestamp
    }

    fn pass_time(&mut self) {
        let next = self
            .book_and_model
            .book
            .next_expiry()
            .map(|end| end.get().saturating_sub(self.book_and_model.clock.get()));
        let nanoseconds = match next {
            // Stop just before the next expiry, so that the following events straddle it.
            Some(remaining) if self.rng.once_in(2) => remaining.saturating_sub(self.rng.below(6)),
            Some(_) | None => self.rng.choose(&[1, 10, SECOND / 2, SECOND, 3 * SECOND]),
        };
        self.book_and_model.tick(nanoseconds);
    }

    fn send_random_transfers(&mut self) {
        let imported = self.rng.once_in(6);
        let count = 1 + self.rng.below(5);
        let mut events = Vec::new();
        for _ in 0..count {
            let event = self.random_transfer(imported);
            events.push(event);
        }
        if let Some(last) = events.last_mut().filter(|_| !self.rng.once_in(20)) {
            last.flags = last.flags.without(TransferFlags::LINKED);
        }
        let outcomes = self.send(&events);
        for (event, outcome) in events.iter().zip(outcomes) {
            *self.status_counts.entry(outcome.status).or_default() += 1;
            if outcome.status == CreateTransferStatus::Created && event.flags.contains(TransferFlags::PENDING)
            {
                self.pending_ids.push(u64::try_from(event.id.get()).unwrap());
            }
        }
        if !imported {
            self.timestamps.push(self.book_and_model.clock);
        }
        self.sent_transfers.extend(events);
    }

    /// Imports a transfer from between the openings of its two accounts, which random timestamps rarely hit.
    fn import_between_openings(&mut self) {
        let [payer, payee] = [1_001, 1_002].map(AccountId::new);
        let (ledger, code) = (LedgerCode::new(156), Code::new(1));
        for id in [payer, payee] {
            self.book_and_model.tick(10);
            self.book_and_model.create_accounts(&[Account { id, ledger, code, ..Account::default() }]);
        }
        let transfer = Transfer {
            flags: TransferFlags::IMPORTED,
            timestamp: Timestamp::new(self.book_and_model.clock.get() - 1),
            ..Transfer::payment(TransferId::new(1_000_000), payer, payee, Amount::new(1), ledger)
        };
        for outcome in self.send(&[transfer]) {
            *self.status_counts.entry(outcome.status).or_default() += 1;
        }
    }

    /// Sends a batch, occasionally requesting the balances after each transfer.
    fn send(&mut self, events: &[Transfer]) -> Vec<TimestampedStatus<CreateTransferStatus>> {
        if self.rng.once_in(4) {
            let Reply::Receipts(receipts) =
                self.book_and_model.apply(&Command::CreateTransfersWithBalances(events))
            else {
                panic!("expected a reply with receipts");
            };
            return receipts.iter().map(|receipt| receipt.outcome).collect();
        }
        let Reply::Transfers(outcomes) = self.book_and_model.apply(&Command::CreateTransfers(events)) else {
            panic!("expected a reply to transfers");
        };
        outcomes
    }

    fn open_with_balances(&mut self) {
        let imported = self.rng.once_in(3);
        let count = 1 + self.rng.below(2);
        let event = |_| {
            let account = self.account(imported);
            let contra = self.account_id();
            AccountOpening {
                account,
                limit: Amount::new(self.rng.choose(&[0, 0, 5, 100, Amount::MAX.get()])),
                opening_debit: Amount::new(self.rng.choose(&[0, 0, 0, 10, 1000])),
                opening_credit: Amount::new(self.rng.choose(&[0, 0, 0, 10, Amount::MAX.get()])),
                contra_account_id: AccountId::new(widen_id(contra)),
                transfer_id: TransferId::new(widen_id(self.transfer_id())),
                reserved: [0, 0, u128::from(self.rng.once_in(40))],
            }
        };
        let events: Vec<AccountOpening> = (0..count).map(event).collect();
        self.book_and_model.apply(&Command::OpenAccounts(&events));
        self.timestamps.extend(
            events.iter().map(|event| event.account.timestamp).filter(|timestamp| timestamp.is_in_range()),
        );
    }

    fn set_limits(&mut self) {
        let count = 1 + self.rng.below(3);
        let event = |_| LimitChange {
            account_id: AccountId::new(widen_id(self.account_id())),
            limit: Amount::new(self.rng.choose(&[0, 5, 100, 1000, 1_000_000, Amount::MAX.get()])),
        };
        let events: Vec<LimitChange> = (0..count).map(event).collect();
        self.book_and_model.apply(&Command::SetLimits(&events));
    }

    /// Creates a chain of linked reservations between existing accounts.
    fn reserve_in_chain(&mut self) {
        let count = 2 + self.rng.below(3);
        let event = |number| {
            let debit = 1 + self.rng.below(3);
            let flags = TransferFlags::PENDING;
            let valid = Transfer {
                id: TransferId::new(self.transfer_id().into()),
                debit_account_id: AccountId::new(debit.into()),
                credit_account_id: AccountId::new((1 + debit % 3).into()),
                amount: Amount::new(self.rng.choose(&[0, 1, 5])),
                timeout: TimeoutSeconds::new(self.rng.choose(&[0, 0, 0, 1])),
                ledger: LedgerCode::new(156),
                code: Code::new(1),
                flags: if number + 1 < count { flags.with(TransferFlags::LINKED) } else { flags },
                ..Transfer::default()
            };
            // A member may be a non-pending transfer, which ending the chain does not affect.
            if self.rng.once_in(6) {
                let flags = valid.flags.without(TransferFlags::PENDING);
                return Transfer { flags, timeout: TimeoutSeconds::ZERO, ..valid };
            }
            valid
        };
        let events: Vec<Transfer> = (0..count).map(event).collect();
        for (event, outcome) in events.iter().zip(self.send(&events)) {
            if outcome.status == CreateTransferStatus::Created && event.flags.contains(TransferFlags::PENDING)
            {
                self.pending_ids.push(u64::try_from(event.id.get()).unwrap());
            }
        }
        self.sent_transfers.extend(events);
    }

    fn end_chains(&mut self) {
        let count = 1 + self.rng.below(2);
        let event = |_| {
            let recent = self.pending_ids.len().saturating_sub(6);
            let pending_id =
                if self.pending_ids.is_empty() { 0 } else { self.rng.choose(&self.pending_ids[recent..]) };
            let id = if self.rng.once_in(3) { self.chain_end_ids.last().copied() } else { None };
            let id = id.unwrap_or_else(|| self.transfer_id());
            self.chain_end_ids.push(id);
            ChainEnd {
                id: TransferId::new(widen_id(id)),
                pending_id: TransferId::new(widen_id(pending_id)),
                flags: self.rng.choose(&[
                    TransferFlags::POST_PENDING_TRANSFER,
                    TransferFlags::POST_PENDING_TRANSFER,
                    TransferFlags::VOID_PENDING_TRANSFER,
                    TransferFlags::VOID_PENDING_TRANSFER,
                    TransferFlags::VOID_PENDING_TRANSFER,
                    TransferFlags::NONE,
                    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER),
                    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::LINKED),
                ]),
                reserved: [0; 7],
            }
        };
        let events: Vec<ChainEnd> = (0..count).map(event).collect();
        let Reply::ChainEnds(outcomes) = self.book_and_model.apply(&Command::EndChains(&events)) else {
            panic!("expected a reply to chain ends");
        };
        self.multi_member_chain_ends += outcomes.iter().filter(|outcome| outcome.members > 1).count();
        // The chain's members may have used the next ids.
        self.first_id += self.rng.below(5);
    }

    fn random_transfer(&mut self, imported: bool) -> Transfer {
        if !self.sent_transfers.is_empty() && self.rng.once_in(8) {
            return self.retry();
        }
        let imported = if self.rng.once_in(80) { !imported } else { imported };
        let closing = self.random_closing_flags();
        let mut flags = self.rng.choose(&[
            TransferFlags::NONE,
            TransferFlags::NONE,
            TransferFlags::NONE,
            TransferFlags::PENDING,
            TransferFlags::PENDING,
            TransferFlags::PENDING,
            closing,
            TransferFlags::POST_PENDING_TRANSFER,
            TransferFlags::POST_PENDING_TRANSFER,
            TransferFlags::VOID_PENDING_TRANSFER,
            TransferFlags::VOID_PENDING_TRANSFER,
            TransferFlags::BALANCING_DEBIT,
            TransferFlags::BALANCING_CREDIT,
            TransferFlags::PENDING.with(TransferFlags::BALANCING_DEBIT),
        ]);
        for (odds, flag) in [
            (4, TransferFlags::LINKED),
            (100, TransferFlags::POST_PENDING_TRANSFER),
            (100, TransferFlags::CLOSING_DEBIT),
            (200, TransferFlags::from_bits(1 << 12)),
            (200, TransferFlags::BURNED),
            (200, TransferFlags::EXPIRY),
        ] {
            if self.rng.once_in(odds) {
                flags = flags.with(flag);
            }
        }
        if imported {
            flags = flags.with(TransferFlags::IMPORTED);
        }
        self.random_transfer_with_flags(flags, imported)
    }

    /// Returns flags for a reservation that occasionally closes an account. Frequent closing would block
    /// everything else.
    fn random_closing_flags(&mut self) -> TransferFlags {
        let side = self.rng.choose(&[TransferFlags::CLOSING_DEBIT, TransferFlags::CLOSING_CREDIT]);
        let closes = self.rng.once_in(3);
        if closes { TransferFlags::PENDING.with(side) } else { TransferFlags::PENDING }
    }

    fn random_transfer_with_flags(&mut self, flags: TransferFlags, imported: bool) -> Transfer {
        let ends =
            flags.intersects(TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER));
        let absent = ends && !self.rng.once_in(8);
        let id = self.transfer_id();
        let pending_id = match self.pending_ids.last() {
            _ if ends && self.rng.once_in(60) => 0,
            Some(_) if ends => {
                let recent = self.pending_ids.len().saturating_sub(4);
                self.rng.choose(&self.pending_ids[recent..])
            }
            _ if ends || self.rng.once_in(80) => {
                self.rng.choose(&[self.first_id + 3, self.first_id, u64::MAX])
            }
            _ => 0,
        };
        let large = Amount::MAX.get();
        let mut amounts = vec![0, 1, 1, 2, 3, 5, 10, 10, 100, 1000];
        if flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
            amounts.extend([large; 20]);
        } else if flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
            amounts.extend([0; 20]);
        } else if self.rng.once_in(12) {
            amounts.extend([large, large - 1, large / 2, large, 0]);
        }
        let can_expire = flags.contains(TransferFlags::PENDING) && !imported;
        let timeout = if can_expire { self.rng.choose(&[0, 0, 1, 1, 2, u32::MAX]) } else { 0 };
        let debit = self.account_id();
        let mut credit = self.account_id();
        if credit == debit && !self.rng.once_in(20) {
            credit = 1 + debit % 4;
        }
        Transfer {
            id: TransferId::new(widen_id(id)),
            debit_account_id: AccountId::new(if absent { 0 } else { widen_id(debit) }),
            credit_account_id: AccountId::new(if absent { 0 } else { widen_id(credit) }),
            amount: Amount::new(self.rng.choose(&amounts)),
            pending_id: TransferId::new(widen_id(pending_id)),
            user_data_128: self.rng.choose(&[0, 0, 0, 1]),
            user_data_64: self.rng.choose(&[0, 0, 0, 1]),
            user_data_32: self.rng.choose(&[0, 0, 0, 1]),
            timeout: TimeoutSeconds::new(if self.rng.once_in(80) { 1 } else { timeout }),
            ledger: LedgerCode::new(if absent { 0 } else { self.mostly_valid(156, &[840, 0]) }),
            code: Code::new(if absent { 0 } else { self.mostly_valid(1, &[2, 0]) }),
            flags,
            timestamp: self.client_timestamp(imported),
        }
    }

    /// Returns the valid value, or occasionally an invalid one.
    fn mostly_valid<T: Copy>(&mut self, valid: T, invalid: &[T]) -> T {
        if self.rng.once_in(100) { self.rng.choose(invalid) } else { valid }
    }

    /// Returns a previously sent transfer, unchanged or with one field modified.
    fn retry(&mut self) -> Transfer {
        let recent = self.sent_transfers.len().saturating_sub(20);
        let mut event = self.rng.choose(&self.sent_transfers[recent..]);
        match self.rng.below(14) {
            0 => event.amount = Amount::new(self.rng.choose(&[0, 1, 7, Amount::MAX.get()])),
            1 => event.user_data_64 ^= 1,
            2 => event.code = Code::new(self.rng.choose(&[0, 1, 2])),
            3 => event.timeout = TimeoutSeconds::new(1),
            4 => event.flags = TransferFlags::from_bits(event.flags.bits() ^ 2),
            5 => event.debit_account_id = AccountId::new(widen_id(self.account_id())),
            6 => event.pending_id = TransferId::new((self.first_id + 3).into()),
            7 => event.user_data_128 ^= 1,
            9 => event.user_data_32 ^= 1,
            10 => event.credit_account_id = AccountId::new(widen_id(self.account_id())),
            8 => event.ledger = LedgerCode::new(self.rng.choose(&[0, 156, 840])),
            _ => {}
        }
        event.flags = event.flags.without(TransferFlags::LINKED);
        event
    }

    /// Compares the results of all kinds of queries.
    pub(crate) fn compare_queries(&mut self) {
        let ids: Vec<_> = (0..self.first_id + 12).map(|id| TransferId::new(id.into())).collect();
        self.book_and_model.compare_transfers(&ids);
        for _ in 0..6 {
            let filter = self.random_query_filter();
            self.book_and_model.compare_account_queries(&filter);
            self.book_and_model.compare_transfer_queries(&filter);
        }
        for id in Self::account_ids() {
            let filter = self.account_filter(id);
            self.book_and_model.compare_statements(&filter);
            self.book_and_model.compare_chunk_chain(id);
        }
    }

    fn random_timestamp_bound(&mut self) -> Timestamp {
        if self.timestamps.is_empty() || self.rng.once_in(2) {
            return Timestamp::ZERO;
        }
        let timestamp = self.rng.choose(&self.timestamps);
        if self.rng.once_in(20) { Timestamp::MAX } else { timestamp }
    }

    fn random_query_filter(&mut self) -> QueryFilter {
        QueryFilter {
            user_data_128: self.rng.choose(&[0, 0, 0, 1]),
            user_data_64: self.rng.choose(&[0, 0, 0, 1]),
            user_data_32: self.rng.choose(&[0, 0, 0, 1]),
            ledger: self.rng.choose(&[0, 156, 840]),
            code: self.rng.choose(&[0, 0, 1, 2]),
            timestamp_min: self.random_timestamp_bound(),
            timestamp_max: self.random_timestamp_bound(),
            limit: self.rng.choose(&[0, 1, 3, u32::MAX, u32::MAX]),
            reversed: self.rng.once_in(2),
        }
    }

    fn account_filter(&mut self, account_id: AccountId) -> AccountFilter {
        AccountFilter {
            account_id,
            user_data_128: self.rng.choose(&[0, 0, 0, 1]),
            user_data_64: self.rng.choose(&[0, 0, 0, 1]),
            user_data_32: self.rng.choose(&[0, 0, 0, 1]),
            code: self.rng.choose(&[0, 0, 1, 2]),
            timestamp_min: self.random_timestamp_bound(),
            timestamp_max: self.random_timestamp_bound(),
            limit: self.rng.choose(&[1, 3, u32::MAX, u32::MAX]),
            debits: !self.rng.once_in(4),
            credits: !self.rng.once_in(4),
            reversed: self.rng.once_in(2),
        }
    }
}

/// Prints the current seed if the test panics.
pub(crate) struct PrintSeedOnPanic(pub(crate) u64);

impl Drop for PrintSeedOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("failing seed: {} (rerun it with FEN_SEED={})", self.0, self.0);
        }
    }
}

/// Returns the seeds to run: `count` by default, `FEN_SEEDS` if set, or only `FEN_SEED` if that is set.
pub(crate) fn seeds(count: u64) -> std::ops::Range<u64> {
    let from_env = |name: &str| {
        std::env::var(name).ok().map(|text| text.parse::<u64>().expect("a seed must be a number"))
    };
    let all = 0..from_env("FEN_SEEDS").unwrap_or(count);
    let seeds = from_env("FEN_SEED").map_or(all, |seed| seed..seed + 1);
    println!("seeds {seeds:?}");
    seeds
}

#[test]
fn random_commands_match_the_model() {
    let seeds = seeds(600);
    let is_full_run = seeds.end - seeds.start > 1;
    let mut statuses: BTreeMap<CreateTransferStatus, u64> = BTreeMap::new();
    let mut multi_member_chain_ends = 0;
    for seed in seeds {
        let _guard = PrintSeedOnPanic(seed);
        let mut scenario = Scenario::new(seed);
        for _ in 0..60 {
            scenario.step();
            scenario.checkpoint_or_crash(15);
        }
        scenario.compare_queries();
        scenario.import_between_openings();
        multi_member_chain_ends += scenario.multi_member_chain_ends;
        for (status, count) in &scenario.status_counts {
            *statuses.entry(*status).or_default() += count;
        }
    }
    println!("{multi_member_chain_ends} multi-member chains were ended; {statuses:?}");
    if is_full_run {
        // Check coverage: scenarios that never trigger a rule prove nothing about it.
        let missing = CreateTransferStatus::ALL.iter().filter(|status| {
            !statuses.contains_key(status)
                && !CreateTransferStatus::MULTI_SHARD_REJECTIONS.contains(status)
                // The model has no spending rules; `restriction.rs` tests each of their rejections.
                && !CreateTransferStatus::RESTRICTION_REJECTIONS.contains(status)
        });
        assert!(multi_member_chain_ends > 0);
        assert_eq!(missing.collect::<Vec<_>>(), Vec::<&CreateTransferStatus>::new());
    }
}
