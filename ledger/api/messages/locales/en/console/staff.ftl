### Banking pages for staff.

## Pages.

console-staff-customers = Customers
console-staff-files = Payment files
console-staff-portfolio = Portfolio
console-staff-products = Products
console-staff-trial-balance = Trial balance
console-staff-day-end = Day-end
console-staff-proposals = Approvals
console-staff-audit = Audit trail
console-staff-calculator = Schedule calculator

## Search.

console-staff-search-help = Enter any part of a name; a customer, identity or telephone number or its last four digits, which can follow a name; a whole account, loan or transfer number or reference; the message id of a payment file, or text in it. To find a purpose or a part of a reference, search the account's statement.
console-staff-results-for = Search: { $text }
console-staff-search-is-incomplete = The search is incomplete, because these shards are unavailable: { $shards }
console-staff-no-results = No results. Try fewer words, or the whole number.
console-staff-references = Payments with this reference
console-staff-remittance = Remittance information
console-staff-search-earlier-files = Search earlier files

## Customers and accounts.

console-staff-customer = Customer
console-staff-account = Account
console-staff-accounts = Accounts
console-staff-currency = Currency
console-staff-balance = Balance
console-staff-available = Available
console-staff-reserved = Reserved
console-staff-limit = Overdraft limit
console-staff-closed = closed
console-staff-internal-account = Internal account of the bank
console-staff-open-account = Open an account
console-staff-open-for-new = Open an account for a new customer
console-staff-overdraft = Overdraft limit (optional)
console-staff-opened = Opened account { $account }.
console-staff-limit-awaits-approval = Its overdraft limit awaits approval.
console-staff-limit-not-set = Its overdraft limit was not set: set it on this page.
console-staff-balance-over-time = Balance at the end of each day
console-staff-statement = Statement
console-staff-opening = Opening balance
console-staff-booked = Booked
console-staff-value = Value date
console-staff-what = Description
console-staff-action = Action
console-staff-counterparty = Counterparty
console-staff-debit = Debit
console-staff-credit = Credit
console-staff-from-day = From date
console-staff-to-day = To date
console-staff-show = Show
console-staff-reservations = Reservations
console-staff-until = Until

## Account agreements.

console-staff-agreement-done = { $chosen }: completed for account { $account }.
console-staff-open-deposit = Open deposit
console-staff-open-deposit-help = Earns interest under a deposit product, starting on the business date.
console-staff-renews = renews at maturity
console-staff-close-deposit = Close deposit
console-staff-close-deposit-help = Posts the interest earned up to today, or the reduced interest if the term is broken. The funds stay in the account.
console-staff-interest-bearing-balance = Interest-bearing balance
console-staff-accrued-interest = Accrued, not posted yet
console-staff-interest-posted = Interest posted
console-staff-tax = Tax withheld
console-staff-next-posting = Next posting on
console-staff-matures = Matures on
console-staff-change-limit = Change the overdraft limit
console-staff-change-limit-help = Enter 0 to remove the limit. The change may require a second user's approval.
console-staff-spending-rule = Spending rule
console-staff-rule-help = Restricts how the funds may be spent. An empty field sets no limit. Changing the rule resets its counters to 0.
console-staff-payees = Payees: names or account numbers, separated by commas
console-staff-payee-codes = Payees: account codes
console-staff-payment-max = Limit per payment
console-staff-day-max = Limit per day
console-staff-total-max = Total limit
console-staff-payments-max = Maximum number of payments
console-staff-first-day = First day
console-staff-last-day = Last day
console-staff-remainder-account = Account for the remainder
console-staff-spent = Spent
console-staff-may-pay = Allowed payees
console-staff-end-rule = Remove the spending rule
console-staff-end-rule-help = Lifts the restrictions on how the funds may be spent.
console-staff-hold = Place a hold
console-staff-hold-help = Blocks the funds, for example under a court order, until the hold is released.
console-staff-holds = Holds
console-staff-release-hold = Release
console-staff-everything = all funds

## Payments.

