/** Runs the generated methods: builds the request, reports rejections and pending approvals, and follows pages. */
import { decode, encode } from "./codec.js";
import { FenError, Refused, RequestError, UNKNOWN_OUTCOME_SUFFIX, Unreachable } from "./errors.js";
import { Call, NEW_REQUEST_ID, parseJson } from "./transport.js";
import type { Request, Transport } from "./transport.js";

export interface CallOptions {
  /** Cancels the call: it is not sent or retried any more. Events that were already sent may still be applied. */
  signal?: AbortSignal;
}

export interface WriteOptions extends CallOptions {
  /** Why the write is made. The approver and the audit log see it. */
  reason?: string;
}

/** The write is in the ledger, through this call or an earlier one with the same id. */
export class Applied<T> {
  readonly kind = "applied";

  constructor(readonly value: T) {}

  /** Returns `value`. */
  check(): T {
    return this.value;
  }
}

/** Nothing was applied yet: a checker must call `approveProposal` with `proposalId`. */
export class PendingApproval {
  readonly kind = "pending_approval";

  constructor(readonly proposalId: number, readonly message: string) {}

  /** Throws `RequestError`, for callers that do not expect to need approval. */
  check(): never {
    throw new RequestError(403, "", this.message, "awaiting_approval", this.proposalId);
  }
}

/** The result of a write. A rejection is not a result: it throws `Refused`. */
export type WriteResult<T> = Applied<T> | PendingApproval;

/** How an operation is sent, and how its response is read. */
export interface Route {
  method: "GET" | "POST";
  /** Has `{}` for each path argument. */
  path: string;
  /** The shapes of the request and of the result. */
  request?: string;
  response: string;
  /** `first` and `list` refer to the response's `results`. */
  result: "body" | "first" | "list" | "bytes";
  /** The fields of each result that hold a status. Every status that is not in `success` is a rejection. */
  statuses?: string[];
  success?: string[];
  isIdempotent?: false;
  /** Whether the request is sent as the only element of `events`. */
  isEvent?: true;
}

/** The arguments of one call. The fields of `request` go in the query if the method is GET or there is `content`. */
export interface Invocation {
  pathArguments?: (bigint | number | string)[];
  request?: object;
  content?: Uint8Array;
  options: WriteOptions;
}

type Fields = Record<string, unknown>;

export class TypedCalls {
  constructor(private readonly transport: Transport) {}

  /** Returns the result, or throws. */
  async read<T>(route: Route, invocation: Invocation): Promise<T> {
    const encoded = route.request === undefined ? {} : (encode(invocation.request, route.request, "") as Fields);
    const request = requestOf(route, invocation, route.isEvent ? { events: [encoded] } : encoded);
    if (route.isIdempotent === false) {
      request.requestId = NEW_REQUEST_ID;
    }
    const call = new Call(invocation.options.signal);
    await this.transport.makeContact(call);
    call.wasRetried = false;
    try {
      return resultOf(route, await this.transport.send(request, call)) as T;
    } catch (error) {
      const isRejection = error instanceof Refused || (error instanceof RequestError && error.proposalId === undefined);
      if (isRejection && call.wasRetried && route.isIdempotent === false) {
        // The suffix recommends a retry, which is not safe here.
        const reason = error.message.replace(UNKNOWN_OUTCOME_SUFFIX, "");
        throw new Unreachable(`the outcome is unknown: a response was lost, and the retry was rejected: ${reason}`);
      }
      throw error;
    }
  }

  /** Like `read`, but a request that waits for approval is a result. */
  async write<T>(route: Route, invocation: Invocation): Promise<WriteResult<T>> {
    try {
      return new Applied(await this.read<T>(route, invocation));
    } catch (error) {
      if (error instanceof RequestError && error.proposalId !== undefined) {
        return new PendingApproval(error.proposalId, error.reason);
      }
      throw error;
    }
  }

  /** Iterates over the field `items` of every page. */
  async *paged<T>(route: Route, invocation: Invocation, items: string): AsyncGenerator<T> {
    let { request } = invocation;
    for (;;) {
      const page = await this.read<Fields & { faults?: string[] }>(route, { ...invocation, request });
      if (page.faults?.length) {
        throw new FenError(`part of the history cannot be read: ${page.faults.join("; ")}`);
      }
      yield* page[items] as T[];
      if (!page.next) {
        return;
      }
      request = { ...request, after: page.next };
    }
  }
}

function requestOf({ method, path: template }: Route, { pathArguments = [], content, options }: Invocation, fields: Fields): Request {
  const segments = pathArguments.map((value) => (typeof value === "string" ? value : encode(value, "bigint", "id")));
  const path = template.replaceAll("{}", () => encodeURIComponent(String(segments.shift())));
  const text = encode(options.reason ?? "", "text", "reason") as string;
  const reason = /^[ -~]*$/.test(text) ? text : `UTF-8''${encodeURIComponent(text)}`;
  if (method === "POST" && content === undefined) {
    return { method, path, reason, body: JSON.stringify(fields) };
  }
  const query = Object.entries(fields).map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join("&");
  const body = content === undefined ? undefined : Buffer.from(content);
  return { method, path: query === "" ? path : `${path}?${query}`, reason, body, contentType: "application/octet-stream" };
}

function resultOf({ path, response, result, statuses = [], success = [] }: Route, body: Buffer): unknown {
  if (result === "bytes") {
    return body;
  }
  const json = parseJson<{ results: Fields[] }>(body);
  try {
    if (result === "body") {
      return decode(json, response);
    }
    const refusals = json.results
      .flatMap((one, place) => statuses.map((field) => ({ place, status: one[field] as string })))
      .filter(({ status }) => typeof status === "string" && !success.includes(status));
    if (refusals.length > 0) {
      throw new Refused(refusals);
    }
    return decode(result === "first" ? json.results[0] : json.results, response);
  } catch (error) {
    throw error instanceof Refused ? error : new FenError(`${path}: cannot read the response: ${(error as Error).message}`);
  }
}
