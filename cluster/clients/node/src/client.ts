import { decode } from "./codec.js";
import { REQUEST_ID_COMMANDS } from "./commands.js";
import { FenError, RequestError, Unreachable } from "./errors.js";
import { checkNumber, exactJson } from "./exact.js";
import type { BusinessEvent } from "./models.js";
import { Operations } from "./operations.js";
import { ShardStatus, statusChanges } from "./outages.js";
import { pack, read } from "./records.js";
import type { Account, AccountInit, Kind, Results, Transfer, TransferInit } from "./records.js";
import { Submitter } from "./submit.js";
import { Call, NEW_REQUEST_ID, NodePicker, RETRYABLE_STATUSES, Transport, parseJson, wait } from "./transport.js";
import type { Security } from "./transport.js";
import { TypedCalls } from "./typed.js";
import type { CallOptions } from "./typed.js";

/** How long a feed tries to reconnect. */
const FEED_RECONNECT_MS = 60_000;
const ACCOUNT_FILTER_DEFAULTS = { limit: 100, debits: true, credits: true };

export interface ClientOptions extends Security {
  /** A call that gets no response within this time throws `Unreachable`. The default is 30 seconds. */
  timeoutMs?: number;
}

/** Selects transfers of an account. The default is the first 100 debits and credits. */
export interface AccountFilter {
  limit?: number;
  debits?: boolean;
  credits?: boolean;
  reversed?: boolean;
  code?: number;
  timestamp_min?: bigint;
  timestamp_max?: bigint;
  user_data_128?: bigint;
  user_data_64?: bigint;
  user_data_32?: number;
}

/** Selects accounts or transfers of the whole ledger. */
export interface QueryFilter extends Omit<AccountFilter, "debits" | "credits"> {
  ledger?: number;
}

export interface StatementOptions {
  /** The first and the last business date, such as `2026-03-02`. */
  from?: string;
  to?: string;
  by?: "booked" | "value";
  newest?: boolean;
}

export interface FeedOptions {
  /** The `position` of the last change that was processed. The default is the start of the ledger. */
  position?: string;
  /** Whether to wait for new changes. The default is true. */
  follow?: boolean;
  ledger?: number;
  code?: number;
  product?: bigint;
  /** Ends the feed. */
  signal?: AbortSignal;
  /**
   * Called once when a feed that follows starts to wait for an unavailable shard, and once when the shard is available again. The changes
   * of the other shards continue. A returned promise is awaited, and an exception ends the feed.
   */
  onShardStatus?: (shard: number, isAvailable: boolean) => unknown;
}

/** An entry of the change feed. `change` is `opened`, `transfer`, `expired` or `burned`. */
export interface Change {
  position: string;
  change?: string;
  [field: string]: unknown;
}

/** What a change means for a payment or a loan, if anything. */
export function eventOf(change: Change): BusinessEvent | null {
  return decode(change.event ?? null, "BusinessEvent") as BusinessEvent | null;
}

type Json = Record<string, unknown>;
type FeedItem = Change | ShardStatus;
type FeedLine = Partial<Change> & { missing_shards?: number[]; error?: unknown };

/** A client for a Fen cluster, given the client addresses of one or more nodes: `new Client("10.0.0.1:7311,10.0.0.2:7311")`. */
export class Client extends Operations {
  private readonly transport: Transport;
  private readonly submitter: Submitter;

  constructor(addresses: string | string[], options: ClientOptions = {}) {
    const transport = new Transport(addresses, options, options.timeoutMs ?? 30_000);
    super(new TypedCalls(transport));
    this.transport = transport;
    this.submitter = new Submitter(transport);
  }

  /** Closes the connections. */
  close(): void {
    this.transport.close();
  }

  // Accounts and transfers. Names and semantics follow TigerBeetle.

  /** Creates accounts and returns one result for each. */
  createAccounts(accounts: readonly AccountInit[], options: CallOptions = {}): Promise<Results> {
    return this.submit("accounts", accounts, options);
  }

  /** Posts transfers and returns one result for each. `Results.check` throws if any was rejected. */
  createTransfers(transfers: readonly TransferInit[], options: CallOptions = {}): Promise<Results> {
    return this.submit("transfers", transfers, options);
  }

  /** Returns the accounts that exist. */
  async lookupAccounts(ids: readonly bigint[]): Promise<Account[]> {
    return (await this.find("lookup_accounts", { ids })).map((one) => read<Account>("accounts", one));
  }

  /** Returns the transfers that exist. */
  async lookupTransfers(ids: readonly bigint[]): Promise<Transfer[]> {
    return (await this.find("lookup_transfers", { ids })).map((one) => read<Transfer>("transfers", one));
  }

  /** Returns an account's transfers, oldest first unless `reversed` is set. */
  async getAccountTransfers(account_id: bigint, filter: AccountFilter = {}): Promise<Transfer[]> {
    const found = await this.find("get_account_transfers", { filter: { ...ACCOUNT_FILTER_DEFAULTS, ...filter, account_id } });
    return found.map((one) => read<Transfer>("transfers", one));
  }

  /** Returns the balances after each transfer of an account with the flag `history`. */
  async getAccountBalances(account_id: bigint, filter: AccountFilter = {}): Promise<Record<string, bigint>[]> {
    const found = await this.find("get_account_balances", { filter: { ...ACCOUNT_FILTER_DEFAULTS, ...filter, account_id } });
    return found.map((one) => Object.fromEntries(Object.entries(one).map(([name, value]) => [name, BigInt(value)])));
  }

