// Says whether the data of the open view is current and complete. All views use this one judgment.
import { now } from "./api.js";
import { h } from "./dom.js";
import { trouble } from "./parts.js";
import { clock, list, span } from "./words.js";

// With the heartbeat's period and the time between two looks, both limits show a failure within 3 s.
export const lookEvery = 200;
const maxAge = 2800;
const maxWait = 1600; // A node waits for its leader for up to 1 s.

// freshness judges the polls of a feed.
export function freshness(polls) {
  const beat = polls.get("members"), all = [...polls.values()], live = all.filter((p) => !p.settled);
  const unreachable = (p) => p.error?.code === "unreachable";
  const received = live.map((p) => p.received).filter((at) => at > 0);
  const f = {
    silent: unreachable(beat) || beat.waited() > maxWait,
    old: live.some((p) => unreachable(p) || !p.error && p.age() > maxAge),
    received: received.length > 0 ? Math.min(...received) : 0, // of the oldest data
    // A view says itself that its object does not exist.
    errors: [...new Map(all.filter((p) => p.error && !unreachable(p) && p.error.code !== "not_found").map((p) => [p.error.message, p.error])).values()],
    notFound: all.find((p) => p.error?.code === "not_found")?.error,
    stale: beat.stale,
    missing: missingNodes(all.map((p) => p.answer ?? {})),
  };
  f.current = !f.silent && !f.old;
  f.complete = f.current && f.errors.length === 0 && !f.stale && f.missing.length === 0 && all.every((p) => p.received > 0);
  return f;
}

// missingNodes returns the nodes whose part some answer lacks.
function missingNodes(answers) {
  const names = answers.flatMap((a) => [
    ...[...a.unasked ?? [], ...a.incomplete ?? [], ...(a.nodes ?? []).filter((n) => n.error)].map((n) => n.node),
    ...(a.members ?? []).filter((m) => !m.alive || m.error).map((m) => m.name),
  ]);
  return [...new Set(names)].sort();
}

// warnings says what is wrong with the data.
export function warnings(f) {
  const since = f.received > 0 ? `The data below is from ${clock(f.received)}, ${span((now() - f.received) / 1000)} ago.` : "";
  const line = (key, ...text) => h("p", { key, class: "trouble" }, text);
  if (f.silent) return line("silent", h("b", null, "This node does not answer. "), since, " Open the dashboard of another node.");
  const one = f.missing.length === 1;
  return [
    f.old && line("old", "Waiting for current data. ", since),
    f.errors.map(trouble),
    f.stale && line("stale", `This page may be out of date: ${f.stale}`),
    f.missing.length > 0 && line("missing", `${list(f.missing)} ${one ? "is" : "are"} missing from the states and figures below, since ${one ? "it does" : "they do"} not answer.`),
  ];
}
