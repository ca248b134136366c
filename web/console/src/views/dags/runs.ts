import type { Schema } from "../../api/client";

/** The server lists the newest run first. */
export const oldestFirst = (grid: Schema["GridRun"][]): Schema["GridRun"][] => grid.toReversed();

/** The tasks of a run, without the items of mapped tasks. */
export const tasksOf = (run: Schema["Run"]): Schema["TaskRun"][] => (run.tasks ?? []).filter((task) => !task.item);

/** Returns how long a run took, if it has ended. */
export const secondsOf = ({ began, ended }: { began?: string; ended?: string }): number | undefined =>
  began && ended ? (Date.parse(ended) - Date.parse(began)) / 1000 : undefined;

export interface Attempt {
  number: number;
  began: number;
  /** It is missing while the try runs. */
  ended?: number;
  failed: boolean;
}

/** Returns the tries of a task, with times in milliseconds. */
export function attemptsOf(task: Schema["TaskRun"]): Attempt[] {
  const ended = (task.tries ?? []).map((t) => ({
    number: t.try,
    began: t.began_us / 1000,
    ended: t.ended_us / 1000,
    failed: Boolean(t.reason),
  }));
  return task.phase === "running" && task.since
    ? [...ended, { number: task.try ?? 1, began: Date.parse(task.since), failed: false }]
    : ended;
}
