//! Reasons for rejecting a product, in validation order. The status numbers never change.

use crate::contract::InterestOn;
use crate::holidays::{HOLIDAYS_MAX, WEEKDAYS};
use crate::money::Money;
use crate::product::{FUNDERS_MAX, Product, REGIONS_MAX, percent_exceeds};
use fen_primitives::behaviour::Behaviour;
use fen_terms::{DayCount, Grace, PERIODS_MAX, Percent, Rate, RateBasis, named};

named! {
    /// The result of `put_product`: the first status in this order that applies. Statuses that are not errors
    /// have no help text.
    #[allow(missing_docs, reason = "each name describes its rule, and `help` gives the remedy")]
    ProductStatus: u16, help {
        IdMustNotBeZero = 10, "id_must_not_be_zero", "give the product an id";
        IdMustNotBeIntMax = 20, "id_must_not_be_int_max", "use a smaller id: the largest value is reserved";
        LedgerMustNotBeZero = 30, "ledger_must_not_be_zero", "specify the currency by its ISO 4217 number";
        LedgerMustNotChange = 40, "ledger_must_not_change", "a product's currency cannot change: use a different id for another currency";
        PeriodsAndDueDatesAreExclusive = 50, "periods_and_due_dates_are_exclusive", "specify only one of the two";
        PeriodsOutOfRange = 52, "periods_out_of_range", "specify 1 to 1200 instalments";
        PeriodMustNotBeZero = 54, "period_must_not_be_zero", "make each period at least one unit long";
        DueDatesMustRise = 56, "due_dates_must_rise", "list each date once, in ascending order";
        AmountOutOfRange = 58, "amount_out_of_range", "specify amounts from 0 to 10^18 minor units";
        AmountBandIsEmpty = 60, "amount_band_is_empty", "amount_min must not exceed amount_max";
        PeriodsBandIsEmpty = 70, "periods_band_is_empty", "periods_min must not exceed periods_max";
        RateBandIsEmpty = 80, "rate_band_is_empty", "rate_min must not exceed rate_max";
        RateTooLarge = 85, "rate_too_large", "specify at most 100 percent per day";
        RateOutsideBand = 90, "rate_outside_band", "specify a rate between rate_min and rate_max, or omit it";
        PeriodsOutsideBand = 100, "periods_outside_band", "specify periods between periods_min and periods_max, or omit it";
        RoundingUnitMustNotBeZero = 102, "rounding_unit_must_not_be_zero", "round to at least one minor unit";
        GraceTooLong = 104, "grace_too_long", "end the grace period before the last instalment";
        DownPaymentMustBeBelowHundred = 110, "down_payment_must_be_below_hundred", "specify a down payment below 100 percent";
        PenaltyMultipleTooLarge = 115, "penalty_multiple_too_large", "specify at most 100 times the rate";
        ClassThresholdsMustRise = 120, "class_thresholds_must_rise", "each class must start after the previous one";
        StageThresholdsMustRise = 130, "stage_thresholds_must_rise", "stage 3 must start after stage 2";
        WriteOffBeforeLoss = 135, "write_off_before_loss", "write a loan off no earlier than it is classified as loss";
        ProvisionRateAboveHundred = 140, "provision_rate_above_hundred", "specify provision rates of at most 100 percent";
        FunderSharesMustStayBelowHundred = 150, "funder_shares_must_stay_below_hundred", "the bank must retain a share";
        FunderShareMustNotBeZero = 155, "funder_share_must_not_be_zero", "remove funders with a zero share";
        TooManyFunders = 160, "too_many_funders", "list at most 8 funders";
        FundersMustDiffer = 170, "funders_must_differ", "list each funder once";
        TooManyRegions = 180, "too_many_regions", "list at most 1024 regions";
        LimitsContradict = 181, "limits_contradict",
            "amount_min must not exceed the exposure limit per borrower, which must not exceed the \
             total exposure limit";
        FeeShareAboveHundred = 182, "fee_share_above_hundred", "charge at most 100 percent";
        LateFeeMustFollowDueDay = 183, "late_fee_must_follow_due_day", "charge it at least one day after the due date";
        TooManyHolidays = 184, "too_many_holidays", "list at most 4096 days";
        HolidaysMustRise = 185, "holidays_must_rise", "list each date once, in ascending order";
        WeekHasNoBusinessDay = 186, "week_has_no_business_day", "leave at least one business day in the week";
        SubsidyShareAboveHundred = 187, "subsidy_share_above_hundred", "subsidise at most 100 percent of the interest";
        SubsidyNeedsPlannedInterest = 188, "subsidy_needs_planned_interest", "a subsidy requires interest_on to be schedule";
        CompensationShareAboveHundred = 189, "compensation_share_above_hundred", "compensate at most 100 percent of the loss";
        IdCollides = 190, "id_collides", "choose another id: its control account numbers belong to another product";
        TooManyProducts = 191, "too_many_products", "at most 65536 products are supported";
        ControlAccountExists = 192, "control_account_exists",
            "choose another id: an account already exists with the id of one of the product's \
             control accounts";
        FundersMustKeepTheirPlace = 195, "funders_must_keep_their_place",
            "a funder's account is determined by its position: list new funders after those of \
             earlier versions";
        Exists = 200, "exists", "";
        Created = 0, "created", "";
    }
}

