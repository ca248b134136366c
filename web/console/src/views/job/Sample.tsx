import { useQuery } from "@tanstack/react-query";
import { RefreshCw } from "lucide-react";
import { useState, type ReactNode } from "react";
import { api, body, parseExactly, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { Button, Checkbox } from "../../ui/Controls";
import { Grid } from "../../ui/Grid";
import { Card } from "../../ui/Page";
import { Empty, Load, Loading } from "../../ui/States";
import { rowsOfObjects } from "../../ui/values";

function valueOf(row: string): unknown {
  try {
    return parseExactly(row);
  } catch {
    return row; // a long row is cut short
  }
}

export function Sample({ title, job, edge }: { title: string; job: string; edge: Schema["StepEdge"] }): ReactNode {
  const [repeat, setRepeat] = useState(false);
  const path = { id: job, from: edge.from_operator, to: edge.to_operator };
  const sample = useQuery({
    queryKey: ["sample", path],
    queryFn: async ({ signal }) =>
      rowsOfObjects(
        (await body(api.POST("/jobs/{id}/edges/{from}/{to}/sample", { params: { path }, signal }))).rows.map(valueOf),
      ),
    refetchInterval: repeat && 2000,
    structuralSharing: false,
    ...onDemand,
  });
  const tools = (
    <>
      <Checkbox label="Keep sampling" checked={repeat} onChange={setRepeat} />
      <Button icon={RefreshCw} busy={sample.isFetching} onClick={() => void sample.refetch()}>
        Sample again
      </Button>
    </>
  );
  return (
    <Card title={title} tools={tools} flush>
      {sample.isPending ? (
        <Loading text="Waiting for rows" />
      ) : (
        <Load query={sample}>
          {(data) =>
            data.rows.length ? (
              <Grid label="Sampled rows" data={data} />
            ) : (
              <Empty title="No row passed within five seconds" />
            )
          }
        </Load>
      )}
    </Card>
  );
}
