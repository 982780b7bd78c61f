// Driver runs the calls of the conformance suite through the library. conformance/drivers.py describes the protocol.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	fen "git.example/fen/cluster/clients/go"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func follow(ctx context.Context, client *fen.Client, lastKind string) (events []string, err error) {
	done := errors.New("done")
	err = client.FeedWithShardStatus(ctx, "", nil, func(change fen.Change) error {
		if events = append(events, change.Kind); change.Kind == lastKind {
			return done
		}
		return nil
	}, func(shard int, isUp bool) {
		events = append(events, fmt.Sprintf("%d %s", shard, map[bool]string{true: "up", false: "down"}[isUp]))
	})
	if errors.Is(err, done) {
		return events, nil
	}
	return nil, err
}

func transfers(argument string) []fen.Transfer {
	var events []fen.Transfer
	for _, event := range strings.Split(argument, ";") {
		var f []fen.Uint128
		for _, text := range strings.Split(event, ",") {
			f = append(f, must(fen.ParseID(text)))
		}
		events = append(events, fen.Transfer{
			ID: f[0], DebitAccountID: f[1], CreditAccountID: f[2], Amount: f[3], PendingID: f[4],
			Ledger: uint32(f[5].Low), Code: uint16(f[6].Low), Flags: fen.TransferFlags(f[7].Low), Timestamp: f[8].Low, AllowZeroAmount: true,
		})
	}
	return events
}

func statuses(results []fen.Result, err error) ([]string, error) {
	var names []string
	for _, result := range results {
		names = append(names, result.Status)
	}
	return names, err
}

func opened(result fen.WriteResult[fen.OpenedAccount], err error) ([]string, error) {
	return []string{result.Value.AccountID.String(), result.Value.CustomerID.String()}, err
}

func acceptedInexactInputs(ctx context.Context, client *fen.Client) []string {
	lookUp := func(ids any) error {
		return client.Execute(ctx, "lookup_accounts", fen.Fields{"ids": ids}, &struct{}{})
	}
	toMinor := func(amount string, digits int) error {
		_, err := fen.ToMinor(amount, digits)
		return err
	}
	repay := func(amount fen.AmountOrKeyword, on *fen.Date) error {
		_, err := client.Repay(ctx, fen.RepayRequest{ID: fen.NewID(), LoanID: fen.ToID(1), Amount: amount, EffectiveOn: on})
		if errors.Is(err, fen.LoanStatusLoanNotFound) {
			return nil
		}
		return err
	}
	_, settled := client.SettleLoan(ctx, fen.SettleLoanRequest{ID: fen.NewID(), LoanID: fen.ToID(1)})
	if errors.Is(settled, fen.LoanStatusLoanNotFound) {
		return []string{"settlement without an amount"}
	}
	var accepted []string
	for name, err := range map[string]error{
		"rounded float64": lookUp([]any{float64(6222020200012345001)}),
		"rounded float32": lookUp([]float32{16777217}),
		"fraction":        lookUp([]float64{1.5}),
		"unknown keyword": repay("all", nil),
		"no amount":       repay("", nil),
		"30 February":     repay(fen.AmountDue, &fen.Date{Year: 2026, Month: 2, Day: 30}),
		"third decimal":   toMinor("1.001", 2),
		"negative amount": toMinor("-1", 2),
		"sign alone":      toMinor("+", 2),
		"129-bit amount":  toMinor("3402823669209384634633746074317682114.56", 2),
	} {
		if err == nil {
			accepted = append(accepted, name)
		}
	}
	return accepted
}

func pay(ctx context.Context, client *fen.Client, event fen.Transfer) ([]string, error) {
	result, err := client.CreateTransfer(ctx, fen.CreateTransferRequest{
		ID: event.ID, DebitAccountID: &event.DebitAccountID, CreditAccountID: &event.CreditAccountID, Amount: fen.Exactly(event.Amount),
		Ledger: fen.Ptr(int64(event.Ledger)), Code: fen.Ptr(int32(event.Code)), Description: fen.Ptr(`房租 & "rent"`),
	}, fen.WithReason("理由: 100% +\ndue"))
	if errors.Is(err, fen.TransferStatusCreditAccountNotFound) {
		return []string{"refused"}, nil
	}
	if result.Pending != nil {
		return []string{"pending", fmt.Sprint(result.Pending.ProposalID)}, nil
	}
	return []string{"applied"}, err
}

func statement(ctx context.Context, client *fen.Client, account fen.Uint128) (values []string, err error) {
	request := fen.GetAccountStatementRequest{Limit: fen.Ptr[int32](7), From: &fen.Date{Year: 1970, Month: 1, Day: 1}}
	lines := client.IterAccountStatement(ctx, account, request)
	for lines.Next() {
		values = append(values, fmt.Sprintf("%s:%s", lines.Value().Transfer.ID, lines.Value().Transfer.Amount))
	}
	return values, lines.Err()
}

