// Shows who changed what, when and why, and restores earlier versions.
import { write } from "./api.js";
import { applied, comment, question } from "./ask.js";
import { h } from "./dom.js";
import { cut, mark, when } from "./parts.js";
import { clock, many } from "./words.js";

const page = 20;
const few = 8, most = 500; // changes of one record: those that are shown at once, and on request

const rowsOf = (settings) => Math.min(Math.max(parseInt(settings.rows, 10) || page, page), 10_000);

export const history = {
  title: "History",
  needs: [],
  settings: { rows: String(page) },
  sources: ({ settings }) => ({ history: { path: "/v1/history", query: { limit: rowsOf(settings) }, keep: true }, trial: { path: "/v1/trial" } }),
  show(app) {
    const answer = app.data.history;
    if (!answer) return null;
    const entries = [...answer.records.map((r) => [r.time, record(app, answer, r)]), ...answer.drains.map((r) => [r.time, drain(r)])];
    return [
      answer.trial ? trial(app, answer.trial) : undecided(app.data.trial?.trial),
      ...(answer.owner_trials ?? []).map((t) => trial(app, t)),
      h("ol", { key: "entries", class: "history" }, entries.sort(([a], [b]) => Date.parse(b) - Date.parse(a)).map(([, entry]) => entry)),
      answer.next_page_token && h("p", null, h("button", { onclick: () => app.set("rows", String(rowsOf(app.settings) + page)) }, "Show older changes")),
    ];
  },
};

const entry = (key, title, r, extra, ...details) => h("li", { key },
  h("header", null, h("b", null, title), h("span", null, r.by), when(r.time), extra), r.comment && h("p", { class: "comment" }, r.comment), details);

function record(app, { version, oldest_version: oldest }, r) {
  if (isOperation(r)) return entry(r.revision, "Operation", r, null, changes(r.changes));
  const restorable = r.version !== version && r.version >= oldest && app.may("admin");
  return entry(r.revision, `Version ${r.version}`, r, restorable && h("button", { onclick: () => rollback(app, r, version) }, "Roll back to this"), changes(r.changes));
}

const drain = (r) => entry(`${r.node} ${r.id}`, `${r.action === "drain" ? "Drain" : "Return"} of ${r.node}`, r,
  r.outcome !== "done" && mark("part", r.outcome), r.object && h("p", { class: "dim" }, r.object));

// isOperation says whether an operator has set states or weights of servers. These changes make no new version.
const isOperation = (r) => r.changes.length > 0 && r.changes.every((c) => c.kind === "server" && c.action === "change" && c.fields.every((f) => /^(state|operator's weight): /.test(f)));

// undecided explains why the last change is missing from the history.
const undecided = (t) => t?.undecided && h("div", { key: "undecided", class: "news" },
  h("p", null, mark("part", `The change by ${t.by} was rolled back.`), ` Its canary is ${t.reason}.`));

// trial offers to end a trial that runs. An owner's has no version yet, since other owners may take the next ones.
function trial(app, t) {
  const name = t.owner ? `the change for owner ${t.owner}` : `version ${t.version}`, subject = name[0].toUpperCase() + name.slice(1);
  const end = (keep, button, title, text) => h("button", {
    onclick: () => question({
      title, button, danger: !keep, text: h("p", null, text),
      async act() {
        const kept = (await write("/v1/trial:end", { id: t.id, keep, ...t.owner && { owner: t.owner } })).trial.state === "kept";
        app.refresh();
        return { state: kept === keep ? "ok" : "bad", text: `${subject} was ${kept ? "kept" : "rolled back"}.` };
      },
    }),
  }, button);
  return h("div", { key: `trial ${t.id}`, class: "news" },
    h("p", null, mark("away", `${subject} is on trial ${t.canary ? `on ${t.canary}` : "on all nodes"} until ${clock(t.ends)}.`), t.comment && ` ${t.comment}`),
    app.may("admin") && h("p", { class: "buttons" },
      end(true, "Keep it", `Keep ${name}?`, "All nodes run it from now on."),
      end(false, "Roll it back", `Roll ${name} back?`, "All nodes go back to the previous configuration.")));
}

// changes lists differences: what was, and what is.
function changes(all) {
  if (all.length === 0) return h("p", { class: "dim" }, "Nothing changes.");
  const item = (c) => h("li", null, h("b", null, `${{ add: "+", remove: "−" }[c.action] ?? "~"} ${c.kind} ${c.name}`),
    c.action === "add" ? h("span", { class: "dim" }, " ", c.fields.join(", ")) : h("ul", null, c.fields.map((text) => h("li", null, difference(text)))));
  return [
    h("ul", { class: "changes" }, all.slice(0, few).map(item)),
    all.length > few && h("details", null, h("summary", null, many(all.length - few, "more change")), h("ul", { class: "changes" }, all.slice(few, most).map(item)), cut(most, all.length, "changes")),
  ];
}

function difference(text) {
  const [, list, verb, entries] = /^([^:]+: )(added|removed) (.*)$/s.exec(text) ?? [];
  if (list) return [list, `${verb} `, h(verb === "added" ? "ins" : "del", null, entries)];
  const [, field, before, after] = /^([^:]+: )((?:"(?:[^"\\]|\\.)*"|[^"])*?) -> (.*)$/s.exec(text) ?? []; // A quoted text may have an arrow.
  return field ? [field, h("del", null, before), " → ", h("ins", null, after)] : text;
}

// rollback restores the objects of the owner who made a version. It refuses to undo a change that came after the version that the user has seen.
const rollback = (app, { version, owner }, seen) => question({
  title: `Roll back to version ${version}?`, button: "Roll back", danger: true, fields: [comment()],
  text: h("p", null, `The configuration${owner ? ` of ${owner}` : ""} becomes what it was in version ${version}, as a new version. Later changes are undone on all nodes:`),
  async check() {
    const plan = await write("/v1/config:rollback", { of_version: version, owner, base: seen, dry_run: true });
    return { text: [changes(plan.changes), plan.warnings.map((w) => h("p", { class: "trouble" }, w))] };
  },
  async act(values) {
    const done = await write("/v1/config:rollback", { of_version: version, owner, base: seen, wait: true, ...values });
    app.refresh();
    if (done.changes.length === 0) return `Nothing was changed: the configuration already equals version ${version}.`;
    return applied(`The configuration was rolled back to version ${version}, as version ${done.version}.`, done.nodes);
  },
});
