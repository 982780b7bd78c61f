/**
 * Sends packed accounts and transfers, and merges concurrent small calls into one request.
 *
 * Merging does not change a call's result: a merged request is attempted once, and after any failure each call is sent alone. A slow
 * request delays the queue by at most `QUEUE_DELAY_MS`. A call that is cancelled while it is queued is never sent.
 */
import { isMergeable, isStoredAs, repeatedTails, split } from "./chains.js";
import { FenError, Incomplete, RequestError, Unreachable } from "./errors.js";
import { exactJson } from "./exact.js";
import { BATCH_MAX, RECORD_BYTES, RESULT_BYTES, Results, pack, read, unpackResults } from "./records.js";
import type { JsonRecord, Kind } from "./records.js";
import { Call, isDefiniteRejection, parseJson } from "./transport.js";
import type { Request, Transport } from "./transport.js";

/** The number of requests from the queue that may be in flight before further calls wait. */
const REQUESTS_IN_FLIGHT = 3;
const QUEUE_DELAY_MS = 50;
/** How long merging stays off after a merged request has failed. */
const MERGE_PAUSE_MS = 5_000;
/** The timeout of the lookup that confirms a retried chain. */
const LOOKUP_MS = 2_000;

type StatusNames = Record<Kind, Record<string, string>>;

interface Queued {
  records: Buffer;
  call: Call;
  resolve: (results: Promise<Results>) => void;
}

export class Submitter {
  private statusNames: StatusNames | undefined;
  private readonly queue: Queued[] = [];
  private dispatchers = 0;

  constructor(private readonly transport: Transport) {}

  /** Returns the results of one call. */
  submit(kind: Kind, records: Buffer, call: Call): Promise<Results> {
    if (kind === "accounts" || !isMergeable(records) || this.transport.isMergingPaused()) {
      return this.sendAlone(kind, records, call);
    }
    return new Promise((resolve) => {
      this.queue.push({ records, call, resolve });
      if (this.dispatchers < REQUESTS_IN_FLIGHT) {
        this.dispatchers += 1;
        void this.drain();
      }
    });
  }

  private async drain(): Promise<void> {
    // Lets the other calls of this tick join the queue.
    await Promise.resolve();
    while (this.queue.length > 0) {
      let bytes = 0;
      const overflow = this.queue.findIndex(({ records }) => {
        bytes += records.length;
        return bytes > BATCH_MAX * RECORD_BYTES;
      });
      const batch = this.queue.splice(0, overflow < 0 ? this.queue.length : overflow);
      await new Promise<void>((resume) => {
        const slow = setTimeout(resume, QUEUE_DELAY_MS);
        void this.dispatch(batch).then(() => {
          clearTimeout(slow);
          resume();
        });
      });
    }
    this.dispatchers -= 1;
  }

  /** Resolves every call of the batch, and never rejects. */
  private async dispatch(batch: Queued[]): Promise<void> {
    const merged = await this.sendMerged(batch);
    for (const queued of batch) {
      const { records, call, resolve } = queued;
      const own = merged.get(queued);
      const results = own ? this.correctChains("transfers", records, own, call) : this.sendAlone("transfers", records, call);
      resolve(results);
      if (batch.length === 1) {
        await Promise.allSettled([results]);
      }
    }
  }

  /** Makes one attempt. Calls that get no results must be sent alone, and then report their own errors. */
  private async sendMerged(batch: Queued[]): Promise<Map<Queued, Results>> {
    const merged = new Map<Queued, Results>();
    const names = batch.length > 1 && (await this.names(new Call()).catch(() => undefined));
    const live = batch.filter(({ call }) => !call.signal?.aborted);
    if (!names || live.length < 2 || !this.transport.mayMerge()) {
      return merged;
    }
    const [records, attempt] = [Buffer.concat(live.map(({ records }) => records)), new Call()];
    try {
      const results = unpack(records, await this.transport.sendMerged(request("transfers", records), attempt), names.transfers);
      let start = 0;
      for (const queued of live) {
        const end = start + queued.records.length / RECORD_BYTES;
        merged.set(queued, results.slice(start, end) as Results);
        start = end;
      }
    } catch (error) {
      attempt.wasRetried ||= !isDefiniteRejection(error);
      this.transport.pauseMerging(MERGE_PAUSE_MS);
    }
    for (const { call } of live) {
      call.wasRetried = attempt.wasRetried;
    }
    return merged;
  }

