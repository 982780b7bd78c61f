// The types of release 0.3.0 that a program can construct or match exhaustively, except the known violations in
// `compat/README.md`. Later releases have these lines in `items.rs`.

// fen_terms
shape! { fen_terms::day::Period: struct every, unit }
shape! { fen_terms::day::PeriodUnit: enum Day(), Month(), Week() }
shape! { fen_terms::day::Weekday: enum Friday(), Monday(), Saturday(), Sunday(), Thursday(), Tuesday(), Wednesday() }
shape! { fen_terms::day_count::DayCount: enum Actual360(), Actual364(), Actual365(), ActualActual(), BondBasis(), EurobondBasis(), Thirty360(), Thirty365() }
shape! { fen_terms::day_count::Share: struct denominator, numerator }
shape! { fen_terms::factor::Accruing: struct accrual, day_count, rate }
shape! { fen_terms::periods::Span: struct charged, due, from, thirty_days }
shape! { fen_terms::rate::Rate: struct basis, percent }
shape! { fen_terms::rate::RateBasis: enum Annual(), Daily() }
shape! { fen_terms::rounding::Rounding: struct instalment_to, mode, to }
shape! { fen_terms::rounding::RoundingMode: enum Down(), HalfDown(), HalfEven(), HalfUp(), Up() }
shape! { fen_terms::schedule::Instalment: struct due, fees, from, interest, kind, n, outstanding, principal, total }
shape! { fen_terms::schedule::RowKind: enum DownPayment(), Fees(), Instalment() }
shape! { fen_terms::schedule::Schedule: struct instalments, total, total_interest }
shape! { fen_terms::terms::Accrual: enum Daily(), PerPeriod() }
shape! { fen_terms::terms::Amortisation: enum Bullet(), EqualInstalment(), EqualPrincipal(), InterestOnly() }
shape! { fen_terms::terms::Draw: struct amount, on }
shape! { fen_terms::terms::Fee: struct amount, on }
shape! { fen_terms::terms::FlatBase: enum Drawn(), Financed() }
shape! { fen_terms::terms::Grace: struct interest, interest_free, principal }
shape! { fen_terms::terms::InterestMethod: enum Declining(), Flat() }
shape! { fen_terms::terms::LaterDraws: enum RemainingTerm(), WholeTerm() }
shape! { fen_terms::terms::Terms: struct accrual, amortisation, day_count, disbursed_on, disbursements, down_payment, fees, flat_base, grace, interest, later_draws, principal, rate, rounding, timing }
shape! { fen_terms::terms::Timing: enum Dates(due_dates, period), Regular(periods, period, first_due_on) }
shape! { fen_terms::ticks::Clock: enum Days(), DaysOfYears() }
shape! { fen_terms::ticks::TickRate: struct clock, denominator, numerator }

