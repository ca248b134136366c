import { useQuery } from "@tanstack/react-query";
import { lazy, type ReactNode } from "react";
import { api, body, hasCode, ofJob } from "../../api/client";
import { useJob } from "../../api/queries";
import { needs, useCan } from "../../api/session";
import { sentence } from "../../format";
import { jobHref, lettersHref, useRoute } from "../../route";
import { Badge } from "../../ui/Badge";
import { Page, Tabs } from "../../ui/Page";
import { Load, Needs, Notice } from "../../ui/States";
import { Actions } from "./Actions";
import { Checkpoints } from "./Checkpoints";
import { Failures } from "./Failures";
import { FlameGraph } from "./FlameGraph";
import { JobLog } from "./JobLog";
import { Reason } from "./Reason";
import { SkipButton } from "./Skip";
import { Starting } from "./Starting";
import { State } from "./State";
import { Steps } from "./Steps";

const Trends = lazy(() => import("./Trends"));
const Definition = lazy(() => import("./Definition"));

export default function Job({ name }: { name: string }): ReactNode {
  const can = useCan();
  const query = useJob(name);
  const stepsQuery = useQuery({
    queryKey: ["steps", name],
    queryFn: () => body(api.GET("/jobs/{id}/steps", ofJob(name))),
  });
  const { data: job } = query;
  const { data: steps } = stepsQuery;
  const starting = useRoute().query.has("starting") && hasCode(query.error, "not_found");
  const hasQueue = steps?.steps.some((step) => step.role === "dead_letters");
  return (
    <Page
      title={job?.pipeline ?? name}
      parent={["Jobs", "#jobs"]}
      status={job && <Badge state={job.phase} />}
      actions={
        job && (
          <>
            <SkipButton job={job} />
            <Actions job={job} language={steps?.language} />
          </>
        )
      }
    >
      {starting ? (
        <Starting />
      ) : (
        <Load query={query}>
          {(job) => (
            <>
              {(job.phase === "failed" || job.phase === "restarting") && job.reason && (
                <Notice tone="bad" action={<a href={jobHref(name, { tab: "failures" })}>Details</a>}>
                  <Reason text={job.reason} />
                </Notice>
              )}
              {job.access_denied && <Notice tone="bad">The job is suspended: {job.access_denied}.</Notice>}
              {steps?.trouble && <Notice tone="warn">{sentence(steps.trouble)}</Notice>}
              {steps?.unknown && (
                <Notice tone="warn">The graph shows internal operators, because {steps.unknown}</Notice>
              )}
              {job.rebuild?.text && <Notice>{sentence(job.rebuild.text)}</Notice>}
              {job.abandoned && <Notice tone="warn">{sentence(job.abandoned)}</Notice>}
              {job.progress && <Notice>{sentence(job.progress)}</Notice>}
              <Tabs
                tabs={[
                  {
                    id: "graph",
                    label: "Graph",
                    content: <Load query={stepsQuery}>{(steps) => <Steps job={steps} />}</Load>,
                  },
                  { id: "trends", label: "Trends", content: <Trends job={name} /> },
                  { id: "checkpoints", label: "Checkpoints", content: <Checkpoints job={job} /> },
                  { id: "failures", label: "Failures", count: job.failures?.length, content: <Failures job={job} /> },
                  {
                    id: "logs",
                    label: "Logs",
                    content: (
                      <Needs role="operator" to="read logs">
                        <JobLog key={job.id} job={job.id} />
                      </Needs>
                    ),
                  },
                  can(needs.FlameGraph) && { id: "profile", label: "Profile", content: <FlameGraph job={job} /> },
                  can(needs.GetState) && {
                    id: "state",
                    label: "State",
                    content: <State job={job} steps={steps?.steps ?? []} />,
                  },
                  can(needs.JobSource) &&
                    steps?.language !== "go" && {
                      id: "definition",
                      label: "Definition",
                      content: <Definition job={job} />,
                    },
                  Boolean(hasQueue) && {
                    id: "letters",
                    label: "Dead letters",
                    to: lettersHref(job.pipeline),
                    content: null,
                  },
                ]}
              />
            </>
          )}
        </Load>
      )}
    </Page>
  );
}
