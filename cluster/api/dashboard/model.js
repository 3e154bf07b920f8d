// Puts the answers of the API together: who announces what, and which servers are behind it.
import { list, many } from "./words.js";

// What each answer is called here, and where it is from. A view names those that it needs.
export const sources = {
  status: { path: "/v1/status" },
  config: { path: "/v1/config", query: { all_owners: true }, keep: true },
  problems: { path: "/v1/members", query: { problems: true } },
  servers: { path: "/v1/servers" },
  routing: { path: "/v1/routing", query: { brief: true } },
  // A page with one announcement has all sessions, and is short.
  sessions: { path: "/v1/routing", query: { page_size: 1 } },
};

// matches reports whether a search finds one of some texts.
export const matches = (search, ...texts) => texts.some((t) => t.toLowerCase().includes(search.trim().toLowerCase()));

// Reasons by which a node is not meant to announce a VIP. Nothing is wrong then.
const meant = new Set(["node_not_selected", "neighbor_not_selected", "family_by_other_session", "held-by-other"]);

// What is said of a thing as long as no node has answered. It must not look like an outage.
const unknown = { state: "part", word: "not known yet" };

// model returns what is known of the cluster. Answers that are missing leave their part empty. The heartbeat is the newest
// answer, so nothing that a node said counts once that reports it down.
export function model(raw) {
  const status = raw.status ?? { node: {}, version: 0 };
  const config = raw.config ?? {};
  const asked = new Map((raw.problems?.members ?? []).map((m) => [m.name, m]));
  const nodes = (raw.members?.members ?? []).map((m) => nodeOf(m, asked.get(m.name), status));
  const names = nodes.map((n) => n.name), down = new Set(nodes.filter((n) => !n.alive).map((n) => n.name));
  const byNode = (answer) => (answer?.nodes ?? []).map((n) => ({ ...n, silence: down.has(n.node) ? "the node is down" : n.error && "the node does not answer" }));
  const sessions = byNode(raw.sessions).flatMap((n) => sessionsOf(n, config).map((s) => ({ ...s, node: n.node, router: routerOf(s.neighbor, names) })));
  const pools = poolsOf(config, raw.servers?.servers.map((s) => serverOf({ ...s, nodes: s.nodes.filter((n) => !down.has(n.node)) })));
  const routing = byNode(raw.routing).map((n) => ({ ...n, announcements: Map.groupBy(n.silence ? [] : announcements(n), (a) => a.vip) }));
  const vips = (config.vips ?? []).map((v) => vipOf(v, config, routing, names));
  for (const vip of vips) for (const name of vip.pools) pools.get(name)?.vips.push(vip.name);
  // An owner's configuration has no VIPs, and a shared listener in it has no port.
  const listeners = status.owner && (config.listeners ?? []).map((l) => ({ ...l, state: "", pools: [...new Set(poolsBehind(l))] }));
  for (const name of (listeners || vips).flatMap((entry) => entry.pools)) if (pools.has(name)) pools.get(name).used = true;
  return { status, config, nodes, sessions, routers: routersOf(sessions), vips, listeners, pools: [...pools.values()] };
}

// nodeOf joins a member's heartbeat with what it has said when it was asked.
function nodeOf(m, asked, status) {
  const node = { ...m, own: status.node.name === m.name, state: "ok", word: "ready", trouble: [] };
  if (!m.alive) return { ...node, state: "bad", word: "down" };
  if (asked?.alive && asked.error) Object.assign(node, { state: "bad", word: "does not answer" });
  else if (m.draining && (!asked?.draining || asked.leaving)) Object.assign(node, { state: "away", word: `draining${asked?.leaving ? `, with ${many(asked.connections, "open connection")}` : ""}`, leaving: true });
  else if (m.draining) Object.assign(node, { state: "away", word: "drained" });
  else if (!m.ready) Object.assign(node, { state: "part", word: "not ready" });
  if (m.needs_upgrade) node.trouble.push("This node needs an upgrade: it cannot read an entry of the cluster's log.");
  if (m.log_failed) node.trouble.push("This node cannot use its Raft log, so it does not vote.");
  if (m.applied_version < status.version) node.trouble.push(`It runs version ${m.applied_version} of the configuration.`);
  node.trouble.push(...asked?.problems ?? []);
  return node;
}

