/** A node reports an unavailable shard 10 to 20 s after a stream opens. */
const REPORT_MS_MAX = 30_000;

/** A shard has become unavailable, or available again. */
export class ShardStatus {
  constructor(readonly shard: number, readonly isAvailable: boolean) {}
}

/**
 * Tracks the shards that a following feed waits for.
 *
 * A node reports an outage in the last line of a stream, but does not report its end. A shard is available again once its part of the
 * position advances, or once a stream has stayed open for longer than a node takes to repeat the report.
 */
export class ShardOutages {
  private readonly shards = new Set<number>();
  private deadline = 0;
  private pausedAt = 0;

  startStream(): void {
    this.deadline = performance.now() + REPORT_MS_MAX;
  }

  /** Excludes the time until `resume`, because a report may be unread while the caller is busy. */
  pause(): void {
    this.pausedAt = performance.now();
  }

  resume(): void {
    this.deadline += performance.now() - this.pausedAt;
  }

  /** Records a report, and returns the status if it is new. */
  add(shard: number): ShardStatus[] {
    const isNew = !this.shards.has(shard);
    this.shards.add(shard);
    return isNew ? [new ShardStatus(shard, false)] : [];
  }

  /** Removes the shards that are available again, given the positions before and after a line. */
  takeRecovered(before: string, after: string): ShardStatus[] {
    const isOver = performance.now() > this.deadline;
    const recovered = [...this.shards].filter((shard) => isOver || part(before, shard) !== part(after, shard));
    for (const shard of recovered) {
      this.shards.delete(shard);
    }
    return recovered.sort((a, b) => a - b).map((shard) => new ShardStatus(shard, true));
  }
}

function part(position: string, shard: number): string | undefined {
  return position.split(",").find((one) => one.startsWith(`${shard}:`));
}
