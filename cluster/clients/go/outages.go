package fen

// reportStatusChanges reports the recoveries, and then the new outages, between two lists of missing shards.
func reportStatusChanges(before, after []int, onStatus func(shard int, isAvailable bool)) {
	for _, shard := range shardsExcept(before, after) {
		onStatus(shard, true)
	}
	for _, shard := range shardsExcept(after, before) {
		onStatus(shard, false)
	}
}

func shardsExcept(shards, excluded []int) (remaining []int) {
	isExcluded := map[int]bool{}
	for _, shard := range excluded {
		isExcluded[shard] = true
	}
	for _, shard := range shards {
		if !isExcluded[shard] {
			remaining = append(remaining, shard)
		}
	}
	return remaining
}
