import { useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { onDemand, useWorkspace } from "../../api/queries";
import { command } from "../../format";
import { go, jobHref } from "../../route";
import { Field } from "../../ui/Controls";
import { ActionDialog, type Closable } from "../../ui/Dialog";
import { Load, Notice } from "../../ui/States";
import { Code } from "../../ui/Text";
import { useSettled } from "../../ui/useSettled";
import { deploy, planOf } from "../deploy/plan";
import { PlanView } from "../deploy/PlanView";
import { identifier, type Dialect } from "./names";

const validName = /^[a-z_][a-z0-9_]*\.[a-z_][a-z0-9_]*$/;

interface Props extends Closable {
  query: string;
  dialect: Dialect;
  /** The project whose defaults the editor has. */
  within?: Schema["Project"];
}

/** Makes a query a materialized view, which a job of its own keeps up to date. */
export function CreateView({ query, dialect, within, onClose }: Props): ReactNode {
  const project = useWorkspace().data?.project;
  const [name, setName] = useState("");
  const job = name.replace(".", "_");
  const quoted = name
    .split(".")
    .map((part) => identifier(part, "spark"))
    .join(".");
  const ofJob = (d?: Dialect): Dialect => (d === "flink" ? d : "spark");
  const setting = ofJob(dialect) === ofJob(within?.sql?.dialect) ? "" : `SET 'sql.dialect' = '${ofJob(dialect)}';\n\n`;
  const source = {
    project: project ? undefined : within?.project,
    file: `${project ? "sql/" : ""}${job || "view"}.sql`,
    text: `${setting}CREATE MATERIALIZED VIEW ${name ? quoted : "…"} AS\n${query.trim()}\n`,
  };
  const ready = useSettled(name) === name && validName.test(name);
  const plan = useQuery({
    queryKey: ["plan", source],
    queryFn: () => planOf(source, { params: {} }),
    enabled: ready,
    ...onDemand,
  });
  const taken = plan.data?.existing !== undefined;
  return (
    <ActionDialog
      title="Create a materialized view"
      command={project ? command("apply") : command("run", source.file)}
      confirm="Create the view"
      disabled={
        !plan.data ||
        taken ||
        plan.data.compiled?.breaks_project === true ||
        Boolean(plan.data.compiled?.faults?.length)
      }
      run={async () => {
        if (project) await body(api.POST("/workspace/save", { body: { path: source.file, text: source.text } }));
        else await deploy(source, { params: {} }, plan.data!, false);
        go(jobHref(job, { starting: project }));
        return project ? `Saved ${source.file}, which weir dev applies.` : `The job ${job} is submitted.`;
      }}
      onClose={onClose}
    >
      <Field label="Name of the view" help="A database and a table in lower case, such as gold.revenue.">
        <input required pattern={validName.source} value={name} onChange={(event) => setName(event.target.value)} />
      </Field>
      <Code text={source.text} />
      {dialect === "duckdb" && (
        <Notice tone="warn">
          The editor has DuckDB's dialect, but a view reads its query in Spark's. Run it in that dialect first to see
          the rows that the view will have.
        </Notice>
      )}
      {project && (
        <p>
          This text is saved as {source.file} in the project {project}.
        </p>
      )}
      {taken ? (
        <Notice tone="bad">There is a job named {job} already. Choose another name, or upgrade that job.</Notice>
      ) : (
        ready && <Load query={plan}>{(made) => <PlanView plan={made} />}</Load>
      )}
    </ActionDialog>
  );
}
