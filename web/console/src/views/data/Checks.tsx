import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { useJob, useLineage, useProjects } from "../../api/queries";
import { count } from "../../format";
import { dagHref, datasetId, jobHref } from "../../route";
import { Badge } from "../../ui/Badge";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { Name } from "../../ui/Text";
import { Cell } from "../dags/Cell";
import { dagsOf, useOutline, type TableProps } from "./writers";

/** An expectation is named after its view. If the view was renamed since, it is the one that begins before it. */
function viewOf({ name, line = 0 }: Schema["Step"], steps: Schema["Step"][]): string | undefined {
  const views = steps.filter(({ kind }) => kind === "view").sort((a, b) => (b.line ?? 0) - (a.line ?? 0));
  const named = views.find(({ dataset }) => name.startsWith(`${dataset?.name} expects `));
  return (named ?? views.find((view) => (view.line ?? 0) <= line))?.dataset?.name;
}

function Expectations({ job, table }: { job: Schema["Job"]; table: string }): ReactNode {
  const rowsOf = ({ steps }: Schema["JobSteps"]) =>
    steps
      .filter((step) => step.kind === "expect" && viewOf(step, steps) === table)
      .map((step) => {
        const figures = job.operators?.find(({ operator }) => step.operators.includes(operator));
        const [, name = step.name, rule = step.detail] = /^([^[].*?): (.*)$/s.exec(step.detail ?? "") ?? [];
        const violations = figures && (figures.counts?.expectation_violations_total ?? 0);
        return { step: step.name, name, rule, checked: figures?.rows_in, violations };
      });
  return (
    <Load query={useOutline(job)}>
      {(outline) => (
        <List
          label="Expectations"
          rows={rowsOf(outline)}
          empty={<Empty title="The view has no CONSTRAINT … EXPECT" />}
          columns={[
            { title: "Name", cell: (e) => <Name text={e.name} to={jobHref(job.pipeline, { step: e.step })} /> },
            { title: "Rule", kind: "text", cell: (e) => <code>{e.rule}</code> },
            {
              title: "Result",
              cell: (e) => <Badge state={e.violations ? "violated" : e.checked ? "met" : "no rows"} />,
            },
            { title: "Rows checked", kind: "number", cell: (e) => count(e.checked) },
            { title: "Violations", kind: "number", cell: (e) => count(e.violations) },
          ]}
        />
      )}
    </Load>
  );
}

function OfJob({ name, table }: { name: string; table: string }): ReactNode {
  return (
    <Card title="Expectations" tools={<small>Since the job last started</small>} flush>
      <Load query={useJob(name)}>{(job) => <Expectations job={job} table={table} />}</Load>
    </Card>
  );
}

const shownRuns = 10;

function OfDag({ dag, tasks }: { dag: string; tasks: string[] }): ReactNode {
  const problems = useLineage().data?.problems;
  const query = useQuery({
    queryKey: ["dag", dag, "checks"],
    queryFn: () => body(api.GET("/dags/{dag}", { params: { path: { dag }, query: { grid: shownRuns } } })),
  });
  const rowsOf = ({ grid, tasks: all }: Schema["DAG"]) =>
    tasks.map((task) => {
      const runs = (grid ?? []).flatMap(({ run, tasks }) =>
        (tasks ?? []).filter((t) => t.task === task).map(({ phase }) => ({ run, phase })),
      );
      return {
        task,
        runs: runs.toReversed(),
        last: runs.find(({ phase }) => phase === "success" || phase === "failed"),
        rules: all?.find((t) => t.task === task)?.rules,
        cause: problems?.find(({ kind, id }) => kind === "check_failed" && id.endsWith(`/${dag}/${task}`))?.cause,
      };
    });
  return (
    <Card title={`Data checks of the DAG ${dag}`} flush>
      <Load query={query}>
        {(found) => (
          <List
            label="Data checks"
            rows={rowsOf(found)}
            columns={[
              { title: "Task", cell: ({ task, last }) => <Name text={task} to={dagHref(dag, last?.run, { task })} /> },
              {
                title: "Rules",
                kind: "text",
                cell: ({ rules }) =>
                  rules?.map((rule, i) => (
                    <div key={i}>
                      <code>{rule}</code>
                    </div>
                  )),
              },
              {
                title: "Result",
                kind: "text",
                cell: ({ last, cause }) => (
                  <>
                    <Badge state={last?.phase ?? "not run"} />{" "}
                    {cause?.replace(/^exit code \d+: (weir: )?(table \S+: )?/, "")}
                  </>
                ),
              },
              {
                title: "Recent runs",
                cell: ({ task, runs }) => (
                  <div className="cells">
                    {runs.map(({ run, phase }) => (
                      <Cell key={run} name={run} phase={phase} to={dagHref(dag, run, { task })} />
                    ))}
                  </div>
                ),
              },
            ]}
          />
        )}
      </Load>
    </Card>
  );
}

const constraint = "delta.constraints.";

/** All that tests the rows of a table: the expectations of its view, tasks of DAGs, and its own constraints. */
export function Checks({ table: { properties = {} }, dataset }: TableProps): ReactNode {
  const constraints = Object.entries(properties).filter(([name]) => name.startsWith(constraint));
  const job = properties["weir.view.owner"] && dataset?.jobs?.[0];
  return (
    <Load query={useProjects()}>
      {(projects) => {
        const dags = dagsOf(projects).flatMap(({ name, checks }) => {
          const tasks = (checks ?? []).filter((c) => datasetId(c.dataset!) === dataset?.id).map(({ task }) => task!);
          return tasks.length ? <OfDag key={name} dag={name} tasks={tasks} /> : [];
        });
        if (!job && dags.length + constraints.length === 0)
          return <Empty title="The table has no checks">A task expect in a DAG of its project adds one.</Empty>;
        return (
          <>
            {dags}
            {job && <OfJob name={job} table={dataset.id} />}
            {constraints.length > 0 && (
              <Card title="Constraints" tools={<small>Every write must meet them</small>} flush>
                <List
                  label="Constraints"
                  rows={constraints}
                  columns={[
                    { title: "Name", cell: ([name]) => <Name text={name.slice(constraint.length)} /> },
                    { title: "Rule", kind: "text", cell: ([, rule]) => <code>{rule}</code> },
                  ]}
                />
              </Card>
            )}
          </>
        );
      }}
    </Load>
  );
}
