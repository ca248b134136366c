import { History } from "lucide-react";
import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { needs } from "../../api/session";
import { bytes, dateTime, duration } from "../../format";
import { Badge } from "../../ui/Badge";
import { ActionButton } from "../../ui/Dialog";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Empty } from "../../ui/States";
import { Name } from "../../ui/Text";
import { Restore } from "./Restore";

export function Checkpoints({ job }: { job: Schema["Job"] }): ReactNode {
  const restore = (epoch: Schema["ModelEpochRecord"]): ReactNode => (
    <ActionButton text="Restore" icon={History} role={needs.RestoreJob}>
      {(close) => <Restore job={job} from={epoch} onClose={close} />}
    </ActionButton>
  );
  const idle = job.idle_as_of ? `Idle, last skipped ${dateTime(job.idle_as_of)}; ` : "";
  const summary = `${idle}${String(job.checkpoints_failed)} failed under this leader`;
  return (
    <>
      <Card title="Savepoints and other restore points" flush>
        <List
          label="Savepoints"
          rows={(job.epochs ?? []).filter(({ kind }) => kind !== "checkpoint").reverse()}
          rowKey={(e) => e.epoch}
          empty={
            <Empty title="There is no savepoint">A savepoint is a checkpoint that is kept until you delete it.</Empty>
          }
          columns={[
            { title: "Number", cell: (e) => e.epoch },
            { title: "Kind", cell: (e) => e.kind },
            {
              title: "Kept",
              cell: (e) => (e.kind === "savepoint" ? "until you delete it" : "until newer checkpoints replace it"),
            },
            { title: "Taken", cell: (e) => dateTime(e.at_us / 1000) },
            { title: "Size", kind: "number", cell: (e) => bytes(e.data_bytes) },
            { title: "Location", cell: (e) => <Name text={e.key} /> },
            { title: "Action", kind: "action", cell: restore },
          ]}
        />
      </Card>
      <Card title="Recent checkpoints" tools={<small>{summary}</small>} flush>
        <List
          label="Recent checkpoints"
          first={20}
          rows={(job.checkpoints ?? []).toReversed()}
          rowKey={(c) => c.epoch}
          empty={<Empty title="This leader has seen no checkpoint of the job" />}
          columns={[
            { title: "Number", cell: (c) => c.epoch },
            {
              title: "State",
              cell: (c) =>
                c.status === "finished" ? <Badge state="committed" tone="ok" /> : <Badge state={c.status} />,
            },
            { title: "Started", cell: (c) => dateTime(c.started) },
            { title: "Duration", kind: "number", cell: (c) => duration(c.duration_ns / 1e9) },
            { title: "Longest pause", kind: "number", cell: (c) => duration(c.held_ns / 1e9) },
            { title: "Size", kind: "number", cell: (c) => bytes(c.bytes) },
            { title: "Uploaded", kind: "number", cell: (c) => bytes(c.new_bytes) },
            Boolean(job.checkpoints?.some((c) => c.reason)) && { title: "Reason", kind: "text", cell: (c) => c.reason },
          ]}
        />
      </Card>
    </>
  );
}
