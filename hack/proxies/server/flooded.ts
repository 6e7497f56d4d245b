#!/usr/bin/env node

// The server with the TypeScript package that make flood runs. It forwards admitted requests.

import { createServer } from "node:http";
import { Client, SluiceError } from "@sluice-dev/client";

const limits = new Client({ tls: { caFile: process.env.SSL_CERT_FILE } });
const waitMs = 1000 * Number(process.env.WAIT_SECONDS);

createServer(async (request, response) => {
  const left = new AbortController();
  response.on("close", () => left.abort());
  try {
    await limits.check("shop", { headers: request.headers, waitMs, signal: left.signal });
    response.statusCode = (await fetch(`${process.env.APP_URL}${request.url}`)).status;
  } catch (error) {
    response.statusCode = error instanceof SluiceError ? error.status : 500;
  }
  response.end();
}).listen({ port: 80, backlog: 4096 });
