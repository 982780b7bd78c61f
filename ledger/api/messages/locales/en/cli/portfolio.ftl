### Messages of `ops/fen/src/portfolio`.

cli-portfolio-product-amounts-in = product { $product }, amounts in { $currency }
cli-portfolio-as-of-as-of = as of { $as_of }
cli-portfolio-products-without-loan = products without a loan: { $ids }
cli-portfolio-no-business-date-yet = no business date yet
cli-portfolio-there-are-no-products = There are no products.
cli-portfolio-at-stake-owed = at stake (owed: -)
cli-portfolio-funder = funder
cli-portfolio-of-drawn = of drawn
cli-portfolio-90-days = 90+ days
cli-portfolio-30-days = 30+ days
cli-portfolio-loans = loans
cli-portfolio-vintage = vintage
cli-portfolio-stage = stage
cli-portfolio-class = class
cli-portfolio-provisions = provisions
cli-portfolio-share = share
cli-portfolio-compensation-billed = compensation billed
cli-portfolio-subsidies-billed = subsidies billed
cli-portfolio-principal-sold = principal sold
cli-portfolio-recovered = recovered
cli-portfolio-first-time-borrowers-share = first-time borrowers' share
cli-portfolio-non-accrual = non-accrual
cli-portfolio-non-performing-ratio = non-performing ratio
cli-portfolio-non-performing = non-performing
cli-portfolio-principal-outstanding = principal outstanding
cli-portfolio-approved-not-drawn = approved, not drawn
cli-portfolio-borrowers = borrowers
cli-portfolio-sold = {"  "}sold
cli-portfolio-written-off = {"  "}written off
cli-portfolio-paid = {"  "}paid
cli-portfolio-open = {"  "}open
cli-portfolio-loans-drawn = loans drawn
cli-portfolio-first-time-borrowers = first-time borrowers
cli-portfolio-from-and-above = { $from } and above
cli-portfolio-below-below = below { $below }
cli-portfolio-model-amounts-in-scores-are-drift =
    model { $model }, amounts in { $currency }; scores are { $score }

    { $months }
    { $first_time_borrowers }
    drift of scores: { $drift }
cli-portfolio-needs-100-decisions-in-last-month = needs 100 decisions in the last month and 100 before it
cli-portfolio-points = points
cli-portfolio-probability-of-default = the probability of default
cli-portfolio-bad = bad
cli-portfolio-bad-loans = bad loans
cli-portfolio-decisions = decisions
cli-portfolio-score = score
cli-portfolio-referred = referred
cli-portfolio-approval-rate = approval rate
cli-portfolio-approved = approved
cli-portfolio-month = month
cli-portfolio-significant-shift-in-applicants = significant shift in applicants
cli-portfolio-moderate-shift = moderate shift
cli-portfolio-steady = steady
