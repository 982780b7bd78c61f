/** Unit tests against a mock node, with a clock that only the test advances. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { Client } from "fen-client";

const [RECORD_BYTES, RESULT_BYTES] = [128, 16];
const ATTEMPT_MS = 12_000;

let nowMs = 0;
performance.now = (): number => nowMs;

/** Responds to transfers with 503 and the next code in `errors`, and accepts them once there is none. */
class MockNode {
  errors: string[] = [];
  /** If set, a merged request fails after this function has run. */
  beforeMergedFailure: (() => Promise<void>) | undefined;
  mergedRequests = 0;
  timeoutMs = 0;

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const records = await buffer(request);
    if (request.method === "GET") {
      response.end('{"transfers": {"0": "created"}}');
      return;
    }
    const isMerged = "fen-merged" in request.headers;
    this.mergedRequests += Number(isMerged);
    this.timeoutMs = Number(request.headers["fen-timeout-ms"]);
    const code = isMerged ? await this.beforeMergedFailure?.().then(() => "unavailable") : this.errors.shift();
    if (code === undefined) {
      response.end(Buffer.alloc((records.length / RECORD_BYTES) * RESULT_BYTES));
    } else {
      response.writeHead(503).end(JSON.stringify({ error: { field: "", reason: "mock", code } }));
    }
  }
}

function testWithNode(name: string, run: (client: Client, node: MockNode) => Promise<void>): void {
  void test(name, async () => {
    const node = new MockNode();
    const server = createServer((request, response) => void node.serve(request, response)).listen(0, "127.0.0.1");
    await once(server, "listening");
    const client = new Client(`127.0.0.1:${(server.address() as AddressInfo).port}`);
    try {
      await pay(client);
      await run(client, node);
    } finally {
      client.close();
      server.close();
    }
  });
}

async function pay(client: Client): Promise<void> {
  (await client.createTransfers([{ id: 1n }])).check();
}

/** Whether two calls of the same tick share a request. */
async function merges(client: Client, node: MockNode): Promise<boolean> {
  const before = node.mergedRequests;
  await Promise.all([pay(client), pay(client)]);
  return node.mergedRequests > before;
}

testWithNode("calls are not merged while a shard is reported as unavailable", async (client, node) => {
  for (let report = 0; report < 3; report += 1) {
    node.errors = ["shard_unavailable"];
    await pay(client);
    nowMs += ATTEMPT_MS;
    assert.equal(await merges(client, node), false);
  }
  nowMs += 3_000;
  assert.equal(await merges(client, node), true);
});

testWithNode("other errors do not pause merging", async (client, node) => {
  node.errors = ["overloaded", "unavailable"];
  await pay(client);
  assert.equal(await merges(client, node), true);
});

testWithNode("a failed merged request pauses merging for five seconds", async (client, node) => {
  node.beforeMergedFailure = () => Promise.resolve();
  await merges(client, node);
  nowMs += 4_000;
  assert.equal(await merges(client, node), false);
  nowMs += 1_000;
  assert.equal(await merges(client, node), true);
});

testWithNode("a failed merged request does not shorten the pause", async (client, node) => {
  node.errors = ["shard_unavailable"];
  // The merged request is in flight when the outage is reported to a later call, and fails afterwards.
  node.beforeMergedFailure = () => pay(client);
  assert.equal(await merges(client, node), true);
  nowMs += ATTEMPT_MS;
  assert.equal(await merges(client, node), false);
});

testWithNode("the node times out before the attempt", async (client, node) => {
  await pay(client);
  assert.equal(node.timeoutMs, 11_400);
});
