//! Keeps a shard's loans within its share of each product's limits, and its approvals within its share of each sandbox;
//! see `shard/lending_quotas.rs`.

use super::{ShardLedger, invalid_entry_error};
use crate::kind;
use crate::lending_quotas::{
    LendingQuotas, NEEDS_QUOTA_RESPONSE_TAG, QuotaCommand, QuotaDemand, QuotaResponse, may_use_quotas,
};
use crate::transaction::decided_loan_events;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_book::Amount;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::decision::CreditDecision;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::microfinance::MicrofinanceAction;
use fen_book::{ProductNumber, ProductUsage};
use std::collections::BTreeMap;
use std::io;

/// A draw can add more exposure than its amount, such as a financed fee, so its demand is this multiple.
const QUOTA_DEMAND_FACTOR: u128 = 2;

fn decode_loan_events(number: u16, body: &[u8]) -> Vec<LoanOperation> {
    if matches!(number, kind::START_TRANSACTIONS | kind::TRANSACTION_STEPS) {
        return decided_loan_events(body);
    }
    if number == kind::LOANS
        && let Ok(LoanCommand::Orders(orders)) = LoanCommand::decode(body)
    {
        return orders;
    }
    if number == kind::AGREEMENTS
        && let Ok(AgreementCommand::Lend(loans)) = AgreementCommand::decode(body)
    {
        return loans.into_iter().map(|loan| loan.order).collect();
    }
    Vec::new()
}

fn decode_credit_decisions(body: &[u8]) -> Vec<CreditDecision> {
    let decision = |order: AgreementOperation| {
        if let AgreementAction::Decide(decision) = order.act { Some(*decision) } else { None }
    };
    match AgreementCommand::decode(body) {
        Ok(AgreementCommand::Orders(orders)) => orders.into_iter().filter_map(decision).collect(),
        Ok(AgreementCommand::Lend(loans)) => loans.into_iter().map(|loan| loan.decision).collect(),
        Ok(AgreementCommand::PutProduct(_)) | Err(_) => Vec::new(),
    }
}

impl ShardLedger {
    /// Returns this shard's share of the limits of loan products.
    pub fn lending_quotas(&self) -> &LendingQuotas {
        &self.lending_quotas
    }

    /// Sets the quotas that a checkpoint contains.
    #[must_use]
    pub(crate) fn with_lending_quotas(self, lending_quotas: LendingQuotas) -> Self {
        Self { lending_quotas, ..self }
    }

    pub(super) fn apply_quota_command(
        &mut self,
        proposed_time_ns: u64,
        body: &[u8],
    ) -> io::Result<CommandOutcome> {
        let command: QuotaCommand = serde_json::from_slice(body).map_err(invalid_entry_error)?;
        if !self.storage.book().behaviour().limits_products_across_shards() {
            return Ok(Err(ServeError::Busy));
        }
        let usage = self.storage.book().product_usage(ProductNumber(command.product));
        let (is_accepted, highest_round_number) =
            self.lending_quotas.apply(&command, usage, proposed_time_ns);
        let response = QuotaResponse {
            is_accepted,
            highest_round_number,
            usage,
            routing_slot_count: self.routing_slot_count(),
        };
        Ok(Ok(serde_json::to_vec(&response).map_err(invalid_entry_error)?.into()))
    }

    /// Returns an empty demand for each product whose quota this shard exceeds.
    pub fn exceeded_quotas(&self) -> impl Iterator<Item = QuotaDemand> {
        let (book, quotas) = (self.storage.book(), &self.lending_quotas);
        book.limited_products().filter_map(move |product| {
            let limits = book.product_limits(product);
            let is_exceeded = quotas.is_exceeded(product, limits, book.product_usage(product));
            is_exceeded.then_some(QuotaDemand { product: product.get(), limits, added_usage_max: [0; 2] })
        })
    }

    /// Returns the product and the amount of each disbursement in a command that is not a retry.
    fn new_draws(&self, number: u16, body: &[u8]) -> Vec<(ProductNumber, Amount)> {
        let book = self.storage.book();
        if number == kind::AGREEMENTS
            && book.behaviour().counts_takings_loans_in_limits()
            && let Ok(AgreementCommand::Orders(orders)) = AgreementCommand::decode(body)
        {
            let draw = |order: &AgreementOperation| {
                let MicrofinanceAction::Disburse { loan_id, product_id, terms } =
                    order.act.as_microfinance()?
                else {
                    return None;
                };
                book.borrower_of(*loan_id).is_none().then_some((*product_id, terms.amount))
            };
            return orders.iter().filter_map(draw).collect();
        }
        let draw = |order: &LoanOperation| {
            let LoanAction::Disburse(opening) = &order.act else { return None };
            let product = book.loans().product_of_draw(order.loan_id, opening);
            (!book.loans().contains_event(order.id)).then_some((product, opening.amount))
        };
        decode_loan_events(number, body).iter().filter_map(draw).collect()
    }

