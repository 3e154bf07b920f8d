// Starts the dashboard, and connects the user, the open view and its data.
import { closeQuestion, forgetQuestions } from "./ask.js";
import { draw, h, onRedraw, redraw } from "./dom.js";
import { drill } from "./drills.js";
import { Feed, heartbeat } from "./feed.js";
import { freshness, lookEvery, warnings } from "./freshness.js";
import { history } from "./history.js";
import { identify, logout } from "./login.js";
import { connections, logs } from "./logs.js";
import { model, sources } from "./model.js";
import { notify } from "./notices.js";
import { overview } from "./overview.js";
import { trouble } from "./parts.js";
import { drawLines, light } from "./picture.js";
import { arrive, place, resetPlace, restoreScroll, savePosition, setSetting, settingsOf } from "./place.js";
import { pool, servers } from "./servers.js";
import { listener, node, router, vip } from "./things.js";
import { traffic } from "./traffic.js";
import { clock } from "./words.js";

// A view has a title, the sources of the model that it needs, sources and settings of its own, and show.
const views = { "": overview, servers, traffic, logs, connections, history, drills: drill, pool, vip, node, router, listener };
const tabs = ["", "servers", "traffic", "logs", "connections", "history", "drills"];
// An owner's token may use neither these views nor these sources.
const platformViews = ["drills", "vip", "router"], platformSources = ["routing", "sessions", "faults"];
const roles = ["view", "operate", "admin"];

const element = (id) => document.getElementById(id);
const nameOf = ({ name, role, owner }) => `${name} (${role}${owner ? ` for ${owner}` : ""})`;

let user = null;
let known = {}; // the model, and the answers that it was made from
let judged = ""; // what the page says about its data

const feed = new Feed(({ source, error }) => {
  // Each role may read the heartbeat, so its refusal means that the certificate was revoked.
  if (error?.status === 401 || error?.code === "other_user" || error?.status === 403 && source === heartbeat) return enter(error);
  subscribe();
  redraw();
});

const offered = (view) => Object.hasOwn(views, view) && !(user?.owner && platformViews.includes(view));

function opened() {
  const { kind, name } = place();
  const tab = offered(kind) ? kind : "";
  return { tab, name, view: views[tab], settings: settingsOf(views[tab]) };
}

// subscribe makes the feed poll what the open view needs.
function subscribe() {
  const at = opened(), version = feed.answers.status?.version;
  const wanted = { members: heartbeat, ...Object.fromEntries(at.view.needs.map((n) => [n, sources[n]])), ...at.view.sources?.(at) };
  if (user?.owner) for (const name of platformSources) delete wanted[name];
  if (wanted.config && version === undefined) delete wanted.config;
  else if (wanted.config) wanted.config = { ...wanted.config, version };
  feed.want(wanted);
}

function show() {
  if (!user) return;
  savePosition();
  const { tab, name, view, settings } = opened(), data = feed.answers, fresh = freshness(feed.polls);
  const title = typeof view.title === "function" ? view.title(name) : view.title;
  document.title = `${fresh.silent ? "No answer – " : ""}${title} – Pharos`;
  draw(element("top"),
    h("a", { class: "brand", href: "#/" }, h("img", { src: "icon.svg", alt: "", width: 24, height: 24 }), "Pharos"),
    h("nav", { "aria-label": "Views" }, tabs.filter(offered).map((t) => h("a", { href: `#/${t}`, "aria-current": t === tab && "page" }, views[t].title))),
    h("div", { class: "user" }, h("span", null, `${nameOf(user)} at ${user.node}`), user.by === "token" && h("button", { onclick: leave }, "Log out")));
  draw(element("freshness"), warnings(fresh));
  if (known.data !== data) known = { data, model: model(data) };
  // Without these answers, a view would say that nothing is there.
  const ready = ["members", ...view.needs.filter((n) => n === "status" || n === "config")].every((n) => data[n]);
  const app = {
    name, settings, data, fresh, model: known.model, owner: user.owner,
    may: (role) => roles.indexOf(user.role) >= roles.indexOf(role),
    set(setting, value) { setSetting(setting, value); subscribe(); show(); },
    refresh: () => feed.refresh(),
  };
  draw(element("main"),
    h("header", { key: "title" }, h("h1", null, title), fresh.received > 0 && h("span", { class: "dim" }, `Data from ${clock(fresh.received)}`)),
    h("div", { key: `${tab}/${name}`, class: fresh.current ? "view" : "view old" }, ready && view.show(app)),
    !ready && h("p", null, "Loading…"));
  drawLines();
  restoreScroll();
}

// look redraws the page when its data has become old, which no response announces.
function look() {
  if (!user || document.hidden) return;
  const f = freshness(feed.polls), judgment = f.current ? "" : `${f.silent} ${Math.floor(performance.now() / 1000)}`;
  if (judgment !== judged) show();
  judged = judgment;
}

function open() {
  if (!user) return;
  closeQuestion();
  arrive();
  subscribe();
  show();
  element("main").focus({ preventScroll: true });
}

// enter forgets all data, and opens the page for whoever the user is now. reason is the error that has ended the session.
async function enter(reason) {
  const before = user;
  user = null;
  known = {};
  feed.want({});
  forgetQuestions();
  for (const id of ["top", "freshness"]) draw(element(id));
  user = await identify(reason);
  if (reason?.code === "other_user") notify("part", `You are now ${nameOf(user)}, and no longer ${before.name}, because of a login in another tab.`);
  open();
}

async function leave() {
  try {
    await logout();
  } catch (error) {
    return notify("bad", h("b", null, "You are still logged in."), trouble(error));
  }
  resetPlace();
  if (user) enter();
}

onRedraw(show);
setInterval(look, lookEvery);
addEventListener("hashchange", open);
addEventListener("resize", drawLines);
document.addEventListener("visibilitychange", () => { feed.refresh(); look(); });
document.addEventListener("mouseover", light);
document.addEventListener("focusin", light);
enter();
