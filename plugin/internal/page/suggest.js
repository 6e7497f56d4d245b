
// Draws the clients' peaks in each period, with a line for each candidate's limit. The steps are round numbers, so
// the axis is nearly logarithmic, and each limit lies at the right edge of a step.

const candidates = JSON.parse(document.querySelector("#total").dataset.candidates);

// limitLine returns a line at a part of a plot's width. Labels are in different rows, because limits may be close.
function limitLine(candidate, limit, at, row) {
  const line = document.createElement("span");
  line.className = "limit";
  line.classList.toggle("chosen", candidate.chosen);
  line.classList.toggle("early", at < 0.5);
  line.style.left = `${100 * at}%`;
  line.style.top = `${-1.1 * (row + 1)}rem`;
  line.appendChild(document.createElement("span")).textContent = `${Plot.number(limit)} (headroom ${candidate.headroom})`;
  return line;
}

for (const element of document.querySelectorAll(".peaks")) {
  const steps = JSON.parse(element.dataset.steps);
  const edge = (i) => (i + 1) / steps.length;
  const when = (i) => {
    const [from, to] = [(steps[i - 1]?.upTo ?? 0) + 1, steps[i].upTo].map(Plot.number);
    return `${from === to ? to : `${from} to ${to}`} per ${element.dataset.name}`;
  };
  const plot = new Plot();
  element.append(plot.element);
  candidates.forEach((candidate, row) => {
    const limit = candidate.limits[element.dataset.period];
    if (limit) plot.area.append(limitLine(candidate, limit, edge(steps.findIndex((s) => s.upTo === limit)), row));
  });
  const labelWidth = 50; // pixels
  new ResizeObserver(() => {
    const every = Math.ceil(steps.length / Math.max(2, plot.area.clientWidth / labelWidth));
    plot.draw({
      title: `Clients by their peaks per ${element.dataset.name}`, length: steps.length, unit: "", lines: 2, when,
      ticks: steps.map((s, i) => ({ at: edge(i), label: s.upTo.toLocaleString("en", { notation: "compact" }) })).filter((_, i) => i % every === 0),
      series: [
        { kind: "browsers", label: "Browsers", values: steps.map((s) => s.browsers) },
        { kind: "others", label: "Others", values: steps.map((s) => s.others) },
      ],
    });
  }).observe(element);
}
