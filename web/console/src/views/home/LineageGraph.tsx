import { CircleAlert, Crosshair, TriangleAlert } from "lucide-react";
import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { ago, count, lagOf, rate, short } from "../../format";
import { datasetHref, href, lettersHref } from "../../route";
import { Badge, toneOf } from "../../ui/Badge";
import { Layers, Wrapped, type LayerEdge } from "../../ui/Layers";

type Dataset = Schema["LineageDataset"];

export function freshness({ empty, earlier, updated }: Dataset, now: string): string {
  if (empty) return "no rows";
  return earlier ? `over ${ago(updated, now)}` : ago(updated, now);
}

/** The layer of a table is its database. The others have capitals, which no database has. */
function layerOf({ dataset: { kind, name }, jobs, dags, dead_letter_queue: queue }: Dataset, isRead: boolean): string {
  if (queue) return "Dead letters";
  if (kind === "table" && !name.includes("/")) return name.includes(".") ? name.split(".")[0]! : "default";
  if (!jobs && !dags) return "Sources";
  return isRead ? "Intermediate" : "Sinks";
}

function Figures({ dataset: d, now }: { dataset: Dataset; now: string }): ReactNode {
  return (
    <div className="node-foot" title={d.unknown}>
      {d.dataset.kind !== "table" && <span>{d.dataset.kind}</span>}
      {(d.updated ?? d.empty) && <span title="Last change of its rows">{freshness(d, now)}</span>}
      {d.rows_per_second ? <span title="Rows">{rate(d.rows_per_second)}</span> : null}
      {d.lag || d.lag_bytes ? <span>lag {lagOf(d)}</span> : null}
    </div>
  );
}

interface Props {
  lineage: Schema["Lineage"];
  datasets: Dataset[];
  /** The id of the dataset to mark. */
  current?: string;
  expanded?: boolean;
}

const troubles = ["stale", "broken"];
const names = new Intl.Collator("en", { numeric: true });

export function LineageGraph({ lineage, datasets, current, expanded }: Props): ReactNode {
  const byId = new Map(datasets.map((d) => [d.id, d]));
  const read = new Set(lineage.edges.map(({ from }) => from));
  const flowing = new Set(lineage.jobs.filter((job) => job.rows_in_per_second > 0).map((job) => job.name));
  const edges = lineage.edges
    .filter(({ from, to }) => from !== to && byId.has(from) && byId.has(to))
    .map(({ from, to, job, dag }): LayerEdge => {
      const { state, dead_letter_queue: queue } = byId.get(to)!;
      return {
        from,
        to,
        dashed: dag !== undefined || queue,
        active: state === "ok" && !queue && flowing.has(job ?? ""),
        tone: state === "ok" ? undefined : toneOf(state),
      };
    });
  const urgency = (d: Dataset): number => (d.id === current ? troubles.length : troubles.indexOf(d.state));
  const nodes = datasets
    .toSorted((a, b) => urgency(b) - urgency(a) || names.compare(a.id, b.id))
    .map((d) => ({
      id: d.id,
      layer: layerOf(d, read.has(d.id)),
      state: d.state,
      content: (withFigures: boolean) => (
        <div
          className={`node ${toneOf(d.state)}`}
          data-dataset={d.id}
          title={(d.jobs ?? d.dags) && `Written by ${[d.jobs ?? [], d.dags ?? []].flat().join(", ")}`}
          aria-current={d.id === current}
        >
          <div className="node-title">
            {d.state === "broken" && <CircleAlert role="img" aria-label="broken" />}
            {d.state === "stale" && <TriangleAlert role="img" aria-label="stale" />}
            <Wrapped text={d.dataset.name} to={datasetHref(d.dataset)} />
            <a className="node-tool" href={href([], { trace: d.id })} title={`Trace ${d.id}`}>
              <Crosshair aria-hidden />
            </a>
          </div>
          {withFigures && <Figures dataset={d} now={lineage.at} />}
          {d.jobs?.[0] && d.dead_letters ? (
            <a className="badge warn" href={lettersHref(d.jobs[0])}>
              {short(d.dead_letters)} dead {d.dead_letters === 1 ? "letter" : "letters"}
            </a>
          ) : null}
        </div>
      ),
    }));
  const layers = Map.groupBy(nodes, ({ layer }) => layer);
  const heading = (layer: string): ReactNode => (
    <>
      <Wrapped text={layer} /> <small>{count(layers.get(layer)!.length)}</small>
      {troubles.toReversed().map((state) => {
        const { length } = layers.get(layer)!.filter((node) => node.state === state);
        return length > 0 && <Badge key={state} state={`${count(length)} ${state}`} tone={toneOf(state)} />;
      })}
    </>
  );
  return <Layers label="Lineage graph" nodes={nodes} edges={edges} heading={heading} expanded={expanded} />;
}
