package fen

import (
	"context"
	"sync"
	"time"
)

const (
	// The number of requests from the queue that may be in flight before further calls wait.
	requestsInFlight = 3
	queueDelayMax    = 50 * time.Millisecond
	// How long merging stays off after a merged request has failed.
	mergePause = 5 * time.Second
)

// batcher merges concurrent small calls into one request.
//
// Merging does not change a call's result: a merged request is attempted once, and after any failure each caller sends its own events. A
// slow request delays the queue by at most queueDelayMax. A call whose context ends while it is queued is never sent.
type batcher struct {
	submitter   *submitter
	lock        sync.Mutex
	queue       []*queuedCall
	dispatchers int
}

// queuedCall is written by the dispatcher until it closes dispatched, and read by the caller afterwards.
type queuedCall struct {
	ctx        context.Context
	records    []byte
	dispatched chan struct{}
	// Closed when the caller returns.
	returned chan struct{}
	// Nil if the caller must send its events alone.
	results    []Result
	wasRetried bool
}

func (b *batcher) submit(ctx context.Context, records []byte) ([]Result, error) {
	call := newCall()
	queued := &queuedCall{ctx: ctx, records: records, dispatched: make(chan struct{}), returned: make(chan struct{})}
	defer close(queued.returned)
	if isMergeable(records) && b.enqueue(queued) {
		select {
		case <-queued.dispatched:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		call.wasRetried = queued.wasRetried
		if queued.results != nil {
			return b.submitter.correctChains(ctx, transferRecords, records, queued.results, call)
		}
	}
	return b.submitter.sendAlone(ctx, transferRecords, records, call)
}

// enqueue reports false while merging is paused.
func (b *batcher) enqueue(queued *queuedCall) bool {
	if b.submitter.transport.isMergingPaused() {
		return false
	}
	b.lock.Lock()
	defer b.lock.Unlock()
	b.queue = append(b.queue, queued)
	if b.dispatchers < requestsInFlight {
		b.dispatchers++
		go b.drain()
	}
	return true
}

func (b *batcher) drain() {
	for batch := b.take(); len(batch) > 0; batch = b.take() {
		finished := batch[0].returned
		if len(batch) == 1 {
			close(batch[0].dispatched)
		} else {
			finished = make(chan struct{})
			go b.merge(batch, finished)
		}
		slow := time.NewTimer(queueDelayMax)
		select {
		case <-finished:
		case <-slow.C:
		}
		slow.Stop()
	}
}

// take removes as many calls as fit in one request. If there are none, the dispatcher must exit.
func (b *batcher) take() []*queuedCall {
	b.lock.Lock()
	defer b.lock.Unlock()
	count, size := 0, 0
	for count < len(b.queue) && size+len(b.queue[count].records) <= BatchMax*recordBytes {
		size += len(b.queue[count].records)
		count++
	}
	batch := b.queue[:count:count]
	b.queue = b.queue[count:]
	if count == 0 {
		b.queue = nil
		b.dispatchers--
	}
	return batch
}

// merge makes one attempt. Calls that get no results are sent alone, and then report their own errors.
func (b *batcher) merge(batch []*queuedCall, finished chan struct{}) {
	defer func() {
		for _, queued := range batch {
			close(queued.dispatched)
		}
		close(finished)
	}()
	names, err := b.submitter.statusNames(context.Background(), newCall())
	address, mayMerge := b.submitter.transport.mergeTarget()
	if err != nil || !mayMerge {
		return
	}
	var live []*queuedCall
	var records []byte
	for _, queued := range batch {
		if queued.ctx.Err() == nil {
			live, records = append(live, queued), append(records, queued.records...)
		}
	}
	if len(live) < 2 {
		return
	}
	attempt := newCall()
	var results []Result
	body, err := b.submitter.transport.sendMerged(address, recordsRequest(transferRecords, records), attempt)
	if err == nil {
		results, err = unpackResults(records, body, names[transferRecords])
	}
	if err != nil {
		b.submitter.transport.pauseMerging(mergePause)
	}
	for _, queued := range live {
		queued.wasRetried = attempt.wasRetried || err != nil && !isDefiniteRejection(err)
		if count := len(queued.records) / recordBytes; err == nil {
			queued.results, results = results[:count:count], results[count:]
		}
	}
}
