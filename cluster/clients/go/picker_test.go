package fen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// The mock nodes always accept a transfer with this id.
	healthyID = 2
	shard     = ErrorCodeShardUnavailable
	// The connection fails without a response.
	drop ErrorCode = "drop"
	// Like drop, but at the call's deadline.
	late ErrorCode = "late"

	statusesBody  = `{"transfers": {"0": "created"}}`
	lostShardBody = `{"error": {"reason": "shard 7 is unavailable", "code": "shard_unavailable"}}`
)

// mockCluster replaces a client's HTTP transport with the nodes a, b and c. They respond to requests with 503 and the next code in errors,
// and accept them once there is none. Each wait between attempts makes a healthy call. Probes fail, so that a client always starts at a.
type mockCluster struct {
	t      *testing.T
	client *Client
	errors []ErrorCode
	// Runs in the wait after the last error.
	afterErrors             func()
	isExpired               bool
	visited, healthyVisited string
	waitsMs                 []int64
}

func newMockCluster(t *testing.T, errors ...ErrorCode) *mockCluster {
	client, err := NewClient("a.invalid:1,b.invalid:1,c.invalid:1", Options{Timeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	cluster := &mockCluster{t: t, client: client, errors: errors, afterErrors: func() {}}
	client.transport.http.Transport = cluster
	client.transport.clock = func() time.Time {
		if cluster.isExpired {
			return time.Now().Add(time.Hour)
		}
		return time.Now()
	}
	client.transport.backOff = func(_ context.Context, delay time.Duration) {
		cluster.waitsMs = append(cluster.waitsMs, delay.Milliseconds())
		cluster.payHealthy()
		if len(cluster.errors) == 0 {
			cluster.afterErrors()
		}
	}
	return cluster
}

// isProbe tells a probe from a call's attempt by its shorter timeout.
func isProbe(request *http.Request) bool {
	timeoutMs, err := strconv.ParseInt(request.Header.Get("Fen-Timeout-Ms"), 10, 64)
	return err == nil && timeoutMs <= probeTimeout.Milliseconds()
}

func (cluster *mockCluster) RoundTrip(request *http.Request) (*http.Response, error) {
	if isProbe(request) {
		return nil, io.ErrUnexpectedEOF
	}
	if request.Header.Get("Fen-Fail-Fast") != "true" {
		cluster.t.Errorf("%s has no Fen-Fail-Fast", request.URL.Path)
	}
	records := make([]byte, request.ContentLength)
	if request.Body != nil {
		io.ReadFull(request.Body, records)
	}
	status, body := http.StatusOK, string(make([]byte, len(records)/recordBytes*resultBytes))
	if request.URL.Path == statusesRequest.path {
		body = statusesBody
	} else if len(records) > 0 && records[0] == healthyID {
		cluster.healthyVisited += request.URL.Host[:1]
	} else if cluster.visited += request.URL.Host[:1]; len(cluster.errors) > 0 {
		code := cluster.errors[0]
		cluster.errors, cluster.isExpired = cluster.errors[1:], code == late
		status, body = http.StatusServiceUnavailable, fmt.Sprintf(`{"error": {"reason": "mock", "code": %q}}`, code)
		switch code {
		case drop, late:
			return nil, io.ErrUnexpectedEOF
		case shard:
			body = lostShardBody
		}
	}
	return &http.Response{StatusCode: status, Header: http.Header{"Fen-Retry-Ms": {"50"}}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func (cluster *mockCluster) payHealthy() {
	cluster.isExpired = false
	if err := payWithID(context.Background(), cluster.client, healthyID); err != nil {
		cluster.t.Fatal(err)
	}
}

func payWithID(ctx context.Context, client *Client, id uint64) error {
	return Check(client.CreateTransfers(ctx, []Transfer{{ID: ToID(id), Amount: ToID(1)}}))
}

func expectEqual(t *testing.T, name string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v", name, got, want)
	}
}

func TestBackoffForALostShardDoublesUpToTwoSeconds(t *testing.T) {
	cluster := newMockCluster(t, shard, shard, shard, shard, shard)
	expectEqual(t, "error", payWithID(context.Background(), cluster.client, 1), nil)
	expectEqual(t, "waits", cluster.waitsMs, []int64{250, 500, 1000, 2000, 2000})
}

func TestShortAttemptDoesNotChangeTheShardInTheError(t *testing.T) {
	picker := newMockCluster(t).client.transport.newPicker()
	for _, attempt := range []struct {
		isShort            bool
		reported, expected string
	}{{true, "shard 7", "shard 7"}, {true, "shard 8", "shard 7"}, {false, "shard 9", "shard 9"}} {
		picker.isAttemptShort = attempt.isShort
		picker.failed(&RequestError{Status: http.StatusServiceUnavailable, Code: shard, Reason: attempt.reported}, false)
		expectEqual(t, picker.outage, strings.Contains(picker.outage, attempt.expected), true)
	}
}

func TestTimeoutKeepsTheReasonOfANodeAfterAnAttemptWithoutAResponse(t *testing.T) {
	picker := newMockCluster(t).client.transport.newPicker()
	picker.failed(&RequestError{Status: http.StatusServiceUnavailable, Code: ErrorCodeOverloaded, Reason: "busy"}, false)
	picker.failed(context.DeadlineExceeded, true)
	reason := picker.timeoutReason("")
	expectEqual(t, reason, strings.Contains(reason, "busy") && strings.Contains(reason, "a later attempt failed"), true)
}

func TestChoiceOfNodesDuringAnOutage(t *testing.T) {
	for name, test := range map[string]struct {
		errors  []ErrorCode
		expires bool
		// A healthy call is made during each wait, and one at the end.
		visited, healthyVisited string
	}{
		"only the failing call tries other nodes until one succeeds": {[]ErrorCode{shard, drop, shard, ErrorCodeUnavailable}, false, "abcab", "aaaab"},
		"an unreachable preferred node is replaced":                  {[]ErrorCode{shard, shard, shard, drop}, false, "abcab", "aaabb"},
		"a timeout names the shard after unreachable nodes":          {[]ErrorCode{shard, drop, drop}, true, "abc", "aaaa"},
		"a timeout before a second node moves the preferred node":    {[]ErrorCode{shard}, true, "a", "ab"},
		"an attempt cut short by the deadline does not move it":      {[]ErrorCode{shard, shard, shard, late}, true, "abca", "aaaaa"},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := newMockCluster(t, test.errors...)
			cluster.afterErrors = func() { cluster.isExpired = test.expires }
			err := payWithID(context.Background(), cluster.client, 1)
			var unreachable *Unreachable
			if !test.expires {
				expectEqual(t, "error", err, nil)
			} else if !errors.As(err, &unreachable) || !strings.Contains(err.Error(), "shard 7") {
				t.Errorf("the error does not name the shard: %v", err)
			}
			cluster.payHealthy()
			expectEqual(t, "nodes of the call", cluster.visited, test.visited)
			expectEqual(t, "nodes of healthy calls", cluster.healthyVisited, test.healthyVisited)
		})
	}
}

func TestContextThatEndsBeforeASecondNodeMovesThePreferredNode(t *testing.T) {
	cluster := newMockCluster(t, shard)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	cluster.afterErrors = cancel
	expectEqual(t, "error", payWithID(ctx, cluster.client, 1), context.Canceled)
	cluster.payHealthy()
	expectEqual(t, "nodes of the call", cluster.visited, "a")
	expectEqual(t, "nodes of healthy calls", cluster.healthyVisited, "ab")
}

func TestFeedTriesOtherNodesLikeACall(t *testing.T) {
	cluster := newMockCluster(t, shard, shard)
	expectEqual(t, "error", cluster.client.Feed(context.Background(), "", Fields{"follow": false}, nil), nil)
	cluster.payHealthy()
	expectEqual(t, "waits", cluster.waitsMs, []int64{250, 500})
	expectEqual(t, "nodes of healthy calls", cluster.healthyVisited, "aac")
}

// lastNodeOnly fails requests to all nodes but e, each after more than the first-contact timeout.
type lastNodeOnly struct {
	*mockCluster
	now time.Time
}

func (nodes *lastNodeOnly) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Host[:1] != "e" && !isProbe(request) {
		nodes.now = nodes.now.Add(silenceTimeout)
		return nil, context.DeadlineExceeded
	}
	return nodes.mockCluster.RoundTrip(request)
}

