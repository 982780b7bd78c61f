package fen

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// The timeout of one attempt. It exceeds a node's own default timeout.
	attemptTimeout = 12 * time.Second
	// The timeout of a merged request if one of several shards could be down. At most a third of the client's timeout.
	mergedTimeout = 2 * time.Second
	// The node's share of an attempt's timeout. It may report an unavailable shard only then, which must arrive in time.
	nodeTimeoutPercent = 95
	// How long calls are not merged after a shard was reported as unavailable. A merged request would wait for that shard with all its
	// calls. The next attempt repeats the report sooner than this, so merging resumes only after the outage.
	outageMergePause = 15 * time.Second
	connectTimeout   = 2 * time.Second
	// A node that has not responded for this long is probed, to tell a busy node from a hung one.
	probeTimeout = 2 * time.Second
	// The delay between the probes of successive nodes, in the search for one that responds.
	probeStagger = 100 * time.Millisecond
	// The interval between two probes of a node that Fen-Leader names.
	hintInterval = 5 * time.Second
	// The read timeout of a feed, which sends a heartbeat every two seconds.
	silenceTimeout = 8 * time.Second
	// The timeout until a node has responded once. Before that, a wrong address or certificate is the likely cause.
	firstContactTimeout = 5 * time.Second
	// That timeout applies only after this many attempts, because a process that starts on a busy machine can use it up alone.
	firstContactAttempts  = 3
	backoffFirst          = 5 * time.Millisecond
	backoffMax            = 200 * time.Millisecond
	connectionsPerNodeMax = 256
	lineBytesMax          = 1 << 20
	// The first byte of a TLS alert record.
	tlsAlert = 0x15
	// A node responds to this Fen-Request-Id with status 428 and an id.
	newRequestID = "new"
)

var (
	errTLSRequired  = errors.New("the node requires certificates")
	statusesRequest = request{method: http.MethodGet, path: "/v1/records/statuses"}
)

type request struct {
	method, path       string
	body               []byte
	isPacked, isMerged bool
	// The value of Fen-Reason.
	reason string
	// The value of Fen-Request-Id.
	id string
	// Whether to send Fen-Feed-Errors.
	wantsFeedErrors bool
}

// changesCustomerRecords reports whether the request needs an id from a node to be applied only once.
func (req request) changesCustomerRecords() bool {
	isCustomer := strings.HasPrefix(req.path, "/v1/customers/") && req.path != "/v1/customers/search"
	isDescription := strings.HasPrefix(req.path, "/v1/transfers/") && strings.HasSuffix(req.path, "/description")
	return req.method == http.MethodPost && (isCustomer || isDescription)
}

// call is the state of one call across its attempts.
type call struct {
	started time.Time
	// Whether an earlier attempt, by the client or by the node, may have applied the request.
	wasRetried bool
}

func newCall() *call { return &call{started: time.Now()} }

var loopbackAddress = regexp.MustCompile(`^(localhost|\[::1\]|127(\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}):[0-9]+$`)

// transport sends HTTP requests to a cluster, with failover between nodes, leader hints, and retries until the timeout. Retries are safe
// because each event's id is an idempotency key: an event that was already applied returns "exists".
type transport struct {
	http      *http.Client
	scheme    string
	addresses []string
	token     func() string
	timeout   time.Duration
	// Tests replace the clock and the wait between attempts.
	clock   func() time.Time
	backOff func(context.Context, time.Duration)

	lock         sync.Mutex
	preferred    string
	hasResponded bool
	lastError    string
	// Each node's last Fen-Accepts-Merged, which is the number of shards.
	acceptsMerged      map[string]string
	nextProbe          map[string]time.Time
	mergingPausedUntil time.Time
	// The time of each node's last response. A preferred node without an entry is probed before a call is sent to it.
	respondedAt map[string]time.Time
	// The probe in flight to each node.
	probes map[string]*sharedProbe
}

// sharedProbe is one probe with any number of waiting calls. Its result is set before done is closed.
type sharedProbe struct {
	done        chan struct{}
	hasResponse bool
}

