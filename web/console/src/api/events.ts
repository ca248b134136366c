// One stream of events keeps all views current. Figures arrive in it, and other events say what to read again.
import { useEffect, useState, useSyncExternalStore } from "react";
import { api, body, type Schema } from "./client";
import { queries } from "./queries";
import { acceptEvents, pause, readEvents } from "./stream";

/** The figures that the current view shows. */
export interface Subscription {
  lineage?: boolean;
  job?: string;
}

const outdated = new Set<string>();

/** Reads the queries with a key again. Events that follow within the delay cause no further read. */
function outdate(queryKey: (string | undefined)[], delay = 300): void {
  const id = JSON.stringify([queryKey, delay]);
  if (outdated.has(id) || !queries.getQueryCache().find({ queryKey, exact: false })) return;
  outdated.add(id);
  setTimeout(() => {
    outdated.delete(id);
    void queries.invalidateQueries({ queryKey });
  }, delay);
}

/** Reads everything again, except what the user has to ask for. */
export function reloadAll(): void {
  void queries.invalidateQueries({ predicate: (query) => !query.meta?.onDemand });
}

function apply(change: Schema["Change"], job: string | undefined): void {
  switch (change.kind) {
    case "lineage":
      queries.setQueryData(["lineage"], change.lineage);
      outdate(["topic"], 5000);
      outdate(["counts"], 5000);
      break;
    case "steps":
      queries.setQueryData(["steps", job], change.steps);
      outdate(["trends", job], 10_000);
      break;
    case "job":
    case "checkpoint":
      for (const name of [change.job, change.pipeline]) outdate(["job", name], change.kind === "job" ? 300 : 2000);
      if (change.kind === "job") for (const key of ["history", "nodes", "workspace"]) outdate([key], 1000);
      break;
    case "run":
    case "task":
      outdate(["dag", change.dag]);
      outdate(["dags"], 1000);
      outdate(["history"], 1000);
      break;
    case "project":
      for (const key of ["projects", "deployments", "status"]) outdate([key]);
      break;
    case "deployment":
      outdate(["deployments"]);
      break;
    case "taskmanager":
      outdate(["nodes"]);
      break;
    case "reload":
      reloadAll();
      break;
  }
}

let lastEventId: string | undefined;

async function follow(
  { lineage, job }: Subscription,
  signal: AbortSignal,
  setLost: (lost: boolean) => void,
): Promise<void> {
  for (let failures = 0; !signal.aborted; failures++) {
    try {
      const params = { query: { lineage, job }, header: { "Last-Event-ID": lastEventId } };
      const stream = await body(api.GET("/events", { params, headers: acceptEvents, parseAs: "stream", signal }));
      setLost(false);
      await readEvents(stream, (data) => {
        const change = JSON.parse(data) as Schema["Change"];
        const first = lastEventId === undefined;
        lastEventId = change.id || lastEventId;
        failures = 0;
        if (first && change.kind === "reload")
          void queries.invalidateQueries(
            { predicate: (query) => !query.meta?.onDemand, stale: true },
            { cancelRefetch: false },
          );
        else apply(change, job);
      });
    } catch {
      // Whatever the reason was, the next attempt finds out whether it lasts.
    }
    if (signal.aborted) return;
    lastEventId = ""; // the next stream begins with a reload, which also repeats the reads that have failed
    setLost(true);
    await pause(Math.min(250 * 2 ** failures, 3000), signal);
  }
}

function onVisibility(changed: () => void): () => void {
  document.addEventListener("visibilitychange", changed);
  return () => document.removeEventListener("visibilitychange", changed);
}

/** A hidden tab holds no connection, because a browser has only six for each server. */
export const useVisible = (): boolean => useSyncExternalStore(onVisibility, () => !document.hidden);

/** Follows the cluster's events. Returns when the connection was lost, if it is. */
export function useEvents({ lineage, job }: Subscription): number | undefined {
  const [lostAt, setLostAt] = useState<number>();
  const [network, setNetwork] = useState(0);
  const visible = useVisible();
  useEffect(() => {
    const changed = (): void => setNetwork((n) => n + 1); // a dead connection may take long to fail
    addEventListener("online", changed);
    addEventListener("offline", changed);
    return () => {
      removeEventListener("online", changed);
      removeEventListener("offline", changed);
    };
  }, []);
  useEffect(() => {
    if (!visible) return;
    const controller = new AbortController();
    void follow({ lineage, job }, controller.signal, (lost) =>
      setLostAt((since) => (lost ? (since ?? Date.now()) : undefined)),
    );
    return () => controller.abort();
  }, [lineage, job, visible, network]);
  return lostAt;
}
