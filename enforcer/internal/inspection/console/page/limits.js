"use strict";

// This file shows the limits and the trials.

let plotsEnd = { server: "", local: 0 }; // the end of the plots by both clocks, which may differ
let plotted = { from: 0, coverage: [] }; // the steps of the history that the plots show
let order = []; // the ids of the limits, as last shown
let showUnused = false;
const deniedAt = new Map(); // when the page last saw each limit deny, by its id

const rate = (l, value, hot) => ({ kind: "number", parts: [
  latest.measured ? { text: number(value), kind: value === 0 ? "quiet" : hot ? "hot" : "" } : { text: "…", kind: "quiet" },
  { text: `${l.unit}/s`, kind: "sub" },
] });
const nameCell = (l) => ({ parts: [
  { text: l.limit, kind: "name" },
  ...shadowTag(l.shadow),
  { text: `${limitName(l)} · ${l.rate}${l.perClient ? " for each client" : ""}${l.targets ? ` · ${l.targets.join(", ")}` : ""}`, kind: "sub" },
] });

// heldUnit returns what a client has in use of a limit.
const heldUnit = (l) => l.inFlight ? "slots" : l.unit;

// limitMatches reports whether a limit has all words of the search.
const limitMatches = (l) => hasAllWords(`${limitID(l)} ${l.domain} ${l.targets?.join(" ") ?? ""}`);

// plottedSteps leaves out the steps before the pool started. It keeps the step in which the pool started if that has
// requests, because they may be the only ones so far.
function plottedSteps(f) {
  const all = f.history.coverage;
  const from = all.filter((c) => c === "none").length; // these steps come first
  const coverage = all.slice(from);
  const early = f.limits.some((l) => Object.values(l.plot ?? {}).some((values) => values[from - 1] > 0));
  return early ? { from: from - 1, coverage: [coverage[0] ?? "all", ...coverage] } : { from, coverage };
}

// ticks returns up to four round times for a plot that ends now.
function ticks(seconds) {
  const apart = [10, 20, 30, 60, 120, 180, 300].find((s) => seconds < 4 * s) ?? seconds;
  return [3, 2, 1, 0].map((i) => i * apart).filter((ago) => ago <= seconds).map((ago) => ({
    at: 1 - ago / seconds, label: ago === 0 ? "now" : apart < 60 ? `−${ago} s` : `−${ago / 60} min`,
  }));
}

// timeOfStep returns the time of a step of the plots, by the clock of the browser.
function timeOfStep(i) {
  const time = (n) => new Date(plotsEnd.local - 1000 * latest.history.stepSeconds * (plotted.coverage.length - n));
  return `${time(i).toLocaleTimeString("en-GB")} to ${clock(time(i + 1))}`;
}

function plotCell(l) {
  const { from, coverage } = plotted;
  if (!l.plot || coverage.length === 0) return pending;
  const seconds = latest.history.stepSeconds * coverage.length;
  const span = seconds < 120 ? `${seconds} seconds` : `${Math.round(seconds / 60)} minutes`;
  const series = [
    { kind: "admitted", label: l.shadow && !l.plot.denied ? "Would admit" : "Admitted", always: true },
    { kind: "wouldDeny", label: "Would deny", always: l.shadow },
    { kind: "denied", label: "Denied", always: !l.shadow },
  ].filter((s) => s.always || l.plot[s.kind]).map((s) => ({ ...s, values: l.plot[s.kind]?.slice(from) ?? [] }));
  return { kind: "wide", plot: {
    title: `${l.limit} in the last ${span}`, length: coverage.length, series, coverage, lines: 1, ticks: ticks(seconds),
    unit: "/s", longUnit: ` ${l.unit}/s`,
  } };
}

function usedOfLimit(l) {
  if (l.neverMatched) return { kind: "wide", ...text("never matched", "quiet") };
  const fullest = l.fullest || {};
  if (!latest.measured && !fullest.allowed) return pending; // rates and samples begin when the page opens
  if (l.capacityPerSecond) return use(l.admittedPerSecond, l.capacityPerSecond, `${l.unit}/s`);
  if (!fullest.allowed && l.admittedPerSecond + l.limitedPerSecond === 0) return { kind: "wide", ...text("no requests now", "quiet") };
  return use(fullest.used, fullest.allowed, heldUnit(l), l.perClient ? "fullest client: " : "");
}

// traffic returns the tokens of a limit: all of them, and a sum of its plot in which a step counts half after each minute.
function traffic(l) {
  const fading = 0.5 ** (latest.history.stepSeconds / 60);
  const sums = Object.values(l.plot ?? {}).map((values) => values.reduce((sum, value) => fading * sum + value, 0));
  return { total: l.admitted + l.limited, recent: sums.reduce((a, b) => a + b, 0) };
}

// byTraffic returns the limits with the busiest first. A limit passes another one only with more than twice its traffic,
// so that rows do not jump around.
function byTraffic(limits) {
  const places = new Map(order.map((id, i) => [id, i]));
  const rows = limits.map((l) => ({ l, place: places.get(limitID(l)) ?? order.length, ...traffic(l) }));
  rows.sort((a, b) => a.place - b.place || b.recent - a.recent || b.total - a.total);
  const passes = (a, b) => a.recent || b.recent ? a.recent > 2 * b.recent : a.total > 2 * b.total;
  const sorted = [];
  for (const row of rows) {
    const i = sorted.findIndex((other) => passes(row, other));
    sorted.splice(i < 0 ? sorted.length : i, 0, row);
  }
  order = sorted.map(({ l }) => limitID(l));
  return sorted.map(({ l }) => l);
}

