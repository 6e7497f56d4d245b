// The timeouts of other libraries share no base class, so their names and codes have to tell.
const notSent = /ConnectTimeout|ECONNREFUSED/;
const gaveUp = /Timeout|Abort|Canceled|ECONNABORTED|ETIMEDOUT/;

// Other libraries use the numbers of gRPC's codes too, so the message has to confirm them.
const grpcGaveUp = /^(4 .*deadline.exceeded|1 .*(CANCELLED:|\[canceled\]))/i;

const maxCauses = 10; // they can form a cycle

/** Returns whether a call has stopped waiting for a server that may still be working. */
export function mayLeaveWork(thrown: unknown, depth = maxCauses): boolean {
  const names: unknown[] = [];
  let error = thrown;
  for (let i = 0; i < depth && error instanceof Error; i++) {
    const code = "code" in error ? error.code : "";
    if (typeof code === "number" && grpcGaveUp.test(`${code} ${error.message}`)) return true;
    const members: unknown[] = error instanceof AggregateError ? error.errors : [];
    if (members.some((each) => mayLeaveWork(each, depth - i - 1))) return true;
    names.push(error.name, error.constructor.name, code);
    error = error.cause;
  }
  return gaveUp.test(names.join()) && !notSent.test(names.join());
}
