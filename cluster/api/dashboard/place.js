// Keeps the open view and its settings in the URL, such as #/pool/web?state=trouble. So they survive a reload, can be
// shared, and never apply to another view.

// link returns the address of the view of one object.
export function link(kind, name, settings) {
  return `#/${kind}/${encodeURIComponent(name)}${settings ? `?${new URLSearchParams(settings)}` : ""}`;
}

// logLink returns the address of the log with some filters.
export const logLink = (filters) => `#/logs?${new URLSearchParams(filters)}`;

function parts() {
  const [, path, query] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash);
  return { path, query: new URLSearchParams(query) };
}

// place returns the kind of the open view, and the name of its object.
export function place() {
  const [kind, name = ""] = parts().path.split("/");
  try {
    return { kind, name: decodeURIComponent(name) };
  } catch {
    return { kind, name }; // It is not encoded.
  }
}

// settingsOf returns the settings of a view. Each of its own is a default text, or the choices with the default first.
export function settingsOf(view) {
  const { query } = parts();
  return Object.fromEntries(Object.entries(view.settings ?? {}).map(([name, allowed]) => {
    const value = query.get(name);
    if (typeof allowed === "string") return [name, value ?? allowed];
    return [name, Object.hasOwn(allowed, value) ? value : Object.keys(allowed)[0]];
  }));
}

// setSetting changes the URL without adding to the browser's history.
export function setSetting(name, value) {
  const { path, query } = parts();
  if (value === "") query.delete(name);
  else query.set(name, value);
  history.replaceState(history.state, "", `#/${path}${query.size > 0 ? `?${query}` : ""}`);
}

export const resetPlace = () => history.replaceState(null, "", "#/");

// The browser restores the scroll position of an entry of its history before the view has its data, so the page does that.
history.scrollRestoration = "manual";
const positions = new Map(); // by the entry's state
let entry, wanted = 0, saved = false;

// savePosition is called before each drawing. One that comes before the event hashchange already draws the next view, which may
// be too short for the position.
export function savePosition() {
  if (history.state === entry || saved) return;
  positions.set(entry, scrollY);
  saved = true;
}

// arrive is called when another view opens.
export function arrive() {
  if (!saved) positions.set(entry, scrollY);
  saved = false;
  if (history.state === null) history.replaceState(crypto.randomUUID(), "");
  entry = history.state;
  wanted = positions.get(entry) ?? 0;
  scrollTo(0, 0);
}

// restoreScroll is called after the view was drawn. It gives up once the user scrolls.
export function restoreScroll() {
  if (scrollY > 0) wanted = 0;
  else if (wanted > 0 && document.documentElement.scrollHeight >= wanted + innerHeight) scrollTo(0, wanted);
}
