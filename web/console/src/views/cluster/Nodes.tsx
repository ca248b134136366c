import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, body, type Schema } from "../../api/client";
import { needs, useCan } from "../../api/session";
import { command, count } from "../../format";
import { Badge } from "../../ui/Badge";
import { ActionButton, ActionDialog, type Closable } from "../../ui/Dialog";
import { List } from "../../ui/List";
import { Card, Facts } from "../../ui/Page";
import { Empty, Load, Notice } from "../../ui/States";
import { Name } from "../../ui/Text";

type TaskManager = Schema["TaskManager"];

function stateOfTaskManager(n: TaskManager): string {
  return n.silent ? "silent" : n.sick ? "sick" : n.drained ? "drained" : "ready";
}

function stateOfJobManager(n: Schema["JobManager"]): string {
  return n.missing ? "missing" : n.sick ? "sick" : n.leads ? "leader" : n.standby ? "standby" : "follower";
}

function Drain({ node, onClose }: Closable & { node: TaskManager }): ReactNode {
  const options = { params: { path: { id: node.id } } };
  return (
    <ActionDialog
      title={node.drained ? `Return ${node.id} to service` : `Drain ${node.id}`}
      command={command("nodes", "drain", node.id, node.drained === true && "--undo")}
      confirm={node.drained ? "Return to service" : "Drain"}
      run={async () => {
        await (node.drained
          ? api.DELETE("/taskmanagers/{id}/drain", options)
          : api.POST("/taskmanagers/{id}/drain", options));
        return node.drained ? `${node.id} takes jobs again.` : `The jobs are moving off ${node.id}.`;
      }}
      onClose={onClose}
    >
      <p>
        {node.drained
          ? "Jobs can be placed on this task manager again."
          : "Each job moves off this task manager at a checkpoint, and no new job is placed on it."}
      </p>
    </ActionDialog>
  );
}

function TaskManagers({ nodes }: { nodes: TaskManager[] }): ReactNode {
  const drains = useCan()(needs.DrainTaskManager) && nodes.length > 1;
  const drain = (node: TaskManager): ReactNode => (
    <ActionButton text={node.drained ? "Undrain" : "Drain"} role={needs.DrainTaskManager}>
      {(close) => <Drain node={node} onClose={close} />}
    </ActionButton>
  );
  return (
    <Card title="Task managers" flush>
      <List
        label="Task managers"
        rows={nodes}
        rowKey={(n) => n.id}
        empty={
          <Empty title="No task manager has joined">Jobs wait until one does. Start one with weir taskmanager.</Empty>
        }
        columns={[
          { title: "Node", cell: (n) => <Name text={n.id} /> },
          { title: "State", cell: (n) => <Badge state={stateOfTaskManager(n)} /> },
          { title: "Slots", kind: "number", cell: (n) => n.slotsNumber },
          { title: "Subtasks", kind: "number", cell: (n) => n.subtasks },
          { title: "DAG tasks", kind: "number", cell: (n) => n.tasks },
          { title: "Load per CPU", kind: "number", cell: (n) => n.load?.toFixed(2) ?? "–" },
          { title: "Address", cell: (n) => n.address ?? "–" },
          { title: "Version", cell: (n) => <Name text={n.version ?? "–"} /> },
          drains && { title: "Action", kind: "action", cell: drain },
        ]}
      />
    </Card>
  );
}

export function Nodes(): ReactNode {
  const nodes = useQuery({
    queryKey: ["nodes", "all"],
    queryFn: async () => {
      const [workers, managers] = await Promise.all([body(api.GET("/taskmanagers")), body(api.GET("/jobmanagers"))]);
      return { ...workers, jobmanagers: managers.jobmanagers ?? [] };
    },
  });
  return (
    <Load query={nodes}>
      {({ taskmanagers, jobmanagers, refused }) => {
        const versions = new Set([...taskmanagers, ...jobmanagers].flatMap((node) => node.version ?? []));
        const sum = (figure: (node: TaskManager) => number): string =>
          count(taskmanagers.reduce((total, node) => total + figure(node), 0));
        return (
          <>
            {refused?.map(({ name, reason }) => (
              <Notice key={name} tone="bad">
                {name} cannot join the cluster: {reason}
              </Notice>
            ))}
            {[...jobmanagers, ...taskmanagers]
              .filter((node) => node.sick)
              .map(({ id, sick }) => (
                <Notice key={id} tone="bad">
                  {id} is sick: {sick}. It returns by itself once it can write.
                </Notice>
              ))}
            {versions.size > 1 && (
              <Notice tone="warn">The nodes run {versions.size} different versions of Weir.</Notice>
            )}
            <Facts
              large
              items={[
                ["Job managers", jobmanagers.length],
                ["Task managers", taskmanagers.length],
                ["Slots", sum((n) => n.slotsNumber)],
                ["Subtasks", sum((n) => n.subtasks)],
              ]}
            />
            <Card title="Job managers" flush>
              <List
                label="Job managers"
                rows={jobmanagers}
                columns={[
                  { title: "Node", cell: (n) => <Name text={n.id} /> },
                  { title: "State", cell: (n) => <Badge state={stateOfJobManager(n)} /> },
                  { title: "Address", cell: (n) => n.address || "–" },
                  { title: "Version", cell: (n) => <Name text={n.version ?? "–"} /> },
                ]}
              />
            </Card>
            <TaskManagers nodes={taskmanagers} />
          </>
        );
      }}
    </Load>
  );
}
