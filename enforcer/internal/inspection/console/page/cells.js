"use strict";

// This file formats figures, and fills tables. All names and keys come from users. They reach the page as text only, never as HTML.

const $ = (id) => document.getElementById(id);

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

const answering = (f) => f.enforcers.filter((e) => e.answers).length;

const clock = (time) => new Date(time).toLocaleTimeString("en-GB", { timeStyle: "long" });
const dateAndClock = (time) => `${new Date(time).toLocaleDateString("en-GB", { dateStyle: "medium" })}, ${clock(time)}`;

// printable escapes characters that are invisible, or that change the order of a text.
const printable = (name) => name.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (c) => `\\u{${c.codePointAt(0).toString(16)}}`);

// element returns an element with a class and a text.
function element(tag, className, text) {
  const e = document.createElement(tag);
  if (className) e.className = className;
  if (text !== undefined) e.textContent = text;
  return e;
}

// say gives an element a text, and hides it without one. It changes only a new text, so that a selected one stays selected.
function say(id, text) {
  if ($(id).textContent !== text) $(id).textContent = text;
  $(id).hidden = !text;
}

// replace gives an element new children, unless their content is the same as last time.
function replace(parent, content, children) {
  const text = JSON.stringify(content);
  if (parent.content !== text) parent.replaceChildren(...children());
  parent.content = text;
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

// place moves a row to a position. An element loses the focus when it moves, so the others make way for the one that has it.
function place(body, row, i) {
  if (!row.contains(document.activeElement)) {
    if (body.rows[i] !== row) body.insertBefore(row, body.rows[i] ?? null);
    return;
  }
  while (body.rows[i] !== row) body.append(body.rows[i]);
}

// fill shows a row for each item in a table. A row stays with the item that has the same id, and only cells with new content
// change. So the focus and a selected text stay too.
function fill(id, items, idOf, cellsOf) {
  const table = $(id);
  const labels = [...table.tHead.rows[0].cells].map((th) => th.textContent);
  const body = table.tBodies[0];
  const old = new Map([...body.rows].map((row) => [row.item, row]));
  const rows = items.map((item) => {
    const row = old.get(idOf(item)) ?? Object.assign(element("tr"), { role: "row", item: idOf(item) });
    old.delete(row.item);
    return row;
  });
  const kept = new Set(rows);
  [...body.rows].filter((row) => !kept.has(row)).forEach((row) => row.remove());
  rows.forEach((row, i) => {
    place(body, row, i);
    cellsOf(items[i]).forEach((cell, j) => {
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
  table.hidden = items.length === 0;
  const none = $(`${id}-none`);
  if (none) none.hidden = items.length > 0;
}

const text = (value, kind) => ({ parts: [{ text: value, kind }] });
const pending = { kind: "wide", ...text("…", "quiet") };
const shadowTag = (isShadow) => isShadow ? [{ text: "Shadow", kind: "tag" }] : [];

// use returns a cell with a bar of the used part.
function use(used, allowed, unit, prefix) {
  if (!allowed) return { kind: "wide", parts: [{ text: "unknown", kind: "quiet" }] };
  return { kind: "wide", parts: [
    { part: used / allowed, full: used >= 0.995 * allowed },
    { text: `${prefix || ""}${plain(used)} of ${plain(allowed)} ${unit}`, kind: "sub" },
  ] };
}
