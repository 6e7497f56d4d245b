"use strict";

// This file shows the clients: those that are denied, found, waiting, or the busiest.

// keyCell returns a client's name or network, and its long hashes. Those have quotes, because # begins a comment in a shell and in YAML.
function keyCell(c) {
  const name = { text: (c.plainKey ?? c.key).map((part) => printable(part) || "(empty)").join(", "), kind: c.plainKey ? "key name" : "key" };
  if (!c.hashes) return { parts: [name] };
  const hashes = c.hashes.map((hash) => `'${printable(hash)}'`).join(", ");
  const saysMore = (c.plainKey ?? c.key).some((part) => !/^'?#[0-9a-f]{8,}'?$/.test(part));
  return saysMore ? { parts: [name, { text: hashes, kind: "key sub" }] } : text(hashes, "key");
}

// clientCells returns the cells with the key and the limit of a client.
function clientCells(c) {
  const key = c.key?.length ? keyCell(c) : text(c.key ? "all clients" : "not in the sample", "quiet");
  if (c.typed && !c.plainKey) key.parts.push({ text: "found by the value that you typed", kind: "sub" });
  return [key, { parts: [{ text: c.limit }, ...shadowTag(c.shadow), { text: limitName(c), kind: "sub" }] }];
}

const clientID = (c) => JSON.stringify([limitID(c), c.hashes ?? c.key, c.counterId]);
const isShutOut = (c) => !c.shadow && (c.blocked || c.bannedUntil || c.usedUp);

function unitOfClient(c) {
  const l = latest.limits.find((l) => limitID(l) === limitID(c));
  return l ? heldUnit(l) : "tokens";
}

// stateOfClient returns the cell that says until when a client is shut out, or else when it was last denied.
function stateOfClient(c) {
  const usedUp = c.usedUpUntil ? `quota used up until ${dateAndClock(c.usedUpUntil)}` : "no quota and no credits left";
  const reasons = [
    c.blocked && "blocked by an override",
    c.bannedUntil && `banned until ${dateAndClock(c.bannedUntil)}`,
    c.wouldBanUntil && `if enforced: banned until ${dateAndClock(c.wouldBanUntil)}`,
    c.usedUp && (c.shadow ? `if enforced: ${usedUp}` : usedUp),
  ].filter(Boolean);
  const last = c.lastDenied ? `${c.shadow ? "would have been denied" : "last denied"} at ${clock(c.lastDenied)}` : "not denied lately";
  const details = [
    c.quota && `${plain(c.used ?? 0)} of ${plain(c.quota)} ${unitOfClient(c)} used`,
    c.creditsLeft && `${plain(c.creditsLeft)} credits left`,
    c.unchecked && "not checked: the enforcers that keep its count do not answer",
  ].filter(Boolean);
  return { kind: "wide", parts: [
    reasons.length ? { text: reasons.join(", and "), kind: c.shadow ? "" : "hot" } : { text: last, kind: "quiet" },
    ...details.map((detail) => ({ text: detail, kind: "sub" })),
  ] };
}

function denialsOfClient(c, isPartial) {
  const denials = c.shadow ? c.wouldDeny ?? 0 : c.denied;
  return { kind: "number", parts: [
    { text: `${isPartial ? "at least " : ""}${plain(denials)}` },
    { text: `${denials === 1 ? "request" : "requests"}${c.shadow ? ", if enforced" : ""}`, kind: "sub" },
  ] };
}

function fillDenials(id, clients, lacksEnforcer) {
  fill(id, clients, clientID, (c) => [...clientCells(c), denialsOfClient(c, latest.denialsPartial || lacksEnforcer), stateOfClient(c)]);
}

