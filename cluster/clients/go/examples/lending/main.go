// Lending is a small lending app: lending [ADDRESSES].
// It closes a month of business days, so run it on a test cluster: `FEN_ALLOW_FUTURE=1 fen dev --plaintext`.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	fen "git.example/fen/cluster/clients/go"
)

const (
	cny                               = 156
	merchant, currentAccount, payment = 1, 2, 10
)

var product = fen.ToID(2)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func yuan(minor fen.Amount) string { return fen.FromMinor(minor, 2) }

func pay(ctx context.Context, client *fen.Client, payer, payee fen.Uint128, amount, description string) {
	must(fen.Applied(client.CreateTransfer(ctx, fen.CreateTransferRequest{
		ID: fen.NewIDFor(payer), DebitAccountID: &payer, CreditAccountID: &payee, Amount: fen.Exactly(must(fen.ToMinor(amount, 2))),
		Ledger: fen.Ptr[int64](cny), Code: fen.Ptr[int32](payment), Description: &description,
	})))
}

func collect(ctx context.Context, client *fen.Client, loanID fen.Uint128, amount fen.Amount) {
	request := fen.RepayRequest{ID: fen.NewIDFor(loanID), LoanID: loanID, Amount: fen.Exactly(amount)}
	switch result, err := client.Repay(ctx, request, fen.WithReason("Monthly collection")); {
	case errors.Is(err, fen.LoanStatusExceedsCredits):
		fmt.Println("Collection rejected: insufficient funds")
	case err != nil:
		log.Fatal(err)
	case result.Pending != nil:
		fmt.Println("Waiting for the approval of proposal", result.Pending.ProposalID)
	default:
		fmt.Println("Collected", yuan(amount))
	}
}

func lend(ctx context.Context, client *fen.Client, account fen.Uint128) fen.Loan {
	must(fen.Applied(client.PutProduct(ctx, fen.PutProductRequest{
		ID: product, Ledger: cny, AnnualRate: "12", Periods: fen.Ptr[int32](3),
		Period: &fen.Period{Unit: fen.PeriodUnitMonth}, InterestAccrual: fen.InterestAccrualPerPeriod,
	})))
	loanID, today := must(fen.NewLoanID(account)), must(client.GetDayEnd(ctx)).BusinessDate
	if today == nil {
		today = &fen.Date{Year: 2026, Month: time.March, Day: 2}
	}
	must(fen.Applied(client.Disburse(ctx, fen.DisburseRequest{
		ID: fen.NewIDFor(account), LoanID: loanID, AccountID: &account, ProductID: &product, Amount: must(fen.ToMinor("900.00", 2)), EffectiveOn: today,
	})))
	return must(client.LookupLoan(ctx, loanID))
}

func report(ctx context.Context, client *fen.Client, account, loanID fen.Uint128) {
	for _, one := range must(client.LookupLoan(ctx, loanID)).Instalments {
		left := fen.Sum(one.Outstanding.Principal, one.Outstanding.Interest)
		fmt.Printf("Instalment %d: principal %s, interest %s, outstanding %s\n", one.N, yuan(one.Due.Principal), yuan(one.Due.Interest), yuan(left))
	}
	fmt.Print("Statement:")
	lines := client.IterAccountStatement(ctx, account, fen.GetAccountStatementRequest{Limit: fen.Ptr[int32](2)})
	for lines.Next() {
		transfer, sign := lines.Value().Transfer, " -"
		if transfer.CreditAccountID == account {
			sign = " +"
		}
		fmt.Print(sign, yuan(transfer.Amount))
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
	fmt.Println()
}

func main() {
	ctx, addresses := context.Background(), "127.0.0.1:7001"
	if len(os.Args) > 1 {
		addresses = os.Args[1]
	}
	client := must(fen.NewClient(addresses, fen.Options{}))
	defer client.Close()

	borrower := must(fen.Applied(client.CreateCustomer(ctx, fen.CreateCustomerRequest{
		ID: fen.NewID(), Ledger: cny, Code: fen.Ptr[int32](currentAccount),
	})))
	account, customer := borrower.AccountID, borrower.CustomerID
	must(fen.Applied(client.PutCustomer(ctx, customer, fen.PutCustomerRequest{Name: fen.Ptr("Chen Mei")})))
	shop := must(fen.Applied(client.CreateCustomer(ctx, fen.CreateCustomerRequest{
		ID: fen.NewID(), Ledger: cny, Code: fen.Ptr[int32](merchant),
	}))).AccountID

	loan := lend(ctx, client, account)
	fmt.Println("Lent", yuan(loan.Drawn), "to", *must(client.LookupCustomer(ctx, customer)).Name)
	pay(ctx, client, account, shop, "900.00", "Bicycle")

	first := loan.Instalments[0]
	due := fen.Sum(first.Due.Principal, first.Due.Interest)
	must(fen.Applied(client.CloseDays(ctx, fen.CloseDaysRequest{Through: first.DueOn.AddDays(-1)})))
	collect(ctx, client, loan.ID, due)
	pay(ctx, client, shop, account, "500.00", "Wages")
	collect(ctx, client, loan.ID, due)
	report(ctx, client, account, loan.ID)
}
