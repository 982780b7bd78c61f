/** Unit tests against mock nodes, with a clock and waits that only the test advances. */
import assert from "node:assert/strict";
import { once, setMaxListeners } from "node:events";
import { createServer } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import { syncBuiltinESMExports } from "node:module";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import timers from "node:timers/promises";
import { Client, RequestError } from "fen-client";

const [RECORD_BYTES, RESULT_BYTES] = [128, 16];
const [PROBE_MS, ATTEMPT_MS, TIMEOUT_MS] = [2_000, 12_000, 30_000];
const CONNECTIONS_PER_NODE_MAX = 256;
/** The mock nodes always accept a transfer with this id. */
const HEALTHY = 2n;
/** The mock nodes hold a transfer with this id, or reject it at once if the request has `Fen-Fail-Fast`. */
const LOST = 3n;
const SHARD = "shard_unavailable";
/** Like `SHARD`, but for another shard. */
const OTHER_SHARD = "other_shard";
/** The node closes the connection without a response. */
const DROP = "drop";
/** Like `DROP`, but at the call's deadline. */
const LATE = "late";
/** The node responds with 507. */
const FULL = "disk_full";
/** Like `FULL`, but with `Fen-Outcome-Unknown`. */
const MARKED = "marked";

let nowMs = 0;
performance.now = (): number => nowMs;

const sleep = timers.setTimeout;
/** Replaces each wait between attempts. */
let onWait: (ms: number, signal?: AbortSignal) => Promise<unknown>;
Object.assign(timers, { setTimeout: (ms: number, _value: unknown, options?: { signal?: AbortSignal }) => onWait(ms, options?.signal) });
syncBuiltinESMExports();

/** Tells a probe from a call's attempt by its shorter timeout. */
function isProbe(request: IncomingMessage): boolean {
  return request.url === "/v1/records/statuses" && Number(request.headers["fen-timeout-ms"]) <= PROBE_MS;
}

/** The nodes a, b and c. They respond to requests with 503 and the next code in `errors`, and accept them once there is none. */
class MockCluster {
  errors: string[] = [];
  /** If set, a merged request fails after this function has run. */
  beforeMergedFailure: (() => Promise<void>) | undefined;
  /** Probes fail unless this is set, so that a client always starts at a. */
  acceptsProbes = false;
  mergedRequests = 0;
  timeoutMs = 0;
  visited = "";
  healthyVisited = "";
  readonly failFast = new Set<unknown>();
  readonly waitsMs: number[] = [];
  readonly requestIds: unknown[] = [];

  async serve(node: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (isProbe(request) && !this.acceptsProbes) {
      response.destroy();
      return;
    }
    const records = await buffer(request);
    const id = BigInt(records[0] ?? 0);
    this.failFast.add(request.headers["fen-fail-fast"]);
    // The client would repeat a request that is dropped on a reused connection.
    response.shouldKeepAlive = id === LOST;
    if (request.url === "/v1/records/statuses") {
      response.end('{"transfers": {"0": "created"}}');
      return;
    }
    if (id === LOST && !("fen-fail-fast" in request.headers)) {
      return;
    }
    const isCustomer = request.url?.startsWith("/v1/customers/");
    if (isCustomer) {
      this.requestIds.push(request.headers["fen-request-id"]);
    }
    if (request.headers["fen-request-id"] === "new") {
      response.writeHead(428, { "fen-request-id": this.requestIds.length }).end();
      return;
    }
    const isMerged = "fen-merged" in request.headers;
    this.mergedRequests += Number(isMerged);
    this.timeoutMs = Number(request.headers["fen-timeout-ms"]);
    this[id === HEALTHY ? "healthyVisited" : "visited"] += node;
    const code = id === HEALTHY ? undefined : id === LOST ? SHARD : await this.nextError(isMerged);
    if (code === undefined && isCustomer) {
      response.end('{"missing": [], "customers": [], "missing_shards": []}');
    } else if (code === undefined) {
      response.end(Buffer.alloc((records.length / RECORD_BYTES) * RESULT_BYTES));
    } else if (code === DROP || code === LATE) {
      nowMs += code === LATE ? TIMEOUT_MS : 0;
      response.destroy();
    } else if (code === FULL || code === MARKED) {
      response.writeHead(507, code === MARKED ? { "fen-outcome-unknown": "true" } : {});
      response.end(JSON.stringify({ error: { field: "", reason: "mock", code: FULL } }));
    } else if (code === OTHER_SHARD) {
      response.writeHead(503).end(JSON.stringify({ error: { field: "", reason: "shard 8 is unavailable", code: SHARD } }));
    } else {
      const reason = code === SHARD ? "shard 7 is unavailable" : "mock";
      response.writeHead(503, { "fen-retry-ms": 50 }).end(JSON.stringify({ error: { field: "", reason, code } }));
    }
  }

