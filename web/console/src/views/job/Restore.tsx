import { useId, useState, type ReactNode } from "react";
import { api, ofJob, type Schema } from "../../api/client";
import { command, dateTime } from "../../format";
import { go, jobHref } from "../../route";
import { Field } from "../../ui/Controls";
import { ActionDialog, type Closable } from "../../ui/Dialog";
import { Notice } from "../../ui/States";
import { isOver } from "../deploy/plan";

export function Restore({
  job,
  from,
  onClose,
}: Closable & { job: Schema["Job"]; from?: Schema["ModelEpochRecord"] }): ReactNode {
  const savepoints = (job.epochs ?? []).filter(({ kind }) => kind === "savepoint");
  const [savepoint, setSavepoint] = useState(
    (from ?? (job.phase === "canceled" ? job.epochs?.at(-1) : undefined))?.key ?? "",
  );
  const list = useId();
  const runs = !isOver(job.phase);
  const known = job.epochs?.find(({ key }) => key === savepoint);
  const newest = savepoint === "" || (known === job.epochs?.at(-1) && job.phase !== "canceled");
  return (
    <ActionDialog
      title={`Restore ${job.pipeline}`}
      command={command("restore", job.pipeline, ...(savepoint ? ["--from", savepoint] : []))}
      confirm="Restore"
      danger={!newest}
      disabled={runs}
      run={async () => {
        await api.POST("/jobs/{id}/restore", { ...ofJob(job.pipeline), body: { savepoint } });
        go(jobHref(job.pipeline));
        return `${job.pipeline} is starting.`;
      }}
      onClose={onClose}
    >
      <p>
        The job's last version starts again, with the state and the source positions of{" "}
        {known
          ? `savepoint ${known.epoch} of ${dateTime(known.at_us / 1000)}`
          : savepoint
            ? "that savepoint"
            : "its newest checkpoint"}
        .
      </p>
      <Field label="Savepoint" help="Its location or URL. Leave it empty for the newest checkpoint.">
        <input list={list} value={savepoint} onChange={(event) => setSavepoint(event.target.value)} />
      </Field>
      <datalist id={list}>
        {savepoints.map(({ key, epoch, at_us: at }) => (
          <option key={key} value={key} label={`Savepoint ${epoch} of ${dateTime(at / 1000)}`} />
        ))}
      </datalist>
      {!newest && (
        <Notice tone="warn">
          Records that the job has read since then are read again. If a Delta table has their rows already, the restore
          is refused. Other sinks may get them a second time.
        </Notice>
      )}
      {runs && <Notice tone="bad">The job is {job.phase}. Stop it first.</Notice>}
    </ActionDialog>
  );
}
