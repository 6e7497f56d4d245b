"use strict";

// Plot draws stacked amounts over time. The pointer and the arrow keys show the values of one step.
class Plot {
  #data = null;
  #at = -1; // the step whose values are shown

  constructor() {
    this.element = Plot.#span("plot");
    this.area = Plot.#span("area");
    this.area.tabIndex = 0;
    this.area.setAttribute("role", "group");
    this.drawing = Plot.#span("");
    this.drawing.setAttribute("aria-hidden", "true");
    this.cursor = Plot.#span("cursor");
    this.tip = Plot.#span("tip");
    this.tip.setAttribute("role", "status");
    this.area.append(this.drawing, this.cursor, this.tip);
    this.element.append(this.area);
    this.#select(-1);

    const point = (event) => {
      const box = this.area.getBoundingClientRect();
      this.#select(this.#clamp(Math.floor((event.clientX - box.left) / box.width * this.#data.length)));
    };
    this.area.addEventListener("pointermove", point);
    this.area.addEventListener("pointerdown", point);
    this.area.addEventListener("pointerleave", (event) => event.pointerType === "touch" || this.#select(-1));
    this.area.addEventListener("blur", () => this.#select(-1));
    this.area.addEventListener("keydown", (event) => {
      const last = this.#data.length - 1;
      const from = this.#at < 0 ? last + 1 : this.#at;
      const to = { ArrowLeft: from - 1, ArrowRight: from + 1, Home: 0, End: last }[event.key];
      if (event.key === "Escape") this.#select(-1);
      if (to === undefined) return;
      event.preventDefault();
      this.#select(this.#clamp(to));
    });
  }

  // draw shows data with these fields:
  //   title     for screen readers
  //   length    the number of steps
  //   series    [{kind, label, values}], from the bottom up; kind is a class of plot.css
  //   unit      follows each value, such as "/s"
  //   longUnit  replaces it where there is room, such as " tokens/s"; optional
  //   lines     the number of horizontal lines above zero: 1 or 2
  //   ticks     [{at, label}], where at is from 0 to 1
  //   when      returns the time of a step as text
  //   coverage  optional: "all", "some" or "none" for each step
  draw(data) {
    this.#data = data;
    const coverage = (i) => data.coverage?.[i] ?? "all";
    const value = (s, i) => coverage(i) === "none" ? 0 : s.values[i] ?? 0;
    const base = Array(data.length).fill(0);
    const highest = Math.max(...base.map((_, i) => data.series.reduce((sum, s) => sum + value(s, i), 0)));
    const top = data.lines * Plot.#roundUp(highest / data.lines || 1);

    const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
    svg.setAttribute("viewBox", `0 0 ${data.length} 100`);
    svg.setAttribute("preserveAspectRatio", "none");
    const addPath = (className, d) => {
      const path = svg.appendChild(document.createElementNS(svg.namespaceURI, "path"));
      path.setAttribute("class", className);
      path.setAttribute("d", d);
    };
    for (const s of data.series) {
      const y = (i) => (100 - 100 * base[i] / top).toFixed(1);
      const below = base.map((_, i) => `V${y(i)}H${i}`).reverse().join("");
      base.forEach((_, i) => { base[i] += value(s, i); });
      addPath(s.kind, `M0 100${base.map((_, i) => `V${y(i)}H${i + 1}`).join("")}${below}Z`);
      // The edge keeps a value visible that may be lower or narrower than a pixel, such as a rare denial.
      const faint = (i) => value(s, i) > 0 && (value(s, i) < top / 25 || !value(s, i - 1) && !value(s, i + 1));
      addPath(`${s.kind} edge`, base.map((_, i) => faint(i) ? `M${i} ${y(i)}h1` : "").join(""));
    }
    this.drawing.replaceChildren(...Plot.#axes(data, top), svg, ...Plot.#hatches(data.length, coverage));
    this.area.setAttribute("aria-label", `${data.title}. The highest value is ${Plot.number(highest)}${data.longUnit ?? data.unit}. The arrow keys read each value.`);
    this.#select(this.#at);
  }

  static number(value) {
    return value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });
  }

  static #axes(data, top) {
    const mark = (className, side, part, label) => {
      const e = Plot.#span(className);
      e.style[side] = `${100 * part}%`;
      e.append(Plot.#span("", label));
      return e;
    };
    const marks = data.ticks.map((t) => mark(t.at > 0.95 ? "x last" : t.at < 0.02 ? "x first" : "x", "left", t.at, t.label));
    for (let i = 0; i <= data.lines; i++) {
      const label = (top * i / data.lines).toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 });
      marks.push(mark("y", "top", 1 - i / data.lines, i ? label + data.unit : label));
    }
    return marks;
  }

  // hatches marks each run of steps that are not fully known.
  static #hatches(length, coverage) {
    const all = [];
    for (let from = 0; from < length; from++) {
      if (coverage(from) === "all") continue;
      const e = Plot.#span("lacking");
      let to = from;
      while (to < length && coverage(to) !== "all") to++;
      e.style.left = `${100 * from / length}%`;
      e.style.width = `${100 * (to - from) / length}%`;
      all.push(e);
      from = to;
    }
    return all;
  }

  #clamp(i) { return Math.min(Math.max(i, 0), this.#data.length - 1); }

  // select shows the values of a step, or none for -1.
  #select(i) {
    this.#at = i;
    this.cursor.hidden = this.tip.hidden = i < 0;
    if (i < 0) return;
    const { length, series, when, coverage } = this.#data;
    const unit = this.#data.longUnit ?? this.#data.unit;
    const known = coverage?.[i] ?? "all";
    const lines = known === "none" ? ["No data"] : series.map((s) => {
      const value = s.values[i] ?? 0;
      if (known === "all") return `${s.label}: ${Plot.number(value)}${unit}`;
      return `${s.label}: ${value ? `at least ${Plot.number(value)}${unit}` : "unknown"}`;
    }).reverse();
    this.tip.textContent = [when(i), ...lines, ...(known === "some" ? ["An enforcer's data is missing"] : [])].join("\n");
    const left = `${100 * i / length}%`;
    this.cursor.style.left = this.tip.style.left = left;
    this.cursor.style.width = `${100 / length}%`;
    this.tip.style.transform = `translateX(-${left})`; // stays within the plot at both ends
  }

  // roundUp returns the next round number, for an axis.
  static #roundUp(value) {
    const power = 10 ** Math.floor(Math.log10(value));
    return power * [1, 2, 3, 4, 5, 6, 8, 10].find((n) => n * power >= value * 0.9999);
  }

  static #span(className, text = "") {
    return Object.assign(document.createElement("span"), { className, textContent: text });
  }
}
