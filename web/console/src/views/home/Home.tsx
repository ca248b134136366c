import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useLineage } from "../../api/queries";
import { needs, useCan } from "../../api/session";
import { count, plural, rate, short } from "../../format";
import { setQuery, useRoute } from "../../route";
import { Checkbox, Filter, Select, useFilter } from "../../ui/Controls";
import { Card, Facts, Page } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { CommandLine, matches } from "../../ui/Text";
import { SubmitButton } from "../deploy/SubmitButton";
import { JobList } from "./Jobs";
import { LineageGraph } from "./LineageGraph";
import { around, inProject } from "./lineage";
import { Problems, RecentFailures } from "./Problems";

type Lineage = Schema["Lineage"];

function Summary({ lineage: { jobs, problems, datasets } }: { lineage: Lineage }): ReactNode {
  const sum = (figure: (job: Schema["LineageJob"]) => number | undefined): number =>
    jobs.reduce((total, job) => total + (figure(job) ?? 0), 0);
  const letters = sum((job) => job.dead_letters);
  return (
    <Facts
      large
      items={[
        ["Problems", <span className={problems.length ? "bad" : "ok"}>{problems.length || "None"}</span>],
        ["Jobs running", `${jobs.filter((job) => job.phase === "running").length} of ${jobs.length}`],
        ["Datasets", count(datasets.length)],
        ["Rows read", rate(sum((job) => job.rows_in_per_second))],
        ["Lag", short(sum((job) => job.lag))],
        ["Dead letters", letters ? <a href="#dead-letters">{count(letters)}</a> : "0"],
      ]}
    />
  );
}

function GraphCard({ lineage }: { lineage: Lineage }): ReactNode {
  const filter = useFilter();
  const queues = useRoute().query.has("queues");
  const datasets = lineage.datasets.filter(
    (d) => queues || !d.dead_letter_queue || lineage.edges.some((edge) => edge.from === d.id),
  );
  const wanted = filter
    ? around(
        lineage,
        datasets.filter((d) => matches(filter, d.id, ...(d.jobs ?? []), ...(d.dags ?? []))),
      )
    : undefined;
  const shown = datasets.filter((d) => wanted?.has(d.id) ?? true);
  const tools = (
    <>
      {lineage.datasets.some((d) => d.dead_letter_queue) && (
        <Checkbox
          label="Dead-letter queues"
          checked={queues}
          onChange={(on) => setQuery({ queues: on ? "shown" : "" })}
        />
      )}
      <Filter label="Trace a dataset or job" />
    </>
  );
  return (
    <Card title="Lineage" tools={tools} flush>
      {shown.length ? (
        <LineageGraph lineage={lineage} datasets={shown} />
      ) : (
        <Empty title={filter ? "Nothing matches the filter" : "No job reads or writes a named dataset"} />
      )}
    </Card>
  );
}

function FirstSteps(): ReactNode {
  const can = useCan();
  return (
    <Card title="Nothing runs on this cluster yet">
      <p>Jobs appear here with the topics and tables that they read and write.</p>
      {can(needs.CompileJob) && (
        <p>
          <a href="#flows/new">Build a flow on the canvas</a>, or <a href="#sql">write a query</a> and make it a
          materialized view.
        </p>
      )}
      <p>To start a project in an empty folder:</p>
      <CommandLine text="weir init && weir dev" />
    </Card>
  );
}

export function Home(): ReactNode {
  const query = useLineage();
  const project = useRoute().query.get("project") ?? "";
  const projects = [...new Set(query.data?.datasets.flatMap((d) => d.projects ?? []))].sort();
  const actions = (
    <>
      {(projects.length > 1 || project) && (
        <Select
          label="Project"
          value={project}
          options={[
            ["", `All ${plural(projects.length, "project")}`],
            ...projects.map((p): [string, string] => [p, p]),
          ]}
          onChange={(p) => setQuery({ project: p })}
        />
      )}
      <SubmitButton />
    </>
  );
  return (
    <Page title="Home" actions={actions}>
      <Load query={query}>
        {(all) => {
          const lineage = project ? inProject(all, project) : all;
          if (all.jobs.length + all.dags.length + all.datasets.length === 0) return <FirstSteps />;
          return (
            <>
              <Problems lineage={lineage} />
              <Summary lineage={lineage} />
              <GraphCard lineage={lineage} />
              <RecentFailures lineage={lineage} />
              <Card title="Jobs" flush>
                <JobList lineage={lineage} first={15} />
              </Card>
            </>
          );
        }}
      </Load>
    </Page>
  );
}
