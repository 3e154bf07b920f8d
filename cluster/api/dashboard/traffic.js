// Shows what the cluster did in the last hour, and which of its parts did most.
import { activity, charts, errorRate, hour } from "./activity.js";
import { small } from "./chart.js";
import { h } from "./dom.js";
import { choice, cut, find, table } from "./parts.js";
import { link, logLink } from "./place.js";
import { bytes, milliseconds, rate } from "./words.js";

const periods = { "1h": "last hour", "5m": "last 5 minutes" };
const kinds = { pool: "pools", node: "nodes", listener: "listeners", route: "routes", server: "servers" };
const orders = { requests: "requests", errors: "errors", client_errors: "4xx responses", refusals: "refusals", connections: "connections", bytes: "bytes", latency: "latency" };

export const traffic = {
  title: "Traffic",
  needs: [],
  settings: { last: periods, kind: kinds, by: orders, find: "" },
  sources: ({ settings: { last, kind, by, find } }) => ({
    cluster: hour("cluster", null, last),
    parts: { ...activity({ kind, by, last, contains: find.trim().toLowerCase(), history: true, limit: 50 }), keep: `${kind} ${last}` },
  }),
  show(app) {
    const { data, settings: { last, kind } } = app;
    return [
      h("div", { key: "time", class: "bar" }, choice(app, "Time", "last", periods)),
      data.cluster && charts(data.cluster.activities[0], { last }),
      h("h2", { key: "by" }, "By part"),
      h("div", { key: "parts", class: "bar" }, choice(app, "Of", "kind", kinds), choice(app, "Most", "by", orders), find(app, "name")),
      data.parts && figuresTable(kind, last, data.parts),
    ];
  },
};

// figuresTable lists the objects of an answer about activity.
export function figuresTable(kind, last, { activities, all }) {
  if (activities.length === 0) return h("p", { class: "dim" }, "There are none.");
  const row = ({ name, figures: f, history }) => Object.assign([
    h("a", { href: link({ route: "listener", server: "pool" }[kind] ?? kind, name.split("/")[0]) }, name),
    rate(f.requests), small(history.map((m) => m.figures.requests), "first"), errorRate(f.errors, { [kind]: name, last }),
    h("a", { href: logLink({ status: "4xx", [kind]: name, last }) }, rate(f.client_errors)), rate(f.refusals), milliseconds(f.p95_ms), bytes(f.bytes_in + f.bytes_out),
  ], { key: name });
  return [
    h("p", { class: "dim caption" }, `Averages and percentiles of the ${periods[last]}.`, kind === "route" && " The row (none) has the requests that no route takes."),
    table(["Name", "Requests/s", "", "Errors/s", "4xx/s", "Refused/s", "95 % within", "Bytes/s"], activities.map(row)),
    cut(activities.length, all, kinds[kind]),
  ];
}
