// Shows one VIP, node, router or listener in detail.
import { activity, charts, hour } from "./activity.js";
import { write } from "./api.js";
import { comment, question } from "./ask.js";
import { h } from "./dom.js";
import { clusters } from "./kubernetes.js";
import { poolsBehind } from "./model.js";
import { long, mark, table, when } from "./parts.js";
import { link } from "./place.js";
import { checkRemoval } from "./removal.js";
import { figuresTable } from "./traffic.js";
import { many, milliseconds, protocol } from "./words.js";

const missing = (kind, name) => h("p", null, `There is no ${kind} ${name}.`);

export const vip = {
  title: (name) => `VIP ${name}`,
  needs: ["status", "config", "routing"],
  sources: ({ name }) => ({ vip: { path: `/v1/vips/${encodeURIComponent(name)}` } }),
  show({ model, data, name }) {
    const v = model.vips.find((one) => one.name === name);
    if (!v) return missing("VIP", name);
    const told = new Map((data.vip?.nodes ?? []).map((n) => [n.node, n]));
    return [
      h("p", null, mark(v.state, v.word), " ", v.addresses.join(", "), ", mode ", v.mode),
      data.vip?.services?.length > 0 && h("p", null, "Kubernetes Services: ", long(data.vip.services.join(", "))),
      clusters(data.vip?.kubernetes),
      h("h2", null, "Announcements by node"),
      table(["Node", "Announces it", "To", "Reason", "Since"], v.nodes.map((n) => {
        const there = n.selected && !n.silent ? told.get(n.node)?.vip : undefined;
        const reasons = [...new Set([...n.reasons, ...(there?.reasons ?? []).map((r) => r.message), there?.arp?.message].filter(Boolean))];
        const announces = n.state === "ok" || n.state === "part";
        return [
          h("a", { href: link("node", n.node) }, n.node),
          mark(n.state, n.silent ? "unknown" : { ok: "yes", part: "partly", bad: "no", away: "no, as intended" }[n.state]),
          !announces ? "–" : v.mode === "arp" ? "its link" : long(n.routers.join(", ")), long(reasons.join("; ") || "–"),
          there?.since ? when(there.since) : "–",
        ];
      })),
      h("h2", null, "Listeners and pools"),
      v.listeners.length === 0 ? h("p", null, "It has no listener.") : table(["Listener", "Port", "Pools"], v.listeners.map((l) => [
        h("a", { href: link("listener", l.name) }, l.name), `${l.port} ${protocol(l)}`, long([...new Set(poolsBehind(l))].map((p) => [h("a", { href: link("pool", p) }, p), " "])),
      ])),
    ];
  },
};

const sessionHeads = ["State", "Address", "BFD", "Announced", "Since", "Last error"];

function sessionCells(s) {
  if (s.state === "unknown") return [mark("part", s.state), s.address, "–", "–", "–", "the node does not answer"];
  return [
    mark(s.state === "established" ? "ok" : "bad", s.state), s.address,
    s.bfd ? [mark(s.bfd.state === "up" ? "ok" : "part", s.bfd.state), s.bfd.state !== "up" && h("span", { class: "dim long" }, s.bfd.reason)] : "off",
    many(s.announced.length, "address", "addresses"), when(s.since), long(s.state === "established" ? "–" : s.last_error || "–"),
  ];
}

export const node = {
  title: (name) => `Node ${name}`,
  needs: ["status", "config", "problems", "sessions"],
  sources: ({ name }) => ({ figures: hour("node", name) }),
  show(app) {
    const { model, data, name } = app;
    const n = model.nodes.find((one) => one.name === name);
    if (!n) return missing("node", name);
    const sessions = model.sessions.filter((s) => s.node === name), offset = Math.abs(parseFloat(n.clock_offset));
    return [
      h("p", null, mark(n.state, n.word), ` ${n.control_address}`, n.alive && [
        ", ", n.leader ? "leads the cluster" : n.voter ? "votes" : "does not vote", `, runs version ${n.applied_version}, load ${n.load.toFixed(2)} per core`,
        n.software_version && `, Pharos ${n.software_version}`,
        offset > 0.1 && `, clock off by ${milliseconds(offset * 1000)}`,
      ]),
      n.trouble.map((text) => h("p", { class: "trouble" }, text)),
      drainButton(app, n),
      data.figures?.activities[0] && charts(data.figures.activities[0], { of: { node: name } }),
      data.sessions && [
        h("h2", null, "BGP sessions"),
        sessions.length === 0 ? h("p", { class: "dim" }, "none") : table(["Neighbor", ...sessionHeads], sessions.map((s) => [h("a", { href: link("router", s.router) }, s.neighbor), ...sessionCells(s)])),
      ],
    ];
  },
};

// drainButton offers to drain a node, or to bring it back. The API does so for the asked node alone.
function drainButton(app, n) {
  if (!n.alive) return h("p", null, "No heartbeats arrive from it. If only those are lost, it may still serve clients.");
  if (n.leaving || app.owner || !app.may("operate")) return null;
  if (!n.own) return h("p", null, `Only ${n.name} itself can drain ${n.name}: `, h("a", { href: `https://${n.control_address}/ui/${link("node", n.name)}` }, "open its own dashboard"), ".");
  return h("p", null, n.draining ? h("button", { onclick: () => undrain(app, n) }, "Bring it back") : h("button", { onclick: () => drain(app, n) }, "Drain it"));
}

const drain = (app, n) => question({
  title: `Drain ${n.name}?`, button: "Drain", danger: true, fields: [comment()], check: checkRemoval({ node: n.name }),
  text: h("p", null, "It withdraws its VIPs. Open connections have 30 seconds to finish, and are then closed."),
  async act(values) {
    const done = await write("/v1/node:drain", values);
    app.refresh();
    return { state: done.cut > 0 ? "part" : "ok", text: `${n.name} was drained: ${many(done.finished, "connection")} finished, ${done.cut} were cut.` };
  },
});

const undrain = (app, n) => question({
  title: `Bring ${n.name} back?`, button: "Bring back", fields: [comment()], text: h("p", null, "It announces its VIPs again, and gets its share of the traffic."),
  async act(values) {
    await write("/v1/node:undrain", values);
    app.refresh();
    return `${n.name} was brought back, and announces its VIPs once it is ready.`;
  },
});

export const router = {
  title: (name) => `Router ${name}`,
  needs: ["status", "config", "sessions"],
  show({ model, data, name }) {
    const r = model.routers.find((one) => one.name === name);
    if (!r) return data.sessions && missing("router", name);
    return [
      h("p", null, mark(r.state, r.word), ` AS ${r.asn}`),
      table(["Node", ...sessionHeads], r.sessions.map((s) => [h("a", { href: link("node", s.node) }, s.node), ...sessionCells(s)])),
    ];
  },
};

export const listener = {
  title: (name) => `Listener ${name}`,
  needs: ["status", "config"],
  sources: ({ name }) => ({ figures: hour("listener", name), routes: activity({ kind: "route", names: name, last: "1h", history: true, limit: 100 }) }),
  show: ({ model, data, name }) => !model.config.listeners?.some((l) => l.name === name) ? missing("listener", name) : [
    data.figures && (data.figures.activities[0] ? charts(data.figures.activities[0], { of: { listener: name } }) : h("p", null, "It has had no traffic in the last hour.")),
    data.routes?.activities.length > 0 && [h("h2", null, "Routes"), figuresTable("route", "1h", data.routes)],
  ],
};
