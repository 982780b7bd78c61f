//! Exhaustively runs every short sequence of commands over a small alphabet. Each sequence has its own three
//! accounts (limited on either side, or unlimited) and uses amounts of zero, one and the maximum.
//!
//! All sequences run in one book with disjoint ids, each against a fresh model, so the book must also keep
//! them isolated.

use fen_book::{
    Account, AccountFlags, AccountId, Amount, Book, Code, Command, LedgerCode, Prefetch, TimeoutSeconds,
    Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_model::Model;

/// An action in a sequence. The accounts are 0 (may not be overdrawn), 1 (no limit) and 2 (may not be
/// overpaid). A pending transfer is identified by the position of its command in the sequence.
#[derive(Clone, Copy, Debug)]
enum SequenceStep {
    Pay(usize, usize, AmountSize),
    Reserve(usize, usize, AmountSize),
    ReserveWithTimeout(usize, usize),
    Close(usize, usize),
    BalancingDebit(usize, usize),
    BalancingCredit(usize, usize),
    Post(usize, AmountSize),
    Void(usize),
    /// A chain of two legs, where the second depends on the first.
    Chain(usize, usize, usize),
    /// Repeats the last command.
    Retry,
    Wait,
}

#[derive(Clone, Copy, Debug)]
enum AmountSize {
    Zero,
    One,
    Max,
}

use AmountSize::{Max, One, Zero};
use SequenceStep::{
    BalancingCredit, BalancingDebit, Chain, Close, Pay, Post, Reserve, ReserveWithTimeout, Retry, Void, Wait,
};

const SMALL_ACTION_SET: &[SequenceStep] = &[
    Pay(1, 0, One),
    Pay(0, 1, One),
    Pay(1, 0, Max),
    Reserve(0, 1, One),
    Reserve(1, 0, Max),
    ReserveWithTimeout(1, 0),
    Close(0, 1),
    BalancingDebit(0, 1),
    Post(0, One),
    Post(1, Max),
    Void(0),
    Void(2),
    Chain(1, 0, 2),
    Wait,
];

const LARGE_ACTION_SET: &[SequenceStep] = &[
    Pay(1, 0, Zero),
    Pay(1, 0, One),
    Pay(1, 0, Max),
    Pay(0, 1, Zero),
    Pay(0, 1, One),
    Pay(0, 1, Max),
    Pay(2, 1, One),
    Pay(1, 2, One),
    Pay(1, 2, Max),
    Pay(0, 2, One),
    Reserve(1, 0, Zero),
    Reserve(1, 0, One),
    Reserve(1, 0, Max),
    Reserve(0, 1, One),
    Reserve(1, 2, One),
    Reserve(2, 0, One),
    ReserveWithTimeout(1, 0),
    ReserveWithTimeout(2, 0),
    Close(0, 1),
    Close(1, 0),
    Close(2, 0),
    BalancingDebit(0, 1),
    BalancingDebit(1, 0),
    BalancingCredit(1, 2),
    BalancingCredit(2, 0),
    Post(0, Zero),
    Post(0, One),
    Post(0, Max),
    Post(1, One),
    Post(1, Max),
    Void(0),
    Void(1),
    Chain(1, 0, 1),
    Chain(1, 0, 2),
    Chain(0, 1, 2),
    Retry,
    Wait,
];

const SECOND: u64 = 1_000_000_000;

/// The book shared by all sequences.
struct Harness {
    book: Book,
    clock: Timestamp,
    count: u128,
}

/// The state of one running sequence.
struct Scenario {
    model: Model,
    first_id: u128,
    last_command: Vec<Transfer>,
}

impl Scenario {
    fn account(&self, index: usize) -> AccountId {
        AccountId::new(self.first_id + index as u128)
    }

    /// Returns the id of the transfer created at this position. The second leg of a chain uses the id plus
    /// 100.
    fn transfer_id_at(&self, position: usize) -> TransferId {
        TransferId::new(self.first_id + 10 + position as u128)
    }

    fn movement(&self, position: usize, debit: usize, credit: usize, size: AmountSize) -> Transfer {
        Transfer {
            id: self.transfer_id_at(position),
            debit_account_id: self.account(debit),
            credit_account_id: self.account(credit),
            amount: amount(size),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Transfer::default()
        }
    }

    fn pending(
        &self,
        position: usize,
        debit: usize,
        credit: usize,
        size: AmountSize,
        extra_flags: TransferFlags,
    ) -> Transfer {
        let flags = TransferFlags::PENDING.with(extra_flags);
        Transfer { flags, ..self.movement(position, debit, credit, size) }
    }

    fn resolution_of(
        &self,
        position: usize,
        pending: usize,
        flags: TransferFlags,
        amount: Amount,
    ) -> Transfer {
        let pending_id = self.transfer_id_at(pending);
        Transfer { id: self.transfer_id_at(position), pending_id, flags, amount, ..Transfer::default() }
    }

    fn events(&self, position: usize, action: SequenceStep) -> Vec<Transfer> {
        let all = |movement: Transfer, flags| Transfer { flags, amount: Amount::MAX, ..movement };
        match action {
            Pay(debit, credit, size) => vec![self.movement(position, debit, credit, size)],
            Reserve(debit, credit, size) => {
                vec![self.pending(position, debit, credit, size, TransferFlags::NONE)]
            }
            ReserveWithTimeout(debit, credit) => {
                let pending = self.pending(position, debit, credit, One, TransferFlags::NONE);
                vec![Transfer { timeout: TimeoutSeconds::new(1), ..pending }]
            }
            Close(debit, credit) => {
                vec![self.pending(position, debit, credit, Zero, TransferFlags::CLOSING_DEBIT)]
            }
            BalancingDebit(debit, credit) => {
                vec![all(self.movement(position, debit, credit, One), TransferFlags::BALANCING_DEBIT)]
            }
            BalancingCredit(debit, credit) => {
                vec![all(self.movement(position, debit, credit, One), TransferFlags::BALANCING_CREDIT)]
            }
            Post(pending, size) => {
                vec![self.resolution_of(
                    position,
                    pending,
                    TransferFlags::POST_PENDING_TRANSFER,
                    amount(size),
                )]
            }
            Void(pending) => {
                vec![self.resolution_of(
                    position,
                    pending,
                    TransferFlags::VOID_PENDING_TRANSFER,
                    Amount::ZERO,
                )]
            }
            Chain(from, via, to) => {
                let first =
                    Transfer { flags: TransferFlags::LINKED, ..self.movement(position, from, via, One) };
                let second = self.movement(position + 100, via, to, One);
                vec![first, second]
            }
            Retry => self.last_command.clone(),
            Wait => Vec::new(),
        }
    }
}

fn amount(size: AmountSize) -> Amount {
    match size {
        Zero => Amount::ZERO,
        One => Amount::new(1),
        Max => Amount::MAX,
    }
}

impl Harness {
    fn new() -> Self {
        Self { book: Book::new(), clock: Timestamp::new(SECOND), count: 0 }
    }

    fn apply(&mut self, scenario: &mut Scenario, command: &Command<'_>) {
        self.clock = Timestamp::new(self.clock.get() + u64::try_from(command.timestamp_count()).unwrap());
        let book_result = self.book.apply(command, self.clock, &Prefetch::empty());
        let model_result = scenario.model.apply(command, self.clock);
        assert_eq!(
            book_result, model_result,
            "book (left) and model returned different replies to {command:?}"
        );
    }

    /// Runs one sequence, comparing book and model after every command.
    fn run(&mut self, actions: &[SequenceStep]) {
        self.count += 1;
        let mut scenario =
            Scenario { model: Model::new(), first_id: self.count << 16, last_command: Vec::new() };
        let kinds = [
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            AccountFlags::NONE,
            AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS,
        ];
        let accounts: Vec<Account> = (0..3)
            .map(|index| Account {
                id: scenario.account(index),
                ledger: LedgerCode::new(156),
                code: Code::new(1),
                flags: kinds[index],
                ..Account::default()
            })
            .collect();
        self.apply(&mut scenario, &Command::CreateAccounts(&accounts));
        let ids: Vec<AccountId> = accounts.iter().map(|account| account.id).collect();
        for (position, action) in actions.iter().enumerate() {
            let events = scenario.events(position, *action);
            if events.is_empty() {
                self.clock = Timestamp::new(self.clock.get() + SECOND);
                self.apply(&mut scenario, &Command::Pulse);
            } else {
                self.apply(&mut scenario, &Command::CreateTransfers(&events));
                scenario.last_command = events;
            }
            for (id, model_result) in ids.iter().zip(scenario.model.lookup_accounts(&ids)) {
                assert_eq!(
                    self.book.account(*id),
                    model_result,
                    "book (left) and model differ in account {id}"
                );
            }
        }
        self.evict_oldest_chunk();
    }

    /// Sequences never refer to each other's records, so a full chunk can be evicted.
    fn evict_oldest_chunk(&mut self) {
        let oldest = self.book.journal_tail().full_chunks().next().map(|chunk| chunk.number);
        if let Some(number) = oldest {
            self.book.evict_sealed_chunk(number);
        }
    }

    /// Runs every sequence of exactly `length` actions.
    fn every_sequence(&mut self, alphabet: &[SequenceStep], length: usize) {
        let mut indexes = vec![0; length];
        loop {
            let actions: Vec<SequenceStep> = indexes.iter().map(|position| alphabet[*position]).collect();
            let guard = PrintSequenceOnPanic(&actions);
            self.run(&actions);
            drop(guard);
            let Some(next) = indexes.iter().rposition(|position| position + 1 < alphabet.len()) else {
                return;
            };
            indexes[next] += 1;
            indexes[next + 1..].fill(0);
        }
    }
}

/// Prints the current sequence if the test panics.
struct PrintSequenceOnPanic<'a>(&'a [SequenceStep]);

impl Drop for PrintSequenceOnPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("failing sequence: {:?}", self.0);
        }
    }
}

#[test]
fn all_length_four_sequences_of_the_small_alphabet() {
    Harness::new().every_sequence(SMALL_ACTION_SET, 4);
}

#[test]
fn all_sequences_up_to_length_three_of_the_large_alphabet() {
    let mut harness = Harness::new();
    for length in 1..=3 {
        harness.every_sequence(LARGE_ACTION_SET, length);
    }
}
