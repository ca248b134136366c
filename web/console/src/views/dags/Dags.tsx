import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { dagHref } from "../../route";
import { Badge } from "../../ui/Badge";
import { Filter, useFilter } from "../../ui/Controls";
import { List } from "../../ui/List";
import { Card, Page } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { matches, Name, When } from "../../ui/Text";
import { Cell } from "./Cell";
import { oldestFirst } from "./runs";

function RecentRuns({ dag }: { dag: Schema["DAG"] }): ReactNode {
  if (!dag.grid?.length) return "none";
  return (
    <span className="cells">
      {oldestFirst(dag.grid).map(({ run, phase }) => (
        <Cell key={run} name={run} phase={phase} to={dagHref(dag.dag, run)} />
      ))}
    </span>
  );
}

export default function Dags(): ReactNode {
  const filter = useFilter();
  const dags = useQuery({
    queryKey: ["dags"],
    queryFn: () => body(api.GET("/dags", { params: { query: { grid: 12 } } })),
  });
  return (
    <Page title="Schedules" actions={<Filter label="Filter by name" />}>
      <Card flush>
        <Load query={dags}>
          {({ dags }) => (
            <List
              label="DAGs"
              rows={dags.filter((dag) => matches(filter, dag.dag, dag.description))}
              rowKey={(dag) => dag.dag}
              empty={
                filter ? (
                  <Empty title="No DAG matches the filter" />
                ) : (
                  <Empty title="There are no DAGs">Submit one with weir dag submit, or put it into a project.</Empty>
                )
              }
              columns={[
                { title: "DAG", cell: (dag) => <Name text={dag.dag} to={dagHref(dag.dag)} /> },
                { title: "Recent runs", cell: (dag) => <RecentRuns dag={dag} /> },
                { title: "Schedule", cell: (dag) => <Name text={dag.schedule} /> },
                {
                  title: "Next run",
                  cell: (dag) => (dag.paused ? <Badge state="paused" /> : <When time={dag.next} />),
                },
                { title: "Description", kind: "text", cell: (dag) => <span className="clamp">{dag.description}</span> },
              ]}
            />
          )}
        </Load>
      </Card>
    </Page>
  );
}
