import { Activity, Box, CalendarClock, Inbox, Radio, Table2 } from "lucide-react";
import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { ago, lagOf, rate, short } from "../../format";
import { dagHref, datasetHref, jobHref, lettersHref } from "../../route";
import { Badge, toneOf } from "../../ui/Badge";
import { Graph, type GraphEdge } from "../../ui/Graph";
import { Name } from "../../ui/Text";

type Dataset = Schema["LineageDataset"];

export function freshness({ empty, earlier, updated }: Dataset, now: string): string {
  if (empty) return "no rows";
  return earlier ? `over ${ago(updated, now)}` : ago(updated, now);
}

function DatasetNode({ dataset: d, now }: { dataset: Dataset; now: string }): ReactNode {
  const Icon = d.dead_letter_queue
    ? Inbox
    : d.dataset.kind === "topic"
      ? Radio
      : d.dataset.kind === "table"
        ? Table2
        : Box;
  const [job] = d.jobs ?? [];
  const [dag] = d.dags ?? [];
  const others = (d.jobs?.length ?? 0) + (d.dags?.length ?? 0) - 1;
  return (
    <div className={`node ${toneOf(d.state)}`} data-dataset={d.id}>
      <div className="node-title">
        <Icon role="img" aria-label={d.dataset.kind} />
        <Name text={d.dataset.name} to={datasetHref(d.dataset)} />
        {d.state !== "ok" && <Badge state={d.state} />}
      </div>
      <dl className="node-figures" title={d.unknown}>
        <div>
          <dt>rate</dt>
          <dd>{rate(d.rows_per_second)}</dd>
        </div>
        <div>
          <dt>lag</dt>
          <dd>{lagOf(d)}</dd>
        </div>
        <div>
          <dt>updated</dt>
          <dd>{freshness(d, now)}</dd>
        </div>
      </dl>
      <div className="node-foot">
        {job ? (
          <Activity role="img" aria-label="written by the job" />
        ) : (
          dag && <CalendarClock role="img" aria-label="written by the DAG" />
        )}
        {job ? (
          <Name text={job} to={jobHref(job)} />
        ) : dag ? (
          <Name text={dag} to={dagHref(dag)} />
        ) : (
          <span>{d.dataset.kind}</span>
        )}
        {others > 0 && <span>+{others}</span>}
        {job && d.dead_letters ? (
          <a className="badge warn" href={lettersHref(job)}>
            {short(d.dead_letters)} dead {d.dead_letters === 1 ? "letter" : "letters"}
          </a>
        ) : null}
      </div>
    </div>
  );
}

export function LineageGraph({ lineage, datasets }: { lineage: Schema["Lineage"]; datasets: Dataset[] }): ReactNode {
  const byId = new Map(datasets.map((d) => [d.id, d]));
  const flowing = new Set(lineage.jobs.filter((job) => job.rows_in_per_second > 0).map((job) => job.name));
  const edges = lineage.edges
    .filter(({ from, to }) => from !== to && byId.has(from) && byId.has(to))
    .map(({ from, to, job, dag }): GraphEdge => {
      const { state, dead_letter_queue: queue } = byId.get(to)!;
      return {
        from,
        to,
        dashed: dag !== undefined || queue,
        active: state === "ok" && !queue && flowing.has(job ?? ""),
        tone: state === "ok" ? undefined : toneOf(state),
      };
    })
    .sort((a, b) => (a.from === b.from ? (a.to < b.to ? -1 : 1) : a.from < b.from ? -1 : 1));
  // The order decides the layout, which should not move when a state changes.
  const nodes = [...byId.keys()]
    .sort()
    .map((id) => ({ id, content: <DatasetNode dataset={byId.get(id)!} now={lineage.at} /> }));
  return (
    <Graph
      label="Lineage graph"
      nodes={nodes}
      edges={edges}
      nodeSize={[228, 104]}
      distance={48}
      focus={datasets.find((d) => d.state === "broken")?.id}
    />
  );
}