func newTransport(addresses string, options Options) (*transport, error) {
	t := &transport{
		scheme: "http://", token: options.Token, timeout: options.Timeout, clock: time.Now, backOff: sleep,
		lastError: "no request was sent", acceptsMerged: map[string]string{}, nextProbe: map[string]time.Time{},
		respondedAt: map[string]time.Time{}, probes: map[string]*sharedProbe{},
	}
	for _, address := range strings.Split(addresses, ",") {
		if address = strings.TrimSpace(address); address != "" {
			t.addresses = append(t.addresses, address)
		}
	}
	if len(t.addresses) == 0 {
		return nil, errors.New("at least one node address is required, as host:port")
	}
	if t.timeout == 0 {
		t.timeout = 30 * time.Second
	}
	t.preferred = t.addresses[0]
	pool := &http.Transport{
		DialContext:         dialPlaintext,
		MaxIdleConnsPerHost: 64,
		MaxConnsPerHost:     connectionsPerNodeMax,
		IdleConnTimeout:     20 * time.Second,
	}
	if options.Certificates != "" {
		config, err := tlsConfig(options.Certificates)
		if err != nil {
			return nil, err
		}
		t.scheme, pool.TLSClientConfig = "https://", config
		pool.DialContext = (&net.Dialer{Timeout: connectTimeout}).DialContext
	}
	for _, address := range t.addresses {
		if t.wouldExposeToken(address) {
			return nil, fmt.Errorf("%s: a token needs TLS, except on loopback: specify the certificates", address)
		}
	}
	// A node never redirects, and a redirect could take the token to a URL without TLS.
	t.http = &http.Client{Transport: pool, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return t, nil
}

func (t *transport) wouldExposeToken(address string) bool {
	return t.token != nil && t.scheme == "http://" && !loopbackAddress.MatchString(address)
}

// plaintextConn fails with errTLSRequired if the first byte from the node starts a TLS alert.
type plaintextConn struct {
	net.Conn
	hasRead bool
}

func dialPlaintext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &plaintextConn{Conn: conn}, nil
}

func (conn *plaintextConn) Read(buffer []byte) (int, error) {
	count, err := conn.Conn.Read(buffer)
	if count > 0 && !conn.hasRead && buffer[0] == tlsAlert {
		return 0, errTLSRequired
	}
	conn.hasRead = conn.hasRead || count > 0
	return count, err
}

func tlsConfig(directory string) (*tls.Config, error) {
	authority, err := os.ReadFile(filepath.Join(directory, "authority.pem"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !config.RootCAs.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("%s contains no certificate", filepath.Join(directory, "authority.pem"))
	}
	identity, err := tls.LoadX509KeyPair(filepath.Join(directory, "client.pem"), filepath.Join(directory, "client.key"))
	if err == nil {
		config.Certificates = []tls.Certificate{identity}
	} else if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return config, nil
}

// send returns the response body, retrying until the timeout.
func (t *transport) send(ctx context.Context, req request, state *call) ([]byte, error) {
	t.verifyPreferred(ctx, state.started)
	if req.changesCustomerRecords() {
		req.id = newRequestID
	}
	picker, backoff := t.newPicker(), backoffFirst
	defer picker.end()
	for attempts := 0; ctx.Err() == nil; attempts++ {
		timeout := t.timeout
		if attempts >= firstContactAttempts && t.hasTriedAllNodes(attempts) {
			timeout = t.retryTime(timeout)
		}
		deadline := state.started.Add(timeout)
		if !t.clock().Before(deadline) {
			t.lock.Lock()
			defer t.lock.Unlock()
			return nil, &Unreachable{fmt.Sprintf("no response within %s; %s", timeout, picker.timeoutReason(t.lastError))}
		}
		picker.isAttemptShort = deadline.Sub(t.clock()) < shortAttempt
		address := picker.startAttempt()
		header, body, err := t.exchange(ctx, address, req, state, minimum(deadline.Sub(t.clock()), t.retryTime(attemptTimeout)))
		if err == nil {
			picker.succeeded()
			return body, nil
		}
		if ctx.Err() != nil {
			break
		}
		if issued := header.Get("Fen-Request-Id"); issued != "" && req.id == newRequestID {
			req.id = issued
			continue
		}
		var rejection *RequestError
		isRejection := errors.As(err, &rejection)
		if permanent := permanentError(address, err); permanent != nil {
			if isRejection && state.wasRetried && req.method != http.MethodGet {
				rejection.markOutcomeUnknown()
			}
			return nil, permanent
		}
		var network *net.OpError
		if !errors.As(err, &network) || network.Op != "dial" {
			state.wasRetried = true
		}
		if isRejection && rejection.Code == ErrorCodeShardUnavailable {
			t.pauseMerging(outageMergePause)
		}
		if milliseconds, err := strconv.Atoi(header.Get("Fen-Retry-Ms")); err == nil {
			// The node's delay is a minimum. Retries at that fixed rate would keep it overloaded.
			if requested := time.Duration(milliseconds) * time.Millisecond; requested > backoff {
				backoff = requested
			}
		}
		picker.failed(err, !t.clock().Before(deadline))
		t.backOff(ctx, minimum(maximum(backoff, picker.delayMin), deadline.Sub(t.clock())))
		backoff = minimum(backoff*2, backoffMax)
	}
	return nil, ctx.Err()
}

// makeContact waits for a first response from any node, so that firstContactTimeout does not end a slow first operation.
func (t *transport) makeContact(ctx context.Context, state *call) (err error) {
	t.lock.Lock()
	hasResponded := t.hasResponded
	t.lock.Unlock()
	if !hasResponded {
		_, err = t.send(ctx, statusesRequest, state)
	}
	return err
}

// verifyPreferred keeps calls away from a frozen node when the client is new or has just failed over.
func (t *transport) verifyPreferred(ctx context.Context, started time.Time) {
	t.lock.Lock()
	preferred := t.preferred
	_, isVerified := t.respondedAt[preferred]
	t.lock.Unlock()
	if isVerified || len(t.addresses) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, started.Add(t.timeout/2).Sub(t.clock()))
	defer cancel()
	t.preferFirstToRespond(ctx, preferred, append([]string{preferred}, t.nodesAfter(preferred)...))
}

