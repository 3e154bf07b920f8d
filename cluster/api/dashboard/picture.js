// Draws the cluster: routers, nodes, VIPs and pools, with lines for who announces what, and what is behind it.
import { h, redraw } from "./dom.js";
import { matches } from "./model.js";
import { mark } from "./parts.js";
import { link } from "./place.js";
import { list, protocol, rate } from "./words.js";

const most = 10; // things in a column that are shown one by one
const whole = new Set(); // columns that the user wants to see as a whole

export function picture(m, wanted, errors) {
  const match = wanted.trim(), has = (...texts) => matches(wanted, ...texts);
  const poolHas = (p) => has(p.name, ...p.servers.flatMap((s) => [s.id, s.endpoint]));
  const vipHas = (v) => has(v.name, ...v.addresses);
  // What belongs to a thing that was found is shown as well.
  const vips = m.vips.filter((v) => vipHas(v) || match && v.pools.some((name) => m.pools.some((p) => p.name === name && poolHas(p))));
  const pools = m.pools.filter((p) => poolHas(p) || match && p.vips.some((name) => m.vips.some((v) => v.name === name && vipHas(v))));
  const listeners = m.listeners && m.listeners.filter((l) => has(l.name) || pools.some((p) => l.pools.includes(p.name)));

  const hot = pools.map((p) => (errors.get(p.name) > 0 ? { ...p, card: "bad", errors: errors.get(p.name) } : p));
  const columns = [
    column("Routers", "router", m.routers, routerCard),
    column("Nodes", "node", m.nodes, nodeCard),
    listeners ? column("Listeners", "listener", listeners, listenerCard) : column("VIPs", "vip", vips, vipCard),
    column("Pools", "pool", hot, poolCard),
  ];
  const at = (kind, name) => columns.find((c) => c.kind === kind).ids.get(name);
  const lines = new Map();
  const join = (a, b, state) => {
    if (a && b) lines.set(`${a}|${b}`, worse(lines.get(`${a}|${b}`), state));
  };
  for (const s of m.sessions) join(at("router", s.router), at("node", s.node), { established: "ok", unknown: "part" }[s.state] ?? "bad");
  for (const v of vips) {
    for (const n of v.nodes) if (n.state !== "away") join(at("node", n.node), at("vip", v.name), n.state);
    for (const pool of v.pools) join(at("vip", v.name), at("pool", pool), m.pools.find((p) => p.name === pool)?.state);
  }
  for (const l of listeners || []) for (const pool of l.pools) join(at("listener", l.name), at("pool", pool), m.pools.find((p) => p.name === pool)?.state);
  return h("div", { key: "picture", class: m.routers.length > 0 ? "picture" : "picture routerless", "data-lines": JSON.stringify([...lines]) },
    h("svg", { key: "lines", class: "lines", "aria-hidden": "true" }),
    columns.map((c) => (c.kind !== "router" || m.routers.length > 0) && c.content));
}

const order = ["ok", "away", "part", "bad"];
const worse = (a, b) => (order.indexOf(a) > order.indexOf(b) ? a : b);

// column shows things one by one. If there are too many, those without trouble stand together in one card.
function column(title, kind, things, card) {
  const stateOf = (t) => t.card ?? t.state;
  const ill = (t) => stateOf(t) === "bad" || stateOf(t) === "part";
  let shown = things;
  if (things.length > most && !whole.has(kind)) {
    const urgent = things.filter(ill).sort((a, b) => order.indexOf(stateOf(b)) - order.indexOf(stateOf(a)));
    shown = urgent.slice(0, most);
  }
  const first = new Set(shown), rest = things.filter((t) => !first.has(t)), more = rest.filter(ill).length;
  const ids = new Map(things.map((t) => [t.name, `${kind}:${first.has(t) ? t.name : ""}`]));
  const toggle = () => { if (!whole.delete(kind)) whole.add(kind); redraw(); };
  const content = h("section", { key: kind, class: "column" },
    h("h2", null, title, h("span", { class: "count" }, things.length), whole.has(kind) && things.length > most && h("button", { onclick: toggle }, "Show fewer")),
    things.length === 0 && h("p", { class: "dim" }, "none"),
    shown.map((t) => h("a", { key: t.name, class: `card ${stateOf(t)}`, href: link(kind, t.name), "data-id": `${kind}:${t.name}` }, card(t))),
    rest.length > 0 && h("button", { key: "", class: `card ${more ? "part" : "ok"}`, "data-id": `${kind}:`, onclick: toggle },
      h("b", null, `${rest.length} ${shown.length > 0 ? "more " : ""}${kind === "vip" ? title : title.toLowerCase()}`), mark(more ? "part" : "ok", more ? `${more} of them with problems` : "all healthy"), h("span", { class: "dim" }, "Show them")));
  return { kind, content, ids };
}

