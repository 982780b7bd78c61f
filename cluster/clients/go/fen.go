// Package fen is a client for Fen, a core-banking ledger. It depends only on the standard library.
//
//	client, err := fen.NewClient("127.0.0.1:7311", fen.Options{})
//	accounts := []fen.Account{{ID: fen.ToID(1), Ledger: 156, Code: 1}, {ID: fen.ToID(1001), Ledger: 156, Code: 2}}
//	err = fen.Check(client.CreateAccounts(ctx, accounts))
//
// Ids and amounts have 128 bits; amounts are in minor units. Names and semantics follow TigerBeetle's client.
package fen

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// BatchMax is the maximum number of events in one request. Longer lists are split between linked chains.
const BatchMax = 8189

// How long a feed tries to reconnect.
const feedReconnectTime = time.Minute

// Options configure authentication and the timeout.
type Options struct {
	// Certificates is the directory written by `fen cluster issue`, with authority.pem, client.pem and client.key. Without it the
	// connection is not encrypted.
	Certificates string
	// Token returns the current bearer token of one principal. It needs Certificates, except on loopback.
	Token func() string
	// Timeout ends a call that gets no response. The default is 30 seconds.
	Timeout time.Duration
}

// Client is a client for a Fen cluster. It is safe for concurrent use.
//
// When the context of a call ends, the call is not sent or retried any more. Events that were already sent may still be applied.
type Client struct {
	transport *transport
	submitter *submitter
	batcher   *batcher
}

// NewClient takes the client addresses of one or more nodes: "10.0.0.1:7311,10.0.0.2:7311". It connects on the first call.
func NewClient(addresses string, options Options) (*Client, error) {
	transport, err := newTransport(addresses, options)
	if err != nil {
		return nil, err
	}
	submitter := &submitter{transport: transport}
	return &Client{transport: transport, submitter: submitter, batcher: &batcher{submitter: submitter}}, nil
}

// Close closes idle connections.
func (client *Client) Close() {
	client.transport.http.CloseIdleConnections()
}

// CreateAccounts creates accounts and returns one result for each.
func (client *Client) CreateAccounts(ctx context.Context, accounts []Account) ([]Result, error) {
	records := make([]byte, 0, len(accounts)*recordBytes)
	for i := range accounts {
		records = accounts[i].pack(records)
	}
	return client.submitter.sendAlone(ctx, accountRecords, records, newCall())
}

// CreateTransfers posts transfers and returns one result for each. Check turns rejections into an error.
func (client *Client) CreateTransfers(ctx context.Context, transfers []Transfer) ([]Result, error) {
	records := make([]byte, 0, len(transfers)*recordBytes)
	for i := range transfers {
		if transfers[i].lacksAmount() {
			return nil, fmt.Errorf("transfer %d has no Amount: use FullAmount to post a reservation in full, or set AllowZeroAmount", i)
		}
		records = transfers[i].pack(records)
	}
	return client.batcher.submit(ctx, records)
}

// LookupAccounts returns the accounts that exist.
func (client *Client) LookupAccounts(ctx context.Context, ids []Uint128) ([]Account, error) {
	return find[Account](ctx, client.transport, "lookup_accounts", Fields{"ids": ids})
}

// LookupTransfers returns the transfers that exist.
func (client *Client) LookupTransfers(ctx context.Context, ids []Uint128) ([]Transfer, error) {
	return find[Transfer](ctx, client.transport, "lookup_transfers", Fields{"ids": ids})
}

// Fields are the named arguments of a command or a filter.
type Fields map[string]any

// GetAccountTransfers returns an account's transfers, oldest first unless the filter sets reversed. Other filters: limit (default 100),
// debits, credits, code, timestamp_min, timestamp_max, user_data_128, user_data_64 and user_data_32.
func (client *Client) GetAccountTransfers(ctx context.Context, account Uint128, filter Fields) ([]Transfer, error) {
	filter = withDefaults(filter, Fields{"limit": 100, "debits": true, "credits": true})
	filter["account_id"] = account
	return find[Transfer](ctx, client.transport, "get_account_transfers", Fields{"filter": filter})
}

// QueryAccounts finds accounts by ledger, code, user data and timestamps; at most limit (default 100).
func (client *Client) QueryAccounts(ctx context.Context, filter Fields) ([]Account, error) {
	filter = withDefaults(filter, Fields{"limit": 100})
	return find[Account](ctx, client.transport, "query_accounts", Fields{"filter": filter})
}

// QueryTransfers finds transfers, with the filters of QueryAccounts.
func (client *Client) QueryTransfers(ctx context.Context, filter Fields) ([]Transfer, error) {
	filter = withDefaults(filter, Fields{"limit": 100})
	return find[Transfer](ctx, client.transport, "query_transfers", Fields{"filter": filter})
}

// withDefaults copies fields into defaults, and returns that map.
func withDefaults(fields, defaults Fields) Fields {
	for name, value := range fields {
		defaults[name] = value
	}
	return defaults
}

// Execute runs any command of `fen exec`, such as repay, and decodes the response into answer. `fen exec --help` lists the commands.
// Amounts are in minor units. A rejected event is a status in the response's results, not an error. Decode timestamps into uint64 or
// json.Number: an `any` holds them as rounded floats.
//
// A command that is not idempotent, such as hold, first obtains a request id, so that its retries apply it once.
func (client *Client) Execute(ctx context.Context, op string, fields Fields, answer any) error {
	return execute(ctx, client.transport, withDefaults(fields, Fields{"op": op}), answer)
}

