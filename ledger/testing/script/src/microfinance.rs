//! Script commands for takings loans and security. An operation has its name and its fields from `fen exec`,
//! with names in place of ids and amounts in major units.
//!
//! ```text
//! disburse-takings-loan Stalls:Anna loan=cart product=working-capital amount=10000.00 fee=1400.00 share=13 final_on=2027-09-01
//! add-guarantee Stalls:Anna loan=cart guarantor=Savers:Bo amount=2000.00
//! set-cover-policy product=working-capital guarantee_weight=100
//! takings cart                                     the loan's balances and arrears
//! security cart                                    its cover and provision relief
//! ```

use crate::args::ScriptArgs;
use crate::money::ScriptCurrency;
use crate::output;
use crate::run::ScriptRunner;
use fen_book::LedgerCode;
use fen_book::operations::{OperationArea, RoutingKey, WriteOperation};
use serde_json::{Map, Value, json};

impl ScriptRunner<'_> {
    /// Executes a command for takings loans or security. Returns whether the line was one.
    pub(crate) fn execute_microfinance_line(
        &mut self,
        verb: &str,
        args: &mut ScriptArgs<'_>,
    ) -> Result<bool, String> {
        let operation = WriteOperation::from_name(&verb.replace('-', "_"));
        match (verb, operation.filter(|operation| operation.spec().area == OperationArea::Microfinance)) {
            ("takings", _) => self.show_takings_loan(args.next_required("the loan's name")?)?,
            ("security", _) => self.show_loan_security(args.next_required("the loan's name")?)?,
            (_, Some(operation)) => self.send_microfinance_operation(verb, operation, args)?,
            (_, None) => return Ok(false),
        }
        Ok(true)
    }

    fn send_microfinance_operation(
        &mut self,
        label: &str,
        operation: WriteOperation,
        args: &mut ScriptArgs<'_>,
    ) -> Result<(), String> {
        let mut fields = Map::new();
        fields.insert("op".to_owned(), json!(operation.name()));
        let mut currency = ScriptCurrency::from_ledger(LedgerCode::new(156));
        if operation.spec().routing != RoutingKey::AllShards {
            let account = self.names.account_id(args.next_required("the account")?);
            currency = self.account_currency(account);
            fields.insert("account_id".to_owned(), json!(account.get().to_string()));
        }
        for (key, value) in args.take_remaining_options() {
            let (key, number) = match key {
                "id" => (key, self.names.transfer_id(value).get()),
                "loan" => ("loan_id", self.names.loan_id(value)),
                "item" => ("collateral_id", self.names.loan_id(value)),
                "product" => ("product_id", self.names.product_id(value)),
                "guarantor" => ("guarantor_account_id", self.names.account_id(value).get()),
                "owner" => ("owner_account_id", self.names.account_id(value).get()),
                "amount" | "fee" | "minimum" | "yearly_takings" | "value" => {
                    (key, currency.parse_amount(value)?.get())
                }
                "members" => {
                    let members = value.split(',').map(|name| self.names.account_id(name).get().to_string());
                    fields.insert(key.to_owned(), members.collect::<Value>());
                    continue;
                }
                _ => {
                    fields.insert(key.to_owned(), json!(value));
                    continue;
                }
            };
            fields.insert(key.to_owned(), json!(number.to_string()));
        }
        self.send_agreement(label, fields)
    }

    fn show_takings_loan(&mut self, name: &str) -> Result<(), String> {
        let id = self.names.loan_id(name);
        let view =
            self.ledger_under_test.takings_loan(id).ok_or_else(|| format!("{name} is not a takings loan"))?;
        let (loan, currency) = (view.summary, ScriptCurrency::from_ledger(view.summary.ledger));
        let [owed, principal, earned, overdue, provision] =
            [loan.owed, loan.principal, view.fee_earned, loan.overdue, loan.provision]
                .map(|amount| currency.format_amount(amount.to_amount()));
        let mut parts =
            vec![format!("owes {owed}, principal {principal}, fee earned {earned}, provision {provision}")];
        if loan.lost_principal.is_some() {
            parts.push(format!(
                "written off, recovered {}",
                currency.format_amount(loan.recovered.to_amount())
            ));
        } else if loan.overdue.is_positive() {
            parts.push(format!("{overdue} overdue for {} days", loan.days_past_due));
        }
        parts.extend(
            loan.next_due.map(|(on, due)| format!("{} due on {on}", currency.format_amount(due.to_amount()))),
        );
        self.output.push(output::format_labelled_line(name, &parts.join("; ")));
        Ok(())
    }

    fn show_loan_security(&mut self, name: &str) -> Result<(), String> {
        let id = self.names.loan_id(name);
        let view = self.ledger_under_test.loan_security(id).ok_or_else(|| format!("{name} is not a loan"))?;
        let currency = ScriptCurrency::from_ledger(view.ledger);
        let [principal, overdue, secured, recognised, relief] = [
            view.principal,
            view.overdue,
            view.secured_amount,
            view.provision_exempt_principal,
            view.provision_relief,
        ]
        .map(|amount| currency.format_amount(amount.to_amount()));
        let text = format!(
            "principal {principal}, overdue {overdue}, secured {secured}, recognised {recognised}, relief {relief}"
        );
        self.output.push(output::format_labelled_line(name, &text));
        for guarantee in &view.guarantees {
            let [held, called] = [guarantee.held, guarantee.paid_by_guarantor]
                .map(|amount| currency.format_amount(amount.to_amount()));
            let guarantor = self.names.account_name(guarantee.guarantor_account_id);
            self.output.push(output::format_list_line(&guarantor, &format!("held {held}, called {called}")));
        }
        Ok(())
    }
}
