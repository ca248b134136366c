import { keepPreviousData, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { RefreshCw } from "lucide-react";
import { useMemo, useState, type ReactNode } from "react";
import { api, exactBody, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { plural, sentence } from "../../format";
import { Button, Segments } from "../../ui/Controls";
import { Grid } from "../../ui/Grid";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Empty, Failure, Loading } from "../../ui/States";
import { rowsOfObjects } from "../../ui/values";
import { titleOf, type Part } from "./flow";
import { cutAfter } from "./wiring";

/** A preview, with the text that it is of and the step at which a branch was cut. */
export type Previewed = Schema["FlowPreview"] & { text: string; step?: string };

/** Previews a flow. With the step of a branch, that branch ends at the step. */
export function usePreview(source: Schema["JobSource"], enabled: boolean, step?: Part): UseQueryResult<Previewed> {
  return useQuery({
    queryKey: ["preview", source, step?.id],
    queryFn: async ({ signal }) => {
      const body = step ? { ...source, text: cutAfter(source.text, step) } : source;
      const preview = await exactBody<Schema["FlowPreview"]>(
        api.POST("/flows/preview", { body, parseAs: "text", signal }),
      );
      return { ...preview, text: source.text, step: step?.id };
    },
    enabled,
    placeholderData: keepPreviousData,
    structuralSharing: false,
    ...onDemand,
  });
}

/** Returns the preview that has the rows of a part. That of the whole flow has none within branches. */
export function usePreviewOf(
  part: Part | undefined,
  whole: UseQueryResult<Previewed>,
  source: Schema["JobSource"],
  enabled: boolean,
): UseQueryResult<Previewed> {
  const step = part?.role === "step" && part.owner ? part : undefined;
  const cut = usePreview(source, enabled && step !== undefined, step);
  return step ? cut : whole;
}

export function stageOf(preview: Previewed | undefined, part?: Part): Schema["PreviewStage"] | undefined {
  if (part?.owner && (part.standby || part.id === preview?.step)) return stageOf(preview, part.owner);
  if (part?.id !== "errors") return preview?.stages.find(({ role, index }) => `${role} ${index}` === part?.id);
  const rows = preview?.stages.flatMap(({ rejected }) => rejected ?? []);
  return rows && { role: "sink", index: 0, name: "errors", rows };
}

export function Preview({ query, part }: { query: UseQueryResult<Previewed>; part: Part }): ReactNode {
  const stage = useMemo(() => stageOf(query.data, part), [query.data, part]);
  const data = useMemo(() => rowsOfObjects(stage?.rows ?? []), [stage]);
  const title =
    part.role === "sink"
      ? `Rows that ${titleOf(part)} would get${part.owner ? " in a failover" : ""}`
      : `Rows after ${titleOf(part)}`;
  const note = stage?.note && sentence(stage.note);
  const [chosen, choose] = useState<string>();
  const shown = chosen ?? (data.rows.length > 0 ? "rows" : "rejected");
  const tools = (
    <>
      {stage?.rejected ? (
        <Segments
          label="Records to show"
          value={shown}
          options={[
            ["rows", plural(data.rows.length, "row")],
            ["rejected", `${stage.rejected.length} rejected`],
          ]}
          onChange={choose}
        />
      ) : (
        <small>Nothing is written.</small>
      )}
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
      ) : stage?.rejected && shown === "rejected" ? (
        <List
          label="Rejected records"
          rows={stage.rejected}
          columns={[
            {
              title: "Rejected record",
              kind: "text",
              cell: ({ record }) => <code className="clamp">{record}</code>,
            },
            { title: "Reason", kind: "text", cell: ({ reason }) => reason },
          ]}
        />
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
    </Card>
  );
}