func TestNewClientTriesEveryListedNode(t *testing.T) {
	newClient := func() *Client {
		nodes := &lastNodeOnly{newMockCluster(t), time.Now()}
		transport := nodes.client.transport
		transport.addresses = append(transport.addresses, "d.invalid:1", "e.invalid:1")
		transport.http.Transport, transport.clock = nodes, func() time.Time { return nodes.now }
		transport.backOff = func(context.Context, time.Duration) {}
		return nodes.client
	}
	expectEqual(t, "error of a call", payWithID(context.Background(), newClient(), healthyID), nil)
	expectEqual(t, "error of the feed", newClient().Feed(context.Background(), "", Fields{"follow": false}, nil), nil)
}

// serveWithALostShard holds a request for the lost shard unless it has Fen-Fail-Fast, as a node does.
func serveWithALostShard(response http.ResponseWriter, request *http.Request) {
	switch records, _ := io.ReadAll(request.Body); {
	case len(records) == 0:
		io.WriteString(response, statusesBody)
	case records[0] == healthyID:
		response.Write(make([]byte, resultBytes))
	case request.Header.Get("Fen-Fail-Fast") == "true":
		http.Error(response, lostShardBody, http.StatusServiceUnavailable)
	default:
		<-request.Context().Done()
	}
}

