//! Loan and deposit products. The cluster directory stores them, so that shards added later receive them too,
//! and each shard has a product catalog.

use super::{CallContext, Gateway, not_bootstrapped_error};
use fen_base::error::ServeError;
use fen_node::directory::command_content::CommandContent;
use fen_node::directory::{Directory, DirectoryChange, ProductEntry};
use std::sync::Arc;

impl Gateway {
    /// Returns the directory against which to check a product. The read is linearizable, because a stale copy could show
    /// a superseded version as current, and a change back to that version would be skipped.
    pub(super) async fn directory_for_product_change(
        &self,
        call: &CallContext,
    ) -> Result<Arc<Directory>, ServeError> {
        let router = &self.node_context.shard_router;
        if !router.directory().is_initialised() {
            return Err(not_bootstrapped_error());
        }
        router.read_latest_directory(call.deadline).await
    }

    /// Registers a product in every shard's catalog, after which agreements under it are accepted on any
    /// shard. `new` is the content to authorise first, or `None` if the cluster directory already has the
    /// product.
    pub(super) async fn register_product(
        &self,
        entry: &ProductEntry,
        new: Option<CommandContent<'_>>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let router = &self.node_context.shard_router;
        if let Some(content) = new {
            self.authorise_command(content, call).await?;
            router
                .submit_directory_change(&DirectoryChange::PutProduct(entry.clone()), call.deadline)
                .await?;
            // Until this node has the new entry, an identical earlier version would be taken for it.
            router.read_latest_directory(call.deadline).await?;
        }
        let is_registered = |directory: &Directory| {
            let index = directory.products.iter().rposition(|product| product == entry);
            index.is_some_and(|index| {
                directory.shards.iter().all(|shard| shard.registered_product_count > index)
            })
        };
        if router.wait_for_directory(is_registered, call.deadline).await {
            return Ok(());
        }
        Err(ServeError::incomplete(
            "the product is stored but not yet registered on every shard: retry the request",
        ))
    }

    /// Returns whether any shard has one of these accounts, which a new product would need as control
    /// accounts. An account opened after this check still keeps the product out of that shard's catalog, and
    /// events on that shard report it.
    pub(super) async fn any_account_exists(
        &self,
        accounts: impl Iterator<Item = u128>,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let found = self.lookup_accounts(&super::execute::to_wire_ids(accounts), call).await?.found;
        Ok(found.iter().any(|entry| entry.account.is_some()))
    }
}
