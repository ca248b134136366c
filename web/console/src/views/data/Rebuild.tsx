import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { command } from "../../format";
import { ActionDialog, type Closable } from "../../ui/Dialog";
import { Load } from "../../ui/States";

export function Rebuild({ table, onClose }: Closable & { table: string }): ReactNode {
  const ask = (dryRun: boolean): Promise<Schema["RebuildPlan"]> =>
    body(api.POST("/rebuilds", { body: { datasets: [table], dry_run: dryRun } }));
  const plan = useQuery({ queryKey: ["rebuild", table], queryFn: () => ask(true), ...onDemand });
  return (
    <ActionDialog
      title={`Rebuild ${table}`}
      command={command("rebuild", table, "--yes")}
      confirm="Rebuild"
      danger
      disabled={!plan.data}
      run={async () => `Rebuilding ${(await ask(false)).tables.join(", ")}. Home lists the rebuild until it is done.`}
      onClose={onClose}
    >
      <p>
        The table is computed again from the start of its inputs, and then all tables that depend on it. One commit
        replaces the rows of each.
      </p>
      <Load query={plan}>
        {({ description }) => (
          <div className="plan">
            {description.map((line) => (
              <p key={line}>{line}</p>
            ))}
          </div>
        )}
      </Load>
    </ActionDialog>
  );
}
