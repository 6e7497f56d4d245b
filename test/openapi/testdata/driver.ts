// Runs app.ts of docs/http.md for examples_test.go: driver.js TIMEOUT open|closed STEP...
import { complete, serve } from "./app.js";
import { call, check, Denied, Refused, settings } from "./sluice.js";

async function run(step: string): Promise<string> {
  if (step === "serve") {
    const { status, headers } = await serve("typescript");
    return Number(headers.get("Retry-After")) > 0 ? `${status}+wait` : String(status);
  }
  if (step === "wait") {
    await check("storefront", { wait: "30s" });
    return "admitted";
  }
  return complete("typescript", async () => {
    if (step === "fail") throw new Error("failed");
    if (step === "quick") return ["text", 7000];
    await call("test", "renewed", {}); // the proxy of the test answers after a renewal
    return ["text", 1234];
  });
}

const [timeout, mode, ...steps] = process.argv.slice(2);
settings.timeoutMs = 1000 * Number(timeout);
settings.failOpen = mode === "open";
settings.renewEveryMs = 50;
for (const step of steps) {
  try {
    console.log(await run(step));
  } catch (error) {
    if (error instanceof Denied) console.log(`denied-${error.status}`);
    else console.log(error instanceof Refused ? "refused" : (error as Error).message);
  }
}