// orderLimits prepares the plots of new figures, and sorts their limits.
function orderLimits(f) {
  if (plotsEnd.server !== f.history.end) {
    plotsEnd = { server: f.history.end, local: 1000 * Math.round(Date.now() / 1000 - f.history.ageSeconds) };
  }
  plotted = plottedSteps(f);
  f.limits = byTraffic(f.limits);
  $("lacking").hidden = plotted.coverage.every((c) => c === "all");
}

// denyingLimits returns the enforced limits that have denied in the last minute, with the most denials first. A shorter time
// would make the list flicker.
function denyingLimits(f) {
  const minute = 60_000;
  const lastSteps = (l) => (l.plot?.denied ?? []).slice(-60 / f.history.stepSeconds).reduce((a, b) => a + b, 0);
  const enforced = f.limits.filter((l) => !l.shadow);
  enforced.filter((l) => l.limitedPerSecond > 0).forEach((l) => deniedAt.set(limitID(l), latestAt));
  const denying = enforced.filter((l) => lastSteps(l) > 0 || latestAt - (deniedAt.get(limitID(l)) ?? 0) < minute);
  return denying.sort((a, b) => lastSteps(b) - lastSteps(a) || limitID(a).localeCompare(limitID(b)));
}

// gapOfLastMinute says which denials of the last minute the page cannot know, or returns "".
function gapOfLastMinute(f) {
  const isRecent = (time) => Date.parse(f.history.end) - Date.parse(time) < 60_000;
  if (answering(f) < f.planned) return "This lacks the denials of an enforcer that does not answer.";
  if (f.lost && isRecent(f.lost.at)) return `This lacks earlier denials of ${f.lost.node}, which has stopped or restarted.`;
  return isRecent(f.started) ? `The enforcers have counted only since ${clock(f.started)}.` : "";
}

// showDenying names the limits that deny. Each name is a link that searches for it.
function showDenying(f) {
  const most = 4;
  const denying = denyingLimits(f).map(limitID);
  const isKnown = f.measured || denying.length > 0;
  const link = (id) => Object.assign(element("a", "", id), { href: "#main", onclick: () => searchFor(id) });
  replace($("denying"), [isKnown, denying], () => denying.length === 0 ? [isKnown ? "No limit has denied a request in the last minute." : "Measuring…"] : [
    element("span", "hot", "Denying in the last minute: "),
    ...denying.slice(0, most).flatMap((id, i) => i ? [", ", link(id)] : [link(id)]),
    denying.length > most ? ` and ${count(denying.length - most, "more limit")}` : "",
  ]);
  say("denying-gap", gapOfLastMinute(f));
}

function showLimits(f) {
  const all = f.limits.filter((l) => !l.shadow);
  const used = all.filter((l) => l.admitted + l.limited > 0);
  const foldable = all.length > 10 && !isSearching() && used.length > 0 && used.length < all.length;
  const shown = foldable && !showUnused ? used : all.filter(limitMatches);
  say("unused", foldable ? `${showUnused ? "Hide" : "Show"} ${count(all.length - used.length, "limit")} without requests` : "");
  $("limits-none").textContent = f.policies ? "All limits are trials." : "No policy is in force, so all requests are admitted.";
  fill("limits", shown, limitID, (l) => [nameCell(l), plotCell(l), rate(l, l.admittedPerSecond), rate(l, l.limitedPerSecond, true), usedOfLimit(l)]);
  const isCut = f.moreLimits && (!isSearching() || f.limits.every(limitMatches));
  say("limits-more", isCut ? `${count(f.moreLimits, "limit")} with less traffic not shown. The search finds them, and kubectl sluice top -A lists all.` : "");
  $("limits-section").hidden = isSearching() && shown.length === 0;
}

// requestsOfTrial returns the requests of a limit in mode Shadow. Tokens would mislead, because the cost of a denied request may be
// unknown. So a limit that counts tokens has the requests of its whole trial.
function requestsOfTrial(l) {
  if (l.unit === "requests") return l;
  const trial = latest.limits.filter((other) => other.trial?.version === l.trial?.version && limitName(other) === limitName(l));
  const sum = (outcome) => trial.reduce((n, other) => n + (other.calls?.[outcome] ?? 0), 0);
  return { admitted: sum("admitted"), limited: sum("limited"), isOfSeveral: trial.length > 1 };
}

// totalOfTrial returns the cell with what a trial would have denied.
function totalOfTrial(l) {
  const { admitted, limited, isOfSeveral } = requestsOfTrial(l);
  const total = admitted + limited;
  const share = (100 * limited / total).toLocaleString("en", { maximumFractionDigits: 1 });
  const figure = `${plain(limited)} of ${count(total, "request")} (${share} %)${isOfSeveral ? ", by all limits of its trial" : ""}`;
  const parts = total
    ? [{ part: limited / total, full: true }, { text: figure, kind: "sub" }]
    : [{ text: l.neverMatched ? "never matched" : "no requests yet", kind: "quiet" }];
  if (l.trial) parts.push({ text: `since ${dateAndClock(l.trial.since)}`, kind: "sub" });
  if (l.trial?.partial) parts.push({ text: "without the part of an enforcer", kind: "sub hot" });
  return { kind: "wide", parts };
}

function showTrials(f) {
  const shown = f.limits.filter((l) => l.shadow && limitMatches(l));
  fill("trials", shown, limitID, (l) => [nameCell(l), plotCell(l), rate(l, l.admittedPerSecond), rate(l, l.limitedPerSecond, true), totalOfTrial(l)]);
  $("trials-section").hidden = isSearching() && shown.length === 0;
}