// sessionsOf returns the sessions of a node. If it does not answer, the configuration says which it should have.
function sessionsOf(answer, config) {
  if (!answer.silence) return answer.sessions;
  return (config.neighbors ?? []).filter((n) => n.nodes.includes(answer.node)).map((n) => ({ neighbor: n.name, address: n.address, asn: n.asn, state: "unknown" }));
}

// routerOf returns the name of the router that a session is with. A router has a session with each node, and perhaps
// one for each address family. Often all are listed as neighbors, and their names differ by the node and the family.
export function routerOf(neighbor, nodes) {
  const parts = neighbor.split(/[-_.]/);
  const kept = parts.filter((p) => !nodes.includes(p) && !/^(ip)?v[46]$/i.test(p));
  return kept.length > 0 && kept.length < parts.length ? kept.join("-") : neighbor;
}

function routersOf(sessions) {
  const routers = new Map();
  for (const s of sessions) {
    if (!routers.has(s.router)) routers.set(s.router, { name: s.router, asn: s.asn, sessions: [] });
    routers.get(s.router).sessions.push(s);
  }
  for (const r of routers.values()) {
    const nodesWith = (has) => list([...new Set(r.sessions.filter(has).map((s) => s.node))]);
    const isDown = (s) => s.state !== "established" && s.state !== "unknown";
    const faults = [
      ["no session with", nodesWith(isDown)],
      ["session unknown with", nodesWith((s) => s.state === "unknown")],
      ["BFD down with", nodesWith((s) => s.state === "established" && s.bfd && s.bfd.state !== "up")],
    ].filter(([, nodes]) => nodes).map((words) => words.join(" "));
    r.state = faults.length === 0 ? "ok" : r.sessions.every(isDown) ? "bad" : "part";
    r.word = faults.join("; ") || "all sessions up";
  }
  return [...routers.values()].sort((a, b) => compare(a.name, b.name));
}

const compare = (a, b) => a.localeCompare(b, "en", { numeric: true });

// announcements lists what a node tells its routers.
function announcements(node) {
  const { addresses, neighbors, reasons } = node.brief;
  return addresses.flatMap((a) => a.neighbors.map((neighbor, i) => ({
    vip: a.vip, neighbor: neighbors[neighbor], announced: a.announced[i], reasons: reasons[a.reasons[i]].reasons, prefix: a.prefix,
  })));
}

function vipOf(v, config, answers, names) {
  const vip = { name: v.name, addresses: v.addresses, mode: v.mode, nodes: [], pools: new Set(), listeners: [] };
  for (const l of config.listeners ?? []) {
    if (l.vip !== v.name) continue;
    vip.listeners.push(l);
    for (const pool of poolsBehind(l)) vip.pools.add(pool);
  }
  vip.pools = [...vip.pools];
  vip.nodes = answers.map((answer) => vipOnNode(v, config, answer, names));
  const on = vip.nodes.filter((n) => n.state === "ok" || n.state === "part").map((n) => n.node);
  const missing = vip.nodes.some((n) => n.state === "bad" || n.state === "part");
  vip.state = on.length === 0 ? "bad" : missing && v.mode !== "arp" ? "part" : "ok";
  vip.word = v.mode !== "arp" ? `announced by ${on.length} of ${vip.nodes.filter((n) => n.selected).length}`
    : `held by ${on.join(", ") || (vip.nodes.some((n) => n.silent) ? "no node that answers" : "nobody")}`;
  if (answers.length === 0) Object.assign(vip, unknown);
  return vip;
}

// selects reports whether the configuration has a node announce or hold a VIP.
function selects(v, config, node) {
  if (v.nodes?.length > 0) return v.nodes.includes(node);
  return v.mode === "arp" || !(config.neighbors?.length > 0) || config.neighbors.some((n) => n.nodes.includes(node) && (!(v.neighbors?.length > 0) || v.neighbors.includes(n.name)));
}

