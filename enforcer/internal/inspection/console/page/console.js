"use strict";

// This file asks for the figures, and shows the header and the enforcers.

// These are milliseconds: between two updates, after the first one, at most between two slow ones, for an answer, and after a key
// until a search begins. Nearly all that an open console costs its pool is for the updates.
const interval = 4000;
const firstPause = 1000;
const longestPause = 10_000;
const timeout = 5000;
const typingPause = 200;

let paused = false;
let latest = null; // the last figures
let latestAt = null;
let timer = 0;
let asking = new AbortController(); // ends the update that is running

const searchWords = () => $("filter").value.toLowerCase().split(/[\s,'"]+/).filter(Boolean);
const isSearching = () => searchWords().length > 0;
const hasAllWords = (text) => searchWords().every((word) => text.toLowerCase().includes(word));

function stateOf(e) {
  if (!e.answers) return text("does not answer", "hot");
  if (!e.ready) return text("not ready", "hot");
  if (e.refused) return text("runs older policies", "hot");
  return text(e.current ? "ready" : "ready, with other policies");
}

function showEnforcers(f) {
  fill("enforcers", f.enforcers, (e) => e.node, (e) => {
    const others = e.connected.length + e.apart.length;
    const seen = !e.answers ? "" : others === 0 ? "no others" : e.apart.length === 0 ? (others === 1 ? "the other one" : `all ${others} others`) : `${e.connected.length} of ${others}`;
    return [
      { parts: [{ text: e.node, kind: "name" }, { text: [e.node === f.node ? "serves this page" : "", e.zone && `zone ${e.zone}`].filter(Boolean).join(" · "), kind: "sub" }] },
      stateOf(e),
      { parts: [{ text: seen }, ...(e.apart.length ? [{ text: `nothing from ${e.apart.join(", ")}`, kind: "sub hot" }] : [])] },
      text(e.version || "", "quiet"),
    ];
  });
}

function showProblems(f) {
  const silent = f.enforcers.filter((e) => !e.answers).map((e) => e.node);
  const unmet = f.planned - f.enforcers.length;
  const problems = [
    ...(silent.length ? [`The figures lack ${silent.join(", ")}: no answer.`] : []),
    ...(unmet > 0 ? [`The figures lack ${count(unmet, "enforcer")} that the pool should have: not running, or not reachable.`] : []),
    ...f.enforcers.filter((e) => e.refused).map((e) => `${e.node} keeps its older policies: ${e.refused}`),
    ...f.warnings,
  ];
  replace($("problems"), problems, () => problems.map((p) => element("li", "", p)));
  $("problems").hidden = problems.length === 0;
}

function showSummary(f) {
  say("summary", [
    f.planned === 1 ? `Figures of one enforcer, ${f.node}` : `Figures of ${answering(f) === f.planned ? "all " : `${answering(f)} of `}${f.planned} enforcers`,
    f.policies === 0 ? "no policy" : f.policies === 1 ? "1 policy" : `${f.policies.toLocaleString("en")} policies`,
  ].join(" · "));
}

function show(f) {
  orderLimits(f);
  for (const part of [showSummary, showDenying, showProblems, showLimits, showTrials, showFound, showDenied, showQueues, showClients, showEnforcers]) {
    part(f);
  }
  for (const link of $("sections").children) link.hidden = document.querySelector(link.hash).hidden;
  $("overview").hidden = false;
  $("figures").hidden = false;
}

// setStatus shows why the figures are old, or with "" that they are not.
function setStatus(problem) {
  const age = latestAt ? ` The figures are from ${clock(latestAt)}.` : "";
  say("status", problem ? problem + age : paused ? `Paused.${age}` : ""); // screen readers read each change
  $("status").className = "notice";
  $("figures").classList.toggle("old", problem !== "");
}

// ask returns the figures, with the clients for the text of the search.
async function ask(signal) {
  const searched = $("filter").value;
  const headers = isSearching() ? { "Sluice-Search": encodeURIComponent(searched.toWellFormed()) } : {};
  const response = await fetch("v1/figures", { signal: AbortSignal.any([signal, AbortSignal.timeout(timeout)]), cache: "no-store", headers });
  if (response.status === 401) return { problem: "This pool is protected. To open its console, run: kubectl sluice console", isFinal: true };
  const answer = await response.json();
  if (response.ok && !answer.planned) return { problem: "An enforcer of an older release answers now. Reload the page." };
  return response.ok ? { figures: { ...answer, searched } } : { problem: `No figures: ${answer.detail ?? answer.message}.` };
}

async function update() {
  clearTimeout(timer);
  asking.abort();
  asking = new AbortController();
  const { signal } = asking;
  const began = Date.now();
  const { figures, problem, isFinal } = await ask(signal).catch(() => ({ problem: "This enforcer does not answer." }));
  if (signal.aborted) return;

  // A large pool is asked less often. The second answer, which has the first rates, comes soon.
  const pause = !figures ? interval : Math.max(figures.measured ? interval : firstPause, 5 * (Date.now() - began));
  if (!paused && !document.hidden && !isFinal) timer = setTimeout(update, Math.min(pause, longestPause));
  if (figures) {
    latest = figures;
    latestAt = new Date();
    show(latest);
  }
  setStatus(problem ?? "");
}

// searchFor filters the figures at once, and then asks the enforcers for clients, even during a pause.
function searchFor(text) {
  if ($("filter").value !== text) $("filter").value = text;
  show(latest);
  clearTimeout(timer);
  asking.abort();
  timer = setTimeout(update, typingPause);
}

$("pause").addEventListener("click", () => {
  paused = !paused;
  $("pause").textContent = paused ? "Continue" : "Pause";
  if (!paused) return update();
  clearTimeout(timer);
  asking.abort();
  setStatus("");
});
$("unused").addEventListener("click", () => {
  showUnused = !showUnused;
  showLimits(latest);
});
$("filter").addEventListener("input", () => searchFor($("filter").value));
document.addEventListener("visibilitychange", () => {
  if (!document.hidden && !paused) update();
});
update();
