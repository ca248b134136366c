import { useMutation } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { ago, bytes, count, dateTime, lagOf, percent, rate } from "../../format";
import { datasetHref, hrefWith, lettersHref } from "../../route";
import { Meter } from "../../ui/Badge";
import { Button } from "../../ui/Controls";
import { List } from "../../ui/List";
import { Card, Facts } from "../../ui/Page";
import { Failure, Notice, type Tone } from "../../ui/States";
import { Code, Name } from "../../ui/Text";

export const toneOfLoad = (load: number): Tone => (load >= 0.8 ? "bad" : load >= 0.5 ? "warn" : "info");

interface Props {
  job: Schema["JobSteps"];
  step: Schema["Step"];
}

function HotKeys({ job, step }: Props): ReactNode {
  const keys = useMutation({
    mutationFn: async () => {
      const ask = (operator: string): Promise<Schema["HotKeys"]> =>
        body(api.POST("/jobs/{id}/operators/{operator}/hotkeys", { params: { path: { id: job.jobid, operator } } }));
      return (await Promise.all(step.operators.map(ask))).flatMap((answer) => answer.keys);
    },
  });
  if (keys.error) return <Failure error={keys.error} />;
  if (keys.data) return <Code text={keys.data.join("\n") || "No key is hot now."} />;
  return (
    <div>
      <Button busy={keys.isPending} onClick={() => keys.mutate()}>
        Show the hot keys
      </Button>
    </div>
  );
}

function Subtasks({ step }: Pick<Props, "step">): ReactNode {
  const rowsOf = (subtask: Schema["Subtask"]): number => (step.role === "source" ? subtask.rows_out : subtask.rows_in);
  const total = step.subtasks.reduce((sum, subtask) => sum + rowsOf(subtask), 0);
  const skew = (Math.max(...step.subtasks.map(rowsOf)) * step.subtasks.length) / total;
  const tools = step.subtasks.length > 1 && total > 0 && (
    <small>Skew: the largest has {skew.toFixed(1)} times the mean of rows</small>
  );
  if (step.subtasks.length === 0) return null;
  return (
    <Card title="Subtasks" tools={tools} flush>
      <List
        label="Subtasks"
        first={16}
        rows={step.subtasks}
        columns={[
          { title: "Subtask", cell: (s) => s.index },
          step.subtasks.some((s) => s.node) && { title: "Task manager", cell: (s) => <Name text={s.node ?? ""} /> },
          { title: "Share of rows", cell: (s) => <Meter share={rowsOf(s) / (total || 1)} /> },
          { title: "Rows", kind: "number", cell: (s) => count(rowsOf(s)) },
          { title: "Busy", cell: (s) => <Meter share={s.load} tone={toneOfLoad(s.load)} /> },
          { title: "Backpressured", cell: (s) => <Meter share={s.backpressured} tone="warn" /> },
          { title: "Watermark", cell: (s) => dateTime(s.watermark) },
          { title: "State", kind: "number", cell: (s) => bytes(s.state_bytes) },
          step.subtasks.some((s) => s.hot_key_share) && {
            title: "Hot key",
            kind: "number",
            cell: (s) => percent(s.hot_key_share),
          },
        ]}
      />
    </Card>
  );
}

export function StepDetails({ job, step }: Props): ReactNode {
  const can = useCan();
  const page = step.dataset && datasetHref(step.dataset);
  const tools = (
    <>
      {step.role === "dead_letters" && <a href={lettersHref(job.pipeline)}>Dead letters</a>}
      {page && <a href={page}>Open the {step.dataset?.kind}</a>}
      {step.keyed_operators?.[0] && can(needs.GetState) && (
        <a href={hrefWith({ tab: "state", operator: step.keyed_operators[0] })}>State by key</a>
      )}
      {step.line && can(needs.JobSource) ? (
        <a href={hrefWith({ tab: "definition", line: step.line })}>Line {step.line}</a>
      ) : null}
    </>
  );
  return (
    <>
      <Card title={step.label} tools={tools}>
        {step.why.length > 0 && (
          <Notice tone={step.bottleneck ? "warn" : "info"}>
            {step.why.map((reason) => (
              <p key={reason}>{reason}</p>
            ))}
          </Notice>
        )}
        {step.detail && <Code text={step.detail} />}
        <Facts
          items={[
            step.role !== "source" && ["Rows in", `${count(step.rows_in)} (${rate(step.rows_in_per_second)})`],
            (step.role === "source" || step.role === "step") && [
              "Rows out",
              `${count(step.rows_out)} (${rate(step.rows_out_per_second)})`,
            ],
            ["Busy", percent(step.load)],
            ["Backpressured", percent(step.backpressured)],
            ["Watermark", step.watermark ? `${dateTime(step.watermark)} (${ago(step.watermark, job.at)})` : "none"],
            (step.lag ?? step.lag_bytes) !== undefined && ["Lag", lagOf(step)],
            step.state_bytes !== undefined && ["State", bytes(step.state_bytes)],
            step.late_rows !== undefined && ["Late rows", count(step.late_rows)],
          ]}
        />
        {can(needs.HotKeys) && step.subtasks.some((s) => s.hot_key_share) && (
          <HotKeys key={step.name} job={job} step={step} />
        )}
      </Card>
      <Subtasks step={step} />
    </>
  );
}
