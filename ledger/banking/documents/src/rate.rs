//! Rate change notices for loans and interest-bearing accounts.

use crate::error::DocumentError;
use crate::loan::build_instalment_table;
use crate::model::CustomerDocument;
use crate::source::{DocumentSource, format_account_number};
use fen_book::{AccountId, BusinessDate};
use fen_deposits::{AnnualRate, Deposit, DepositTerms, RateChange, Tier, TierRule};
use fen_json::deposit_terms::parse_terms;
use fen_messages::fill;
use fen_messages::labels::DocumentLabels;
use fen_messages::message;
use fen_terms::{Currency, Day, Money};
use fen_workflows::agreement;
use fen_workflows::formatting::format_money;
use fen_workflows::language::format_day;
use fen_workflows::loan::LoanResponse;

impl DocumentSource<'_> {
    /// Builds the notice of a loan's rate from a given date (today by default), with the resulting
    /// instalments.
    ///
    /// # Errors
    /// Returns an error if the loan does not exist, had another rate on that date, is still to be repriced by that
    /// date, or a ledger query fails.
    pub fn build_loan_rate_notice(
        &self,
        number: u128,
        from: Option<Day>,
    ) -> Result<CustomerDocument, DocumentError> {
        let texts = DocumentLabels::of(self.language);
        let entry = self.fetch_loan_unless_written_off(number)?;
        let rate = self.format_rate(&entry.loan);
        let rate = rate.ok_or_else(|| {
            DocumentError::NothingToReport(message!("error-loan-has-no-stated-rate", loan = entry.display_id))
        })?;
        let from = from.or_else(|| Day::parse(&entry.loan.as_of)).unwrap_or(Day::MIN);
        if let Some(date) =
            entry.loan.rate_since.as_deref().and_then(Day::parse).filter(|since| from < *since)
        {
            let message = message!("error-loan-rate-applies-from", loan = entry.display_id, date);
            return Err(DocumentError::NothingToReport(message));
        }
        if let Some(on) = self.pending_repricing_date(&entry.loan)?.filter(|on| *on <= from) {
            let message = message!("cli-loan-repriced", product = entry.loan.product_id, from = on);
            return Err(DocumentError::NothingToReport(message));
        }
        let mut document = self.new_addressed_document(entry.account, texts.new_rate);
        document.file_name = format!("rate-{}-{from}", entry.display_id);
        let (day, name) =
            (format_day(self.language, from), document.recipient_lines.first().cloned().unwrap_or_default());
        document.add_summary_field(texts.loan, entry.display_id.clone());
        document.add_summary_field(texts.rate, rate.clone());
        let placeholders =
            [("name", name.as_str()), ("day", &day), ("loan", &entry.display_id), ("rate", &rate)];
        if let Some(custom) = self.settings.custom_text("rate", self.language, &placeholders) {
            document.opening_paragraphs.push(custom);
        } else {
            document.opening_paragraphs.push(self.format_greeting(&name));
            document.opening_paragraphs.push(fill!(
                texts.rate_text,
                date = day,
                loan = entry.display_id,
                rate
            ));
        }
        let first = from.to_string();
        let upcoming = entry.loan.instalments.iter().filter(|row| row.due_on >= first);
        document.table = Some(build_instalment_table(texts, &entry, upcoming));
        Ok(document)
    }

    /// Returns the date of the product's latest repricing, if it is today or later and may change the loan's rate.
    /// The loan shows the new rate and instalments only after the day-end of that date.
    fn pending_repricing_date(&self, loan: &LoanResponse) -> Result<Option<Day>, DocumentError> {
        if loan.state != "active" {
            return Ok(None);
        }
        let Some(product) = self.current_product(loan)? else { return Ok(None) };
        let terms = &product.version_and_terms_json;
        let change = if loan.reference_rate.is_some() {
            terms.get("floating")
        } else {
            terms.get("repricing").filter(|_| terms["product_version"] != loan.product_version)
        };
        let from = change.and_then(|change| Day::parse(change["from"].as_str()?));
        // A rate that staff set on that date prevails.
        let rate_since = loan.rate_since.as_deref().and_then(Day::parse);
        Ok(from.filter(|from| Day::parse(&loan.as_of) <= Some(*from) && rate_since < Some(*from)))
    }

    /// Builds the notice of an account's interest rates from a given date, followed by the changes that are
    /// already agreed.
    ///
    /// # Errors
    /// Returns an error if the account earns no interest or a ledger query fails.
    pub fn build_deposit_rate_notice(
        &self,
        account: AccountId,
        from: Option<Day>,
    ) -> Result<CustomerDocument, DocumentError> {
        let texts = DocumentLabels::of(self.language);
        let name = format_account_number(account);
        let no_rate =
            || DocumentError::NothingToReport(message!("error-account-has-no-interest-rate", account = name));
        let deposit = agreement::latest_deposit(self.connection, account)?.ok_or_else(no_rate)?;
        let ledger = self.connection.account(account)?.map_or(0, |account| account.ledger.get());
        let today = self.connection.day_end_status()?.business_date.and_then(BusinessDate::day);
        let opened_on = Day::parse(&deposit.opened_on).ok_or_else(no_rate)?;
        let from = from.or(today).unwrap_or(opened_on).max(opened_on);
        let closed_on = deposit.closed_on.as_deref().and_then(Day::parse);
        if closed_on.is_some_and(|closed_on| closed_on <= from) {
            return Err(no_rate());
        }
        let currency = Currency::from_number(ledger).ok_or_else(no_rate)?;
        let terms =
            parse_terms(&deposit.terms, currency).map_err(|error| DocumentError::Render(error.reason))?;
        let periods = rate_periods(&terms, opened_on, from);
        let describe = |period: &RateChange| describe_tiers(texts, ledger, terms.tier_rule, &period.tiers);
        let (current, later) = periods.split_first().ok_or_else(no_rate)?;
        let rate = describe(current);
        let mut document = self.new_addressed_document(account, texts.new_rate);
        document.file_name = format!("rate-{}-{from}", name.replace('/', "-"));
        let (day, holder) =
            (format_day(self.language, from), document.recipient_lines.first().cloned().unwrap_or_default());
        document.add_summary_field(texts.account, name.clone());
        document.add_summary_field(texts.rate, rate.clone());
        if let Some(minimum) = terms.minimum {
            document.add_summary_field(texts.minimum_balance, format_money(ledger, minimum.amount.get()));
        }
        for period in later {
            let date = format_day(self.language, period.on);
            document.closing_paragraphs.push(fill!(
                texts.deposit_rate_text,
                date,
                account = name,
                rate = describe(period)
            ));
        }
        let placeholders = [("name", holder.as_str()), ("day", &day), ("account", &name), ("rate", &rate)];
        if let Some(custom) = self.settings.custom_text("deposit_rate", self.language, &placeholders) {
            document.opening_paragraphs.push(custom);
        } else {
            document.opening_paragraphs.push(self.format_greeting(&holder));
            document.opening_paragraphs.push(fill!(
                texts.deposit_rate_text,
                date = day,
                account = name,
                rate
            ));
        }
        Ok(document)
    }
}

