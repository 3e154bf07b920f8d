// The first view: what is wrong, how much there is to do, and the picture of the cluster.
import { activity, gaps, hour } from "./activity.js";
import { small } from "./chart.js";
import { h } from "./dom.js";
import { clusters } from "./kubernetes.js";
import { matches } from "./model.js";
import { cut, find, mark } from "./parts.js";
import { picture } from "./picture.js";
import { link, logLink } from "./place.js";
import { clock, list, many, milliseconds, rate } from "./words.js";

export const overview = {
  title: "Overview",
  needs: ["status", "config", "problems", "servers", "routing", "sessions"],
  settings: { find: "" },
  sources: () => ({
    cluster: hour("cluster"), present: activity({}), pools: activity({ kind: "pool", by: "errors", last: "1m", limit: 1000 }), faults: { path: "/v1/faults" },
  }),
  show(app) {
    const { model, data, fresh, settings } = app;
    const errors = new Map((data.pools?.activities ?? []).map((a) => [a.name, a.figures.errors]));
    return [
      news(model, errors, data.faults, fresh),
      tiles(data.cluster?.activities[0], data.present?.activities[0]?.figures),
      h("div", { key: "bar", class: "bar" },
        find(app, "VIP, address, pool or server"),
        h("p", { class: "legend dim" }, Object.entries({ ok: "healthy", part: "degraded", bad: "failing", away: "out of service" }).map(([state, word]) => mark(state, word)))),
      foundServers(model, settings.find),
      picture(model, settings.find, errors),
      clusters(model.status.kubernetes),
      gaps(data.cluster?.activities[0]),
    ];
  },
};

// news lists what needs somebody's attention, the most urgent first.
function news(m, errors, faults, fresh) {
  const found = [];
  const tell = (state, text, href, requests) => found.push({ state, text, href, requests });
  if (faults?.drill) tell("bad", `The drill ${faults.drill} runs, by ${faults.by}.`, "#/drills"); // It comes first, since it explains the others.
  for (const v of m.vips) {
    const does = v.mode === "arp" ? "holds" : "announces";
    if (v.state === "bad") tell("bad", `No node ${v.nodes.some((n) => n.silent) ? "that answers " : ""}${does} the VIP ${v.name}.`, link("vip", v.name));
    const absent = v.nodes.filter((n) => !n.silent && (n.state === "bad" || n.state === "part")).map((n) => n.node);
    if (v.state === "part" && absent.length > 0) tell("part", `${v.name} is not fully announced by ${list(absent)}.`, link("vip", v.name));
  }
  for (const n of m.nodes) if (n.state === "bad") tell("bad", n.alive ? `${n.name} does not answer.` : `${n.name} is down.`, link("node", n.name));
  for (const p of m.pools) {
    const n = errors.get(p.name);
    if (n > 0) tell("bad", `${p.name} had ${rate(n)} errors/s in the last minute.`, link("pool", p.name), logLink({ status: "error", pool: p.name, last: "5m" }));
    const failing = p.servers.filter((s) => s.state === "bad" || s.state === "part");
    if (failing.length > 0) tell(p.usable === 0 ? "bad" : "part", `${p.name}: ${list(failing.map((s) => s.name))} ${failing.length === 1 ? "is" : "are"} not healthy.`, link("pool", p.name));
    else if (p.state === "bad" && p.used) tell("bad", `${p.name} has no usable server.`, link("pool", p.name));
  }
  for (const k of m.status.kubernetes ?? []) {
    if (!k.current) tell("bad", `The data of Kubernetes cluster ${k.name} is not current: ${k.failure}`, "#/");
    if (k.problems.length > 0) tell("part", `Kubernetes cluster ${k.name}: ${k.problems[0]}`, "#/");
  }
  for (const r of m.routers) if (r.state !== "ok") tell("part", `${r.name}: ${r.word}.`, link("router", r.name));
  for (const n of m.nodes) {
    if (n.state === "part") tell("part", `${n.name} is not ready.`, link("node", n.name));
    if (n.state === "away") tell("away", `${n.name} is ${n.word}.`, link("node", n.name));
    for (const text of n.trouble) tell("part", `${n.name}: ${text}`, link("node", n.name));
  }
  const versions = Map.groupBy(m.nodes.filter((n) => n.alive && n.software_version), (n) => n.software_version);
  if (versions.size > 1) {
    const where = [...versions].map(([version, nodes]) => `${version} on ${list(nodes.map((n) => n.name))}`);
    tell("away", `The cluster is mixed: Pharos ${where.join("; ")}.`, "#/");
  }
  for (const t of [m.status.trial, ...m.status.owner_trials ?? []].filter(Boolean)) {
    tell("away", `${t.owner ? `A change for owner ${t.owner}` : `Version ${t.version} of the configuration`} is on trial on ${t.canary || "all nodes"} until ${clock(t.ends)}.`, "#/history");
  }
  if (found.length === 0) {
    return h("p", { key: "news", class: "news" }, fresh.complete ? mark("ok", "All is well.") : mark("part", "The state is not fully known."), " ",
      h("span", { class: "dim" }, `${many(m.nodes.length, "node")}, ${m.listeners ? many(m.listeners.length, "listener") : many(m.vips.length, "VIP")}, ${many(m.pools.length, "pool")}, version ${m.status.version}`));
  }
  const order = { bad: 0, part: 1, away: 2 };
  found.sort((a, b) => order[a.state] - order[b.state]);
  const few = 5, most = 100;
  const item = (f) => h("li", { class: `mark ${f.state}` }, h("a", { href: f.href }, f.text), f.requests && [" ", h("a", { href: f.requests }, "Show the requests")]);
  return h("section", { key: "news", class: "news", "aria-label": "What needs attention" },
    h("ul", null, found.slice(0, few).map(item)),
    found.length > few && h("details", null, h("summary", null, `${found.length - few} more`), h("ul", null, found.slice(few, most).map(item)), cut(most, found.length, "problems")));
}

