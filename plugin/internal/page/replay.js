
// Draws each element that has a series of the replay. Times are in milliseconds, and shown in UTC.

const axis = document.querySelector("#total").dataset;
const start = Number(axis.start);
const step = 1000 * Number(axis.step);
const [second, minute, hour, day] = [1000, 60_000, 3_600_000, 86_400_000];

const date = (t) => new Date(t).toLocaleDateString("en", { month: "short", day: "numeric", timeZone: "UTC" });
const time = (t, seconds) => new Date(t).toISOString().slice(11, seconds ? 19 : 16);

// ticks returns up to a number of round times within a duration.
function ticks(duration, most) {
  const round = [...[1, 2, 5, 10, 15, 30].flatMap((n) => [n * second, n * minute]), ...[1, 2, 3, 6, 12].map((n) => n * hour)];
  const every = round.sort((a, b) => a - b).find((d) => duration / d <= most) ?? day * Math.ceil(duration / most / day);
  const all = [];
  for (let t = Math.ceil(start / every) * every; t <= start + duration; t += every) {
    all.push({ at: (t - start) / duration, label: t % day === 0 && every >= minute ? date(t) : time(t, every < minute) });
  }
  return all;
}

function when(i) {
  const from = start + i * step;
  const seconds = step % minute !== 0;
  if (step >= day) return `${date(from)}, ${time(from)} to ${date(from + step)}, ${time(from + step)}`;
  return `${date(from)}, ${time(from, seconds)} to ${time(from + step, seconds)}`;
}

for (const element of document.querySelectorAll(".series")) {
  const { requests, denied } = JSON.parse(element.dataset.series);
  const plot = new Plot();
  element.append(plot.element);
  const labelWidth = 90; // pixels
  new ResizeObserver(() => plot.draw({
    title: "Admitted and denied requests over time", length: requests.length, unit: "", lines: 2, when,
    ticks: ticks(requests.length * step, Math.max(2, plot.area.clientWidth / labelWidth)),
    series: [
      { kind: "admitted", label: "Admitted", values: requests.map((n, i) => n - denied[i]) },
      { kind: "denied", label: "Denied", values: denied },
    ],
  })).observe(element);
}
