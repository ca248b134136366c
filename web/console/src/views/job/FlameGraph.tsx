import { useMutation } from "@tanstack/react-query";
import { Flame } from "lucide-react";
import { useState, type ReactNode } from "react";
import { api, body, ofJob, type Schema } from "../../api/client";
import { command, duration, percent } from "../../format";
import { Button } from "../../ui/Controls";
import { Card } from "../../ui/Page";
import { Empty, Failure, Loading, Notice } from "../../ui/States";
import { CommandLine } from "../../ui/Text";

const seconds = 5;
const rowHeight = 24;

type Placed = Schema["Frame"] & { start: number };

/** Gives each frame the CPU time that lies to the left of it. */
function place(frames: Schema["Frame"][]): Placed[] {
  const next = [0];
  return frames.map((frame) => {
    const start = next[frame.depth] ?? 0;
    next[frame.depth] = start + frame.cpu_ns;
    next[frame.depth + 1] = start;
    return { ...frame, start };
  });
}

const withoutPath = (name: string): string => name.replace(/^[\w./-]*\//, "");

/** Functions of one package have one hue. */
const hueOf = (name: string): number =>
  [...(withoutPath(name).split(".")[0] ?? "")].reduce((sum, c) => (sum * 31 + c.charCodeAt(0)) % 55, 0);

function Flames({ frames }: { frames: Placed[] }): ReactNode {
  const [root] = frames;
  const [zoomed, setZoomed] = useState(root);
  if (!root?.cpu_ns || !zoomed) return <Empty title="The job used no CPU time" />;
  const end = zoomed.start + zoomed.cpu_ns;
  const shown = frames.filter(
    (f) => f.start < end && f.start + f.cpu_ns > zoomed.start && f.cpu_ns / zoomed.cpu_ns > 0.004,
  );
  return (
    <div
      className="flames"
      role="group"
      aria-label="Flame graph"
      style={{ height: (Math.max(...shown.map((f) => f.depth)) + 1) * rowHeight }}
    >
      {shown.map((frame) => {
        const style = {
          top: frame.depth * rowHeight,
          left: `${(Math.max(0, frame.start - zoomed.start) / zoomed.cpu_ns) * 100}%`,
          width: `${Math.min(1, frame.cpu_ns / zoomed.cpu_ns) * 100}%`,
          background: `hsl(${hueOf(frame.function)} 85% 74%)`,
        };
        const title = `${frame.function}: ${duration(frame.cpu_ns / 1e9)}, ${percent(frame.cpu_ns / root.cpu_ns)}`;
        return (
          <button
            key={`${frame.depth} ${frame.start}`}
            type="button"
            style={style}
            title={title}
            onClick={() => setZoomed(frame)}
          >
            {withoutPath(frame.function)}
          </button>
        );
      })}
    </div>
  );
}

export function FlameGraph({ job }: { job: Schema["Job"] }): ReactNode {
  const profile = useMutation({
    mutationFn: () => body(api.POST("/jobs/{id}/flame-graph", { ...ofJob(job.id), body: { seconds } })),
  });
  const tools = job.phase === "running" && (
    <Button kind="primary" icon={Flame} busy={profile.isPending} onClick={() => profile.mutate()}>
      Profile for {seconds} seconds
    </Button>
  );
  return (
    <Card title="CPU profile" tools={tools}>
      {profile.isIdle && (
        <Empty
          title={
            job.phase === "running" ? "See where the job spends its CPU time" : "Only a running job can be profiled"
          }
        />
      )}
      {profile.isPending && <Loading text="Profiling" />}
      {profile.error && <Failure error={profile.error} />}
      {profile.data && (
        <>
          {profile.data.problems?.map((problem) => (
            <Notice key={problem} tone="warn">
              {problem}
            </Notice>
          ))}
          <p className="muted">
            Each function is above those that it calls, and as wide as its CPU time. Click one to zoom.
            {profile.data.shared && " The job shares its process, so this includes the task manager's other work."}
          </p>
          <Flames frames={place(profile.data.frames)} />
        </>
      )}
      <CommandLine text={command("profile", job.pipeline, "--kind", "cpu", "--duration", `${seconds}s`)} />
    </Card>
  );
}
