import { useState, type ReactNode } from "react";
import { api, body, ofJob, type Schema } from "../../api/client";
import { queries } from "../../api/queries";
import { command, count, dateTime, plural } from "../../format";
import { Checkbox, Field } from "../../ui/Controls";
import { ActionDialog, type Closable } from "../../ui/Dialog";
import { Facts } from "../../ui/Page";
import { Notice } from "../../ui/States";
import { Code } from "../../ui/Text";
import { useDraft } from "../../ui/useDraft";

type Letter = Schema["DeadLetter"];

export const originOf = ({ split, offset }: Letter): string => (split ? `${split}:${offset}` : "–");

const reload = (job: string): Promise<void> => queries.invalidateQueries({ queryKey: ["letters", job] });

async function replay(job: string, request: Schema["ReplayDeadLettersRequest"]): Promise<string> {
  const {
    count: replayed,
    pending,
    stay,
    rejected,
  } = await body(api.POST("/jobs/{id}/dead-letters/replay", { ...ofJob(job), body: request })).finally(
    () => void reload(job),
  );
  if (stay?.length)
    throw new Error([`${plural(replayed, "record")} replayed. The others stay pending.`, ...stay].join("\n"));
  if (rejected) return `${replayed === 1 ? "The record was" : "Some records were"} rejected again: ${rejected}`;
  return `${plural(replayed, "record")} replayed, ${count(pending)} pending.`;
}

const apartLabel = "Let it pass stateful steps, which see only what is replayed";

export function LetterDetails({ letter }: { letter: Letter }): ReactNode {
  return (
    <>
      <Notice tone="warn">{letter.reason}</Notice>
      <Facts
        items={[
          ["Step", letter.step],
          ["Read from", originOf(letter)],
          !letter.time.startsWith("0001") && ["Event time", dateTime(letter.time)],
          letter.key !== undefined && ["Key", letter.key],
          ["Id", letter.id],
        ]}
      />
      {letter.stack && <Code text={letter.stack} />}
    </>
  );
}

export function ReplayOne({ job, letter, onClose }: Closable & { job: string; letter: Letter }): ReactNode {
  const [record, setRecord] = useDraft(`letter.${job}.${letter.id}`, letter.record);
  const [apart, setApart] = useState(false);
  const edited = record === letter.record ? undefined : record;
  return (
    <ActionDialog
      title="Fix and replay a dead letter"
      command={command(
        "errors",
        "replay",
        job,
        letter.id,
        edited !== undefined && "--record",
        edited,
        apart && "--apart",
      )}
      confirm="Replay"
      run={() => replay(job, { ids: [letter.id], record: edited, apart })}
      onClose={onClose}
    >
      <LetterDetails letter={letter} />
      <Field label="Record">
        <textarea
          className="mono"
          rows={5}
          spellCheck={false}
          value={record}
          onChange={(event) => setRecord(event.target.value)}
        />
      </Field>
      <p>
        The record enters the job at the step that rejected it, and its output is committed. If it is rejected again, it
        becomes a new dead letter.
      </p>
      <Checkbox label={apartLabel} checked={apart} onChange={setApart} />
    </ActionDialog>
  );
}

export function ReplayGroup({
  job,
  group: { step, cause, count: size },
  onClose,
}: Closable & { job: string; group: Schema["DeadLetterGroup"] }): ReactNode {
  const [apart, setApart] = useState(false);
  return (
    <ActionDialog
      title={`Replay ${plural(size, "dead letter")}`}
      command={command("errors", "replay", job, "--step", step, "--cause", cause, apart && "--apart")}
      confirm="Replay"
      run={() => replay(job, { step, cause, apart })}
      onClose={onClose}
    >
      <p>
        All records with this cause enter the job again, unchanged, at the step that rejected them. Correct the job
        first, or they are rejected again.
      </p>
      <Checkbox label={apartLabel.replace("it", "them")} checked={apart} onChange={setApart} />
    </ActionDialog>
  );
}

export function Discard({ job, letter, onClose }: Closable & { job: string; letter: Letter }): ReactNode {
  return (
    <ActionDialog
      title="Mark a dead letter as done"
      command={command("errors", "done", job, letter.id)}
      confirm="Mark as done"
      danger
      run={async () => {
        const { pending } = await body(
          api.POST("/jobs/{id}/dead-letters/done", { ...ofJob(job), body: { ids: [letter.id] } }),
        );
        void reload(job);
        return `Marked as done, ${count(pending)} pending.`;
      }}
      onClose={onClose}
    >
      <p>The record is no longer pending, and is not replayed.</p>
      <Code text={letter.record} />
    </ActionDialog>
  );
}
