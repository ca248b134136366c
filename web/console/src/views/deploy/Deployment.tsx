import { useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { useLineage, useProjects } from "../../api/queries";
import { command, commitOf, dateTime, dollars, duration, lagOf, plural, rate, sentence } from "../../format";
import { dagHref, href, jobHref } from "../../route";
import { Badge, Meter, toneOf, toneOfTask } from "../../ui/Badge";
import { Card, Facts, Page } from "../../ui/Page";
import { Empty, Load, Notice } from "../../ui/States";
import { CommandLine, Name } from "../../ui/Text";
import { Changes } from "./Changes";

type Apply = Schema["Deployment"];

/** No event says that an apply has fallen silent. */
export const whileApplying = (d?: Apply): number | false => d?.state === "applying" && 60_000;

export const appliedBy = ({ first }: Apply): string =>
  [...new Set([first.user, first.applied_by].filter(Boolean))].join(" as ") || "–";

export const took = ({ first, last }: Apply): string =>
  duration(last.state === "applying" ? undefined : (Date.parse(last.applied) - Date.parse(first.applied)) / 1000);

export function Progress({ deployment: { steps, done, failed, state } }: { deployment: Apply }): ReactNode {
  if (steps === 0) return "–";
  const text = `${done} of ${plural(steps, "step")}${failed ? `, ${failed} failed` : ""}`;
  return <Meter share={done / steps} tone={toneOf(state)} text={text} />;
}

function Backlog({ job: name }: { job: string }): ReactNode {
  const job = useLineage().data?.jobs.find((j) => j.name === name);
  if (!job) return null;
  return (
    <small>{job.phase === "running" ? `reads ${rate(job.rows_in_per_second)}, lag ${lagOf(job)}` : job.phase}</small>
  );
}

/** The plan of a step is shown at once for so many datasets, and otherwise on demand. */
const fewDatasets = 3;

function Step({ step, live }: { step: Schema["DeploymentStep"]; live: boolean }): ReactNode {
  const { action, kind, name, file, details, loses, error, elapsed_ns: elapsed } = step;
  const datasets = step.datasets ?? [];
  const changed = datasets.filter(({ way }) => way !== "keep");
  const [open, setOpen] = useState(action !== "create" && changed.length <= fewDatasets);
  const ended: Record<string, string> = { running: "interrupted", pending: "not started" };
  const state = live ? step.state : (ended[step.state] ?? step.state);
  const ways = [...Map.groupBy(datasets, ({ way }) => way)].map(
    ([way, all]) => `${way.replace("_", " ")} ${plural(all.length, "dataset")}`,
  );
  return (
    <li aria-label={`${action} ${kind} ${name}`}>
      <Badge state={state} tone={toneOfTask(state)} />
      <div className="stack">
        <div className="row">
          <strong>{sentence(`${action} ${kind === "dag" ? "DAG" : kind}`)}</strong>
          <Name
            text={name.replace(/^topic:/, "")}
            to={kind === "job" ? jobHref(name) : kind === "dag" ? dagHref(name) : undefined}
          />
          <small className="wrapped">{file}</small>
          {state === "running" && kind === "job" && <Backlog job={name} />}
          {elapsed && <small>{duration(elapsed / 1e9)}</small>}
        </div>
        {state === "failed" && (
          <Notice tone="bad">
            {sentence(error ?? "The cluster no longer has the error. The output of weir apply shows it.")}
          </Notice>
        )}
        {details?.map((line, i) => (
          <p key={i}>{line}</p>
        ))}
        {loses && <Notice tone="warn">With consent: {loses.join("; ")}.</Notice>}
        {datasets.length > 0 && (
          <details open={open} onToggle={(event) => setOpen(event.currentTarget.open)}>
            <summary>{sentence(ways.join(", "))}</summary>
            {open && (
              <div className="plan stack">
                <Changes changes={changed.length ? changed : datasets} />
              </div>
            )}
          </details>
        )}
      </div>
    </li>
  );
}

function Plan({ report, live }: { report: Schema["DeploymentReport"]; live: boolean }): ReactNode {
  const { steps, awaits, warnings, left_out: leftOut } = report;
  return (
    <>
      {live && awaits && (
        <Notice>
          The next step waits until the job {awaits} has caught up with its input. <Backlog job={awaits} />
        </Notice>
      )}
      {leftOut && <Notice>Changed, but not selected: {leftOut.join(", ")}.</Notice>}
      {warnings?.map((warning, i) => (
        <Notice key={i} tone="warn">
          {sentence(warning)}
        </Notice>
      ))}
      <Card title="Plan" flush>
        <ol className="plan-steps">
          {steps.map((step, i) => (
            <Step key={i} step={step} live={live} />
          ))}
        </ol>
      </Card>
    </>
  );
}

/** The command that finishes the newest apply, or goes back to an earlier one. */
function NextCommand({ project, deployment: { last, state } }: { project: string; deployment: Apply }): ReactNode {
  const newest = useProjects().data?.projects.find((p) => p.project === project);
  if (!newest || last.environment === "dev") return null; // weir dev applies the files when they are saved
  const apply = (revision?: number): ReactNode => (
    <CommandLine text={command("apply", "--env", last.environment, ...(revision ? ["--revision", revision] : []))} />
  );
  if (state === "applied" && last.files && last.files !== newest.files)
    return <Card title="To go back to this version">{apply(last.revision)}</Card>;
  if (last.revision !== newest.revision || (state !== "failed" && state !== "interrupted")) return null;
  return <Card title="To try the remaining steps again">{apply(last.restores)}</Card>;
}

export function Deployment(path: { project: string; revision: string }): ReactNode {
  const query = useQuery({
    queryKey: ["deployments", path],
    queryFn: () => body(api.GET("/projects/{project}/deployments/{revision}", { params: { path } })),
    refetchInterval: ({ state }) => whileApplying(state.data),
  });
  return (
    <Page
      title={`Revision ${query.data?.last.revision ?? path.revision}`}
      parent={["Deployments", href(["deployments", path.project])]}
      status={query.data && <Badge state={query.data.state} />}
    >
      <Load query={query}>
        {(d) => {
          const cost = d.report?.cost?.total;
          return (
            <>
              <Card>
                <Facts
                  items={[
                    ["Progress", <Progress deployment={d} />],
                    ["Environment", d.first.environment],
                    ["Commit", <span title={d.first.commit}>{commitOf(d.first)}</span>],
                    ["By", <Name text={appliedBy(d)} />],
                    ["Began", dateTime(d.first.applied)],
                    ["Took", took(d)],
                    !!d.first.restores && ["Goes back to", `revision ${d.first.restores}`],
                    !!cost && ["Requests a month", `${dollars(cost.idle_dollars)} to ${dollars(cost.busy_dollars)}`],
                  ]}
                />
              </Card>
              {d.report ? (
                <Plan report={d.report} live={d.state === "applying" || (!d.report.final && d.state === "applied")} />
              ) : (
                <Empty title="This apply has reported no plan">Earlier releases of weir do not report theirs.</Empty>
              )}
              <NextCommand project={path.project} deployment={d} />
            </>
          );
        }}
      </Load>
    </Page>
  );
}
