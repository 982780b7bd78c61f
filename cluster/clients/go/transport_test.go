package fen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// The node responds with 507.
	full = ErrorCodeDiskFull
	// Like full, but with Fen-Outcome-Unknown.
	marked ErrorCode = "marked"
)

// mockNode replaces a client's HTTP transport and its clocks. It responds to transfers with 503 and the next code in errors, and accepts
// them once there is none.
type mockNode struct {
	t            *testing.T
	client       *Client
	now          time.Time
	errors       []ErrorCode
	retryDelayMs int
	timeoutMs    string
	backoffsMs   []int64
	requestIDs   []string
}

func newMockNode(t *testing.T) *mockNode {
	client, err := NewClient("mock.invalid:1", Options{Timeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	node := &mockNode{t: t, client: client, now: time.Now()}
	client.transport.http.Transport = node
	client.transport.clock = func() time.Time { return node.now }
	client.transport.backOff = func(_ context.Context, delay time.Duration) {
		node.backoffsMs = append(node.backoffsMs, delay.Milliseconds())
	}
	return node
}

func (node *mockNode) RoundTrip(request *http.Request) (*http.Response, error) {
	status, header, body := http.StatusOK, http.Header{}, `{"transfers": {"0": "created"}}`
	if request.Method == http.MethodPost {
		node.timeoutMs = request.Header.Get("Fen-Timeout-Ms")
		body = string(make([]byte, request.ContentLength/recordBytes*resultBytes))
		node.requestIDs = append(node.requestIDs, request.Header.Get("Fen-Request-Id"))
		if request.Header.Get("Fen-Request-Id") == "new" {
			status = http.StatusPreconditionRequired
			header.Set("Fen-Request-Id", strconv.Itoa(len(node.requestIDs)))
		} else if len(node.errors) > 0 {
			status, body = http.StatusServiceUnavailable, fmt.Sprintf(`{"error": {"reason": "mock", "code": %q}}`, node.errors[0])
			header.Set("Fen-Retry-Ms", strconv.Itoa(node.retryDelayMs))
			code := node.errors[0]
			node.errors = node.errors[1:]
			switch code {
			case drop:
				return nil, io.ErrUnexpectedEOF
			case marked:
				header.Set("Fen-Outcome-Unknown", "true")
				fallthrough
			case full:
				status, body = http.StatusInsufficientStorage, `{"error": {"reason": "mock", "code": "disk_full"}}`
			}
		}
	}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func (node *mockNode) pay(errors ...ErrorCode) {
	node.t.Helper()
	node.errors = errors
	if err := Check(node.client.CreateTransfers(context.Background(), []Transfer{{ID: ToID(1), Amount: ToID(1)}})); err != nil {
		node.t.Fatal(err)
	}
}

func (node *mockNode) failMergedRequest() {
	node.errors = []ErrorCode{ErrorCodeUnavailable}
	node.client.batcher.merge([]*queuedCall{sampleQueuedCall(), sampleQueuedCall()}, make(chan struct{}))
}

// expectMergingAfter advances the clock, and checks whether the batcher queues a call for merging.
func (node *mockNode) expectMergingAfter(elapsed time.Duration, expected bool) {
	node.t.Helper()
	node.now = node.now.Add(elapsed)
	// With every dispatcher busy, the call stays in the queue.
	busy := &batcher{submitter: node.client.submitter, dispatchers: requestsInFlight}
	if isQueued := busy.enqueue(sampleQueuedCall()); isQueued != expected {
		node.t.Fatalf("queued for merging: got %v, want %v", isQueued, expected)
	}
}

func sampleQueuedCall() *queuedCall {
	return &queuedCall{ctx: context.Background(), records: make([]byte, recordBytes), dispatched: make(chan struct{})}
}

func TestCallsAreNotMergedWhileAShardIsReportedAsUnavailable(t *testing.T) {
	node := newMockNode(t)
	for report := 0; report < 3; report++ {
		node.pay(ErrorCodeShardUnavailable)
		node.expectMergingAfter(attemptTimeout, false)
	}
	node.expectMergingAfter(3*time.Second, true)
}

func TestOtherErrorsDoNotPauseMerging(t *testing.T) {
	node := newMockNode(t)
	node.pay(ErrorCodeOverloaded, ErrorCodeUnavailable)
	node.expectMergingAfter(0, true)
}

func TestFailedMergedRequestPausesMergingForFiveSeconds(t *testing.T) {
	node := newMockNode(t)
	node.failMergedRequest()
	node.expectMergingAfter(4*time.Second, false)
	node.expectMergingAfter(time.Second, true)
}

func TestFailedMergedRequestDoesNotShortenThePause(t *testing.T) {
	node := newMockNode(t)
	node.pay(ErrorCodeShardUnavailable)
	node.failMergedRequest()
	node.expectMergingAfter(attemptTimeout, false)
}

func TestNodeTimesOutBeforeTheAttempt(t *testing.T) {
	node := newMockNode(t)
	node.pay()
	// Only an upper bound: the header is calculated from the time that remains.
	if timeoutMs, err := strconv.Atoi(node.timeoutMs); err != nil || timeoutMs > 11_400 {
		t.Fatalf("Fen-Timeout-Ms: got %q, want at most 11400", node.timeoutMs)
	}
}

func TestRetriesBackOffExponentiallyFromTheDelayThatTheNodeRequests(t *testing.T) {
	for retryDelayMs, expected := range map[int][]int64{
		20:  {20, 40, 80, 160, 200, 200},
		300: {300, 300, 300, 300, 300, 300},
	} {
		node := newMockNode(t)
		node.retryDelayMs = retryDelayMs
		rejections := make([]ErrorCode, len(expected))
		for i := range rejections {
			rejections[i] = ErrorCodeOverloaded
		}
		node.pay(rejections...)
		if !reflect.DeepEqual(node.backoffsMs, expected) {
			t.Errorf("backoffs with Fen-Retry-Ms %d: got %v, want %v", retryDelayMs, node.backoffsMs, expected)
		}
	}
}

func TestRejectionHasAnUnknownOutcomeOnlyAfterAPossibleExecution(t *testing.T) {
	for _, codes := range [][]ErrorCode{{full}, {marked}, {drop, full}, {ErrorCodeOverloaded, full}} {
		node := newMockNode(t)
		node.errors = codes
		_, err := node.client.CreateTransfers(context.Background(), []Transfer{{ID: ToID(1), Amount: ToID(1)}})
		var rejection *RequestError
		if !errors.As(err, &rejection) || rejection.Code != full || rejection.OutcomeUnknown != (codes[0] != full) {
			t.Errorf("%v: got %#v", codes, err)
		} else if strings.HasSuffix(err.Error(), "with the same ids") != (len(codes) > 1) {
			t.Errorf("%v: got the message %q", codes, err)
		}
	}
}

func TestEachMergedCallInheritsAnUnknownOutcome(t *testing.T) {
	for _, code := range []ErrorCode{full, marked, drop} {
		node, calls := newMockNode(t), []*queuedCall{sampleQueuedCall(), sampleQueuedCall()}
		node.errors = []ErrorCode{code}
		node.client.batcher.merge(calls, make(chan struct{}))
		for _, queued := range calls {
			if queued.wasRetried != (code != full) {
				t.Errorf("%s: wasRetried is %v", code, queued.wasRetried)
			}
		}
	}
}

func TestAllAttemptsOfACustomerChangeHaveOneRequestID(t *testing.T) {
	node := newMockNode(t)
	node.errors = []ErrorCode{drop, ErrorCodeUnavailable}
	for _, path := range []string{"/v1/customers/1", "/v1/transfers/7/description", "/v1/customers/search", "/v1/transfers"} {
		if _, err := node.client.transport.send(context.Background(), request{method: http.MethodPost, path: path}, newCall()); err != nil {
			t.Fatal(err)
		}
	}
	if expected := []string{"new", "1", "1", "1", "new", "5", "", ""}; !reflect.DeepEqual(node.requestIDs, expected) {
		t.Errorf("request ids are %q, expected %q", node.requestIDs, expected)
	}
}

// redirectingNode replaces a client's HTTP transport. It reports each request's host, and redirects the request.
type redirectingNode chan string

func (hosts redirectingNode) RoundTrip(request *http.Request) (*http.Response, error) {
	hosts <- request.URL.Host
	header := http.Header{"Location": {"http://node.invalid:1/"}}
	return &http.Response{StatusCode: http.StatusTemporaryRedirect, Header: header, Body: http.NoBody}, nil
}

func TestTokenWithoutTLSStaysOnLoopback(t *testing.T) {
	options := Options{Token: func() string { return "a.b.c" }}
	client, err := NewClient("127.0.0.1:1,[::1]:1", options)
	if err != nil {
		t.Fatal(err)
	}
	hosts := make(redirectingNode, 100)
	client.transport.http.Transport = hosts
	if !client.transport.responds(context.Background(), "127.0.0.1:1") || <-hosts != "127.0.0.1:1" || len(hosts) > 0 {
		t.Fatal("a redirect was followed")
	}
	for _, address := range []string{"node.invalid:1", "192.0.2.1:1", "127.0.0.1.invalid:1", "127.0.0.256:1", "localhost:1@node.invalid:1"} {
		if _, err := NewClient("127.0.0.1:1,"+address, options); err == nil || !strings.Contains(err.Error(), "a token needs TLS") {
			t.Errorf("%s: the error is %v", address, err)
		}
		client.transport.followHint(address)
	}
	client.transport.followHint("localhost:2")
	if host := <-hosts; host != "localhost:2" || len(client.transport.nextProbe) != 1 {
		t.Errorf("the probed hints are %v", client.transport.nextProbe)
	}
}
