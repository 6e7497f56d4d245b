export interface ClientOptions {
  /** The HTTP port of the pool. The default is SLUICE_URL. */
  url?: string;
  /** A ServiceAccount token, for protection Restricted. The default is SLUICE_TOKEN_FILE. */
  tokenFile?: string;
  /** How long an enforcer may take to answer, beyond any wait. The default is 1500. */
  timeoutMs?: number;
  /** The CA and the client certificate, for a pool with TLS. */
  tls?: TlsOptions;
  /** Gets the problems that are not thrown. The default is console.warn. */
  warn?: (message: string) => void;
}

/** Each part is in PEM, as a text or as the path of a file. A file is read again for each new connection. */
export interface TlsOptions {
  ca?: string | Uint8Array;
  cert?: string | Uint8Array;
  key?: string | Uint8Array;
  caFile?: string;
  certFile?: string;
  keyFile?: string;
}

/** A request to limit, as in the HTTP API. Set the fields that the limits of its domain read. */
export interface Request {
  method?: string;
  host?: string;
  path?: string;
  query?: Record<string, string>;
  headers?: Record<string, string>;
  source?: { address?: string; principal?: string };
  jwt?: Record<string, unknown>;
  json?: Record<string, unknown>;
  route?: { namespace?: string; name?: string; rule?: string };
  descriptors?: { entries: { key: string; value: string }[]; cost?: number }[];
}

/** A request or options whose headers may be those of a web framework. */
export type AnyHeaders<T extends Request> = Omit<T, "headers"> & {
  headers?: Record<string, string | string[] | undefined> | Iterable<[string, string]>;
};

export interface CheckOptions extends Request {
  /** In tokens. The default is 1, and a negative cost is a refund. */
  cost?: number;
  /** How long the request may wait for its turn. The default is 0. */
  waitMs?: number;
  /**
   * Whether the request passes if no enforcer answers, or no policy has the domain. By default it does,
   * unless it may wait or is a refund.
   */
  failOpen?: boolean;
  /** Ends the wait. The call then throws the signal's reason. */
  signal?: AbortSignal;
}

export interface HoldOptions extends CheckOptions {
  /** When the slots return if this process dies. The default is 30,000. */
  expiresAfterMs?: number;
  /** The estimate for limits whose cost reads usage.*. Without it, they reserve at least the cost. */
  usage?: Usage;
}

export interface FetchOptions extends Omit<HoldOptions, "cost" | "usage" | "signal"> {
  waitMs: number;
  /**
   * Returns the tokens to reserve for the body of a request, which is empty for a form or a stream. The usage
   * in the response of the model then replaces them. Without it, each attempt costs 1.
   */
  estimate?: (body: string) => number;
  /** The fetch that sends the requests. The default is the global one. */
  base?: typeof fetch;
}

/** What a client has of one limit. The numbers are missing if an override denies or admits all its requests. */
export interface Balance {
  /** The name of the limit, as POLICY/LIMIT. Its prepaid credits are POLICY/LIMIT.credits. */
  limit: string;
  quota?: number;
  used?: number;
  held?: number;
  left?: number;
  /** When the client has its whole quota again. Credits never renew. */
  resetAt?: Date;
  /** Whether this is only what one enforcer knows. */
  approximate?: boolean;
  deny?: boolean;
  unlimited?: boolean;
  shadow?: boolean;
  descriptor?: number;
}

/** The answer for a request that may go on. */
export interface Decision {
  outcome: "admitted" | "not_limited" | "failed_open" | "unknown_domain";
  /** The name of the limit that decided, as POLICY/LIMIT. */
  limit?: string;
  /** The tokens or slots that this limit has left. */
  remaining?: number;
  /** RateLimit and similar headers, which you can pass on to your caller. */
  headers: Record<string, string>;
}

/** What a language model uses, in tokens. */
export interface Usage {
  input?: number;
  cachedInput?: number;
  cacheWrite?: number;
  output?: number;
  model?: string;
}

/** The fields of a settlement in the HTTP API. */
export interface Report {
  cost?: number;
  costs?: Record<string, number>;
  usage?: Usage;
  response?: { status: number; headers?: Record<string, string> };
}

/** The slots and the estimated cost of some work. */
export interface Hold {
  readonly decision: Decision;
  /** Whether the hold was not renewed in time. Other work may have its slots by now. */
  readonly lost: boolean;
  /** Sets what the work has really cost. It replaces the estimate when the work ends. */
  report(report: Report): void;
}
