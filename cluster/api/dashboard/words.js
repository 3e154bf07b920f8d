// Writes numbers, times and lists as people read them.
import { now } from "./api.js";

export const many = (n, one, more = `${one}s`) => `${n.toLocaleString("en")} ${n === 1 ? one : more}`;

// list joins names, and counts those that would make it too long.
export function list(names, most = 4) {
  if (names.length <= most) return names.join(", ");
  return `${names.slice(0, most - 1).join(", ")} and ${names.length - most + 1} more`;
}

// rate writes a number of events in a second.
export function rate(n) {
  if (!n) return "0";
  if (n < 0.1) return "< 0.1";
  if (n < 10) return n.toFixed(1);
  return Math.round(n).toLocaleString("en");
}

export function bytes(n) {
  for (const unit of ["B", "kB", "MB", "GB"]) {
    if (n < 1000) return `${n < 10 && unit !== "B" ? n.toFixed(1) : Math.round(n)} ${unit}`;
    n /= 1000;
  }
  return `${n.toFixed(1)} TB`;
}

export function milliseconds(ms) {
  if (!ms) return "–";
  if (ms >= 10_000) return `${Math.round(ms / 1000)} s`;
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 10 ? `${ms.toFixed(1)} ms` : `${Math.round(ms)} ms`;
}

// span writes how long something takes.
export function span(seconds) {
  if (seconds < 1) return `${Math.max(0, Math.round(seconds * 1000))} ms`;
  if (seconds < 90) return `${Math.round(seconds)} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  if (seconds < 129_600) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}

export const ago = (time) => `${span((now() - Date.parse(time)) / 1000)} ago`;

// clock writes the time of day, in the user's own zone, and the day if it is not today.
export function clock(time, seconds = true) {
  const at = new Date(time);
  const text = at.toLocaleTimeString("en-GB", seconds ? undefined : { hour: "2-digit", minute: "2-digit" });
  return at.toDateString() === new Date(now()).toDateString() ? text : `${at.toLocaleDateString("en-GB", { day: "numeric", month: "short", year: "numeric" })}, ${text}`;
}

export const protocol = (listener) => listener.protocol + (listener.http3 ? "+h3" : "");