// preferFirstToRespond reports whether a candidate responds, and prefers it unless the client has already left the replaced node. It
// probes the candidates in order without waiting for each, because a frozen node accepts connections and never responds.
func (t *transport) preferFirstToRespond(ctx context.Context, replaced string, candidates []string) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A failed probe sends an empty address.
	results := make(chan string, len(candidates))
	for untried, pending := candidates, len(candidates); pending > 0 && ctx.Err() == nil; {
		var stagger <-chan time.Time
		if len(untried) > 0 {
			go func(address string) {
				if !t.responds(ctx, address) {
					address = ""
				}
				results <- address
			}(untried[0])
			untried, stagger = untried[1:], time.After(probeStagger)
		}
		select {
		case address := <-results:
			if address != "" {
				t.replacePreferred(replaced, address)
				return true
			}
			pending--
		case <-stagger:
		}
	}
	return false
}

// pauseMerging makes calls be sent separately for at least this long.
func (t *transport) pauseMerging(period time.Duration) {
	t.lock.Lock()
	defer t.lock.Unlock()
	if until := t.clock().Add(period); until.After(t.mergingPausedUntil) {
		t.mergingPausedUntil = until
	}
}

func (t *transport) isMergingPaused() bool {
	t.lock.Lock()
	defer t.lock.Unlock()
	return t.clock().Before(t.mergingPausedUntil)
}

// mergeTarget returns the preferred node, and whether it is certain not to turn a merged batch into an approval request.
func (t *transport) mergeTarget() (string, bool) {
	t.lock.Lock()
	defer t.lock.Unlock()
	// Without an identity there are no approval requests, so a node of any release will do.
	isAnonymous := t.scheme == "http://" && t.token == nil
	return t.preferred, isAnonymous || t.acceptsMerged[t.preferred] != ""
}

// sendMerged makes one short attempt.
func (t *transport) sendMerged(address string, req request, state *call) ([]byte, error) {
	req.isMerged = true
	timeout := mergedTimeout
	t.lock.Lock()
	if t.acceptsMerged[address] == "1" {
		timeout = attemptTimeout
	}
	t.lock.Unlock()
	_, body, err := t.exchange(context.Background(), address, req, state, minimum(timeout, t.timeout/3))
	return body, err
}

// exchange makes one attempt. A status other than 200 is a *RequestError.
func (t *transport) exchange(ctx context.Context, address string, req request, state *call, timeout time.Duration) (http.Header, []byte, error) {
	attempt, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	probe := time.AfterFunc(probeTimeout, func() { t.cancelIfHung(attempt, address, cancel) })
	defer probe.Stop()
	response, err := t.open(attempt, address, req)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, nil, err
	}
	state.wasRetried = state.wasRetried || response.Header.Get("Fen-Retried") != ""
	if leader := response.Header.Get("Fen-Leader"); leader != "" {
		t.followHint(leader)
	}
	if response.StatusCode != http.StatusOK {
		return response.Header, nil, requestError(response, body)
	}
	return response.Header, body, nil
}