impl Product {
    /// Returns the first validation error of the product on its own, if any.
    pub fn first_validation_error(&self) -> Option<ProductStatus> {
        let rules = self.identity_and_timing_rules().into_iter();
        let rules = rules
            .chain(self.band_and_term_rules())
            .chain(self.classification_checks())
            .chain(self.funder_checks());
        let mut rules = rules.chain(self.limit_and_fee_rules());
        rules.find(|(is_violated, _)| *is_violated).map(|(_, status)| status)
    }

    fn identity_and_timing_rules(&self) -> [(bool, ProductStatus); 7] {
        use ProductStatus as Status;
        let due_dates = self.terms.due_dates.as_deref().unwrap_or_default();
        let counts = [self.terms.periods, self.periods.min, self.periods.max].into_iter().flatten();
        let is_count_invalid = counts.clone().any(|count| count == 0 || count > PERIODS_MAX)
            || due_dates.len() > usize::from(PERIODS_MAX)
            || self.terms.due_dates.as_ref().is_some_and(Vec::is_empty);
        [
            (self.id == 0, Status::IdMustNotBeZero),
            (self.id == u128::MAX, Status::IdMustNotBeIntMax),
            (self.ledger.is_zero(), Status::LedgerMustNotBeZero),
            (
                self.terms.periods.is_some() && self.terms.due_dates.is_some(),
                Status::PeriodsAndDueDatesAreExclusive,
            ),
            (is_count_invalid, Status::PeriodsOutOfRange),
            (self.terms.period.is_some_and(|period| period.every == 0), Status::PeriodMustNotBeZero),
            (due_dates.windows(2).any(|pair| pair[0] >= pair[1]), Status::DueDatesMustRise),
        ]
    }

    fn band_and_term_rules(&self) -> [(bool, ProductStatus); 10] {
        use ProductStatus as Status;
        let terms = &self.terms;
        let is_daily_above_hundred =
            |rate: Rate| rate.basis == RateBasis::Daily && rate.percent.exceeds_hundred();
        let day_count = terms.day_count.unwrap_or(DayCount::Actual365);
        let is_unit_zero = terms.rounding.is_some_and(|rounding| {
            rounding.to.is_zero() || rounding.instalment_to.is_some_and(fen_terms::Money::is_zero)
        });
        let Grace { principal, interest, interest_free } = terms.grace.unwrap_or_default();
        let is_grace_too_long = terms
            .periods
            .is_some_and(|periods| principal.max(interest) >= periods || interest_free > periods);
        [
            (self.specified_amounts().any(|amount| !amount.is_within_range()), Status::AmountOutOfRange),
            (self.amount.is_empty(), Status::AmountBandIsEmpty),
            (self.periods.is_empty(), Status::PeriodsBandIsEmpty),
            (
                matches!((self.rate.min, self.rate.max), (Some(min), Some(max)) if percent_exceeds(min, max)),
                Status::RateBandIsEmpty,
            ),
            (terms.rate.is_some_and(is_daily_above_hundred), Status::RateTooLarge),
            (
                terms.rate.is_some_and(|rate| self.is_rate_outside_band(rate, day_count, Behaviour::NEWEST)),
                Status::RateOutsideBand,
            ),
            (
                terms.periods.is_some_and(|count| self.is_period_count_outside_band(count)),
                Status::PeriodsOutsideBand,
            ),
            (is_unit_zero, Status::RoundingUnitMustNotBeZero),
            (is_grace_too_long, Status::GraceTooLong),
            (
                terms.down_payment.is_some_and(|share| share.is_hundred() || share.exceeds_hundred()),
                Status::DownPaymentMustBeBelowHundred,
            ),
        ]
    }

