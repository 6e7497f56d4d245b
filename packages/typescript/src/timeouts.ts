// The timeouts of other libraries share no base class, so their names and codes have to tell.
const notSent = /ConnectTimeout|ECONNREFUSED/;
const gaveUp = /Timeout|Abort|Canceled|ECONNABORTED|ETIMEDOUT/;

const maxCauses = 10; // they can form a cycle

/** Returns whether a call has stopped waiting for a server that may still be working. */
export function mayLeaveWork(thrown: unknown): boolean {
  const names: unknown[] = [];
  let error = thrown;
  for (let i = 0; i < maxCauses && error instanceof Error; i++) {
    names.push(error.name, error.constructor.name, "code" in error ? error.code : "");
    error = error.cause;
  }
  return gaveUp.test(names.join()) && !notSent.test(names.join());
}
