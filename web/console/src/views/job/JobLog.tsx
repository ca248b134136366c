import { useCallback, type ReactNode } from "react";
import { api } from "../../api/client";
import { Filter, useFilter } from "../../ui/Controls";
import { Log, type ReadLog } from "../../ui/Log";
import { Card } from "../../ui/Page";

export function JobLog({ job }: { job: string }): ReactNode {
  const read = useCallback<ReadLog>(
    (query, signal) => api.GET("/jobs/{id}/log", { params: { path: { id: job }, query }, parseAs: "text", signal }),
    [job],
  );
  return (
    <Card title="Log of all nodes" tools={<Filter label="Filter the lines" />}>
      <Log read={read} filter={useFilter()} />
    </Card>
  );
}
