# shellcheck shell=bash
# The business in the fixtures, from 2026-03-02 to 2027-01-05. It covers every kind of record that a release can store. Sourced by
# `books`, which sets $fen, $files (the payment file directory) and $sealed (the encrypted one). "$@" selects the ledger or cluster.
story=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/story
# The key of the encrypted payment files. It is test data, not a secret.
key_command="echo 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

# Runs the function that $halfway names, if any, before the second half of the year.
business() {
    place=("$@")
    first_half_year
    open_accounts
    open_deposits
    restrict_spending
    trade_receivables
    decide_credit
    submit_files
    secure_loans
    record_customers
    "${halfway:-true}"
    second_half_year
}

# Some commands are rejected on purpose, because rejections are stored too.
run() { "$fen" "$@" "${place[@]}" --json || echo "exit $?: $*"; }
close_days() { run day-end run --through "$1" --files "$files"; }

# of CUSTOMER N: prints the id of a customer's Nth account. The upper 64 bits are the customer number.
of() { printf '0x%x%016x' "$1" "$2"; }

# Accounts, pending and linked transfers, loans, and a payment file with disbursements and repayments.
first_half_year() {
    run product "$story"/products/*.toml
    run exec <"$story/first.ndjson"
    run batch submit "$story/loans.csv" --rules "$story/rules.toml" --message-id pay-1 --by clerk-1 --files "$files"
    close_days 2026-05-31
    run exec <"$story/second.ndjson"
}

open_accounts() {
    local account
    run account open 8 --currency USD --bank --code 1001
    run account open 9 --currency EUR --bank --code 1001
    run account open 30 --currency CNY --bank --code 3001
    run account open 52 --currency CNY --bank --code 5201
    for account in 7301 7302 7303 7401 7402 8101 8102 8103 9101 9102 \
        "$(of 71 1)" "$(of 71 4)" "$(of 72 1)" "$(of 72 2)" "$(of 77 1)"; do
        run account open "$account" --currency CNY --code 2001
    done
    run account open "$(of 71 2)" --currency EUR --code 2001
    run account open "$(of 71 3)" --currency EUR --code 2001
    run account open "$(of 71 5)" --currency USD --code 2001
}

# Deposits: demand, current with a sweep to tiered savings, a certificate with monthly interest, and two that become dormant.
open_deposits() {
    run deposit product "$story"/deposits/*.toml
    run deposit open "$(of 71 1)" --product 201
    run deposit open "$(of 71 2)" --product 204
    run deposit open "$(of 71 3)" --product 202
    run deposit open "$(of 71 4)" --product 206 --renew
    run deposit open "$(of 72 1)" --product 207
    run deposit open "$(of 72 2)" --product 207
    run pay 1 "$(of 71 1)" 800000.00 --id 50001
    run pay 9 "$(of 71 2)" 70000.00 --id 50002
    run pay 1 "$(of 71 4)" 100000.00 --id 50003
    run pay 1 "$(of 72 1)" 3000.00 --id 50004
    run pay 1 "$(of 72 2)" 4000.00 --id 50005
    run deposit sweep "$(of 71 2)" --to "$(of 71 3)" --ceiling 1000.00 --floor 200.00
}

# A spending rule, holds and customer limits.
restrict_spending() {
    run pay 1 7401 500000.00 --id 50101
    run rule set 7401 --payee 8102 --payee-code 2001 --payment-max 200000.00 --total-max 300000.00 --until 2026-08-31 --rest-to 1
    run pay 7401 7402 9000.00 --id 50102
    run pay 7401 7402 200000.01 --id 50103
    run hold place 7402 4000.00 --reference 17 --released-by 8101 --released-by 8102
    run hold release 7402 --reference 17 --by 8101
    run hold place 7402 1000.00 --reference 18
    run hold release 7402 --reference 18 --left 300.00
    run customer 71 --currency CNY --level 2 --day-max 60000.00 --year-max 900000.00 --owed-max 500000.00 --shares-facts true \
        --reference 4711
    run pay "$(of 71 1)" 7303 60000.01 --id 50104
    run customer 7302 --state blocked --level 1
}

# Three receivables: one is transferred, sold and paid at day-end; one is paid late; one held by the bank becomes a loan.
trade_receivables() {
    run pay 1 8101 500000.00 --id 50201
    run receivable confirm 8101 8102 300000.00 --due 2026-07-31 --id 8201
    run receivable assign 8201 8102 8103 120000.00 --id 8211
    run receivable sell 8201 8103 1 50000.00 --rate 3.6 --recourse --id 8212
    run receivable confirm 9102 8102 40000.00 --due 2026-07-31 --penalty-rate 18 --id 8202
    run receivable confirm 9102 8103 20000.00 --due 2026-08-31 --overdue-product 108 --id 8203
    run receivable sell 8203 8103 1 20000.00 --price 19800.00 --id 8213
}

# Scorecard decisions: one approved, one declined, one disbursed, and one based on a consent that is then withdrawn.
decide_credit() {
    run decide --policy "$story/credit/policy.toml" <<'END'
{"id": "A-17", "account": "9101", "amount": "5000000", "features": {"months_employed": 30, "home": "rent", "instalments_to_income": 0.15, "late_payments": 0}}
{"id": "A-18", "account": "9102", "amount": "5000000", "features": {"months_employed": 3, "home": "own", "instalments_to_income": 0.6, "late_payments": null}}
END
    run decide --policy "$story/credit/policy.toml" --disburse 102 <<'END'
{"id": "A-19", "account": "9101", "amount": "3000000", "first_time_borrower": true, "features": {"months_employed": 40, "home": "own", "instalments_to_income": 0.1, "late_payments": 0}}
END
    run decide --policy "$story/credit/shared/policy.toml" <"$story/credit/shared/cases.jsonl"
    run decision withdraw 0192f0a1-0000-7000-8000-000000000001 --account "$(of 77 1)"
    sed 's/"B-1"/"B-3"/' "$story/credit/shared/cases.jsonl" | run decide --policy "$story/credit/shared/policy.toml"
}

# A future-dated file with remittance information, standing orders, and a directory of encrypted files.
submit_files() {
    run batch submit "$story/payments/wages.xml" --by clerk-1 --files "$files"
    run batch standing create "$story/payments/rents.csv" --every month --from 2026-07-15 --until 2026-10-15 --by clerk-1 --files "$files"
    "$fen" batch encrypt --key-command "$key_command" --files "$sealed" --json
    run batch submit "$story/payments/sealed.csv" --message-id SEALED-1 --by clerk-1 --files "$sealed"
}

# Takings loans and instalment loans with guarantors, collateral and a group. In a cluster, the parties are on both shards.
secure_loans() {
    local account
    for account in {6101..6106}; do
        run account open "$account" --currency CNY --code 2001
        run pay 1 "$account" 3000.00 --id "6$account"
    done
    run takings disburse 6101 10000.00 --product 120 --fee 1400.00 --share 13 --final 2027-12-01 --minimum-divisor 18 --period-days 60 --id 6400
    run pay 6101 1 13000.00 --id 66201
    run pay 6102 6101 100.00 --id 66202
    run guarantee add 6400 6102 1000.00
    run guarantee add 6400 6103 1500.00
    run collateral value 6101 7 8000.00 --kind vehicle
    run collateral pledge 6400 7 5000.00
    run collateral policy 120 --guarantee 100 --collateral 50
    run loan disburse 6104 5000.00 --product 101 --loan 6401 --daily-rate 0.04 --periods 5
    run loan disburse 6105 6000.00 --product 102 --loan 6402 --annual-rate 12 --periods 12
    run loan disburse 6106 4000.00 --product 101 --loan 6403 --daily-rate 0.04 --periods 5
    run guarantee add 6401 6105 800.00
    run exec <<'END'
{"op": "set_group", "account_id": "6105", "members": ["6105", "6102", "6103"]}
{"op": "secure_by_group", "account_id": "6105", "loan_id": "6402"}
END
    run pay 6104 1 8000.00 --id 66203
    run pay 6106 1 7000.00 --id 66204
}

record_customers() {
    run customer 6101 --name 'Lin Qiao' --phone '555 0101'
    run customer 6104 --name 'Omar Dale' --phone '555 0104'
    run pay 6103 6101 250.00 --id 66205
    # Only REST stores the description of a single payment.
    if [ "${place[0]}" = --endpoint ]; then
        curl --silent --fail --noproxy '*' --json '{"debit_account_id": "6103", "text": "Ten crates of pears"}' \
            "http://${place[1]}/v1/transfers/66205/description"
    fi
}

# The loans of `secure_loans` are in arrears: a sale, calls, collections, a repricing, a settlement and a voucher.
collect_arrears() {
    run pay 6102 6101 40.00 --id 66206
    run guarantee call 6400 6102 --id 66207
    run guarantee call 6401 6105 --id 66208
    run guarantee release 6400 6103
    run collateral value 6101 7 4000.00 --kind vehicle
    run loan reprice 102 --annual-rate 9.5 --from 2026-09-01
    run collections assign 6401 --officer anna --branch north
    run collections note 6401 'Stall was closed for a week' --author anna
    run collections promise 6401 500.00 2026-09-10
    run pay 1 6106 3000.00 --id 66209
    run loan settle 6403 3000.00 --id 66210
    run gl post --debit 52=200.00 --credit 30=200.00 --narrative 'Rent for August' --id 66211
    run customer 6104 --phone '555 0144'
    run reserve 6105 6102 10.00 --id 66212
    run reserve 6105 6103 10.00 --id 66213
    run post 66212
}

# Quarterly interest, a backdated value date, an early partial withdrawal, a month close, currency exchange and a year close.
second_half_year() {
    local chart=(--chart "$story/chart.toml")
    close_days 2026-06-30
    run pay 1 "$(of 71 1)" 50000.00 --id 50301
    run deposit value "$(of 71 1)" 50301 --on 2026-06-10
    run gl close 2026-06 "${chart[@]}"
    run deposit value "$(of 71 1)" 50301 --on 2026-06-09
    run gl exchange "$(of 71 1)" "$(of 71 5)" 7105.40 --rates "$story/rates.csv" --margin 1 --id 50302 "${chart[@]}"
    close_days 2026-07-14
    run pay "$(of 71 4)" 7303 40000.00 --id 50303
    close_days 2026-08-09
    collect_arrears
    run pay 1 9102 50000.00 --id 50304
    run pay "$(of 71 2)" 9 900.00 --id 50305
    close_days 2026-12-30
    run pay "$(of 72 1)" 7303 1.00 --id 50306
    run deposit reactivate "$(of 72 2)"
    run pay "$(of 72 2)" 7303 1.00 --id 50308
    run pay 52 7301 800.00 --id 50307
    run gl revalue --rates "$story/rates.csv" "${chart[@]}"
    close_days 2026-12-31
    run gl close 2026 --rates "$story/rates.csv" "${chart[@]}"
    close_days 2027-01-04
}

# On a cluster with token authentication: grants roles and enforces them. A large payment and a grant go through maker-checker
# approval, and another proposed payment is withdrawn.
grants_and_proposals() {
    place=("$@")
    as officer-1 access grant officer-1 security-officer
    as officer-1 access grant officer-2 security-officer
    as officer-1 access grant clerk-1 teller --ledger 156 --up-to 50000.00
    as officer-1 access grant clerk-2 teller
    as officer-1 access grant auditor-1 auditor
    as officer-1 access grant auditor-1 teller
    as officer-1 access close
    as clerk-1 pay 1 7303 60000.00 --id 50401
    as clerk-2 approve 1
    as clerk-1 pay 1 7303 70000.00 --id 50402
    as clerk-1 approve 2 --withdraw
    as officer-1 access grant clerk-2 reader
    as officer-2 approve 3
    as clerk-1 pay 1 7303 10.00 --id 50403
    as clerk-1 loan write-off 8203
}
as() { FEN_TOKEN=$story/people/$1 run "${@:2}"; }
