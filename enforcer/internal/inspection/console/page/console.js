"use strict";

// All names and keys come from users. They reach the page as text only, never as HTML.

const interval = 2000; // milliseconds between two updates
const timeout = 5000;

const $ = (id) => document.getElementById(id);
let paused = false;
let latest = null; // the last figures
let latestAt = null;
let timer = 0;
let plotsEnd = { server: "", local: 0 }; // the end of the plots by both clocks, which may differ
let plotted = { from: 0, coverage: [] }; // the steps of the history that the plots show
let order = []; // the ids of the limits, as last shown
let showUnused = false;

// number formats a rate. Whole numbers are padded, so that the decimal points are aligned.
function number(value) {
  const small = value > 0 && value < 9.95;
  const text = value.toLocaleString("en", { minimumFractionDigits: small ? 1 : 0, maximumFractionDigits: small ? 1 : 0 });
  return small ? text : text + "\u2008\u2007";
}

const plain = Plot.number;
const count = (n, one) => `${n.toLocaleString("en")} ${one}${n === 1 ? "" : "s"}`;
const limitName = (l) => `${l.namespace}/${l.policy}`;
const limitID = (l) => `${limitName(l)}/${l.limit}`;

// printable escapes characters that are invisible, or that change the order of a text.
const printable = (name) => name.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (c) => `\\u{${c.codePointAt(0).toString(16)}}`);

// element returns an element with a class and a text.
function element(tag, className, text) {
  const e = document.createElement(tag);
  if (className) e.className = className;
  if (text !== undefined) e.textContent = text;
  return e;
}

// A cell is a list of parts: {text, kind} or {part, full} for a bar. Or it has a plot.
function fillCell(td, cell) {
  td.className = cell.kind || "";
  if (cell.plot) {
    td.plot ??= new Plot();
    if (!td.contains(td.plot.element)) td.replaceChildren(td.plot.element);
    td.plot.draw({ ...cell.plot, when: timeOfStep });
    return;
  }
  td.replaceChildren(...cell.parts.map((p) => {
    if (p.part === undefined) return element("span", p.kind, p.text);
    const bar = element("span", p.full ? "bar full" : "bar");
    const used = element("span");
    used.style.width = `${100 * Math.min(1, Math.max(0, p.part))}%`;
    bar.append(used);
    bar.setAttribute("aria-hidden", "true"); // the text beside it says the same
    return bar;
  }));
}

// fill shows rows of cells in a table. It changes only cells with new content, so that a selected
// text stays selected.
function fill(id, rows) {
  const table = $(id);
  const labels = [...table.tHead.rows[0].cells].map((th) => th.textContent);
  const body = table.tBodies[0];
  while (body.rows.length > rows.length) body.deleteRow(-1);
  rows.forEach((cells, i) => {
    let row = body.rows[i];
    if (!row) {
      row = body.insertRow();
      row.setAttribute("role", "row");
    }
    cells.forEach((cell, j) => {
      let td = row.cells[j];
      if (!td) {
        td = row.insertCell();
        td.setAttribute("role", "cell");
        if (j > 0) td.dataset.label = labels[j];
      }
      const content = JSON.stringify(cell);
      if (td.content === content) return;
      td.content = content;
      fillCell(td, cell);
    });
  });
  table.hidden = rows.length === 0;
  const none = $(`${id}-none`);
  if (none) none.hidden = rows.length > 0;
}

const text = (value, kind) => ({ parts: [{ text: value, kind }] });
const pending = { kind: "wide", ...text("…", "quiet") };
const rate = (value, hot) => ({ kind: "number", parts: [latest.measured
  ? { text: number(value), kind: value === 0 ? "quiet" : hot ? "hot" : "" }
  : { text: "…", kind: "quiet" }] });
const nameCell = (l) => ({ parts: [
  { text: l.limit, kind: "name" },
  { text: `${limitName(l)} · ${l.rate}${l.perClient ? " for each client" : ""}${l.targets ? ` · ${l.targets.join(", ")}` : ""}`, kind: "sub" },
] });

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
  const time = (n) => new Date(plotsEnd.local - 1000 * latest.history.stepSeconds * (plotted.coverage.length - n)).toLocaleTimeString("en-GB");
  return `${time(i)} to ${time(i + 1)}`;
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
    title: `${l.limit} in the last ${span}`, length: coverage.length, series, coverage, unit: "/s", lines: 1, ticks: ticks(seconds),
  } };
}

// use returns a cell with a bar of the used part.
function use(used, allowed, unit, prefix) {
  if (!allowed) return { kind: "wide", parts: [{ text: "unknown", kind: "quiet" }] };
  return { kind: "wide", parts: [
    { part: used / allowed, full: used >= 0.995 * allowed },
    { text: `${prefix || ""}${plain(used)} of ${plain(allowed)}${unit}`, kind: "sub" },
  ] };
}

