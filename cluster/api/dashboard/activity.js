// Shows the last hour: rates, errors and latency.
import { chart } from "./chart.js";
import { h } from "./dom.js";
import { logLink } from "./place.js";
import { bytes, clock, list, milliseconds, rate } from "./words.js";

// activity is the source for the figures that a query asks for.
export const activity = (query) => ({ path: "/v1/activity", query });

// hour is the source for the last hour of something.
export const hour = (kind, names, last = "1h") => activity({ kind, last, history: true, ...(names && { names }) });

// errorRate shows a rate of errors, which links to their requests. of has the log's filters for the object and the period.
export const errorRate = (n, of) => h("a", { class: n > 0 && "mark bad", href: logLink({ status: "error", ...of }) }, rate(n));

// charts shows how one object did: an element of "activities". last is the period that was asked for, and of has the log's
// filter for the object.
export function charts(one, { last = "1h", spans, of } = {}) {
  const moments = one?.history ?? [];
  const step = last === "5m" ? "10 s" : "minute";
  const line = (name, style, pick, filled) => ({ name, class: style, filled, values: moments.map((m) => [Date.parse(m.time), pick(m.figures)]) });
  const linked = (status, l) => ({ ...l, href: logLink({ status, ...of, last }) });
  const plot = (title, write, ...lines) => chart({ title, write, step, spans, lines });
  return [
    h("div", { class: "charts" },
      plot("Requests per second", rate, line("all", "first", (f) => f.requests, true)),
      plot("Failures per second", rate, linked("error", line("errors", "bad", (f) => f.errors, true)), linked("4xx", line("4xx", "third", (f) => f.client_errors)),
        line("refused", "second", (f) => f.refusals)),
      plot("Response time", milliseconds, line("median", "first", (f) => f.median_ms), line("95 %", "second", (f) => f.p95_ms), line("99 %", "third", (f) => f.p99_ms)),
      plot("Bytes per second", bytes, line("to clients", "first", (f) => f.bytes_out, true), line("from clients", "second", (f) => f.bytes_in))),
    gaps(one),
  ];
}

// gaps says which nodes have no record of a part of a history.
export function gaps(one) {
  const partial = (one?.history ?? []).filter((m) => m.missing?.length > 0);
  if (partial.length === 0) return null;
  const nodes = [...new Set(partial.flatMap((m) => m.missing))];
  return h("p", { class: "dim" }, `The history lacks the figures of ${list(nodes)} for times between ${clock(partial[0].time, false)} and ${clock(partial.at(-1).time, false)}.`);
}
