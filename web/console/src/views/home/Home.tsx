import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useLineage } from "../../api/queries";
import { needs, useCan } from "../../api/session";
import { count, plural, rate, short } from "../../format";
import { setQuery, useRoute } from "../../route";
import { around } from "../../ui/arrange";
import { Button, Checkbox, Filter, Select, useFilter } from "../../ui/Controls";
import { Card, Facts, Page } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { CommandLine, matches } from "../../ui/Text";
import { SubmitButton } from "../deploy/SubmitButton";
import { JobList } from "./Jobs";
import { LineageGraph } from "./LineageGraph";
import { inProject } from "./lineage";
import { Problems, RecentFailures } from "./Problems";

type Lineage = Schema["Lineage"];

function Summary({ lineage: { jobs, problems, findings = [], datasets } }: { lineage: Lineage }): ReactNode {
  const sum = (figure: (job: Schema["LineageJob"]) => number | undefined): number =>
    jobs.reduce((total, job) => total + (figure(job) ?? 0), 0);
  const letters = sum((job) => job.dead_letters);
  const found = problems.length + findings.length;
  const unchecked = datasets.filter((d) => d.unchecked);
  return (
    <Facts
      large
      items={[
        ["Problems", <span className={found ? "bad" : "ok"}>{found || "None"}</span>],
        unchecked.length > 0 && [
          "Not fully checked",
          <span title={unchecked.map((d) => `${d.id}: ${d.unchecked?.join("; ")}`).join("\n")}>
            {plural(unchecked.length, "dataset")}
          </span>,
        ],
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
  const { query } = useRoute();
  const traced = filter ? undefined : (query.get("trace") ?? undefined);
  const datasets = lineage.datasets.filter(
    (d) =>
      query.has("queues") ||
      !d.dead_letter_queue ||
      d.id === traced ||
      lineage.edges.some((edge) => edge.from === d.id),
  );
  const starts = traced
    ? [traced]
    : datasets.filter((d) => matches(filter, d.id, ...(d.jobs ?? []), ...(d.dags ?? []))).map(({ id }) => id);
  const wanted = filter || traced ? around(lineage.edges, starts, query.has("direct") ? 1 : Infinity) : undefined;
  const option = (name: string, label: string): ReactNode => (
    <Checkbox label={label} checked={query.has(name)} onChange={(on) => setQuery({ [name]: on ? "on" : "" })} />
  );
  const shown = datasets.filter((d) => wanted?.has(d.id) ?? true);
  const tools = (
    <>
      {wanted && (
        <>
          <Button onClick={() => setQuery({ trace: "", filter: "", direct: "" })}>
            Show all {count(datasets.length)}
          </Button>
          {option("direct", "Neighbors only")}
        </>
      )}
      {option("expanded", "All details")}
      {lineage.datasets.some((d) => d.dead_letter_queue) && option("queues", "Dead-letter queues")}
      <Filter label="Trace a dataset or job" />
    </>
  );
  return (
    <Card title="Lineage" tools={tools} flush>
      {shown.length ? (
        <LineageGraph lineage={lineage} datasets={shown} current={traced} expanded={query.has("expanded")} />
      ) : (
        <Empty title={wanted ? "Nothing matches the filter" : "No job reads or writes a named dataset"} />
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
