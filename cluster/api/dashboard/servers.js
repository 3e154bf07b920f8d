// Lists servers with their state and the last check's answer. Operators drain them and set weights here.
import { activity, charts, errorRate, hour } from "./activity.js";
import { write } from "./api.js";
import { applied, comment, field, question } from "./ask.js";
import { h } from "./dom.js";
import { matches } from "./model.js";
import { choice, find, long, mark } from "./parts.js";
import { link } from "./place.js";
import { checkRemoval } from "./removal.js";
import { ago, many, rate } from "./words.js";

const page = 100;
const states = { "": "all", trouble: "not healthy", away: "drained or in maintenance" };
const settings = { find: "", state: states, rows: String(page) };

export const servers = {
  title: "Servers",
  needs: ["status", "config", "servers"],
  settings,
  sources: () => ({ figures: activity({ kind: "server", limit: 1000 }) }),
  show: (app) => app.data.servers && [filter(app), table(app, app.model.pools.flatMap((p) => p.servers))],
};

export const pool = {
  title: (name) => `Pool ${name}`,
  needs: ["status", "config", "servers"],
  settings,
  sources: ({ name }) => ({ figures: activity({ kind: "server", names: name, limit: 1000 }), pool: hour("pool", name) }),
  show(app) {
    const p = app.model.pools.find((one) => one.name === app.name), most = 20;
    if (!p) return h("p", null, `There is no pool ${app.name}.`);
    return [
      h("p", null, mark(p.state, p.word), p.vips.length > 0 && [" behind ", p.vips.slice(0, most).map((v) => [h("a", { href: link("vip", v) }, v), " "]), p.vips.length > most && `and ${p.vips.length - most} more`]),
      filter(app),
      app.data.servers && table(app, p.servers),
      app.data.pool && charts(app.data.pool.activities[0], { of: { pool: p.name } }),
    ];
  },
};

const filter = (app) => h("div", { key: "filter", class: "bar" }, find(app, "name or address"), choice(app, "State", "state", states));

function table(app, all) {
  const { find: text, state } = app.settings, rows = Math.max(parseInt(app.settings.rows, 10) || page, page);
  const found = all.filter((s) => matches(text, s.id, s.endpoint) && (state === "" || (state === "away" ? s.state === "away" : s.state === "bad" || s.state === "part")));
  const { activities = [], all: measured = 0 } = app.data.figures ?? {};
  const figures = new Map(activities.map((a) => [a.name, a.figures]));
  const shown = Math.min(rows, found.length);
  return [
    h("table", { key: "servers", class: "wide" },
      h("thead", null, h("tr", null, ["Server", "State", "Last check", "In flight", "Requests/s", "Errors/s", "Weight", ""].map((t) => h("th", { scope: "col" }, t)))),
      h("tbody", null, found.slice(0, shown).map((s) => row(app, s, figures.get(s.id))))),
    h("p", { key: "more", class: "dim" },
      shown < all.length ? `${shown} of ${many(all.length, "server")} are shown. ` : `${many(all.length, "server")}. `,
      found.length < all.length && `The filter hides ${(all.length - found.length).toLocaleString("en")}. `,
      `Rates are those of the last 10 to 20 seconds${activities.length < measured ? `, for the ${activities.length.toLocaleString("en")} busiest servers` : ""}. `,
      shown < found.length && h("button", { onclick: () => app.set("rows", String(rows + page)) }, "Show more")),
  ];
}

function row(app, s, f) {
  const cell = (label, ...content) => h("td", { "data-label": label }, content);
  const check = s.check?.status;
  return h("tr", { key: s.id, "data-server": s.id },
    h("th", { scope: "row" }, h("a", { href: link("pool", s.pool) }, s.pool), "/", s.name, h("span", { class: "dim" }, s.endpoint)),
    cell("State", mark(s.state, s.word), s.backup && h("span", { class: "dim" }, "backup"), s.nodes.some((n) => n.status?.active) && h("span", { class: "dim" }, "active")),
    cell("Last check", s.operator_state === "MAINTENANCE" ? "not checked" : check ? [long(check.last_reason || "none yet"), h("span", { class: "dim" }, [check.last_check && ago(check.last_check), s.nodes.length > 1 && `by ${s.check.node}`].filter(Boolean).join(" "))] : "–"),
    cell("In flight", s.inFlight === 0 ? "idle" : s.inFlight.toLocaleString("en")),
    cell("Requests/s", f ? rate(f.requests) : "–"),
    cell("Errors/s", f ? errorRate(f.errors, { server: s.id, last: "5m" }) : "–"),
    cell("Weight", s.weight, s.weight !== s.configured_weight && h("span", { class: "dim" }, `configured ${s.configured_weight}`)),
    h("td", { class: "actions" }, app.may("operate") && h("div", { class: "buttons" },
      s.operator_state === "READY"
        ? h("button", { onclick: () => drain(app, s) }, "Drain")
        : h("button", { onclick: () => ready(app, s) }, "Put back"),
      s.operator_state !== "MAINTENANCE" && h("button", { onclick: () => maintain(app, s) }, "Maintenance"),
      h("button", { onclick: () => weigh(app, s) }, "Weight"))));
}

// change operates a server, and returns the result.
async function change(app, s, body, done) {
  const { nodes } = await write("/v1/servers:operate", { servers: [s.id], wait: true, ...body });
  app.refresh();
  return applied(`${s.id} ${done}.`, nodes);
}

const drain = (app, s) => question({
  title: `Drain ${s.id}?`, button: "Drain", danger: true, fields: [comment()], check: checkRemoval({ servers: s.id }),
  text: h("p", null, "It gets no new work from any node. Requests in flight can finish."),
  act: (values) => change(app, s, { state: "DRAINING", ...values }, "was set to drain"),
});

const maintain = (app, s) => question({
  title: `Take ${s.id} out for maintenance?`, button: "Take it out", danger: true, fields: [comment()], check: checkRemoval({ servers: s.id }),
  text: h("p", null, "It gets no work, and no node checks it any more. Drain it first to let its open requests finish."),
  act: (values) => change(app, s, { state: "MAINTENANCE", ...values }, "was taken out for maintenance"),
});

const ready = (app, s) => question({
  title: `Put ${s.id} back into service?`, button: "Put back", fields: [comment()],
  text: h("p", null, "It gets new work as soon as its checks say that it is healthy."),
  act: (values) => change(app, s, { state: "READY", ...values }, "was put back, and gets work once it is healthy"),
});

const weigh = (app, s) => question({
  title: `Weight of ${s.id}`, button: "Set", check: checkRemoval({ servers: s.id }), checkLater: true,
  text: h("p", null, `A server gets work in proportion to its weight. 0 gives it none. The configuration says ${s.configured_weight}.`),
  fields: [
    field("Weight", { name: "weight", type: "number", min: 0, max: 256, value: s.weight, required: true }),
    comment(),
  ],
  act: ({ weight, ...rest }) => change(app, s, Number(weight) === s.configured_weight ? { reset_weight: true, ...rest } : { weight: Number(weight), ...rest }, `was given the weight ${Number(weight)}`),
});