  private async sendAlone(kind: Kind, records: Buffer, call: Call): Promise<Results> {
    const parts = split(kind, records);
    const [names, results] = [await this.names(call), new Results()];
    for (const part of parts) {
      const body = await this.transport.send(request(kind, part), call).catch((error: unknown) => {
        throw error instanceof RequestError && results.length > 0 ? new Incomplete(results, error) : error;
      });
      for (const result of await this.correctChains(kind, part, unpack(part, body, names[kind]), call)) {
        results.push(result);
      }
      // Each request of a long list has the full timeout.
      [call.started, call.wasRetried] = [performance.now(), false];
    }
    return results;
  }

  /** The names of the statuses, fetched on first use. */
  private async names(call: Call): Promise<StatusNames> {
    if (this.statusNames === undefined) {
      const { wasRetried } = call;
      const body = await this.transport.send({ method: "GET", path: "/v1/records/statuses" }, call).catch((error: unknown) => {
        const isUnknown = error instanceof RequestError && error.status === 404;
        throw isUnknown ? new FenError("the cluster runs a release that this client does not support: upgrade it") : error;
      });
      call.wasRetried = wasRetried;
      this.statusNames = parseJson<StatusNames>(body);
    }
    return this.statusNames;
  }

  /** After a retry, reports `exists` for every event of a chain that an earlier attempt has applied. */
  private async correctChains(kind: Kind, records: Buffer, results: Results, call: Call): Promise<Results> {
    const tails = call.wasRetried ? repeatedTails(records, results) : [];
    if (tails.length === 0) {
      return results;
    }
    const sent = (index: number) => records.subarray(index * RECORD_BYTES, (index + 1) * RECORD_BYTES);
    const indexes = tails.flat();
    const ids = indexes.map((index) => sent(index).readBigUInt64LE(0) | (sent(index).readBigUInt64LE(8) << 64n));
    const timestamps = new Map<number, bigint | undefined>();
    try {
      const lookup = { method: "POST", path: "/v1/commands", body: exactJson({ op: `lookup_${kind}`, ids }) };
      const found = parseJson<{ results: (JsonRecord | null)[] }>(await this.transport.send(lookup, new Call(call.signal, LOOKUP_MS)));
      for (const [position, index] of indexes.entries()) {
        const fields = found.results[position];
        const stored = fields && read(kind, fields);
        if (stored && isStoredAs(kind, sent(index), pack(kind, [stored]))) {
          timestamps.set(index, stored.timestamp);
        }
      }
    } catch (error) {
      if (!(error instanceof RequestError || error instanceof Unreachable)) {
        throw error;
      }
      // A lookup needs read permission and every shard. Without it, the first event stands for its chain, which is atomic.
      for (const index of indexes) {
        timestamps.set(index, timestamps.get(index - 1) ?? results[index - 1]?.timestamp);
      }
    }
    for (const index of tails.filter((tail) => tail.every((index) => timestamps.has(index))).flat()) {
      results[index] = { timestamp: timestamps.get(index) ?? 0n, status: "exists", isDone: true };
    }
    return results;
  }
}

function request(kind: Kind, body: Buffer): Request {
  return { method: "POST", path: `/v1/records/${kind}`, body, contentType: "application/octet-stream" };
}

function unpack(records: Buffer, body: Buffer, names: Record<string, string>): Results {
  if (body.length * RECORD_BYTES !== records.length * RESULT_BYTES) {
    throw new FenError(`the response to ${records.length / RECORD_BYTES} events has ${body.length} bytes`);
  }
  return unpackResults(body, names);
}
