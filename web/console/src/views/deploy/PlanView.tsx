import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { Badge } from "../../ui/Badge";
import { List } from "../../ui/List";
import { Notice } from "../../ui/States";
import { Name } from "../../ui/Text";
import { Changes } from "./Changes";
import type { Plan } from "./plan";

export function Faults({ faults, tone = "bad" }: { faults?: Schema["Fault"][]; tone?: "bad" | "warn" }): ReactNode {
  if (!faults?.length) return null;
  return (
    <Notice tone={tone}>
      {faults.map(({ line, message }, i) => (
        <p key={i}>
          {tone === "warn" && "Warning. "}
          {line ? `Line ${line}: ${message}` : message}
        </p>
      ))}
    </Notice>
  );
}

const names = (datasets?: Schema["Dataset"][]): string | undefined =>
  datasets?.map(({ kind, name }) => `the ${kind} ${name}`).join(", ");

function Fates({ preview }: { preview: Schema["ModelPreview"] }): ReactNode {
  if (preview.nodes ?? preview.changes) return <Changes changes={preview.changes ?? []} />;
  const fates = (preview.states ?? []).map(({ operator, state, fate, added, dropped }) => ({
    name: state ? `${operator}: ${state}` : operator,
    fate,
    note: [added && `adds ${added.join(", ")}`, dropped && `drops ${dropped.join(", ")}`].filter(Boolean).join("; "),
  }));
  return (
    <List
      label="What happens to the state"
      rows={fates}
      first={10}
      columns={[
        { title: "State of", cell: ({ name }) => <Name text={name} /> },
        {
          title: "Is",
          cell: ({ fate }) => (
            <Badge state={fate} tone={fate === "kept" ? "ok" : /new|empty/.test(fate) ? "neutral" : "warn"} />
          ),
        },
        { title: "Note", kind: "text", cell: ({ note }) => note },
      ]}
    />
  );
}

/** Says what submitting a job will do. */
export function PlanView({ plan: { compiled, name, existing, upgrade, preview } }: { plan: Plan }): ReactNode {
  if (compiled?.faults?.length) return <Faults faults={compiled.faults} />;
  const job = name ? <strong>{name}</strong> : "in the pack";
  return (
    <>
      {upgrade ? (
        <p>The job {job} takes a checkpoint, and continues from it with this version.</p>
      ) : existing ? (
        <p>The job {job} starts again, from its newest checkpoint if it has one.</p>
      ) : (
        <p>The job {job} starts on this cluster.</p>
      )}
      {compiled && (
        <p>
          It reads {names(compiled.reads) || "no named dataset"}, and writes{" "}
          {names(compiled.writes) || "no named dataset"}. {compiled.verdict}
        </p>
      )}
      <Faults faults={compiled?.warnings} tone="warn" />
      {preview && <Fates preview={preview} />}
      {preview?.append_only_readers?.map(({ pipeline, table }) => (
        <Notice key={pipeline + table} tone="warn">
          The job {pipeline} reads only the appends of {table}, whose rows are replaced. It will fail until it is
          rebuilt.
        </Notice>
      ))}
      {preview?.refused && <Notice tone="bad">{preview.refused}</Notice>}
    </>
  );
}