function usedOfLimit(l) {
  if (l.neverMatched) return { kind: "wide", ...text("never matched", "quiet") };
  const fullest = l.fullest || {};
  if (!latest.measured && !fullest.allowed) return pending; // rates and samples begin when the page opens
  if (l.capacityPerSecond) return use(l.admittedPerSecond, l.capacityPerSecond, "/s");
  if (!fullest.allowed && l.admittedPerSecond + l.limitedPerSecond === 0) return { kind: "wide", ...text("no requests now", "quiet") };
  return use(fullest.used, fullest.allowed, "", l.perClient ? "fullest client: " : "");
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

function showLimits(f) {
  const all = f.limits.filter((l) => !l.shadow);
  const wanted = $("filter").value.trim().toLowerCase();
  const matching = all.filter((l) => `${limitID(l)} ${l.domain} ${l.targets ?? ""}`.toLowerCase().includes(wanted));
  const used = all.filter((l) => l.admitted + l.limited > 0);
  const foldable = all.length > 10 && !wanted && used.length > 0 && used.length < all.length;
  const shown = foldable && !showUnused ? used : matching;
  $("filter").hidden = all.length <= 10 && !wanted;
  $("unused").hidden = !foldable;
  $("unused").textContent = `${showUnused ? "Hide" : "Show"} ${count(all.length - used.length, "limit")} without requests`;
  $("limits-none").textContent = wanted ? "No limit has this name." : f.policies ? "All limits are trials." : "No policy is in force, so all requests are admitted.";
  fill("limits", shown.map((l) => [nameCell(l), plotCell(l), rate(l.admittedPerSecond), rate(l.limitedPerSecond, true), usedOfLimit(l)]));
  $("limits-more").hidden = !f.moreLimits;
  $("limits-more").textContent = `${count(f.moreLimits || 0, "limit")} with less traffic not shown. kubectl sluice top shows all.`;
}

function showTrials(f) {
  fill("trials", f.limits.filter((l) => l.shadow).map((l) => {
    const total = l.admitted + l.limited;
    const share = total ? (100 * l.limited / total).toLocaleString("en", { maximumFractionDigits: 1 }) : 0;
    return [nameCell(l), plotCell(l), rate(l.admittedPerSecond), rate(l.limitedPerSecond, true), { kind: "wide", parts: total
      ? [{ part: l.limited / total, full: true }, { text: `${plain(l.limited)} of ${plain(total)} (${share} %)`, kind: "sub" }]
      : [{ text: l.neverMatched ? "never matched" : "no requests yet", kind: "quiet" }] }];
  }));
}

// keyCell returns a client's name or network, and its long hashes. Those have quotes, because # begins a comment in a shell and in YAML.
function keyCell(c) {
  const name = { text: (c.plainKey ?? c.key).map((part) => printable(part) || "(empty)").join(", "), kind: c.plainKey ? "key name" : "key" };
  if (!c.hashes) return { parts: [name] };
  const hashes = c.hashes.map((hash) => `'${printable(hash)}'`).join(", ");
  const saysMore = (c.plainKey ?? c.key).some((part) => !/^'?#[0-9a-f]{8,}'?$/.test(part));
  return saysMore ? { parts: [name, { text: hashes, kind: "key sub" }] } : text(hashes, "key");
}

// clientCells returns the cells with the key and the limit of a client.
const clientCells = (c) => [
  c.key?.length ? keyCell(c) : text(c.key ? "all clients" : "not in the sample", "quiet"),
  { parts: [{ text: c.limit }, { text: limitName(c), kind: "sub" }] },
];

function stateOfClient(c) {
  if (c.blocked) return text("blocked by an override", "hot");
  if (c.bannedUntil) return text(`banned until ${new Date(c.bannedUntil).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "medium" })}`, "hot");
  return text(`last denied at ${new Date(c.lastDenied).toLocaleTimeString("en-GB")}`, "quiet");
}

function showDenied(f) {
  const { clients = [], moreBans } = f.denied ?? {};
  fill("denied", clients.map((c) => [...clientCells(c), { kind: "number", ...text(plain(c.denied)) }, stateOfClient(c)]));
  $("denied-more").textContent = `${count(moreBans ?? 0, "more ban")} not shown. kubectl sluice top -o json lists all clients that the enforcers remember.`;
  $("denied-more").hidden = !moreBans;
  $("denied-note").hidden = clients.length === 0;
  $("denied-section").hidden = !f.denied;
}

function showQueues(f) {
  const clients = (f.queues ?? []).flatMap((q) => q.clients);
  const figure = (value, unit) => ({ kind: "number", ...text(plain(value ?? 0) + unit, value ? "" : "quiet") });
  fill("queues", clients.map((c) => [...clientCells(c), figure(c.slots, ""), figure(c.waiting, ""), figure(Math.round(1000 * (c.waitSeconds ?? 0)), " ms")]));
  $("queues-section").hidden = !f.limits.some((l) => l.queued);
}

function showClients(f) {
  fill("clients", f.clients.map((c) => [
    ...clientCells(c),
    { kind: "number", parts: [{ text: number(c.requestsPerSecond) }] },
    use(c.use.used, c.use.allowed, ""),
  ]));
  $("clients-none").textContent = f.measured ? "No requests of single clients. They are sampled only while this page is open." : "Sampling the requests…";
  $("clients-note").hidden = f.clients.length === 0;
}

function stateOf(e) {
  if (!e.answers) return text("does not answer", "hot");
  if (!e.ready) return text("not ready", "hot");
  if (e.refused) return text("runs older policies", "hot");
  return text(e.current ? "ready" : "ready, with other policies");
}

function showEnforcers(f) {
  fill("enforcers", f.enforcers.map((e) => {
    const others = e.connected.length + e.apart.length;
    const seen = !e.answers ? "" : others === 0 ? "no others" : e.apart.length === 0 ? (others === 1 ? "the other one" : `all ${others} others`) : `${e.connected.length} of ${others}`;
    return [
      { parts: [{ text: e.node, kind: "name" }, { text: [e.node === f.node ? "serves this page" : "", e.zone && `zone ${e.zone}`].filter(Boolean).join(" · "), kind: "sub" }] },
      stateOf(e),
      { parts: [{ text: seen }, ...(e.apart.length ? [{ text: `nothing from ${e.apart.join(", ")}`, kind: "sub hot" }] : [])] },
      text(e.version || "", "quiet"),
    ];
  }));
}

function showProblems(f) {
  const silent = f.enforcers.filter((e) => !e.answers).map((e) => e.node);
  const problems = [
    ...(silent.length ? [`The figures lack ${silent.join(", ")}: no answer.`] : []),
    ...f.enforcers.filter((e) => e.refused).map((e) => `${e.node} keeps its older policies: ${e.refused}`),
    ...f.warnings,
  ];
  const list = $("problems");
  if (list.content !== problems.join("\n")) {
    list.content = problems.join("\n");
    list.replaceChildren(...problems.map((p) => element("li", "", p)));
  }
  list.hidden = problems.length === 0;
}

function show(f) {
  const answering = f.enforcers.filter((e) => e.answers).length;
  const all = f.enforcers.length;
  const denying = f.limits.filter((l) => !l.shadow && l.limitedPerSecond > 0).length;
  $("summary").textContent = [
    all === 1 ? `Figures of one enforcer, ${f.node}` : `Figures of ${answering === all ? "all " : `${answering} of `}${all} enforcers`,
    f.policies === 0 ? "no policy" : f.policies === 1 ? "1 policy" : `${f.policies.toLocaleString("en")} policies`,
    f.policies && f.measured ? (denying ? `${count(denying, "limit")} ${denying === 1 ? "denies" : "deny"} requests now` : "no limit denies requests now") : "",
  ].filter(Boolean).join(" · ");
  if (plotsEnd.server !== f.history.end) {
    plotsEnd = { server: f.history.end, local: 1000 * Math.round(Date.now() / 1000 - f.history.ageSeconds) };
  }
  plotted = plottedSteps(f);
  f.limits = byTraffic(f.limits);
  $("lacking").hidden = plotted.coverage.every((c) => c === "all");
  showProblems(f);
  showLimits(f);
  showDenied(f);
  showQueues(f);
  showTrials(f);
  showClients(f);
  showEnforcers(f);
  $("figures").hidden = false;
}

function setStatus(message) {
  const status = $("status");
  if (status.textContent !== message) status.textContent = message; // screen readers read each change
  status.className = message ? "notice" : "";
  $("figures").classList.toggle("old", message !== "");
}

async function update() {
  clearTimeout(timer);
  const began = Date.now();
  try {
    const response = await fetch("v1/figures", { signal: AbortSignal.timeout(timeout), cache: "no-store" });
    if (response.status === 401) {
      setStatus("This pool is protected. To open its console, run: kubectl sluice console");
      return;
    }
    if (!response.ok) throw new Error(`status ${response.status}`);
    latest = await response.json();
    latestAt = new Date();
    setStatus("");
    show(latest);
  } catch {
    setStatus(`This enforcer does not answer. ${latestAt ? `The figures are from ${latestAt.toLocaleTimeString()}. ` : ""}Trying again…`);
  }
  // A large pool is asked less often. The second answer, which has the first rates, comes soon.
  const pause = latest && !latest.measured ? interval / 2 : interval;
  if (!paused && !document.hidden) timer = setTimeout(update, Math.max(pause, 5 * (Date.now() - began)));
}

$("pause").addEventListener("click", () => {
  paused = !paused;
  $("pause").textContent = paused ? "Continue" : "Pause";
  if (paused) clearTimeout(timer);
  else update();
});
$("unused").addEventListener("click", () => {
  showUnused = !showUnused;
  showLimits(latest);
});
$("filter").addEventListener("input", () => latest && showLimits(latest));
document.addEventListener("visibilitychange", () => {
  if (!document.hidden && !paused) update();
});
update();