// vipOnNode says whether a node announces a VIP, to which routers, and why not.
function vipOnNode(v, config, answer, names) {
  const own = answer.announcements.get(v.name) ?? [];
  const node = { node: answer.node, selected: selects(v, config, answer.node), routers: [] };
  if (!node.selected && !own.some((a) => a.announced)) return { ...node, state: "away", reasons: ["the configuration does not give the VIP to this node"] };
  if (answer.silence) return { ...node, state: "bad", silent: true, reasons: [answer.silence] };
  const told = new Map(); // by router and address
  for (const a of own) {
    const router = routerOf(a.neighbor, names);
    const key = `${router} ${a.prefix}`;
    const one = told.get(key) ?? { router, announced: false, reasons: [] };
    one.announced ||= a.announced;
    one.reasons.push(...a.reasons.filter((r) => !meant.has(r.code)));
    one.other ||= a.reasons.some((r) => r.code === "held-by-other" || r.code === "node_not_selected");
    told.set(key, one);
  }
  const all = [...told.values()];
  const yes = all.filter((a) => a.announced), no = all.filter((a) => !a.announced && a.reasons.length > 0);
  const reasons = [...new Set(no.flatMap((a) => a.reasons.map((r) => r.message)))];
  const drained = no.length > 0 && no.every((a) => a.reasons.every((r) => r.code === "draining"));
  const state = yes.length > 0 ? (no.length > 0 ? "part" : "ok") : !drained && (no.length > 0 || !all.some((a) => a.other)) ? "bad" : "away";
  if (state === "bad" && reasons.length === 0) reasons.push(own.length === 0 ? "the node does not run a configuration with this VIP" : "the node announces it to no router");
  return { ...node, state, routers: [...new Set(yes.map((a) => a.router))], reasons };
}

export function poolsBehind(listener) {
  const routes = listener.routes ?? [];
  return [
    listener.pool, ...(listener.server_names ?? []).map((s) => s.pool),
    ...routes.flatMap((r) => [r.pool, r.mirror?.pool, ...(r.split ?? []).map((s) => s.pool), ...(r.error_pools ?? []).map((e) => e.pool)]),
  ].filter(Boolean);
}

// poolsOf returns the pools by their names. servers is undefined if nobody has said how they are.
function poolsOf(config, servers) {
  const pools = new Map((config.pools ?? []).map((p) => [p.name, { name: p.name, servers: [], vips: [] }]));
  for (const s of servers ?? []) pools.get(s.pool)?.servers.push(s);
  for (const p of pools.values()) {
    const healthy = p.servers.filter((s) => s.state === "ok");
    p.usable = p.servers.filter((s) => (s.state === "ok" || s.state === "part") && s.weight !== 0).length;
    const failing = p.servers.some((s) => s.state === "bad" || s.state === "part");
    p.state = p.usable === 0 ? "bad" : failing ? "part" : "ok";
    p.word = p.servers.length === 0 ? "no servers" : `${healthy.length} of ${p.servers.length} healthy${p.usable === 0 && healthy.length > 0 ? ", with weight 0" : ""}`;
    if (!servers) Object.assign(p, unknown);
  }
  return pools;
}

// serverOf sums up how the nodes see a server.
function serverOf(s) {
  const seen = s.nodes.filter((n) => n.status);
  const down = seen.filter((n) => !n.status.healthy);
  const server = { ...s, id: `${s.pool}/${s.name}`, inFlight: seen.reduce((sum, n) => sum + n.status.in_flight, 0) };
  server.endpoint = s.port ? `${s.address.includes(":") ? `[${s.address}]` : s.address}:${s.port}` : s.address;
  server.check = [...seen].sort((a, b) => b.status.failures - a.status.failures)[0];
  const is = (state, word) => Object.assign(server, { state, word });
  if (s.operator_state === "MAINTENANCE") return is("away", "maintenance");
  if (s.operator_state === "DRAINING") return is("away", server.inFlight > 0 ? "draining" : "drained, idle");
  if (seen.length === 0) return is("part", "not known yet");
  if (down.length === seen.length) return is("bad", "down");
  if (down.length > 0) return is("part", `down for ${down.map((n) => n.node).join(", ")}`);
  if (seen.every((n) => n.status.state === "DRAINING")) return is("away", "asks to be drained");
  return is("ok", "healthy");
}
