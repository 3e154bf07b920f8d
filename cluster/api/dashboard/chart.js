// Draws figures over time as SVG. The numbers also stand beside it as text, for those who cannot see it.
import { h, redraw } from "./dom.js";
import { clock } from "./words.js";

const width = 600, height = 120;

let pointed = null; // the title of the chart and the time that the user points at, or has touched

function release() {
  if (pointed) redraw();
  pointed = null;
}

// A touch that becomes a scroll is canceled. A touch on a chart points again after this.
for (const type of ["pointerdown", "pointercancel", "hashchange"]) addEventListener(type, release, { capture: true });

// chart shows lines over the same time. Each has a name, which may have an href, a class for its color, and values: [time, number]
// each, for a period of the length that step names. spans are times to point out, such as those of a fault.
export function chart({ title, lines, write, step, spans = [] }) {
  const all = lines.flatMap((l) => l.values), times = lines[0].values.map(([t]) => t);
  const from = Math.min(...times), to = Math.max(...times, ...spans.map((s) => s.to));
  const top = round(Math.max(...all.map(([, v]) => v), 0));
  const x = (t) => (((t - from) / Math.max(to - from, 1)) * width).toFixed(1);
  const y = (v) => (height - (v / top) * (height - 4)).toFixed(1);
  const path = (values) => values.map(([t, v], i) => `${i ? "L" : "M"}${x(t)} ${y(v)}`).join("");
  const distance = (i) => Math.abs(times[i] - pointed.time);
  const chosen = pointed?.title === title && times.length > 0;
  const at = chosen ? times.reduce((best, _, i) => (distance(i) < distance(best) ? i : best), 0) : times.length - 1;
  const point = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    pointed = { title, time: from + ((event.clientX - box.left) / box.width) * (to - from) };
    redraw();
  };
  // A finger leaves when it is lifted, and its choice must stay readable.
  const leave = (event) => { if (event.pointerType === "mouse") release(); };
  return h("figure", { class: "chart" },
    h("figcaption", null, h("p", null, h("b", null, title), " ", h("span", { class: "dim at" }, chosen ? `${step} from ${clock(times[at])}` : `latest ${step}`)),
      lines.map((l) => h("span", { class: `key ${l.class}` }, l.href ? h("a", { href: l.href }, l.name) : l.name, " ", h("output", null, at < 0 ? "–" : write(l.values[at][1]))))),
    lines[0].values.length < 2 ? h("p", { class: "dim" }, "There is not enough data for a chart yet.") : h("div", { class: "plot" },
      h("span", { class: "top" }, write(top)),
      h("svg", { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", role: "img", "aria-label": describe(title, lines, write), onpointerdown: point, onpointermove: point, onpointerleave: leave },
        spans.filter((s) => s.to > from).map((s) => h("rect", { class: "span", x: x(Math.max(s.from, from)), y: 0, width: Math.max(2, x(Math.min(s.to, to)) - x(Math.max(s.from, from))), height }, h("title", null, s.name))),
        [1, 2, 3].map((i) => h("path", { class: "grid", d: `M0 ${(height * i) / 4}H${width}` })),
        chosen && h("path", { class: "cursor", d: `M${x(times[at])} 0V${height}` }),
        lines.map((l) => [l.filled && l.values.length > 1 && h("path", { class: `area ${l.class}`, d: `${path(l.values)}V${height}H${x(l.values[0][0])}Z` }), h("path", { class: `line ${l.class}`, d: path(l.values) })])),
      h("span", { class: "ends" }, h("time", null, clock(from, false)), h("time", null, clock(to, false)))));
}

// small shows one line without any words.
export function small(values, style) {
  const top = Math.max(...values, 1e-9);
  const d = values.map((v, i) => `${i ? "L" : "M"}${((i / Math.max(values.length - 1, 1)) * 100).toFixed(1)} ${(23 - (v / top) * 22).toFixed(1)}`).join("");
  return h("svg", { class: "small", viewBox: "0 0 100 24", preserveAspectRatio: "none", "aria-hidden": "true" }, h("path", { class: `line ${style}`, d }));
}

const describe = (title, lines, write) => `${title}: ${lines.map((l) => `${l.name} between ${write(Math.min(...l.values.map(([, v]) => v)))} and ${write(Math.max(...l.values.map(([, v]) => v)))}`).join(", ")}`;

// round returns the next number that is good for an axis.
function round(v) {
  if (v <= 0) return 1;
  const unit = 10 ** Math.floor(Math.log10(v));
  return [1, 1.5, 2, 3, 5, 7.5, 10].find((n) => n * unit >= v) * unit;
}
