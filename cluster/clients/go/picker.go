package fen

import (
	"errors"
	"net/http"
	"time"
)

const (
	outageBackoffFirst = 250 * time.Millisecond
	outageBackoffMax   = 2 * time.Second
	// An attempt with less time can time out on a healthy shard, which the node then reports as unavailable.
	shortAttempt = time.Second
)

// nodePicker chooses the node for each attempt of one request.
//
// A failure normally moves the client's preferred node. shard_unavailable does not: the node is alive, and the next one may not be. The
// node could be partitioned, though, so this request alone tries the others in turn.
type nodePicker struct {
	transport     *transport
	address       string
	outageBackoff time.Duration
	// The first node that reported the outage, until another one is tried.
	onlyNodeTried string
	// The message of the last shard_unavailable, which names the shard.
	outage string
	// The last reason that a node gave.
	lastRejection string
	// The error of the last attempt, with lastRejection.
	lastError string
	// Whether the attempt has too little time to replace outage.
	isAttemptShort bool
	// The minimum wait before the next attempt.
	delayMin time.Duration
}

func (t *transport) newPicker() *nodePicker {
	return &nodePicker{transport: t, address: t.preferredAddress(), outageBackoff: outageBackoffFirst}
}

// startAttempt returns the node's address.
func (p *nodePicker) startAttempt() string {
	p.delayMin = 0
	if p.address != p.onlyNodeTried {
		p.onlyNodeTried = ""
	}
	return p.address
}

// failed records a retryable error. An attempt that the call's deadline has cut short says nothing about the node.
func (p *nodePicker) failed(err error, isCutShort bool) {
	message := p.address + ": " + err.Error()
	p.transport.setLastError(message)
	var rejection *RequestError
	hasResponse := errors.As(err, &rejection)
	p.lastError = message
	if hasResponse {
		p.lastRejection = message
	} else if p.lastRejection != "" {
		p.lastError = p.lastRejection + " (a later attempt failed: " + message + ")"
	}
	if hasResponse && rejection.Status == http.StatusTooManyRequests {
		return
	}
	if hasResponse && rejection.Code == ErrorCodeShardUnavailable {
		if p.outage == "" {
			p.onlyNodeTried = p.address
		}
		if p.outage == "" || !p.isAttemptShort {
			p.outage = message
		}
		p.delayMin = p.outageBackoff
		p.outageBackoff = minimum(p.outageBackoff*2, outageBackoffMax)
	}
	isUnreachable := !hasResponse && !isCutShort
	if p.outage == "" || isUnreachable {
		p.transport.failOver(p.address)
	}
	if p.outage == "" && isUnreachable {
		// A probe may have found a node beyond the next one.
		p.address = p.transport.preferredAddress()
	} else {
		p.address = p.transport.next(p.address)
	}
}

// succeeded prefers a node that reaches the shard which an earlier one did not.
func (p *nodePicker) succeeded() {
	if p.outage != "" {
		p.transport.prefer(p.address)
	}
	p.outage, p.onlyNodeTried = "", ""
}

// end fails over if there was no time to try another node. Short calls would otherwise never leave a partitioned node.
func (p *nodePicker) end() {
	if p.onlyNodeTried != "" {
		p.transport.failOver(p.onlyNodeTried)
	}
}

// timeoutReason returns the most informative error of the attempts, or fallback if there was none.
func (p *nodePicker) timeoutReason(fallback string) string {
	if p.lastError == "" {
		return fallback
	}
	return p.outageOr(p.lastError)
}

// outageOr returns the message that names the unavailable shard, if there is one.
func (p *nodePicker) outageOr(message string) string {
	if p.outage != "" {
		return p.outage
	}
	return message
}