// fen_book
shape! { fen_book::DayEndItem: enum Deposit(0), Loan(0), Receivable(0), Rule(0) }
shape! { fen_book::account::Account: struct code, credits_pending, credits_posted, debits_pending, debits_posted, flags, id, ledger, reserved, timestamp, user_data_128, user_data_32, user_data_64 }
shape! { fen_book::account::Balances: struct credits_pending, credits_posted, debits_pending, debits_posted }
shape! { fen_book::accounts::LimitRecord: struct limit, reserved, slot }
shape! { fen_book::agreement::command::AgreementOrder: struct account_id, act, effective_on }
shape! { fen_book::agreement::command::Correction: struct interest, tax }
shape! { fen_book::agreement::lending::DecidedLoan: struct decision, order }
shape! { fen_book::callers::CallersTold: struct name, since, told_at }
shape! { fen_book::clearing::Step: enum Hold(), Leg(), LegEnd(), Release(), Settle() }
shape! { fen_book::command::AccountFilter: struct account_id, code, credits, debits, limit, reversed, timestamp_max, timestamp_min, user_data_128, user_data_32, user_data_64 }
shape! { fen_book::command::BalanceLine: struct balances, timestamp }
shape! { fen_book::command::ChainOutcome: struct members, outcome }
shape! { fen_book::command::OpenPending: struct amount, expires_at, id }
shape! { fen_book::command::OpeningStatus: struct account, transfer }
shape! { fen_book::command::QueryFilter: struct code, ledger, limit, reversed, timestamp_max, timestamp_min, user_data_128, user_data_32, user_data_64 }
shape! { fen_book::command::Receipt: struct credit, debit, outcome }
shape! { fen_book::customer::CustomerRecord: struct balance_max, day_max, ledger, level, owed_max, reference, shares_facts, state, year_max }
shape! { fen_book::customer::CustomerState: enum Active(), Blocked(), Closed(), Deceased() }
shape! { fen_book::decision::order::CreditDecision: struct amount, annual_rate, cause, features, hash, id, ledger, limit, model, outcome, periods, policy, sandbox, scale, score, shared }
shape! { fen_book::decision::order::DecisionCause: enum AboveAutomatic(), AboveLimit(), Sandbox(), Score(), Stopped(), Unseen() }
shape! { fen_book::decision::order::DecisionOutcome: enum Approve(), Refer(), Refuse() }
shape! { fen_book::decision::order::Sandbox: struct amount, approvals, last_day }
shape! { fen_book::decision::order::SharedRecord: struct consent, record }
shape! { fen_book::decision::performance::LoansOfModel: struct bad, bad_loans, drawn, loans }
shape! { fen_book::decision::performance::ModelPerformance: struct bands, first_time, ledger, model, months, scale }
shape! { fen_book::decision::performance::MonthOfModel: struct approved, referred, refused, scores }
shape! { fen_book::decision::register::DecisionView: struct account_id, cause, day, features, hash, id, model, outcome, policy, score, timestamp }
shape! { fen_book::decision::score::ScoreScale: enum Points(), Probability(), Sum() }
shape! { fen_book::deposit::product::Charges: struct free_payments, may_overdraw, monthly, opening, overdraft_day, overdraft_month_max, payment }
shape! { fen_book::deposit::product::DepositProduct: struct charges, dormant_after, id, ledger, terms }
shape! { fen_book::deposit::product::DepositRole: enum FeeIncome(), InterestExpense(), InterestIncome(), InterestPayable(), InterestReceivable(), TaxPayable() }
shape! { fen_book::deposit::sweep::Sweep: struct ceiling, floor, to }
shape! { fen_book::deposit::view::DepositView: struct account_id, accrued, closed_on, dormant_since, earning, interest, ledger, matures_on, next_posting_on, opened_on, product_id, product_version, renews, sweep, tax, terms, value_dates }
shape! { fen_book::home::Home: enum Everywhere(), Inherited(), Slot(0) }
shape! { fen_book::home::Path: enum Between(0, 1), WithPending(), Within(0) }
shape! { fen_book::home::Side: enum Child(), Parent() }
shape! { fen_book::journal::Chunk: struct number, part_posts, records, slots, touches }
shape! { fen_book::journal::OpeningBalance: struct opening, previous, reserved, slot }
shape! { fen_book::journal::PartPost: struct pending_amount, position, reserved }
shape! { fen_book::loan::allocation::Age: enum Due(), InAdvance(), PastDue() }
shape! { fen_book::loan::allocation::Direction: enum Horizontal(), Vertical() }
shape! { fen_book::loan::allocation::InAdvance: enum LastInstalments(), NextInstalments(), Spread() }
shape! { fen_book::loan::allocation::Target: struct age, component }
shape! { fen_book::loan::classes::Class: enum Doubtful(), Loss(), Normal(), SpecialMention(), Substandard() }
shape! { fen_book::loan::classes::Classes: struct more_days_than, non_accrual_days, provision, stage_days }
shape! { fen_book::loan::classes::Watch: struct class, months, stage }
shape! { fen_book::loan::contract::Contract: struct allocation, behaviour, down_payment_from, fees, holidays, in_advance, interest_on, penalty_multiple, prepayment, settlement_day, subsidy, subsidy_room, terms }
shape! { fen_book::loan::contract::DownPaymentFrom: enum Draw(), Repayment() }
shape! { fen_book::loan::contract::InterestOn: enum Balance(), Schedule() }
shape! { fen_book::loan::contract::Prepayment: enum FullSettlementOnly(), KeepInstalments(), ShortenTerm(), SmallerInstalments() }
shape! { fen_book::loan::contract::SettlementDay: enum BearsInterest(), BearsToNextDueDay(), Free() }
shape! { fen_book::loan::control::Role: enum Clearing(), CompensationReceivable(), FeeIncome(), FeeReceivable(), Funder0(), Funder1(), Funder2(), Funder3(), Funder4(), Funder5(), Funder6(), Funder7(), InterestAccrued(), InterestIncome(), InterestReceivable(), Overpaid(), PenaltyIncome(), PenaltyReceivable(), Principal(), Provision(), ProvisionExpense(), Recovery(), Sold(), SubsidyReceivable(), Suspense(), Waived(), WrittenOff() }
shape! { fen_book::loan::day_end::DayEndReply: struct business_date, is_done, loans, outcome }
shape! { fen_book::loan::event::ChargeKind: enum Fee(), Penalty() }
shape! { fen_book::loan::event::Event: struct effective_on, id, kind, sequence }
shape! { fen_book::loan::fees::FeeRule: struct amount, percent }
shape! { fen_book::loan::fees::Fees: struct disbursement, instalment, late }
shape! { fen_book::loan::fees::LateFee: struct after_days, rule }
shape! { fen_book::loan::holidays::Holidays: struct days_off, roll, weekend, working_days }
shape! { fen_book::loan::holidays::Roll: enum Following(), ModifiedFollowing(), Preceding() }
shape! { fen_book::loan::life::Charged: struct amount, due_on, event, kind, row_key, waived }
shape! { fen_book::loan::life::ChargedOff: struct credited, on, outstanding, paid }
shape! { fen_book::loan::life::Effect: struct event, on, overpaid, parts }
shape! { fen_book::loan::life::Sold: struct accrued, earned, on, owner }
shape! { fen_book::loan::life::Watched: struct days_past_due, since }
shape! { fen_book::loan::money::Component: enum Fee(), Interest(), Penalty(), Principal() }
shape! { fen_book::loan::money::Parts: struct fees, interest, penalties, principal }
shape! { fen_book::loan::order::Facts: struct collateral, decision, is_first_time_borrower, model_version, region, score }
shape! { fen_book::loan::order::LoanOrder: struct act, effective_on, id, loan_id }
shape! { fen_book::loan::order::Opening: struct account_id, amount, facts, product_id, terms }
shape! { fen_book::loan::order::Reschedule: struct first_due_on, is_reamortisation, period, periods, rate, shift }
shape! { fen_book::loan::portfolio::Portfolio: struct as_of, products }
shape! { fen_book::loan::portfolio::ProductPortfolio: struct ageing, approved, borrowers, classes, closed, compensation_billed, drawn, drawn_loans, first_time_drawn, first_time_loans, funders, given_up, ledger, non_accrual, open, product_id, recovered, sold, stages, subsidy_billed, vintages }
shape! { fen_book::loan::portfolio::Slice: struct loans, principal, provision }
shape! { fen_book::loan::portfolio::Vintage: struct drawn, loans, principal, principal_past_due_30, principal_past_due_90, written_off }
shape! { fen_book::loan::position::Standing: struct class, days_past_due, is_non_accrual, stage }
shape! { fen_book::loan::product::Funder: struct id, share }
shape! { fen_book::loan::product::Limits: struct borrowers, ends_on, exposure, exposure_per_borrower, regions }
shape! { fen_book::loan::product::LineKind: enum ClosedEnd(), Revolving() }
shape! { fen_book::loan::product::StatedTerms: struct accrual, amortisation, day_count, down_payment, due_dates, first_due_on, flat_base, grace, interest, later_draws, period, periods, rate, rounding }
shape! { fen_book::loan::row::Level: enum Principal(0), Total(0) }
shape! { fen_book::loan::row::Row: struct credited, due, due_on, fee_planned, from, has_late_fee, interest_carried, interest_planned, interest_settled, key, kind, late_exact, late_interest, level, paid, paid_early, paid_late, planned_from, span, subsidised, waived, written_off }
shape! { fen_book::loan::row::RowKind: enum Arrears(), DownPayment(), DrawFee(), Extra(), Instalment(), Prepayment() }
shape! { fen_book::loan::subsidy::Compensation: struct loan_max, party, share }
shape! { fen_book::loan::subsidy::Subsidy: struct borrower_max, party, points, share_max }
shape! { fen_book::loan::view::GivenUp: struct on, parts, recovered }
shape! { fen_book::loan::view::LoanState: enum Active(), Approved(), Cancelled(), ChargedOff(), Closed(), Overpaid(), Sold(), WrittenOff() }
shape! { fen_book::loan::view::LoanView: struct account_id, accrued, as_of, collects_in_full, drawn, effects, facts, given_up, id, line, outstanding, overdue, overpaid, owed_today, owner, paid, payments_agreed, payoff, product_id, product_version, rate, rows, standing, state, watched_until }
shape! { fen_book::movement::AccountSide: enum Credit(), Debit() }
shape! { fen_book::movement::Movement: struct posted, released, reserved }
shape! { fen_book::non_money::Applied: enum Agreements(0), Caller(0), File(0), Grants(0), Limit(0), Loans(0) }
shape! { fen_book::non_money::NonMoneyRecord: struct about, body, code, day, ledger, product_id, stamp }
shape! { fen_book::non_money::Piece: enum Part(), Stray(), Whole(0) }
shape! { fen_book::opening::AccountOpening: struct account, contra_account_id, limit, opening_credit, opening_debit, reserved, transfer_id }
shape! { fen_book::opening::ChainEnd: struct flags, id, pending_id, reserved }
shape! { fen_book::opening::LimitChange: struct account_id, limit }
shape! { fen_book::pages::PageCopy: struct bytes, page }
shape! { fen_book::payment_files::Acceptance: enum Held(), Items(), Whole() }
shape! { fen_book::payment_files::BatchEntry: struct cancelled_by, changed_at, file, goes_from, goes_since, next_on, progress, released_by, state, submitted_at }
shape! { fen_book::payment_files::BatchFile: struct acceptance, content, first_on, format, initiator, items, key, ledger, message_id, needs_release, submitted_by, sum }
shape! { fen_book::payment_files::BatchProgress: struct position, refused, taken, taken_sum }
shape! { fen_book::payment_files::BatchReply: struct entry, outcome }
shape! { fen_book::payment_files::BatchState: enum AwaitsRelease(), Cancelled(), Done(), GoesOn(), Posts(), Voids(), Waits() }
shape! { fen_book::payment_files::Decision: enum Post(), Void() }
shape! { fen_book::payment_files::Instruction: struct amount, cancelled_by, credit_account_id, debit_account_id, every, first_on, given_by, last_on, ledger, loan_id, name }
shape! { fen_book::payment_files::Instructions: struct begun, found, next_on }
shape! { fen_book::payment_files::Next: enum Done(), GoesOn(), WaitsFor(0) }
shape! { fen_book::payment_files::Which: enum All(), OfDay() }
shape! { fen_book::pendings::Pending: struct chain, credit, debit, transfer }
shape! { fen_book::prefetch::Named: struct ids, pending_ids, stamps }
shape! { fen_book::purpose::PayeeElsewhere: struct account, code }
shape! { fen_book::purpose::PaymentStep: enum CarriesOver(0), GivenUp(), TakesBack(0) }
shape! { fen_book::purpose::rule::SpendingRule: struct day_max, from, payee_codes, payees, payment_max, payments_max, rest_to, total_max, until }
shape! { fen_book::read::Entry: struct balances, number, record }
shape! { fen_book::read::Position: struct account, limit, pendings }
shape! { fen_book::read::StampRange: struct max, min }
shape! { fen_book::receivables::order::LateTerms: struct penalty_rate, product_id }
shape! { fen_book::receivables::order::Passing: struct amount, from, id, is_elsewhere, to, with_recourse }
shape! { fen_book::receivables::order::ReceivableOrder: struct act, receivable_id }
shape! { fen_book::receivables::view::HandoverView: struct amount, from, has_failed, how, id, is_under_way, on, price, to, with_recourse }
shape! { fen_book::receivables::view::Holding: struct account_id, amount, is_under_way, recourse_to }
shape! { fen_book::receivables::view::How: enum Confirmed(), Paid(), Passed(), Returned(), Sold() }
shape! { fen_book::receivables::view::ReceivableView: struct amount, class, confirmed_on, days_past_due, debtor, due_on, handovers, holdings, id, late, ledger, outstanding }
shape! { fen_book::snapshot::Frozen: struct header, pages }
shape! { fen_book::snapshot::Header: struct accounts, chunk, clock, last_transfer_stamp, limits, loan_bytes, loan_events, loan_order_lines, loan_terms_lines, loans, part_posts, pendings, records, touches, version }
shape! { fen_book::snapshot::TablePage: struct bytes, page, table }
shape! { fen_book::transfer::Transfer: struct amount, code, credit_account_id, debit_account_id, flags, id, ledger, pending_id, timeout, timestamp, user_data_128, user_data_32, user_data_64 }

