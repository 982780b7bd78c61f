//! Client calls that open the accounts of customers.

use crate::client::Client;
use crate::error::ClientError;
use fen_book::CreateAccountStatus;
use fen_ledger::{NewAccount, OpenedAccount};
use serde_json::{Value, json};

impl Client {
    /// Creates a customer with a first account, which cannot be overdrawn. A retry returns the same customer.
    pub async fn create_customer(&self, account: NewAccount) -> Result<OpenedAccount, ClientError> {
        self.open_customer_account(json!({"op": "create_customer"}), None, account).await
    }

    /// Opens a further account of an existing customer, which cannot be overdrawn. A retry returns the same account.
    pub async fn add_account(
        &self,
        customer: u64,
        account: NewAccount,
    ) -> Result<OpenedAccount, ClientError> {
        let command = json!({"op": "add_account", "customer_id": customer});
        self.open_customer_account(command, Some(customer), account).await
    }

    async fn open_customer_account(
        &self,
        mut command: Value,
        customer: Option<u64>,
        account: NewAccount,
    ) -> Result<OpenedAccount, ClientError> {
        command["id"] = account.id.to_string().into();
        command["ledger"] = account.ledger.get().into();
        command["code"] = account.code.get().into();
        let reply: Value =
            serde_json::from_str(&self.execute(&command.to_string()).await?).unwrap_or_default();
        let status =
            CreateAccountStatus::ALL.iter().find(|status| reply["results"][0]["status"] == status.name());
        let status = *status.ok_or(ClientError::Garbled("status not supported by this release"))?;
        Ok(account.ids(customer).check(status)?)
    }
}
