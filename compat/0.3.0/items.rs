// Every public item of a release, by `cargo xtask keep`. What does not compile here is gone for programs, too.

// fen_terms
item! { fen_terms::cost::AnnualCost: members(hundredths, new, of) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::currency::Currency: members(LISTED_ON, code, decimals, from_code, from_number, number, replaced_by) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::day::Day: members(MAX, MIN, days_until, first_of_year, from_number, from_ymd, is_month_end, number, parse, plus_days, plus_months, plus_periods, weekday, ymd) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::day::DueDays: members(after) traits(Clone, Debug) }
item! { fen_terms::day::Period: fields(every, unit) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::day::PeriodUnit: variants(Day, Month, Week) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::day::Weekday: variants(Friday, Monday, Saturday, Sunday, Thursday, Tuesday, Wednesday) traits(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::day_count::DayCount: variants(Actual360, Actual364, Actual365, ActualActual, BondBasis, EurobondBasis, Thirty360, Thirty365) members(ALL, counts_months, from_common_name, from_name, from_number, name, number, year_days, year_fraction) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::day_count::Share: fields(denominator, numerator) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::factor::Accruing: fields(accrual, day_count, rate) members(factor, tick_rate) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::factor::Factor: members(ZERO, denominator, new, numerator, to_rational) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::money::Money: members(PRINCIPAL_MAX, ZERO, checked_add, checked_sub, display, get, is_zero, new, parse, saturating_sub) traits(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::money::MoneyDisplay: traits(Clone, Copy, Debug, Display) }
item! { fen_terms::periods::Span: fields(charged, due, from, thirty_days) members(days) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::plain::Plain: members(due_on, is_sure, of, row_count, rows, running, walk) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_terms::plain::Walk<'static>: members(step) traits(Clone, Debug) }
item! { fen_terms::rate::Percent: members(DENOMINATOR_MAX, WHOLE_MAX, ZERO, denominator, exceeds_hundred, is_hundred, is_zero, new, numerator, parse) traits(Clone, Copy, Debug, Display, Eq, Hash, PartialEq) }
item! { fen_terms::rate::Rate: fields(basis, percent) members(annual, daily) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::rate::RateBasis: variants(Annual, Daily) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::rounding::Rounding: fields(instalment_to, mode, to) members(BANKERS, instalment_unit) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::rounding::RoundingMode: variants(Down, HalfDown, HalfEven, HalfUp, Up) members(ALL, divide, divide_any, from_name, from_number, name, number, round) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::schedule::Instalment: fields(due, fees, from, interest, kind, n, outstanding, principal, total) members(EMPTY) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::schedule::RowKind: variants(DownPayment, Fees, Instalment) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::schedule::Schedule: fields(instalments, total, total_interest) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::terms::Accrual: variants(Daily, PerPeriod) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::terms::Amortisation: variants(Bullet, EqualInstalment, EqualPrincipal, InterestOnly) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::terms::Draw: fields(amount, on) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::terms::Fee: fields(amount, on) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::terms::FlatBase: variants(Drawn, Financed) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::terms::Grace: fields(interest, interest_free, principal) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_terms::terms::InterestMethod: variants(Declining, Flat) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::terms::LaterDraws: variants(RemainingTerm, WholeTerm) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::terms::Terms: fields(accrual, amortisation, day_count, disbursed_on, disbursements, down_payment, fees, flat_base, grace, interest, later_draws, principal, rate, rounding, timing) members(accruing, check, down_payment_of, draws) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::terms::TermsStatus: variants(AmountTooLarge, DownPaymentTooLarge, DrawMustNotBeZero, DrawMustNotPrecedeDisbursement, DrawMustPrecedeLastDue, DrawsMustAddUp, DueDateOutOfRange, DueDatesMustRise, FeeMustNotPrecedeDisbursement, FeesTooLarge, FirstDueMustFollowDisbursement, GraceTooLong, InstalmentUnitMustNotBeZero, InstalmentUnitTooLarge, PeriodMustNotBeZero, PeriodsOutOfRange, PrincipalMustNotBeZero, PrincipalTooLarge, RateTooLarge, RoundingUnitMustNotBeZero, RoundingUnitTooLarge, TooManyDraws, TooManyFees) members(ALL, field, from_name, from_number, help, name, number) traits(Clone, Copy, Debug, Display, Eq, Error, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::terms::Timing: variants(Dates, Regular) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_terms::ticks::Clock: variants(Days, DaysOfYears) members(ALL, at, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_terms::ticks::TickRate: fields(clock, denominator, numerator) members(of_days) traits(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd) }
use fen_terms::Accrual as _;
use fen_terms::Accruing as _;
use fen_terms::Amortisation as _;
use fen_terms::AnnualCost as _;
use fen_terms::Clock as _;
use fen_terms::Currency as _;
use fen_terms::DRAWS_MAX as _;
use fen_terms::Day as _;
use fen_terms::DayCount as _;
use fen_terms::Draw as _;
use fen_terms::DueDays as _;
use fen_terms::FEES_MAX as _;
use fen_terms::Factor as _;
use fen_terms::Fee as _;
use fen_terms::FlatBase as _;
use fen_terms::Grace as _;
use fen_terms::Instalment as _;
use fen_terms::InterestMethod as _;
use fen_terms::LaterDraws as _;
use fen_terms::Money as _;
use fen_terms::PERIODS_MAX as _;
use fen_terms::Percent as _;
use fen_terms::Period as _;
use fen_terms::PeriodUnit as _;
use fen_terms::Plain as _;
use fen_terms::Rate as _;
use fen_terms::RateBasis as _;
use fen_terms::Rounding as _;
use fen_terms::RoundingMode as _;
use fen_terms::RowKind as _;
use fen_terms::Schedule as _;
use fen_terms::Share as _;
use fen_terms::Span as _;
use fen_terms::Terms as _;
use fen_terms::TermsStatus as _;
use fen_terms::TickRate as _;
use fen_terms::Timing as _;
use fen_terms::Weekday as _;
use fen_terms::cost as _;
use fen_terms::cost::AnnualCost as _;
use fen_terms::currency as _;
use fen_terms::currency::Currency as _;
use fen_terms::day as _;
use fen_terms::day::Day as _;
use fen_terms::day::DueDays as _;
use fen_terms::day::Period as _;
use fen_terms::day::PeriodUnit as _;
use fen_terms::day::Weekday as _;
use fen_terms::day::days_in_month as _;
use fen_terms::day::is_leap_year as _;
use fen_terms::day_count as _;
use fen_terms::day_count::DayCount as _;
use fen_terms::day_count::Share as _;
use fen_terms::day_count::whole_months as _;
use fen_terms::exact_schedule as _;
use fen_terms::factor as _;
use fen_terms::factor::Accruing as _;
use fen_terms::factor::Factor as _;
use fen_terms::factor::interest as _;
use fen_terms::interest as _;
use fen_terms::level as _;
use fen_terms::money as _;
use fen_terms::money::DECIMALS_MAX as _;
use fen_terms::money::Money as _;
use fen_terms::money::MoneyDisplay as _;
use fen_terms::periods as _;
use fen_terms::periods::Span as _;
use fen_terms::periods::spans as _;
use fen_terms::plain as _;
use fen_terms::plain::Plain as _;
use fen_terms::plain::Walk as _;
use fen_terms::rate as _;
use fen_terms::rate::Percent as _;
use fen_terms::rate::Rate as _;
use fen_terms::rate::RateBasis as _;
use fen_terms::rounding as _;
use fen_terms::rounding::Rounding as _;
use fen_terms::rounding::RoundingMode as _;
use fen_terms::schedule as _;
use fen_terms::schedule::Instalment as _;
use fen_terms::schedule::RowKind as _;
use fen_terms::schedule::Schedule as _;
use fen_terms::schedule::exact_schedule as _;
use fen_terms::schedule::schedule as _;
use fen_terms::shown as _;
use fen_terms::shown::count as _;
use fen_terms::shown::currency as _;
use fen_terms::shown::decimal as _;
use fen_terms::shown::money as _;
use fen_terms::shown::plural as _;
use fen_terms::shown::unsigned_money as _;
use fen_terms::spans as _;
use fen_terms::terms as _;
use fen_terms::terms::Accrual as _;
use fen_terms::terms::Amortisation as _;
use fen_terms::terms::DRAWS_MAX as _;
use fen_terms::terms::Draw as _;
use fen_terms::terms::FEES_MAX as _;
use fen_terms::terms::Fee as _;
use fen_terms::terms::FlatBase as _;
use fen_terms::terms::Grace as _;
use fen_terms::terms::InterestMethod as _;
use fen_terms::terms::LaterDraws as _;
use fen_terms::terms::PERIODS_MAX as _;
use fen_terms::terms::Terms as _;
use fen_terms::terms::TermsStatus as _;
use fen_terms::terms::Timing as _;
use fen_terms::ticks as _;
use fen_terms::ticks::Clock as _;
use fen_terms::ticks::TickRate as _;

// fen_deposits
item! { fen_deposits::Accrued: members(add) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_deposits::Accruing<'static>: fields(terms) members(earned, earned_by, goes_on_as, goes_on_from, has_same_tiers, in_minor_units, shares) traits(Debug) }
item! { fen_deposits::AfterMaturity: fields(annual_rate, on) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::AnnualRate: members(ZERO, cut, from_parts, new, parse, parts) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::AnnualYield: members(hundredths) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::Backdated: variants(CorrectNow, Rebook) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::BalanceRule: variants(Average, EndOfDay, HalfMonths, LowestFrom10th) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::Booked: variants(LastDay, NextDay) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::ChangeRule: variants(ByDays, RateOfPostingDay) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::ChargedOverdraft: variants(AllBeyondFree, BeyondFree) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::Compounding: variants(Daily, HalfYearly, Monthly, None, Quarterly, WhenPosted, Yearly) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::Counting: variants(Days, Months) members(from_name, name) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::Deposit: fields(closed_on, movements, opened_on, terms, through) members(ends_on, matures_on) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::DepositStatus: variants(AmountTooLarge, ChangesMustRise, ClosedOutOfRange, CompoundedTooOften, EarlyRateMissing, HeldRatesMustRise, IntroductoryMustNotBeZero, LastDayOutOfRange, MovementOutOfRange, MovementTooLarge, PartTooLarge, PeriodMustEndWithMonth, TermMissing, TermMustNotBeZero, ThroughMustFollowOpening, TiersMustRise, TooManyCorrections, TooManyMovements, TooManyTiers, WholeUnitMustNotBeZero, WithholdingTooLarge, YearEndOutOfRange) members(ALL, field, from_name, from_number, help, name, number) traits(Clone, Copy, Debug, Display, Eq, Error, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::DepositTerms: fields(after_maturity, backdated, balance, change_rule, changes, charged_overdraft, compounding, day_count, early, further_taxes, held_rates, introductory, minimum, overdraft, posting, rounding, term, tier_rule, tiers, whole_units, withholding, year_ends_in) members(check, check_end, has_first_rates, has_later_fields, simple, since_opening) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::Early: fields(annual_rate, days, less, part, way) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::EarlyWay: variants(LostDays, OtherRate, RateCut, RateOfTimeHeld) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::EarnedInPeriod: fields(on_credit, on_overdraft, tax) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_deposits::HeldRate: fields(annual_rate, months) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::Interest: fields(annual_yield, balance, postings, total_interest) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::InterestPosting: fields(amount, on, what) members(signed) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::InterestRounding: fields(each, mode, to) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::IntroductoryRates: fields(months, tiers) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::MaturedOn: variants(Deposit, DepositAndInterest) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::Minimum: fields(amount, by) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::MinimumBy: variants(Average, Day) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::Movement: fields(amount, booked_on, on) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::Overdraft: fields(annual_rate, free) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::PeriodEnd: fields(booked_on, compounds, to) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_deposits::PeriodInterest: fields(interest, tax) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_deposits::Posting: fields(booked, every, last_day) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::PostingEvery: variants(Day, End, HalfYear, Month, Quarter, Week, Year) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::RateChange: fields(on, tiers) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::ReckonedLine: fields(amount, annual_rate, days, from, interest, to) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::Reckoning: fields(from, interest, lines, on, tax, to) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::RoundedEach: variants(Day, Posting, Tier) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::RoundingUnit: members(MINOR, fraction, from_fraction, parse) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::RunningDeposit<'static>: fields(has_lowest_half_months, opened_on, terms) members(earned, earned_apart, end_after, first_day) traits(Clone, Copy, Debug) }
item! { fen_deposits::Shares: members(add, is_nothing) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_deposits::TakenBack: fields(amount, back_on, paid_on) members(moved, since) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::Term: variants(MaturesOn, Months) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::Tier: fields(above, annual_rate) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_deposits::TierRule: variants(ByParts, WholeBalance) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::What: variants(Interest, Penalty, TakenBack, Tax) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_deposits::Withholding: fields(mode, percent, to) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
use fen_deposits::Accrued as _;
use fen_deposits::Accruing as _;
use fen_deposits::AfterMaturity as _;
use fen_deposits::AnnualRate as _;
use fen_deposits::AnnualYield as _;
use fen_deposits::Backdated as _;
use fen_deposits::BalanceRule as _;
use fen_deposits::Booked as _;
use fen_deposits::CHANGES_MAX as _;
use fen_deposits::COMPOUNDINGS_MAX as _;
use fen_deposits::CORRECTIONS_MAX as _;
use fen_deposits::ChangeRule as _;
use fen_deposits::ChargedOverdraft as _;
use fen_deposits::Compounding as _;
use fen_deposits::Counting as _;
use fen_deposits::Deposit as _;
use fen_deposits::DepositStatus as _;
use fen_deposits::DepositTerms as _;
use fen_deposits::Early as _;
use fen_deposits::EarlyWay as _;
use fen_deposits::EarnedInPeriod as _;
use fen_deposits::HeldRate as _;
use fen_deposits::Interest as _;
use fen_deposits::InterestPosting as _;
use fen_deposits::InterestRounding as _;
use fen_deposits::IntroductoryRates as _;
use fen_deposits::MILLION as _;
use fen_deposits::MOVEMENTS_MAX as _;
use fen_deposits::MaturedOn as _;
use fen_deposits::Minimum as _;
use fen_deposits::MinimumBy as _;
use fen_deposits::Movement as _;
use fen_deposits::Overdraft as _;
use fen_deposits::PeriodEnd as _;
use fen_deposits::PeriodInterest as _;
use fen_deposits::Posting as _;
use fen_deposits::PostingEvery as _;
use fen_deposits::RateChange as _;
use fen_deposits::ReckonedLine as _;
use fen_deposits::Reckoning as _;
use fen_deposits::RoundedEach as _;
use fen_deposits::RoundingUnit as _;
use fen_deposits::RunningDeposit as _;
use fen_deposits::Shares as _;
use fen_deposits::TakenBack as _;
use fen_deposits::Term as _;
use fen_deposits::Tier as _;
use fen_deposits::TierRule as _;
use fen_deposits::What as _;
use fen_deposits::Withholding as _;
use fen_deposits::interest as _;
use fen_deposits::interest_on_balance as _;
use fen_deposits::interest_on_principal as _;
use fen_deposits::interest_on_principal_before_fifth as _;
use fen_deposits::interest_with_taken_back as _;
use fen_deposits::reckoning as _;
use fen_deposits::reckoning_with_taken_back as _;

// fen_book
item! { fen_book::DayEndItem: variants(Deposit, Loan, Receivable, Rule) members(from_parts, parts) traits(Clone, Copy, Debug, Display, Eq, Ord, PartialEq, PartialOrd) }
item! { fen_book::account::Account: fields(code, credits_pending, credits_posted, debits_pending, debits_posted, flags, id, ledger, reserved, timestamp, user_data_128, user_data_32, user_data_64) members(balances) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::account::AccountFlags: members(AGREED, CLOSED, CREDITS_MUST_NOT_EXCEED_DEBITS, DEBITS_MUST_NOT_EXCEED_CREDITS, EARNS, HAS_LIMIT, HISTORY, IMPORTED, KNOWN, LINKED, NAMES, NONE, bits, contains, from_bits, has_unknown, intersects, only, with, without) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::account::Balances: fields(credits_pending, credits_posted, debits_pending, debits_posted) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::accounts::Accounts: members(any_slot_of, get, has_stamp, is_empty, last_stamp, len, limit, serves, slot_at_stamp, slot_of) }
item! { fen_book::accounts::LimitRecord: fields(limit, reserved, slot) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::agreement::command::AgreementAct: variants(CloseDeposit, ClosePeriod, Decide, EndRule, EndSweep, Hold, OpenDeposit, Reactivate, Receivable, Release, ReopenPeriod, SetCustomer, SetRule, SetSweep, ValueTransfer, WithdrawConsent) members(is_the_banks) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::agreement::command::AgreementCommand: variants(Lend, Orders, PutProduct) members(decode, encode, is_one, order_id, refusal) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::agreement::command::AgreementOrder: fields(account_id, act, effective_on) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::agreement::command::Correction: fields(interest, tax) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::agreement::lending::DecidedLoan: fields(decision, order) members(account_id, recorded) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::agreement::status::AgreementStatus: variants(AccountAlreadyClosed, AccountIsADeposit, AccountMustHaveTheProductsLedger, AccountNotFound, ApprovalExceedsItsLimit, ConsentWithdrawn, ControlAccountExists, Created, CustomerHasABalance, CustomerHasADeposit, CustomerHasALoan, CustomerHasAReceivable, CustomerHasAReservation, CustomerSharesNoFacts, DateOutOfRange, DepositIsDormant, DepositNotFound, EffectiveOnMustBeTheBusinessDate, ExceedsHold, ExceedsSandbox, Exists, ExistsWithDifferentAmount, ExistsWithDifferentDecision, ExistsWithDifferentParties, HoldNotFound, IdMustNotBeIntMax, IdMustNotBeZero, InterestIsPosted, InterestRefused, LedgerMustNotBeZero, LedgerMustNotChange, Loan, LoanIsNotAsDecided, NotForThisPartyToRelease, Payment, PeriodIsClosed, PeriodIsNotClosed, PeriodIsNotOver, ProductNotFound, Receivable, ReleaseNeedsAName, RestAccountNotFound, RuleContradictsItself, RuleNotFound, SweepAccountNotAllowed, SweepContradictsItself, SweepNotFound, Terms, TooManyHolds, TooManyModels, TooManyProducts, TransferIsTheBanksOwn, TransferNotFound) members(ALL, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, PartialEq) }
item! { fen_book::behaviour::Behaviour: members(FIFTH, FIRST, FOURTH, NEWEST, SECOND, THIRD, get, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::book::Book: members(account, accounts, agreed_on, apply, asked_by, asks, batches, behave, behaviour, callers_told, clock, counted_at, day_end_item, decisions, deposit, deposit_products, deposits, forget_chunk, forget_sent, freeze, has_frozen, id_of, loans, model_performance, moves_between_shards, new, newest_sealed_chunk_of, next_expiry, pays_elsewhere, pays_what_is_due, pendings, portfolio, position, purposes, query_accounts, query_tail_transfers, receivable, receivable_payments, receivables, receivables_of, recorded_balances, rest_payments, said_value_dates, sales_taken_back, serve, set_aside_in_day_end, split_loans, sweep_of, tail, tail_account_balances, tail_account_transfers, tail_balances_before, tail_caller_before, tail_caller_named, tail_number_at_stamp, tail_record, tail_start, take_frozen, taken_back, takes_steps, tell_grants) traits(Default) }
item! { fen_book::callers::CallersTold: fields(name, since, told_at) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::clearing::Step: variants(Hold, Leg, LegEnd, Release, Settle) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::command::AccountFilter: fields(account_id, code, credits, debits, limit, reversed, timestamp_max, timestamp_min, user_data_128, user_data_32, user_data_64) members(matches, of, range) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::command::BalanceLine: fields(balances, timestamp) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::command::ChainOutcome: fields(members, outcome) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::command::Command<'static>: variants(Agreements, Batch, Behave, Caller, CreateAccounts, CreateTransfers, CreateTransfersWithBalances, EndChains, Loans, OpenAccounts, Pulse, SetLimits, Unreadable) members(decode, encode, event_count, event_count_max, of_log, stamp_count) traits(Clone, Copy, Debug) }
item! { fen_book::command::OpenPending: fields(amount, expires_at, id) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::command::OpeningStatus: fields(account, transfer) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::command::QueryFilter: fields(code, ledger, limit, reversed, timestamp_max, timestamp_min, user_data_128, user_data_32, user_data_64) members(matches_account, matches_transfer, range) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::command::Receipt: fields(credit, debit, outcome) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::command::Reply: variants(Accounts, Agreements, Batch, ChainEnds, Done, Limits, Loans, Openings, Receipts, Transfers) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::customer::Customer: fields(record) members(spent_on) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::customer::CustomerRecord: fields(balance_max, day_max, ledger, level, owed_max, reference, shares_facts, state, year_max) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::customer::CustomerState: variants(Active, Blocked, Closed, Deceased) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::customer::Customers: members(whose) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::decision::order::CreditDecision: fields(amount, annual_rate, cause, features, hash, id, ledger, limit, model, outcome, periods, policy, sandbox, scale, score, shared) members(approved, is_approval) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::decision::order::DecisionCause: variants(AboveAutomatic, AboveLimit, Sandbox, Score, Stopped, Unseen) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::decision::order::DecisionOutcome: variants(Approve, Refer, Refuse) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::decision::order::Sandbox: fields(amount, approvals, last_day) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::decision::order::SharedRecord: fields(consent, record) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::decision::performance::LoansOfModel: fields(bad, bad_loans, drawn, loans) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::decision::performance::ModelPerformance: fields(bands, first_time, ledger, model, months, scale) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::decision::performance::MonthOfModel: fields(approved, referred, refused, scores) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::decision::register::DecisionRecord: traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::decision::register::DecisionView: fields(account_id, cause, day, features, hash, id, model, outcome, policy, score, timestamp) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::decision::register::Decisions: members(feed, get, is_withdrawn, referred) traits(Default) }
item! { fen_book::decision::score::Score: members(get, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::decision::score::ScoreScale: variants(Points, Probability, Sum) members(ALL, band, ends, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::deposit::product::Charges: fields(free_payments, may_overdraw, monthly, opening, overdraft_day, overdraft_month_max, payment) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::deposit::product::DepositProduct: fields(charges, dormant_after, id, ledger, terms) members(first_contradiction) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::deposit::product::DepositRole: variants(FeeIncome, InterestExpense, InterestIncome, InterestPayable, InterestReceivable, TaxPayable) members(ALL, code, name, number) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::deposit::register::DepositRecord: traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::deposit::register::Deposits: members(feed) traits(Default) }
item! { fen_book::deposit::register::Step: traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::deposit::sweep::Sweep: fields(ceiling, floor, to) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::deposit::view::DepositView: fields(account_id, accrued, closed_on, dormant_since, earning, interest, ledger, matures_on, next_posting_on, opened_on, product_id, product_version, renews, sweep, tax, terms, value_dates) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::home::Home: variants(Everywhere, Inherited, Slot) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::home::Path: variants(Between, WithPending, Within) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::home::Side: variants(Child, Parent) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::home::Slot: members(number) traits(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::home::Slots: members(NONE, add, decide, has, holds, with, without) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::journal::Chunk: fields(number, part_posts, records, slots, touches) members(first) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::journal::OpeningBalance: fields(opening, previous, reserved, slot) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::journal::PartPost: fields(pending_amount, position, reserved) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::allocation::Age: variants(Due, InAdvance, PastDue) members(ALL) traits(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::allocation::Allocation: fields(direction) members(ages, components, new, order) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::allocation::Direction: variants(Horizontal, Vertical) members(ALL, from_name, name) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_book::loan::allocation::InAdvance: variants(LastInstalments, NextInstalments, Spread) members(ALL, from_name, name) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_book::loan::allocation::Target: fields(age, component) members(all, from_name, name) traits(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::bank_days::BankDays: members(close_of, day_of, lines, today, value_day_of) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::classes::Class: variants(Doubtful, Loss, Normal, SpecialMention, Substandard) members(ALL, is_non_performing, name) traits(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::classes::Classes: fields(more_days_than, non_accrual_days, provision, stage_days) members(class, is_non_accrual, next_threshold, provision_of, stage, stages_rise, thresholds_rise) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::classes::Watch: fields(class, months, stage) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::command::LoanCommand: variants(DayEnd, Orders, PutProduct) members(check, decode, encode, refusal) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::command::LoanReply: variants(DayEnd, Orders, Product) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::contract::Contract: fields(allocation, behaviour, down_payment_from, fees, holidays, in_advance, interest_on, penalty_multiple, prepayment, settlement_day, subsidy, subsidy_room, terms) members(kept_back) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::contract::DownPaymentFrom: variants(Draw, Repayment) members(ALL, from_name, name) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_book::loan::contract::InterestOn: variants(Balance, Schedule) members(ALL, from_name, name) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_book::loan::contract::Prepayment: variants(FullSettlementOnly, KeepInstalments, ShortenTerm, SmallerInstalments) members(ALL, from_name, name) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_book::loan::contract::SettlementDay: variants(BearsInterest, BearsToNextDueDay, Free) members(ALL) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_book::loan::control::Position: members(add, since, sum) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::control::Role: variants(Clearing, CompensationReceivable, FeeIncome, FeeReceivable, Funder0, Funder1, Funder2, Funder3, Funder4, Funder5, Funder6, Funder7, InterestAccrued, InterestIncome, InterestReceivable, Overpaid, PenaltyIncome, PenaltyReceivable, Principal, Provision, ProvisionExpense, Recovery, Sold, SubsidyReceivable, Suspense, Waived, WrittenOff) members(ALL, from_name, from_number, funder, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::day_end::DayEndReply: fields(business_date, is_done, loans, outcome) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::event::ChargeKind: variants(Fee, Penalty) members(ALL, name) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_book::loan::event::Event: fields(effective_on, id, kind, sequence) members(takes_effect_on) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::event::EventKind: variants(ChangePeriods, ChangeRate, Charge, ChargeOff, Chargeback, Disburse, Forgive, Prepay, Reamortise, Recover, Refund, Repay, Restructure, Sell, ShiftDueDate, Waive, WriteOff) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::fees::FeeRule: fields(amount, percent) members(of) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::fees::Fees: fields(disbursement, instalment, late) members(of_draw, rules) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::fees::LateFee: fields(after_days, rule) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::holidays::Holidays: fields(days_off, roll, weekend, working_days) members(is_business_day, rises, rolled) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::holidays::Roll: variants(Following, ModifiedFollowing, Preceding) members(ALL, from_name, name) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_book::loan::life::Charged: fields(amount, due_on, event, kind, row_key, waived) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::life::ChargedOff: fields(credited, on, outstanding, paid) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::life::Effect: fields(event, on, overpaid, parts) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::life::Life<'static>: fields(charged_off, charges, draws, effects, overpaid, recovered, rows, sold, watched, written_off_on) members(accrued, bears_lateness, charge_unpaid, days_past_due, drawn, fold, is_closed, outstanding, overdue_since, owed_on_settlement, owed_today, payoff) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::life::Sold: fields(accrued, earned, on, owner) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::life::Watched: fields(days_past_due, since) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::loans::Loan: fields(account_id, contract, events, facts, id, is_cancelled, line, opened_on, product_id, product_version) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::loans::Loans: members(audit, audit_lives, audit_sums, business_date, controls, days, feed, folded_count, holds, holds_event, is_empty, iter, len, life, loan, of_account, order, product, product_of, product_version, to_watch, view, whose) traits(Default) }
item! { fen_book::loan::money::Component: variants(Fee, Interest, Penalty, Principal) members(ALL) traits(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::money::Money: members(ZERO, from_amount, from_minor, get, is_positive, is_within_range, is_zero, new, or_zero, to_amount) traits(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::money::Parts: fields(fees, interest, penalties, principal) members(ZERO, of, total) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::order::Facts: fields(collateral, decision, is_first_time_borrower, model_version, region, score) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::order::LoanAct: variants(Charge, ChargeOff, Chargeback, Disburse, OpenLine, Prepay, Recover, Refund, Repay, Reschedule, Reverse, Sell, Waive, WriteOff) members(account, amount, event, number) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::order::LoanOrder: fields(act, effective_on, id, loan_id) members(first_difference) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::order::Opening: fields(account_id, amount, facts, product_id, terms) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::order::Reschedule: fields(first_due_on, is_reamortisation, period, periods, rate, shift) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::portfolio::Portfolio: fields(as_of, products) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::portfolio::ProductPortfolio: fields(ageing, approved, borrowers, classes, closed, compensation_billed, drawn, drawn_loans, first_time_drawn, first_time_loans, funders, given_up, ledger, non_accrual, open, product_id, recovered, sold, stages, subsidy_billed, vintages) members(non_performing) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::portfolio::Slice: fields(loans, principal, provision) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::portfolio::Vintage: fields(drawn, loans, principal, principal_past_due_30, principal_past_due_90, written_off) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::position::Standing: fields(class, days_past_due, is_non_accrual, stage) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::product::Funder: fields(id, share) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::product::Limits: fields(borrowers, ends_on, exposure, exposure_per_borrower, regions) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::product::LineKind: variants(ClosedEnd, Revolving) members(ALL, from_name, name) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_book::loan::product::Product: fields(allocation, amount, classes, collects, collects_in_full, compensation, down_payment_from, draws_max, fees, funders, holidays, id, in_advance, interest_on, is_stopped, ledger, limits, line, penalty_multiple, periods, prepayment, rate, rate_per, settlement_day, subsidy, terms, watch, write_off_days) members(contract, contract_under, first_contradiction, is_outside_band, is_rate_outside, needs) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::product::StatedTerms: fields(accrual, amortisation, day_count, down_payment, due_dates, first_due_on, flat_base, grace, interest, later_draws, period, periods, rate, rounding) members(needs) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::loan::product_status::ProductStatus: variants(AmountBandIsEmpty, AmountOutOfRange, ClassThresholdsMustRise, CompensationShareAboveHundred, ControlAccountExists, Created, DownPaymentMustBeBelowHundred, DueDatesMustRise, Exists, FeeShareAboveHundred, FunderShareMustNotBeZero, FunderSharesMustStayBelowHundred, FundersMustDiffer, FundersMustKeepTheirPlace, GraceTooLong, HolidaysMustRise, IdCollides, IdMustNotBeIntMax, IdMustNotBeZero, LateFeeMustFollowDueDay, LedgerMustNotBeZero, LedgerMustNotChange, LimitsContradict, PenaltyMultipleTooLarge, PeriodMustNotBeZero, PeriodsAndDueDatesAreExclusive, PeriodsBandIsEmpty, PeriodsOutOfRange, PeriodsOutsideBand, ProvisionRateAboveHundred, RateBandIsEmpty, RateOutsideBand, RateTooLarge, RoundingUnitMustNotBeZero, StageThresholdsMustRise, SubsidyNeedsPlannedInterest, SubsidyShareAboveHundred, TooManyFunders, TooManyHolidays, TooManyProducts, TooManyRegions, WeekHasNoBusinessDay, WriteOffBeforeLoss) members(ALL, from_name, from_number, help, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::row::Level: variants(Principal, Total) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::row::Row: fields(credited, due, due_on, fee_planned, from, has_late_fee, interest_carried, interest_planned, interest_settled, key, kind, late_exact, late_interest, level, paid, paid_early, paid_late, planned_from, span, subsidised, waived, written_off) members(age, credited_open, drop_planned_fee, fees_deferred, is_settled, level_is_nothing, new, outstanding, pay, planned_days, principal_scheduled, principal_scheduled_paid) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::loan::row::RowKind: variants(Arrears, DownPayment, DrawFee, Extra, Instalment, Prepayment) members(name) traits(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::status::LoanStatus: variants(AccountAlreadyClosed, AccountHasDifferentLedger, AccountIsAControlAccount, AccountNotFound, AmountAboveProductMaximum, AmountBelowProductMinimum, AmountMustNotBeZero, AmountTooLarge, ChargeAlreadyPaid, ChargeNotFound, ControlAccountExists, Created, CustomerMayNotBorrow, DateOutOfRange, DayAlreadyClosed, DayMustFollowBusinessDate, DueDateOutOfRange, DueDatesMustRise, EffectiveOnMustNotFollowBusinessDate, EventAlreadyReversed, EventHasDifferentLoan, EventMustNotPrecedeDisbursement, EventNotFound, EventNotReversible, ExceedsBorrowers, ExceedsCredits, ExceedsCustomerOwedMax, ExceedsDebits, ExceedsDraws, ExceedsExposure, ExceedsExposurePerBorrower, ExceedsLine, ExceedsOverpaid, ExceedsOwed, ExceedsRepaid, ExceedsWrittenOff, Exists, ExistsWithDifferentAccountId, ExistsWithDifferentAmount, ExistsWithDifferentDueOn, ExistsWithDifferentEffectiveOn, ExistsWithDifferentEventId, ExistsWithDifferentFacts, ExistsWithDifferentFields, ExistsWithDifferentInAdvance, ExistsWithDifferentKind, ExistsWithDifferentLoanId, ExistsWithDifferentOp, ExistsWithDifferentOwner, ExistsWithDifferentProductId, ExistsWithDifferentSchedule, ExistsWithDifferentTerms, IdAlreadyFailed, IdMustNotBeIntMax, IdMustNotBeTheBanksOwn, IdMustNotBeZero, InstalmentsPaidInAdvance, LaterEventsRestOnIt, LineDrawn, LinkedEventFailed, LoanAlreadyChargedOff, LoanClosed, LoanExists, LoanHasDifferentAccount, LoanHasDifferentProduct, LoanHasFunders, LoanNotFound, LoanNotWrittenOff, LoanSold, LoanWrittenOff, NoInstalmentDueThatDay, NothingOwed, OnlyFullSettlement, Overflows, Payment, PeriodIsClosed, PeriodMustBeKnown, PeriodsMustExceedPast, PeriodsOutsideProduct, ProductEnded, ProductNotFound, ProductStopped, RateOutsideProduct, RegionNotServed, RescheduleMustNameOne, TermFixedByProduct, TermMissing, Terms) members(ALL, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, PartialEq) }
item! { fen_book::loan::subsidy::Compensation: fields(loan_max, party, share) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::subsidy::Subsidy: fields(borrower_max, party, points, share_max) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::view::GivenUp: fields(on, parts, recovered) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::loan::view::LoanState: variants(Active, Approved, Cancelled, ChargedOff, Closed, Overpaid, Sold, WrittenOff) members(name) traits(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd) }
item! { fen_book::loan::view::LoanView: fields(account_id, accrued, as_of, collects_in_full, drawn, effects, facts, given_up, id, line, outstanding, overdue, overpaid, owed_today, owner, paid, payments_agreed, payoff, product_id, product_version, rate, rows, standing, state, watched_until) members(annual_cost, moved_by) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::movement::AccountSide: variants(Credit, Debit) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::movement::Movement: fields(posted, released, reserved) members(of, post, take_back) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::non_money::Applied: variants(Agreements, Caller, File, Grants, Limit, Loans) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::non_money::NonMoneyReader: members(is_within, lose, take) traits(Clone, Default) }
item! { fen_book::non_money::NonMoneyRecord: fields(about, body, code, day, ledger, product_id, stamp) members(applied) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::non_money::Piece: variants(Part, Stray, Whole) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::opening::AccountOpening: fields(account, contra_account_id, limit, opening_credit, opening_debit, reserved, transfer_id) members(has_balance, has_two_sides) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::opening::ChainEnd: fields(flags, id, pending_id, reserved) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::opening::LimitChange: fields(account_id, limit) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::pages::PageCopy: fields(bytes, page) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::payment_files::Acceptance: variants(Held, Items, Whole) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::payment_files::BatchEntry: fields(cancelled_by, changed_at, file, goes_from, goes_since, next_on, progress, released_by, state, submitted_at) members(fault) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::payment_files::BatchFile: fields(acceptance, content, first_on, format, initiator, items, key, ledger, message_id, needs_release, submitted_by, sum) members(is_same_as) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::payment_files::BatchOrder: variants(Begin, Cancel, Decide, Enter, Instruct, Release, Report, Withdraw) members(decode, encode, key) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::payment_files::BatchProgress: fields(position, refused, taken, taken_sum) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::payment_files::BatchReply: fields(entry, outcome) members(decode, encode) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::payment_files::BatchState: variants(AwaitsRelease, Cancelled, Done, GoesOn, Posts, Voids, Waits) members(ALL, from_name, from_number, has_ended, is_decided, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::payment_files::BatchStatus: variants(AlreadyDecided, AlreadyEnded, AwaitsRelease, Created, DayHasBegun, DoesNotAwaitRelease, Exists, ExistsWithDifferentContent, InstructionIncomplete, ItemsMustNotBeZero, KeyMustNotBeZero, MoreThanItsItems, NotFound, NotHeld, ReleaserMustBeNamed, ReleaserMustNotBeSubmitter, SubmitterMustBeNamed, TextTooLong, TooManyBatches) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::payment_files::Batches: members(after, audit, feed, from_bytes, get, iter, standing, take, to_bytes) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::payment_files::Decision: variants(Post, Void) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::payment_files::Instruction: fields(amount, cancelled_by, credit_account_id, debit_account_id, every, first_on, given_by, last_on, ledger, loan_id, name) members(falls_on, fault, next_after) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::payment_files::Instructions: fields(begun, found, next_on) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::payment_files::Next: variants(Done, GoesOn, WaitsFor) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::payment_files::Standing: members(after, begun, find, next_on) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::payment_files::Which: variants(All, OfDay) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::pendings::Pending: fields(chain, credit, debit, transfer) members(expires_at, is_recorded) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::pendings::Pendings: members(by_age, decides, get, is_empty, len, next_expiry, of_account, of_chain, unrecorded) }
item! { fen_book::prefetch::Named: fields(ids, pending_ids, stamps) members(by, note_reversal, note_taken_back) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::prefetch::Prefetch: members(add_record, add_resolution, add_stamp, nothing) traits(Clone, Debug, Default) }
item! { fen_book::purpose::PayeeElsewhere: fields(account, code) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::purpose::PaymentStep: variants(CarriesOver, GivenUp, TakesBack) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::purpose::register::Held: fields(amount, released_by) members(waits_for) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::purpose::register::Purposes: members(closed_through, feed, get, has_any) traits(Default) }
item! { fen_book::purpose::register::Standing: fields(day, holds, payments, rule, spent, spent_today) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::purpose::rule::SpendingRule: fields(day_max, from, payee_codes, payees, payment_max, payments_max, rest_to, total_max, until) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_book::quantity::AccountId: members(MAX, ZERO, get, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::AccountSlot: members(MAX, ZERO, get, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::Amount: members(MAX, ZERO, checked_add, checked_sub, get, is_max, is_zero, new, saturating_add, saturating_sub) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::BusinessDate: members(MAX, ZERO, get, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::Code: members(MAX, ZERO, get, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::LedgerCode: members(MAX, ZERO, get, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::RecordNumber: members(MAX, ZERO, get, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::Stamp: members(MAX, ZERO, checked_after, get, is_in_range, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::TimeoutSeconds: members(MAX, ZERO, get, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::quantity::TransferId: members(MAX, ZERO, get, is_max, is_zero, new) traits(Clone, Copy, Debug, Default, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::read::Entry: fields(balances, number, record) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::read::Position: fields(account, limit, pendings) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::read::StampRange: fields(max, min) members(asked, holds) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::receivables::order::LateTerms: fields(penalty_rate, product_id) members(PENALTY_RATE_MAX, penalty) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::receivables::order::Passing: fields(amount, from, id, is_elsewhere, to, with_recourse) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::receivables::order::ReceivableAct: variants(Confirm, Pass, Sell, Settle) members(holders, passing, sale) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::receivables::order::ReceivableOrder: fields(act, receivable_id) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::receivables::register::Receivables: members(debtor_of, faults, feed) traits(Default) }
item! { fen_book::receivables::status::ReceivableStatus: variants(AccountHoldsNothing, AccountsMustBeDifferent, AccountsMustHaveTheSameLedger, AmountIsTooLarge, AmountMustNotBeZero, Created, DebtorAccountNotFound, DueOnMustNotPrecedeBusinessDate, ExceedsHolding, Exists, ExistsWithDifferentAccounts, ExistsWithDifferentAmount, ExistsWithDifferentDueOn, ExistsWithDifferentLateTerms, ExistsWithDifferentPrice, ExistsWithDifferentReceivableId, ExistsWithDifferentRecourse, HolderAccountNotFound, IdAlreadyFailed, IdMustNotBeIntMax, IdMustNotBeZero, NothingUnderWay, PenaltyRateOutOfRange, PriceExceedsAmount, PriceMustNotBeZero, ProductNotFound, ReceivableIdMustNotBeIntMax, ReceivableIdMustNotBeZero, ReceivableIsOverdue, ReceivableNotFound, ReceivableOfAnotherDebtor, TooManyParts) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::receivables::view::HandoverView: fields(amount, from, has_failed, how, id, is_under_way, on, price, to, with_recourse) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_book::receivables::view::Holding: fields(account_id, amount, is_under_way, recourse_to) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::receivables::view::How: variants(Confirmed, Paid, Passed, Returned, Sold) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::receivables::view::ReceivableView: fields(amount, class, confirmed_on, days_past_due, debtor, due_on, handovers, holdings, id, late, ledger, outstanding) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::slots::SlotIndex: members(candidate, clear, insert, is_empty, len, peek, remove, with_capacity) traits(Default) }
item! { fen_book::snapshot::Frozen: fields(header, pages) }
item! { fen_book::snapshot::Header: fields(accounts, chunk, clock, last_transfer_stamp, limits, loan_bytes, loan_events, loan_order_lines, loan_terms_lines, loans, part_posts, pendings, records, touches, version) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::snapshot::Restore: members(finish, of, page) traits(Default) }
item! { fen_book::snapshot::Table: variants(Accounts, Backers, Batches, Behaviour, ClaimParts, Claims, DecisionRecords, Decisions, DepositRecords, DepositSteps, Deposits, Handovers, Limits, LoanEvents, LoanFacts, LoanOrders, LoanRecords, LoanTerms, Loans, PartPosts, Pendings, Purposes, Receivables, Records, Touches, ValueDays) members(OF_OPEN_CHUNK, number) traits(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd) }
item! { fen_book::snapshot::TablePage: fields(bytes, page, table) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_book::status::CreateAccountStatus: variants(CodeMustNotBeZero, Created, CreditsPendingMustBeZero, CreditsPostedMustBeZero, DebitsPendingMustBeZero, DebitsPostedMustBeZero, Exists, ExistsWithDifferentCode, ExistsWithDifferentFlags, ExistsWithDifferentLedger, ExistsWithDifferentLimit, ExistsWithDifferentOpeningBalance, ExistsWithDifferentUserData128, ExistsWithDifferentUserData32, ExistsWithDifferentUserData64, FlagsAreMutuallyExclusive, IdMustNotBeIntMax, IdMustNotBeZero, ImportedEventExpected, ImportedEventNotExpected, ImportedEventTimestampMustNotAdvance, ImportedEventTimestampMustNotRegress, ImportedEventTimestampOutOfRange, LedgerMustNotBeZero, LimitNeedsALimitingFlag, LinkedEventChainOpen, LinkedEventFailed, OpeningBalanceHasTwoSides, OpeningBalanceRefused, ReservedField, ReservedFlag, TimestampMustBeZero) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::status::CreateTransferStatus: variants(AccountsMustBeDifferent, AccountsMustHaveTheSameLedger, ClosingTransferMustBePending, CodeMustNotBeZero, Created, CreditAccountAlreadyClosed, CreditAccountIdMustNotBeIntMax, CreditAccountIdMustNotBeZero, CreditAccountIsAControlAccount, CreditAccountNotFound, CustomerIsClosed, CustomerMayNotPay, DebitAccountAlreadyClosed, DebitAccountIdMustNotBeIntMax, DebitAccountIdMustNotBeZero, DebitAccountIsAControlAccount, DebitAccountIsDormant, DebitAccountNotFound, ExceedsCredits, ExceedsCustomerBalanceMax, ExceedsCustomerDayMax, ExceedsCustomerOwedMax, ExceedsCustomerYearMax, ExceedsDayMax, ExceedsDebits, ExceedsHolds, ExceedsPaymentMax, ExceedsPaymentsMax, ExceedsPendingTransferAmount, ExceedsTotalMax, Exists, ExistsWithDifferentAmount, ExistsWithDifferentCode, ExistsWithDifferentCreditAccountId, ExistsWithDifferentDebitAccountId, ExistsWithDifferentFlags, ExistsWithDifferentLedger, ExistsWithDifferentPendingId, ExistsWithDifferentTimeout, ExistsWithDifferentUserData128, ExistsWithDifferentUserData32, ExistsWithDifferentUserData64, FlagsAreMutuallyExclusive, IdAlreadyFailed, IdMustNotBeIntMax, IdMustNotBeTheBanksOwn, IdMustNotBeZero, ImportedEventCrossesShards, ImportedEventExpected, ImportedEventNotExpected, ImportedEventTimeoutMustBeZero, ImportedEventTimestampMustNotAdvance, ImportedEventTimestampMustNotRegress, ImportedEventTimestampMustPostdateCreditAccount, ImportedEventTimestampMustPostdateDebitAccount, ImportedEventTimestampOutOfRange, LedgerMustNotBeZero, LinkedEventChainOpen, LinkedEventFailed, LinkedEventsCrossShards, OutsideDatesOfRule, OverflowsCredits, OverflowsCreditsPending, OverflowsCreditsPosted, OverflowsDebits, OverflowsDebitsPending, OverflowsDebitsPosted, OverflowsTimeout, PayeeNotAllowed, PendingIdMustBeDifferent, PendingIdMustBeZero, PendingIdMustNotBeIntMax, PendingIdMustNotBeZero, PendingTransferAlreadyPosted, PendingTransferAlreadyVoided, PendingTransferExpired, PendingTransferHasDifferentAmount, PendingTransferHasDifferentCode, PendingTransferHasDifferentCreditAccountId, PendingTransferHasDifferentDebitAccountId, PendingTransferHasDifferentLedger, PendingTransferNotFound, PendingTransferNotPending, PeriodIsClosed, ReservedFlag, TakesBackAPart, TakesBackNothing, TakesBackTheBanksOwn, TimeoutReservedForPendingTransfer, TimestampMustBeZero, TransferMustHaveTheSameLedgerAsAccounts) members(ALL, OF_RULES, OF_SEVERAL_SHARDS, burns_id, comes_after_the_id, from_name, from_number, name, number, tells_of_the_id) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::status::SetLimitStatus: variants(AccountNotFound, BalanceExceedsLimit, IdMustNotBeIntMax, IdMustNotBeZero, LimitNeedsALimitingFlag, Set) members(ALL, from_name, from_number, name, number) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_book::tail::Tail: members(chunks, find, full_chunks, has_stamp, last_transfer_stamp, next_number, open_chunk, resolution) }
item! { fen_book::transfer::Transfer: fields(amount, code, credit_account_id, debit_account_id, flags, id, ledger, pending_id, timeout, timestamp, user_data_128, user_data_32, user_data_64) members(ended_id, is_transfer) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_book::transfer::TransferFlags: members(BALANCING_CREDIT, BALANCING_DEBIT, BURNED, CLOSING_CREDIT, CLOSING_DEBIT, ELSEWHERE, EXPIRY, FROM_ELSEWHERE, IMPORTED, KNOWN, LINKED, NAMES, NONE, NON_MONEY, PENDING, POST_PENDING_TRANSFER, TO_ELSEWHERE, VOID_PENDING_TRANSFER, bits, contains, from_bits, has_unknown, intersects, only, with, without) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
use fen_book::Account as _;
use fen_book::AccountFilter as _;
use fen_book::AccountFlags as _;
use fen_book::AccountId as _;
use fen_book::AccountOpening as _;
use fen_book::AccountSlot as _;
use fen_book::Amount as _;
use fen_book::BalanceLine as _;
use fen_book::Balances as _;
use fen_book::BankDays as _;
use fen_book::Behaviour as _;
use fen_book::Book as _;
use fen_book::BusinessDate as _;
use fen_book::CHAIN_ENDS_MAX as _;
use fen_book::CHUNK_RECORDS as _;
use fen_book::ChainEnd as _;
use fen_book::ChainOutcome as _;
use fen_book::Chunk as _;
use fen_book::Code as _;
use fen_book::Command as _;
use fen_book::CreateAccountStatus as _;
use fen_book::CreateTransferStatus as _;
use fen_book::DayEndItem as _;
use fen_book::EVENTS_MAX as _;
use fen_book::Entry as _;
use fen_book::LedgerCode as _;
use fen_book::LimitChange as _;
use fen_book::NO_SLOT as _;
use fen_book::Named as _;
use fen_book::OpenPending as _;
use fen_book::OpeningBalance as _;
use fen_book::OpeningStatus as _;
use fen_book::Outcome as _;
use fen_book::PartPost as _;
use fen_book::Position as _;
use fen_book::Prefetch as _;
use fen_book::QueryFilter as _;
use fen_book::Receipt as _;
use fen_book::RecordNumber as _;
use fen_book::Reply as _;
use fen_book::STAMP_MAX as _;
use fen_book::SetLimitStatus as _;
use fen_book::Side as _;
use fen_book::Stamp as _;
use fen_book::StampRange as _;
use fen_book::TimeoutSeconds as _;
use fen_book::Transfer as _;
use fen_book::TransferFlags as _;
use fen_book::TransferId as _;
use fen_book::account as _;
use fen_book::account::Account as _;
use fen_book::account::AccountFlags as _;
use fen_book::account::Balances as _;
use fen_book::accounts as _;
use fen_book::accounts::Accounts as _;
use fen_book::accounts::LimitRecord as _;
use fen_book::accounts::shown as _;
use fen_book::agreement as _;
use fen_book::agreement::command as _;
use fen_book::agreement::command::AGREEMENT_ORDERS_MAX as _;
use fen_book::agreement::command::AgreementAct as _;
use fen_book::agreement::command::AgreementCommand as _;
use fen_book::agreement::command::AgreementOrder as _;
use fen_book::agreement::command::Correction as _;
use fen_book::agreement::lending as _;
use fen_book::agreement::lending::DecidedLoan as _;
use fen_book::agreement::status as _;
use fen_book::agreement::status::AgreementStatus as _;
use fen_book::behaviour as _;
use fen_book::behaviour::Behaviour as _;
use fen_book::book as _;
use fen_book::book::Book as _;
use fen_book::callers as _;
use fen_book::callers::CallersTold as _;
use fen_book::callers::NAME_MAX as _;
use fen_book::callers::TOLD_EVERY as _;
use fen_book::callers::caller_before as _;
use fen_book::callers::caller_in as _;
use fen_book::clearing as _;
use fen_book::clearing::NO_TRANSFER as _;
use fen_book::clearing::POSTING_STEPS as _;
use fen_book::clearing::SHARD_NUMBER_MAX as _;
use fen_book::clearing::Step as _;
use fen_book::clearing::arriving as _;
use fen_book::clearing::as_asked as _;
use fen_book::clearing::clearing_account as _;
use fen_book::clearing::decided as _;
use fen_book::clearing::is_clearing as _;
use fen_book::clearing::sent as _;
use fen_book::clearing::step_id as _;
use fen_book::command as _;
use fen_book::command::AccountFilter as _;
use fen_book::command::BalanceLine as _;
use fen_book::command::CHAIN_ENDS_MAX as _;
use fen_book::command::ChainOutcome as _;
use fen_book::command::Command as _;
use fen_book::command::EVENTS_MAX as _;
use fen_book::command::OpenPending as _;
use fen_book::command::OpeningStatus as _;
use fen_book::command::Outcome as _;
use fen_book::command::QueryFilter as _;
use fen_book::command::Receipt as _;
use fen_book::command::Reply as _;
use fen_book::command::kind as _;
use fen_book::command::kind::AGREEMENTS as _;
use fen_book::command::kind::BATCH as _;
use fen_book::command::kind::BEHAVE as _;
use fen_book::command::kind::CALLER as _;
use fen_book::command::kind::CREATE_ACCOUNTS as _;
use fen_book::command::kind::CREATE_TRANSFERS as _;
use fen_book::command::kind::CREATE_TRANSFERS_WITH_BALANCES as _;
use fen_book::command::kind::END_CHAINS as _;
use fen_book::command::kind::LOANS as _;
use fen_book::command::kind::OPEN_ACCOUNTS as _;
use fen_book::command::kind::PULSE as _;
use fen_book::command::kind::SET_LIMITS as _;
use fen_book::customer as _;
use fen_book::customer::Customer as _;
use fen_book::customer::CustomerRecord as _;
use fen_book::customer::CustomerState as _;
use fen_book::customer::Customers as _;
use fen_book::decision as _;
use fen_book::decision::CreditDecision as _;
use fen_book::decision::DecisionCause as _;
use fen_book::decision::DecisionOutcome as _;
use fen_book::decision::FILES_MAX as _;
use fen_book::decision::Hash as _;
use fen_book::decision::SHARED_MAX as _;
use fen_book::decision::Sandbox as _;
use fen_book::decision::Score as _;
use fen_book::decision::ScoreScale as _;
use fen_book::decision::SharedRecord as _;
use fen_book::decision::order as _;
use fen_book::decision::order::CreditDecision as _;
use fen_book::decision::order::DecisionCause as _;
use fen_book::decision::order::DecisionOutcome as _;
use fen_book::decision::order::Sandbox as _;
use fen_book::decision::order::SharedRecord as _;
use fen_book::decision::performance as _;
use fen_book::decision::performance::LoansOfModel as _;
use fen_book::decision::performance::ModelPerformance as _;
use fen_book::decision::performance::MonthOfModel as _;
use fen_book::decision::register as _;
use fen_book::decision::register::DecisionRecord as _;
use fen_book::decision::register::DecisionView as _;
use fen_book::decision::register::Decisions as _;
use fen_book::decision::score as _;
use fen_book::decision::score::Score as _;
use fen_book::decision::score::ScoreScale as _;
use fen_book::deposit as _;
use fen_book::deposit::ACCRUED_CODE as _;
use fen_book::deposit::CHARGES_CODE as _;
use fen_book::deposit::INTEREST_CODE as _;
use fen_book::deposit::PENALTY_CODE as _;
use fen_book::deposit::PRODUCTS_MAX as _;
use fen_book::deposit::SWEEP_CODE as _;
use fen_book::deposit::TAX_CODE as _;
use fen_book::deposit::product as _;
use fen_book::deposit::product::Charges as _;
use fen_book::deposit::product::DepositProduct as _;
use fen_book::deposit::product::DepositRole as _;
use fen_book::deposit::product::TIERS_MAX as _;
use fen_book::deposit::product::deposit_control_account as _;
use fen_book::deposit::register as _;
use fen_book::deposit::register::DepositRecord as _;
use fen_book::deposit::register::Deposits as _;
use fen_book::deposit::register::Step as _;
use fen_book::deposit::sweep as _;
use fen_book::deposit::sweep::SWEEP_CODE as _;
use fen_book::deposit::sweep::Sweep as _;
use fen_book::deposit::view as _;
use fen_book::deposit::view::DepositView as _;
use fen_book::first_difference as _;
use fen_book::home as _;
use fen_book::home::Home as _;
use fen_book::home::Path as _;
use fen_book::home::SLOTS as _;
use fen_book::home::Side as _;
use fen_book::home::Slot as _;
use fen_book::home::Slots as _;
use fen_book::home::home as _;
use fen_book::home::keeper as _;
use fen_book::home::path as _;
use fen_book::journal as _;
use fen_book::journal::CHUNK_RECORDS as _;
use fen_book::journal::Chunk as _;
use fen_book::journal::NO_SLOT as _;
use fen_book::journal::OpeningBalance as _;
use fen_book::journal::PartPost as _;
use fen_book::loan as _;
use fen_book::loan::allocation as _;
use fen_book::loan::allocation::Age as _;
use fen_book::loan::allocation::Allocation as _;
use fen_book::loan::allocation::Direction as _;
use fen_book::loan::allocation::InAdvance as _;
use fen_book::loan::allocation::TARGETS as _;
use fen_book::loan::allocation::Target as _;
use fen_book::loan::bank_days as _;
use fen_book::loan::bank_days::BankDays as _;
use fen_book::loan::bank_days::stated_value_day as _;
use fen_book::loan::classes as _;
use fen_book::loan::classes::Class as _;
use fen_book::loan::classes::Classes as _;
use fen_book::loan::classes::Watch as _;
use fen_book::loan::codes as _;
use fen_book::loan::codes::CONTROL_CODE as _;
use fen_book::loan::codes::DAY_END_CODE as _;
use fen_book::loan::codes::EVENT_CODE as _;
use fen_book::loan::command as _;
use fen_book::loan::command::LoanCommand as _;
use fen_book::loan::command::LoanReply as _;
use fen_book::loan::command::ORDERS_MAX as _;
use fen_book::loan::command::STAMPS_PER_EVENT as _;
use fen_book::loan::contract as _;
use fen_book::loan::contract::Contract as _;
use fen_book::loan::contract::DownPaymentFrom as _;
use fen_book::loan::contract::InterestOn as _;
use fen_book::loan::contract::Prepayment as _;
use fen_book::loan::contract::SettlementDay as _;
use fen_book::loan::control as _;
use fen_book::loan::control::Position as _;
use fen_book::loan::control::ROLES as _;
use fen_book::loan::control::Role as _;
use fen_book::loan::control::control_account as _;
use fen_book::loan::control::product_bits as _;
use fen_book::loan::day_end as _;
use fen_book::loan::day_end::CHUNK_LOANS as _;
use fen_book::loan::day_end::DAYS_AT_ONCE_MAX as _;
use fen_book::loan::day_end::DayEndReply as _;
use fen_book::loan::day_end::STAMPS_PER_CHUNK as _;
use fen_book::loan::event as _;
use fen_book::loan::event::ChargeKind as _;
use fen_book::loan::event::Event as _;
use fen_book::loan::event::EventId as _;
use fen_book::loan::event::EventKind as _;
use fen_book::loan::fees as _;
use fen_book::loan::fees::FeeRule as _;
use fen_book::loan::fees::Fees as _;
use fen_book::loan::fees::LateFee as _;
use fen_book::loan::holidays as _;
use fen_book::loan::holidays::HOLIDAYS_MAX as _;
use fen_book::loan::holidays::Holidays as _;
use fen_book::loan::holidays::Roll as _;
use fen_book::loan::holidays::WEEKDAYS as _;
use fen_book::loan::life as _;
use fen_book::loan::life::Charged as _;
use fen_book::loan::life::ChargedOff as _;
use fen_book::loan::life::Effect as _;
use fen_book::loan::life::Life as _;
use fen_book::loan::life::Sold as _;
use fen_book::loan::life::Watched as _;
use fen_book::loan::loans as _;
use fen_book::loan::loans::Loan as _;
use fen_book::loan::loans::Loans as _;
use fen_book::loan::money as _;
use fen_book::loan::money::Component as _;
use fen_book::loan::money::MONEY_MAX as _;
use fen_book::loan::money::Money as _;
use fen_book::loan::money::Parts as _;
use fen_book::loan::order as _;
use fen_book::loan::order::DUE as _;
use fen_book::loan::order::Facts as _;
use fen_book::loan::order::LoanAct as _;
use fen_book::loan::order::LoanId as _;
use fen_book::loan::order::LoanOrder as _;
use fen_book::loan::order::Opening as _;
use fen_book::loan::order::Reschedule as _;
use fen_book::loan::portfolio as _;
use fen_book::loan::portfolio::AGEING as _;
use fen_book::loan::portfolio::Portfolio as _;
use fen_book::loan::portfolio::ProductPortfolio as _;
use fen_book::loan::portfolio::Slice as _;
use fen_book::loan::portfolio::Vintage as _;
use fen_book::loan::position as _;
use fen_book::loan::position::Standing as _;
use fen_book::loan::position::next_change as _;
use fen_book::loan::position::position as _;
use fen_book::loan::position::standing as _;
use fen_book::loan::position::watch_ends as _;
use fen_book::loan::product as _;
use fen_book::loan::product::Band as _;
use fen_book::loan::product::FUNDERS_MAX as _;
use fen_book::loan::product::Funder as _;
use fen_book::loan::product::Limits as _;
use fen_book::loan::product::LineKind as _;
use fen_book::loan::product::PRODUCTS_MAX as _;
use fen_book::loan::product::Product as _;
use fen_book::loan::product::ProductId as _;
use fen_book::loan::product::REGIONS_MAX as _;
use fen_book::loan::product::StatedTerms as _;
use fen_book::loan::product_status as _;
use fen_book::loan::product_status::ProductStatus as _;
use fen_book::loan::row as _;
use fen_book::loan::row::Level as _;
use fen_book::loan::row::Row as _;
use fen_book::loan::row::RowKind as _;
use fen_book::loan::share as _;
use fen_book::loan::share::share_of as _;
use fen_book::loan::share::split as _;
use fen_book::loan::status as _;
use fen_book::loan::status::LoanStatus as _;
use fen_book::loan::subsidy as _;
use fen_book::loan::subsidy::Compensation as _;
use fen_book::loan::subsidy::Subsidy as _;
use fen_book::loan::view as _;
use fen_book::loan::view::GivenUp as _;
use fen_book::loan::view::LoanState as _;
use fen_book::loan::view::LoanView as _;
use fen_book::movement as _;
use fen_book::movement::AccountSide as _;
use fen_book::movement::Movement as _;
use fen_book::non_money as _;
use fen_book::non_money::AGREEMENT_CODE as _;
use fen_book::non_money::Applied as _;
use fen_book::non_money::BODY_MAX as _;
use fen_book::non_money::BUSINESS_DATE_CODE as _;
use fen_book::non_money::CALLER_CODE as _;
use fen_book::non_money::DEPOSIT_PRODUCT_CODE as _;
use fen_book::non_money::FILE_CODE as _;
use fen_book::non_money::GRANTS_CODE as _;
use fen_book::non_money::LIMIT_CODE as _;
use fen_book::non_money::NON_MONEY_RECORDS_MAX as _;
use fen_book::non_money::NonMoneyReader as _;
use fen_book::non_money::NonMoneyRecord as _;
use fen_book::non_money::PRODUCT_CODE as _;
use fen_book::non_money::Piece as _;
use fen_book::non_money::last_in as _;
use fen_book::opening as _;
use fen_book::opening::AccountOpening as _;
use fen_book::opening::ChainEnd as _;
use fen_book::opening::LimitChange as _;
use fen_book::pages as _;
use fen_book::pages::PAGE_BYTES as _;
use fen_book::pages::PageCopy as _;
use fen_book::pages::PagedTable as _;
use fen_book::pages::Record as _;
use fen_book::pages::page_bytes as _;
use fen_book::pages::per_page as _;
use fen_book::payment_files as _;
use fen_book::payment_files::Acceptance as _;
use fen_book::payment_files::BATCHES_MAX as _;
use fen_book::payment_files::BatchEntry as _;
use fen_book::payment_files::BatchFile as _;
use fen_book::payment_files::BatchOrder as _;
use fen_book::payment_files::BatchProgress as _;
use fen_book::payment_files::BatchReply as _;
use fen_book::payment_files::BatchState as _;
use fen_book::payment_files::BatchStatus as _;
use fen_book::payment_files::Batches as _;
use fen_book::payment_files::Decision as _;
use fen_book::payment_files::INSTRUCTIONS_MAX as _;
use fen_book::payment_files::Instruction as _;
use fen_book::payment_files::Instructions as _;
use fen_book::payment_files::Next as _;
use fen_book::payment_files::PAUSE_NANOSECONDS as _;
use fen_book::payment_files::Standing as _;
use fen_book::payment_files::TEXT_BYTES_MAX as _;
use fen_book::payment_files::Which as _;
use fen_book::pendings as _;
use fen_book::pendings::Pending as _;
use fen_book::pendings::Pendings as _;
use fen_book::prefetch as _;
use fen_book::prefetch::Named as _;
use fen_book::prefetch::Prefetch as _;
use fen_book::purpose as _;
use fen_book::purpose::LATE_ENTRY_CODE as _;
use fen_book::purpose::LATE_ENTRY_REFERENCE as _;
use fen_book::purpose::PayeeElsewhere as _;
use fen_book::purpose::PaymentStep as _;
use fen_book::purpose::REST_CODE as _;
use fen_book::purpose::register as _;
use fen_book::purpose::register::HOLDS_MAX as _;
use fen_book::purpose::register::Held as _;
use fen_book::purpose::register::PARTIES_MAX as _;
use fen_book::purpose::register::Purposes as _;
use fen_book::purpose::register::Standing as _;
use fen_book::purpose::rule as _;
use fen_book::purpose::rule::PAYEES_MAX as _;
use fen_book::purpose::rule::SpendingRule as _;
use fen_book::quantity as _;
use fen_book::quantity::AccountId as _;
use fen_book::quantity::AccountSlot as _;
use fen_book::quantity::Amount as _;
use fen_book::quantity::BusinessDate as _;
use fen_book::quantity::Code as _;
use fen_book::quantity::LedgerCode as _;
use fen_book::quantity::NANOSECONDS_PER_SECOND as _;
use fen_book::quantity::RecordNumber as _;
use fen_book::quantity::STAMP_MAX as _;
use fen_book::quantity::Stamp as _;
use fen_book::quantity::TimeoutSeconds as _;
use fen_book::quantity::TransferId as _;
use fen_book::read as _;
use fen_book::read::Entry as _;
use fen_book::read::Position as _;
use fen_book::read::StampRange as _;
use fen_book::receivables as _;
use fen_book::receivables::AMOUNT_MAX as _;
use fen_book::receivables::CODES as _;
use fen_book::receivables::DISCOUNT_CODE as _;
use fen_book::receivables::DISCOUNT_INCOME_CODE as _;
use fen_book::receivables::DUE_CODE as _;
use fen_book::receivables::PARTS_MAX as _;
use fen_book::receivables::RECOURSE_CODE as _;
use fen_book::receivables::SALE_CODE as _;
use fen_book::receivables::discount_income as _;
use fen_book::receivables::is_discount_income as _;
use fen_book::receivables::order as _;
use fen_book::receivables::order::LateTerms as _;
use fen_book::receivables::order::Passing as _;
use fen_book::receivables::order::ReceivableAct as _;
use fen_book::receivables::order::ReceivableOrder as _;
use fen_book::receivables::register as _;
use fen_book::receivables::register::Receivables as _;
use fen_book::receivables::status as _;
use fen_book::receivables::status::ReceivableStatus as _;
use fen_book::receivables::view as _;
use fen_book::receivables::view::HandoverView as _;
use fen_book::receivables::view::Holding as _;
use fen_book::receivables::view::How as _;
use fen_book::receivables::view::ReceivableView as _;
use fen_book::reversal as _;
use fen_book::reversal::TRIES_MAX as _;
use fen_book::reversal::further_reversal_id as _;
use fen_book::reversal::returned_payment as _;
use fen_book::reversal::reversal_id as _;
use fen_book::reversal::takes_back as _;
use fen_book::slots as _;
use fen_book::slots::SlotIndex as _;
use fen_book::slots::hash_of as _;
use fen_book::snapshot as _;
use fen_book::snapshot::Frozen as _;
use fen_book::snapshot::Header as _;
use fen_book::snapshot::Restore as _;
use fen_book::snapshot::SNAPSHOT_VERSION as _;
use fen_book::snapshot::Table as _;
use fen_book::snapshot::TablePage as _;
use fen_book::status as _;
use fen_book::status::CreateAccountStatus as _;
use fen_book::status::CreateTransferStatus as _;
use fen_book::status::SetLimitStatus as _;
use fen_book::tail as _;
use fen_book::tail::Tail as _;
use fen_book::transfer as _;
use fen_book::transfer::EXCHANGE_CODE as _;
use fen_book::transfer::LATE_ENTRY_CODE as _;
use fen_book::transfer::LATE_ENTRY_REFERENCE as _;
use fen_book::transfer::Transfer as _;
use fen_book::transfer::TransferFlags as _;

// fen_proof
item! { fen_proof::Checked: variants(Consistency, Digest, Inclusion) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_proof::Consistency: fields(newer, older, path) members(to_text) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_proof::Inclusion: fields(index, note, path, record) members(to_text) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_proof::ProofFault: variants(GoesBack, IndexBeyondTree, Key, Malformed, NotAnExtension, OlderIsLarger, Origin, OtherKey, PathLength, RecordNotInTree, Signature, Spelling, TwoHistories, TwoLedgers, Unbalanced, UnknownKind) traits(Clone, Debug, Display, Eq, Error, PartialEq) }
item! { fen_proof::digest::DecimalSum: members(parse) traits(Clone, Debug, Display, Eq, PartialEq) }
item! { fen_proof::digest::Digest: fields(books, clock, date, head, identity, origin, totals) members(open, read_unchecked, sign, to_text) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_proof::digest::DigestTotals: fields(accounts, credits_pending, credits_posted, debits_pending, debits_posted, ledger) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_proof::excerpt::Excerpt: fields(first, note, path, records) members(check, is_one, to_text) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_proof::note::PublicKey: members(name, parse) traits(Clone, Debug, Display, Eq, PartialEq) }
item! { fen_proof::note::SigningKey: members(from_seed, generate, parse, public, sign, to_secret_text) traits(Debug) }
item! { fen_proof::tree::TreeHash: members(bytes, empty, leaf, new, node) traits(Clone, Copy, Debug, Display, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_proof::tree::TreeHead: fields(root, size) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_proof::tree::WholeTree: members(new, root, whole) }
use fen_proof::Checked as _;
use fen_proof::Consistency as _;
use fen_proof::DecimalSum as _;
use fen_proof::Digest as _;
use fen_proof::DigestTotals as _;
use fen_proof::Excerpt as _;
use fen_proof::Inclusion as _;
use fen_proof::LedgerTotals as _;
use fen_proof::ProofFault as _;
use fen_proof::PublicKey as _;
use fen_proof::RECORD_BYTES as _;
use fen_proof::SigningKey as _;
use fen_proof::Sum as _;
use fen_proof::TreeHash as _;
use fen_proof::check as _;
use fen_proof::digest as _;
use fen_proof::digest::DecimalSum as _;
use fen_proof::digest::Digest as _;
use fen_proof::digest::DigestTotals as _;
use fen_proof::digest::LedgerTotals as _;
use fen_proof::digest::Sum as _;
use fen_proof::digest::TOTALS_MAX as _;
use fen_proof::digest::origin as _;
use fen_proof::excerpt as _;
use fen_proof::excerpt::Excerpt as _;
use fen_proof::note as _;
use fen_proof::note::PublicKey as _;
use fen_proof::note::SIGNATURES_MAX as _;
use fen_proof::note::SigningKey as _;
use fen_proof::note::open as _;
use fen_proof::tree as _;
use fen_proof::tree::Head as _;
use fen_proof::tree::LEAVES_MAX as _;
use fen_proof::tree::NEIGHBOURS_MAX as _;
use fen_proof::tree::Subtrees as _;
use fen_proof::tree::TreeHash as _;
use fen_proof::tree::TreeHead as _;
use fen_proof::tree::WholeTree as _;
use fen_proof::tree::check_consistency as _;
use fen_proof::tree::check_inclusion as _;
use fen_proof::tree::check_neighbours as _;
use fen_proof::tree::consistency as _;
use fen_proof::tree::inclusion as _;
use fen_proof::tree::neighbours as _;
use fen_proof::tree::root as _;

// fen_ledger
item! { fen_ledger::AsyncLedger: members(agreements, batch, carry_out, create_accounts, create_transfers, create_transfers_with_balances, end_chains, ledger, loans, open_accounts, set_limits) traits(Clone, Debug) }
item! { fen_ledger::Audit: fields(accounts, burned_ids, expiries, faults, ledgers, loans, open_pendings, transfers) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::AuditPlace:  }
item! { fen_ledger::Body: variants(Accounts, Agreements, Batch, Behave, Caller, ChainEnds, Limits, Loans, Openings, Pulse, Transfers, TransfersWithBalances) members(command) traits(Clone, Debug) }
item! { fen_ledger::Cursor: members(behind, stamp) traits(Clone, Copy, Debug, Display, Eq, PartialEq) }
item! { fen_ledger::Direction: variants(NewestFirst, OldestFirst) members(is_reversed) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::Fault: variants(ClockAtItsEnd, ClockIsNotOurs, Cursor, Damaged, DiskFull, Open, Stopped, TooLarge, TooManyEvents, Unreadable) members(is_worth_trying_again, remedy) traits(Clone, Debug, Display, Error) }
item! { fen_ledger::Ledger: members(account_balances, account_transfers, accounts_as_of, actor, agreements, asked_by, audit, batch, batches, begin_of, business_date, clock, commands, create_accounts, create_transfers, create_transfers_with_balances, day_end_status, digest, end_chains, export, feed, history_head, in_memory, indexed, loan_postings, loans, lookup_accounts, lookup_deposits, lookup_loans, lookup_positions, lookup_receivables, lookup_rules, lookup_transfers, open_accounts, open_on, opened_by, passed_over, portfolio, query_accounts, query_transfers, receivables_of, record_tree, recovery, search_accounts, search_transfers, set_limits, standing, statement, submit, tick, trial_balance, trial_balance_as_of, try_submit, turnover, unreadable_entries) traits(Debug) }
item! { fen_ledger::LedgerTotals: fields(accounts, credits_pending, credits_posted, debits_pending, debits_posted) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::Options: fields(checkpoint_bytes, queue_commands_max, secondary_indexes) traits(Clone, Debug, Default) }
item! { fen_ledger::Recovery: fields(checkpoint_index, cut_a_torn_write, newest_checkpoint_was_damaged, replayed_entries) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::Refused: fields(events, refused) traits(Clone, Debug, Display, Eq, Error, PartialEq) }
item! { fen_ledger::Remedy: variants(CallTheOperator, CorrectTheRequest, OpenAgain, SendAgain, SendLess) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_ledger::SealedAudit: members(add_up, finish, known_accounts, new) }
item! { fen_ledger::Ticket: members(wait, wait_until) }
item! { fen_ledger::Total: members(add, exclude, get, include) traits(Clone, Copy, Debug, Default, Display, Eq, Ord, PartialEq, PartialOrd) }
item! { fen_ledger::UnreadableEntry: fields(index, kind, reason) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_ledger::actor::Actor<'static>: members(agreements, batch, create_accounts, create_transfers, create_transfers_with_balances, end_chains, loans, name, open_accounts, set_limits, submit, try_submit) traits(Clone, Debug) }
item! { fen_ledger::agreements::AccountRules: fields(customer, standing) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_ledger::as_of::AsOf<'static>: members(accounts, close) }
item! { fen_ledger::checkpoint::Checkpoint<'static>: fields(beside, chunk, header) }
item! { fen_ledger::checkpoint::CheckpointWork: variants(Begin, End, Pages) }
item! { fen_ledger::clock::SystemClock: traits(Clone, Copy, Debug, Default) }
item! { fen_ledger::export::Export<'static>:  }
item! { fen_ledger::export::ExportAsked: fields(accounts, ledgers, period) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::export::ExportLine: fields(booked_on, number, record, value_on) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_ledger::export::ExportPage: fields(below, faults, lines, next) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::export::PageAsked: fields(below, from, lines_max) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::export::RecordKind: variants(Expired, Pending, PostPending, Posted, VoidPending) members(name, of) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_ledger::feed::Change: variants(Applied, Burned, Expired, Opened, Transfer) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_ledger::feed::FeedAsked: fields(code, from, ledger, limit, product) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::feed::FeedPage: fields(changes, gaps, is_end, next) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::feed::FeedPosition: members(BEGIN, behind) traits(Clone, Copy, Debug, Default, Display, Eq, Ord, PartialEq, PartialOrd) }
item! { fen_ledger::feed::Gap: fields(reason, records) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_ledger::passed_over::PassedOver: fields(entry, op, reason, set_aside) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_ledger::proof::Content: variants(Totals, TotalsAndBooks) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_ledger::proof::Excerpt: fields(first, path, records) traits(Clone, Debug) }
item! { fen_ledger::proof::HistoryHead: fields(books, business_date, clock, head, identity, ledgers) traits(Clone, Debug) }
item! { fen_ledger::proof::RecordTree<'static>: members(consistency, excerpt, excerpt_of, find, find_order, inclusion, root, size) }
item! { fen_ledger::reports::DayEndStatus: fields(business_date, last_closed) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::reports::TrialBalance: members(add, include, into_lines) traits(Clone, Debug, Default) }
item! { fen_ledger::reports::TrialBalanceLine: fields(accounts, code, credit_balances, credits, debit_balances, debits, ledger, role) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::search::AccountSearch: fields(code, credits_pending, credits_posted, customer, debits_pending, debits_posted, direction, flags, flags_without, holders, id, ledger, limit, timestamp, user_data_128, user_data_32, user_data_64) members(finds, finds_balances) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::search::FoundTransfers: fields(faults, transfers) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::search::Holders: variants(Anyone, Bank, Customers) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::search::TransferSearch: fields(account_id, amount, code, credit_account_id, debit_account_id, direction, flags, flags_without, id, ledger, limit, pending_id, timeout, timestamp, user_data_128, user_data_32, user_data_64) members(finds) traits(Clone, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::shard::CheckpointHeader: fields(applied, book, replay_from, version) traits(Clone, Copy, Debug, Default) }
item! { fen_ledger::shard::Shard: members(applied, apply, asked_by, audit, audit_lives, audit_place, audit_sums, behave, book, chunk_is_sealed, digest, find_record, forget_sent, freeze, journal, moves_between_shards, pays_elsewhere, pays_what_is_due, replay_from, restore, restore_beside, serve, set_aside_in_day_end, set_repairer, split_loans, tail_start, take_day_end_bytes, take_frozen, take_full_chunks, takes_steps, tell_grants) }
item! { fen_ledger::statement::Period: variants(All, Booked, Stamps, Valued) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::statement::Statement: fields(account, closing, faults, lines, next, opening) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_ledger::statement::StatementAsked: fields(account_id, after, direction, limit, period) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_ledger::statement::StatementLine: fields(balances, booked_on, number, transfer, value_on) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_ledger::turnover::Split: variants(Days, Whole) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::turnover::Turnover: fields(code, date, ledger, posted, posted_count, reserved, reserved_count) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::turnover::TurnoverAsked: fields(account_id, code, ledger, period, split) traits(Clone, Copy, Debug, Default, Eq, PartialEq) }
item! { fen_ledger::turnover::Turnovers: fields(faults, lines) traits(Clone, Debug, Default, Eq, PartialEq) }
use fen_ledger::Account as _;
use fen_ledger::AccountFilter as _;
use fen_ledger::AccountFlags as _;
use fen_ledger::AccountId as _;
use fen_ledger::AccountOpening as _;
use fen_ledger::AccountSearch as _;
use fen_ledger::Actor as _;
use fen_ledger::AllCreated as _;
use fen_ledger::Amount as _;
use fen_ledger::Answer as _;
use fen_ledger::AsyncLedger as _;
use fen_ledger::Audit as _;
use fen_ledger::AuditPlace as _;
use fen_ledger::BalanceLine as _;
use fen_ledger::Balances as _;
use fen_ledger::BatchEntry as _;
use fen_ledger::BatchOrder as _;
use fen_ledger::BatchReply as _;
use fen_ledger::Body as _;
use fen_ledger::BusinessDate as _;
use fen_ledger::CHECKPOINT_FOLDER as _;
use fen_ledger::ChainEnd as _;
use fen_ledger::ChainOutcome as _;
use fen_ledger::Change as _;
use fen_ledger::Clock as _;
use fen_ledger::Code as _;
use fen_ledger::Coming as _;
use fen_ledger::CreateAccountStatus as _;
use fen_ledger::CreateTransferStatus as _;
use fen_ledger::Cursor as _;
use fen_ledger::DATA_FORMAT as _;
use fen_ledger::Direction as _;
use fen_ledger::EVENTS_MAX as _;
use fen_ledger::Fault as _;
use fen_ledger::FeedAsked as _;
use fen_ledger::FeedPage as _;
use fen_ledger::FeedPosition as _;
use fen_ledger::FoundTransfers as _;
use fen_ledger::Instructions as _;
use fen_ledger::LIVES as _;
use fen_ledger::LOCAL as _;
use fen_ledger::Ledger as _;
use fen_ledger::LedgerCode as _;
use fen_ledger::LedgerTotals as _;
use fen_ledger::LimitChange as _;
use fen_ledger::LoanCommand as _;
use fen_ledger::LoanId as _;
use fen_ledger::LoanReply as _;
use fen_ledger::LoanView as _;
use fen_ledger::OpenPending as _;
use fen_ledger::OpeningStatus as _;
use fen_ledger::Options as _;
use fen_ledger::Outcome as _;
use fen_ledger::PassedOver as _;
use fen_ledger::Period as _;
use fen_ledger::Position as _;
use fen_ledger::QueryFilter as _;
use fen_ledger::Receipt as _;
use fen_ledger::Recovery as _;
use fen_ledger::Refused as _;
use fen_ledger::Remedy as _;
use fen_ledger::Reply as _;
use fen_ledger::STAMP_MAX as _;
use fen_ledger::SealedAudit as _;
use fen_ledger::SetLimitStatus as _;
use fen_ledger::Split as _;
use fen_ledger::Stamp as _;
use fen_ledger::Statement as _;
use fen_ledger::StatementAsked as _;
use fen_ledger::StatementLine as _;
use fen_ledger::SystemClock as _;
use fen_ledger::Ticket as _;
use fen_ledger::TimeoutSeconds as _;
use fen_ledger::Total as _;
use fen_ledger::Transfer as _;
use fen_ledger::TransferFlags as _;
use fen_ledger::TransferId as _;
use fen_ledger::TransferSearch as _;
use fen_ledger::Turnover as _;
use fen_ledger::TurnoverAsked as _;
use fen_ledger::Turnovers as _;
use fen_ledger::UnreadableEntry as _;
use fen_ledger::Which as _;
use fen_ledger::actor as _;
use fen_ledger::actor::Actor as _;
use fen_ledger::actor::LOCAL as _;
use fen_ledger::actor::asked_by as _;
use fen_ledger::actor::opened_by as _;
use fen_ledger::agreements as _;
use fen_ledger::agreements::AGREEMENT_ORDERS_MAX as _;
use fen_ledger::agreements::AccountRules as _;
use fen_ledger::agreements::AgreementAct as _;
use fen_ledger::agreements::AgreementCommand as _;
use fen_ledger::agreements::AgreementOrder as _;
use fen_ledger::agreements::AgreementStatus as _;
use fen_ledger::agreements::AnnualRate as _;
use fen_ledger::agreements::Charges as _;
use fen_ledger::agreements::Correction as _;
use fen_ledger::agreements::Customer as _;
use fen_ledger::agreements::CustomerRecord as _;
use fen_ledger::agreements::DecidedLoan as _;
use fen_ledger::agreements::DepositProduct as _;
use fen_ledger::agreements::DepositStatus as _;
use fen_ledger::agreements::DepositTerms as _;
use fen_ledger::agreements::DepositView as _;
use fen_ledger::agreements::HandoverView as _;
use fen_ledger::agreements::Held as _;
use fen_ledger::agreements::Holding as _;
use fen_ledger::agreements::LateTerms as _;
use fen_ledger::agreements::Passing as _;
use fen_ledger::agreements::Posting as _;
use fen_ledger::agreements::PostingEvery as _;
use fen_ledger::agreements::ReceivableAct as _;
use fen_ledger::agreements::ReceivableOrder as _;
use fen_ledger::agreements::ReceivableStatus as _;
use fen_ledger::agreements::ReceivableView as _;
use fen_ledger::agreements::SpendingRule as _;
use fen_ledger::agreements::Standing as _;
use fen_ledger::agreements::Sweep as _;
use fen_ledger::agreements::Term as _;
use fen_ledger::agreements::Tier as _;
use fen_ledger::agreements::TierRule as _;
use fen_ledger::agreements::Withholding as _;
use fen_ledger::as_of as _;
use fen_ledger::as_of::AsOf as _;
use fen_ledger::as_of::accounts_as_of as _;
use fen_ledger::as_of::look_as_of as _;
use fen_ledger::bank_account as _;
use fen_ledger::checkpoint as _;
use fen_ledger::checkpoint::Checkpoint as _;
use fen_ledger::checkpoint::CheckpointWork as _;
use fen_ledger::checkpoint::draft as _;
use fen_ledger::checkpoint::write as _;
use fen_ledger::clock as _;
use fen_ledger::clock::Clock as _;
use fen_ledger::clock::SystemClock as _;
use fen_ledger::control_role as _;
use fen_ledger::deposit_posting as _;
use fen_ledger::deposit_role as _;
use fen_ledger::export as _;
use fen_ledger::export::Export as _;
use fen_ledger::export::ExportAsked as _;
use fen_ledger::export::ExportLine as _;
use fen_ledger::export::ExportPage as _;
use fen_ledger::export::LINES_MAX as _;
use fen_ledger::export::PageAsked as _;
use fen_ledger::export::RecordKind as _;
use fen_ledger::export::export as _;
use fen_ledger::export::page as _;
use fen_ledger::feed as _;
use fen_ledger::feed::CHANGES_MAX as _;
use fen_ledger::feed::Change as _;
use fen_ledger::feed::FeedAsked as _;
use fen_ledger::feed::FeedPage as _;
use fen_ledger::feed::FeedPosition as _;
use fen_ledger::feed::Gap as _;
use fen_ledger::feed::LOOKED_AT_MAX as _;
use fen_ledger::feed::page as _;
use fen_ledger::history as _;
use fen_ledger::history::TailPart as _;
use fen_ledger::history::account_balances as _;
use fen_ledger::history::account_transfers as _;
use fen_ledger::history::lookup as _;
use fen_ledger::history::lookup_transfers as _;
use fen_ledger::history::only_transfers as _;
use fen_ledger::history::query as _;
use fen_ledger::history::query_transfers as _;
use fen_ledger::history::tail_balances as _;
use fen_ledger::history::tail_lookup as _;
use fen_ledger::history::tail_query as _;
use fen_ledger::history::tail_transfers as _;
use fen_ledger::lending as _;
use fen_ledger::lending::Accrual as _;
use fen_ledger::lending::Allocation as _;
use fen_ledger::lending::Amortisation as _;
use fen_ledger::lending::Band as _;
use fen_ledger::lending::ChargeKind as _;
use fen_ledger::lending::Classes as _;
use fen_ledger::lending::Compensation as _;
use fen_ledger::lending::DUE as _;
use fen_ledger::lending::Day as _;
use fen_ledger::lending::DayCount as _;
use fen_ledger::lending::DayEndReply as _;
use fen_ledger::lending::Direction as _;
use fen_ledger::lending::DownPaymentFrom as _;
use fen_ledger::lending::EventId as _;
use fen_ledger::lending::Facts as _;
use fen_ledger::lending::FeeRule as _;
use fen_ledger::lending::Fees as _;
use fen_ledger::lending::FlatBase as _;
use fen_ledger::lending::Funder as _;
use fen_ledger::lending::Grace as _;
use fen_ledger::lending::Holidays as _;
use fen_ledger::lending::InAdvance as _;
use fen_ledger::lending::InterestMethod as _;
use fen_ledger::lending::InterestOn as _;
use fen_ledger::lending::LateFee as _;
use fen_ledger::lending::LaterDraws as _;
use fen_ledger::lending::Limits as _;
use fen_ledger::lending::LineKind as _;
use fen_ledger::lending::LoanAct as _;
use fen_ledger::lending::LoanCommand as _;
use fen_ledger::lending::LoanId as _;
use fen_ledger::lending::LoanOrder as _;
use fen_ledger::lending::LoanReply as _;
use fen_ledger::lending::LoanState as _;
use fen_ledger::lending::LoanStatus as _;
use fen_ledger::lending::LoanView as _;
use fen_ledger::lending::MONEY_MAX as _;
use fen_ledger::lending::Money as _;
use fen_ledger::lending::ORDERS_MAX as _;
use fen_ledger::lending::Opening as _;
use fen_ledger::lending::Percent as _;
use fen_ledger::lending::Period as _;
use fen_ledger::lending::PeriodUnit as _;
use fen_ledger::lending::Prepayment as _;
use fen_ledger::lending::Product as _;
use fen_ledger::lending::ProductId as _;
use fen_ledger::lending::ProductStatus as _;
use fen_ledger::lending::Rate as _;
use fen_ledger::lending::RateBasis as _;
use fen_ledger::lending::Reschedule as _;
use fen_ledger::lending::Roll as _;
use fen_ledger::lending::Rounding as _;
use fen_ledger::lending::RoundingMode as _;
use fen_ledger::lending::SettlementDay as _;
use fen_ledger::lending::StatedTerms as _;
use fen_ledger::lending::Subsidy as _;
use fen_ledger::lending::Target as _;
use fen_ledger::loan_posting as _;
use fen_ledger::loan_postings as _;
use fen_ledger::loan_postings::bank_account as _;
use fen_ledger::loan_postings::control_role as _;
use fen_ledger::loan_postings::loan_posting as _;
use fen_ledger::loan_postings::loan_postings as _;
use fen_ledger::lookup as _;
use fen_ledger::lookup::accounts_of as _;
use fen_ledger::lookup::customer_of as _;
use fen_ledger::lookup::feed as _;
use fen_ledger::passed_over as _;
use fen_ledger::passed_over::PassedOver as _;
use fen_ledger::passed_over::op as _;
use fen_ledger::past as _;
use fen_ledger::past::Past as _;
use fen_ledger::proof as _;
use fen_ledger::proof::Content as _;
use fen_ledger::proof::Excerpt as _;
use fen_ledger::proof::HistoryHead as _;
use fen_ledger::proof::RecordTree as _;
use fen_ledger::proof::history_head as _;
use fen_ledger::proof::record_tree as _;
use fen_ledger::receivable_posting as _;
use fen_ledger::reports as _;
use fen_ledger::reports::AGEING as _;
use fen_ledger::reports::DayEndStatus as _;
use fen_ledger::reports::Portfolio as _;
use fen_ledger::reports::ProductPortfolio as _;
use fen_ledger::reports::Slice as _;
use fen_ledger::reports::TrialBalance as _;
use fen_ledger::reports::TrialBalanceLine as _;
use fen_ledger::reports::Vintage as _;
use fen_ledger::reports::accounts as _;
use fen_ledger::reports::day_end_status as _;
use fen_ledger::reports::trial_balance_as_of as _;
use fen_ledger::search as _;
use fen_ledger::search::AccountSearch as _;
use fen_ledger::search::Bounds as _;
use fen_ledger::search::FOUND_MAX as _;
use fen_ledger::search::FoundTransfers as _;
use fen_ledger::search::Holders as _;
use fen_ledger::search::TransferSearch as _;
use fen_ledger::search::accounts as _;
use fen_ledger::search::booked_in as _;
use fen_ledger::search::transfers as _;
use fen_ledger::shard as _;
use fen_ledger::shard::CHECKPOINT_VERSION as _;
use fen_ledger::shard::CheckpointHeader as _;
use fen_ledger::shard::Mender as _;
use fen_ledger::shard::OTHER_TABLES as _;
use fen_ledger::shard::Repairer as _;
use fen_ledger::shard::Shard as _;
use fen_ledger::shard::touched_ids as _;
use fen_ledger::statement as _;
use fen_ledger::statement::LINES_MAX as _;
use fen_ledger::statement::Period as _;
use fen_ledger::statement::Statement as _;
use fen_ledger::statement::StatementAsked as _;
use fen_ledger::statement::StatementLine as _;
use fen_ledger::statement::statement as _;
use fen_ledger::turnover as _;
use fen_ledger::turnover::DAYS_MAX as _;
use fen_ledger::turnover::Split as _;
use fen_ledger::turnover::Turnover as _;
use fen_ledger::turnover::TurnoverAsked as _;
use fen_ledger::turnover::Turnovers as _;
use fen_ledger::turnover::turnover as _;

// fen_api
item! { fen_api::BatchingDelay: members(expected, sets_out) traits(Debug, Default) }
item! { fen_api::Client: members(access, account_balances, account_transfers, add_node, add_shard, archive, archive_to, asked_by, batch, batches, bearing, begin_backup, consistency, create_accounts, create_transfers, create_transfers_with_balances, day_end_status, deposits, drain, end_chains, erase_texts, execute, export, feed, fence, general_ledger, giving_reason, heads, health, inclusion, inclusion_of_order, inclusion_with_caller, init, init_with_replicas, keep_texts, list_texts, loan_postings, loans, loans_of, lookup_accounts, lookup_loans, lookup_positions, lookup_transfers, lost, move_node, move_replica, moved, new, note_backup, open_accounts, opened_by, over, plan, portfolio, position, promote, query_accounts, query_transfers, reaching_somebody_within, read_backup, read_texts, releases, remove_node, replace_node, report, restart, search_accounts, search_transfers, set_limits, standing, statement, status, submit, telling_age, transfer_leader, trial_balance, turnover, upgrade, verify) traits(Clone) }
item! { fen_api::ClientOptions: fields(attempt, patience, security) traits(Clone, Debug, Default) }
item! { fen_api::ClientSecurity: fields(authority, certificate, key, server_name) members(for_token, in_folder) traits(Clone, Debug) }
item! { fen_api::Network: members(client, in_order, on) }
item! { fen_api::Token: members(from_environment, in_file, new) traits(Clone, Debug) }
item! { fen_api::fault::ClientFault: variants(Garbled, NoRoom, Refused, Setup, Unreachable) traits(Clone, Debug, Display, Error) }
item! { fen_api::feed::Feed: members(page) }
item! { fen_api::records::PackedResult: fields(status, timestamp) traits(Clone, Copy, Debug, Eq, PartialEq) }
item! { fen_api::report::ClusterReport: fields(reports, standing) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::report::Event: fields(at_ms, kind, text) members(kind, set_kind) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::report::EventKind: variants(Leader, Order, Peer, Refusal) members(from_i32, is_valid, name) traits(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd) }
item! { fen_api::report::NodeReport: fields(events, health, samples, status) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::report::Sample: fields(at_ms, disk_free_bytes, entries, lag_entries, lasts_ms, latency_p99_us, memory_bytes, processor_ms, transfers) traits(Clone, Copy, Debug, Default, PartialEq) }
item! { fen_api::standing::Standing: fields(groups, has_left, healths, plan, releases, reply, silent) members(commits, is_well, of, spare_nodes, troubles, versions) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::troubles::Problem: fields(help, what) traits(Clone, Debug, Eq, PartialEq) }
item! { fen_api::wire::AccessReply: fields(json) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::AccessRequest: fields(json) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Account: fields(code, credits_pending, credits_posted, debits_pending, debits_posted, flags, id, ledger, timestamp, user_data_128, user_data_32, user_data_64) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::AccountFilter: fields(account_id, code, credits, debits, limit, reversed, timestamp_max, timestamp_min, user_data_128, user_data_32, user_data_64) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::AccountOpening: fields(account, contra_account_id, limit, opening_credit, opening_debit, transfer_id) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::AccountSearch: fields(after, code, credits_pending, credits_posted, customer, debits_pending, debits_posted, flags, flags_without, id, ledger, limit, newest_first, period, user_data_128, user_data_32, user_data_64) members(customer) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Accounts: fields(found) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::AccountsPart: fields(accounts, own) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::AddShardRequest: fields(from, group, nodes) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Applied: fields(about, code, command, day, ledger, product_id, timestamp) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ArchiveHealth: fields(behind_ms, fault, group) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ArchiveReply: fields(members) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::ArchiveRequest: fields(before) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ArchiveToRequest: fields(before, to) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BackupNoted: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BackupPages: fields(ids) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BackupPart: fields(group, node) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BackupPiece: fields(content, size) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BackupPieceRequest: fields(group, node, picture, what) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BackupReply: fields(cluster_id, directory, faults, is_checked, parts, picture) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::BackupRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BackupTakenRequest: fields(at_ms, is_checked) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BalanceLine: fields(credits_pending, credits_posted, debits_pending, debits_posted, timestamp) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BalanceLines: fields(lines) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Balances: fields(credits_pending, credits_posted, debits_pending, debits_posted) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchDecision: fields(key, posts) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchEntry: fields(cancelled_by, changed_at, file, goes_from, goes_since, next_on, progress, released_by, state, state_name, submitted_at) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchFile: fields(acceptance, content, first_on, format, initiator, items, key, ledger, message_id, needs_release, submitted_by, sum) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchList: fields(business_date, entries) members(business_date) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::BatchOrder: fields(order) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchProgress: fields(position, refused, taken, taken_sum) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchQuery: fields(after, limit, message_id) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchReply: fields(entry, result) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchReport: fields(key, next, progress) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::BatchWord: fields(by, key) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ChainEnd: fields(flags, id, pending_id) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ChainResult: fields(members, name, status, timestamp) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ChainResults: fields(results) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Change: fields(position, shard, what) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ChangeReply: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ClearingAccount: fields(account, arrived, arrived_mark, mark, settled) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ClearingPart: fields(accounts, cut, under_way) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Command: fields(json) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::CommandReply: fields(json) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ConsistencyReply: fields(newer_root, older_root, path, records) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ConsistencyRequest: fields(newer, older, shard) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::CreateAccountsRequest: fields(accounts) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::CreateTransfersRequest: fields(transfers) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::CutStep: fields(account, leg, posted, record) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::DayEnd: fields(business_date, is_done, loans, result) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::DayEndStatus: fields(business_date, last_closed, last_closed_at) members(business_date, last_closed) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::DayEndStatusRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Days: fields(first, last) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::EndChainsRequest: fields(ends) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Excerpt: fields(first, path, records) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ExportLine: fields(booked_on, record, shard, transfer, value_on) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ExportPage: fields(faults, lines, next) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::ExportPart: fields(below_record, faults, lines, next_record) members(next_record) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::ExportPartRequest: fields(asked, below_record, from_record) members(below_record) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::ExportRequest: fields(account_ids, after, ledgers, limit, period) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::FeedPage: fields(changes, gaps, is_end, position) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::FeedRequest: fields(code, follow, from, ledger, limit, product_id) members(code, ledger) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::FenceRequest: fields(cluster, site, term) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::FenceStatus: fields(site, stopped_at, term) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::FoundAccount: fields(account) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::FoundAccounts: fields(accounts, next) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::FoundLoan: fields(json) members(json) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::FoundTransfer: fields(transfer) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::FoundTransfers: fields(faults, next, transfers) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Funder: fields(at_stake, id) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Gap: fields(first_record, last_record, reason, shard) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::GeneralLedger: fields(lines) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::GeneralLedgerLine: fields(accounts, code, credit_balances, credits, debit_balances, debits, ledger, role) members(role) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::GeneralLedgerPart: fields(lines, own) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::GeneralLedgerRequest: fields(as_of) members(as_of) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::GroupHealth: fields(fault, group, time_ahead_ms) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::GroupStatus: fields(applied_index, group, lags, last_index, leader, learners, purged_index, slots, term, voters, wanted) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Head: fields(books, business_date, clock, identity, ledgers, root, shard, size) members(business_date) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Heads: fields(heads) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::HeadsRequest: fields(books, shard) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::HealthReply: fields(archives, backup_at_ms, backup_is_checked, certificate_days, clock_ahead_ms, disk_bytes, disk_free_bytes, groups, memory_bytes, node, refusals, refused) members(backup_at_ms, certificate_days) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::HealthRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Ids: fields(ids) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::ImagePieceRequest: fields(at_least, bytes, index, offset, term) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::InclusionReply: fields(excerpt, index, is_covered, path, record, records, root) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::InclusionRequest: fields(is_order, shard, size, transfer_id, with_caller) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::InitReply: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::InitRequest: fields(nodes, replicas, shards) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Lag: fields(entries, is_silent, is_unheard, node) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::LedgerTotals: fields(accounts, credits_pending, credits_posted, debits_pending, debits_posted, ledger, own_accounts) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::LimitChange: fields(account_id, limit) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::LoanBatch: fields(command) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::LoanDocuments: fields(found) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::LoanPosting: fields(event, transfer) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::LoanReply: fields(day_end, results) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::LoanStatement: fields(postings) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::LoanStatementRequest: fields(limit, loan_id, newest_first) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::LostReply: fields(accounts, is_end, others, position, transfers) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::LostRequest: fields(from) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::MemberArchived: fields(fault, group, moved, node) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::MemberAudit: fields(accounts, burned_ids, commands, digest, expiries, faults, group, ledgers, loans, node, open_pendings, transfers) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::MoveReplicaRequest: fields(from, group, to) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::MovedAmount: fields(amount) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::MovedQuery: fields(events, loan) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::MovedReply: fields(account_id, amounts, collects_in_full) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Node: fields(client_address, id, peer_address) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::NodeIds: fields(ids) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::NodeRelease: fields(behaviour, clock, fault, folder, node, protocol, release, start) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::OpenAccountsRequest: fields(openings) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::OpenPending: fields(amount, expires_at, id) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Opening: fields(name, status, timestamp, transfer_name, transfer_status) members(transfer_status) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Openings: fields(openings) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::OwnPart: fields(account, is_within) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::PackedBatch: fields(kind, records) members(kind, set_kind) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::PackedResults: fields(results) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::PassedOver: fields(entry, group, op, reason, set_aside) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Period: fields(of) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::PictureCut: fields(accounts, clock, steps) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::PictureMove: variants(Finish, GoOn, Prepare, StandStill, Take) members(as_str_name, from_i32, from_str_name, is_valid) traits(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_api::wire::PictureRequest: fields(offset, picture, r#move) members(r#move, set_move) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::PlanReply: fields(steps) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::PlanRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Portfolio: fields(as_of, products) members(as_of) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::PortfolioRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Position: fields(account, limit, pendings) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::PositionRequest: fields(account_id) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Positions: fields(found) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::ProductPortfolio: fields(ageing, approved, borrowers, classes, closed, compensation_billed, drawn, drawn_loans, first_time_drawn, first_time_loans, funders, given_up, ledger, non_accrual, open, product_id, recovered, sold, stages, subsidy_billed, vintages) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::PromoteRequest: fields(site) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::QueryFilter: fields(code, ledger, limit, reversed, timestamp_max, timestamp_min, user_data_128, user_data_32, user_data_64) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Range: fields(max, min) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Receipt: fields(credit, debit, name, status, timestamp) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Receipts: fields(receipts) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::RecordKind: variants(Accounts, Transfers, Unspecified) members(as_str_name, from_i32, from_str_name, is_valid) traits(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd) }
item! { fen_api::wire::ReleasesReply: fields(nodes) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::ReleasesRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::RemoveNodeRequest: fields(node) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::ReplaceNodeRequest: fields(lost, node) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::RestartReply: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::RestartRequest: fields(node) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Result: fields(name, status, timestamp) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Results: fields(results) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::SegmentPieceRequest: fields(number, offset) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::SetLimitsRequest: fields(changes) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Slice: fields(loans, principal, provision) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Stamps: fields(max, min) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::StandbyStatus: fields(behind_ms, cluster, fault, is_taking_over, site) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::StandingInstruction: fields(amount, cancelled_by, credit_account_id, debit_account_id, every, first_on, given_by, last_on, ledger, loan_id, name, unit) members(last_on) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::StandingList: fields(begun, instructions, next_on) members(next_on) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::StandingQuery: fields(after, limit, of_day) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::StandingWord: fields(by, name) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Statement: fields(account, closing, faults, lines, next, opening) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::StatementLine: fields(balances, booked_on, record, shard, transfer, value_on) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::StatementRequest: fields(account_id, after, limit, newest_first, period) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::StatusReply: fields(access, behaviour, clock_ahead_ms, cluster_id, fence, groups, node, nodes, shards_last, standby, takeover) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::StatusRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::TakeoverStatus: fields(at, cluster, feed, fence_fault, site, term) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::TextsNodes: fields(done, missing) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::TextsPiece: fields(content, has_loans, key, offset, size) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::TextsQuery: fields(key, length, of_loans, offset) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Transfer: fields(amount, code, credit_account_id, debit_account_id, flags, id, ledger, pending_id, timeout, timestamp, user_data_128, user_data_32, user_data_64) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::TransferLeaderReply: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::TransferLeaderRequest: fields(group, to) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::TransferSearch: fields(account_id, after, amount, code, credit_account_id, debit_account_id, flags, flags_without, id, ledger, limit, newest_first, pending_id, period, timeout, user_data_128, user_data_32, user_data_64) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Transfers: fields(found) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::TrialBalance: fields(ledgers) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::TrialBalanceRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Turnover: fields(code, date, ledger, posted, posted_count, reserved, reserved_count) members(date) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::TurnoverRequest: fields(account_id, by_day, code, ledger, period) members(code, ledger) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Turnovers: fields(faults, lines) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::Uint128: fields(high, low) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::UpgradeRequest: fields(behaviour) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::VerifyLoansReply: fields(faults, next) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::VerifyLoansRequest: fields(first, group, node) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::VerifyReply: fields(crossed, faults, members, passed_over) traits(Clone, Debug, Default, PartialEq) }
item! { fen_api::wire::VerifyRequest: traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::Vintage: fields(drawn, loans, month, principal, principal_past_due_30, principal_past_due_90, written_off, year) traits(Clone, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::WideRange: fields(max, min) traits(Clone, Copy, Debug, Default, Eq, Hash, PartialEq) }
item! { fen_api::wire::backup_piece_request::What: variants(ContentsFrom, Pages, Segment) members(encoded_len) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_api::wire::batch_order::Order: variants(Begin, Cancel, Decide, Enter, Instruct, Release, Report, Withdraw) members(encoded_len) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_api::wire::batch_report::Next: variants(IsDone, WaitsFor) members(encoded_len) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
item! { fen_api::wire::change::What: variants(Applied, Burned, Expired, Opened, Transfer) members(encoded_len) traits(Clone, Debug, Eq, Hash, PartialEq) }
item! { fen_api::wire::period::Of: variants(Booked, Stamps, Valued) members(encoded_len) traits(Clone, Copy, Debug, Eq, Hash, PartialEq) }
use fen_api::AGE_KEY as _;
use fen_api::Asked as _;
use fen_api::BATCHING_DELAY_PATIENCE as _;
use fen_api::BatchingDelay as _;
use fen_api::COMPANY_PATIENCE as _;
use fen_api::Client as _;
use fen_api::ClientFault as _;
use fen_api::ClientFuture as _;
use fen_api::ClientOptions as _;
use fen_api::ClientSecurity as _;
use fen_api::Company as _;
use fen_api::DESCRIPTORS as _;
use fen_api::Feed as _;
use fen_api::LEADER_KEY as _;
use fen_api::MESSAGE_BYTES_MAX as _;
use fen_api::Network as _;
use fen_api::READ_KEY as _;
use fen_api::REASON_KEY as _;
use fen_api::RETRY_KEY as _;
use fen_api::Standing as _;
use fen_api::TOKEN_VARIABLE as _;
use fen_api::Token as _;
use fen_api::answers as _;
use fen_api::answers::balances as _;
use fen_api::answers::balances_message as _;
use fen_api::answers::chain as _;
use fen_api::answers::deposit as _;
use fen_api::answers::limit as _;
use fen_api::answers::loan_reply as _;
use fen_api::answers::opening as _;
use fen_api::answers::pack as _;
use fen_api::answers::receipt as _;
use fen_api::batches as _;
use fen_api::batches::ENTRIES_MAX as _;
use fen_api::batches::Moved as _;
use fen_api::batches::entry as _;
use fen_api::batches::entry_message as _;
use fen_api::batches::instruction as _;
use fen_api::batches::instruction_message as _;
use fen_api::batches::order as _;
use fen_api::batches::order_message as _;
use fen_api::batches::reply as _;
use fen_api::batches::reply_message as _;
use fen_api::export as _;
use fen_api::export::export_asked as _;
use fen_api::export::export_line as _;
use fen_api::export::export_message as _;
use fen_api::export::export_part_message as _;
use fen_api::fault as _;
use fen_api::fault::ClientFault as _;
use fen_api::feed as _;
use fen_api::feed::Feed as _;
use fen_api::feed::change as _;
use fen_api::feed::feed_asked as _;
use fen_api::feed::feed_page_message as _;
use fen_api::proofs as _;
use fen_api::proofs::hash as _;
use fen_api::proofs::head as _;
use fen_api::proofs::head_message as _;
use fen_api::proofs::path as _;
use fen_api::proofs::totals_message as _;
use fen_api::records as _;
use fen_api::records::PackedResult as _;
use fen_api::records::RECORD_BYTES as _;
use fen_api::records::RESULT_BYTES as _;
use fen_api::records::account as _;
use fen_api::records::account_filter as _;
use fen_api::records::account_filter_message as _;
use fen_api::records::account_message as _;
use fen_api::records::account_results as _;
use fen_api::records::balance_line as _;
use fen_api::records::balance_message as _;
use fen_api::records::chain_end as _;
use fen_api::records::chain_end_message as _;
use fen_api::records::halves as _;
use fen_api::records::limit_change as _;
use fen_api::records::open_pending as _;
use fen_api::records::opening as _;
use fen_api::records::opening_message as _;
use fen_api::records::pack_accounts as _;
use fen_api::records::pack_result as _;
use fen_api::records::pack_transfers as _;
use fen_api::records::pending_message as _;
use fen_api::records::position as _;
use fen_api::records::position_message as _;
use fen_api::records::query_filter as _;
use fen_api::records::query_filter_message as _;
use fen_api::records::transfer as _;
use fen_api::records::transfer_message as _;
use fen_api::records::transfer_results as _;
use fen_api::records::unpack_accounts as _;
use fen_api::records::unpack_results as _;
use fen_api::records::unpack_transfers as _;
use fen_api::records::wide as _;
use fen_api::report as _;
use fen_api::report::ClusterReport as _;
use fen_api::report::Event as _;
use fen_api::report::EventKind as _;
use fen_api::report::NodeReport as _;
use fen_api::report::Sample as _;
use fen_api::report::Told as _;
use fen_api::reports as _;
use fen_api::reports::day_end as _;
use fen_api::reports::day_end_message as _;
use fen_api::reports::include_day_end as _;
use fen_api::reports::include_portfolio as _;
use fen_api::reports::line as _;
use fen_api::reports::line_message as _;
use fen_api::reports::portfolio as _;
use fen_api::reports::portfolio_message as _;
use fen_api::reports::read_line as _;
use fen_api::search as _;
use fen_api::search::account_search as _;
use fen_api::search::account_search_message as _;
use fen_api::search::transfer_search as _;
use fen_api::search::transfer_search_message as _;
use fen_api::search::turnover_asked as _;
use fen_api::search::turnover_message as _;
use fen_api::search::turnovers as _;
use fen_api::search::turnovers_message as _;
use fen_api::standing as _;
use fen_api::standing::Answer as _;
use fen_api::standing::Standing as _;
use fen_api::standing::StatusAnswer as _;
use fen_api::standing::has_stopped as _;
use fen_api::standing::name as _;
use fen_api::standing::stop_of as _;
use fen_api::statements as _;
use fen_api::statements::loan_postings as _;
use fen_api::statements::loan_statement_asked as _;
use fen_api::statements::period as _;
use fen_api::statements::period_message as _;
use fen_api::statements::statement as _;
use fen_api::statements::statement_asked as _;
use fen_api::statements::statement_line as _;
use fen_api::statements::statement_message as _;
use fen_api::statements::statement_request as _;
use fen_api::texts as _;
use fen_api::texts::TEXTS_PIECE_BYTES_MAX as _;
use fen_api::troubles as _;
use fen_api::troubles::Problem as _;
use fen_api::troubles::Trouble as _;
use fen_api::troubles::name as _;
use fen_api::wire as _;
use fen_api::wire::AccessReply as _;
use fen_api::wire::AccessRequest as _;
use fen_api::wire::Account as _;
use fen_api::wire::AccountFilter as _;
use fen_api::wire::AccountOpening as _;
use fen_api::wire::AccountSearch as _;
use fen_api::wire::Accounts as _;
use fen_api::wire::AccountsPart as _;
use fen_api::wire::AddShardRequest as _;
use fen_api::wire::Applied as _;
use fen_api::wire::ArchiveHealth as _;
use fen_api::wire::ArchiveReply as _;
use fen_api::wire::ArchiveRequest as _;
use fen_api::wire::ArchiveToRequest as _;
use fen_api::wire::BackupNoted as _;
use fen_api::wire::BackupPages as _;
use fen_api::wire::BackupPart as _;
use fen_api::wire::BackupPiece as _;
use fen_api::wire::BackupPieceRequest as _;
use fen_api::wire::BackupReply as _;
use fen_api::wire::BackupRequest as _;
use fen_api::wire::BackupTakenRequest as _;
use fen_api::wire::BalanceLine as _;
use fen_api::wire::BalanceLines as _;
use fen_api::wire::Balances as _;
use fen_api::wire::BatchDecision as _;
use fen_api::wire::BatchEntry as _;
use fen_api::wire::BatchFile as _;
use fen_api::wire::BatchList as _;
use fen_api::wire::BatchOrder as _;
use fen_api::wire::BatchProgress as _;
use fen_api::wire::BatchQuery as _;
use fen_api::wire::BatchReply as _;
use fen_api::wire::BatchReport as _;
use fen_api::wire::BatchWord as _;
use fen_api::wire::ChainEnd as _;
use fen_api::wire::ChainResult as _;
use fen_api::wire::ChainResults as _;
use fen_api::wire::Change as _;
use fen_api::wire::ChangeReply as _;
use fen_api::wire::ClearingAccount as _;
use fen_api::wire::ClearingPart as _;
use fen_api::wire::Command as _;
use fen_api::wire::CommandReply as _;
use fen_api::wire::ConsistencyReply as _;
use fen_api::wire::ConsistencyRequest as _;
use fen_api::wire::CreateAccountsRequest as _;
use fen_api::wire::CreateTransfersRequest as _;
use fen_api::wire::CutStep as _;
use fen_api::wire::DayEnd as _;
use fen_api::wire::DayEndStatus as _;
use fen_api::wire::DayEndStatusRequest as _;
use fen_api::wire::Days as _;
use fen_api::wire::EndChainsRequest as _;
use fen_api::wire::Excerpt as _;
use fen_api::wire::ExportLine as _;
use fen_api::wire::ExportPage as _;
use fen_api::wire::ExportPart as _;
use fen_api::wire::ExportPartRequest as _;
use fen_api::wire::ExportRequest as _;
use fen_api::wire::FeedPage as _;
use fen_api::wire::FeedRequest as _;
use fen_api::wire::FenceRequest as _;
use fen_api::wire::FenceStatus as _;
use fen_api::wire::FoundAccount as _;
use fen_api::wire::FoundAccounts as _;
use fen_api::wire::FoundLoan as _;
use fen_api::wire::FoundTransfer as _;
use fen_api::wire::FoundTransfers as _;
use fen_api::wire::Funder as _;
use fen_api::wire::Gap as _;
use fen_api::wire::GeneralLedger as _;
use fen_api::wire::GeneralLedgerLine as _;
use fen_api::wire::GeneralLedgerPart as _;
use fen_api::wire::GeneralLedgerRequest as _;
use fen_api::wire::GroupHealth as _;
use fen_api::wire::GroupStatus as _;
use fen_api::wire::Head as _;
use fen_api::wire::Heads as _;
use fen_api::wire::HeadsRequest as _;
use fen_api::wire::HealthReply as _;
use fen_api::wire::HealthRequest as _;
use fen_api::wire::Ids as _;
use fen_api::wire::ImagePieceRequest as _;
use fen_api::wire::InclusionReply as _;
use fen_api::wire::InclusionRequest as _;
use fen_api::wire::InitReply as _;
use fen_api::wire::InitRequest as _;
use fen_api::wire::Lag as _;
use fen_api::wire::LedgerTotals as _;
use fen_api::wire::LimitChange as _;
use fen_api::wire::LoanBatch as _;
use fen_api::wire::LoanDocuments as _;
use fen_api::wire::LoanPosting as _;
use fen_api::wire::LoanReply as _;
use fen_api::wire::LoanStatement as _;
use fen_api::wire::LoanStatementRequest as _;
use fen_api::wire::LostReply as _;
use fen_api::wire::LostRequest as _;
use fen_api::wire::MemberArchived as _;
use fen_api::wire::MemberAudit as _;
use fen_api::wire::MoveReplicaRequest as _;
use fen_api::wire::MovedAmount as _;
use fen_api::wire::MovedQuery as _;
use fen_api::wire::MovedReply as _;
use fen_api::wire::Node as _;
use fen_api::wire::NodeIds as _;
use fen_api::wire::NodeRelease as _;
use fen_api::wire::OpenAccountsRequest as _;
use fen_api::wire::OpenPending as _;
use fen_api::wire::Opening as _;
use fen_api::wire::Openings as _;
use fen_api::wire::OwnPart as _;
use fen_api::wire::PackedBatch as _;
use fen_api::wire::PackedResults as _;
use fen_api::wire::PassedOver as _;
use fen_api::wire::Period as _;
use fen_api::wire::PictureCut as _;
use fen_api::wire::PictureMove as _;
use fen_api::wire::PictureRequest as _;
use fen_api::wire::PlanReply as _;
use fen_api::wire::PlanRequest as _;
use fen_api::wire::Portfolio as _;
use fen_api::wire::PortfolioRequest as _;
use fen_api::wire::Position as _;
use fen_api::wire::PositionRequest as _;
use fen_api::wire::Positions as _;
use fen_api::wire::ProductPortfolio as _;
use fen_api::wire::PromoteRequest as _;
use fen_api::wire::QueryFilter as _;
use fen_api::wire::Range as _;
use fen_api::wire::Receipt as _;
use fen_api::wire::Receipts as _;
use fen_api::wire::RecordKind as _;
use fen_api::wire::ReleasesReply as _;
use fen_api::wire::ReleasesRequest as _;
use fen_api::wire::RemoveNodeRequest as _;
use fen_api::wire::ReplaceNodeRequest as _;
use fen_api::wire::RestartReply as _;
use fen_api::wire::RestartRequest as _;
use fen_api::wire::Result as _;
use fen_api::wire::Results as _;
use fen_api::wire::SegmentPieceRequest as _;
use fen_api::wire::SetLimitsRequest as _;
use fen_api::wire::Slice as _;
use fen_api::wire::Stamps as _;
use fen_api::wire::StandbyStatus as _;
use fen_api::wire::StandingInstruction as _;
use fen_api::wire::StandingList as _;
use fen_api::wire::StandingQuery as _;
use fen_api::wire::StandingWord as _;
use fen_api::wire::Statement as _;
use fen_api::wire::StatementLine as _;
use fen_api::wire::StatementRequest as _;
use fen_api::wire::StatusReply as _;
use fen_api::wire::StatusRequest as _;
use fen_api::wire::TakeoverStatus as _;
use fen_api::wire::TextsNodes as _;
use fen_api::wire::TextsPiece as _;
use fen_api::wire::TextsQuery as _;
use fen_api::wire::Transfer as _;
use fen_api::wire::TransferLeaderReply as _;
use fen_api::wire::TransferLeaderRequest as _;
use fen_api::wire::TransferSearch as _;
use fen_api::wire::Transfers as _;
use fen_api::wire::TrialBalance as _;
use fen_api::wire::TrialBalanceRequest as _;
use fen_api::wire::Turnover as _;
use fen_api::wire::TurnoverRequest as _;
use fen_api::wire::Turnovers as _;
use fen_api::wire::Uint128 as _;
use fen_api::wire::UpgradeRequest as _;
use fen_api::wire::VerifyLoansReply as _;
use fen_api::wire::VerifyLoansRequest as _;
use fen_api::wire::VerifyReply as _;
use fen_api::wire::VerifyRequest as _;
use fen_api::wire::Vintage as _;
use fen_api::wire::WideRange as _;
use fen_api::wire::backup_piece_request as _;
use fen_api::wire::backup_piece_request::What as _;
use fen_api::wire::batch_order as _;
use fen_api::wire::batch_order::Order as _;
use fen_api::wire::batch_report as _;
use fen_api::wire::batch_report::Next as _;
use fen_api::wire::batches_client as _;
use fen_api::wire::batches_client::BatchesClient as _;
use fen_api::wire::batches_server as _;
use fen_api::wire::batches_server::Batches as _;
use fen_api::wire::batches_server::BatchesServer as _;
use fen_api::wire::batches_server::SERVICE_NAME as _;
use fen_api::wire::change as _;
use fen_api::wire::change::What as _;
use fen_api::wire::cluster_client as _;
use fen_api::wire::cluster_client::ClusterClient as _;
use fen_api::wire::cluster_server as _;
use fen_api::wire::cluster_server::Cluster as _;
use fen_api::wire::cluster_server::ClusterServer as _;
use fen_api::wire::cluster_server::SERVICE_NAME as _;
use fen_api::wire::history_client as _;
use fen_api::wire::history_client::HistoryClient as _;
use fen_api::wire::history_server as _;
use fen_api::wire::history_server::History as _;
use fen_api::wire::history_server::HistoryServer as _;
use fen_api::wire::history_server::SERVICE_NAME as _;
use fen_api::wire::ledger_client as _;
use fen_api::wire::ledger_client::LedgerClient as _;
use fen_api::wire::ledger_server as _;
use fen_api::wire::ledger_server::Ledger as _;
use fen_api::wire::ledger_server::LedgerServer as _;
use fen_api::wire::ledger_server::SERVICE_NAME as _;
use fen_api::wire::period as _;
use fen_api::wire::period::Of as _;
