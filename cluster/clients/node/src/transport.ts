import { existsSync, readFileSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { decode, encode } from "./codec.js";
import { FenError, RequestError, UNKNOWN_OUTCOME_SUFFIX, Unreachable } from "./errors.js";
import { ErrorCode } from "./models.js";
import type { ErrorCause } from "./models.js";

/** The timeout of one attempt. It exceeds a node's own default timeout. */
const ATTEMPT_MS = 12_000;
/** The timeout of a merged request if one of several shards could be down. At most a third of the client's timeout. */
const MERGED_MS = 2_000;
/** The node's share of an attempt's timeout. It may report an unavailable shard only then, which must arrive in time. */
const NODE_TIMEOUT_SHARE = 0.95;
/**
 * How long calls are not merged after a shard was reported as unavailable. A merged request would wait for that shard with all its
 * calls. The next attempt repeats the report sooner than this, so merging resumes only after the outage.
 */
const OUTAGE_MERGE_PAUSE_MS = 15_000;
const CONNECT_MS = 2_000;
/** A node that has not responded for this long is probed, to tell a busy node from a hung one. */
const PROBE_MS = 2_000;
/** The delay between the probes of successive nodes, in the search for one that responds. */
const PROBE_STAGGER_MS = 100;
/** The interval between two probes of a node that `Fen-Leader` names. */
const HINT_MS = 5_000;
/** The read timeout of a feed, which sends a heartbeat every two seconds. */
const SILENCE_MS = 8_000;
/** The timeout until a node has responded once. Before that, a wrong address or certificate is the likely cause. */
const FIRST_CONTACT_MS = 5_000;
/** That timeout applies only after this many attempts, because a process that starts on a busy machine can use it up alone. */
const FIRST_CONTACT_ATTEMPTS = 3;
const BACKOFF_FIRST_MS = 5;
const BACKOFF_MAX_MS = 200;
const OUTAGE_BACKOFF_FIRST_MS = 250;
const OUTAGE_BACKOFF_MAX_MS = 2_000;
/** An attempt with less time can time out on a healthy shard, which the node then reports as unavailable. */
const SHORT_ATTEMPT_MS = 1_000;
/** A timer can fire this early, so a call with less time left has reached its deadline. */
const TIMER_SLACK_MS = 2;
const CONNECTIONS_PER_NODE_MAX = 256;
/** The first byte of a TLS alert record, which a node that requires certificates sends to a plaintext client. */
const TLS_ALERT = 0x15;
/** Error codes of TLS configuration errors, which no retry can fix. */
const TLS_ERROR_CODE = /CERT|SSL|TLS|SELF_SIGNED|ALTNAME|UNABLE_TO|EPROTO/;

/** A node sends only 429 and 503. The others come from a proxy, and leave the outcome unknown. */
export const RETRYABLE_STATUSES = [429, 500, 502, 503, 504];
/** A POST to these paths needs an id from a node to be applied only once. */
const CUSTOMER_CHANGE_PATH = /^\/v1\/(customers\/(?!search$).+|transfers\/[^/]+\/description)$/;
export const NEW_REQUEST_ID = "new";
/** The response to `NEW_REQUEST_ID`, which has an id. */
const REQUEST_ID_STATUS = 428;
const LOOPBACK_ADDRESS = /^(localhost|\[::1\]|127(\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}):[0-9]+$/;

export interface Security {
  /** The directory written by `fen cluster issue`, with `authority.pem`, `client.pem` and `client.key`. */
  certificates?: string;
  /** A bearer token, or a function that returns the current token of one principal. It needs `certificates`, except on loopback. */
  token?: string | (() => string);
}

export interface Request {
  method: string;
  path: string;
  body?: Buffer | string;
  contentType?: string;
  isMerged?: boolean;
  /** The value of `Fen-Reason`. */
  reason?: string;
  /** The value of `Fen-Request-Id`. */
  requestId?: string;
  /** Whether to send `Fen-Feed-Errors`. */
  wantsFeedErrors?: boolean;
}

interface Response {
  status: number;
  headers: http.IncomingHttpHeaders;
  body: Buffer;
}

interface ErrorBody {
  error: { field: string; reason: string; code?: string; proposal?: number; cause?: unknown };
}

/** The state of one call across its attempts. */
export class Call {
  started = performance.now();
  /** Whether an earlier attempt, by the client or by the node, may have applied the request. */
  wasRetried = false;

  /** No attempt starts once `signal` is aborted. `timeoutMs` applies if it is shorter than the client's timeout. */
  constructor(readonly signal?: AbortSignal, readonly timeoutMs = Number.POSITIVE_INFINITY) {}
}

/**
 * Chooses the node for each attempt of one request.
 *
 * A failure normally moves the client's preferred node. `shard_unavailable` does not: the node is alive, and the next one may not be. The
 * node could be partitioned, though, so this request alone tries the others in turn.
 */
export class NodePicker {
  /** The message of the last `shard_unavailable`, which names the shard. */
  outage: string | undefined;
  /** The error of the last attempt, with the last reason that a node gave. */
  lastError: string | undefined;
  /** Whether the attempt has too little time to replace `outage`. */
  isAttemptShort = false;
  /** The minimum wait before the next attempt. */
  delayMsMin = 0;
  private address: string;
  private outageBackoffMs = OUTAGE_BACKOFF_FIRST_MS;
  /** The first node that reported the outage, until another one is tried. */
  private onlyNodeTried: string | undefined;
  private lastRejection: string | undefined;

  constructor(private readonly transport: Transport) {
    this.address = transport.preferred;
  }

  /** Returns the node's address. */
  startAttempt(): string {
    this.delayMsMin = 0;
    if (this.address !== this.onlyNodeTried) {
      this.onlyNodeTried = undefined;
    }
    return this.address;
  }

  /** Records a response with a retryable status. */
  rejected(rejection: RequestError): void {
    this.lastError = this.lastRejection = `${this.address}: ${rejection.reason}`;
    if (rejection.code === ErrorCode.shard_unavailable) {
      if (this.outage === undefined) {
        this.onlyNodeTried = this.address;
      }
      if (this.outage === undefined || !this.isAttemptShort) {
        this.outage = `${this.address}: ${rejection.reason}`;
      }
      this.delayMsMin = this.outageBackoffMs;
      this.outageBackoffMs = Math.min(this.outageBackoffMs * 2, OUTAGE_BACKOFF_MAX_MS);
    }
    if (rejection.status !== 429) {
      this.failed({ isUnreachable: false });
    }
  }

  /** Keeps a node's earlier reason, because an attempt without a response does not explain the failure. */
  recordNetworkError(message: string): void {
    this.lastError = this.lastRejection === undefined ? message : `${this.lastRejection} (a later attempt failed: ${message})`;
  }

  /** Moves on to the next node. */
  failed({ isUnreachable }: { isUnreachable: boolean }): void {
    if (this.outage === undefined || isUnreachable) {
      this.transport.failOver(this.address);
    }
    // A probe may have found a node beyond the next one.
    this.address = this.outage === undefined && isUnreachable ? this.transport.preferred : this.transport.next(this.address);
  }

  /** Prefers a node that reaches the shard which an earlier one did not. */
  succeeded(): void {
    if (this.outage !== undefined) {
      this.transport.preferred = this.address;
    }
    [this.outage, this.onlyNodeTried] = [undefined, undefined];
  }

  /** Fails over if there was no time to try another node. Short calls would otherwise never leave a partitioned node. */
  end(): void {
    if (this.onlyNodeTried !== undefined) {
      this.transport.failOver(this.onlyNodeTried);
    }
  }
}

/**
 * HTTP requests to a cluster: failover between nodes, leader hints, and retries until the timeout. Retries are safe because each event's
 * id is an idempotency key: an event that was already applied returns `exists`.
 */
export class Transport {
  preferred: string;
  private readonly addresses: string[];
  private readonly agent: http.Agent | https.Agent;
  private readonly usesTls: boolean;
  /** Each node's last `Fen-Accepts-Merged`, which is the number of shards. */
  private readonly acceptsMerged = new Map<string, unknown>();
  private readonly nextProbe = new Map<string, number>();
  /** The time of each node's last response. A preferred node without an entry is probed before a call is sent to it. */
  private readonly respondedAt = new Map<string, number>();
  /** The probe in flight to each node. */
  private readonly probes = new Map<string, Promise<boolean>>();
  private mergingPausedUntil = 0;
  private hasResponded = false;
  private lastError = "no request was sent";

  constructor(addresses: string | string[], private readonly security: Security, private readonly timeoutMs: number) {
    const listed = typeof addresses === "string" ? addresses.split(",") : addresses;
    this.addresses = listed.map((address) => address.trim()).filter((address) => address !== "");
    const [first] = this.addresses;
    if (first === undefined) {
      throw new FenError("at least one node address is required, as host:port");
    }
    this.preferred = first;
    const [directory, pool] = [security.certificates, { keepAlive: true, maxSockets: CONNECTIONS_PER_NODE_MAX }];
    this.usesTls = directory !== undefined;
    const exposed = this.addresses.find((address) => this.wouldExposeToken(address));
    if (exposed !== undefined) {
      throw new FenError(`${exposed}: a token needs TLS, except on loopback: specify the certificates`);
    }
    this.agent = directory === undefined ? new http.Agent(pool) : new https.Agent({ ...pool, ...readCertificates(directory) });
  }

  close(): void {
    this.agent.destroy();
  }

  /** Returns the response body, retrying until the timeout. */
  async send(request: Request, call = new Call()): Promise<Buffer> {
    await this.verifyPreferred(call);
    const picker = new NodePicker(this);
    try {
      return await this.retry(request, call, picker);
    } finally {
      picker.end();
    }
  }

  private async retry(original: Request, call: Call, picker: NodePicker): Promise<Buffer> {
    const needsId = original.method === "POST" && CUSTOMER_CHANGE_PATH.test(original.path);
    let request: Request = needsId ? { ...original, requestId: NEW_REQUEST_ID } : original;
    let backoff = BACKOFF_FIRST_MS;
    for (let attempts = 0; ; attempts += 1) {
      call.signal?.throwIfAborted();
      const mayEndEarly = attempts >= FIRST_CONTACT_ATTEMPTS && this.hasTriedAllNodes(attempts);
      const timeout = Math.min(call.timeoutMs, mayEndEarly ? this.retryMs(this.timeoutMs) : this.timeoutMs);
      const remaining = () => call.started + timeout - performance.now();
      if (remaining() < TIMER_SLACK_MS) {
        throw new Unreachable(`no response within ${timeout / 1000} s; ${picker.outage ?? picker.lastError ?? this.lastError}`);
      }
      picker.isAttemptShort = remaining() < SHORT_ATTEMPT_MS;
      const address = picker.startAttempt();
      try {
        const response = await this.exchange(address, request, call, Math.min(remaining(), this.retryMs(ATTEMPT_MS)));
        if (response.status === 200) {
          picker.succeeded();
          return response.body;
        }
        const issued = response.headers["fen-request-id"];
        if (request.requestId === NEW_REQUEST_ID && typeof issued === "string") {
          request = { ...request, requestId: issued };
          continue;
        }
        const rejection = requestError(response);
        if (!RETRYABLE_STATUSES.includes(response.status)) {
          throw call.wasRetried && request.method !== "GET" ? withUnknownOutcome(rejection) : rejection;
        }
        call.wasRetried = true;
        this.lastError = `${address}: ${rejection.reason}`;
        if (rejection.code === ErrorCode.shard_unavailable) {
          this.pauseMerging(OUTAGE_MERGE_PAUSE_MS);
        }
        backoff = Math.max(backoff, Number(response.headers["fen-retry-ms"] ?? 0));
        picker.rejected(rejection);
      } catch (error) {
        throwIfPermanent(address, error);
        const { code, message } = error as NodeJS.ErrnoException;
        call.wasRetried ||= code !== "ECONNREFUSED";
        this.lastError = `${address}: ${message || code}`;
        picker.recordNetworkError(this.lastError);
        // An attempt that the call's deadline or cancellation cuts short says nothing about the node.
        picker.failed({ isUnreachable: remaining() >= TIMER_SLACK_MS && !call.signal?.aborted });
      }
      await wait(Math.max(0, Math.min(Math.max(backoff, picker.delayMsMin), remaining())), call.signal);
      backoff = Math.min(backoff * 2, BACKOFF_MAX_MS);
    }
  }

  /** Waits for a first response from any node, so that `FIRST_CONTACT_MS` does not end a slow first operation. */
  async makeContact(call: Call): Promise<void> {
    if (!this.hasResponded) {
      await this.send({ method: "GET", path: "/v1/records/statuses" }, call);
      call.wasRetried = false;
    }
  }

  /** Keeps calls away from a frozen node when the client is new or has just failed over. */
  async verifyPreferred(call: Call): Promise<void> {
    const address = this.preferred;
    if (!this.respondedAt.has(address) && this.addresses.length > 1) {
      await this.preferFirstToRespond(address, [address, ...this.nodesAfter(address)], call);
    }
  }

  /** Returns whether a candidate responds in half the call's time, and prefers it unless the client has already left the replaced node. */
  private async preferFirstToRespond(replaced: string, candidates: string[], call: Call): Promise<boolean> {
    const ms = call.started + Math.min(call.timeoutMs, this.timeoutMs) / 2 - performance.now();
    if (ms <= 0 || call.signal?.aborted) {
      return false;
    }
    const first = await this.firstToRespond(candidates, ms, call.signal);
    if (first !== undefined && this.preferred === replaced) {
      this.preferred = first;
    }
    return first !== undefined;
  }

  /** Probes the candidates in order without waiting for each, because a frozen node accepts connections and never responds. */
  private firstToRespond(candidates: string[], ms: number, signal?: AbortSignal): Promise<string | undefined> {
    return new Promise((resolve) => {
      const untried = [...candidates];
      let pending = candidates.length;
      let stagger: NodeJS.Timeout | undefined;
      const end = (address: string | undefined) => {
        untried.length = 0;
        clearTimeout(stagger);
        clearTimeout(timeout);
        signal?.removeEventListener("abort", abort);
        resolve(address);
      };
      const probeNext = async () => {
        const address = untried.shift();
        if (address === undefined) {
          return;
        }
        clearTimeout(stagger);
        stagger = setTimeout(probeNext, PROBE_STAGGER_MS);
        const responds = await this.responds(address);
        pending -= 1;
        if (responds || pending === 0) {
          end(responds ? address : undefined);
        } else {
          void probeNext();
        }
      };
      const abort = () => end(undefined);
      const timeout = setTimeout(abort, ms);
      signal?.addEventListener("abort", abort);
      void probeNext();
    });
  }

  /** Makes calls be sent separately for at least this long. */
  pauseMerging(ms: number): void {
    this.mergingPausedUntil = Math.max(this.mergingPausedUntil, performance.now() + ms);
  }

  isMergingPaused(): boolean {
    return performance.now() < this.mergingPausedUntil;
  }

  /** Whether the preferred node is certain not to turn a merged batch into an approval request. */
  mayMerge(): boolean {
    // Without an identity there are no approval requests, so a node of any release will do.
    return (!this.usesTls && this.security.token === undefined) || this.acceptsMerged.get(this.preferred) !== undefined;
  }

  /** Makes one short attempt. The caller has checked `mayMerge` in the same tick. */
  async sendMerged(request: Request, call: Call): Promise<Buffer> {
    const ms = this.acceptsMerged.get(this.preferred) === "1" ? ATTEMPT_MS : MERGED_MS;
    return checked(await this.exchange(this.preferred, { ...request, isMerged: true }, call, Math.min(ms, this.timeoutMs / 3)));
  }

  /** Streams a response as text. Throws unless the stream ends properly. */
  async *stream(request: Request, picker: NodePicker, signal?: AbortSignal): AsyncGenerator<string> {
    const address = picker.startAttempt();
    try {
      const response = await this.open(address, request, new Call(signal), SILENCE_MS);
      this.hasResponded = true;
      if (response.statusCode !== 200) {
        checked({ status: response.statusCode ?? 0, headers: response.headers, body: await readAll(response) });
      }
      picker.succeeded();
      yield* response.setEncoding("utf8");
    } catch (error) {
      if (error instanceof RequestError && RETRYABLE_STATUSES.includes(error.status)) {
        picker.rejected(error);
      } else {
        throwIfPermanent(address, error);
        picker.failed({ isUnreachable: !signal?.aborted });
      }
      throw error;
    }
  }

  /** How long to retry: `usualMs`, or less if no node has ever responded. */
  retryMs(usualMs: number): number {
    return this.hasResponded ? usualMs : Math.min(this.timeoutMs, FIRST_CONTACT_MS);
  }

  /** Whether this many failed attempts cover every address. One frozen node alone uses up `FIRST_CONTACT_MS`. */
  hasTriedAllNodes(attempts: number): boolean {
    return attempts >= this.addresses.length;
  }

  /** The next node in the list of addresses. */
  next(address: string): string {
    return this.addresses[(this.addresses.indexOf(address) + 1) % this.addresses.length] ?? address;
  }

  /** Prefers the next node if this one was preferred. */
  failOver(address: string): void {
    this.acceptsMerged.delete(address);
    if (this.preferred === address) {
      this.preferred = this.next(address);
      if (performance.now() - (this.respondedAt.get(this.preferred) ?? 0) > PROBE_MS) {
        this.respondedAt.delete(this.preferred);
      }
    }
  }

  /** The other listed nodes, starting with the next one. */
  private nodesAfter(address: string): string[] {
    const index = this.addresses.indexOf(address);
    return [...this.addresses.slice(index + 1), ...this.addresses.slice(0, Math.max(index, 0))];
  }

  private wouldExposeToken(address: string): boolean {
    return this.security.token !== undefined && !this.usesTls && !LOOPBACK_ADDRESS.test(address);
  }

  /** Prefers the leader once it has responded to a probe. No call waits for that: the address may be unreachable from here. */
  private async followHint(leader: string): Promise<void> {
    if (leader !== this.preferred && !this.wouldExposeToken(leader) && performance.now() >= (this.nextProbe.get(leader) ?? 0)) {
      this.nextProbe.set(leader, performance.now() + HINT_MS);
      if (await this.responds(leader)) {
        this.preferred = leader;
      }
    }
  }

  private async exchange(address: string, request: Request, call: Call, ms: number): Promise<Response> {
    const controller = new AbortController();
    const attempt = new Call(controller.signal);
    const abort = () => controller.abort();
    const timeout = setTimeout(abort, ms);
    let probing: AbortController | undefined;
    const probe = setInterval(() => {
      probing ??= new AbortController();
      void this.hangs(address, probing.signal).then((hangs) => hangs && abort());
    }, PROBE_MS);
    call.signal?.addEventListener("abort", abort);
    try {
      const response = await this.open(address, request, attempt, ms);
      const [{ headers }, body] = [response, await readAll(response)];
      this.hasResponded = true;
      this.respondedAt.set(address, performance.now());
      if (response.statusCode !== REQUEST_ID_STATUS) {
        this.acceptsMerged.set(address, headers["fen-accepts-merged"]);
      }
      call.wasRetried ||= attempt.wasRetried || "fen-retried" in headers;
      if (typeof headers["fen-leader"] === "string") {
        void this.followHint(headers["fen-leader"]);
      }
      return { status: response.statusCode ?? 0, headers, body };
    } catch (error) {
      call.wasRetried ||= attempt.wasRetried;
      throw controller.signal.aborted ? new Error("timed out") : error;
    } finally {
      clearTimeout(timeout);
      clearInterval(probe);
      probing?.abort();
      call.signal?.removeEventListener("abort", abort);
    }
  }

  /** Whether a node is silent while another one responds. If all nodes are slow, a retry would only add load. */
  private async hangs(address: string, signal: AbortSignal): Promise<boolean> {
    const isSilent = this.addresses.length > 1 && !(await this.responds(address));
    return isSilent && this.preferFirstToRespond(address, this.nodesAfter(address), new Call(signal));
  }

  /** Concurrent calls share a probe, so that their number does not multiply the load on a slow cluster. */
  private responds(address: string): Promise<boolean> {
    const probe = this.probes.get(address) ?? this.sendProbe(address).finally(() => this.probes.delete(address));
    this.probes.set(address, probe);
    return probe;
  }

  private async sendProbe(address: string): Promise<boolean> {
    const signal = AbortSignal.timeout(PROBE_MS);
    try {
      const response = await this.open(address, { method: "GET", path: "/v1/records/statuses" }, new Call(signal), PROBE_MS);
      this.respondedAt.set(address, performance.now());
      this.acceptsMerged.set(address, response.headers["fen-accepts-merged"]);
      await readAll(response);
      return true;
    } catch {
      return false;
    }
  }

  private headers(request: Request, ms: number): http.OutgoingHttpHeaders {
    const { body, contentType = "application/json", isMerged, reason, requestId, wantsFeedErrors } = request;
    const { token } = this.security;
    return {
      "content-type": contentType,
      "fen-timeout-ms": Math.floor(ms * NODE_TIMEOUT_SHARE),
      "fen-fail-fast": "true",
      "fen-numbers": "text",
      ...(isMerged && { "fen-merged": "true" }),
      ...(reason && { "fen-reason": reason }),
      ...(requestId && { "fen-request-id": requestId }),
      ...(wantsFeedErrors && { "fen-feed-errors": "true" }),
      ...(token !== undefined && { authorization: `Bearer ${typeof token === "string" ? token : token()}` }),
      ...(body !== undefined && { "content-length": Buffer.byteLength(body) }),
    };
  }

  private open(address: string, request: Request, call: Call, ms: number): Promise<http.IncomingMessage> {
    const colon = address.lastIndexOf(":");
    const [host, port] = [address.slice(0, colon).replace(/^\[|\]$/g, ""), address.slice(colon + 1)];
    const [{ method, path }, { signal }] = [request, call];
    return new Promise((resolve, reject) => {
      const options = { host, port, method, path, headers: this.headers(request, ms), agent: this.agent, ...(signal && { signal }) };
      let hasResponse = false;
      const outgoing = (this.usesTls ? https : http).request(options, (response) => {
        hasResponse = true;
        resolve(response);
      });
      // A request that waits for a free connection emits no error until it has one.
      const abort = () => reject(new Error("aborted"));
      signal?.addEventListener("abort", abort);
      outgoing.once("close", () => signal?.removeEventListener("abort", abort));
      outgoing.once("socket", (socket) => {
        if (socket.connecting) {
          const timer = setTimeout(() => outgoing.destroy(new Error("connection timed out")), CONNECT_MS);
          socket.once(this.usesTls ? "secureConnect" : "connect", () => clearTimeout(timer)).once("close", () => clearTimeout(timer));
        }
      });
      outgoing.setTimeout(ms, () => outgoing.destroy(new Error("timed out")));
      outgoing.on("error", (error: NodeJS.ErrnoException) => {
        // A node closes idle connections, so a reset of a reused one is no reason to fail over. A merged request is never sent again:
        // some of its calls may have been cancelled.
        if (outgoing.reusedSocket && !request.isMerged && !hasResponse && error.code === "ECONNRESET") {
          call.wasRetried = true;
          this.open(address, request, call, ms).then(resolve, reject);
        } else {
          reject(error);
        }
      });
      outgoing.end(request.body);
    });
  }
}

/** Returns early, without an error, if `signal` is aborted. */
export async function wait(ms: number, signal?: AbortSignal): Promise<void> {
  // `sleep` rejects a null signal, which JavaScript callers can pass.
  await sleep(ms, undefined, { signal: signal ?? undefined }).catch(() => undefined);
}

/** Parses a response body. */
export function parseJson<T>(body: Buffer): T {
  try {
    return JSON.parse(body.toString()) as T;
  } catch {
    throw new FenError(`the response is not JSON, so it is not from a Fen node: ${body.toString().slice(0, 60)}`);
  }
}

function throwIfPermanent(address: string, error: unknown): void {
  if (error instanceof FenError) {
    throw error;
  }
  const { code = "", message, rawPacket } = error as NodeJS.ErrnoException & { rawPacket?: Buffer };
  if (TLS_ERROR_CODE.test(code)) {
    throw new FenError(`${address}: TLS failed, check the certificates: ${message.trim()}`);
  }
  if (rawPacket?.[0] === TLS_ALERT) {
    throw new FenError(`${address}: the node requires certificates`);
  }
}

function readCertificates(directory: string): https.AgentOptions {
  try {
    const hasIdentity = existsSync(join(directory, "client.pem"));
    return {
      ca: readFileSync(join(directory, "authority.pem")),
      ...(hasIdentity && { cert: readFileSync(join(directory, "client.pem")), key: readFileSync(join(directory, "client.key")) }),
    };
  } catch (error) {
    throw new FenError(`cannot read the certificates: ${(error as Error).message}`);
  }
}

async function readAll(response: http.IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of response) {
    chunks.push(chunk as Buffer);
  }
  return Buffer.concat(chunks);
}

