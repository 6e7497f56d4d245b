// Runs one job of worker_test.go, and prints a line for each call. SIGINT cancels the job.

import { openSync } from "node:fs";
import { setImmediate, setTimeout } from "node:timers/promises";
import { Client, DeniedError, type Hold, type Report, SluiceError } from "@sluice-dev/client";

const job = JSON.parse(process.argv[2] ?? "");
const tls = { caFile: job.CA, certFile: job.Certificate, keyFile: job.Certificate };
const limits = new Client({ timeoutMs: job.Timeout * 1000, tls });
const cancel = new AbortController();
process.on("SIGINT", () => cancel.abort());

const options = {
  headers: { "x-work": job.Key },
  cost: job.Cost,
  waitMs: job.Wait * 1000,
  failOpen: job.FailOpen ?? undefined,
  signal: cancel.signal,
};

class WorkError extends Error {}

async function work(hold: Hold): Promise<string> {
  const response = await fetch(job.Work, { signal: cancel.signal });
  if (!response.ok) throw new WorkError();
  hold.report((await response.json()) as Report);
  return hold.lost ? "lost" : hold.decision.outcome;
}

async function call(): Promise<string> {
  try {
    if (job.Work) {
      return await limits.hold(job.Domain, { ...options, expiresAfterMs: job.Expires * 1000 }, work);
    }
    return (await limits.check(job.Domain, options)).outcome;
  } catch (error) {
    if (error instanceof DeniedError) {
      return `DeniedError ${error.limit} ${error.retryAfterMs ? "later" : "never"}`;
    }
    if (error instanceof SluiceError) return error.name;
    if (error instanceof WorkError) return "work failed";
    if (error === cancel.signal.reason) return "cancelled";
    throw error;
  }
}

function useUpFiles(): void {
  process.stdout.write(""); // opens it
  try {
    for (;;) openSync("/dev/null", "r");
  } catch {
    // None is left.
  }
}

async function blockLoop(): Promise<void> {
  for (let i = 0; i < 12; i++) {
    await setImmediate();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, job.Block * 1000);
  }
}

if (job.Start) await fetch(job.Start);
if (job.NoFiles) useUpFiles();
void blockLoop();
for (let i = 0; i < job.Repeat; i++) {
  const results = await Promise.all(Array.from({ length: job.Parallel }, call));
  console.log(results.join("\n"));
}
if (cancel.signal.aborted) await setTimeout(3_600_000); // an exit would close the connection too
