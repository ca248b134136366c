import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, ofJob, type Schema } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { dateTime, plural } from "../../format";
import { hrefWith } from "../../route";
import { Card } from "../../ui/Page";
import { Empty } from "../../ui/States";
import { Code, Name, When } from "../../ui/Text";
import { History } from "../cluster/History";
import { Skips } from "./Skip";

type Step = Schema["Step"];

/** Returns the step of the operator that a failure names. */
function stepOf(reason: string, steps: Step[]): Step | undefined {
  const operator = /(?:operator|sink) "([^"\n]*)"/.exec(reason)?.[1];
  return steps.find((step) => operator && step.operators.includes(operator));
}

export function Failures({ job }: { job: Schema["Job"] }): ReactNode {
  const can = useCan();
  const steps =
    useQuery({
      queryKey: ["job", job.id, "steps"],
      queryFn: () => body(api.GET("/jobs/{id}/steps", ofJob(job.id))),
      staleTime: Infinity,
    }).data?.steps ?? [];
  const failures = (job.failures ?? []).toReversed();
  return (
    <>
      <Skips job={job} />
      {failures.length === 0 && (
        <Card>
          <Empty title="This job has not failed" />
        </Card>
      )}
      {failures.map(({ since, last, times, reason }) => {
        const step = stepOf(reason, steps);
        const tools = (
          <small>
            <When time={last} />
            {times > 1 && `, ${plural(times, "time")} since ${dateTime(since)}`}
          </small>
        );
        return (
          <Card key={since} title={`Failure at ${dateTime(last)}`} tools={tools}>
            {step && (
              <div className="row">
                In the step <Name text={step.label} to={hrefWith({ tab: "graph", step: step.name })} />
                {step.line && can(needs.JobSource) ? (
                  <a href={hrefWith({ tab: "definition", line: step.line })}>Line {step.line}</a>
                ) : null}
                {step.detail && <code className="name">{step.detail}</code>}
              </div>
            )}
            <Code text={reason} />
          </Card>
        );
      })}
      <Card title="History of the pipeline" flush>
        <History subject={job.pipeline} />
      </Card>
    </>
  );
}
