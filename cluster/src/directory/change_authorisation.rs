//! Changes of the directory and orders to its registry of payment files that somebody asked for: judged by the grants at their place
//! of its own log, as shards judge theirs (`books/grants.rs`). What nodes change by themselves names nobody.
//!
//! Changes of grants bear who asks for them, and keep rules of their own: see [`fen_access::access`].

use super::{Directory, DirectoryChange};
use crate::command_subjects::file_operation;
use fen_access::check::EventAttributes;
use fen_access::shard_grants::{Requesters, authorize};
use fen_access::{Mode, Operation, Rejection};
use fen_book::batches::{BatchOrder, Batches, Instruction, Which};
use fen_book::{Behaviour, LedgerCode};

impl DirectoryChange {
    /// What an operator's change is. What nodes change by themselves is never a client's.
    pub(crate) fn operation(&self) -> Operation {
        match self {
            Self::Found { .. } => Operation::Found,
            Self::Join { .. }
            | Self::Replace { .. }
            | Self::Move { .. }
            | Self::AddShard { .. }
            | Self::SplitReleased { .. }
            | Self::Whole { .. }
            | Self::Open { .. }
            | Self::SplitDone { .. }
            | Self::MembersLeft { .. }
            | Self::Retire { .. }
            | Self::Remove { .. }
            | Self::Readdress { .. }
            | Self::Identify { .. }
            | Self::CommandFailed { .. } => Operation::ChangeMembers,
            Self::PutProduct(_) | Self::Shelved { .. } => Operation::PutProduct,
            Self::Behave { .. } | Self::Behaves { .. } => Operation::Upgrade,
            Self::CloseDay { .. } => Operation::CloseDay,
            Self::Access(_) | Self::Granted { .. } => Operation::Grant,
            Self::Site(_) => Operation::SwitchSites,
            Self::Asked { change, .. } => change.operation(),
        }
    }

    /// What of a scope is held against it.
    fn touched(&self) -> Option<EventAttributes> {
        let Self::PutProduct(product) = self else { return None };
        let product_id = product.id.parse().unwrap_or(0);
        Some(EventAttributes { ledger: product.ledger, product: product_id, ..EventAttributes::default() })
    }
}

/// A standing instruction by its name: what stands behind the name's beginning is few.
pub(super) fn instruction<'a>(registry: &'a Batches, name: &str) -> Option<&'a Instruction> {
    let (last, _) = name.char_indices().next_back()?;
    let following = registry.standing().after(&name[..last], Which::All);
    following.take_while(|candidate| *candidate.name <= *name).find(|candidate| candidate.name == name)
}

impl Directory {
    /// Whether a change may be made that these have asked for.
    pub(super) fn authorise(&self, by: &str, change: &DirectoryChange) -> Result<(), String> {
        self.authorise_callers(by, change.operation(), change.touched()).map_err(|rejection| rejection.to_string())
    }

    /// The same for an order to the registry of payment files, of which it may name something.
    pub(super) fn authorise_registry_command(
        &self,
        by: &str,
        command: &BatchOrder,
        registry: &Batches,
    ) -> Result<(), Rejection> {
        let operation = file_operation(command);
        if self.behaviour < Behaviour::FIFTH.get() {
            let legacy_operation = if matches!(command, BatchOrder::Begin { .. }) {
                Operation::ReportFile
            } else if operation == Operation::EnterStanding {
                Operation::SubmitFile
            } else {
                operation
            };
            return self.authorise_callers(by, legacy_operation, None);
        }
        let touching = |ledger: LedgerCode| EventAttributes { ledger: ledger.get(), ..EventAttributes::default() };
        let touched = match command {
            BatchOrder::Enter(file) if operation == Operation::SubmitFile => Some(touching(file.ledger)),
            BatchOrder::Cancel { key, .. }
            | BatchOrder::Report { key, .. }
            | BatchOrder::Decide { key, .. } => registry.get(*key).map(|entry| touching(entry.file.ledger)),
            BatchOrder::Release { key, .. } => registry.get(*key).map(|entry| EventAttributes {
                // Of several currencies there is no sum to hold against an amount: their payments are judged one by one.
                amount: if entry.file.ledger.is_zero() { 0 } else { entry.file.sum.get() },
                ..touching(entry.file.ledger)
            }),
            BatchOrder::Instruct(standing) => Some(touching(standing.ledger)),
            BatchOrder::Withdraw { name, .. } => instruction(registry, name).map(|standing| touching(standing.ledger)),
            BatchOrder::Enter(_) | BatchOrder::Begin { .. } => None,
        };
        self.authorise_callers(by, operation, touched)
    }

    fn authorise_callers(&self, by: &str, operation: Operation, touched: Option<EventAttributes>) -> Result<(), Rejection> {
        if self.access.mode() != Mode::Closed {
            return Ok(());
        }
        let callers = Requesters::parse(by);
        let person = |principal| self.access.person_of(principal);
        authorize(self.access.holders(), person, &callers, |holders, principal, approval| {
            holders.authorize(principal, approval, operation, touched.into_iter())
        })
    }
}