func TestNewClientSendsNoAttemptToAFrozenNode(t *testing.T) {
	frozen := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		if !isProbe(request) {
			t.Errorf("the frozen node received an attempt: %s %s", request.Method, request.URL.Path)
		}
		<-request.Context().Done()
	}))
	defer frozen.Close()
	healthy := httptest.NewServer(http.HandlerFunc(serveWithALostShard))
	defer healthy.Close()
	newClient := func() *Client {
		client, err := NewClient(frozen.Listener.Addr().String()+","+healthy.Listener.Addr().String(), Options{Timeout: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		return client
	}
	expectEqual(t, "error of a call", payWithID(context.Background(), newClient(), healthyID), nil)
	ignore := func(Change) error { return nil }
	expectEqual(t, "error of the feed", newClient().Feed(context.Background(), "", Fields{"follow": false}, ignore), nil)
}

func TestWaitingCallsOccupyNoConnection(t *testing.T) {
	const calls = connectionsPerNodeMax + 1
	node := httptest.NewServer(http.HandlerFunc(serveWithALostShard))
	defer node.Close()
	client, err := NewClient(node.Listener.Addr().String(), Options{Timeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	waiting, ended := make(chan struct{}, calls), make(chan error, calls)
	client.transport.backOff = func(ctx context.Context, _ time.Duration) {
		waiting <- struct{}{}
		sleep(ctx, time.Hour)
	}
	for call := 0; call < calls; call++ {
		go func() { ended <- payWithID(ctx, client, 1) }()
	}
	for call := 0; call < calls; call++ {
		select {
		case <-waiting:
		case err := <-ended:
			t.Fatalf("a call ended instead of waiting: %v", err)
		}
	}
	expectEqual(t, "error of the healthy call", payWithID(ctx, client, healthyID), nil)
	expectEqual(t, "calls that have ended", len(ended), 0)
	cancel()
	for call := 0; call < calls; call++ {
		expectEqual(t, "error", <-ended, context.Canceled)
	}
}
