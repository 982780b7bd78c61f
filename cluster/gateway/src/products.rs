//! Loan and deposit products. The cluster directory stores them, so that shards added later receive them too,
//! and each shard has a product catalog. The directory must not store a product that the shards reject, so the
//! book's own rules are applied to it first.

use super::{CallContext, Gateway};
use data_encoding::HEXLOWER;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_book::agreement::command::AgreementCommand;
use fen_book::agreement::status::AgreementStatus;
use fen_book::catalog::{DepositCatalog, LoanCatalog};
use fen_book::deposit::product::{DepositProduct, DepositRole, deposit_control_account};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::control::{Role, control_account, product_bits_from_product_id};
use fen_book::loan::product::Product;
use fen_book::loan::product_status::ProductStatus;
use fen_book::{AccountId, Behaviour, ProductNumber};
use fen_json::product_reply::ProductResponse;
use fen_node::directory::command_content::CommandContent;
use fen_node::directory::{Directory, DirectoryChange, ProductEntry};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Starts the key of a deposit product in the cluster directory. A loan product's key is its id.
const DEPOSIT_KEY_PREFIX: &str = "deposit/";

fn deposit_product_key(id: u128) -> String {
    format!("{DEPOSIT_KEY_PREFIX}{id}")
}

/// Returns the commands that registered the product with this key, oldest first.
fn stored_commands(directory: &Directory, key: String) -> impl DoubleEndedIterator<Item = Vec<u8>> {
    let entries = directory.products.iter().filter(move |entry| entry.id == key);
    entries.filter_map(|entry| HEXLOWER.decode(entry.encoded_command_hex.as_bytes()).ok())
}

/// Returns the versions of a loan product, oldest first.
fn loan_product_versions(directory: &Directory, id: ProductNumber) -> Vec<Product> {
    let decode = |command: Vec<u8>| match LoanCommand::decode(&command).ok()? {
        LoanCommand::PutProduct(product) => Some(*product),
        LoanCommand::Orders(_) | LoanCommand::DayEnd { .. } => None,
    };
    stored_commands(directory, id.to_string()).filter_map(decode).collect()
}

/// Returns the current version of a deposit product.
pub(super) fn current_deposit_product(directory: &Directory, id: u128) -> Option<DepositProduct> {
    match AgreementCommand::decode(&stored_commands(directory, deposit_product_key(id)).next_back()?).ok()? {
        AgreementCommand::PutProduct(product) => Some(*product),
        AgreementCommand::Orders(_) | AgreementCommand::Lend(_) => None,
    }
}

fn loan_product_status(directory: &Directory, product: &Product, has_control_account: bool) -> ProductStatus {
    let ids: BTreeSet<ProductNumber> =
        directory.products.iter().filter_map(|entry| entry.id.parse().ok()).collect();
    let bits = product_bits_from_product_id(product.number());
    let catalog = LoanCatalog {
        versions: &loan_product_versions(directory, product.number()),
        product_count: ids.len(),
        has_colliding_id: ids.iter().any(|id| product_bits_from_product_id(*id) == bits),
        has_control_account,
    };
    catalog.status_of(product)
}

fn deposit_product_status(
    directory: &Directory,
    product: &DepositProduct,
    has_control_account: bool,
) -> AgreementStatus {
    let current = current_deposit_product(directory, product.id);
    let versions = directory.products.iter().filter(|entry| entry.id.starts_with(DEPOSIT_KEY_PREFIX));
    let catalog =
        DepositCatalog { current: current.as_ref(), version_count: versions.count(), has_control_account };
    catalog.status_of(product, Behaviour::NEWEST)
}

impl Gateway {
    /// Registers a loan product in every shard's catalog.
    pub(super) async fn put_product(
        &self,
        product: &Product,
        call: &CallContext,
    ) -> Result<wire::Result, ServeError> {
        let (key, directory) = (product.id.to_string(), self.directory_for_product_change(call).await?);
        let mut status = loan_product_status(&directory, product, false);
        let accounts: Vec<_> =
            Role::ALL.iter().map(|role| control_account(product.number(), *role)).collect();
        if status == ProductStatus::Created
            && self.is_account_taken(&directory, &key, &accounts, call).await?
        {
            // The accounts may be those of a version that another caller has just registered.
            status = loan_product_status(&*self.latest_directory(call).await?, product, true);
        }
        if status == ProductStatus::Created {
            let encoded_command_hex =
                HEXLOWER.encode(&LoanCommand::PutProduct(Box::new(product.clone())).encode());
            let entry = ProductEntry { id: key.clone(), ledger: product.ledger.get(), encoded_command_hex };
            self.store_product(entry, CommandContent::LoanProduct(product), call).await?;
        }
        if matches!(status, ProductStatus::Created | ProductStatus::Exists) {
            self.wait_until_registered(&key, call).await?;
        }
        Ok(wire::Result { timestamp: 0, status: status.number().into(), name: status.name().to_owned() })
    }

