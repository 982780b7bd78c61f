/** A shard has become unavailable, or available again. */
export class ShardStatus {
  constructor(readonly shard: number, readonly isAvailable: boolean) {}
}

/** Returns the recoveries, and then the new outages, between two lists of missing shards. */
export function statusChanges(before: number[], after: number[]): ShardStatus[] {
  return [
    ...before.filter((shard) => !after.includes(shard)).map((shard) => new ShardStatus(shard, true)),
    ...after.filter((shard) => !before.includes(shard)).map((shard) => new ShardStatus(shard, false)),
  ];
}
