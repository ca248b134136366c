import { FolderOpen, Plus } from "lucide-react";
import { useRef, useState, type ReactNode } from "react";
import { useLineage, useWorkspace } from "../../api/queries";
import { needs } from "../../api/session";
import { dateTime } from "../../format";
import { go, href } from "../../route";
import { Badge } from "../../ui/Badge";
import { Button } from "../../ui/Controls";
import { List } from "../../ui/List";
import { Card, Page } from "../../ui/Page";
import { Empty, Failure, Load, Needs, Notice } from "../../ui/States";
import { Name } from "../../ui/Text";
import { storeDraft } from "../../ui/useDraft";
import { readText } from "../deploy/plan";

function OpenFile({ onError }: { onError: (error: Error) => void }): ReactNode {
  const input = useRef<HTMLInputElement>(null);
  const open = async (file: File): Promise<void> => {
    const name = `${file.name} of ${dateTime(file.lastModified)}`; // an unchanged file gets its draft back
    storeDraft(`file ${name}`, await readText(file));
    go(href(["flows", "local", name]));
  };
  return (
    <>
      <input
        ref={input}
        type="file"
        accept=".yaml,.yml"
        hidden
        onChange={({ target }) => target.files?.[0] && void open(target.files[0]).catch(onError)}
      />
      <Button icon={FolderOpen} onClick={() => input.current?.click()}>
        Open a file
      </Button>
    </>
  );
}

function FlowLists(): ReactNode {
  const { data: workspace } = useWorkspace();
  const [error, setError] = useState<Error>();
  const actions = (
    <>
      <OpenFile onError={setError} />
      <a className="button primary" href="#flows/new">
        <Plus aria-hidden /> New flow
      </a>
    </>
  );
  return (
    <Page title="Flows" actions={actions}>
      {error && <Failure error={error} />}
      {workspace?.error && <Notice tone="bad">The project is not fully applied: {workspace.error}</Notice>}
      {workspace?.project && (
        <Card title={`Files of the project ${workspace.project}`} flush>
          <List
            label="Flow files"
            rows={workspace.flows ?? []}
            empty={<Empty title="The project has no flow yet" />}
            columns={[{ title: "File", cell: (path) => <Name text={path} to={href(["flows", "file", path])} /> }]}
          />
        </Card>
      )}
      <Card title="Flows on the cluster" flush>
        <Load query={useLineage()}>
          {({ jobs }) => (
            <List
              label="Flows on the cluster"
              rows={jobs.filter((job) => job.language === "flow")}
              empty={
                <Empty title="No flow runs on this cluster">
                  A flow reads records, transforms them in steps, and writes them to sinks.
                </Empty>
              }
              columns={[
                { title: "Flow", cell: (job) => <Name text={job.name} to={href(["flows", "job", job.name])} /> },
                { title: "State", cell: (job) => <Badge state={job.phase} /> },
                { title: "Reads", cell: (job) => <Name text={job.reads?.join(", ") ?? "–"} /> },
                { title: "Writes", cell: (job) => <Name text={job.writes?.join(", ") ?? "–"} /> },
              ]}
            />
          )}
        </Load>
      </Card>
    </Page>
  );
}

export default function Flows(): ReactNode {
  return (
    <Needs role={needs.CompileJob} to="edit flows">
      <FlowLists />
    </Needs>
  );
}
