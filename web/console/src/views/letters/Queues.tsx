import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useLineage } from "../../api/queries";
import { count } from "../../format";
import { datasetHref, lettersHref } from "../../route";
import { Badge } from "../../ui/Badge";
import { List } from "../../ui/List";
import { Card, Page } from "../../ui/Page";
import { Empty, Load } from "../../ui/States";
import { Name } from "../../ui/Text";

export default function Queues(): ReactNode {
  return (
    <Page title="Dead letters">
      <Card flush>
        <Load query={useLineage()}>
          {({ jobs, datasets }) => {
            const queueOf = ({ dead_letter_queue: id = "" }: Schema["LineageJob"]): ReactNode => {
              const queue = datasets.find((d) => d.id === id);
              return <Name text={id || "–"} to={queue && datasetHref(queue.dataset)} />;
            };
            return (
              <List
                label="Dead-letter queues"
                rows={jobs
                  .filter((job) => job.dead_letters !== undefined || job.dead_letter_queue)
                  .sort((a, b) => (b.dead_letters ?? 0) - (a.dead_letters ?? 0))}
                rowKey={(job) => job.name}
                empty={
                  <Empty title="No job has a dead-letter queue">
                    A flow gets one with the key errors. Its bad records then wait here until you fix and replay them.
                  </Empty>
                }
                columns={[
                  { title: "Job", cell: (job) => <Name text={job.name} to={lettersHref(job.name)} /> },
                  { title: "Pending", kind: "number", cell: (job) => count(job.dead_letters) },
                  { title: "State of the job", cell: (job) => <Badge state={job.phase} /> },
                  { title: "Queue", cell: queueOf },
                ]}
              />
            );
          }}
        </Load>
      </Card>
    </Page>
  );
}