// followHint prefers the leader once it has responded to a probe. No call waits for that: the address may be unreachable from here.
func (t *transport) followHint(leader string) {
	t.lock.Lock()
	defer t.lock.Unlock()
	if leader == t.preferred || t.wouldExposeToken(leader) || time.Now().Before(t.nextProbe[leader]) {
		return
	}
	t.nextProbe[leader] = time.Now().Add(hintInterval)
	go func() {
		if t.responds(context.Background(), leader) {
			t.prefer(leader)
		}
	}()
}

// cancelIfHung ends an attempt if its node is silent while another one responds. If all nodes are slow, a retry would only add load.
func (t *transport) cancelIfHung(attempt context.Context, address string, cancel func()) {
	for len(t.addresses) > 1 && attempt.Err() == nil {
		if !t.responds(attempt, address) && t.preferFirstToRespond(attempt, address, t.nodesAfter(address)) {
			cancel()
			return
		}
		sleep(attempt, probeTimeout)
	}
}

// responds probes a node. Concurrent calls share a probe, so that their number does not multiply the load on a slow cluster.
func (t *transport) responds(ctx context.Context, address string) bool {
	t.lock.Lock()
	probe := t.probes[address]
	if probe == nil {
		probe = &sharedProbe{done: make(chan struct{})}
		t.probes[address] = probe
		go t.sendProbe(address, probe)
	}
	t.lock.Unlock()
	select {
	case <-probe.done:
		return probe.hasResponse
	case <-ctx.Done():
		return false
	}
}

func (t *transport) sendProbe(address string, probe *sharedProbe) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	if response, err := t.open(ctx, address, statusesRequest); err == nil {
		response.Body.Close()
		probe.hasResponse = true
	}
	t.lock.Lock()
	defer t.lock.Unlock()
	delete(t.probes, address)
	close(probe.done)
}

// lines passes each line of a streamed response to each. It returns whether the stream began, and nil only if it ended properly.
func (t *transport) lines(ctx context.Context, picker *nodePicker, req request, each func([]byte) error) (began bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(silenceTimeout, cancel)
	defer silence.Stop()
	response, err := t.open(ctx, picker.startAttempt(), req)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(response.Body)
		return false, requestError(response, body)
	}
	picker.succeeded()
	lines := bufio.NewScanner(&watchedReader{response.Body, silence})
	lines.Buffer(nil, lineBytesMax)
	for lines.Scan() {
		if line := bytes.TrimSpace(lines.Bytes()); len(line) > 0 {
			// Time spent in the callback is not silence.
			silence.Stop()
			err := each(line)
			silence.Reset(silenceTimeout)
			if err != nil {
				return true, err
			}
		}
	}
	return true, lines.Err()
}

// watchedReader resets a timer whenever it reads data.
type watchedReader struct {
	io.Reader
	silence *time.Timer
}

func (reader *watchedReader) Read(buffer []byte) (int, error) {
	count, err := reader.Reader.Read(buffer)
	if count > 0 {
		reader.silence.Reset(silenceTimeout)
	}
	return count, err
}

// retryTime returns how long to retry: usual, or less if no node has ever responded.
func (t *transport) retryTime(usual time.Duration) time.Duration {
	t.lock.Lock()
	defer t.lock.Unlock()
	if t.hasResponded {
		return usual
	}
	return minimum(t.timeout, firstContactTimeout)
}

// hasTriedAllNodes reports whether this many failed attempts cover every address. One frozen node alone uses up firstContactTimeout.
func (t *transport) hasTriedAllNodes(attempts int) bool {
	return attempts >= len(t.addresses)
}

func (t *transport) preferredAddress() string {
	t.lock.Lock()
	defer t.lock.Unlock()
	return t.preferred
}

func (t *transport) prefer(address string) {
	t.lock.Lock()
	defer t.lock.Unlock()
	t.preferred = address
}

func (t *transport) replacePreferred(replaced, address string) {
	t.lock.Lock()
	defer t.lock.Unlock()
	if t.preferred == replaced {
		t.preferred = address
	}
}

func (t *transport) setLastError(message string) {
	t.lock.Lock()
	defer t.lock.Unlock()
	t.lastError = message
}

// failOver prefers the next node if this one was preferred.
func (t *transport) failOver(address string) {
	t.lock.Lock()
	defer t.lock.Unlock()
	delete(t.acceptsMerged, address)
	if t.preferred == address {
		t.preferred = t.next(address)
		if time.Since(t.respondedAt[t.preferred]) > probeTimeout {
			delete(t.respondedAt, t.preferred)
		}
	}
}

