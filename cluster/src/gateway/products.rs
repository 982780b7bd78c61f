//! Products of loans and of deposits: the directory keeps them, so that a shard that is added later has them too, and every shard has a shelf.

use super::{Call, Gateway};
use crate::directory::command_content::CommandContent;
use crate::directory::{Directory, DirectoryChange, ProductEntry};
use crate::error::ServeError;

impl Gateway {
    /// Puts a product on every shelf; from then on an agreement under it is taken wherever the customer is. `new` is what has to be
    /// admitted first, and nothing where the directory has the product.
    pub(super) async fn register_product(
        &self,
        entry: &ProductEntry,
        new: Option<CommandContent<'_>>,
        call: &Call,
    ) -> Result<(), ServeError> {
        let router = &self.context.router;
        if let Some(content) = new {
            self.admit(content, call).await?;
            router.change(&DirectoryChange::PutProduct(entry.clone()), call.deadline).await?;
        }
        let is_registered = |directory: &Directory| {
            let index = directory.products.iter().rposition(|product| product == entry);
            index.is_some_and(|index| directory.shards.iter().all(|shard| shard.shelved > index))
        };
        if router.wait_for_directory(is_registered, call.deadline).await {
            return Ok(());
        }
        Err(ServeError::Unavailable(
            "the product is kept, and not on every shard's shelf yet: ask again".to_owned(),
        ))
    }

    /// Whether some shard has one of these accounts open, which a product to be would need as its control accounts. One that is
    /// opened after this is asked still keeps the product off that shard's shelf, and events there are told so.
    pub(super) async fn any_account_exists(
        &self,
        accounts: impl Iterator<Item = u128>,
        call: &Call,
    ) -> Result<bool, ServeError> {
        let found = self.lookup_accounts(&super::execute::ids(accounts), call).await?.found;
        Ok(found.iter().any(|entry| entry.account.is_some()))
    }
}
