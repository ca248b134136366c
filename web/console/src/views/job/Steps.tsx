import { ArrowRightFromLine, ArrowRightToLine, Cog, Inbox } from "lucide-react";
import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { dateTime, lagOf, percent, rate, short } from "../../format";
import { hrefWith, useRoute } from "../../route";
import { Badge, Meter } from "../../ui/Badge";
import { Graph, type GraphEdge } from "../../ui/Graph";
import { Card } from "../../ui/Page";
import { Empty } from "../../ui/States";
import { Name } from "../../ui/Text";
import { Sample } from "./Sample";
import { StepDetails, toneOfLoad } from "./StepDetails";

type Step = Schema["Step"];

const icons = { source: ArrowRightFromLine, step: Cog, sink: ArrowRightToLine, dead_letters: Inbox };
const mostly = 0.5;

function StepNode({ step, selected }: { step: Step; selected: boolean }): ReactNode {
  const Icon = icons[step.role];
  const held = step.backpressured >= mostly;
  return (
    <a
      className={`node ${step.bottleneck ? "bad" : held ? "warn" : ""}`}
      href={hrefWith({ step: step.name, to: "" })}
      aria-current={selected}
      data-step={step.label}
    >
      <div className="node-title">
        <Icon role="img" aria-label={step.role.replace("_", " ")} />
        <Name text={step.label} />
      </div>
      <div className="node-foot">
        <Name
          text={
            step.role === "dead_letters" ? "dead letters" : step.label === step.kind ? (step.detail ?? "") : step.kind
          }
        />
        {step.bottleneck ? (
          <Badge state="bottleneck" tone="bad" />
        ) : held ? (
          <Badge state="backpressured" tone="warn" />
        ) : (
          step.silent && <Badge state="waiting" tone="info" />
        )}
      </div>
      <Meter share={step.load} tone={toneOfLoad(step.load)} text={`${percent(step.load)} busy`} />
      <div className="node-foot">
        <span className="name">
          {step.lag || step.lag_bytes
            ? `lag ${lagOf(step)}`
            : step.watermark
              ? `watermark ${dateTime(step.watermark).slice(5)}`
              : `${short(step.role === "source" ? step.rows_out : step.rows_in)} rows`}
        </span>
      </div>
    </a>
  );
}

/** The graph of a job's steps, with the details of one step or a sample of one edge. */
export function Steps({ job }: { job: Schema["JobSteps"] }): ReactNode {
  const { query } = useRoute();
  const samples = useCan()(needs.SampleEdge) && job.phase === "running";
  const byName = new Map(job.steps.map((step) => [step.name, step]));
  const notable = job.steps.find((step) => step.bottleneck) ?? job.steps.find((step) => step.silent) ?? job.steps[0];
  const step = byName.get(query.get("step") ?? "") ?? notable;
  if (!step) return <Empty title="The job has no steps yet" />;
  const sampled = samples ? job.edges.find(({ from, to }) => from === step.name && to === query.get("to")) : undefined;
  const between = ({ from, to }: Schema["StepEdge"]): string =>
    `from ${byName.get(from)?.label} to ${byName.get(to)?.label}`;
  // Every step leads to the dead-letter queue. It is placed beside the sinks, and only the edges that matter are drawn.
  const rejects = ({ to }: Schema["StepEdge"]): boolean => byName.get(to)?.role === "dead_letters";
  const lastStep = job.edges.findLast(({ to }) => byName.get(to)?.role === "sink")?.from;
  const skeleton = job.edges.map((edge) => (rejects(edge) ? { from: lastStep ?? edge.from, to: edge.to } : edge));
  const drawn = job.edges.filter((edge) => !rejects(edge) || edge.rows_per_second > 0 || edge.from === step.name);
  const edges = drawn.map((edge): GraphEdge => {
    const rejected = rejects(edge);
    const text = rate(edge.rows_per_second);
    const link = (
      <a
        href={hrefWith({ step: edge.from, to: edge.to })}
        aria-label={`${text}: sample the rows ${between(edge)}`}
        title="Sample these rows"
        aria-current={edge === sampled}
      >
        {text}
      </a>
    );
    return {
      from: edge.from,
      to: edge.to,
      active: edge.rows_per_second > 0,
      dashed: rejected,
      bypass: rejected,
      tone: edge.backpressured >= mostly ? "warn" : undefined,
      label: rejected && edge.rows_per_second === 0 ? undefined : samples ? link : <span>{text}</span>,
    };
  });
  return (
    <>
      <Card flush>
        <Graph
          label="Steps of the job"
          nodes={job.steps.map((s) => ({
            id: s.name,
            content: <StepNode step={s} selected={s === step && !sampled} />,
          }))}
          edges={edges}
          skeleton={skeleton}
          nodeSize={[196, 112]}
          distance={76}
          focus={step.name}
        />
      </Card>
      {sampled ? (
        <Sample key={between(sampled)} title={`Rows ${between(sampled)}`} job={job.jobid} edge={sampled} />
      ) : (
        <StepDetails job={job} step={step} />
      )}
    </>
  );
}
