import type { ReactNode } from "react";
import { percent } from "../format";
import type { Tone } from "./States";

const states: Record<Exclude<Tone, "neutral">, string[]> = {
  ok: ["running", "success", "ok", "completed", "ready", "leader", "applied", "done", "met"],
  info: ["created", "initializing", "stopping", "cancelling", "in_progress", "queued", "applying"],
  warn: [
    "restarting",
    "retrying",
    "upstream_failed",
    "stale",
    "suspended",
    "paused",
    "drained",
    "aborted",
    "interrupted",
    "violated",
  ],
  bad: ["failed", "broken", "silent", "missing", "sick"],
};

/** Returns the tone of the state of a job, a dataset, a checkpoint or a node. */
export function toneOf(state: string): Tone {
  return (Object.entries(states).find(([, names]) => names.includes(state))?.[0] as Tone | undefined) ?? "neutral";
}

/** Is toneOf for a run or a task, which is fine only when it has succeeded. */
export const toneOfTask = (phase: string): Tone => (phase === "running" || phase === "ready" ? "info" : toneOf(phase));

export function Badge({ state, tone = toneOf(state) }: { state: string; tone?: Tone }): ReactNode {
  return <span className={`badge ${tone}`}>{state.replaceAll("_", " ")}</span>;
}

/** A share from 0 to 1, as a bar with its number. */
export function Meter({
  share,
  tone = "info",
  text = percent(share),
}: {
  share: number;
  tone?: Tone;
  text?: string;
}): ReactNode {
  return (
    <span className="meter">
      <span className={`bar ${tone}`}>
        <span style={{ width: `${Math.min(1, share) * 100}%` }} />
      </span>
      {text}
    </span>
  );
}