func errorCause(ctx context.Context, client *fen.Client, proposalID int64) ([]string, error) {
	var rejection *fen.RequestError
	if _, err := client.LookupProposal(ctx, proposalID); !errors.As(err, &rejection) {
		return nil, err
	}
	values := []string{string(rejection.Code), rejection.Reason}
	if cause := rejection.ErrorCause; cause != nil {
		values = append(values, cause.Name)
		if cause.Principal != nil {
			values = append(values, *cause.Principal)
		}
		if cause.Shard != nil {
			values = append(values, fmt.Sprint(*cause.Shard))
		}
	}
	return values, nil
}

func untyped(ctx context.Context, client *fen.Client, command string) (names []string, err error) {
	var fields fen.Fields
	if err := json.Unmarshal([]byte(command), &fields); err != nil {
		return nil, err
	}
	op := fmt.Sprint(fields["op"])
	delete(fields, "op")
	var response struct{ Results []struct{ Status string } }
	err = client.Execute(ctx, op, fields, &response)
	for _, result := range response.Results {
		names = append(names, result.Status)
	}
	return names, err
}

func execute(ctx context.Context, client *fen.Client, operation, argument string) ([]string, error) {
	switch operation {
	case "transfers":
		return statuses(client.CreateTransfers(ctx, transfers(argument)))
	case "without_amount":
		events := transfers(argument)
		events[0].Amount, events[0].AllowZeroAmount = fen.Uint128{}, false
		return statuses(client.CreateTransfers(ctx, events))
	case "new_ids":
		var ids []string
		for count := must(fen.ParseID(argument)).Low; count > 0; count-- {
			ids = append(ids, fen.NewID().String())
		}
		return ids, nil
	case "create_customer":
		return opened(client.CreateCustomer(ctx, fen.CreateCustomerRequest{ID: must(fen.ParseID(argument)), Ledger: 156}))
	case "add_account":
		id, customer, _ := strings.Cut(argument, ",")
		return opened(client.AddAccount(ctx, fen.AddAccountRequest{ID: must(fen.ParseID(id)), CustomerID: must(fen.ParseID(customer)), Ledger: 156}))
	case "accounts":
		var accounts []fen.Account
		for _, event := range transfers(argument) {
			accounts = append(accounts, fen.Account{ID: event.ID, Ledger: event.Ledger, Code: event.Code, Flags: fen.AccountFlags(event.Flags)})
		}
		return statuses(client.CreateAccounts(ctx, accounts))
	case "execute":
		return untyped(ctx, client, argument)
	case "feed":
		var ids []string
		err := client.Feed(ctx, "", fen.Fields{"follow": false, "code": argument}, func(change fen.Change) error {
			if change.Kind == "transfer" {
				ids = append(ids, change.Transfer.ID.String())
			}
			return nil
		})
		return ids, err
	case "follow":
		return follow(ctx, client, argument)
	case "uuid":
		id, err := fen.FromUUID(argument)
		return []string{id.String(), id.UUID()}, err
	case "loan_ids":
		first, _ := fen.NewLoanID(must(fen.ParseID(argument)))
		second, err := fen.NewLoanID(must(fen.ParseID(argument)))
		return []string{first.String(), second.String(), fen.NewIDFor(must(fen.ParseID(argument))).String()}, err
	case "pay":
		return pay(ctx, client, transfers(argument)[0])
	case "statement":
		return statement(ctx, client, must(fen.ParseID(argument)))
	case "proposal":
		proposal, err := client.LookupProposal(ctx, must(strconv.ParseInt(argument, 10, 64)))
		return []string{fmt.Sprint(proposal.MadeAt.Unix())}, err
	case "error_cause":
		return errorCause(ctx, client, must(strconv.ParseInt(argument, 10, 64)))
	case "close_days":
		outcome, err := fen.Applied(client.CloseDays(ctx, fen.CloseDaysRequest{Through: fen.Date{Year: 2026, Month: 3, Day: 2}}))
		return []string{fmt.Sprint(outcome.BusinessDate)}, err
	case "end_rule":
		_, err := fen.Applied(client.EndRule(ctx, fen.EndRuleRequest{AccountID: must(fen.ParseID(argument))}))
		return nil, err
	default:
		return acceptedInexactInputs(ctx, client), nil
	}
}

func serve(client *fen.Client, fields []string) string {
	limit := time.Hour
	if fields[2] != "-" {
		limit = time.Duration(must(strconv.Atoi(fields[2]))) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	values, err := execute(ctx, client, fields[1], fields[3])
	var rejection *fen.RequestError
	var unreachable *fen.Unreachable
	switch {
	case err == nil:
		return "ok " + strings.Join(values, ",")
	case errors.Is(err, context.DeadlineExceeded):
		return "cancelled"
	case errors.As(err, &rejection):
		return fmt.Sprintf("rejected %q", err)
	case errors.As(err, &unreachable):
		return fmt.Sprintf("unreachable %q", err)
	default:
		return fmt.Sprintf("error %q", err)
	}
}

func main() {
	options := fen.Options{Timeout: time.Duration(must(strconv.Atoi(os.Args[2]))) * time.Millisecond}
	if os.Args[3] != "-" {
		options.Certificates = os.Args[3]
	}
	client := must(fen.NewClient(os.Args[1], options))
	output := log.New(os.Stdout, "", 0)
	output.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<26)
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		go func() { output.Println(fields[0], serve(client, fields)) }()
	}
}
