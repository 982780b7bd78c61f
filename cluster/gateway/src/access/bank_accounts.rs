//! Looks up which accounts of a teller's command are the bank's own. The shard that executes the command checks its
//! accounts again, but only a gateway can see those of other shards.

use crate::{CallContext, Gateway};
use fen_access::{Permission, Principal};
use fen_api::records;
use fen_base::error::ServeError;
use fen_book::{AccountId, AccountOpening, Transfer};
use fen_node::directory::command_content::{CommandContent, GatewayAuthorisationFacts};
use fen_shard::command_subjects::{BankAccount, iter_packed_records, named_accounts};
use fen_shard::kind;
use std::collections::BTreeSet;

/// Returns the existing accounts that a command names.
fn accounts_of(content: &CommandContent<'_>) -> BTreeSet<AccountId> {
    match content {
        CommandContent::PackedRecords(
            kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES,
            bytes,
        ) => iter_packed_records::<Transfer>(bytes)
            .flat_map(|transfer| named_accounts::of_transfer(&transfer))
            .collect(),
        CommandContent::PackedRecords(kind::OPEN_ACCOUNTS, bytes) => {
            iter_packed_records::<AccountOpening>(bytes).map(|opening| opening.contra_account_id).collect()
        }
        CommandContent::LoanEvents(orders) => orders.iter().flat_map(|order| order.act.accounts()).collect(),
        CommandContent::AgreementOperations(orders) => {
            orders.iter().flat_map(named_accounts::of_agreement).collect()
        }
        CommandContent::PackedRecords(..)
        | CommandContent::LoanProduct(_)
        | CommandContent::DepositProduct(_)
        | CommandContent::DirectoryChange(_) => BTreeSet::new(),
    }
}

impl Gateway {
    /// Adds the bank's accounts that a command names to the facts, if the principal is a teller.
    pub(crate) async fn look_up_bank_accounts(
        &self,
        content: &CommandContent<'_>,
        principal: &Principal,
        facts: &mut GatewayAuthorisationFacts<'_>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let directory = facts.cluster_directory;
        let permissions = directory.access_control.permission_table().get(principal);
        let is_limited = |permission| permissions.is_some_and(|held| held.is_limited_to_cash(permission));
        // A teller's other roles can only lift the limit, and any role that lifts it for payments lifts it for all.
        if !is_limited(Permission::Pay) {
            return Ok(());
        }
        let ids = accounts_of(content).into_iter().filter(|id| !id.is_zero()).map(AccountId::get).collect();
        for (id, account) in Box::pin(self.fetch_accounts(ids, call)).await? {
            let account = records::decode_account(&account).map_err(|_| crate::malformed_response())?;
            facts.bank_accounts.extend(BankAccount::of(&account).map(|account| (id, account)));
        }
        Ok(())
    }
}
