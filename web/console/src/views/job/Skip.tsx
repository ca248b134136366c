import { useQuery } from "@tanstack/react-query";
import { SkipForward } from "lucide-react";
import { useState, type ReactNode } from "react";
import { api, body, ofJob, type Schema } from "../../api/client";
import { onDemand } from "../../api/queries";
import { needs } from "../../api/session";
import { command, dateTime } from "../../format";
import { ActionButton, ActionDialog, type Closable } from "../../ui/Dialog";
import { List } from "../../ui/List";
import { Card, Facts } from "../../ui/Page";
import { Load } from "../../ui/States";
import { Code, Name } from "../../ui/Text";
import { decode, readMessages } from "../data/kafka";
import { badRecord, type Position } from "./badRecord";

type Job = Schema["Job"];

function Message({ connection, at: { split, offset } }: { connection: string; at: Position }): ReactNode {
  const [topic = "", partition] = split.split("/");
  const query = useQuery({
    queryKey: ["message", connection, split, offset],
    queryFn: ({ signal }) =>
      readMessages({ connection, topic }, { partition: Number(partition), offset, limit: 1 }, signal),
    ...onDemand,
  });
  return (
    <Load query={query}>
      {({ messages: [m] }) =>
        m?.offset === offset ? (
          <Code text={decode(m.value) ?? "null"} />
        ) : (
          <p>The topic has no message at this offset.</p>
        )
      }
    </Load>
  );
}

function Skip({
  job,
  record,
  cancel,
  onClose,
}: Closable & { job: Job; record: Position; cancel?: boolean }): ReactNode {
  const [at] = useState(record); // the job may fail on another record while the user looks at this one
  const { source, split, offset } = at;
  const connector = job.plan.graph.operators?.find(({ name }) => name === source)?.connector;
  const options = connector?.options ?? {};
  const ownBrokers = Object.keys(options).some((name) => name.includes("bootstrap"));
  return (
    <ActionDialog
      title={cancel ? "Withdraw a skip" : `Skip a record of ${job.pipeline}`}
      command={command(
        "errors",
        "skip",
        job.pipeline,
        "--source",
        source,
        "--split",
        split,
        "--offset",
        offset,
        cancel && "--cancel",
      )}
      confirm={cancel ? "Withdraw" : "Skip"}
      danger={!cancel}
      run={async () => {
        const request = { ...ofJob(job.id), body: { source, split, offset, cancel } };
        const { restarts } = await body(api.POST("/jobs/{id}/skips", request));
        if (cancel) return "The record will not be skipped.";
        return `${job.pipeline} ${restarts ? "restarts, and skips the record" : "skips the record when you restore it"}.`;
      }}
      onClose={onClose}
    >
      <p>
        {cancel
          ? "The job will read this record like any other."
          : "The job continues from its newest checkpoint without this record, and rebuilds leave it out too. The record is logged, and does not become a dead letter."}
      </p>
      <Facts
        items={[
          ["Source", source],
          ["Split", split],
          [connector?.kind === "files" ? "Line" : "Offset", offset],
        ]}
      />
      {connector?.kind === "kafka" && !ownBrokers && <Message connection={options.connection ?? "default"} at={at} />}
    </ActionDialog>
  );
}

/** Offers to skip the record on which a job fails. */
export function SkipButton({ job }: { job: Job }): ReactNode {
  // Between its restarts, such a job runs for a moment.
  const last = job.failures?.at(-1);
  const recovered =
    job.phase === "running" && job.epochs?.some(({ at_us: at }) => at / 1000 > Date.parse(last?.last ?? ""));
  const record = badRecord(job.pipeline, job.reason ?? last?.reason ?? "");
  const skipped = job.skips?.some(
    (s) => !s.canceled && s.source === record?.source && s.split === record.split && s.offset === record.offset,
  );
  const over = job.phase === "finished" || job.phase === "canceled";
  return (
    <ActionButton
      text="Skip the record"
      icon={SkipForward}
      role={needs.SkipRecord}
      hidden={!record || skipped || recovered || over}
    >
      {(close) => <Skip job={job} record={record!} onClose={close} />}
    </ActionButton>
  );
}

export function Skips({ job }: { job: Job }): ReactNode {
  if (!job.skips?.length) return null;
  return (
    <Card title="Skipped records" flush>
      <List
        label="Skipped records"
        rows={job.skips.toReversed()}
        rowKey={(s) => s.at_us}
        columns={[
          { title: "Source", cell: (s) => <Name text={s.source} /> },
          { title: "Split", cell: (s) => <Name text={s.split} /> },
          { title: "Offset", kind: "number", cell: (s) => s.offset },
          { title: "Requested", cell: (s) => dateTime(s.at_us / 1000) + (s.by ? ` by ${s.by}` : "") },
          {
            title: "State",
            kind: "action",
            cell: (s) => (
              <>
                {s.canceled ? "withdrawn" : s.ended_us ? "passed" : "pending"}{" "}
                <ActionButton text="Withdraw" role={needs.SkipRecord} hidden={Boolean(s.ended_us)}>
                  {(close) => <Skip job={job} record={s} cancel onClose={close} />}
                </ActionButton>
              </>
            ),
          },
        ]}
      />
    </Card>
  );
}