  private async nextError(isMerged: boolean): Promise<string | undefined> {
    return isMerged && this.beforeMergedFailure ? this.beforeMergedFailure().then(() => "unavailable") : this.errors.shift();
  }
}

function testWithCluster(name: string, run: (client: Client, cluster: MockCluster) => Promise<void>): void {
  void test(name, { timeout: 60_000 }, async (context) => {
    const cluster = new MockCluster();
    const servers = [..."abc"].map((node) => createServer((request, response) => void cluster.serve(node, request, response)));
    await Promise.all(servers.map((server) => once(server.listen(0, "127.0.0.1"), "listening")));
    const client = new Client(servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`));
    context.after(() => {
      client.close();
      for (const server of servers) {
        server.close();
      }
    });
    onWait = async (ms) => cluster.waitsMs.push(ms);
    await pay(client);
    cluster.visited = "";
    await run(client, cluster);
  });
}

async function pay(client: Client, id = 1n, signal?: AbortSignal): Promise<void> {
  (await client.createTransfers([{ id, amount: 1n }], { signal })).check();
}

/** Whether two calls of the same tick share a request. */
async function merges(client: Client, cluster: MockCluster): Promise<boolean> {
  const before = cluster.mergedRequests;
  await Promise.all([pay(client), pay(client)]);
  return cluster.mergedRequests > before;
}

testWithCluster("all attempts of a customer change have one request id", async (client, cluster) => {
  cluster.errors = [DROP, "unavailable"];
  await client.putCustomer(1n, { name: "Anna" });
  await client.eraseCustomer(1n);
  await client.searchCustomers({ text: "Anna" });
  assert.deepEqual(cluster.requestIds, ["new", "1", "1", "1", "new", "5", undefined]);
});

testWithCluster("calls are not merged while a shard is reported as unavailable", async (client, cluster) => {
  for (let report = 0; report < 3; report += 1) {
    cluster.errors = [SHARD];
    await pay(client);
    nowMs += ATTEMPT_MS;
    assert.equal(await merges(client, cluster), false);
  }
  nowMs += 3_000;
  assert.equal(await merges(client, cluster), true);
});

async function rejection(client: Client): Promise<RequestError> {
  const error = await pay(client).catch((error: unknown) => error);
  assert.ok(error instanceof RequestError);
  return error;
}

testWithCluster("a rejection has an unknown outcome only after a possible execution", async (client, cluster) => {
  for (const errors of [[FULL], [MARKED], [DROP, FULL], ["overloaded", FULL]]) {
    cluster.errors = [...errors];
    const error = await rejection(client);
    assert.deepEqual([error.status, error.code, error.outcomeUnknown], [507, FULL, errors[0] !== FULL]);
    assert.equal(error.message.endsWith("with the same ids"), errors.length > 1);
  }
});

testWithCluster("each merged call inherits an unknown outcome", async (client, cluster) => {
  for (const first of [FULL, MARKED, DROP]) {
    cluster.errors = [first, FULL, FULL];
    const errors = await Promise.all([rejection(client), rejection(client)]);
    assert.deepEqual(errors.map((error) => error.outcomeUnknown), [first !== FULL, first !== FULL]);
    nowMs += 5_000;
  }
  assert.equal(cluster.mergedRequests, 3);
});

testWithCluster("a timeout keeps the reason of a node after an attempt without a response", async (client, cluster) => {
  cluster.errors = ["overloaded", DROP, LATE];
  await assert.rejects(pay(client), { name: "Unreachable", message: /mock \(a later attempt failed: / });
});

testWithCluster("other errors do not pause merging", async (client, cluster) => {
  cluster.errors = ["overloaded", "unavailable"];
  await pay(client);
  assert.equal(await merges(client, cluster), true);
});

testWithCluster("a failed merged request pauses merging for five seconds", async (client, cluster) => {
  cluster.beforeMergedFailure = () => Promise.resolve();
  await merges(client, cluster);
  nowMs += 4_000;
  assert.equal(await merges(client, cluster), false);
  nowMs += 1_000;
  assert.equal(await merges(client, cluster), true);
});

testWithCluster("a failed merged request does not shorten the pause", async (client, cluster) => {
  cluster.errors = [SHARD];
  // The merged request is in flight when the outage is reported to a later call, and fails afterwards.
  cluster.beforeMergedFailure = () => pay(client);
  assert.equal(await merges(client, cluster), true);
  nowMs += ATTEMPT_MS;
  assert.equal(await merges(client, cluster), false);
});

testWithCluster("the node times out before the attempt", async (client, cluster) => {
  await pay(client);
  assert.equal(cluster.timeoutMs, 11_400);
});

testWithCluster("requests have the fail-fast header", async (_client, cluster) => {
  assert.deepEqual([...cluster.failFast], ["true"]);
});

testWithCluster("the backoff for a lost shard doubles up to two seconds", async (client, cluster) => {
  cluster.errors = Array(5).fill(SHARD);
  await pay(client);
  assert.deepEqual(cluster.waitsMs, [250, 500, 1_000, 2_000, 2_000]);
});

// A healthy call is made during each wait, and one at the end. With `expires`, the last wait reaches the deadline.
for (const [name, errors, expires, visited, healthyVisited] of [
  ["only the failing call tries other nodes until one succeeds", [SHARD, DROP, SHARD, "unavailable"], false, "abcab", "aaaab"],
  ["an unreachable preferred node is replaced during an outage", [SHARD, SHARD, SHARD, DROP], false, "abcab", "aaabb"],
  ["a timeout names the shard after unreachable nodes", [SHARD, DROP, DROP], true, "abc", "aaaa"],
  ["a timeout before a second node moves the preferred node", [SHARD], true, "a", "ab"],
  ["an attempt cut short by the deadline keeps the preferred node", [SHARD, SHARD, SHARD, LATE], true, "abca", "aaaaa"],
] as const) {
  testWithCluster(name, async (client, cluster) => {
    cluster.errors = [...errors];
    onWait = async () => {
      await pay(client, HEALTHY);
      nowMs += expires && cluster.errors.length === 0 ? TIMEOUT_MS : 0;
    };
    await (expires ? assert.rejects(pay(client), { name: "Unreachable", message: /shard 7/ }) : pay(client));
    await pay(client, HEALTHY);
    assert.deepEqual([cluster.visited, cluster.healthyVisited], [visited, healthyVisited]);
  });
}

for (const [name, lastAttemptMs, message] of [
  ["a short attempt does not change the shard in the error", 999, /shard 7/],
  ["an attempt with enough time changes the shard in the error", ATTEMPT_MS, /shard 8/],
] as const) {
  testWithCluster(name, async (client, cluster) => {
    cluster.errors = [SHARD, OTHER_SHARD];
    onWait = async () => {
      nowMs += TIMEOUT_MS - lastAttemptMs;
    };
    await assert.rejects(pay(client), { name: "Unreachable", message });
  });
}

testWithCluster("the feed tries other nodes like a call", async (client, cluster) => {
  cluster.errors = [SHARD, SHARD];
  onWait = (ms) => pay(client, HEALTHY).then(() => cluster.waitsMs.push(ms));
  assert.equal((await client.feed({ follow: false }).next()).done, true);
  await pay(client, HEALTHY);
  assert.deepEqual([cluster.waitsMs, cluster.healthyVisited], [[250, 500], "aac"]);
});

void test("a new client tries every listed node", { timeout: 60_000 }, async (context) => {
  const cluster = new MockCluster();
  // All nodes but the last fail, each after more than the first-contact timeout.
  const servers = [..."abcde"].map((node) =>
    createServer((request, response) => {
      if (node === "e" || isProbe(request)) {
        void cluster.serve(node, request, response);
      } else {
        nowMs += 6_000;
        response.destroy();
      }
    }),
  );
  await Promise.all(servers.map((server) => once(server.listen(0, "127.0.0.1"), "listening")));
  const addresses = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
  const [payer, reader] = [new Client(addresses), new Client(addresses)];
  context.after(() => {
    for (const open of [payer, reader, ...servers]) {
      open.close();
    }
  });
  onWait = async () => undefined;
  await pay(payer);
  assert.equal((await reader.feed({ follow: false }).next()).done, true);
});

void test("a new client sends no attempt to a frozen node", { timeout: 60_000 }, async (context) => {
  const cluster = new MockCluster();
  cluster.acceptsProbes = true;
  const attempts: unknown[] = [];
  const frozen = createServer((request) => isProbe(request) || attempts.push(request.url));
  const servers = [frozen, createServer((request, response) => void cluster.serve("b", request, response))];
  await Promise.all(servers.map((server) => once(server.listen(0, "127.0.0.1"), "listening")));
  const addresses = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
  const [payer, reader] = [new Client(addresses), new Client(addresses)];
  context.after(() => {
    for (const open of [payer, reader, ...servers]) {
      open.close();
    }
  });
  onWait = async () => undefined;
  await pay(payer);
  assert.equal((await reader.feed({ follow: false }).next()).done, true);
  assert.deepEqual([attempts, cluster.visited], [[], "bb"]);
});

void test("concurrent calls share the probe of a frozen node", { timeout: 60_000 }, async (context) => {
  const cluster = new MockCluster();
  cluster.acceptsProbes = true;
  let probes = 0;
  const frozen = createServer(() => {
    probes += 1;
  });
  const servers = [frozen, createServer((request, response) => void cluster.serve("b", request, response))];
  await Promise.all(servers.map((server) => once(server.listen(0, "127.0.0.1"), "listening")));
  const client = new Client(servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`));
  context.after(() => {
    for (const open of [client, ...servers]) {
      open.close();
    }
  });
  await Promise.all(Array.from({ length: 8 }, () => client.feed({ follow: false }).next()));
  assert.ok(probes <= 1, `${probes} probes`);
});

