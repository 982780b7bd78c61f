### The dashboard, portfolio reports and financial statements.

console-reports-dashboard = Dashboard
console-reports-portfolio-reports = Risk reports
console-reports-more-reports = Roll rates, vintages and past month-ends
console-reports-quality = Portfolio at risk
console-reports-roll-rates = Roll rates
console-reports-vintage-curves = Vintage curves
console-reports-now = Today
console-reports-group-by = Group by
console-reports-whole-portfolio = Whole portfolio
console-reports-unassigned = Unassigned
console-reports-by-product = By product
console-reports-by-branch = By branch
console-reports-no-data = There are no figures for this selection.
console-reports-par-30 = PAR 30
console-reports-par-90 = PAR 90
console-reports-portfolio-at-risk = Portfolio at risk
console-reports-collection-rate = Collection rate
console-reports-disbursed-in-month = Disbursed in the month
console-reports-written-off-in-month = Written off in the month
console-reports-monthly-disbursements = Disbursements by month
console-reports-monthly-collections = Collections by month
console-reports-due = Due
console-reports-collected = Collected
console-reports-since-month-end = since month-end
console-reports-points = { $points } pp
console-reports-last-month = Last month: { $value }
console-reports-coverage = { $share } of non-performing loans
console-reports-quality-help = PAR 30 and PAR 90 are the shares of principal in loans that are more than 30 and 90 days past due. The collection rate compares the month's collections with the amounts that fell due in it.
console-reports-at-month-start = Days past due at the start
console-reports-bucket-current = Current
console-reports-bucket-repaid = Repaid
console-reports-bucket-sold = Sold
console-reports-roll-rates-help = Each row shows where the loans of one ageing bucket stood at the end of the month, as shares of their principal at its start.
console-reports-bad-share = More than 30 days past due or written off, by months on book
console-reports-vintages-help = Each curve follows the loans disbursed in one month, as a share of the amount disbursed. The numbered columns are months on book.

## Financial statements.

console-reports-balance-sheet = Balance sheet
console-reports-income-statement = Income statement
console-reports-journal = Journal
console-reports-day-is-open = This day is still open, so more entries may follow.
console-reports-no-chart = This report needs the bank's chart of accounts. Ask an administrator to save it as chart.toml in the batches directory of each node.
console-reports-dates-reversed = The start date is after the end date.
console-reports-assets = Assets
console-reports-liabilities = Liabilities
console-reports-equity = Equity
console-reports-income = Income
console-reports-expenses = Expenses
console-reports-profit = Net profit
console-reports-unclosed-result = Profit not yet transferred to retained earnings
console-reports-entry = Entry
console-reports-posting-count = Postings

## Journal vouchers.

console-reports-vouchers = Journal vouchers
console-reports-new-voucher = New voucher
console-reports-posted-vouchers = Posted vouchers
console-reports-narrative = Narrative
console-reports-voucher-help = Enter an account's number or name, or a line of the chart. Debits must equal credits. All lines are posted together on the business date.
console-reports-post-voucher = Post the voucher
console-reports-voucher-posted = The voucher is posted.
console-reports-voucher-reversed = All lines of the voucher are reversed.
console-reports-one-side = Enter either a debit or a credit in each line.
console-reports-no-lines = Enter at least one debit and one credit.
console-reports-unbalanced = Debits of { $debits } do not equal credits of { $credits }.
console-reports-not-set-up = The bank has no business date yet. An administrator sets it up on the home page.