// gapsOfDenials says what the counts and the names of denied clients lack.
function gapsOfDenials(f) {
  const isYoung = Date.parse(f.history.end) - Date.parse(f.started) < 5 * 60_000;
  return [
    isYoung && `The enforcers have counted only since ${clock(f.started)}.`,
    f.denialsPartial && (answering(f) < f.planned
      ? "The counts lack the part of an enforcer that does not answer."
      : `The counts lack the part of ${f.lost.node}, which stopped or restarted by ${clock(f.lost.at)}.`),
  ];
}

const sentences = (all) => all.filter(Boolean).join(" ");
const cutList = "This list is cut. The search finds the others, and kubectl sluice top -A -o json lists all that the enforcers remember.";

function showDenied(f) {
  const { clients = [], cut, shutOut = 0 } = f.denied ?? {};
  const denied = clients.filter((c) => !c.shadow);
  const unlisted = shutOut - denied.filter(isShutOut).length;
  fillDenials("denied", denied);
  say("denied-more", sentences([
    cut && cutList,
    unlisted > 0 && `The list lacks at least ${count(unlisted, "client")} that ${unlisted === 1 ? "is" : "are"} shut out.`,
    ...gapsOfDenials(f),
    "An enforcer forgets names when it restarts, or in a flood. To find any client that is shut out, search for its own value.",
  ]));
  $("denied-note").hidden = denied.length === 0;
  $("denied-section").hidden = !f.denied || isSearching();

  say("shut-out", shutOut ? `At least ${count(shutOut, "client")} ${shutOut === 1 ? "is" : "are"} banned, blocked or out of quota.` : "");

  const tried = isSearching() ? [] : clients.filter((c) => c.shadow);
  fillDenials("would-deny", tried);
  $("would-deny-title").hidden = tried.length === 0;
  say("would-deny-more", tried.length ? sentences([cut && cutList, ...gapsOfDenials(f)]) : "");
}

function showFound(f) {
  const found = f.searched === $("filter").value ? f.found : undefined;
  const clients = found?.clients ?? [];
  fillDenials("found", clients, found?.lacks);
  const hasLimit = f.limits.some(limitMatches);
  $("found-none").textContent = !found ? "Searching…" : hasLimit ? "No client was found." : "No limit and no client was found.";
  say("found-more", sentences([
    found?.cut && "This list is cut. Add a word, or type a client's whole value. kubectl sluice keys POLICY LIMIT --key VALUE shows any client.",
    found?.lacks && `The search lacks the clients that ${found.lacks.join(", ")} may know.`,
    ...(clients.length ? gapsOfDenials(f) : []),
  ]));
  $("found-section").hidden = !isSearching();
}

// clientMatches reports whether the search has found a client, or whether all its words are in the client's row.
function clientMatches(c) {
  const isFound = latest.found?.clients?.some((found) => clientID(found) === clientID(c));
  return isFound || hasAllWords(`${limitID(c)} ${(c.plainKey ?? c.key ?? []).join(" ")}`);
}

function showQueues(f) {
  const clients = (f.queues ?? []).flatMap((q) => q.clients).filter(clientMatches);
  const figure = (value, unit) => ({ kind: "number", ...text(plain(value ?? 0) + unit, value ? "" : "quiet") });
  fill("queues", clients, clientID, (c) => [
    ...clientCells(c), figure(c.slots, ""), figure(c.waiting, ""), figure(Math.round(1000 * (c.waitSeconds ?? 0)), " ms"),
  ]);
  $("queues-section").hidden = isSearching() ? clients.length === 0 : !f.limits.some((l) => l.queued);
}

function showClients(f) {
  const clients = f.clients.filter(clientMatches);
  fill("clients", clients, clientID, (c) => [
    ...clientCells(c),
    { kind: "number", parts: [{ text: number(c.requestsPerSecond) }] },
    use(c.use.used, c.use.allowed, unitOfClient(c)),
  ]);
  $("clients-none").textContent = f.measured ? "No requests of single clients. They are sampled only while this page is open." : "Sampling the requests…";
  $("clients-note").hidden = clients.length === 0;
  $("clients-section").hidden = isSearching() && clients.length === 0;
}
