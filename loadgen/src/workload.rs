//! The generated workload: accounts, and batches of transfers that are a pure function of a seed and a batch
//! number.
//!
//! **Invariants.** Any two machines generate the same batches from the same [`Workload`], in any order; no
//! batch depends on another. Only integer arithmetic is used.

use clap::ValueEnum;
use fen_book::home::{Home, SLOTS, home};
use fen_ledger::{
    Account, AccountFlags, AccountId, Amount, Code, LedgerCode, Transfer, TransferFlags, TransferId,
};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// The ledger of every account: the ISO 4217 numeric code of the yuan.
pub const CNY_LEDGER: LedgerCode = LedgerCode::new(156);

/// The largest amount of a transfer, in minor units.
pub const TRANSFER_AMOUNT_MAX: u64 = 10_000;

const ACCOUNT_AND_TRANSFER_CODE: Code = Code::new(1);

/// A small fixed random number generator (xorshift64*), so that a workload is the same on every machine.
#[derive(Clone, Debug)]
pub struct WorkloadRng(u64);

impl WorkloadRng {
    /// Creates a generator from a seed, which must not be zero.
    pub fn new(seed: u64) -> Self {
        assert!(seed != 0, "the seed must not be zero");
        Self(seed)
    }

    /// Creates the generator for one numbered item under a seed: a batch, an account or a borrower.
    /// Generators for different numbers are independent.
    pub fn for_item(seed: u64, number: u64) -> Self {
        // The SplitMix64 finaliser maps adjacent numbers to distant states.
        let mut state = seed.wrapping_add(number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        state = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        state = (state ^ (state >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        Self::new((state ^ (state >> 31)).max(1))
    }

    /// Returns the next 64 random bits.
    pub fn next_u64(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
    }

    /// Returns a uniformly distributed number below `bound`.
    pub fn next_below(&mut self, bound: u64) -> u64 {
        u64::try_from((u128::from(self.next_u64()) * u128::from(bound)) >> 64).unwrap_or(0)
    }
}

/// The scheme for generating transfer ids.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, ValueEnum)]
pub enum IdScheme {
    /// Increasing with time, like UUID version 7.
    Time,
    /// Random 128 bits.
    Random,
}

impl IdScheme {
    /// Returns the name on the command line, which the benchmarks use in their own.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Time => "time",
            Self::Random => "random",
        }
    }
}

/// The distribution from which a transfer's accounts are chosen.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, ValueEnum)]
pub enum AccountDistribution {
    /// All accounts are equally likely.
    Uniform,
    /// The k-th most popular account is chosen about 1/k as often as the first (Zipf's law).
    Zipf,
}

impl AccountDistribution {
    fn sample_account_number(self, random: &mut WorkloadRng, accounts: u64) -> u64 {
        match self {
            Self::Uniform => random.next_below(accounts),
            // Each octave of ranks (1, 2-3, 4-7 and so on) is equally likely, which matches the law to within a few
            // percent without floating point. Of a million accounts, the hottest gets a twentieth of all debits.
            Self::Zipf => loop {
                let octave = random.next_below(u64::from(accounts.ilog2()) + 1);
                let rank = (1 << octave) + random.next_below(1 << octave);
                if rank <= accounts {
                    // Scatter the ranks so that adjacent ones are not adjacent in memory.
                    break rank.wrapping_mul(2_654_435_761) % accounts;
                }
            },
        }
    }
}

/// Whether the user data and transfer codes of generated records are random or constant.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, ValueEnum)]
pub enum RecordFields {
    /// Random values, as in TigerBeetle's benchmark. They are indexed and do not compress.
    Filled,
    /// Zero user data and a constant code, which is Fen's cheapest case.
    Zero,
}

/// Returns random values for the three user-data fields.
fn random_user_data(random: &mut WorkloadRng) -> (u128, u64, u32) {
    let wide = (u128::from(random.next_u64()) << 64) | u128::from(random.next_u64());
    (wide, random.next_u64(), u32::try_from(random.next_u64() >> 32).unwrap_or(0))
}

/// Returns the account with random user data.
pub(crate) fn account_with_random_user_data(account: Account, random: &mut WorkloadRng) -> Account {
    let (user_data_128, user_data_64, user_data_32) = random_user_data(random);
    Account { user_data_128, user_data_64, user_data_32, ..account }
}

/// Returns the transfer with random user data and a random code. Codes 9,000 to 9,999 have a meaning to the
/// ledger and are skipped.
pub(crate) fn transfer_with_random_user_data_and_code(
    transfer: Transfer,
    random: &mut WorkloadRng,
) -> Transfer {
    let (user_data_128, user_data_64, user_data_32) = random_user_data(random);
    let code = u16::try_from(1 + random.next_below(u64::from(u16::MAX) - 1_000)).unwrap_or(1);
    let code = Code::new(if code < 9_000 { code } else { code + 1_000 });
    Transfer { user_data_128, user_data_64, user_data_32, code, ..transfer }
}

/// The mix of transfer kinds in a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TransferMix {
    /// Transfers that post immediately.
    Plain,
    /// Four of every twenty transfers are pending. One of them stays open, one is posted in full, one is
    /// posted in part and one is voided.
    TwoPhase,
}

