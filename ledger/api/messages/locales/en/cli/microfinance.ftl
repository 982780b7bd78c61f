### Messages of `ops/fen/src/microfinance`.

cli-microfinance-invalid-percent = '{ $text }' is not a percentage, such as 12.5
cli-microfinance-invalid-kind = '{ $text }' is not one of property, vehicle, equipment, inventory, other
cli-microfinance-unknown-loan = no such loan has the id { $loan }
cli-microfinance-no-loans = Account { $account } has no takings loans.
cli-microfinance-takings-loan =
    Takings loan { $loan } of account { $account }: { $state }
    Disbursed { $amount } { $currency } with a fee of { $fee }. Each sale repays { $share } %; the rest is due on { $final_on }.
    Repaid { $repaid }, owed { $owed }. Principal { $principal }, fee earned { $earned }.
cli-microfinance-overdue = Overdue: { $overdue }, days past due: { $days }, class: { $class }.
cli-microfinance-next-due = Still to repay by { $on }: { $amount }.
cli-microfinance-expected-cost = Effective annual cost at the expected pace: { $cost } %.
cli-microfinance-actual-cost = Effective annual cost at the actual pace: { $cost } %.
cli-microfinance-security =
    Loan { $loan }: principal { $principal } { $currency }, overdue { $overdue }.
    Secured { $secured }, coverage { $coverage } %. Provision relief: { $relief }.
cli-microfinance-group-is-liable = The group of account { $leader } is liable and has paid { $called }.
cli-microfinance-group-members = Account { $account } is in a group with the members { $members }.
cli-microfinance-no-group = Account { $account } is in no group.
cli-microfinance-group-too-large = a group has at most { $count } members, including its leader
cli-microfinance-collateral = Item { $item } ({ $kind }): value { $value } { $currency }, pledged { $pledged }.
cli-microfinance-valuation = Valued at { $value } on { $on }.
cli-microfinance-no-collateral = Account { $account } owns no collateral.
cli-microfinance-policy = The cover policy of product { $product } applies from the next day-end.
cli-microfinance-loan = loan
cli-microfinance-guarantor = guarantor
cli-microfinance-held = held
cli-microfinance-called = called
cli-microfinance-owner = owner
cli-microfinance-item = item
cli-microfinance-pledged = pledged
cli-microfinance-cover = cover
