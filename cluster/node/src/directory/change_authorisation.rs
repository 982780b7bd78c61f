//! Authorises client-requested changes to the cluster directory and commands to its payment file registry.
//! They are checked against the grants at their position in the directory's own log, as shards do for their
//! commands (`books/grants.rs`). Changes that nodes make themselves have no caller.
//!
//! Grant changes carry their own caller and follow their own rules: see [`fen_access::access`].

use super::error::ChangeError;
use super::{Directory, DirectoryChange};
use fen_access::check::EventAttributes;
use fen_access::shard_grants::{RequesterAndApprover, authorize_requesters};
use fen_access::{AccessDenial, Operation};
use fen_book::payment_files::{BatchOperation, Batches, Instruction, InstructionFilter};
use fen_book::{Behaviour, LedgerCode};
use fen_shard::command_subjects::payment_file_operation;

impl DirectoryChange {
    /// Returns the operation that an operator's change is authorised as. Changes that nodes make themselves
    /// never come from a client.
    pub(crate) fn access_operation(&self) -> Operation {
        match self {
            Self::Found { .. } | Self::FoundAtVersion { .. } => Operation::Found,
            Self::Balancer(change) => change.access_operation(),
            Self::Join { .. }
            | Self::Replace { .. }
            | Self::Move { .. }
            | Self::AddShard { .. }
            | Self::ParentReleasedSlots { .. }
            | Self::Split { .. }
            | Self::NewShardReplicasReady { .. }
            | Self::OpenNewShard { .. }
            | Self::SplitDone { .. }
            | Self::DepartingReplicasRemoved { .. }
            | Self::NodeRemovalCompleted { .. }
            | Self::Remove { .. }
            | Self::RemoveWithReplacements { .. }
            | Self::Readdress { .. }
            | Self::RecordDataDirectoryId { .. }
            | Self::CommandFailed { .. } => Operation::ChangeMembers,
            Self::PutProduct(_) | Self::ProductsRegistered { .. } => Operation::PutProduct,
            Self::RaiseBehaviour { .. }
            | Self::ShardBehaviourVersionReached { .. }
            | Self::UpgradeCompleted { .. } => Operation::Upgrade,
            Self::CloseDay { .. } => Operation::CloseDay,
            Self::Access(_) | Self::GrantWithRequestId(_) | Self::ShardGrantsVersionReached { .. } => {
                Operation::Grant
            }
            Self::Recover { .. } => Operation::RecoverCluster,
            Self::Site(_) => Operation::SwitchSites,
            Self::WithCaller { change, .. } => change.access_operation(),
        }
    }

    /// Returns the attributes of the change that are checked against a grant's scope.
    fn scope_attributes(&self) -> Option<EventAttributes> {
        let Self::PutProduct(product) = self else { return None };
        let product_id = product.id.parse().unwrap_or(0);
        Some(EventAttributes { ledger: product.ledger, product: product_id, ..EventAttributes::default() })
    }
}

/// Finds a standing instruction by name. It scans from the name's prefix, which covers few entries.
pub(super) fn find_standing_instruction<'a>(registry: &'a Batches, name: &str) -> Option<&'a Instruction> {
    let (last, _) = name.char_indices().next_back()?;
    let following = registry.standing_instructions().after(&name[..last], InstructionFilter::All);
    following.take_while(|candidate| *candidate.name <= *name).find(|candidate| candidate.name == name)
}

impl Directory {
    /// Checks that the given callers are authorised to make a change.
    pub(super) fn authorise_change(&self, by: &str, change: &DirectoryChange) -> Result<(), ChangeError> {
        self.authorise_callers(by, change.access_operation(), change.scope_attributes())
            .map_err(ChangeError::Unauthorised)
    }

    /// Checks that the given callers are authorised to send a command to the payment file registry. The
    /// command may refer to entries in that registry.
    pub(super) fn authorise_registry_command(
        &self,
        by: &str,
        command: &BatchOperation,
        registry: &Batches,
    ) -> Result<(), AccessDenial> {
        let operation = payment_file_operation(command);
        if !Behaviour::new(self.behaviour_version).authorises_file_commands_by_operation() {
            let legacy_operation = if matches!(command, BatchOperation::Begin { .. }) {
                Operation::ReportFile
            } else if operation == Operation::EnterStanding {
                Operation::SubmitFile
            } else {
                operation
            };
            return self.authorise_callers(by, legacy_operation, None);
        }
        let touching =
            |ledger: LedgerCode| EventAttributes { ledger: ledger.get(), ..EventAttributes::default() };
        let touched = match command {
            BatchOperation::Enter(file) if operation == Operation::SubmitFile => Some(touching(file.ledger)),
            BatchOperation::Cancel { key, .. }
            | BatchOperation::Report { key, .. }
            | BatchOperation::Decide { key, .. } => {
                registry.get(*key).map(|entry| touching(entry.file.ledger))
            }
            BatchOperation::Release { key, .. } => registry.get(*key).map(|entry| EventAttributes {
                // A multi-currency file has no total to check against an amount limit. Its payments are
                // authorised individually.
                amount: if entry.file.ledger.is_zero() { 0 } else { entry.file.sum.get() },
                ..touching(entry.file.ledger)
            }),
            BatchOperation::Instruct(standing) => Some(touching(standing.ledger)),
            BatchOperation::Withdraw { name, .. } => {
                find_standing_instruction(registry, name).map(|standing| touching(standing.ledger))
            }
            BatchOperation::Enter(_) | BatchOperation::Begin { .. } => None,
        };
        self.authorise_callers(by, operation, touched)
    }

    fn authorise_callers(
        &self,
        by: &str,
        operation: Operation,
        touched: Option<EventAttributes>,
    ) -> Result<(), AccessDenial> {
        if !self.access_control.are_grants_enforced() {
            return Ok(());
        }
        let operation = operation.under(Behaviour::new(self.behaviour_version));
        let callers = RequesterAndApprover::parse(by);
        let person = |principal| self.access_control.resolve_person_alias(principal);
        authorize_requesters(
            self.access_control.permission_table(),
            person,
            &callers,
            |holders, principal, approval| {
                holders.authorize(principal, approval, operation, touched.into_iter())
            },
        )
    }
}