/// The kind of a generated transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TransferKind {
    /// Posts immediately.
    Plain,
    /// Reserves the amount.
    Pending,
    /// Posts its amount from the preceding pending transfer and releases the rest.
    Post {
        /// The amount of the pending transfer.
        reserved: u64,
    },
    /// Voids the preceding pending transfer.
    Void {
        /// The amount of the pending transfer.
        reserved: u64,
    },
}

/// A transfer between account numbers, before conversion to a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GeneratedTransfer {
    /// The number of the debit account.
    pub debit_account: u64,
    /// The number of the credit account.
    pub credit_account: u64,
    /// The amount in minor units.
    pub amount: u64,
    /// The kind of transfer.
    pub kind: TransferKind,
}

impl GeneratedTransfer {
    /// Generates a plain transfer of 1 to [`TRANSFER_AMOUNT_MAX`] between two different accounts.
    pub fn generate(random: &mut WorkloadRng, hot: AccountDistribution, accounts: u64) -> Self {
        let debit_account = hot.sample_account_number(random, accounts);
        let candidate = hot.sample_account_number(random, accounts);
        let credit_account =
            if candidate == debit_account { (debit_account + 1) % accounts } else { candidate };
        Self {
            debit_account,
            credit_account,
            amount: 1 + random.next_below(TRANSFER_AMOUNT_MAX),
            kind: TransferKind::Plain,
        }
    }

    /// Builds the ledger's `Transfer` record. `pending` is the pending transfer that a post or void refers to.
    pub fn build_transfer(&self, id: TransferId, pending: TransferId) -> Transfer {
        let plain = Transfer {
            id,
            debit_account_id: account_id(self.debit_account),
            credit_account_id: account_id(self.credit_account),
            amount: Amount::new(u128::from(self.amount)),
            ledger: CNY_LEDGER,
            code: ACCOUNT_AND_TRANSFER_CODE,
            ..Transfer::default()
        };
        match self.kind {
            TransferKind::Plain => plain,
            TransferKind::Pending => Transfer { flags: TransferFlags::PENDING, ..plain },
            TransferKind::Post { .. } => {
                Transfer { flags: TransferFlags::POST_PENDING_TRANSFER, pending_id: pending, ..plain }
            }
            TransferKind::Void { .. } => {
                Transfer { flags: TransferFlags::VOID_PENDING_TRANSFER, pending_id: pending, ..plain }
            }
        }
    }
}

/// Returns the id of account `number`, spread over all 128 bits like real customer ids.
pub fn account_id(number: u64) -> AccountId {
    AccountId::new((u128::from(number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)) | 1)
}

/// Divides the numbers below `count` into ranges of at most `size`.
pub(crate) fn batches_of(count: u64, size: usize) -> impl Iterator<Item = Range<u64>> {
    (0..count).step_by(size).map(move |first| first..(first + size as u64).min(count))
}

/// Returns the account record for `number`.
pub fn build_account(number: u64) -> Account {
    Account {
        id: account_id(number),
        ledger: CNY_LEDGER,
        code: ACCOUNT_AND_TRANSFER_CODE,
        ..Account::default()
    }
}

/// Returns the zero-based shard of an account in a newly initialised cluster, where shards own equal slot ranges.
pub(crate) fn shard_index_in_new_cluster(account: AccountId, shards: u32) -> u32 {
    let Home::Slot(slot) = home(account) else { return 0 };
    // Shard k starts at slot 4,096 k / shards, rounded down.
    ((u32::from(slot.number()) + 1) * shards - 1) / u32::from(SLOTS)
}

/// The percentage of generated transfers that must cross shards, and the shard count needed to choose their accounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CrossShardMix {
    /// The number of shards, at least two.
    pub shards: u32,
    /// The percentage of transfers that are cross-shard.
    pub percent: u8,
}

