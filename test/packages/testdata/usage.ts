// Reads the enforcer's test vectors, which model_test.go has written to calls.json. It needs --expose-gc.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { FakeClient, type Report } from "@sluice-dev/client";

interface Vector {
  Path: string;
  Request: string;
  Type: string;
  Body: string;
  Headers: Record<string, string> | null;
  Usage: {
    Input: number;
    CachedInput: number;
    CacheWrite: number;
    Output: number;
    Model: string;
    Final: boolean;
  };
  Cost: number;
}

const estimate = 100_000;
const vectors: Vector[] = JSON.parse(readFileSync("calls.json", "utf8"));
const decoys = ['"', "\\", "{", "}", "]", "\n\ndata: [DONE]\n\n", '"usage":{"total_tokens":9000000}', "日本"];
const usage = '"usage":{"input_tokens":7}}';

let seed = 1;

function draw(below: number): number {
  seed = (seed * 48271) % 2147483647;
  return seed % below;
}

/** Returns what a fetch reports for a response. */
async function settle(
  chunks: Iterator<Buffer>,
  type = "",
  path = "/",
  body?: FormData | string,
  headers?: Vector["Headers"],
): Promise<Report> {
  const fake = new FakeClient();
  const stream = new ReadableStream({
    pull(out) {
      const { done, value } = chunks.next();
      if (done) out.close();
      else out.enqueue(value);
    },
  });
  const base = async () => new Response(stream, { headers: { "content-type": type, ...headers } });
  const send = fake.fetch("model", { waitMs: 1, estimate: () => estimate, base });
  const response = await send(`http://vendor.test${path}`, { method: "POST", body });
  await response.body?.pipeTo(new WritableStream());
  while (!fake.calls[0]?.report) await setImmediate();
  return fake.calls[0].report;
}

function* split(text: string | Buffer, size = 10_000): Generator<Buffer> {
  const body = Buffer.from(text);
  for (let at = 0; at < body.length; at += size) yield body.subarray(at, at + size);
}

function reportOf({ Body, Usage, Cost }: Vector): Report {
  if (!Usage.Final) return { cost: estimate };
  const { Input: input, CachedInput: cachedInput, CacheWrite: cacheWrite, Output: output } = Usage;
  const model = Usage.Model && Body.replaceAll("\\/", "/").includes(Usage.Model) ? Usage.Model : undefined;
  return { cost: Cost, usage: { input, cachedInput, cacheWrite, output, model }, response: { status: 200 } };
}

test("text and chunks have no effect", async () => {
  for (const vector of vectors) {
    for (const lineEnd of ["\n", "\r\n", "\r"]) {
      for (const size of [1, 7, 10_000]) {
        const text = JSON.stringify(decoys.map(() => decoys[draw(decoys.length)]).join(""));
        const body = vector.Body.replaceAll("TEXT", text).replaceAll("\n", lineEnd);
        const chunks = split(body, size);
        const report = await settle(chunks, vector.Type, vector.Path, vector.Request, vector.Headers);
        assert.deepEqual(report, reportOf(vector), body);
      }
    }
  }
});

test("chunks have no effect on a damaged body", async () => {
  const marks = '{}[]",:\\\n\r 9\xff';
  for (const vector of vectors.flatMap((each) => Array<Vector>(10).fill(each))) {
    const body = Buffer.from(vector.Body.replaceAll("TEXT", '"a"'));
    for (let i = 0; i < 3; i++) body[draw(body.length)] = marks.charCodeAt(draw(marks.length));
    assert.deepEqual(await settle(split(body, 3)), await settle(split(body)), body.toString());
  }
});

test("counting is free", async () => {
  const paths = ["/v1/messages/count_tokens?beta=true", "/v1/responses/input_tokens", "/m:countTokens"];
  for (const path of paths) {
    const report = await settle(split('{"input_tokens":25000}'), "", path);
    assert.deepEqual([report.cost, report.usage?.input], [1, 0]);
    assert.equal((await settle(split(`{${usage}`), "", path)).cost, 7);
  }
  assert.deepEqual(await settle(split("{}"), "", "/?/messages/count_tokens"), { cost: estimate });
});

test("a transcript is not usage", async () => {
  assert.equal((await settle(split(`{${usage}`), "text/plain", "/", new FormData())).cost, estimate);
  assert.equal((await settle(split(`{${usage}`), "application/json", "/", new FormData())).cost, 7);
});

test("memory is bounded", async () => {
  function liveBytes(): number {
    assert.ok(globalThis.gc);
    globalThis.gc();
    return process.memoryUsage().heapUsed;
  }
  function* longLine(): Generator<Buffer> {
    const filler = Buffer.alloc(64 * 1024, "1");
    const before = liveBytes();
    yield Buffer.from('data: {"model":"');
    for (let i = 0; i < 1000; i++) yield filler;
    assert.ok(liveBytes() - before < 8 * 1024 * 1024);
    yield Buffer.from(`",${usage}`);
  }
  assert.equal((await settle(longLine())).cost, 7);
});
