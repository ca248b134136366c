import { useState, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { count, sentence } from "../../format";
import { dagHref, datasetHref, datasetId, href, jobHref } from "../../route";
import { Badge } from "../../ui/Badge";
import { Button } from "../../ui/Controls";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Name, When } from "../../ui/Text";
import { Reason } from "../job/Reason";
import { FindingActions } from "./FindingActions";

type Lineage = Schema["Lineage"];

const firstProblems = 4;
const firstDatasets = 6;

function pageOf({ kind, project, job, dag, datasets, acceptable }: Schema["Problem"]): string | undefined {
  const page = acceptable && datasets?.[0] && datasetHref(datasets[0]);
  if (page) return `${page}?tab=health`;
  if (kind === "apply_unfinished") return href(["deployments", project]);
  if (job) return jobHref(job, { tab: kind === "job_failed" || kind === "job_restarting" ? "failures" : undefined });
  return dag
    ? dagHref(dag, undefined, { show: kind.endsWith("_failed") ? "failure" : undefined })
    : datasets?.[0] && datasetHref(datasets[0]);
}

function Affected({ label, datasets }: { label: string; datasets: Schema["LineageDataset"][] }): ReactNode {
  if (datasets.length === 0) return null;
  return (
    <span className="chips">
      <small>{label}</small>
      {datasets.slice(0, firstDatasets).map((d) => (
        <Name key={d.id} text={d.id} to={datasetHref(d.dataset)} />
      ))}
      {datasets.length > firstDatasets && <small>and {count(datasets.length - firstDatasets)} more</small>}
    </span>
  );
}

export function Problems({
  lineage: { problems: broken, findings = [], datasets, at },
}: {
  lineage: Lineage;
}): ReactNode {
  const [all, setAll] = useState(false);
  const problems = [...broken, ...findings];
  const among = (some: Schema["Dataset"][] = []): Schema["LineageDataset"][] =>
    some.flatMap((one) => datasets.find((d) => d.id === datasetId(one)) ?? []);
  if (problems.length === 0) return null;
  return (
    <section className="problems" aria-label="Problems">
      {problems.slice(0, all ? undefined : firstProblems).map((problem) => {
        const affected = datasets.filter((d) => d.because === problem.id);
        return (
          <article key={problem.id} className={findings.includes(problem) ? "finding" : undefined}>
            <div className="row between">
              <strong className="name">
                <Name text={sentence(problem.summary)} to={pageOf(problem)} />
              </strong>
              <span className="row">
                <code className="name muted">{problem.help}</code>
                {problem.since && (
                  <small>
                    began <When time={problem.since} now={at} />
                  </small>
                )}
                <FindingActions problem={problem} />
              </span>
            </div>
            {problem.cause && <Reason text={problem.cause} />}
            {findings.includes(problem) && (
              <div className="row">
                <Affected label="Affects" datasets={among(problem.datasets)} />
                <Affected label="Downstream" datasets={among(problem.downstream)} />
              </div>
            )}
            {affected.length > 0 && (
              <div className="row">
                <Affected label="Broken" datasets={affected.filter((d) => d.state === "broken")} />
                <Affected label="Stale because of it" datasets={affected.filter((d) => d.state === "stale")} />
              </div>
            )}
          </article>
        );
      })}
      {!all && problems.length > firstProblems && (
        <Button onClick={() => setAll(true)}>Show all {count(problems.length)} problems</Button>
      )}
    </section>
  );
}

/** The jobs that failed in the last day, and are no problem now. */
export function RecentFailures({ lineage: { jobs, problems, at } }: { lineage: Lineage }): ReactNode {
  const since = Date.parse(at) - 86_400_000;
  const failed = jobs.filter(
    (job) => Date.parse(job.last_failure ?? "") > since && !problems.some((p) => p.job === job.name && !p.acceptable),
  );
  if (failed.length === 0) return null;
  return (
    <Card title="Failures of the last 24 hours" flush>
      <List
        label="Failures of the last 24 hours"
        first={5}
        rows={failed.sort((a, b) => Date.parse(b.last_failure!) - Date.parse(a.last_failure!))}
        columns={[
          { title: "Job", cell: (job) => <Name text={job.name} to={jobHref(job.name, { tab: "failures" })} /> },
          { title: "Last failure", cell: (job) => <When time={job.last_failure} now={at} /> },
          { title: "Now", cell: (job) => <Badge state={job.phase} /> },
        ]}
      />
    </Card>
  );
}