    /// Returns every amount that the product specifies.
    fn specified_amounts(&self) -> impl Iterator<Item = Money> {
        let limits = &self.limits;
        let specified = [
            self.amount.min,
            self.amount.max,
            limits.exposure,
            limits.exposure_per_borrower,
            self.subsidy.and_then(|subsidy| subsidy.borrower_max),
            self.compensation.and_then(|compensation| compensation.loan_max),
        ];
        specified.into_iter().flatten().chain(self.fees.rules().map(|rule| rule.amount))
    }

    fn classification_checks(&self) -> [(bool, ProductStatus); 5] {
        use ProductStatus as Status;
        let loss_after = self.classes.more_days_than[3];
        let provision = &self.classes.provision;
        [
            (self.penalty_multiple.is_some_and(Percent::exceeds_hundred), Status::PenaltyMultipleTooLarge),
            (!self.classes.has_increasing_thresholds(), Status::ClassThresholdsMustRise),
            (!self.classes.has_increasing_stages(), Status::StageThresholdsMustRise),
            (self.write_off_days.is_some_and(|days| days <= loss_after), Status::WriteOffBeforeLoss),
            (provision.iter().any(|rate| rate.exceeds_hundred()), Status::ProvisionRateAboveHundred),
        ]
    }

    fn funder_checks(&self) -> [(bool, ProductStatus); 4] {
        use ProductStatus as Status;
        [
            (!self.bank_retains_a_share(), Status::FunderSharesMustStayBelowHundred),
            (self.funders.iter().any(|funder| funder.share.is_zero()), Status::FunderShareMustNotBeZero),
            (self.funders.len() > FUNDERS_MAX, Status::TooManyFunders),
            (self.has_duplicate_funder(), Status::FundersMustDiffer),
        ]
    }

    fn limit_and_fee_rules(&self) -> [(bool, ProductStatus); 10] {
        use ProductStatus as Status;
        let limits = &self.limits;
        let ascending_limits = [self.amount.min, limits.exposure_per_borrower, limits.exposure];
        let specified_limits: Vec<_> = ascending_limits.into_iter().flatten().collect();
        let holidays = self.holidays.as_deref();
        let is_share_invalid = |share: Option<Percent>| share.is_some_and(Percent::exceeds_hundred);
        [
            (limits.regions.len() > REGIONS_MAX, Status::TooManyRegions),
            (specified_limits.windows(2).any(|pair| pair[0] > pair[1]), Status::LimitsContradict),
            (self.fees.rules().any(|rule| rule.percent.exceeds_hundred()), Status::FeeShareAboveHundred),
            (self.fees.late.is_some_and(|late| late.after_days == 0), Status::LateFeeMustFollowDueDay),
            (
                holidays
                    .is_some_and(|table| table.days_off.len().max(table.working_days.len()) > HOLIDAYS_MAX),
                Status::TooManyHolidays,
            ),
            (holidays.is_some_and(|table| !table.is_sorted()), Status::HolidaysMustRise),
            (
                holidays.is_some_and(|table| WEEKDAYS.iter().all(|(day, _)| table.weekend.contains(day))),
                Status::WeekHasNoBusinessDay,
            ),
            (
                is_share_invalid(self.subsidy.map(|subsidy| subsidy.share_max)),
                Status::SubsidyShareAboveHundred,
            ),
            (
                self.subsidy.is_some() && self.interest_on != InterestOn::Schedule,
                Status::SubsidyNeedsPlannedInterest,
            ),
            (
                is_share_invalid(self.compensation.map(|compensation| compensation.share)),
                Status::CompensationShareAboveHundred,
            ),
        ]
    }
}