impl CrossShardMix {
    fn shard_of_account(self, account: u64) -> u32 {
        shard_index_in_new_cluster(account_id(account), self.shards)
    }

    /// Decides at random whether the transfer crosses shards, and returns the first account number from
    /// `credit` onwards whose shard fits that decision.
    fn pick_credit_account(
        self,
        random: &mut WorkloadRng,
        debit: u64,
        credit: u64,
        accounts: u64,
        base: u64,
    ) -> u64 {
        let is_cross_shard = random.next_below(100) < u64::from(self.percent);
        let from = self.shard_of_account(base + debit);
        let mut candidates = (0..accounts).map(|step| (credit + step) % accounts);
        let is_suitable = |candidate: &u64| {
            *candidate != debit && (self.shard_of_account(base + *candidate) != from) == is_cross_shard
        };
        // With few accounts, all of them may be on one shard.
        candidates.find(is_suitable).unwrap_or(credit)
    }
}

/// The parameters of a generated transfer workload. They determine its accounts and an unbounded sequence of
/// numbered batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Workload {
    /// The random seed. Must not be zero.
    pub seed: u64,
    /// The number of accounts, at least two.
    pub accounts: u64,
    /// The number of transfers per batch.
    pub batch_size: u32,
    /// Whether transfer ids are time-ordered or random.
    pub id_scheme: IdScheme,
    /// The distribution from which each transfer's accounts are chosen.
    pub account_distribution: AccountDistribution,
    /// The mix of transfer kinds.
    pub transfer_mix: TransferMix,
    /// The offset of account numbers, so that two runs on one cluster use separate accounts.
    pub account_offset: u64,
    /// The share of cross-shard transfers. If unset, accounts are chosen without regard to their shards.
    pub cross_shard_mix: Option<CrossShardMix>,
    /// The percentage of plain transfers that are rejected for insufficient funds.
    pub rejected_percent: u8,
    /// Whether the records' user data and transfer codes are random or constant. All other fields are the
    /// same for both choices.
    pub record_fields: RecordFields,
}

impl Workload {
    /// Returns a workload of plain transfers with ascending ids and no user data, between uniformly chosen accounts.
    pub fn plain(seed: u64, accounts: u64, batch_size: u32) -> Self {
        Self {
            seed,
            accounts,
            batch_size,
            id_scheme: IdScheme::Time,
            account_distribution: AccountDistribution::Uniform,
            transfer_mix: TransferMix::Plain,
            account_offset: 0,
            cross_shard_mix: None,
            rejected_percent: 0,
            record_fields: RecordFields::Zero,
        }
    }

    /// Returns account `number` of this workload. In a two-phase workload, the debits of one account in eight
    /// must not exceed its credits, so that some transfers are rejected.
    pub fn account(&self, number: u64) -> Account {
        let is_bounded = self.transfer_mix == TransferMix::TwoPhase && number.is_multiple_of(8);
        let flags = if is_bounded || self.is_unfunded(number) {
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS
        } else {
            AccountFlags::NONE
        };
        let plain = Account { flags, ..build_account(self.account_offset + number) };
        match self.record_fields {
            RecordFields::Filled => account_with_random_user_data(
                plain,
                &mut WorkloadRng::for_item(self.seed.rotate_left(32), number),
            ),
            RecordFields::Zero => plain,
        }
    }

    /// Returns the id of account `number`.
    pub fn account_id(&self, number: u64) -> AccountId {
        account_id(self.account_offset + number)
    }

    /// Returns the total number of accounts, including the unfunded one if transfers are to be rejected.
    pub fn account_count(&self) -> u64 {
        self.accounts + u64::from(self.rejected_percent > 0)
    }

    /// Returns whether this is the unfunded account, which is never credited and cannot be overdrawn.
    fn is_unfunded(&self, number: u64) -> bool {
        number == self.accounts
    }

    /// Returns the generated transfers of a batch, with their ids.
    pub fn generate_batch(&self, batch_number: u64) -> BatchTransfers {
        let rng = WorkloadRng::for_item(self.seed, batch_number);
        BatchTransfers { workload: *self, batch_number, rng, position: 0, previous_transfer: None }
    }