/// Returns the rates in force on `from`, followed by each later change: the end of introductory rates, dated
/// changes and maturity.
fn rate_periods(terms: &DepositTerms, opened_on: Day, from: Day) -> Vec<RateChange> {
    let terms = terms.with_dated_introductory_rates(opened_on).into_owned();
    let mut periods = vec![RateChange { on: opened_on, tiers: terms.tiers.clone() }];
    periods.extend(terms.changes.iter().cloned());
    let annual_rate = terms.after_maturity.map_or(AnnualRate::ZERO, |after| after.annual_rate);
    let deposit = Deposit { opened_on, through: from, closed_on: None, movements: Vec::new(), terms };
    if let Some(on) = deposit.matures_on() {
        periods.retain(|period| period.on < on);
        periods.push(RateChange { on, tiers: vec![Tier { above: Money::ZERO, annual_rate }] });
    }
    let current = periods.iter().rposition(|period| period.on <= from).unwrap_or(0);
    periods.split_off(current)
}

/// Formats each tier's rate with the balance that it applies to.
fn describe_tiers(texts: &DocumentLabels, ledger: u32, rule: TierRule, tiers: &[Tier]) -> String {
    let describe = |tier: &Tier| {
        let rate = fill!(texts.rate_a_year, rate = tier.annual_rate.to_string());
        let balance = format_money(ledger, tier.above.get());
        match rule {
            TierRule::ByParts | TierRule::WholeBalance if tier.above.is_zero() => rate,
            TierRule::ByParts => fill!(texts.tier_part, rate, balance),
            TierRule::WholeBalance => fill!(texts.tier_whole, rate, balance),
        }
    };
    tiers.iter().map(describe).collect::<Vec<_>>().join("; ")
}
