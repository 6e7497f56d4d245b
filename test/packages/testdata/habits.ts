// Uses the package as applications do. It needs SLUICE_URL, PREPAID_URL, and the mock of model_test.go at VENDOR_URL.

import assert from "node:assert/strict";
import type { IncomingHttpHeaders } from "node:http";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type CheckOptions, Client, DeniedError, FakeClient, UnknownDomainError } from "@sluice-dev/client";

const patienceMs = 60_000;
const vendor = process.env.VENDOR_URL ?? "";
const limits = new Client({ timeoutMs: patienceMs });

test("the headers of frameworks, and the balance", async () => {
  const headers: IncomingHttpHeaders = { "x-work": "node", "set-cookie": ["a", "b"], host: undefined };
  await limits.check("quota", { headers });
  const [balance] = await limits.balance("quota", { headers: new Headers({ "X-Work": "node" }) });
  assert.equal(balance?.left, 9);
  assert.ok(balance?.resetAt instanceof Date);
  await assert.rejects(limits.balance("misspelled"), UnknownDomainError);
});

test("credits have a balance", async () => {
  const prepaid = new Client({ url: process.env.PREPAID_URL ?? "", timeoutMs: patienceMs });
  await prepaid.check("prepaid", { path: "/typescript", cost: 3 });
  const [, credits] = await prepaid.balance("prepaid", { path: "/typescript" });
  assert.deepEqual(credits, { limit: "prepaid/yearly.credits", quota: 10, used: 3, held: 0, left: 7 });
});

test("the fake", async () => {
  const fake = new FakeClient();
  fake.deny("other");
  await fake.hold("vendor", { path: "/", cost: 5, waitMs: patienceMs }, (hold) => hold.report({ cost: 3 }));
  assert.deepEqual(fake.calls, [
    { method: "hold", domain: "vendor", request: { path: "/" }, cost: 5, report: { cost: 3 } },
  ]);
  await assert.rejects(fake.fetch("other", { waitMs: patienceMs })(vendor), DeniedError);
  fake.allow();
  assert.equal((await fake.check("other")).outcome, "admitted");
});

test("a fetch reports the tokens and returns the slot of a body that nobody reads", async () => {
  const options = { headers: { "x-work": "fetch" }, waitMs: patienceMs };
  await limits.fetch("slot", { ...options, estimate: (body) => body.length })(vendor, {
    method: "POST",
    body: "{}",
  });
  for (let used = ""; used !== "0,7";) {
    used = (await limits.balance("slot", { headers: options.headers })).map((b) => b.used).join();
  }
});

test("a fetch holds its turn until the body has ended", async () => {
  const fake = new FakeClient();
  const base = async () => new Response(new ReadableStream());
  const response = await fake.fetch("slot", { waitMs: patienceMs, estimate: () => 100, base })(vendor, {
    method: "POST",
  });
  await setImmediate();
  assert.equal(fake.calls.filter((call) => call.report).length, 0);
  await response.body?.cancel();
  await setImmediate();
  assert.deepEqual(fake.calls[0]?.report, { cost: 100 });
});

test("a fetch reports the usage without an estimate", async () => {
  const fake = new FakeClient();
  const usage = { prompt_tokens: 10, completion_tokens: 4, prompt_tokens_details: { cached_tokens: 7 } };
  const base = async () => Response.json({ model: "large", usage });
  await (await fake.fetch("model", { waitMs: patienceMs, base })(vendor, { method: "POST" })).text();
  await setImmediate();
  assert.equal(fake.calls[0]?.report?.cost, 1);
  assert.deepEqual(fake.calls[0]?.report?.usage, {
    input: 3,
    cachedInput: 7,
    cacheWrite: 0,
    output: 4,
    model: "large",
  });
});

test("a hold keeps the price of its usage", async () => {
  const headers = { "x-work": "expected" };
  const balance = async () => (await limits.balance("model", { headers }))[0];
  const during = await limits.hold("model", { headers, usage: { input: 1, output: 3 } }, balance);
  assert.deepEqual([during?.held, (await balance())?.used], [4, 4]);
  await limits.hold("model", { headers, usage: { output: 5 } }, (hold) => hold.report({ cost: 2 }));
  assert.equal((await balance())?.used, 6);
});

test("a program for release 0.5 can read the headers of its options", () => {
  const options: CheckOptions = { headers: { "x-work": "Old" } };
  assert.equal(options.headers?.["x-work"]?.toLowerCase(), "old");
});

test("only a timeout keeps a slot", async () => {
  const headers = { "x-work": "timeouts" };
  const failure = (name: string) => new TypeError("fetch failed", { cause: new DOMException("", name) });
  for (const [error, kept] of [
    [new Error("a bug"), 0],
    [failure("ConnectTimeoutError"), 0],
    [failure("HeadersTimeoutError"), 1],
    [new DOMException("", "TimeoutError"), 2],
    [Object.assign(new Error("14 UNAVAILABLE: No connection established"), { code: 14 }), 2],
    [Object.assign(new Error("a program has failed"), { code: 4 }), 2],
    [Object.assign(new Error("4 DEADLINE_EXCEEDED: Deadline exceeded"), { code: 4 }), 3],
    [Object.assign(new Error("1 CANCELLED: Cancelled on client"), { code: 1 }), 4],
    [new AggregateError([new Error()]), 4],
    [new AggregateError([new Error(), failure("HeadersTimeoutError")]), 5],
  ] as const) {
    const work = () => Promise.reject(error);
    await assert.rejects(limits.hold("stubborn", { headers, waitMs: patienceMs }, work));
    assert.equal((await limits.balance("stubborn", { headers }))[0]?.used, kept);
  }
});

test("another spelling of a header", async () => {
  const headers = { X_Work: "spellings" };
  await assert.rejects(limits.check("quota", { headers }), { status: 400, message: /another spelling/ });
  await limits.check("quota", { headers: { ...headers, "X-Work": "spellings" }, waitMs: patienceMs });
});

test("warnings about estimates", async () => {
  const warnings: string[] = [];
  const client = new Client({ timeoutMs: patienceMs, warn: (text) => warnings.push(text) });
  const options = { headers: { "x-work": "estimates" }, waitMs: patienceMs };
  for (const domain of ["slot", "stubborn", "stubborn"]) {
    await client.hold(domain, options, (hold) => hold.report({ cost: 1, usage: { input: 7 } }));
  }
  await assert.rejects(client.fetch("quota", { ...options, estimate: () => 11 })(vendor, { method: "POST" }));
  assert.match(warnings.join("\n"), /^limit stubborn.tokens .*\n.* costs 11, but the burst is 10$/);
});
