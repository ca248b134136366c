import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useLineage } from "../../api/queries";
import { count, duration, lagOf, rate } from "../../format";
import { datasetHref } from "../../route";
import { Badge } from "../../ui/Badge";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Name } from "../../ui/Text";
import { freshness } from "../home/LineageGraph";

type Dataset = Schema["LineageDataset"];

/** The age of the oldest input that a dataset lacks, beside its goal. */
export function Behind({
  dataset: { end_to_end_lag_ns: lag, freshness_goal_ns: goal },
}: {
  dataset: Dataset;
}): ReactNode {
  if (lag === undefined) return goal ? `unknown, goal ${duration(goal / 1e9)}` : "–";
  return (
    <>
      {lag ? `${duration(lag / 1e9)} behind` : "up to date"}{" "}
      {goal && (
        <Badge state={`${lag > goal ? "misses" : "meets"} ${duration(goal / 1e9)}`} tone={lag > goal ? "warn" : "ok"} />
      )}
    </>
  );
}

/** Lists a table and then all that it is computed from, the nearest first, which shows where a delay begins. */
export function Freshness({ dataset }: { dataset: Dataset }): ReactNode {
  const { datasets, edges, at } = useLineage().data!;
  const inputs = Map.groupBy(edges, ({ to }) => to);
  const upstream = new Set([dataset.id]);
  for (const id of upstream) inputs.get(id)?.forEach(({ from }) => upstream.add(from));
  return (
    <Card title="Freshness, with its inputs" flush>
      <List
        label="Freshness"
        first={10}
        rows={[...upstream].flatMap((id) => datasets.find((d) => d.id === id) ?? [])}
        columns={[
          {
            title: "Dataset",
            cell: (d) => <Name text={d.id} to={d === dataset ? undefined : datasetHref(d.dataset)} />,
          },
          { title: "State", cell: (d) => <Badge state={d.state} /> },
          { title: "Freshness", cell: (d) => <Behind dataset={d} /> },
          { title: "Updated", cell: (d) => <span title={d.unknown}>{freshness(d, at)}</span> },
          { title: "Rate", kind: "number", cell: (d) => rate(d.rows_per_second) },
          { title: "Lag", kind: "number", cell: lagOf },
          { title: "Late rows", kind: "number", cell: (d) => count(d.late_rows) },
        ]}
      />
    </Card>
  );
}
