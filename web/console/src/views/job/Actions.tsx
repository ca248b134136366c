import { useQuery } from "@tanstack/react-query";
import { ArrowUpFromLine, Bookmark, Play, Scaling, Square } from "lucide-react";
import { lazy, useState, type ReactNode } from "react";
import { api, body, ofJob, type Schema } from "../../api/client";
import { onDemand, useLineage } from "../../api/queries";
import { needs } from "../../api/session";
import { command, plural } from "../../format";
import { Field, Segments } from "../../ui/Controls";
import { ActionButton, ActionDialog, Dialog, type Closable } from "../../ui/Dialog";
import { Failure, Notice } from "../../ui/States";
import { isOver } from "../deploy/plan";
import { Restore } from "./Restore";
import { sourceInProject } from "./source";

const Deploy = lazy(() => import("../deploy/Deploy"));

type Props = Closable & { job: Schema["Job"] };

const useProject = (job: Schema["Job"]): string | undefined =>
  useLineage().data?.jobs.find(({ name }) => name === job.pipeline)?.project;

function Savepoint({ job, onClose }: Props): ReactNode {
  return (
    <ActionDialog
      title={`Take a savepoint of ${job.pipeline}`}
      command={command("savepoint", job.pipeline)}
      confirm="Take the savepoint"
      run={async () => `Savepoint ${(await body(api.POST("/jobs/{id}/savepoints", ofJob(job.id)))).epoch} is complete.`}
      onClose={onClose}
    >
      <p>
        The job's state and source positions are written to the checkpoint store, and kept until you delete them. The
        job keeps running.
      </p>
    </ActionDialog>
  );
}

function Rescale({ job, onClose }: Props): ReactNode {
  const now = Math.max(...(job.vertices ?? []).map((vertex) => vertex.parallelism));
  const [text, setText] = useState(String(now));
  const parallelism = Number(text);
  const project = useProject(job);
  return (
    <ActionDialog
      title={`Rescale ${job.pipeline}`}
      command={command("rescale", job.pipeline, "-p", text)}
      confirm="Rescale"
      disabled={parallelism === now}
      run={async () => {
        await api.PATCH("/jobs/{id}/rescaling", { params: { path: { id: job.id }, query: { parallelism } } });
        return `${job.pipeline} continues with a parallelism of ${parallelism}.`;
      }}
      onClose={onClose}
    >
      <Field label="Parallelism" help={`It is ${now} now, and can be up to ${job.maxParallelism}.`}>
        <input
          type="number"
          required
          min={1}
          max={job.maxParallelism}
          value={text}
          onChange={(event) => setText(event.target.value)}
        />
      </Field>
      <p>
        The job takes a checkpoint, and continues from it with {plural(parallelism || now, "subtask")} for each step
        that has no fixed parallelism. Its state is spread over them.
      </p>
      {job.options.autoscale && <Notice>A fixed parallelism turns autoscaling off for this job.</Notice>}
      {project && (
        <Notice>
          The job belongs to the project {project}. Set its parallelism in weir.yaml too, or a later weir apply may
          change it back.
        </Notice>
      )}
    </ActionDialog>
  );
}

const stops = {
  savepoint: "The job takes a savepoint, commits its output and stops. Restoring it continues where it stopped.",
  drain:
    "The job ends its input, so that all windows and timers fire. It commits their output and finishes, and cannot continue afterwards.",
  cancel: "The job stops at once, without a savepoint. Restoring it continues from its last checkpoint.",
};

function Stop({ job, onClose }: Props): ReactNode {
  const [chosen, setHow] = useState<keyof typeof stops>("savepoint");
  const [running] = useState(job.phase === "running");
  const how = running ? chosen : "cancel";
  return (
    <ActionDialog
      title={`Stop ${job.pipeline}`}
      command={
        how === "cancel" ? command("cancel", job.pipeline) : command("stop", job.pipeline, how === "drain" && "--drain")
      }
      confirm={how === "cancel" ? "Cancel the job" : "Stop the job"}
      danger
      run={async () => {
        await (how === "cancel"
          ? api.PATCH("/jobs/{id}", ofJob(job.id))
          : api.POST("/jobs/{id}/stop", { ...ofJob(job.id), body: { drain: how === "drain" } }));
        return `${job.pipeline} has stopped.`;
      }}
      onClose={onClose}
    >
      {running && (
        <Segments
          label="How to stop"
          value={how}
          options={[
            ["savepoint", "With a savepoint"],
            ["drain", "Drain"],
            ["cancel", "Cancel"],
          ]}
          onChange={setHow}
        />
      )}
      {how === "cancel" ? <Notice tone="warn">{stops.cancel}</Notice> : <p>{stops[how]}</p>}
      {!running && (
        <p>Only a running job can take a savepoint. To correct a failing job and keep its state, upgrade it instead.</p>
      )}
    </ActionDialog>
  );
}

function Upgrade({ job, source, onClose }: Props & { source?: Schema["JobSource"] }): ReactNode {
  return (
    <Deploy
      title={`Upgrade ${job.pipeline}`}
      job={job.pipeline}
      project={useProject(job)}
      source={source}
      editable
      onClose={onClose}
    />
  );
}

function UpgradeText({ job, onClose }: Props): ReactNode {
  const { data, error } = useQuery({
    queryKey: ["upgrade", job.id],
    queryFn: () => sourceInProject(job.pipeline),
    ...onDemand,
  });
  if (error) {
    return (
      <Dialog title={`Upgrade ${job.pipeline}`} onClose={onClose}>
        <Failure error={error} />
      </Dialog>
    );
  }
  return data && <Upgrade job={job} source={data} onClose={onClose} />;
}

export function Actions({ job, language }: { job: Schema["Job"]; language?: string }): ReactNode {
  const idle = job.phase !== "running";
  const over = isOver(job.phase);
  return (
    <>
      <ActionButton text="Savepoint" icon={Bookmark} role={needs.TakeSavepoint} hidden={idle}>
        {(close) => <Savepoint job={job} onClose={close} />}
      </ActionButton>
      <ActionButton text="Rescale" icon={Scaling} role={needs.RescaleJob} hidden={idle}>
        {(close) => <Rescale job={job} onClose={close} />}
      </ActionButton>
      <ActionButton text="Upgrade" icon={ArrowUpFromLine} role={needs.UpgradeJob} hidden={!language}>
        {(close) =>
          language === "go" ? <Upgrade job={job} onClose={close} /> : <UpgradeText job={job} onClose={close} />
        }
      </ActionButton>
      <ActionButton text="Stop" icon={Square} role={needs.StopJob} hidden={over}>
        {(close) => <Stop job={job} onClose={close} />}
      </ActionButton>
      <ActionButton text="Restore" icon={Play} kind="primary" role={needs.RestoreJob} hidden={!over}>
        {(close) => <Restore job={job} onClose={close} />}
      </ActionButton>
    </>
  );
}
