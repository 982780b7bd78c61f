package fen

import (
	"sort"
	"strconv"
	"strings"
	"time"
)

// A node reports an unavailable shard 10 to 20 s after a stream opens.
const outageReportTimeMax = 30 * time.Second

// shardOutages tracks the shards that a following feed waits for.
//
// A node reports an outage in the last line of a stream, but does not report its end. A shard is available again once its part of the
// position advances, or once a stream has stayed open for longer than a node takes to repeat the report.
type shardOutages struct {
	clock    func() time.Time
	onStatus func(shard int, isAvailable bool)
	// In ascending order.
	shards   []int
	deadline time.Time
}

func (o *shardOutages) startStream() {
	o.deadline = o.clock().Add(outageReportTimeMax)
}

// excludeTimeSince extends the wait for a report, which may be unread while the caller is busy.
func (o *shardOutages) excludeTimeSince(start time.Time) {
	o.deadline = o.deadline.Add(o.clock().Sub(start))
}

// add records a node's report, and passes it on if it is new.
func (o *shardOutages) add(shard int) {
	if index := sort.SearchInts(o.shards, shard); index == len(o.shards) || o.shards[index] != shard {
		o.shards = append(o.shards, shard)
		sort.Ints(o.shards)
		o.onStatus(shard, false)
	}
}

// reportRecovered removes the shards that are available again, given the positions before and after a line.
func (o *shardOutages) reportRecovered(before, after string) {
	isOver := o.clock().After(o.deadline)
	var remaining []int
	for _, shard := range o.shards {
		if isOver || positionPart(before, shard) != positionPart(after, shard) {
			o.onStatus(shard, true)
		} else {
			remaining = append(remaining, shard)
		}
	}
	o.shards = remaining
}

func positionPart(position string, shard int) string {
	for _, part := range strings.Split(position, ",") {
		if strings.HasPrefix(part, strconv.Itoa(shard)+":") {
			return part
		}
	}
	return ""
}
