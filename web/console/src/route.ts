// Every view has a URL in the fragment, such as #jobs/orders?tab=logs. Paths below the origin belong to the REST API.
import { useMemo, useSyncExternalStore } from "react";
import type { Schema } from "./api/client";

export interface Route {
  path: string[];
  query: URLSearchParams;
}

type Query = Record<string, string | number | undefined>;

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // a percent sign that somebody typed
  }
}

function parse(hash: string): Route {
  const [, path = "", query] = /^#?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return { path: path.split("/").filter(Boolean).map(decode), query: new URLSearchParams(query) };
}

function subscribe(changed: () => void): () => void {
  addEventListener("hashchange", changed);
  return () => removeEventListener("hashchange", changed);
}

export function useRoute(): Route {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return useMemo(() => parse(hash), [hash]);
}

/** Returns the URL of a view. Parameters that are empty are left out. */
export function href(path: string[], query: Query = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== "");
  const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return `#${path.map(encodeURIComponent).join("/")}${search && `?${search}`}`;
}

/** Returns the current URL with some parameters changed. */
export function hrefWith(query: Query): string {
  const now = parse(location.hash);
  return href(now.path, { ...Object.fromEntries(now.query), ...query });
}

export function go(to: string): void {
  location.hash = to;
}

/** Changes parameters of the current URL, without a new entry in the browser's history. */
export function setQuery(query: Query): void {
  history.replaceState(null, "", hrefWith(query));
  dispatchEvent(new HashChangeEvent("hashchange"));
}

export const jobHref = (job: string, query?: Query): string => href(["jobs", job], query);
export const dagHref = (dag: string, run?: string, query?: Query): string =>
  href(run ? ["dags", dag, run] : ["dags", dag], query);
export const lettersHref = (job: string): string => href(["dead-letters", job]);

/** Returns the id that a dataset has in the lineage, such as gold.carts or topic:orders@eu. */
export const datasetId = ({ kind, name, connection }: Schema["Dataset"]): string =>
  `${kind === "table" ? "" : `${kind}:`}${name}${connection ? `@${connection}` : ""}`;

/** Returns the page of a table of the lake or of a topic. Other datasets have none. */
export function datasetHref({ kind, name, connection }: Schema["Dataset"]): string | undefined {
  if (kind === "topic") return href(["topics", connection ?? "default", name]);
  if (kind !== "table" || name.includes("/")) return undefined;
  const dot = name.indexOf(".");
  return href(["tables", ...(dot < 0 ? ["default", name] : [name.slice(0, dot), name.slice(dot + 1)])]);
}
