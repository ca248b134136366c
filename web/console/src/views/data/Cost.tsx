import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { onDemand, useJob, useLineage, useProjects } from "../../api/queries";
import { bytes, dollars, duration, plural } from "../../format";
import { jobHref } from "../../route";
import { Card, Facts } from "../../ui/Page";
import { Failure, Load } from "../../ui/States";
import { Name } from "../../ui/Text";

function OfJob({
  job: { name, project, parallelism, writes, dead_letter_queue: queue },
}: {
  job: Schema["LineageJob"];
}): ReactNode {
  const status = useQuery({
    queryKey: ["status", project],
    queryFn: () => body(api.GET("/projects/{project}/status", { params: { path: { project: project! } } })),
    enabled: project !== undefined,
    ...onDemand,
  });
  const cost = status.data?.cost?.jobs.find(({ job }) => job === name);
  const interval = cost?.checkpoint_interval_ns ?? 0;
  return (
    <Load query={useJob(name)}>
      {({ operators, store_requests: requests }) => (
        <>
          {status.error && <Failure error={status.error} retry={status.refetch} />}
          <Facts
            items={[
              ["Job", <Name text={name} to={jobHref(name)} />],
              ["Shared by", plural(writes?.filter((id) => id !== queue).length ?? 0, "dataset")],
              ["Parallelism", parallelism],
              ["State", bytes(operators?.reduce((sum, o) => sum + o.state_bytes, 0))],
              interval > 0 && ["Checkpoints", `every ${duration(interval / 1e9)}`],
              !!cost && ["When idle", dollars(cost.idle_dollars)],
              !!cost && ["When always busy", dollars(cost.busy_dollars)],
              !!(cost ?? requests) && ["Measured", dollars(requests?.monthly_dollars)],
            ]}
          />
        </>
      )}
    </Load>
  );
}

/** What the jobs cost that write a table. Their tables share checkpoints, so a job's cost is not divided. */
export function Cost({ dataset }: { dataset: Schema["LineageDataset"] }): ReactNode {
  const jobs = useLineage().data?.jobs.filter(({ name }) => dataset.jobs?.includes(name)) ?? [];
  return (
    <Card title="Cost">
      {jobs.map((job) => (
        <OfJob key={job.name} job={job} />
      ))}
      <Load query={useProjects()}>
        {({ billing }) => (
          <small>
            {jobs.length === 0
              ? "No job writes this table. The requests of DAGs and queries are not counted."
              : billing?.lake || billing?.checkpoints
                ? "Dollars a month for the whole job's requests to the object store, at the list prices of S3 Standard."
                : "The stores of the lake and of the checkpoints do not charge for requests."}
          </small>
        )}
      </Load>
    </Card>
  );
}
