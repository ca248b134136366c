import { useQuery } from "@tanstack/react-query";
import { Command } from "cmdk";
import { useState, type ReactNode } from "react";
import { api, body } from "./api/client";
import { useLineage, useTables, useTopics, useWorkspace } from "./api/queries";
import { needs, useCan } from "./api/session";
import { dagHref, datasetHref, go, href, jobHref, lettersHref } from "./route";
import type { Section } from "./Shell";
import { Modal } from "./ui/Dialog";
import { matches, Name } from "./ui/Text";

interface Hit {
  name: string;
  kind: string;
  to: string;
}

const mostHits = 50;

function useEverything(sections: Section[]): Hit[] {
  const can = useCan();
  const { jobs = [], dags = [], datasets = [] } = useLineage().data ?? {};
  const tables = useTables().data ?? [];
  const topics = useTopics().data?.topics ?? [];
  const flows = useWorkspace().data?.flows ?? [];
  const nodes =
    useQuery({ queryKey: ["nodes", "task managers"], queryFn: () => body(api.GET("/taskmanagers")) }).data
      ?.taskmanagers ?? [];
  const all = [
    ...sections.map(({ label, path }) => ({ name: label, kind: "page", to: `#${path}` })),
    { name: "History", kind: "page", to: "#history" },
    ...(can(needs.AuditLog) ? [{ name: "Audit log", kind: "page", to: "#audit" }] : []),
    ...jobs.map(({ name }) => ({ name, kind: "job", to: jobHref(name) })),
    ...dags.map(({ name }) => ({ name, kind: "DAG", to: dagHref(name) })),
    ...datasets.map(({ dataset, id }) => ({
      name: dataset.name,
      kind: dataset.kind,
      to: datasetHref(dataset) ?? href([], { filter: id }),
    })),
    ...tables.map(({ database, table }) => ({
      name: `${database}.${table}`,
      kind: "table",
      to: href(["tables", database, table]),
    })),
    ...topics.map(({ connection, topic }) => ({ name: topic, kind: "topic", to: href(["topics", connection, topic]) })),
    ...jobs
      .filter((job) => job.dead_letters)
      .map(({ name }) => ({ name, kind: "dead letters", to: lettersHref(name) })),
    ...(can(needs.CompileJob)
      ? flows.map((name) => ({ name, kind: "flow file", to: href(["flows", "file", name]) }))
      : []),
    ...nodes.map(({ id }) => ({ name: id, kind: "task manager", to: href(["cluster"], { node: id }) })),
  ];
  return [...new Map(all.map((hit) => [hit.to, hit])).values()];
}

export default function Search({ sections, onClose }: { sections: Section[]; onClose: () => void }): ReactNode {
  const [text, setText] = useState("");
  const hits = useEverything(sections).filter(({ name, kind }) => matches(text, name, kind));
  if (text) hits.sort((a, b) => a.name.length - b.name.length); // the closest match is the shortest
  return (
    <Modal label="Search" className="search" onClose={onClose}>
      <Command label="Search" shouldFilter={false}>
        <Command.Input
          autoFocus
          placeholder="Jobs, tables, topics, DAGs, flows, nodes"
          value={text}
          onValueChange={setText}
        />
        <Command.List tabIndex={0}>
          {hits.slice(0, mostHits).map(({ name, kind, to }) => (
            <Command.Item
              key={to}
              value={to}
              onSelect={() => {
                onClose();
                go(to);
              }}
            >
              <Name text={name} /> <span className="muted">{kind}</span>
            </Command.Item>
          ))}
        </Command.List>
        {hits.length === 0 && <p className="muted padded">Nothing has such a name.</p>}
        {hits.length > mostHits && (
          <p className="muted padded">{hits.length - mostHits} more. Keep typing to narrow the list.</p>
        )}
      </Command>
    </Modal>
  );
}
