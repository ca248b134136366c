import { useQuery } from "@tanstack/react-query";
import { RefreshCw, RotateCcw } from "lucide-react";
import { useState, type ReactNode } from "react";
import { api, body, ofJob, type Schema } from "../../api/client";
import { onDemand, queries } from "../../api/queries";
import { needs, useCan } from "../../api/session";
import { count } from "../../format";
import { hrefWith, jobHref, setQuery, useRoute } from "../../route";
import { Button } from "../../ui/Controls";
import { Dialog } from "../../ui/Dialog";
import { List } from "../../ui/List";
import { Card, Page } from "../../ui/Page";
import { Empty, Load, Needs } from "../../ui/States";
import { Code, Name } from "../../ui/Text";
import { Discard, LetterDetails, originOf, ReplayGroup, ReplayOne } from "./Replay";

type Group = Schema["DeadLetterGroup"];

const pageSize = 50;

/** The letters of one group. Its dialogs are shown by open, so that they outlast the group. */
function GroupLetters({
  job,
  group,
  open,
}: {
  job: string;
  group: Group;
  open: (dialog?: ReactNode) => void;
}): ReactNode {
  const can = useCan();
  const offset = Number(useRoute().query.get("offset"));
  const request = { step: group.step, cause: group.cause, offset: offset < group.count ? offset : 0, limit: pageSize };
  const letters = useQuery({
    queryKey: ["letters", job, request],
    queryFn: () => body(api.POST("/jobs/{id}/dead-letters/list", { ...ofJob(job), body: request })),
    ...onDemand,
  });
  const close = (): void => open();
  const inspect = (letter: Schema["DeadLetter"]): ReactNode => (
    <Dialog title="Dead letter" onClose={close}>
      <LetterDetails letter={letter} />
      <Code text={letter.record} />
    </Dialog>
  );
  const actions = (letter: Schema["DeadLetter"]): ReactNode =>
    can(needs.ReplayDeadLetters) ? (
      <span className="row nowrap">
        <Button onClick={() => open(<ReplayOne job={job} letter={letter} onClose={close} />)}>Fix and replay</Button>
        <Button kind="quiet" onClick={() => open(<Discard job={job} letter={letter} onClose={close} />)}>
          Mark as done
        </Button>
      </span>
    ) : (
      <Button onClick={() => open(inspect(letter))}>Inspect</Button>
    );
  const tools = can(needs.ReplayDeadLetters) && (
    <Button icon={RotateCcw} onClick={() => open(<ReplayGroup job={job} group={group} onClose={close} />)}>
      Replay all ({count(group.count)})
    </Button>
  );
  return (
    <Card title="Records with this cause" tools={tools} flush>
      <Load query={letters}>
        {({ letters, total }) => (
          <>
            <List
              label="Dead letters"
              rows={letters}
              rowKey={(letter) => letter.id}
              columns={[
                {
                  title: "Record",
                  kind: "text",
                  cell: (letter) => <code className="clamp">{letter.record.slice(0, 600)}</code>,
                },
                { title: "Reason", kind: "text", cell: (letter) => <span className="clamp">{letter.reason}</span> },
                { title: "Read from", cell: (letter) => <Name text={originOf(letter)} /> },
                { title: "Action", kind: "action", cell: actions },
              ]}
            />
            {total > pageSize && (
              <div className="card-foot">
                {count(request.offset + 1)} to {count(request.offset + letters.length)} of {count(total)}
                <Button disabled={request.offset === 0} onClick={() => setQuery({ offset: request.offset - pageSize })}>
                  Previous
                </Button>
                <Button
                  disabled={request.offset + pageSize >= total}
                  onClick={() => setQuery({ offset: request.offset + pageSize })}
                >
                  Next
                </Button>
              </div>
            )}
          </>
        )}
      </Load>
    </Card>
  );
}

function Groups({ job }: { job: string }): ReactNode {
  const { query } = useRoute();
  const [dialog, setDialog] = useState<ReactNode>();
  const groups = useQuery({
    queryKey: ["letters", job],
    queryFn: () => body(api.POST("/jobs/{id}/dead-letters/groups", ofJob(job))),
    ...onDemand,
  });
  const refresh = (
    <Button
      icon={RefreshCw}
      label="Refresh"
      busy={groups.isFetching}
      onClick={() => void queries.invalidateQueries({ queryKey: ["letters", job] })}
    />
  );
  return (
    <>
      <Load query={groups}>
        {({ groups, pending }) => {
          const chosen =
            groups.find(({ step, cause }) => step === query.get("step") && cause === query.get("cause")) ?? groups[0];
          const link = (group: Group): ReactNode => (
            <a href={hrefWith({ step: group.step, cause: group.cause, offset: "" })} aria-current={group === chosen}>
              {group.cause}
            </a>
          );
          return (
            <>
              <Card title={`${count(pending)} pending, by cause`} tools={refresh} flush>
                <List
                  label="Causes"
                  first={10}
                  rows={groups}
                  empty={<Empty title="No dead letter is pending" />}
                  columns={[
                    { title: "Cause", kind: "text", cell: link },
                    { title: "Step", cell: (group) => <Name text={group.step} /> },
                    { title: "Records", kind: "number", cell: (group) => count(group.count) },
                  ]}
                />
              </Card>
              {chosen && <GroupLetters job={job} group={chosen} open={setDialog} />}
            </>
          );
        }}
      </Load>
      {dialog}
    </>
  );
}

export default function Letters({ job }: { job: string }): ReactNode {
  return (
    <Page
      title={job}
      parent={["Dead letters", "#dead-letters"]}
      actions={
        <a className="button" href={jobHref(job)}>
          Open the job
        </a>
      }
    >
      <Needs role={needs.DeadLetterGroups} to="see dead letters">
        <Groups job={job} />
      </Needs>
    </Page>
  );
}
