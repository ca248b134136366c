import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useLineage } from "../../api/queries";
import { count, lagOf, rate } from "../../format";
import { jobHref, lettersHref } from "../../route";
import { Badge, toneOf } from "../../ui/Badge";
import { Filter, useFilter } from "../../ui/Controls";
import { List } from "../../ui/List";
import { Card, Page } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { matches, Name, When } from "../../ui/Text";
import { SubmitButton } from "../deploy/SubmitButton";

const urgency = (job: Schema["LineageJob"]): number =>
  ["bad", "warn", "info", "ok", "neutral"].indexOf(toneOf(job.phase)) - (job.bottleneck ? 0.5 : 0);

export function JobList({ lineage, first }: { lineage: Schema["Lineage"]; first?: number }): ReactNode {
  const filter = useFilter();
  const jobs = lineage.jobs.filter((job) =>
    matches(filter, job.name, job.phase, job.project, ...(job.reads ?? []), ...(job.writes ?? [])),
  );
  return (
    <List
      label="Jobs"
      first={first}
      rows={jobs.sort((a, b) => urgency(a) - urgency(b))}
      rowKey={(job) => job.name}
      empty={
        filter ? (
          <Empty title="No job matches the filter" />
        ) : (
          <Empty title="There are no jobs">A job is a flow, an SQL file or a Go program.</Empty>
        )
      }
      columns={[
        { title: "Job", cell: (job) => <Name text={job.name} to={jobHref(job.name)} /> },
        { title: "State", cell: (job) => <Badge state={job.phase} /> },
        { title: "Changed", cell: (job) => <When time={job.changed} now={lineage.at} /> },
        { title: "Bottleneck", cell: (job) => (job.bottleneck ? <Name text={job.bottleneck} /> : "–") },
        { title: "In", kind: "number", cell: (job) => rate(job.rows_in_per_second) },
        { title: "Out", kind: "number", cell: (job) => rate(job.rows_out_per_second) },
        { title: "Lag", kind: "number", cell: (job) => lagOf(job) },
        {
          title: "Dead letters",
          kind: "number",
          cell: (job) =>
            job.dead_letters ? <a href={lettersHref(job.name)}>{count(job.dead_letters)}</a> : count(job.dead_letters),
        },
        {
          title: "Restarts",
          kind: "number",
          cell: (job) =>
            job.restarts ? <a href={jobHref(job.name, { tab: "failures" })}>{count(job.restarts)}</a> : 0,
        },
        { title: "Parallelism", kind: "number", cell: (job) => job.parallelism },
      ]}
    />
  );
}

export function Jobs(): ReactNode {
  return (
    <Page title="Jobs" actions={<SubmitButton />}>
      <Card tools={<Filter label="Filter by name, state or dataset" />} flush>
        <Load query={useLineage()}>{(lineage) => <JobList lineage={lineage} />}</Load>
      </Card>
    </Page>
  );
}
