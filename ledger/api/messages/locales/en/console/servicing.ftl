### Quotes, rescheduling, settlements, security and loans repaid from takings.

console-servicing-payoff-quote = Settlement quote
console-servicing-payoff-date = Settlement date
console-servicing-calculate-quote = Calculate the settlement amount
console-servicing-payoff-on = Settlement amount on { $day }
console-servicing-paid-in-advance = Interest paid in advance
console-servicing-quote-help = The quote assumes that nothing is paid before that date.

## Rescheduling.

console-servicing-move-due-date = Move a due date
console-servicing-change-terms = Change the rate or the term
console-servicing-new-schedule = New schedule
console-servicing-open-instalments = Instalments left
console-servicing-last-due-on = Last instalment due on
console-servicing-interest-to-pay = Interest still to pay
console-servicing-total-to-pay = Total still to pay

## Waivers, settlements and sales.

console-servicing-waive-debt = Waive interest or principal
console-servicing-waive-debt-help = Only interest that is billed and unpaid can be waived. Where approvals apply, a second user must approve the waiver.
console-servicing-settle = Negotiated settlement
console-servicing-settle-help = The borrower pays the agreed amount, the rest of { $payoff } is waived, and the loan is closed. Where approvals apply, a second user must approve it.
console-servicing-agreed-amount = Agreed amount
console-servicing-sale-price = Sale price
console-servicing-sale-gain = Gain or loss on sale
console-servicing-reference-rate = Reference rate
console-servicing-margin = Margin
console-servicing-unearned-fee = Unearned fees

## Repricing a product.

console-servicing-reprice = Reprice open loans
console-servicing-rate-since = Rate in force since
console-servicing-corrections = Corrections
console-servicing-corrections-help = Corrects an error of the bank from the day on which it was made. The loans are recalculated, and overpayments are refunded.
console-servicing-wrong-rate = Correct a rate
console-servicing-wrong-fee = Cancel a fee that was not owed
console-servicing-wrong-payment = Move a repayment
console-servicing-wrong-correction = Undo a correction
console-servicing-repayment-id = Id of the repayment
console-servicing-right-loan = Right loan, if it differs
console-servicing-right-date = Right date, if it differs
console-servicing-correction-number = Number of the correction
console-servicing-affected-loans = Affected loans (default: all)
console-servicing-disbursed-from = Disbursed on or after
console-servicing-disbursed-to = Disbursed on or before
console-servicing-preview-correction = Preview
console-servicing-will-be-corrected = Will be corrected
console-servicing-interest-change = Change in interest
console-servicing-charges-change = Change in fees and penalties
console-servicing-refund = Refund
console-servicing-correction-result = This is correction { $number }. Note the number: undoing the correction needs it.
console-servicing-correction-needs-approval = Another user must approve this, so confirming only submits it.
console-servicing-reprice-fixed-help = Every open loan of this product gets the new rate from that date, within the product's minimum and maximum. The rate for new loans does not change.
console-servicing-reprice-floating-help = Every open loan of this product gets the new reference rate from that date, and keeps its margin.
console-servicing-new-reference-rate = Reference rate (% a year)
console-servicing-repriced = The open loans get the new rate from { $day }. The day-end of that date applies it, or the next one if the date is past.
console-servicing-rate-kind-changed = The product has changed between a fixed and a floating rate. Open its page again.

## Loans repaid from takings.

console-servicing-repaid-from-takings = Repaid from takings
console-servicing-disburse-takings = Lend against takings
console-servicing-disburse-takings-help = The borrower owes the amount plus one fixed fee. A share of each sale repays it, and the rest falls due on the final date. Without a sales code, every payment from another customer counts as a sale.
console-servicing-fixed-fee = Fixed fee
console-servicing-share-percent = Share of each sale (%)
console-servicing-share-of-sales = Share of each sale
console-servicing-final-date = Final due date
console-servicing-minimum = Minimum per period
console-servicing-period-days = Days per period
console-servicing-yearly-takings = Expected yearly takings (optional)
console-servicing-sale-code = Sales code (optional)
console-servicing-still-owed = Still owed
console-servicing-expected-cost = Annualised cost as expected
console-servicing-actual-cost = Annualised cost at the actual pace
console-servicing-fee-earned = Fee earned
console-servicing-completed = { $action }: completed.

## Guarantors, collateral and groups.

console-servicing-security = Security
console-servicing-security-of = Security for loan { $loan }
console-servicing-account-security = Collateral, guarantees and group
console-servicing-cover-ratio = Coverage
console-servicing-secured = Secured
console-servicing-provision-relief = Provisions saved
console-servicing-guarantors = Guarantors
console-servicing-guarantees-given = Guarantees given
console-servicing-guaranteed = Guaranteed
console-servicing-held = On hold
console-servicing-called = Called
console-servicing-add-guarantor = Add a guarantor
console-servicing-add-guarantor-help = Places a hold on the guarantor's savings, which is released as the loan is repaid.
console-servicing-guarantor-account = Guarantor's account
console-servicing-release-guarantee = Release the guarantee
console-servicing-call-guarantee = Call the guarantee
console-servicing-call-guarantee-help = Pays the arrears from the guarantor's held savings.
console-servicing-collateral = Collateral
console-servicing-item-number = Item number
console-servicing-owner = Owner
console-servicing-owner-account = Owner's account (default: the borrower's)
console-servicing-valuation = Value
console-servicing-valuations = Valuations
console-servicing-pledged = Pledged
console-servicing-cover = Cover
console-servicing-put-collateral = Register or revalue collateral
console-servicing-put-collateral-help = A new item number registers an item. An existing one records a new valuation.
console-servicing-pledge-collateral = Pledge collateral
console-servicing-pledge-collateral-help = The item must be registered under its owner's account. One item can secure several loans, up to its value.
console-servicing-release-collateral = Release the collateral
console-servicing-group = Joint-liability group
console-servicing-group-leader = Group leader
console-servicing-no-group = This account is not in a group.
console-servicing-set-group = Set the group's members
console-servicing-set-group-help = This account leads the group. An empty list dissolves it.
console-servicing-member-accounts = Other members' accounts, separated by commas
console-servicing-secure-by-group = Secure by the group
console-servicing-secure-by-group-help = Makes the other members of the borrower's group liable for this loan.
console-servicing-call-group = Call on the group
console-servicing-call-group-help = Pays the arrears from the other members' balances, in equal parts as far as they suffice.
console-servicing-called-from-group = Called from the group
console-servicing-set-cover-policy = Set the cover policy
console-servicing-set-cover-policy-help = These percentages of each kind of security are deducted from the principal before provisions are calculated. They replace the product's current policy.
console-servicing-guarantee-weight = Guarantees (%)
console-servicing-collateral-weight = Collateral (%)
console-servicing-group-weight = Group liability (%)
console-servicing-needs-both-dates = Enter both the instalment's due date and its new due date.
console-servicing-migration = Migration report
console-servicing-migration-help = Select the file that fen import --report wrote for a migration, a preview or a side-by-side run. The address of the result works for 30 minutes.
console-servicing-not-a-migration-report = This file is not a loan migration's report of differences.
console-servicing-no-differences = The report lists no differences.
console-servicing-differences = Figures on which the two systems differ: { $count }. A migration leaves out these loans.
console-servicing-file-line = Line
console-servicing-figure = Figure
console-servicing-old-system = Old system
console-servicing-likely-cause = Likely cause
console-servicing-overdue-since = overdue since
console-servicing-cover-policy = Cover policy
