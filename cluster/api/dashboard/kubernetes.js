// Shows how Pharos follows Kubernetes clusters.
import { h } from "./dom.js";
import { long, mark, table, when } from "./parts.js";

export const clusters = (all = []) => all.length > 0 && h("section", { key: "kubernetes", "aria-label": "Kubernetes clusters" },
  table(["Kubernetes cluster", "Data", "Services", "Waiting for an address", "Problems"], all.map((k) => [
    k.name, k.current ? mark("ok", "current") : [mark("bad", "not current"), k.read && [" from ", when(k.read)]],
    String(k.services), String(k.pending), [k.failure, ...k.problems].filter(Boolean).map((text) => h("div", null, long(text))),
  ])));
