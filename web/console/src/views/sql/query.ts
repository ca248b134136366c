import { useEffect, useRef, useState } from "react";
import { api, body, exactBody, parseExactly, type Schema } from "../../api/client";
import { queries } from "../../api/queries";
import { acceptEvents, readEvents } from "../../api/stream";
import { textOf, type Rows } from "../../ui/values";
import type { Dialect } from "./names";

export const mostRows = 10_000;

export interface Run {
  statement: string;
  live: boolean;
  active: boolean;
  result?: Rows;
  /** Rows are missing from the result. */
  truncated?: boolean;
  /** What a statement without a result did, or how a live query ended. */
  outcome?: string;
  seconds?: number;
  warnings?: string[];
  error?: Error;
}

/** The result of a streaming query: a multiset of rows, of which it keeps the newest. */
class LiveResult {
  truncated = false;
  private size = 0;
  private readonly entries = new Map<string, { row: unknown[]; copies: number }>();

  apply({ row, retract }: Schema["RowChange"]): void {
    const key = textOf(row);
    if (retract) return this.remove(key);
    this.entries.set(key, { row, copies: (this.entries.get(key)?.copies ?? 0) + 1 });
    if (++this.size > mostRows) {
      this.truncated = true;
      this.remove(this.entries.keys().next().value!);
    }
  }

  private remove(key: string): void {
    const entry = this.entries.get(key);
    if (!entry) return; // it was dropped to make room
    this.size--;
    if (--entry.copies === 0) this.entries.delete(key);
  }

  /** Returns the rows, newest first. If they change, they are sorted instead, so that each keeps its place. */
  rows(sorted: boolean): unknown[][] {
    const entries = sorted ? [...this.entries].sort(([a], [b]) => (a < b ? -1 : 1)) : [...this.entries].reverse();
    return entries.flatMap(([, { row, copies }]) => Array.from({ length: copies }, () => row));
  }
}

async function follow(
  statements: string,
  dialect: Dialect,
  project: string | undefined,
  signal: AbortSignal,
  update: (run: Partial<Run>) => void,
): Promise<void> {
  const request = { statements, project, dialect: dialect === "flink" ? ("flink" as const) : ("spark" as const) };
  const stream = await body(
    api.POST("/sql/follow", { body: request, headers: acceptEvents, parseAs: "stream", signal }),
  );
  const live = new LiveResult();
  let last: Schema["QueryEvent"] = {};
  let [columns, changing, timer]: [Rows["columns"], boolean, number | undefined] = [[], false, undefined];
  const show = (): void => {
    clearTimeout(timer);
    timer = undefined;
    update({ result: { columns, rows: live.rows(changing) }, truncated: live.truncated });
  };
  await readEvents(stream, (data) => {
    last = parseExactly(data) as Schema["QueryEvent"];
    columns = last.columns ?? columns;
    for (const change of last.changes ?? []) {
      changing ||= change.retract === true;
      live.apply(change);
    }
    timer ??= setTimeout(show, 250);
  })
    .catch((error: unknown) => {
      if (signal.aborted || !(error instanceof TypeError)) throw error; // which is how a browser reports a lost connection
    })
    .finally(show);
  if (!last.done)
    throw new Error(last.error ?? "The connection was lost, so the result is no longer updated. Run the query again.");
  update({ outcome: "All inputs have ended" });
}

async function runOnce(
  statement: string,
  dialect: Dialect,
  project: string | undefined,
  signal: AbortSignal,
  update: (run: Partial<Run>) => void,
): Promise<void> {
  const began = performance.now();
  const request = { statement, dialect, project, limit: mostRows, timeout_seconds: 600 };
  const answer = await exactBody<Schema["SQLResult"]>(api.POST("/sql", { body: request, parseAs: "text", signal }));
  if (answer.done) void queries.invalidateQueries({ queryKey: ["tables"] });
  update({
    result: answer.columns.length ? (answer as Rows) : undefined,
    truncated: answer.more,
    outcome: answer.done,
    warnings: answer.warnings ?? undefined,
    seconds: (performance.now() - began) / 1000,
  });
}

/** Runs one statement at a time. Leaving the page cancels it. */
export function useRun(project?: string): {
  run?: Run;
  start: (statement: string, dialect: Dialect, live: boolean) => void;
  stop: () => void;
} {
  const [run, setRun] = useState<Run>();
  const current = useRef<AbortController>(null);
  useEffect(() => () => current.current?.abort(), []);
  const start = (statement: string, dialect: Dialect, live: boolean): void => {
    current.current?.abort();
    const controller = (current.current = new AbortController());
    const update = (change: Partial<Run>): void => {
      if (current.current === controller) setRun((old) => old && { ...old, ...change });
    };
    setRun({ statement, live, active: true });
    void (live ? follow : runOnce)(statement, dialect, project, controller.signal, update)
      .catch((error: Error) => update(controller.signal.aborted ? { outcome: "Stopped" } : { error }))
      .finally(() => update({ active: false }));
  };
  return { run, start, stop: () => current.current?.abort() };
}
