import { useQuery } from "@tanstack/react-query";
import { lazy, Suspense, type ReactNode } from "react";
import { api, body, exactBody, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { needs } from "../../api/session";
import { command, sentence } from "../../format";
import { ActionButton, ActionDialog, Dialog } from "../../ui/Dialog";
import { Empty, Load, Loading } from "../../ui/States";
import { Code } from "../../ui/Text";
import type { Rows } from "../../ui/values";

const Grid = lazy(async () => ({ default: (await import("../../ui/Grid")).Grid }));

type Problem = Schema["Problem"];

/** Runs the query of a finding as the user, so that their grants apply and the audit log has it. */
function Samples({ statement, onClose }: { statement: string; onClose: () => void }): ReactNode {
  const request = { statement, dialect: "spark" as const };
  const query = useQuery({
    queryKey: ["samples", statement],
    queryFn: () => exactBody<Schema["SQLResult"]>(api.POST("/sql", { body: request, parseAs: "text" })),
    structuralSharing: false,
    ...onDemand,
  });
  return (
    <Dialog title="Samples" onClose={onClose}>
      <div className="stack">
        <Code text={statement} />
        <Load query={query}>
          {(result) => (
            <Suspense fallback={<Loading />}>
              {result.rows.length ? <Grid label="Samples" data={result as Rows} /> : <Empty title="No row shows it" />}
            </Suspense>
          )}
        </Load>
      </div>
    </Dialog>
  );
}

export function FindingActions({ problem }: { problem: Problem }): ReactNode {
  const { id, project, summary, sample_query: statement } = problem;
  const accept = async (): Promise<string> => {
    await body(api.POST("/projects/{project}/findings/accept", { params: { path: { project } }, body: { id } }));
    return "The finding is accepted";
  };
  return (
    <>
      {statement && (
        <ActionButton text="Samples" role={needs.RunSQL}>
          {(close) => <Samples statement={statement} onClose={close} />}
        </ActionButton>
      )}
      {problem.acceptable && (
        <ActionButton text="Accept" role={needs.AcceptFinding}>
          {(close) => (
            <ActionDialog
              title="Accept the finding"
              confirm="Accept as normal"
              command={command("status", "--accept", id)}
              run={accept}
              onClose={close}
            >
              <p>{sentence(summary)}. If you accept this, later data is compared with the data as it is now.</p>
            </ActionDialog>
          )}
        </ActionButton>
      )}
    </>
  );
}