func execute(ctx context.Context, transport *transport, command Fields, response any) error {
	body, err := marshalExact(command)
	if err != nil {
		return err
	}
	req := request{method: http.MethodPost, path: "/v1/commands", body: body}
	if requestIDCommands[fmt.Sprint(command["op"])] {
		req.id = newRequestID
	}
	body, err = transport.send(ctx, req, newCall())
	if err != nil {
		return err
	}
	return json.Unmarshal(body, response)
}

// StatementLine is an entry of an account's statement, with the balances after it.
type StatementLine struct {
	Record   uint64   `json:"record"`
	BookedOn string   `json:"booked_on"`
	ValueOn  string   `json:"value_on"`
	Transfer Transfer `json:"transfer"`
	Balances *struct {
		DebitsPending  Uint128 `json:"debits_pending"`
		DebitsPosted   Uint128 `json:"debits_posted"`
		CreditsPending Uint128 `json:"credits_pending"`
		CreditsPosted  Uint128 `json:"credits_posted"`
	} `json:"balances"`
}

// Statement passes the lines of an account's statement to each, until it returns false. Options: from and to (dates), by (value or
// booked), newest.
func (client *Client) Statement(ctx context.Context, account Uint128, options Fields, each func(StatementLine) bool) error {
	query := queryOf(options)
	for {
		path := "/v1/accounts/" + account.String() + "/statement?" + query.Encode()
		body, err := client.transport.send(ctx, request{method: http.MethodGet, path: path}, newCall())
		if err != nil {
			return err
		}
		var page struct {
			Lines []StatementLine `json:"lines"`
			Next  string          `json:"next"`
		}
		if err := json.Unmarshal(body, &page); err != nil {
			return err
		}
		for _, line := range page.Lines {
			if !each(line) {
				return nil
			}
		}
		if page.Next == "" {
			return nil
		}
		query.Set("after", page.Next)
	}
}

// Change is an entry of the change feed. Kind is opened, transfer, expired or burned.
type Change struct {
	// Position is where a later feed resumes.
	Position string    `json:"position"`
	Kind     string    `json:"change"`
	Account  *Account  `json:"account"`
	Transfer *Transfer `json:"transfer"`
	// Event is what the change means for a payment or a loan, if anything.
	Event *BusinessEvent `json:"event"`
}

// Feed passes the changes after position ("" is the start) to each, until the context ends or each returns an error. It reconnects if the
// connection is lost. Store the position of the last change that you processed: a feed that resumes there misses nothing, but may repeat
// a change. Options: follow (default true), ledger, code, product.
func (client *Client) Feed(ctx context.Context, position string, options Fields, each func(Change) error) error {
	return client.FeedWithShardStatus(ctx, position, options, each, nil)
}

// FeedWithShardStatus is Feed with a report of outages. A feed that follows waits for an unavailable shard, and delivers the changes of the
// others. It calls onShardStatus, on the caller's goroutine, once when such an outage begins and once when it ends.
func (client *Client) FeedWithShardStatus(
	ctx context.Context, position string, options Fields, each func(Change) error, onShardStatus func(shard int, isAvailable bool),
) error {
	query := queryOf(withDefaults(options, Fields{"follow": true}))
	follows := query.Get("follow") != "false"
	var missing []int
	backoff, lastContact, failures := 50*time.Millisecond, client.transport.clock(), 0
	client.transport.verifyPreferred(ctx, lastContact)
	picker := client.transport.newPicker()
	for ctx.Err() == nil {
		query.Set("from", position)
		if picker.outage == "" {
			picker = client.transport.newPicker()
		}
		var callbackErr error
		req := request{method: http.MethodGet, path: "/v1/feed?" + query.Encode(), wantsFeedErrors: follows && onShardStatus != nil}
		began, err := client.transport.lines(ctx, picker, req, func(line []byte) error {
			var entry feedLine
			if err := json.Unmarshal(line, &entry); err != nil {
				return err
			}
			if entry.MissingShards != nil {
				reportStatusChanges(missing, entry.MissingShards, onShardStatus)
				missing = entry.MissingShards
			} else if entry.Error == nil {
				callbackErr = each(entry.Change)
			}
			if entry.Position != "" {
				position = entry.Position
			}
			return callbackErr
		})
		if callbackErr != nil {
			return callbackErr
		}
		if began {
			backoff, lastContact = 50*time.Millisecond, client.transport.clock()
		}
		if err == nil && !follows {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			if permanent := permanentError(picker.address, err); permanent != nil {
				return permanent
			}
			failures++
			isOverdue := client.transport.clock().Sub(lastContact) > client.transport.retryTime(feedReconnectTime)
			if isOverdue && client.transport.hasTriedAllNodes(failures) {
				return &Unreachable{"the feed cannot connect: " + picker.outageOr(err.Error())}
			}
			picker.failed(err, false)
		}
		client.transport.backOff(ctx, maximum(backoff, picker.delayMin))
		backoff = minimum(backoff*2, time.Second)
	}
	return ctx.Err()
}

// feedLine is a change, a list of missing shards, or an error, after which the node aborts the stream.
type feedLine struct {
	Change
	MissingShards []int     `json:"missing_shards"`
	Error         *struct{} `json:"error"`
}

func queryOf(options Fields) url.Values {
	query := url.Values{}
	for name, value := range options {
		query.Set(name, fmt.Sprint(value))
	}
	return query
}

func find[T any](ctx context.Context, transport *transport, op string, fields Fields) ([]T, error) {
	var response struct {
		Results []*T `json:"results"`
	}
	if err := execute(ctx, transport, withDefaults(fields, Fields{"op": op}), &response); err != nil {
		return nil, err
	}
	found := make([]T, 0, len(response.Results))
	for _, one := range response.Results {
		if one != nil {
			found = append(found, *one)
		}
	}
	return found, nil
}
