import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { lazy, type ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { dateTime, duration, sentence } from "../../format";
import { useRoute } from "../../route";
import { Badge, toneOfTask } from "../../ui/Badge";
import { List } from "../../ui/List";
import { Card, Facts, Page, Tabs } from "../../ui/Page";
import { Empty, Failure, Load, Notice } from "../../ui/States";
import { Code, Name } from "../../ui/Text";
import { textOf } from "../../ui/values";
import { DagActions, TaskActions } from "./Actions";
import { oldestFirst, secondsOf, tasksOf } from "./runs";
import { Gantt, RunGrid, TaskGraph } from "./RunViews";
import { TaskDetails } from "./TaskDetails";

const DagCode = lazy(() => import("./DagCode"));
const Durations = lazy(() => import("./Durations"));

function Parameters({ dag, run }: { dag: Schema["DAG"]; run?: Schema["Run"] }): ReactNode {
  return (
    <>
      <Card flush>
        <List
          label="Parameters"
          rows={Object.keys({ ...dag.parameters, ...run?.parameters })}
          empty={<Empty title="This DAG has no parameters" />}
          columns={[
            { title: "Name", cell: (name) => <Name text={name} /> },
            { title: "Default", kind: "text", cell: (name) => dag.parameters?.[name] ?? "–" },
            run !== undefined && {
              title: `Run ${run.run}`,
              kind: "text",
              cell: (name) => run.parameters?.[name] ?? "–",
            },
          ]}
        />
      </Card>
      {run?.conf !== undefined && (
        <Card title={`The conf of run ${run.run}`}>
          <Code text={textOf(run.conf, 2)} />
        </Card>
      )}
    </>
  );
}

function RunDetails({ run }: { run: Schema["Run"] }): ReactNode {
  const parameters = Object.entries(run.parameters ?? {}).map(([name, value]) => `${name} = ${value}`);
  return (
    <Card title={`Run ${run.run}`} tools={<TaskActions dag={run.dag} run={run.run} phase={run.phase} />}>
      {run.phase === "failed" && run.reason && <Notice tone="bad">{sentence(run.reason)}</Notice>}
      <Facts
        items={[
          ["State", <Badge state={run.queued ? "queued" : run.phase} tone={toneOfTask(run.phase)} />],
          ["Kind", run.kind],
          ["Day", run.day],
          run.interval_start !== run.interval_end && [
            "Data interval, in your time zone",
            `${dateTime(run.interval_start)} to ${dateTime(run.interval_end)}`,
          ],
          ["Started", dateTime(run.began)],
          run.ended !== undefined && ["Duration", duration(secondsOf(run))],
          parameters.length > 0 && ["Parameters", <Name text={parameters.join(", ")} />],
        ]}
      />
    </Card>
  );
}

function Runs({ dag, chosen }: { dag: Schema["DAG"]; chosen?: string }): ReactNode {
  const { query } = useRoute();
  const can = useCan();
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
  const withDetails = (view: ReactNode): ReactNode => (
    <>
      <Card flush>{view}</Card>
      {error && <Failure error={error} />}
      {run && <RunDetails run={run} />}
      {run && task && <TaskDetails key={`${run.run} ${run.began} ${task.task}`} run={run} task={task} />}
    </>
  );
  return (
    <Tabs
      tabs={[
        { id: "grid", label: "Grid", content: withDetails(<RunGrid {...shown} />) },
        { id: "graph", label: "Graph", content: withDetails(<TaskGraph {...shown} />) },
        { id: "gantt", label: "Gantt chart", content: withDetails(<Gantt {...shown} />) },
        { id: "durations", label: "Durations", content: <Durations dag={dag} /> },
        { id: "parameters", label: "Parameters", content: <Parameters dag={dag} run={run} /> },
        can(needs.DAGCode) && { id: "code", label: "Code", content: <DagCode dag={dag} run={chosen} /> },
      ]}
    />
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
