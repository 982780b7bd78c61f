//! The requests of clients, their results, and the bounds of one check.

use crate::shortcut::Shortcut;

pub(crate) const ACCOUNTS: usize = 3;
pub(crate) const SHARDS: usize = 3;

/// The index of an account, and of the slot that contains it.
pub type Account = usize;
/// The index of a shard.
pub type ShardId = usize;
/// One value for each side of a transaction other than the decider.
pub(crate) type PerHolder<T> = [Option<T>; 2];

/// A transfer id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Id {
    /// Distinguishes the ids of one home.
    pub number: u8,
    /// The slot at which all requests with this id meet.
    pub home: Account,
}

/// The kinds of transfer, which differ in who decides and in what the other side claims.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Kind {
    /// The payee decides. The payer claims that its balance may fall by this amount.
    Payment(i8),
    /// A payment of which 1 goes to the third account, which claims too. Needs a shard for each account.
    PaymentWithFee(i8),
    /// The payer decides, as a loan does. The payee claims that its balance may rise by this amount.
    Disbursement(i8),
    /// Moves the payer's whole balance. The payer decides, and the payee's claim is exclusive.
    Balancing,
}

/// A transfer. No account may be overdrawn.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Request {
    /// A retry has the same id and payer.
    pub id: Id,
    /// The account to debit.
    pub payer: Account,
    /// The account to credit.
    pub payee: Account,
    /// Determines the amount.
    pub kind: Kind,
}

impl Request {
    pub(crate) fn decider(self) -> Account {
        match self.kind {
            Kind::Payment(_) | Kind::PaymentWithFee(_) => self.payee,
            Kind::Disbursement(_) | Kind::Balancing => self.payer,
        }
    }

    pub(crate) fn holders(self) -> PerHolder<Account> {
        [Some(if self.decider() == self.payer { self.payee } else { self.payer }), self.fee_account()]
    }

    pub(crate) fn accounts(self) -> impl Iterator<Item = Account> {
        [self.payer, self.payee].into_iter().chain(self.fee_account())
    }

    fn fee_account(self) -> Option<Account> {
        let third = (0..ACCOUNTS).find(|account| ![self.payer, self.payee].contains(account));
        third.filter(|_| matches!(self.kind, Kind::PaymentWithFee(_)))
    }

    /// Returns the change to one of the accounts if the payer pays `amount`.
    pub(crate) fn change(self, account: Account, amount: i8) -> i8 {
        let fee = i8::from(self.fee_account().is_some());
        if account == self.payer {
            -amount
        } else if account == self.payee {
            amount - fee
        } else {
            fee
        }
    }

    /// Returns the amount to move, given the payer's balance.
    pub(crate) fn amount(self, balance: i8) -> i8 {
        match self.kind {
            Kind::Payment(amount) | Kind::PaymentWithFee(amount) | Kind::Disbursement(amount) => amount,
            Kind::Balancing => balance,
        }
    }
}

/// The reply to a request. A retry gets the first reply.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Status {
    Paid(i8),
    /// Consumes the id.
    ExceedsCredits,
    /// A transfer of another payer has consumed the id.
    IdExists,
    /// Another payer has submitted the id. That transfer may never be executed.
    IdReserved,
}

/// A change to the cluster, whose steps interleave with the requests in every possible way.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Moves this slot to the last shard, which must be unused.
    Split(Account),
    /// Backs this shard up, loses it later, and recovers it.
    LoseShard(ShardId),
    /// Moves every shard to the next business day.
    DayEnd,
    /// Starts from a stopped cluster in which the old protocol has reserved this payment.
    Upgrade(Request),
}

/// The initial state and the bounds of a check.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The shard of each account.
    pub placement: [ShardId; ACCOUNTS],
    /// The opening balance of each account.
    pub balances: [i8; ACCOUNTS],
    /// The requests, which start in any order. For wait-die, the first is the oldest.
    pub requests: Vec<Request>,
    /// What happens to the cluster meanwhile.
    pub operations: Vec<Operation>,
    /// How often a request is attempted before its client gives up, without knowing the result.
    pub attempts_max: u8,
    /// The total number of duplicates, timeouts and changes of leader.
    pub faults_max: u8,
    /// The rule to break, if any.
    pub shortcut: Option<Shortcut>,
}

impl Scenario {
    pub(crate) fn takes(&self, shortcut: Shortcut) -> bool {
        self.shortcut == Some(shortcut)
    }

    /// Returns the payment that is in flight at the upgrade.
    pub(crate) fn old_payment(&self) -> Option<Request> {
        self.operations.iter().find_map(|operation| match operation {
            Operation::Upgrade(payment) => Some(*payment),
            Operation::Split(_) | Operation::LoseShard(_) | Operation::DayEnd => None,
        })
    }
}