    /// Returns the transfer records of a batch.
    pub fn batch_transfers(&self, number: u64) -> Vec<Transfer> {
        let (mut pending, mut random) = (TransferId::ZERO, WorkloadRng::for_item(!self.seed, number));
        self.generate_batch(number)
            .map(|(id, generated)| {
                let GeneratedTransfer { debit_account, credit_account, .. } = generated;
                let offset = GeneratedTransfer {
                    debit_account: self.account_offset + debit_account,
                    credit_account: self.account_offset + credit_account,
                    ..generated
                };
                let transfer = offset.build_transfer(id, pending);
                pending = id;
                match (self.record_fields, generated.kind) {
                    (RecordFields::Zero, _) => transfer,
                    (RecordFields::Filled, TransferKind::Plain | TransferKind::Pending) => {
                        transfer_with_random_user_data_and_code(transfer, &mut random)
                    }
                    // A post or void inherits the user data and the code from its pending transfer.
                    (RecordFields::Filled, TransferKind::Post { .. } | TransferKind::Void { .. }) => {
                        Transfer { code: Code::new(0), ..transfer }
                    }
                }
            })
            .collect()
    }

    /// Returns the id of a batch's first transfer. A batch is applied atomically, so this id shows whether
    /// the whole batch was committed.
    pub fn first_transfer_id(&self, number: u64) -> TransferId {
        self.generate_batch(number).next().map_or(TransferId::ZERO, |(id, _)| id)
    }
}

/// An iterator over the generated transfers of one batch; see [`Workload::generate_batch`].
#[derive(Clone, Debug)]
pub struct BatchTransfers {
    workload: Workload,
    batch_number: u64,
    rng: WorkloadRng,
    position: u32,
    previous_transfer: Option<GeneratedTransfer>,
}

/// Builds a version 7 UUID from a sequence number, as if a thousand ids were issued per millisecond: the
/// millisecond, a counter within it, then bits that identify the machine.
pub(crate) fn uuid_v7_from_sequence(sequence: u64, machine: u64) -> u128 {
    let (millisecond, counter) = (u128::from(sequence / 1_000), u128::from(sequence % 1_000));
    (millisecond << 80) | (7 << 76) | (counter << 64) | (2 << 62) | u128::from(machine & (u64::MAX >> 2))
}

impl BatchTransfers {
    fn next_transfer_id(&mut self) -> TransferId {
        let id = match self.workload.id_scheme {
            IdScheme::Time => {
                let sequence =
                    self.batch_number * u64::from(self.workload.batch_size) + u64::from(self.position) + 1;
                uuid_v7_from_sequence(sequence, self.workload.seed)
            }
            IdScheme::Random => (u128::from(self.rng.next_u64()) << 64) | u128::from(self.rng.next_u64()),
        };
        TransferId::new(id)
    }

    fn next_transfer(&mut self) -> GeneratedTransfer {
        let workload = self.workload;
        let slot = match workload.transfer_mix {
            TransferMix::Plain => return self.next_plain_transfer(),
            TransferMix::TwoPhase => self.position % 20,
        };
        match (slot, self.previous_transfer) {
            (15 | 17 | 19, Some(previous)) => {
                let reserved = previous.amount;
                let (amount, kind) = match slot {
                    15 => (reserved, TransferKind::Post { reserved }),
                    17 => ((reserved / 2).max(1), TransferKind::Post { reserved }),
                    _ => (reserved, TransferKind::Void { reserved }),
                };
                GeneratedTransfer { amount, kind, ..previous }
            }
            (13 | 14 | 16 | 18, _) => {
                let generated = GeneratedTransfer::generate(
                    &mut self.rng,
                    workload.account_distribution,
                    workload.accounts,
                );
                GeneratedTransfer { kind: TransferKind::Pending, ..generated }
            }
            _ => self.next_plain_transfer(),
        }
    }

    fn next_plain_transfer(&mut self) -> GeneratedTransfer {
        let Workload {
            account_distribution,
            accounts,
            cross_shard_mix,
            rejected_percent,
            account_offset,
            ..
        } = self.workload;
        let mut generated = GeneratedTransfer::generate(&mut self.rng, account_distribution, accounts);
        if let Some(cross_shard_mix) = cross_shard_mix {
            generated.credit_account = cross_shard_mix.pick_credit_account(
                &mut self.rng,
                generated.debit_account,
                generated.credit_account,
                accounts,
                account_offset,
            );
        }
        if rejected_percent > 0 && self.rng.next_below(100) < u64::from(rejected_percent) {
            generated.debit_account = accounts;
        }
        generated
    }
}

impl Iterator for BatchTransfers {
    type Item = (TransferId, GeneratedTransfer);