  /** Finds accounts; at most 100 by default. */
  async queryAccounts(filter: QueryFilter = {}): Promise<Account[]> {
    const found = await this.find("query_accounts", { filter: { limit: 100, ...filter } });
    return found.map((one) => read<Account>("accounts", one));
  }

  /** Finds transfers; at most 100 by default. */
  async queryTransfers(filter: QueryFilter = {}): Promise<Transfer[]> {
    const found = await this.find("query_transfers", { filter: { limit: 100, ...filter } });
    return found.map((one) => read<Transfer>("transfers", one));
  }

  // Untyped access. `Operations` has a typed method for each operation.

  /**
   * Runs any command of `fen exec`, such as `execute("repay", { id: newId(), loan_id: 50n, amount: "due" })`. `fen exec --help` lists the
   * commands. Amounts are in minor units. A rejected event is a status in `results`. Response fields that can exceed 2^53 are strings.
   * A command that is not idempotent, such as `hold`, first obtains a request id, so that its retries apply it once.
   */
  async execute(op: string, fields: Json = {}): Promise<Json> {
    const command = { op, ...fields };
    const id = REQUEST_ID_COMMANDS.has(command.op) && { requestId: NEW_REQUEST_ID };
    return parseJson(await this.transport.send({ method: "POST", path: "/v1/commands", body: exactJson(command), ...id }));
  }

  /** Iterates over an account's statement, a page per request. */
  async *statement(accountId: bigint, options: StatementOptions = {}): AsyncGenerator<Json> {
    checkNumber(accountId, "accountId");
    const query = queryOf(options);
    for (;;) {
      const path = `/v1/accounts/${encodeURIComponent(String(accountId))}/statement?${query}`;
      const page = parseJson<{ lines: Json[]; next?: string }>(await this.transport.send({ method: "GET", path }));
      yield* page.lines;
      if (!page.next) {
        return;
      }
      query.set("after", page.next);
    }
  }

  /**
   * Iterates over the changes after `position`, and reconnects if the connection is lost. Store the `position` of the last change that you
   * processed: a feed that resumes there misses nothing, but may repeat a change.
   */
  async *feed(options: FeedOptions = {}): AsyncGenerator<Change> {
    for await (const item of this.feedItems(options)) {
      if (item instanceof ShardStatus) {
        await options.onShardStatus?.(item.shard, item.isAvailable);
      } else {
        yield item;
      }
    }
  }

  private async *feedItems({ position = "", follow = true, signal, onShardStatus, ...filter }: FeedOptions): AsyncGenerator<FeedItem> {
    let missing: number[] = [];
    let backoff = 50;
    let failingSince: number | undefined;
    let failures = 0;
    await this.transport.verifyPreferred(new Call(signal));
    let picker = new NodePicker(this.transport);
    while (!signal?.aborted) {
      if (picker.outage === undefined) {
        picker = new NodePicker(this.transport);
      }
      const path = `/v1/feed?${queryOf({ from: position, follow, ...filter })}`;
      const request = { method: "GET", path, wantsFeedErrors: follow && Boolean(onShardStatus) };
      try {
        let rest = "";
        for await (const chunk of this.transport.stream(request, picker, signal)) {
          [backoff, failingSince] = [50, undefined];
          const lines = (rest + chunk).split("\n");
          rest = (lines.pop() ?? "").trimStart();
          for (const line of lines.filter((line) => line.trim() !== "")) {
            const entry = JSON.parse(line) as FeedLine;
            position = entry.position ?? position;
            if (entry.missing_shards !== undefined) {
              yield* statusChanges(missing, entry.missing_shards);
              missing = entry.missing_shards;
            } else if (entry.error === undefined) { // After an error, the node aborts the stream.
              yield entry as Change;
            }
          }
        }
        if (rest !== "") {
          throw new Error("the last line is incomplete");
        }
        if (!follow) {
          return;
        }
      } catch (error) {
        if (signal?.aborted) {
          return;
        }
        if (error instanceof FenError && !(error instanceof RequestError && RETRYABLE_STATUSES.includes(error.status))) {
          throw error;
        }
        failingSince ??= performance.now();
        failures += 1;
        if (performance.now() - failingSince > this.transport.retryMs(FEED_RECONNECT_MS) && this.transport.hasTriedAllNodes(failures)) {
          throw new Unreachable(`the feed cannot connect: ${picker.outage ?? (error as Error).message}`);
        }
      }
      await wait(Math.max(backoff, picker.delayMsMin), signal);
      backoff = Math.min(backoff * 2, 1000);
    }
  }

  private async submit(kind: Kind, events: readonly object[], { signal }: CallOptions): Promise<Results> {
    signal?.throwIfAborted();
    if (!Array.isArray(events)) {
      throw new TypeError(`expected an array of ${kind}`);
    }
    const results = this.submitter.submit(kind, pack(kind, events), new Call(signal));
    if (signal === undefined) {
      return results;
    }
    // A merged request continues for the other calls, but this one returns at once.
    return new Promise((resolve, reject) => {
      const abort = () => reject(signal.reason);
      signal.addEventListener("abort", abort);
      results.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
    });
  }

  private async find(op: string, fields: Json): Promise<Record<string, string>[]> {
    const { results } = (await this.execute(op, fields)) as { results: (Record<string, string> | null)[] };
    return results.filter((one) => one !== null);
  }
}

function queryOf(options: object): URLSearchParams {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(options)) {
    checkNumber(value, name);
    if (value !== undefined && value !== "") {
      query.append(name, String(value));
    }
  }
  return query;
}