    /// Returns, for each product with limits, an upper bound on the usage that a command adds.
    fn quota_demands(&self, number: u16, body: &[u8]) -> Vec<QuotaDemand> {
        let book = self.storage.book();
        if !may_use_quotas(number)
            || !book.behaviour().limits_products_across_shards()
            || !book.has_product_limits()
        {
            return Vec::new();
        }
        let mut demands: BTreeMap<ProductNumber, QuotaDemand> = BTreeMap::new();
        for (product, amount) in self.new_draws(number, body) {
            let limits = book.product_limits(product);
            if limits == [None; 2] {
                continue;
            }
            let exposure =
                i128::try_from(amount.get().saturating_mul(QUOTA_DEMAND_FACTOR)).unwrap_or(i128::MAX);
            let amount = &mut demands
                .entry(product)
                .or_insert(QuotaDemand { product: product.get(), limits, added_usage_max: [0; 2] })
                .added_usage_max;
            *amount = [amount[0].saturating_add(exposure), amount[1] + 1];
        }
        demands.into_values().collect()
    }

    /// Returns, for each sandbox, an upper bound on the usage that a command adds. If its decisions state different limits,
    /// the demand has the lowest.
    fn sandbox_demands(&self, number: u16, body: &[u8]) -> Vec<QuotaDemand> {
        let book = self.storage.book();
        if number != kind::AGREEMENTS || !book.behaviour().limits_sandboxes_across_shards() {
            return Vec::new();
        }
        let to_signed = |amount: u128| i128::try_from(amount).unwrap_or(i128::MAX);
        let mut demands: BTreeMap<ProductNumber, QuotaDemand> = BTreeMap::new();
        for decision in decode_credit_decisions(body) {
            let Some(sandbox) = decision.sandbox.filter(|_| decision.is_approval()) else { continue };
            // Models and policies are never removed, so the book rejects a decision that has no capacity here.
            if book.decisions().get(decision.id).is_some() || !book.decisions().has_capacity(&decision) {
                continue;
            }
            let product = decision.sandbox_id();
            let limits = [Some(to_signed(sandbox.amount.get())), Some(i128::from(sandbox.approvals))];
            let demand = demands.entry(ProductNumber(product)).or_insert(QuotaDemand {
                product,
                limits,
                added_usage_max: [0; 2],
            });
            demand.limits = [demand.limits[0].min(limits[0]), demand.limits[1].min(limits[1])];
            let [amount, count] = demand.added_usage_max;
            demand.added_usage_max =
                [amount.saturating_add(to_signed(decision.approved_amount().get())), count + 1];
        }
        demands.into_values().collect()
    }

    /// Returns the part of each product's limits that is outside this shard's quota, for one command. If a quota
    /// may not suffice, returns the command's response instead.
    pub(super) fn enforce_quotas(
        &mut self,
        proposed_time_ns: u64,
        number: u16,
        body: &[u8],
    ) -> Result<BTreeMap<ProductNumber, ProductUsage>, Bytes> {
        let (mut demands, book) = (self.quota_demands(number, body), self.storage.book());
        demands.extend(self.sandbox_demands(number, body));
        let is_unmet = |demand: &&QuotaDemand| {
            !self.lending_quotas.covers_demand(
                demand,
                book.product_usage(ProductNumber(demand.product)),
                proposed_time_ns,
            )
        };
        let unmet: Vec<&QuotaDemand> = demands.iter().filter(is_unmet).collect();
        if !unmet.is_empty() {
            let mut response = vec![NEEDS_QUOTA_RESPONSE_TAG];
            serde_json::to_writer(&mut response, &unmet).expect("demands always serialise");
            return Err(response.into());
        }
        let products = demands.iter().map(|demand| ProductNumber(demand.product));
        Ok(products
            .map(|product| (product, self.lending_quotas.begin_command_under_quota(product)))
            .collect())
    }
}