    /// Registers a deposit product in every shard's catalog.
    pub(super) async fn put_deposit_product(
        &self,
        product: &DepositProduct,
        call: &CallContext,
    ) -> Result<wire::Result, ServeError> {
        let (key, directory) =
            (deposit_product_key(product.id), self.directory_for_product_change(call).await?);
        let mut status = deposit_product_status(&directory, product, false);
        let accounts = DepositRole::ALL.map(|role| deposit_control_account(product.id, role));
        if status == AgreementStatus::Created
            && self.is_account_taken(&directory, &key, &accounts, call).await?
        {
            status = deposit_product_status(&*self.latest_directory(call).await?, product, true);
        }
        if status == AgreementStatus::Created {
            let encoded_command_hex =
                HEXLOWER.encode(&AgreementCommand::PutProduct(Box::new(product.clone())).encode());
            let entry = ProductEntry { id: key.clone(), ledger: product.ledger.get(), encoded_command_hex };
            self.store_product(entry, CommandContent::DepositProduct(product), call).await?;
        }
        if matches!(status, AgreementStatus::Created | AgreementStatus::Exists) {
            self.wait_until_registered(&key, call).await?;
        }
        Ok(wire::Result { timestamp: 0, status: status.number().into(), name: status.name().to_owned() })
    }

    /// Returns the current version of each loan product, or `None` for an unknown one. It reads this node's copy of the
    /// directory, which the caller brings up to date.
    pub(super) fn lookup_products(&self, ids: &[ProductNumber]) -> Vec<Option<ProductResponse>> {
        let directory = self.directory();
        let look_up = |id: &ProductNumber| {
            let mut versions = loan_product_versions(&directory, *id);
            let version = u32::try_from(versions.len()).ok()?;
            Some(ProductResponse { product: versions.pop()?, version })
        };
        ids.iter().map(look_up).collect()
    }

    /// Returns the directory against which to check a product. The read is linearizable, because a stale copy could show
    /// a superseded version as current, and a change back to that version would be skipped.
    async fn directory_for_product_change(&self, call: &CallContext) -> Result<Arc<Directory>, ServeError> {
        if !self.directory().is_initialised() {
            return Err(ServeError::not_bootstrapped());
        }
        self.latest_directory(call).await
    }

    /// Returns whether a product is new and any shard has one of its control accounts. An account opened after this check
    /// still keeps the product out of that shard's catalog, and events on that shard report it.
    async fn is_account_taken(
        &self,
        directory: &Directory,
        key: &str,
        accounts: &[AccountId],
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        if directory.products.iter().any(|entry| entry.id == key) {
            return Ok(false);
        }
        let ids = wire::Ids::new(accounts.iter().map(|account| account.get()));
        Ok(self.lookup_accounts(&ids, call).await?.found.iter().any(|entry| entry.account.is_some()))
    }

    /// Authorises a valid new version and stores it in the directory. No approval is thus requested for any other.
    async fn store_product(
        &self,
        entry: ProductEntry,
        content: CommandContent<'_>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        self.authorise_command(content, call).await?;
        self.router().submit_directory_change(&DirectoryChange::PutProduct(entry), call.deadline).await?;
        // Until this node has the new entry, an earlier version would be taken for it.
        self.latest_directory(call).await.map(drop)
    }

    /// Waits until every shard's catalog has the product's current version, so that any shard accepts agreements under it.
    async fn wait_until_registered(&self, key: &str, call: &CallContext) -> Result<(), ServeError> {
        let index = self.directory().products.iter().rposition(|entry| entry.id == key);
        let is_registered = |directory: &Directory| {
            index.is_some_and(|index| {
                directory.shards.iter().all(|shard| shard.registered_product_count > index)
            })
        };
        if self.router().wait_for_directory(is_registered, call.deadline).await {
            return Ok(());
        }
        Err(ServeError::incomplete(
            "the product is stored but not yet registered on every shard: retry the request",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::LedgerCode;
    use fen_book::loan::product::{Funder, SpecifiedTerms};
    use fen_terms::Percent;

    fn sample_product(ledger: u32, funders: &[u128], periods: u16) -> Product {
        let funder = |id: &u128| Funder { id: *id, share: Percent::new(10, 1).unwrap() };
        let terms = SpecifiedTerms { periods: Some(periods), ..SpecifiedTerms::default() };
        let funders = funders.iter().map(funder).collect();
        Product { id: 7, ledger: LedgerCode::new(ledger), terms, funders, ..Product::default() }
    }

    #[test]
    fn invalid_products_are_rejected_before_the_directory() {
        let mut directory = Directory::default();
        let first = sample_product(156, &[1, 2], 5);
        let encoded_command_hex = HEXLOWER.encode(&LoanCommand::PutProduct(Box::new(first.clone())).encode());
        directory.products.push(ProductEntry { id: "7".to_owned(), ledger: 156, encoded_command_hex });
        for (product, status) in [
            (first, ProductStatus::Exists),
            (sample_product(156, &[1, 2, 3], 5), ProductStatus::Created),
            (sample_product(156, &[2, 1], 5), ProductStatus::FundersMustKeepTheirPlace),
            // The order of checks: a missing currency, then a changed currency, then other contradictions.
            (sample_product(0, &[1], 0), ProductStatus::LedgerMustNotBeZero),
            (sample_product(978, &[1], 0), ProductStatus::LedgerMustNotChange),
            (sample_product(156, &[2], 0), ProductStatus::PeriodsOutOfRange),
        ] {
            assert_eq!(loan_product_status(&directory, &product, false), status);
        }
    }
}
