import { lazy, Suspense, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useLineage } from "../../api/queries";
import { dagHref, datasetHref, datasetId, jobHref } from "../../route";
import { around } from "../../ui/arrange";
import { Badge, toneOfTask } from "../../ui/Badge";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Empty, Load, Loading, Notice } from "../../ui/States";
import { Name } from "../../ui/Text";
import { LineageGraph } from "../home/LineageGraph";

type Dataset = Schema["LineageDataset"];

/** Returns the node of the lineage whose page this is, if a job or a DAG uses it. */
export const useDataset = (page: string): Dataset | undefined =>
  useLineage().data?.datasets.find((d) => datasetHref(d.dataset) === page);

/** Says why a dataset is broken or stale. */
export function Trouble({ dataset }: { dataset?: Dataset }): ReactNode {
  const lineage = useLineage().data;
  const problem = lineage?.problems.find(({ id }) => id === dataset?.because);
  const finding = lineage?.findings?.find(({ datasets = [], downstream = [] }) =>
    [...datasets, ...downstream].some((d) => datasetId(d) === dataset?.id),
  );
  if (!problem && !finding) return null;
  return (
    <Notice tone="warn" action={<a href="#">See the problem</a>}>
      This {dataset?.dataset.kind} {problem ? `is ${dataset?.state}` : "may be wrong"}: {(problem ?? finding)?.summary}.
    </Notice>
  );
}

const Health = lazy(() => import("./Health"));

/** Returns the tab with the counts of a dataset, if it is one of a project. */
export const healthTab = (dataset?: Dataset): false | { id: string; label: string; content: ReactNode } =>
  !!dataset?.projects &&
  !dataset.dead_letter_queue && {
    id: "health",
    label: "Health",
    content: (
      <Suspense fallback={<Loading />}>
        <Health dataset={dataset} />
      </Suspense>
    ),
  };

function usersOf(
  { jobs, dags }: Schema["Lineage"],
  id: string,
): { does: string; kind: string; name: string; page: string; state: ReactNode }[] {
  const all = [
    ...jobs.map((job) => ({ ...job, kind: "job", page: jobHref(job.name), state: <Badge state={job.phase} /> })),
    ...dags.map((dag) => ({
      ...dag,
      kind: "DAG",
      page: dagHref(dag.name),
      state: dag.phase && <Badge state={dag.phase} tone={toneOfTask(dag.phase)} />,
    })),
  ];
  return (["writes", "reads"] as const).flatMap((does) =>
    all.filter((user) => user[does]?.includes(id)).map((user) => ({ ...user, does })),
  );
}

/** Who writes and reads a dataset, and its part of the lineage. */
export function Usage({ dataset }: { dataset?: Dataset }): ReactNode {
  return (
    <Load query={useLineage()}>
      {(lineage) => {
        if (!dataset) return <Empty title="No job or DAG of this cluster reads or writes it" />;
        const related = around(lineage.edges, [dataset.id]);
        return (
          <>
            <Card title="Writers and readers" flush>
              <List
                label="Writers and readers"
                rows={usersOf(lineage, dataset.id)}
                empty={<Empty title="No job or DAG reads or writes it" />}
                columns={[
                  { title: "Name", cell: (user) => <Name text={user.name} to={user.page} /> },
                  { title: "Kind", cell: (user) => user.kind },
                  { title: "Access", cell: (user) => user.does },
                  { title: "State", cell: (user) => user.state },
                ]}
              />
            </Card>
            <Card title="Lineage" flush>
              <LineageGraph
                lineage={lineage}
                current={dataset.id}
                datasets={lineage.datasets.filter((d) => d === dataset || (related.has(d.id) && !d.dead_letter_queue))}
              />
            </Card>
          </>
        );
      }}
    </Load>
  );
}