console-staff-payment = Payment
console-staff-payments = Payments
console-staff-reservation = Reservation
console-staff-from = From
console-staff-to = To
console-staff-to-account = To account
console-staff-from-account = From account (default: the loan's own)
console-staff-amount = Amount
console-staff-amount-or-all = Amount (default: all)
console-staff-reference = Reference
console-staff-hours = Expires after hours (optional)
console-staff-code = code
console-staff-account-code = Account code
console-staff-details = details
console-staff-yes = yes
console-staff-no = no
console-staff-id = id
console-staff-pay = Pay
console-staff-reserve = Reserve
console-staff-release = Release
console-staff-capture = Capture
console-staff-captured = Paid
console-staff-refunded = Refunded
console-staff-reserved-until = Reserved until
console-staff-step-posted = { $step }: { $amount } is booked.
console-staff-reverse = Reverse
console-staff-paid = Paid { $amount } from { $from } to { $to }.
console-staff-paid-without-purpose = Paid { $amount } from { $from } to { $to }. The purpose was not saved. The payer's record may have been erased since the page was loaded.
console-staff-reserved-for = Reserved { $amount } of { $from } for { $to }.
console-staff-rest-released = Released { $released }.
console-staff-released = released
console-staff-released-of = Released { $formatted_amount } of { $debit_account_id }.
console-staff-paid-of = paid of
console-staff-payment-search-incomplete = Another transfer may have the same id: { $warning }.
console-staff-payment-reversed = Reversed: paid { $formatted_amount } back from { $from } to { $to }.
console-staff-reversed-by = Reversed by
console-staff-already-processed = This was already processed and was not repeated.
console-staff-details-not-saved = This submission did not save the customer's details. Check them on the customer's page.

## Loans.

console-staff-loan = Loan
console-staff-loans = Loans
console-staff-product = Product
console-staff-state = Status
console-staff-rate = Rate
console-staff-drawn = Disbursed
console-staff-principal = Principal
console-staff-interest = Interest
console-staff-fees = Fees
console-staff-penalties = Penalties
console-staff-overpaid = Overpaid
console-staff-recovery = Recovery
console-staff-principal-owed = Principal owed
console-staff-interest-owed = Interest owed
console-staff-fees-owed = Fees and penalties owed
console-staff-past-due = Past due
console-staff-next-due = Next instalment
console-staff-on-day = on { $due_on }
console-staff-choose = choose one
console-staff-paid-so-far = Paid to date
console-staff-settles-today = Settlement amount today
console-staff-line = Credit line
console-staff-written-off-total = Written off
console-staff-days-past-due = { $days_past_due } days past due
console-staff-banks-loans = Loan department
console-staff-non-accrual = non-accrual
console-staff-owed-over-time = Principal owed: actual until { $as_of }, then as scheduled
console-staff-instalments = Instalments
console-staff-number = No.
console-staff-due-on = Due on
console-staff-paid-in-all = Paid
console-staff-paid-early = Paid early
console-staff-paid-late = Paid late
console-staff-subsidised = Subsidised
console-staff-waived = Waived
console-staff-written-off = Written off
console-staff-outstanding = Outstanding
console-staff-events = Transactions
console-staff-event = Transaction
console-staff-day = Date
console-staff-postings = Postings
console-staff-reversed = reversed

## Loan operations.

console-staff-disburse-loan = Disburse a loan
console-staff-disburse-help = Leave a field empty if the product fixes it.
console-staff-disburse = Disburse
console-staff-disbursed = Disbursed { $sum } to { $account }: { $price }.
console-staff-rate-percent = Interest rate (%)
console-staff-rate-per = Rate basis
console-staff-a-year = a year
console-staff-a-day = a day
console-staff-rate-for = { $rate } % { $per }
console-staff-with-all-costs = ; annualised cost { $cost } %
console-staff-periods = Instalments
console-staff-value-date = Value date (default: today)
console-staff-repay = Repay
console-staff-repay-due = Repay the amount due
console-staff-settle-all = Settle in full: { $payoff }
console-staff-repaid = Repaid { $sum } of loan { $loan }: { $descriptions }. Settlement amount now: { $payoff }.
console-staff-recover = Record a recovery
console-staff-refund = Refund an overpayment
console-staff-charge = Charge a fee or a penalty
console-staff-waive = Waive fees or penalties
console-staff-reschedule = Reschedule
console-staff-reschedule-help = Either move an instalment to another date, which also moves all later ones, or set a new rate, number of instalments or first due date for all future instalments.
console-staff-instalment-of = Instalment due on
console-staff-moves-to = New due date
console-staff-new-rate = New interest rate (%)
console-staff-new-periods = New number of instalments
console-staff-first-due-on = First due on
console-staff-write-off = Write off
console-staff-write-off-help = The outstanding amount, { $payoff }, is booked as a loss. Later payments are recorded as recoveries.
console-staff-loan-operation-done = { $kind }: completed for loan { $loan }. Settlement amount now: { $payoff }.
console-staff-kind = Type
console-staff-fee = fee
console-staff-penalty = penalty
console-staff-nothing-due = Nothing is due on this loan today: enter an amount, or settle it in full.
console-staff-amount-not-used = This button determines the amount: leave the field empty, or choose Repay.

## Products and the calculator.

console-staff-amounts = Amounts
console-staff-amortisation = Amortisation
console-staff-stopped = no new loans
console-staff-from-on = from { $opened_on }
console-staff-up-to = up to { $high }
console-staff-from-to = { $low } to { $high }
console-staff-instalments-of = instalments
console-staff-version = Version
console-staff-term = Term
console-staff-setting = Value
console-staff-fixed-by-product = Fixed by the product
console-staff-set-per-loan = Set for each loan
console-staff-by-default = Defaults
console-staff-period = Period
console-staff-every = One instalment every
console-staff-accrual = Interest accrues
console-staff-day-count = Day count
console-staff-disbursed-on = Disbursed on
console-staff-calculate = Calculate
console-staff-total = Total
console-staff-annual-cost = Annualised cost
console-staff-each-instalment = Each instalment

## Portfolio.

console-staff-as-of = As of
console-staff-calculated-ago = Calculated { $seconds } seconds ago.
console-staff-calculating = The totals are being calculated and will appear here shortly.
console-staff-refreshing = These totals are { $seconds } seconds old. Updated totals are being calculated and will appear here shortly.
console-staff-recent-disbursements = Recent disbursements
console-staff-all-products = all products
console-staff-no-loans = There are no loans yet. Disburse the first one on a customer's page.
console-staff-principal-outstanding = Principal outstanding
console-staff-open-loans = Open loans
console-staff-borrowers = Borrowers
console-staff-non-performing = Non-performing
console-staff-provisions = Provisions
console-staff-recovered = Recovered
console-staff-share = Share
console-staff-ageing = Ageing
console-staff-days-past-due-column = Days past due
console-staff-classes = Classes and provisions
console-staff-class = Class
console-staff-month = Disbursed in

## Trial balance.

console-staff-count = Count
console-staff-debits = Debits
console-staff-credits = Credits
console-staff-debit-balances = Debit balances
console-staff-credit-balances = Credit balances
console-staff-credit-short = Cr
console-staff-debit-short = Dr
console-staff-at-end-of = At the end of
console-staff-current-balances = Current balances, business date
console-staff-balanced = Debits equal credits.
console-staff-not-balanced = DEBITS DO NOT EQUAL CREDITS.
console-staff-future-date = This day is in the future: the business date is { $today }.

## Payment files.

console-staff-file = File
console-staff-files-help = The file is validated first, so you can review its effect before anything is executed. Supported formats: pain.001, pain.008, CSV and NDJSON.
console-staff-rules = Rules
console-staff-default-rules = the bank's default rules
console-staff-no-such-rules = There are no rules with this name.
console-staff-message-id = Message id
console-staff-message-id-fallback = Message id (if the file has none)
console-staff-check-file = Check the file
console-staff-file-of = File { $upload }
console-staff-file-rejected = The file was rejected
console-staff-no-file = Choose a file.
console-staff-no-files-here = This console has no directory for payment files.
console-staff-no-file-of-id = There is no such payment file.
console-staff-upload-gone = The uploaded file is no longer available: upload it again.
console-staff-items = Items
console-staff-item = Item
console-staff-done = Done
console-staff-rejected = Rejected
console-staff-sum = Total amount
console-staff-moved = Amount executed
console-staff-submitted-by = Submitted by
console-staff-approved-by = approved by
console-staff-cancelled-by = cancelled by
console-staff-system-user = system
console-staff-your-name = Your name
console-staff-disbursements = Disbursements
console-staff-repayments = Repayments
console-staff-no-errors = The check found no errors.
console-staff-was-submitted = This file was already submitted and is { $state }. Submitting it again resumes from there.
console-staff-needs-approval = Another user must approve it.
console-staff-earliest-date = Its earliest execution date is { $day }.
console-staff-ledger-starts-on = The ledger has no business date yet. It will start on { $day }, the date of the first loan.
console-staff-booked-instead = { $items } items for { $requested_on } will be booked on { $day } instead: { $reason }.
console-staff-rejected-for-day = { $items } items for { $requested_on } will be rejected: { $reason }.
console-staff-duplicate-ids = { $duplicates } ids occur more than once; only the first occurrence of each would be executed.
console-staff-rejected-as-invalid = { $count } would be rejected as invalid
console-staff-rejected-by-ledger = { $count } would be rejected by the ledger
console-staff-paid-before = { $repeats } were paid by an earlier file
console-staff-earlier-file = Earlier file
console-staff-pay-again = Pay these again
console-staff-pay-only-new = Pay only the new items: { $new_count }
console-staff-new-items = { $new_count } are new
console-staff-submit-file = Submit
console-staff-submitted = Submitted { $message_id }.
console-staff-awaits-approver = An approver starts its execution, from the file's page or at day-end.
console-staff-awaits-approval = awaiting approval
console-staff-at-item = at { $position } of { $items }
console-staff-scheduled-for = scheduled for { $next_on }
console-staff-cancelled-at = cancelled at { $position }
console-staff-was-stopped = Processing stopped:
console-staff-in-progress = Processing is in progress.
console-staff-own-file = You submitted this file, so another user must approve it.
console-staff-file-payers = Payers
console-staff-file-payees = Payees
console-staff-file-parties-unknown = This console does not have the file, so it cannot show its payers and payees. Review it where it was submitted.
console-staff-approve-file = Approve the file
console-staff-file-approved = Approved { $file }.
console-staff-resume = Continue
console-staff-file-resumed = Resumed { $file }.
console-staff-cancel-rest = Cancel the remaining items
console-staff-file-cancelled = Cancelled the remaining items of { $file }.
console-staff-stored-elsewhere = The file is not stored on this node. Resume it where it was submitted, or submit it again here.
console-staff-item-results = Item results
console-staff-results-csv = Table (CSV)
console-staff-results-xml = Status report (pain.002)
console-staff-results-ndjson = NDJSON (machine-readable)

## Day-end.

console-staff-business-date = Business date
console-staff-closed-through = Closed through
console-staff-months-closed-through = Months closed through
console-staff-none-yet = none yet
console-staff-day-end-effects = Effects of closing the day
console-staff-day-end-bills = Instalments that fall due are billed and, if the product specifies it, collected from the borrowers' accounts.
console-staff-day-end-ages = Overdue loans age; classes and provisions are updated. Interest on deposits is posted where it is due.
console-staff-day-end-files = Payment files and standing instructions that are due are executed first.
console-staff-files-unapproved = { $unreleased } payment files still await approval: they will be executed after this day.
console-staff-files-due = Files that will be executed
console-staff-files-due-elsewhere = Due files that an approver must start
console-staff-close-through = Close all days through
console-staff-close-day = Close these days
console-staff-cannot-reopen = A closed day cannot be reopened.
console-staff-closes-days = Days to close: { $days }, from { $first } through { $last }.
console-staff-closing = Closing all days through { $through }: currently at { $today }.
console-staff-closed-days = Closed all days through { $through }: { $loans } loan updates.
console-staff-day-after-today = { $through } is after today, { $today }. A closed day cannot be reopened, so check the date.
console-staff-closed-already = { $through } is already closed.
console-staff-day-end-started = Closing all days through { $date }.
console-staff-day-end-running = Day-end is already running; { $date } was not started.
console-staff-day-end-stopped = Day-end stopped. Close the day again to resume:
console-staff-files-done = Files executed in full or in part:
console-staff-files-skipped = Skipped files

## Proposals and audit trail.

console-staff-proposals-help = Operations that exceed a user's amount limit, or always require maker-checker approval, are listed here. To approve one, you must be permitted to perform it yourself.
console-staff-proposal = Proposal
console-staff-proposal-approved = Proposal { $id } is approved and executed.
console-staff-proposal-withdrawn = Proposal { $id } is withdrawn.
console-staff-proposal-reason-saved = Saved the reason for proposal { $id }.
console-staff-nothing-pending = Nothing is awaiting approval.
console-staff-no-approvals = A local ledger has a single user with all permissions, so nothing requires approval.
console-staff-no-audit = A local ledger has no audit trail; only clusters do.
console-staff-requested-by = Requested by
console-staff-reason = Reason and reference
console-staff-not-recorded = not recorded
console-staff-audit-history = Audit history
console-staff-requested-at = Requested by { $principal } at { $made_at } UTC; it can be approved until { $expires_at }.
console-staff-decided-by = Decided by
console-staff-before = Before
console-staff-after = After
console-staff-own-proposal = You requested this, so another user must approve it.
console-staff-unfinished-proposal = Approved but unfinished. It may have taken effect in whole or in part. An approver must complete its execution.
console-staff-complete-proposal = Complete execution
console-staff-approve = Approve and execute
console-staff-withdraw = Withdraw
console-staff-give-reason = Give a reason
console-staff-opened-by = Opened by
console-staff-decided = Decided
console-staff-unexpected-response = The cluster returned an unexpected response. It may be running a different release.
console-staff-audit-help = The latest calls come first. Times are in UTC.
console-staff-audit-changes = Changes and rejections
console-staff-audit-all = All calls, including reads
console-staff-audit-change = change
console-staff-audit-read = read
console-staff-audit-not-executed = Not executed
console-staff-audit-unknown = outcome unknown
console-staff-audit-subject = Customer, account, loan, file or certificate
console-staff-audit-unresponsive = These nodes are not responding, so their calls are missing:
console-staff-every-operation = all operations
console-staff-operation = Operation
console-staff-user = User
console-staff-when = Time
console-staff-node = Node
console-staff-about = Subject
console-staff-outcome = Outcome
console-staff-audit-reason = Reason

## Input errors.

console-staff-not-done = Failed:
console-staff-back = Go back
console-staff-malformed-id = '{ $text }' is not a valid id: use decimal, 0x hexadecimal or a UUID.
console-staff-no-customer = There is no customer { $customer }.
console-staff-no-account = There is no account { $account }.
console-staff-no-payment = There is no payment { $payment }.
console-staff-no-reservation = There is no reservation { $reservation }.
console-staff-no-loan = There is no loan { $loan }.
console-staff-no-product = There is no product { $product }.
console-staff-no-day-yet = The ledger has no business date yet: enter a date.
console-staff-other-currency = This account is in another currency.
console-staff-invalid-id = Invalid account, loan or payment number.
console-staff-product-allows = The product allows: { $terms }.
console-staff-invalid-reference = A reference is a number, or a text of up to 15 letters or 5 Chinese characters.
console-staff-invalid-amount = Invalid amount in { $currency }: use the format { $example }.
console-staff-zero-amount = The amount must be above 0.
console-staff-invalid-date = Invalid date: use the format 2026-03-02.
console-staff-invalid-count = Invalid whole number.
console-staff-invalid-currency = Unknown currency: enter a currency code such as CNY.

## Statuses.

console-staff-credit-stage = Stage { $stage }
console-staff-up-to-date = up to date
console-staff-one-day-past-due = 1 day past due
console-staff-written-off-on = Written off on
console-staff-offered = on offer

## Names of payees in a file.

console-staff-name-in-file = Name in the file
console-staff-payee-names-differ = These payees are not the holders of the accounts that the file credits. Payments follow the account number.
console-staff-payee-names-unchecked = The payees' names could not be compared with the account holders.
console-staff-payee-names-partial = Only the names of the first { $payees_max } payees were compared with the account holders.
console-staff-invalid-percent = Invalid percentage: enter a number from 0 to 10,000, such as 7.2.
console-staff-proposal-rejected = Proposal { $id } was approved, but the ledger rejected it. { $reason }
console-staff-roles = Roles
console-staff-role = Role
console-staff-grant = Grant the role
console-staff-revoke = Revoke the role
console-staff-roles-help = Leave the currency and the limits empty for an unrestricted role. Granting a role again replaces all of its restrictions.
console-staff-roles-changed = The user's roles are changed.
console-staff-invalid-user = Invalid user: enter a name such as anna or service/payroll.
console-staff-register-product = Register the product
console-staff-register-product-help = A loan product's terms are a TOML file. One with the id of an existing product is its next version.
console-staff-product-registered = The product is registered.
console-staff-execute-due = Execute the standing instructions and files that are due
console-staff-entry-search = Purpose or reference contains
console-staff-entry-search-cut = Only the newest { $count } entries of the period were searched. Choose an earlier period for the others.
console-staff-released-by = { $requester }, released by { $approver }