// nodesAfter returns the other listed nodes, starting with the next one.
func (t *transport) nodesAfter(address string) []string {
	for index, known := range t.addresses {
		if known == address {
			return append(append([]string{}, t.addresses[index+1:]...), t.addresses[:index]...)
		}
	}
	return t.addresses
}

func (t *transport) next(address string) string {
	for index, known := range t.addresses {
		if known == address {
			return t.addresses[(index+1)%len(t.addresses)]
		}
	}
	return t.addresses[0]
}

func (t *transport) open(ctx context.Context, address string, req request) (*http.Response, error) {
	outgoing, err := http.NewRequestWithContext(ctx, req.method, t.scheme+address+req.path, bytes.NewReader(req.body))
	if err != nil {
		return nil, err
	}
	outgoing.Header.Set("Content-Type", "application/json")
	outgoing.Header.Set("Fen-Fail-Fast", "true")
	if req.isPacked {
		outgoing.Header.Set("Content-Type", "application/octet-stream")
	}
	if req.isMerged {
		outgoing.Header.Set("Fen-Merged", "true")
	}
	if req.reason != "" {
		outgoing.Header.Set("Fen-Reason", req.reason)
	}
	if req.id != "" {
		outgoing.Header.Set("Fen-Request-Id", req.id)
	}
	if req.wantsFeedErrors {
		outgoing.Header.Set("Fen-Feed-Errors", "true")
	}
	if deadline, ok := ctx.Deadline(); ok {
		outgoing.Header.Set("Fen-Timeout-Ms", strconv.FormatInt(time.Until(deadline).Milliseconds()*nodeTimeoutPercent/100, 10))
	}
	if t.token != nil {
		outgoing.Header.Set("Authorization", "Bearer "+t.token())
	}
	response, err := t.http.Do(outgoing)
	if err == nil {
		t.lock.Lock()
		defer t.lock.Unlock()
		t.hasResponded, t.respondedAt[address] = true, time.Now()
		if response.StatusCode != http.StatusPreconditionRequired {
			t.acceptsMerged[address] = response.Header.Get("Fen-Accepts-Merged")
		}
	}
	return response, err
}

// permanentError returns the error for the caller if no retry can succeed, and nil otherwise.
func permanentError(address string, err error) error {
	var rejection *RequestError
	var network *net.OpError
	switch {
	case errors.As(err, &rejection):
		if isRetryable(rejection.Status) {
			return nil
		}
		return rejection
	case errors.Is(err, errTLSRequired):
		return fmt.Errorf("%s: %w", address, errTLSRequired)
	case errors.As(err, &x509.UnknownAuthorityError{}), errors.As(err, &x509.HostnameError{}),
		errors.As(err, &x509.CertificateInvalidError{}), errors.As(err, &tls.RecordHeaderError{}),
		// crypto/tls reports an alert from the peer under this operation.
		errors.As(err, &network) && network.Op == "remote error":
		return fmt.Errorf("%s: TLS failed, check the certificates: %w", address, err)
	}
	return nil
}

func isRetryable(status int) bool {
	// A node sends only 429 and 503. The others come from a proxy, and leave the outcome unknown.
	switch status {
	case 429, 500, 502, 503, 504:
		return true
	}
	return false
}

// isDefiniteRejection reports whether a failed attempt applied nothing. An error without a code is a proxy's, which cannot tell.
func isDefiniteRejection(err error) bool {
	var rejection *RequestError
	return errors.As(err, &rejection) && rejection.Code != "" && !isRetryable(rejection.Status) && !rejection.OutcomeUnknown
}

func requestError(failed *http.Response, body []byte) *RequestError {
	status := failed.StatusCode
	var response struct {
		Error struct {
			RequestError
			// Decoded separately, so that a malformed cause does not discard the rest of the error.
			Cause json.RawMessage `json:"cause"`
		}
	}
	if json.Unmarshal(body, &response) != nil || response.Error.Reason == "" {
		response.Error.Reason = fmt.Sprintf("status %d: %.200s", status, body)
	}
	response.Error.Status = status
	response.Error.OutcomeUnknown = failed.Header.Get("Fen-Outcome-Unknown") != ""
	var cause ErrorCause
	if json.Unmarshal(response.Error.Cause, &cause) == nil && cause.Name != "" {
		response.Error.ErrorCause = &cause
	}
	return &response.Error.RequestError
}

func minimum[T int | time.Duration](a, b T) T {
	if a < b {
		return a
	}
	return b
}

func maximum(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}

// sleep returns early if the context ends.
func sleep(ctx context.Context, duration time.Duration) {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