/** Whether a failed attempt applied nothing. An error without a code is a proxy's, which cannot tell. */
export function isDefiniteRejection(error: unknown): boolean {
  return error instanceof RequestError && Boolean(error.code) && !RETRYABLE_STATUSES.includes(error.status) && !error.outcomeUnknown;
}

/** Marks a rejection as a node does if the request may have been executed. */
function withUnknownOutcome(error: RequestError): RequestError {
  if (error.outcomeUnknown || error.proposalId !== undefined) {
    return error;
  }
  return new RequestError(error.status, error.field, error.reason + UNKNOWN_OUTCOME_SUFFIX, error.code, undefined, error.errorCause, true);
}

function requestError({ status, headers, body }: Response): RequestError {
  const isUnknown = "fen-outcome-unknown" in headers;
  try {
    const { error } = JSON.parse(body.toString()) as ErrorBody;
    return new RequestError(status, error.field, error.reason, error.code, error.proposal, errorCause(error.cause), isUnknown);
  } catch {
    return new RequestError(status, "", body.toString().slice(0, 200) || "empty response", "", undefined, undefined, isUnknown);
  }
}

/** Returns `undefined` for a missing or malformed cause, so that the rest of the error is still reported. */
function errorCause(value: unknown): ErrorCause | undefined {
  try {
    // `decode` drops unknown fields, and `encode` checks the types of the others.
    const cause = encode(decode(value ?? {}, "ErrorCause"), "ErrorCause", "cause") as ErrorCause;
    return cause.name ? cause : undefined;
  } catch {
    return undefined;
  }
}

function checked(response: Response): Buffer {
  if (response.status === 200) {
    return response.body;
  }
  throw requestError(response);
}
