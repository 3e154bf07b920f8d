// Lists the requests of the cluster's log, and the open connections. Clients have written much of this text.
import { now } from "./api.js";
import { h } from "./dom.js";
import { choice, cut, long, mark, table } from "./parts.js";
import { logLink } from "./place.js";
import { bytes, clock, many, milliseconds, span } from "./words.js";

const page = 100, most = 1000;
const periods = { "": "all that is kept", "1h": "last hour", "5m": "last 5 minutes" };
const minutes = { "1h": 60, "5m": 5 };

// Each filter has a label and an example. Its name is that of the setting, and of the API's parameter.
const common = { client: ["Client", "192.0.2.0/24"], listener: ["Listener"], pool: ["Pool"], server: ["Server", "pool/server"], node: ["Node"] };
const ofLog = { status: ["Status", "error, 4xx, 502"], ...common, route: ["Route", "listener/route"], request_id: ["Request ID"] };

const defaults = (filters) => ({ ...Object.fromEntries(Object.keys(filters).map((name) => [name, ""])), rows: String(page) });
const rowsOf = (settings) => Math.min(Math.max(parseInt(settings.rows, 10) || page, page), most);
const queryOf = (filters, settings) => Object.fromEntries(Object.keys(filters).map((name) => [name, settings[name].trim()]).filter(([, value]) => value !== ""));

// A filter applies when it is complete, since half of an address is an error.
const fields = ({ settings, set }, filters) => Object.entries(filters).map(([name, [label, placeholder]]) => h("label", { class: "filter" }, h("span", null, label),
  h("input", { name, placeholder, value: settings[name], autocapitalize: "off", spellcheck: "false", onchange: (e) => set(name, e.target.value) })));

export const logs = {
  title: "Log",
  needs: [],
  settings: { ...defaults(ofLog), last: periods, until: "" },
  sources({ settings }) {
    const query = { ...queryOf(ofLog, settings), ...(settings.until && { until: settings.until }) };
    const keep = JSON.stringify([query, settings.last]);
    // With whole minutes, the request stays the same from one poll to the next.
    if (settings.last) query.since = new Date((Math.floor((Date.parse(settings.until) || now()) / 60_000) - minutes[settings.last]) * 60_000).toISOString();
    return { logs: { path: "/v1/logs", query: { ...query, limit: rowsOf(settings) }, keep } };
  },
  show(app) {
    const { settings, set, data: { logs: answer } } = app;
    return [
      h("div", { key: "filters", class: "bar" }, fields(app, ofLog), choice(app, "Time", "last", periods),
        h("button", { onclick: () => set("until", settings.until ? "" : new Date(now()).toISOString()) }, settings.until ? "Resume" : "Pause")),
      settings.until && h("p", { key: "paused" }, mark("away", `Paused: entries after ${clock(settings.until)} are not shown.`)),
      // A gap's message has its time in UTC, and the entries are in the user's zone.
      missing(app, answer, answer?.gaps.map((g) => g.message.replace(/\d{4}-\S+Z/, () => clock(g.until)))),
      answer && (answer.entries.length === 0 ? h("p", null, "No entry matches.") : [
        table(["Time", "Status", "Client", "Request", "Listener/route", "Pool/server", "Duration", "Sent"], answer.entries.toReversed().map(entry)),
        answer.more && h("p", { class: "dim" }, `The latest ${many(answer.entries.length, "entry is", "entries are")} shown, and earlier ones match too. `, more(app)),
      ]),
      (settings.pool || settings.server) && h("p", { class: "dim" }, "A request that was retried is listed with its last server and status, so a server can have more errors than entries."),
    ];
  },
};

const path = (...names) => long(names.filter(Boolean).join("/") || "–");
const note = (...texts) => h("span", { class: "dim long" }, texts.filter(Boolean).join(", "));
const addressOf = (client) => /^\[(.*)\]:\d+$|^([^:]*):\d+$/.exec(client)?.slice(1).find(Boolean) ?? client;

function entry(e) {
  const outcome = e.status > 0 ? String(e.status) : e.why ? "failed" : "closed";
  return [
    [h("time", { datetime: e.time }, clock(e.time)), note(e.node)],
    [e.error ? mark("bad", outcome) : outcome, note(e.why, e.detail)],
    [long(h("a", { href: logLink({ client: addressOf(e.client) }) }, e.client)), note(e.user)],
    [long([e.method, e.host + e.target].filter(Boolean).join(" ") || "–"), note(e.protocol, e.request_id && `ID ${e.request_id}`)],
    path(e.listener, e.route), [path(e.pool, e.server), e.tries > 1 && note(`${e.tries} tries`)],
    milliseconds(parseFloat(e.total) * 1000), bytes(Number(e.bytes_out)),
  ];
}

export const connections = {
  title: "Connections",
  needs: [],
  settings: defaults(common),
  sources({ settings }) {
    const query = queryOf(common, settings);
    return { connections: { path: "/v1/connections", query: { ...query, limit: rowsOf(settings) }, keep: JSON.stringify(query) } };
  },
  show(app) {
    const answer = app.data.connections, total = Number(answer?.total), shown = answer?.connections.length;
    return [
      h("div", { key: "filters", class: "bar" }, fields(app, common)),
      missing(app, answer, answer?.unlisted.map((u) => `${u.node}: ${u.message}`)),
      answer && (total === 0 ? h("p", null, "No connection matches.") : [
        h("p", { class: "dim caption" }, `${many(total, "connection")}, the oldest first.`),
        table(["Client", "Node", "Protocol", "State", "Age", "Listener/route", "Pool/server", "Received", "Sent"], answer.connections.map(connection)),
        shown < total && [cut(shown, total, "connections"), h("p", { class: "dim" }, more(app))],
      ]),
    ];
  },
};

const connection = (c) => [
  [h("a", { href: logLink({ client: c.forwarded_for || addressOf(c.client) }) }, c.client), note(c.forwarded_for && `for ${c.forwarded_for}`)],
  [c.node, note(c.kernel && "in the kernel", c.old_process && "in the old process")], [c.protocol, note(c.tls && "TLS")],
  [c.state, note(c.requests > 1 && `${c.requests} requests`)], c.age ? span(parseFloat(c.age)) : "–", path(c.listener, c.route), path(c.pool, c.server),
  ...[c.bytes_in, c.bytes_out].map((n) => (n === undefined || n === null ? "–" : bytes(Number(n)))),
];

const more = ({ settings, set }) => (rowsOf(settings) < most ? h("button", { onclick: () => set("rows", String(rowsOf(settings) + page)) }, "Show more") : "Add a filter to see them.");

// missing says what a list lacks. remarks are sentences.
function missing({ fresh }, answer, remarks = []) {
  const lines = [...(answer?.unasked ?? []).map((u) => `${u.node} is not included: ${u.reason}`), ...remarks];
  return [
    fresh.notFound && h("p", { key: "unknown", class: "trouble", role: "alert" }, fresh.notFound.message),
    lines.length > 0 && h("section", { key: "missing", class: "news", "aria-label": "What is missing" }, h("ul", null, lines.map((text) => h("li", { class: "mark part" }, text)))),
  ];
}
