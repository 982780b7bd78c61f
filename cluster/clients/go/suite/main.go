// End-to-end test, run by check.py: suite ADDRESSES FIRST_ID [cost]. Prints "ready" when a node may be killed, and "right" on success.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"sync"
	"time"

	fen "git.example/fen/cluster/clients/go"
)

const (
	single = 1200
	batch  = 500
)

func must(condition bool, details ...any) {
	if !condition {
		log.Panicln(details...)
	}
}

func paySingles(client *fen.Client, from, to uint64, pay func(uint64) fen.Transfer) {
	numbers, threads := make(chan uint64), sync.WaitGroup{}
	for i := 0; i < 32; i++ {
		threads.Add(1)
		go func() {
			defer threads.Done()
			for number := range numbers {
				err := fen.Check(client.CreateTransfers(context.Background(), []fen.Transfer{pay(number)}))
				must(err == nil, err)
			}
		}()
	}
	for number := from; number < to; number++ {
		numbers <- number
	}
	close(numbers)
	threads.Wait()
}

// cost is the benchmark: check.py samples the CPU time after each printed line.
func cost(client *fen.Client, pay func(uint64) fen.Transfer) {
	for first := uint64(0); first < 10_000; first += 5_000 {
		paySingles(client, first, first+5_000, pay)
		fmt.Println("singles")
	}
	many, next := make([]fen.Transfer, fen.BatchMax), uint64(10_000)
	for count := 1; count <= 20; count++ {
		for i := range many {
			many[i] = pay(next)
			next++
		}
		err := fen.Check(client.CreateTransfers(context.Background(), many))
		must(err == nil, err)
		if count%10 == 0 {
			fmt.Println("batches")
		}
	}
}

func main() {
	first, err := strconv.ParseUint(os.Args[2], 10, 64)
	must(err == nil, err)
	payer, payee, code := fen.ToID(first+1), fen.ToID(first+2), uint16(first/1_000_000)
	pay := func(number uint64, to fen.Uint128) fen.Transfer {
		id := fen.ToID(first + 100 + number)
		return fen.Transfer{ID: id, DebitAccountID: payer, CreditAccountID: to, Amount: fen.ToID(1), Ledger: 156, Code: code}
	}
	ctx := context.Background()
	client, err := fen.NewClient(os.Args[1], fen.Options{})
	must(err == nil, err)
	err = fen.Check(client.CreateAccounts(ctx, []fen.Account{{ID: payer, Ledger: 156, Code: code}, {ID: payee, Ledger: 156, Code: code}}))
	must(err == nil, err)
	fmt.Println("ready")
	one := func(number uint64) fen.Transfer { return pay(number, payee) }
	if len(os.Args) > 3 {
		cost(client, one)
		return
	}
	paySingles(client, 0, single, one)
	many := make([]fen.Transfer, batch)
	for i := range many {
		many[i] = pay(single+uint64(i), payee)
	}
	must(fen.Check(client.CreateTransfers(ctx, many)) == nil, "a batch")
	again, err := client.CreateTransfers(ctx, many)
	must(err == nil && again[batch-1].Status == "exists", "a batch again", err)

	var refused *fen.Refused
	err = fen.Check(client.CreateTransfers(ctx, []fen.Transfer{pay(single+batch, fen.ToID(first+9))}))
	must(errors.As(err, &refused) && refused.Refusals[0].Status == "credit_account_not_found", err)
	var invalid *fen.RequestError
	err = client.Execute(ctx, "create_transfers", fen.Fields{"events": []fen.Fields{{"id": -1}}}, &struct{}{})
	must(errors.As(err, &invalid) && invalid.Status == 400 && invalid.Field == "events[0].id", err)
	cause := invalid.ErrorCause
	must(cause != nil && cause.Name == "invalid_field" && cause.Field != nil && *cause.Field == "events[0].id", cause)

	accounts, err := client.LookupAccounts(ctx, []fen.Uint128{payee, fen.ToID(first + 9)})
	must(err == nil && len(accounts) == 1 && accounts[0].CreditsPosted == fen.ToID(single+batch), accounts, err)
	some, err := client.GetAccountTransfers(ctx, payee, fen.Fields{"limit": 7})
	must(err == nil && len(some) == 7, err)
	lines := 0
	err = client.Statement(ctx, payer, nil, func(fen.StatementLine) bool { lines++; return true })
	must(err == nil && lines == single+batch, lines, err)
	transfers, positions := 0, []string{}
	err = client.Feed(ctx, "", fen.Fields{"follow": false, "code": code}, func(change fen.Change) error {
		if change.Kind == "transfer" {
			transfers++
		}
		positions = append(positions, change.Position)
		return nil
	})
	must(err == nil && transfers == single+batch, transfers, err)
	enough := errors.New("enough")
	err = client.Feed(ctx, positions[7], fen.Fields{"code": code}, func(change fen.Change) error {
		must(change.Position == positions[8], "a feed resumes at a position")
		return enough
	})
	must(err == enough, err)
	large := pay(0, payee)
	large.ID, large.Amount, large.UserData64 = fen.Uint128{Low: first, High: 1 << 63}, fen.Uint128{High: 1 << 36}, math.MaxUint64
	must(fen.Check(client.CreateTransfers(ctx, []fen.Transfer{large})) == nil, "a large payment")
	found, err := client.LookupTransfers(ctx, []fen.Uint128{large.ID})
	must(err == nil && found[0].Amount == large.Amount && found[0].UserData64 == large.UserData64, found, err)
	reservation := pay(single+batch+1, payee)
	reservation.Code, reservation.Flags, reservation.UserData128 = code+100, fen.Pending, fen.ToID(77)
	void := fen.Transfer{ID: fen.ToID(first + 99), PendingID: reservation.ID, Flags: fen.VoidPendingTransfer}
	must(fen.Check(client.CreateTransfers(ctx, []fen.Transfer{reservation, void})) == nil, "a void")
	var events []*fen.BusinessEvent
	err = client.Feed(ctx, "", fen.Fields{"follow": false, "code": reservation.Code}, func(change fen.Change) error {
		events = append(events, change.Event)
		return nil
	})
	must(err == nil && events[0] == nil && events[1].Kind == "payment_voided" && *events[1].Reference == fen.ToID(77), events, err)
	offline, _ := fen.NewClient("127.0.0.1:1", fen.Options{Timeout: 200 * time.Millisecond})
	_, err = offline.LookupAccounts(ctx, []fen.Uint128{payee})
	var unreachable *fen.Unreachable
	must(errors.As(err, &unreachable), err)
	fmt.Println("right")
}