const routerCard = (r) => [h("b", null, r.name), h("span", { class: "dim" }, `AS ${r.asn}`), mark(r.state, r.word)];

const nodeCard = (n) => [
  h("b", null, n.name), h("span", { class: "dim" }, n.control_address.replace(/:\d+$/, "")), mark(n.state, n.leader && n.alive ? `${n.word}, leads` : n.word),
  n.trouble.map((text) => h("span", { class: "why" }, text)),
];

function vipCard(v) {
  // Nodes with the same reasons stand together.
  const why = new Map();
  for (const n of v.nodes) {
    if (n.state === "ok" || n.state === "away") continue;
    const text = `${n.silent ? "" : v.mode === "arp" ? "cannot hold it: " : "not announced: "}${n.reasons.join("; ")}`;
    why.set(text, [...(why.get(text) ?? []), n.node]);
  }
  return [
    h("b", null, v.name), h("span", { class: "dim" }, list(v.addresses, 2)), mark(v.state, v.word),
    [...why].map(([text, nodes]) => h("span", { class: "why" }, `${list(nodes)}: ${text}`)),
  ];
}

const listenerCard = (l) => [h("b", null, l.name), h("span", { class: "dim" }, l.port ? `${protocol(l)}, port ${l.port}` : "shared")];

const squares = 40;

function poolCard(p) {
  return [
    h("b", null, p.name), mark(p.state, p.word), p.errors > 0 && h("span", { class: "mark bad" }, `${rate(p.errors)} errors/s in the last minute`),
    p.servers.length <= squares && h("span", { class: "servers", "aria-hidden": "true" }, p.servers.map((s) => h("i", { class: s.state, title: `${s.name}: ${s.word}` }))),
  ];
}

// drawLines connects the cards. It needs their places, so it runs when the page has them.
export function drawLines() {
  const box = document.querySelector(".picture");
  const svg = box?.querySelector(".lines");
  if (!svg) return;
  const frame = box.getBoundingClientRect();
  const cards = new Map([...box.querySelectorAll("[data-id]")].map((card) => [card.dataset.id, card.getBoundingClientRect()]));
  const paths = [];
  for (const [key, state] of JSON.parse(box.dataset.lines)) {
    const [a, b] = key.split("|"), from = cards.get(a), to = cards.get(b);
    if (!from || !to || from.right > to.left) continue; // on a phone, the columns stand below one another
    const x1 = from.right - frame.left, x2 = to.left - frame.left, middle = (x1 + x2) / 2;
    const y1 = from.top + Math.min(22, from.height / 2) - frame.top, y2 = to.top + Math.min(22, to.height / 2) - frame.top;
    const path = document.createElementNS(svg.namespaceURI, "path");
    path.setAttribute("d", `M${x1} ${y1}C${middle} ${y1} ${middle} ${y2} ${x2} ${y2}`);
    path.setAttribute("class", state ?? "ok");
    path.dataset.ends = key;
    paths.push(path);
  }
  svg.replaceChildren(...paths);
  const now = box.querySelector("[data-id]:hover") ?? box.querySelector("[data-id]:focus");
  if (now) light({ target: now });
}

// light shows which lines end at the card that has the pointer or the focus.
export function light(event) {
  const id = event.target.closest?.("[data-id]")?.dataset.id;
  for (const path of document.querySelectorAll(".lines path")) {
    path.classList.toggle("lit", id !== undefined && path.dataset.ends.split("|").includes(id));
  }
}
