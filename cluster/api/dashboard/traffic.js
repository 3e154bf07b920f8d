// Shows what the cluster did in the last hour, and which of its parts did most.
import { charts, hour } from "./activity.js";
import { small } from "./chart.js";
import { h } from "./dom.js";
import { link } from "./picture.js";
import { bytes, milliseconds, rate } from "./words.js";

let kind = "pool", by = "requests", last = "1h";

export const traffic = {
  title: "Traffic",
  needs: ["status"],
  sources: () => ({ cluster: hour("cluster", null, last), parts: ["/v1/activity", { kind, by, last, history: true, limit: 50 }] }),
  show({ data, refresh }) {
    const choose = (label, value, options, set) => h("label", null, h("span", null, label), h("select", { value, onchange: (e) => { set(e.target.value); refresh(); } },
      Object.entries(options).map(([v, text]) => h("option", { value: v }, text))));
    const parts = data.parts?.activities ?? [];
    return [
      h("div", { key: "time", class: "bar" }, choose("Time", last, { "5m": "last 5 minutes", "1h": "last hour" }, (v) => { last = v; })),
      data.cluster && charts(data.cluster.activities[0]),
      h("h2", null, "By part"),
      h("div", { key: "parts", class: "bar" },
        choose("Of", kind, { node: "nodes", listener: "listeners", route: "routes", pool: "pools", server: "servers" }, (v) => { kind = v; }),
        choose("Most", by, { requests: "requests", errors: "errors", refusals: "refusals", connections: "connections", bytes: "bytes", latency: "latency" }, (v) => { by = v; })),
      h("table", { key: kind, class: "wide" },
        h("thead", null, h("tr", null, ["Name", "Requests/s", "", "Errors/s", "Refused/s", "95 % within", "Bytes/s"].map((t) => h("th", { scope: "col" }, t)))),
        h("tbody", null, parts.map((a) => {
          const f = a.figures, [of] = a.name.split("/");
          const href = link({ route: "listener", server: "pool" }[kind] ?? kind, of);
          return h("tr", { key: a.name },
            h("th", { scope: "row" }, h("a", { href }, a.name)),
            h("td", { "data-label": "Requests/s" }, rate(f.requests)),
            h("td", { "data-label": "" }, small(a.history.map((m) => m.figures.requests), "first")),
            h("td", { "data-label": "Errors/s" }, h("span", { class: f.errors > 0 ? "mark bad" : "" }, rate(f.errors))),
            h("td", { "data-label": "Refused/s" }, rate(f.refusals)),
            h("td", { "data-label": "95 % within" }, milliseconds(f.p95_ms)),
            h("td", { "data-label": "Bytes/s" }, bytes(f.bytes_in + f.bytes_out)));
        }))),
      parts.length === 0 && h("p", { class: "dim" }, "There are none."),
    ];
  },
};