    fn next(&mut self) -> Option<Self::Item> {
        if self.position == self.workload.batch_size {
            return None;
        }
        let id = self.next_transfer_id();
        let next_transfer = self.next_transfer();
        self.previous_transfer = Some(next_transfer);
        self.position += 1;
        Some((id, next_transfer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    fn sample_workload() -> Workload {
        Workload {
            seed: 7,
            accounts: 1_000,
            batch_size: 500,
            id_scheme: IdScheme::Time,
            account_distribution: AccountDistribution::Uniform,
            transfer_mix: TransferMix::Plain,
            account_offset: 0,
            cross_shard_mix: None,
            rejected_percent: 0,
            record_fields: RecordFields::Filled,
        }
    }

    #[test]
    fn batches_are_deterministic() {
        let random = Workload {
            id_scheme: IdScheme::Random,
            transfer_mix: TransferMix::TwoPhase,
            ..sample_workload()
        };
        for workload in [sample_workload(), random] {
            assert_eq!(workload.batch_transfers(3), workload.batch_transfers(3));
            assert_eq!(workload.batch_transfers(3)[0].id, workload.first_transfer_id(3));
            let ids: HashSet<u128> =
                (0..20).flat_map(|number| workload.batch_transfers(number)).map(|t| t.id.get()).collect();
            assert_eq!(ids.len(), 10_000, "ids are unique");
        }
    }

    #[test]
    fn filled_records_differ_only_in_user_data_and_code() {
        let (filled, zero) = (
            sample_workload().batch_transfers(2),
            Workload { record_fields: RecordFields::Zero, ..sample_workload() }.batch_transfers(2),
        );
        for (filled, zero) in filled.iter().zip(&zero) {
            let cleared = Transfer {
                user_data_128: 0,
                user_data_64: 0,
                user_data_32: 0,
                code: ACCOUNT_AND_TRANSFER_CODE,
                ..*filled
            };
            assert_eq!(cleared, *zero);
            assert!(filled.code.get() != 0 && !(9_000..10_000).contains(&filled.code.get()));
        }
        let distinct = |field: fn(&Transfer) -> u128| filled.iter().map(field).collect::<HashSet<_>>().len();
        assert_eq!(distinct(|transfer| transfer.user_data_128), 500);
        assert_eq!(distinct(|transfer| transfer.user_data_64.into()), 500);
        assert_eq!(distinct(|transfer| transfer.user_data_32.into()), 500);
        assert!(distinct(|transfer| transfer.code.get().into()) > 480);
    }

    #[test]
    fn time_ordered_ids_increase_across_batches() {
        let ids: Vec<u128> = (0..5)
            .flat_map(|number| sample_workload().batch_transfers(number))
            .map(|transfer| transfer.id.get())
            .collect();
        assert!(ids.is_sorted());
    }

    #[test]
    fn zipf_concentrates_load_on_few_accounts() {
        let mut random = WorkloadRng::new(1);
        let mut counts = vec![0u32; 1_024];
        for _ in 0..110_000 {
            counts[usize::try_from(AccountDistribution::Zipf.sample_account_number(&mut random, 1_024))
                .unwrap()] += 1;
        }
        counts.sort_unstable_by(|a, b| b.cmp(a));
        assert!(
            (9_000..12_500).contains(&counts[0]),
            "the hottest account must get about a tenth of the transfers: {}",
            counts[0]
        );
        let top: u32 = counts[..32].iter().sum();
        assert!(top > 45_000, "32 of 1,024 accounts get nearly half: {top}");
    }

    #[test]
    fn cross_shard_and_rejected_shares_match_config() {
        let crossing = CrossShardMix { shards: 4, percent: 20 };
        let workload = Workload {
            cross_shard_mix: Some(crossing),
            rejected_percent: 10,
            account_offset: 1 << 40,
            ..sample_workload()
        };
        let (mut cross_shard_count, mut rejected) = (0, 0);
        for (_, generated) in (0..20).flat_map(|number| workload.generate_batch(number)) {
            assert_ne!(generated.debit_account, generated.credit_account);
            if generated.debit_account == workload.accounts {
                rejected += 1;
                continue;
            }
            let shard = |account: u64| crossing.shard_of_account(workload.account_offset + account);
            cross_shard_count += u32::from(shard(generated.debit_account) != shard(generated.credit_account));
        }
        assert!(
            (1_500..2_100).contains(&cross_shard_count),
            "a fifth of the accepted transfers are cross-shard: {cross_shard_count}"
        );
        assert!((850..1_150).contains(&rejected), "a tenth are rejected: {rejected}");
        let shards = (0..1_000).map(|number| crossing.shard_of_account(number)).collect::<HashSet<_>>();
        assert_eq!(shards.len(), 4);
    }
}
