import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { onDemand, useWorkspace } from "../../api/queries";
import { command } from "../../format";
import { ActionDialog, type Closable } from "../../ui/Dialog";
import { Load, Notice } from "../../ui/States";
import { planOf } from "../deploy/plan";
import { PlanView } from "../deploy/PlanView";

interface Props extends Closable {
  project: string;
  source: Schema["JobSource"];
  /** Of the text that is replaced. A new file has none. */
  digest?: string;
  warning?: ReactNode;
  onSaved: (job: string) => void;
}

/** Saves a flow into the folder of the project that weir dev runs. */
export function Save({ project, source, digest, warning, onSaved, onClose }: Props): ReactNode {
  const plan = useQuery({ queryKey: ["plan", source], queryFn: () => planOf(source, { params: {} }), ...onDemand });
  const taken = useWorkspace().data?.flows?.includes(source.file) === true && !digest;
  const loses = Boolean(plan.data?.preview?.refused);
  return (
    <ActionDialog
      title={`Save ${source.file}`}
      command={command("apply")}
      confirm="Save and run"
      danger={loses}
      disabled={
        taken ||
        !plan.data ||
        plan.data.compiled?.breaks_project === true ||
        Boolean(plan.data.compiled?.faults?.length)
      }
      run={async () => {
        await body(api.POST("/workspace/save", { body: { path: source.file, text: source.text, digest } }));
        onSaved(plan.data?.name ?? "");
        return `Saved ${source.file}, which weir dev applies.`;
      }}
      onClose={onClose}
    >
      <p>
        The flow {digest ? "replaces" : "is saved as"} {source.file} in the project {project}, and weir dev applies it.
      </p>
      {warning}
      {taken ? (
        <Notice tone="bad">That file exists already. Give the flow another name in its settings.</Notice>
      ) : (
        <Load query={plan}>{(made) => <PlanView plan={made} />}</Load>
      )}
      {!taken && loses && (
        <Notice tone="warn">weir dev does not ask again before it drops state that the new version cannot use.</Notice>
      )}
    </ActionDialog>
  );
}