// fen_deposits
shape! { fen_deposits::Accruing<'static>: struct terms }
shape! { fen_deposits::AfterMaturity: struct annual_rate, on }
shape! { fen_deposits::Backdated: enum CorrectNow(), Rebook() }
shape! { fen_deposits::BalanceRule: enum Average(), EndOfDay(), HalfMonths(), LowestFrom10th() }
shape! { fen_deposits::Booked: enum LastDay(), NextDay() }
shape! { fen_deposits::ChangeRule: enum ByDays(), RateOfPostingDay() }
shape! { fen_deposits::ChargedOverdraft: enum AllBeyondFree(), BeyondFree() }
shape! { fen_deposits::Compounding: enum Daily(), HalfYearly(), Monthly(), None(), Quarterly(), WhenPosted(), Yearly() }
shape! { fen_deposits::Counting: enum Days(0), Months() }
shape! { fen_deposits::Deposit: struct closed_on, movements, opened_on, terms, through }
shape! { fen_deposits::DepositTerms: struct after_maturity, backdated, balance, change_rule, changes, charged_overdraft, compounding, day_count, early, further_taxes, held_rates, introductory, minimum, overdraft, posting, rounding, term, tier_rule, tiers, whole_units, withholding, year_ends_in }
shape! { fen_deposits::Early: struct annual_rate, days, less, part, way }
shape! { fen_deposits::EarlyWay: enum LostDays(), OtherRate(), RateCut(), RateOfTimeHeld() }
shape! { fen_deposits::EarnedInPeriod: struct on_credit, on_overdraft, tax }
shape! { fen_deposits::HeldRate: struct annual_rate, months }
shape! { fen_deposits::Interest: struct annual_yield, balance, postings, total_interest }
shape! { fen_deposits::InterestRounding: struct each, mode, to }
shape! { fen_deposits::IntroductoryRates: struct months, tiers }
shape! { fen_deposits::MaturedOn: enum Deposit(), DepositAndInterest() }
shape! { fen_deposits::Minimum: struct amount, by }
shape! { fen_deposits::MinimumBy: enum Average(), Day() }
shape! { fen_deposits::Movement: struct amount, booked_on, on }
shape! { fen_deposits::Overdraft: struct annual_rate, free }
shape! { fen_deposits::PeriodEnd: struct booked_on, compounds, to }
shape! { fen_deposits::PeriodInterest: struct interest, tax }
shape! { fen_deposits::Posting: struct booked, every, last_day }
shape! { fen_deposits::PostingEvery: enum Day(), End(), HalfYear(), Month(), Quarter(), Week(), Year() }
shape! { fen_deposits::RateChange: struct on, tiers }
shape! { fen_deposits::ReckonedLine: struct amount, annual_rate, days, from, interest, to }
shape! { fen_deposits::Reckoning: struct from, interest, lines, on, tax, to }
shape! { fen_deposits::RoundedEach: enum Day(), Posting(), Tier() }
shape! { fen_deposits::RunningDeposit<'static>: struct has_lowest_half_months, opened_on, terms }
shape! { fen_deposits::TakenBack: struct amount, back_on, paid_on }
shape! { fen_deposits::Term: enum MaturesOn(0), Months(0) }
shape! { fen_deposits::Tier: struct above, annual_rate }
shape! { fen_deposits::TierRule: enum ByParts(), WholeBalance() }
shape! { fen_deposits::What: enum Interest(), Penalty(), TakenBack(), Tax() }
shape! { fen_deposits::Withholding: struct mode, percent, to }

// fen_proof
shape! { fen_proof::Checked: enum Consistency(older, newer), Digest(0), Inclusion(record, index, digest) }
shape! { fen_proof::Consistency: struct newer, older, path }
shape! { fen_proof::Inclusion: struct index, note, path, record }
shape! { fen_proof::ProofFault: enum GoesBack(what), IndexBeyondTree(index, size), Key(what), Malformed(line, what), NotAnExtension(older, newer), OlderIsLarger(older, newer), Origin(origin, name), OtherKey(wanted, found), PathLength(), RecordNotInTree(found, stated), Signature(name), Spelling(), TwoHistories(size), TwoLedgers(older, newer), Unbalanced(ledger), UnknownKind() }
shape! { fen_proof::digest::Digest: struct books, clock, date, head, identity, origin, totals }
shape! { fen_proof::digest::DigestTotals: struct accounts, credits_pending, credits_posted, debits_pending, debits_posted, ledger }
shape! { fen_proof::excerpt::Excerpt: struct first, note, path, records }
shape! { fen_proof::tree::TreeHead: struct root, size }

// fen_ledger
shape! { fen_ledger::Audit: struct accounts, burned_ids, expiries, faults, ledgers, loans, open_pendings, transfers }
shape! { fen_ledger::Body: enum Accounts(0), Agreements(0), Batch(0), Behave(0), Caller(0), ChainEnds(0), Limits(0), Loans(0), Openings(0), Pulse(), Transfers(0), TransfersWithBalances(0) }
shape! { fen_ledger::Direction: enum NewestFirst(), OldestFirst() }
shape! { fen_ledger::Fault: enum ClockAtItsEnd(), ClockIsNotOurs(), Cursor(0), Damaged(0), DiskFull(0), Open(0), Stopped(0), TooLarge(bytes, max), TooManyEvents(count, max), Unreadable(0) }
shape! { fen_ledger::LedgerTotals: struct accounts, credits_pending, credits_posted, debits_pending, debits_posted }
shape! { fen_ledger::Options: struct checkpoint_bytes, queue_commands_max, secondary_indexes }
shape! { fen_ledger::Recovery: struct checkpoint_index, cut_a_torn_write, newest_checkpoint_was_damaged, replayed_entries }
shape! { fen_ledger::Refused: struct events, refused }
shape! { fen_ledger::UnreadableEntry: struct index, kind, reason }
shape! { fen_ledger::agreements::AccountRules: struct customer, standing }
shape! { fen_ledger::checkpoint::Checkpoint<'static>: struct beside, chunk, header }
shape! { fen_ledger::checkpoint::CheckpointWork: enum Begin(0), End(), Pages(0) }
shape! { fen_ledger::export::ExportAsked: struct accounts, ledgers, period }
shape! { fen_ledger::export::ExportLine: struct booked_on, number, record, value_on }
shape! { fen_ledger::export::ExportPage: struct below, faults, lines, next }
shape! { fen_ledger::export::PageAsked: struct below, from, lines_max }
shape! { fen_ledger::export::RecordKind: enum Expired(), Pending(), PostPending(), Posted(), VoidPending() }
shape! { fen_ledger::feed::Change: enum Applied(0), Burned(0), Expired(0), Opened(0), Transfer(0) }
shape! { fen_ledger::feed::FeedAsked: struct code, from, ledger, limit, product }
shape! { fen_ledger::feed::FeedPage: struct changes, gaps, is_end, next }
shape! { fen_ledger::feed::Gap: struct reason, records }
shape! { fen_ledger::proof::Content: enum Totals(), TotalsAndBooks() }
shape! { fen_ledger::proof::Excerpt: struct first, path, records }
shape! { fen_ledger::proof::HistoryHead: struct books, business_date, clock, head, identity, ledgers }
shape! { fen_ledger::reports::DayEndStatus: struct business_date, last_closed }
shape! { fen_ledger::reports::TrialBalanceLine: struct accounts, code, credit_balances, credits, debit_balances, debits, ledger, role }
shape! { fen_ledger::search::AccountSearch: struct code, credits_pending, credits_posted, customer, debits_pending, debits_posted, direction, flags, flags_without, holders, id, ledger, limit, timestamp, user_data_128, user_data_32, user_data_64 }
shape! { fen_ledger::search::FoundTransfers: struct faults, transfers }
shape! { fen_ledger::search::Holders: enum Anyone(), Bank(), Customers() }
shape! { fen_ledger::search::TransferSearch: struct account_id, amount, code, credit_account_id, debit_account_id, direction, flags, flags_without, id, ledger, limit, pending_id, timeout, timestamp, user_data_128, user_data_32, user_data_64 }
shape! { fen_ledger::shard::CheckpointHeader: struct applied, book, replay_from, version }
shape! { fen_ledger::statement::Period: enum All(), Booked(first, last), Stamps(min, max), Valued(first, last) }
shape! { fen_ledger::statement::Statement: struct account, closing, faults, lines, next, opening }
shape! { fen_ledger::statement::StatementAsked: struct account_id, after, direction, limit, period }
shape! { fen_ledger::statement::StatementLine: struct balances, booked_on, number, transfer, value_on }
shape! { fen_ledger::turnover::Split: enum Days(), Whole() }
shape! { fen_ledger::turnover::Turnover: struct code, date, ledger, posted, posted_count, reserved, reserved_count }
shape! { fen_ledger::turnover::TurnoverAsked: struct account_id, code, ledger, period, split }
shape! { fen_ledger::turnover::Turnovers: struct faults, lines }

// fen_api
shape! { fen_api::ClientOptions: struct attempt, patience, security }
shape! { fen_api::ClientSecurity: struct authority, certificate, key, server_name }
shape! { fen_api::fault::ClientFault: enum Garbled(0), NoRoom(0), Refused(0), Setup(0), Unreachable(endpoints, seconds, last) }
shape! { fen_api::records::PackedResult: struct status, timestamp }
shape! { fen_api::report::ClusterReport: struct reports, standing }
shape! { fen_api::report::Event: struct at_ms, kind, text }
shape! { fen_api::report::EventKind: enum Leader(), Order(), Peer(), Refusal() }
shape! { fen_api::report::NodeReport: struct events, health, samples, status }
shape! { fen_api::report::Sample: struct at_ms, disk_free_bytes, entries, lag_entries, lasts_ms, latency_p99_us, memory_bytes, processor_ms, transfers }
shape! { fen_api::standing::Standing: struct groups, has_left, healths, plan, releases, reply, silent }
shape! { fen_api::troubles::Problem: struct help, what }
shape! { fen_api::wire::AccessReply: struct json }
shape! { fen_api::wire::AccessRequest: struct json }
shape! { fen_api::wire::Account: struct code, credits_pending, credits_posted, debits_pending, debits_posted, flags, id, ledger, timestamp, user_data_128, user_data_32, user_data_64 }
shape! { fen_api::wire::AccountFilter: struct account_id, code, credits, debits, limit, reversed, timestamp_max, timestamp_min, user_data_128, user_data_32, user_data_64 }
shape! { fen_api::wire::AccountOpening: struct account, contra_account_id, limit, opening_credit, opening_debit, transfer_id }
shape! { fen_api::wire::AccountSearch: struct after, code, credits_pending, credits_posted, customer, debits_pending, debits_posted, flags, flags_without, id, ledger, limit, newest_first, period, user_data_128, user_data_32, user_data_64 }
shape! { fen_api::wire::Accounts: struct found }
shape! { fen_api::wire::AccountsPart: struct accounts, own }
shape! { fen_api::wire::AddShardRequest: struct from, group, nodes }
shape! { fen_api::wire::Applied: struct about, code, command, day, ledger, product_id, timestamp }
shape! { fen_api::wire::ArchiveReply: struct members }
shape! { fen_api::wire::ArchiveRequest: struct before }
shape! { fen_api::wire::ArchiveToRequest: struct before, to }
shape! { fen_api::wire::BackupPages: struct ids }
shape! { fen_api::wire::BackupPart: struct group, node }
shape! { fen_api::wire::BackupPiece: struct content, size }
shape! { fen_api::wire::BackupPieceRequest: struct group, node, picture, what }
shape! { fen_api::wire::BackupReply: struct cluster_id, directory, faults, is_checked, parts, picture }
shape! { fen_api::wire::BackupTakenRequest: struct at_ms, is_checked }
shape! { fen_api::wire::BalanceLine: struct credits_pending, credits_posted, debits_pending, debits_posted, timestamp }
shape! { fen_api::wire::BalanceLines: struct lines }
shape! { fen_api::wire::Balances: struct credits_pending, credits_posted, debits_pending, debits_posted }
shape! { fen_api::wire::BatchDecision: struct key, posts }
shape! { fen_api::wire::BatchEntry: struct cancelled_by, changed_at, file, goes_from, goes_since, next_on, progress, released_by, state, state_name, submitted_at }
shape! { fen_api::wire::BatchFile: struct acceptance, content, first_on, format, initiator, items, key, ledger, message_id, needs_release, submitted_by, sum }
shape! { fen_api::wire::BatchList: struct business_date, entries }
shape! { fen_api::wire::BatchOrder: struct order }
shape! { fen_api::wire::BatchProgress: struct position, refused, taken, taken_sum }
shape! { fen_api::wire::BatchQuery: struct after, limit, message_id }
shape! { fen_api::wire::BatchReply: struct entry, result }
shape! { fen_api::wire::BatchReport: struct key, next, progress }
shape! { fen_api::wire::BatchWord: struct by, key }
shape! { fen_api::wire::ChainEnd: struct flags, id, pending_id }
shape! { fen_api::wire::ChainResult: struct members, name, status, timestamp }
shape! { fen_api::wire::ChainResults: struct results }
shape! { fen_api::wire::Change: struct position, shard, what }
shape! { fen_api::wire::ClearingAccount: struct account, arrived, arrived_mark, mark, settled }
shape! { fen_api::wire::ClearingPart: struct accounts, cut, under_way }
shape! { fen_api::wire::Command: struct json }
shape! { fen_api::wire::CommandReply: struct json }
shape! { fen_api::wire::ConsistencyReply: struct newer_root, older_root, path, records }
shape! { fen_api::wire::ConsistencyRequest: struct newer, older, shard }
shape! { fen_api::wire::CreateAccountsRequest: struct accounts }
shape! { fen_api::wire::CreateTransfersRequest: struct transfers }
shape! { fen_api::wire::CutStep: struct account, leg, posted, record }
shape! { fen_api::wire::DayEnd: struct business_date, is_done, loans, result }
shape! { fen_api::wire::DayEndStatus: struct business_date, last_closed, last_closed_at }
shape! { fen_api::wire::Days: struct first, last }
shape! { fen_api::wire::EndChainsRequest: struct ends }
shape! { fen_api::wire::Excerpt: struct first, path, records }
shape! { fen_api::wire::ExportLine: struct booked_on, record, shard, transfer, value_on }
shape! { fen_api::wire::ExportPage: struct faults, lines, next }
shape! { fen_api::wire::ExportPart: struct below_record, faults, lines, next_record }
shape! { fen_api::wire::ExportPartRequest: struct asked, below_record, from_record }
shape! { fen_api::wire::ExportRequest: struct account_ids, after, ledgers, limit, period }
shape! { fen_api::wire::FeedPage: struct changes, gaps, is_end, position }
shape! { fen_api::wire::FeedRequest: struct code, follow, from, ledger, limit, product_id }
shape! { fen_api::wire::FenceRequest: struct cluster, site, term }
shape! { fen_api::wire::FoundAccount: struct account }
shape! { fen_api::wire::FoundAccounts: struct accounts, next }
shape! { fen_api::wire::FoundLoan: struct json }
shape! { fen_api::wire::FoundTransfer: struct transfer }
shape! { fen_api::wire::FoundTransfers: struct faults, next, transfers }
shape! { fen_api::wire::Funder: struct at_stake, id }
shape! { fen_api::wire::Gap: struct first_record, last_record, reason, shard }
shape! { fen_api::wire::GeneralLedger: struct lines }
shape! { fen_api::wire::GeneralLedgerLine: struct accounts, code, credit_balances, credits, debit_balances, debits, ledger, role }
shape! { fen_api::wire::GeneralLedgerPart: struct lines, own }
shape! { fen_api::wire::GeneralLedgerRequest: struct as_of }
shape! { fen_api::wire::GroupHealth: struct fault, group, time_ahead_ms }
shape! { fen_api::wire::GroupStatus: struct applied_index, group, lags, last_index, leader, learners, purged_index, slots, term, voters, wanted }
shape! { fen_api::wire::Head: struct books, business_date, clock, identity, ledgers, root, shard, size }
shape! { fen_api::wire::Heads: struct heads }
shape! { fen_api::wire::HeadsRequest: struct books, shard }
shape! { fen_api::wire::HealthReply: struct archives, backup_at_ms, backup_is_checked, certificate_days, clock_ahead_ms, disk_bytes, disk_free_bytes, groups, memory_bytes, node, refusals, refused }
shape! { fen_api::wire::Ids: struct ids }
shape! { fen_api::wire::ImagePieceRequest: struct at_least, bytes, index, offset, term }
shape! { fen_api::wire::InclusionReply: struct excerpt, index, is_covered, path, record, records, root }
shape! { fen_api::wire::InclusionRequest: struct is_order, shard, size, transfer_id, with_caller }
shape! { fen_api::wire::InitRequest: struct nodes, replicas, shards }
shape! { fen_api::wire::Lag: struct entries, is_silent, is_unheard, node }
shape! { fen_api::wire::LedgerTotals: struct accounts, credits_pending, credits_posted, debits_pending, debits_posted, ledger, own_accounts }
shape! { fen_api::wire::LimitChange: struct account_id, limit }
shape! { fen_api::wire::LoanBatch: struct command }
shape! { fen_api::wire::LoanDocuments: struct found }
shape! { fen_api::wire::LoanPosting: struct event, transfer }
shape! { fen_api::wire::LoanReply: struct day_end, results }
shape! { fen_api::wire::LoanStatement: struct postings }
shape! { fen_api::wire::LoanStatementRequest: struct limit, loan_id, newest_first }
shape! { fen_api::wire::LostRequest: struct from }
shape! { fen_api::wire::MemberArchived: struct fault, group, moved, node }
shape! { fen_api::wire::MemberAudit: struct accounts, burned_ids, commands, digest, expiries, faults, group, ledgers, loans, node, open_pendings, transfers }
shape! { fen_api::wire::MoveReplicaRequest: struct from, group, to }
shape! { fen_api::wire::MovedAmount: struct amount }
shape! { fen_api::wire::MovedQuery: struct events, loan }
shape! { fen_api::wire::MovedReply: struct account_id, amounts, collects_in_full }
shape! { fen_api::wire::Node: struct client_address, id, peer_address }
shape! { fen_api::wire::NodeIds: struct ids }
shape! { fen_api::wire::NodeRelease: struct behaviour, clock, fault, folder, node, protocol, release, start }
shape! { fen_api::wire::OpenAccountsRequest: struct openings }
shape! { fen_api::wire::OpenPending: struct amount, expires_at, id }
shape! { fen_api::wire::Opening: struct name, status, timestamp, transfer_name, transfer_status }
shape! { fen_api::wire::Openings: struct openings }
shape! { fen_api::wire::OwnPart: struct account, is_within }
shape! { fen_api::wire::PackedBatch: struct kind, records }
shape! { fen_api::wire::PackedResults: struct results }
shape! { fen_api::wire::PassedOver: struct entry, group, op, reason, set_aside }
shape! { fen_api::wire::Period: struct of }
shape! { fen_api::wire::PictureCut: struct accounts, clock, steps }
shape! { fen_api::wire::PictureMove: enum Finish(), GoOn(), Prepare(), StandStill(), Take() }
shape! { fen_api::wire::PictureRequest: struct offset, picture, r#move }
shape! { fen_api::wire::PlanReply: struct steps }
shape! { fen_api::wire::Portfolio: struct as_of, products }
shape! { fen_api::wire::Position: struct account, limit, pendings }
shape! { fen_api::wire::PositionRequest: struct account_id }
shape! { fen_api::wire::Positions: struct found }
shape! { fen_api::wire::ProductPortfolio: struct ageing, approved, borrowers, classes, closed, compensation_billed, drawn, drawn_loans, first_time_drawn, first_time_loans, funders, given_up, ledger, non_accrual, open, product_id, recovered, sold, stages, subsidy_billed, vintages }
shape! { fen_api::wire::PromoteRequest: struct site }
shape! { fen_api::wire::QueryFilter: struct code, ledger, limit, reversed, timestamp_max, timestamp_min, user_data_128, user_data_32, user_data_64 }
shape! { fen_api::wire::Range: struct max, min }
shape! { fen_api::wire::Receipt: struct credit, debit, name, status, timestamp }
shape! { fen_api::wire::Receipts: struct receipts }
shape! { fen_api::wire::RecordKind: enum Accounts(), Transfers(), Unspecified() }
shape! { fen_api::wire::ReleasesReply: struct nodes }
shape! { fen_api::wire::RemoveNodeRequest: struct node }
shape! { fen_api::wire::ReplaceNodeRequest: struct lost, node }
shape! { fen_api::wire::RestartRequest: struct node }
shape! { fen_api::wire::Result: struct name, status, timestamp }
shape! { fen_api::wire::Results: struct results }
shape! { fen_api::wire::SegmentPieceRequest: struct number, offset }
shape! { fen_api::wire::SetLimitsRequest: struct changes }
shape! { fen_api::wire::Slice: struct loans, principal, provision }
shape! { fen_api::wire::Stamps: struct max, min }
shape! { fen_api::wire::StandingInstruction: struct amount, cancelled_by, credit_account_id, debit_account_id, every, first_on, given_by, last_on, ledger, loan_id, name, unit }
shape! { fen_api::wire::StandingList: struct begun, instructions, next_on }
shape! { fen_api::wire::StandingQuery: struct after, limit, of_day }
shape! { fen_api::wire::StandingWord: struct by, name }
shape! { fen_api::wire::Statement: struct account, closing, faults, lines, next, opening }
shape! { fen_api::wire::StatementLine: struct balances, booked_on, record, shard, transfer, value_on }
shape! { fen_api::wire::StatementRequest: struct account_id, after, limit, newest_first, period }
shape! { fen_api::wire::TextsNodes: struct done, missing }
shape! { fen_api::wire::TextsPiece: struct content, has_loans, key, offset, size }
shape! { fen_api::wire::TextsQuery: struct key, length, of_loans, offset }
shape! { fen_api::wire::Transfer: struct amount, code, credit_account_id, debit_account_id, flags, id, ledger, pending_id, timeout, timestamp, user_data_128, user_data_32, user_data_64 }
shape! { fen_api::wire::TransferLeaderRequest: struct group, to }
shape! { fen_api::wire::TransferSearch: struct account_id, after, amount, code, credit_account_id, debit_account_id, flags, flags_without, id, ledger, limit, newest_first, pending_id, period, timeout, user_data_128, user_data_32, user_data_64 }
shape! { fen_api::wire::Transfers: struct found }
shape! { fen_api::wire::TrialBalance: struct ledgers }
shape! { fen_api::wire::Turnover: struct code, date, ledger, posted, posted_count, reserved, reserved_count }
shape! { fen_api::wire::TurnoverRequest: struct account_id, by_day, code, ledger, period }
shape! { fen_api::wire::Turnovers: struct faults, lines }
shape! { fen_api::wire::Uint128: struct high, low }
shape! { fen_api::wire::UpgradeRequest: struct behaviour }
shape! { fen_api::wire::VerifyLoansRequest: struct first, group, node }
shape! { fen_api::wire::VerifyReply: struct crossed, faults, members, passed_over }
shape! { fen_api::wire::Vintage: struct drawn, loans, month, principal, principal_past_due_30, principal_past_due_90, written_off, year }
shape! { fen_api::wire::WideRange: struct max, min }
shape! { fen_api::wire::backup_piece_request::What: enum ContentsFrom(0), Pages(0), Segment(0) }
shape! { fen_api::wire::batch_report::Next: enum IsDone(0), WaitsFor(0) }
shape! { fen_api::wire::change::What: enum Applied(0), Burned(0), Expired(0), Opened(0), Transfer(0) }
shape! { fen_api::wire::period::Of: enum Booked(0), Stamps(0), Valued(0) }