testWithCluster("cancellation ends a wait at once, and moves the preferred node like a timeout", async (client, cluster) => {
  const controller = new AbortController();
  cluster.errors = [SHARD];
  onWait = (_ms, signal) => Promise.all([sleep(3_600_000, undefined, { signal, ref: false }), controller.abort()]);
  await assert.rejects(client.lookupLoan(1n, { signal: controller.signal }), { name: "AbortError" });
  await pay(client, HEALTHY);
  assert.deepEqual([cluster.visited, cluster.healthyVisited], ["a", "b"]);
});

testWithCluster("a null signal from JavaScript does not skip the backoff", async (client, cluster) => {
  cluster.errors = [SHARD];
  onWait = (_ms, signal) => sleep(0, undefined, { signal }).then(() => cluster.waitsMs.push(0));
  await client.feed({ follow: false, signal: null as never }).next();
  assert.equal(cluster.waitsMs.length, 1);
});

testWithCluster("waiting calls occupy no connection", async (client) => {
  const [calls, controller] = [CONNECTIONS_PER_NODE_MAX + 1, new AbortController()];
  setMaxListeners(0, controller.signal);
  let [waiting, ended] = [0, 0];
  const allWait = new Promise<void>((resolve) => {
    onWait = (_ms, signal) => {
      waiting += 1;
      if (waiting === calls) {
        resolve();
      }
      return sleep(3_600_000, undefined, { signal, ref: false });
    };
  });
  const stranded = Array.from({ length: calls }, async () => {
    await assert.rejects(pay(client, LOST, controller.signal), { name: "AbortError" });
    ended += 1;
  });
  await allWait;
  await pay(client, HEALTHY);
  assert.equal(ended, 0);
  controller.abort();
  await Promise.all(stranded);
});

test("a token without TLS stays on loopback", async (context) => {
  for (const address of ["node.invalid:1", "192.0.2.1:1", "127.0.0.1.invalid:1", "127.0.0.256:1", "localhost:1@node.invalid:1"]) {
    assert.throws(() => new Client(["127.0.0.1:1", address], { token: "a.b.c" }), /a token needs TLS/);
    new Client(address).close();
  }
  let leader = "";
  const node = createServer((_request, response) => response.writeHead(200, { "fen-leader": leader }).end('{"results":[]}'));
  await once(node.listen(0, "127.0.0.1"), "listening");
  context.after(() => node.close());
  const { port } = node.address() as AddressInfo;
  // Both hints lead to the mock node, but only the second counts as loopback. Its probe takes a second token.
  for (const [host, expected] of [["[::ffff:127.0.0.1]", 1] as const, ["localhost", 2] as const]) {
    leader = `${host}:${port}`;
    const token = context.mock.fn(() => "a.b.c");
    const client = new Client(`127.0.0.1:${port}`, { token });
    context.after(() => client.close());
    await client.execute("lookup_accounts", { ids: [] });
    assert.equal(token.mock.callCount(), expected);
  }
});
