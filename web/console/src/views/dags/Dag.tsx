import { keepPreviousData, useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { dateTime, duration } from "../../format";
import { useRoute } from "../../route";
import { Badge, toneOfTask } from "../../ui/Badge";
import { Card, Facts, Page, Tabs } from "../../ui/Page";
import { Failure, Load, Notice } from "../../ui/States";
import { DagActions, TaskActions } from "./Actions";
import { oldestFirst, tasksOf } from "./runs";
import { Gantt, RunGrid, TaskGraph } from "./RunViews";
import { TaskDetails } from "./TaskDetails";

function RunDetails({ run }: { run: Schema["Run"] }): ReactNode {
  return (
    <Card title={`Run ${run.run}`} tools={<TaskActions dag={run.dag} run={run.run} phase={run.phase} />}>
      <Facts
        items={[
          ["State", <Badge state={run.queued ? "queued" : run.phase} tone={toneOfTask(run.phase)} />],
          ["Kind", run.kind],
          ["Day", run.day],
          ["Data interval, in your time zone", `${dateTime(run.interval_start)} to ${dateTime(run.interval_end)}`],
          ["Started", dateTime(run.began)],
          run.ended !== undefined && ["Duration", duration((Date.parse(run.ended) - Date.parse(run.began)) / 1000)],
        ]}
      />
    </Card>
  );
}

function Runs({ dag, chosen }: { dag: Schema["DAG"]; chosen?: string }): ReactNode {
  const { query } = useRoute();
  const grid = oldestFirst(dag.grid ?? []);
  const id =
    chosen ?? ((query.has("show") ? grid.findLast(({ phase }) => phase === "failed") : undefined) ?? grid.at(-1))?.run;
  const { data: run, error } = useQuery({
    queryKey: ["dag", dag.dag, "run", id],
    queryFn: () => body(api.GET("/dags/{dag}/runs/{run}", { params: { path: { dag: dag.dag, run: id! } } })),
    enabled: id !== undefined,
    placeholderData: keepPreviousData,
  });
  const tasks = run ? tasksOf(run) : [];
  const task =
    tasks.find((t) => t.task === query.get("task")) ??
    tasks.find((t) => t.phase === "failed") ??
    tasks.find((t) => t.phase === "running") ??
    tasks[0];
  const shown = { dag, run, task: task?.task };
  return (
    <>
      <Tabs
        tabs={[
          {
            id: "grid",
            label: "Grid",
            content: (
              <Card flush>
                <RunGrid {...shown} />
              </Card>
            ),
          },
          {
            id: "graph",
            label: "Graph",
            content: (
              <Card flush>
                <TaskGraph {...shown} />
              </Card>
            ),
          },
          {
            id: "gantt",
            label: "Gantt chart",
            content: (
              <Card flush>
                <Gantt {...shown} />
              </Card>
            ),
          },
        ]}
      />
      {error && <Failure error={error} />}
      {run && <RunDetails run={run} />}
      {run && task && <TaskDetails key={`${run.run} ${run.began} ${task.task}`} run={run} task={task} />}
    </>
  );
}

export default function Dag({ name, run }: { name: string; run?: string }): ReactNode {
  const query = useQuery({
    queryKey: ["dag", name],
    queryFn: () => body(api.GET("/dags/{dag}", { params: { path: { dag: name }, query: { grid: 100 } } })),
  });
  const { data } = query;
  return (
    <Page
      title={name}
      parent={["Schedules", "#dags"]}
      status={data?.paused && <Badge state="paused" />}
      actions={data && <DagActions dag={data} />}
    >
      <Load query={query}>
        {(dag) => (
          <>
            <p className="muted">
              {[
                dag.description,
                `Schedule: ${dag.schedule}`,
                dag.next && !dag.paused && `Next run: ${dateTime(dag.next)} in your time zone`,
              ]
                .filter(Boolean)
                .join(" · ")}
            </p>
            {dag.backfill && (
              <Notice>
                A backfill is {dag.backfill.paused ? "paused" : "in progress"}. Its next interval ends at{" "}
                {dateTime(dag.backfill.next_us / 1000)}.
              </Notice>
            )}
            <Runs dag={dag} chosen={run} />
          </>
        )}
      </Load>
    </Page>
  );
}