// foundServers links to the servers that a search finds.
function foundServers(m, text) {
  const most = 10;
  const found = text.trim() === "" ? [] : m.pools.flatMap((p) => p.servers).filter((s) => matches(text, s.id, s.endpoint));
  return found.length > 0 && h("section", { key: "found", class: "news", "aria-label": "Servers that were found" },
    h("ul", null, found.slice(0, most).map((s) => h("li", { key: s.id }, h("a", { href: link("pool", s.pool, { find: s.id }) }, s.id), ` ${s.endpoint} `, mark(s.state, s.word)))),
    found.length > most && h("a", { href: `#/servers?${new URLSearchParams({ find: text })}` }, `All ${many(found.length, "server")}`));
}

// tiles shows the cluster's figures of now, each with its last hour if the nodes keep it. The tiles are there before the
// figures come, so that the picture below them does not move just when somebody clicks on it.
function tiles(cluster, f) {
  const past = (pick) => cluster?.history.map((m) => pick(m.figures)) ?? [];
  const tile = (name, href, value, pick, style) => h("a", { class: "tile", href }, h("span", { class: "dim" }, name), h("b", null, value ?? "–"), pick && small(past(pick), style));
  return [
    h("nav", { key: "tiles", class: "tiles", "aria-label": "Traffic" },
      tile("requests/s", "#/traffic", f && rate(f.requests), (x) => x.requests, "first"),
      tile("errors/s", logLink({ status: "error", last: "1h" }), f && rate(f.errors), (x) => x.errors, "bad"),
      tile("95 % within", "#/traffic", f && milliseconds(f.p95_ms), (x) => x.p95_ms, "second"),
      tile("open connections", "#/connections", f?.open.toLocaleString("en"))),
    h("p", { key: "period", class: "dim caption" }, "Numbers: the last 10 to 20 seconds. Lines: the last hour."),
  ];
}
