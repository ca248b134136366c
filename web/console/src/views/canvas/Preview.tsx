import { keepPreviousData, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { RefreshCw } from "lucide-react";
import { useMemo, type ReactNode } from "react";
import { api, exactBody, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { plural, sentence } from "../../format";
import { Button } from "../../ui/Controls";
import { Grid } from "../../ui/Grid";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Empty, Failure, Loading } from "../../ui/States";
import { rowsOfObjects } from "../../ui/values";
import type { Part } from "./document";

/** A preview, with the text that it is of. */
export type Previewed = Schema["FlowPreview"] & { text: string };

export function usePreview(source: Schema["JobSource"], enabled: boolean): UseQueryResult<Previewed> {
  return useQuery({
    queryKey: ["preview", source],
    queryFn: async ({ signal }) => ({
      ...(await exactBody<Schema["FlowPreview"]>(
        api.POST("/flows/preview", { body: source, parseAs: "text", signal }),
      )),
      text: source.text,
    }),
    enabled,
    placeholderData: keepPreviousData,
    structuralSharing: false,
    ...onDemand,
  });
}

export const stageOf = (preview: Previewed | undefined, part?: Part): Schema["PreviewStage"] | undefined =>
  preview?.stages.find(({ role, index }) => role === part?.role && index === part.index);

export function Preview({ query, part }: { query: UseQueryResult<Previewed>; part: Part }): ReactNode {
  const stage = stageOf(query.data, part);
  const data = useMemo(() => rowsOfObjects(stage?.rows ?? []), [stage]);
  const title =
    part.role === "sink" ? `Rows that ${part.name ?? part.kind} would get` : `Rows after ${part.name ?? part.kind}`;
  const note = stage?.note && sentence(stage.note);
  const tools = (
    <>
      <small>Nothing is written.</small>
      <Button
        icon={RefreshCw}
        label="Read new records"
        kind="quiet"
        busy={query.isFetching}
        onClick={() => void query.refetch()}
      />
    </>
  );
  return (
    <Card title={title} tools={tools} flush>
      {query.error ? (
        <Failure error={query.error} />
      ) : data.rows.length > 0 ? (
        <>
          <Grid label="Preview" data={data} />
          {note && <div className="card-foot">{note}</div>}
        </>
      ) : query.isFetching ? (
        <Loading text="Reading records" />
      ) : (
        <Empty title="No rows reach this point">
          {note ?? (stage ? undefined : "Complete this part and those before it.")}
        </Empty>
      )}
      {stage?.rejected && (
        <List
          label="Rejected records"
          first={3}
          rows={stage.rejected}
          columns={[
            {
              title: plural(stage.rejected.length, "rejected record"),
              kind: "text",
              cell: ({ record }) => <code className="clamp">{record}</code>,
            },
            { title: "Reason", kind: "text", cell: ({ reason }) => reason },
          ]}
        />
      )}
    </Card>
  );
}
