import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useProjects } from "../../api/queries";
import { datasetHref, datasetId, hrefWith, useRoute } from "../../route";
import { around } from "../../ui/arrange";
import { Layers, Wrapped } from "../../ui/Layers";
import { List } from "../../ui/List";
import { Card } from "../../ui/Page";
import { Failure } from "../../ui/States";
import { Name } from "../../ui/Text";

type Ref = Required<Schema["ColumnRef"]>;

const idOf = ({ dataset, column }: Ref): string => `${datasetId(dataset)} ${column.toLowerCase()}`;

function pageOf({ dataset, column }: Ref): string | undefined {
  const page = datasetHref(dataset);
  return page && dataset.kind === "table" ? `${page}?${new URLSearchParams({ tab: "schema", column })}` : page;
}

interface Derivation {
  from: string;
  to: string;
  input: Ref;
  output: Ref;
}

function derivationsOf(projects: Schema["Project"][]): Derivation[] {
  const all = new Map<string, Derivation>();
  for (const { dataset, columns } of projects.flatMap((p) => p.resources ?? []).flatMap((r) => r.outputs ?? [])) {
    for (const column of columns ?? []) {
      for (const input of (column.from ?? []) as Ref[]) {
        const output = { dataset: dataset!, column: column.name! };
        const [from, to] = [idOf(input), idOf(output)];
        if (from !== to) all.set(`${from}\n${to}`, { from, to, input, output });
      }
    }
  }
  return [...all.values()];
}

/** The way of a column's values, from the first sources to the last readers. */
function Trace({ start, all }: { start: Ref; all: Derivation[] }): ReactNode {
  const reached = around(all, [idOf(start)]);
  const edges = all.filter(({ from, to }) => reached.has(from) && reached.has(to));
  const refs = new Map([start, ...edges.flatMap(({ input, output }) => [input, output])].map((r) => [idOf(r), r]));
  const nodes = [...refs].map(([id, ref]) => ({
    id,
    layer: datasetId(ref.dataset),
    content: () => (
      <div className="node" aria-current={id === idOf(start)}>
        <div className="node-title">
          <Wrapped text={ref.column} to={pageOf(ref)} />
        </div>
      </div>
    ),
  }));
  return (
    <Card title={`Lineage of ${start.column}`} tools={<a href={hrefWith({ column: "" })}>Close</a>} flush>
      <Layers label="Column lineage" nodes={nodes} edges={edges} heading={(name) => <Wrapped text={name} />} expanded />
    </Card>
  );
}

const firstRefs = 3;

function Refs({ all = [] }: { all?: Ref[] }): ReactNode {
  if (all.length === 0) return "–";
  return (
    <div className="refs">
      {all.slice(0, firstRefs).map((ref) => (
        <Wrapped key={idOf(ref)} text={`${datasetId(ref.dataset)}.${ref.column}`} to={pageOf(ref)} />
      ))}
      {all.length > firstRefs && <small>and {all.length - firstRefs} more</small>}
    </div>
  );
}

export function Columns({ table }: { table: Schema["Table"] }): ReactNode {
  const projects = useProjects();
  const traced = useRoute().query.get("column");
  const dataset = { kind: "table", name: `${table.database}.${table.name}`.replace(/^default\./, "") };
  const id = ({ name }: Schema["Column"]): string => idOf({ dataset, column: name });
  const all = derivationsOf(projects.data?.projects ?? []);
  const [inputs, uses] = [Map.groupBy(all, ({ to }) => to), Map.groupBy(all, ({ from }) => from)];
  const known = table.columns.some((c) => inputs.has(id(c)) || uses.has(id(c)));
  const notes = ({ name, not_null: notNull }: Schema["Column"]): string =>
    [
      notNull && "not null",
      table.partition_by?.includes(name) && "partition column",
      table.cluster_by?.includes(name) && "clustering column",
    ]
      .filter(Boolean)
      .join(", ");
  const name = (c: Schema["Column"]): ReactNode =>
    known ? (
      <a className="name" href={hrefWith({ column: c.name })} title={c.name} dir="auto" onClick={() => scrollTo(0, 0)}>
        {c.name}
      </a>
    ) : (
      <Name text={c.name} />
    );
  return (
    <>
      {projects.error && <Failure error={projects.error} retry={projects.refetch} />}
      {known && traced && <Trace start={{ dataset, column: traced }} all={all} />}
      <Card flush>
        <List
          label="Columns"
          rows={table.columns}
          columns={[
            { title: "Column", cell: name },
            { title: "Type", kind: "text", cell: (c) => <code>{c.type}</code> },
            table.columns.some(notes) && { title: "Notes", cell: notes },
            known && {
              title: "Computed from",
              kind: "text",
              cell: (c) => <Refs all={inputs.get(id(c))?.map(({ input }) => input)} />,
            },
            known && {
              title: "Used by",
              kind: "text",
              cell: (c) => <Refs all={uses.get(id(c))?.map(({ output }) => output)} />,
            },
          ]}
        />
        <div className="card-foot">
          {known
            ? "Click a column to trace it through the deployed projects."
            : "Column lineage is known for the SQL and the flows of a project."}
        </div>
      </Card>
      {table.properties && (
        <Card title="Properties" flush>
          <List
            label="Properties"
            rows={Object.entries(table.properties)}
            columns={[
              { title: "Name", cell: ([name]) => <Name text={name} /> },
              { title: "Value", kind: "text", cell: ([, value]) => <span className="clamp">{value}</span> },
            ]}
          />
        </Card>
      )}
    </>
  );
}
