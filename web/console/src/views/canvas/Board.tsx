// The palette of components, and the graph that they are dropped on.
import { ArrowRightFromLine, ArrowRightToLine, Cog } from "lucide-react";
import { useCallback, useEffect, useRef, useState, type DragEvent, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { plural, sentence } from "../../format";
import { Badge } from "../../ui/Badge";
import { Graph } from "../../ui/Graph";
import { Empty } from "../../ui/States";
import { Name } from "../../ui/Text";
import { idOf, type Part, type Role, type Value } from "./document";

const icons = { source: ArrowRightFromLine, step: Cog, sink: ArrowRightToLine };
const dragged = "application/x-weir-component";

export const componentsOf = (all: Schema["FlowComponents"], role: Role): Schema["FlowComponent"][] => all[`${role}s`];

type Add = (role: Role, kind: string, at?: number) => void;

export function Palette({ components, onAdd }: { components: Schema["FlowComponents"]; onAdd: Add }): ReactNode {
  return (
    <section className="palette card" aria-label="Components">
      {(["source", "step", "sink"] as const).map((role) => (
        <div key={role} role="group" aria-label={`${sentence(role)}s`}>
          <h2>{sentence(role)}s</h2>
          <div>
            {componentsOf(components, role).map(({ name, doc }) => (
              <button
                key={name}
                type="button"
                draggable
                aria-label={`Add the ${role} ${name}`}
                title={sentence(doc)}
                onClick={() => onAdd(role, name)}
                onDragStart={(event) => event.dataTransfer.setData(dragged, `${role} ${name}`)}
              >
                {name}
              </button>
            ))}
          </div>
        </div>
      ))}
    </section>
  );
}

/** Says in a few words what a part is set to. */
function summaryOf(value: Value, role: Role): string {
  if (Array.isArray(value)) return value.map((item) => summaryOf(item, role)).join(", ");
  if (!(value instanceof Map)) return value ?? "";
  const named = ["topic", "topics", "table", "path", "url"].find((option) => value.has(option));
  return named && role !== "step"
    ? summaryOf(value.get(named)!, role)
    : [...value].map(([key, item]) => (item === key ? key : `${key}: ${summaryOf(item, role)}`)).join(", ");
}

export interface Status {
  faulty: boolean;
  rows?: number;
  rejected?: number;
}

interface Props {
  parts: Part[];
  selected?: Part;
  statusOf: (part: Part) => Status;
  onSelect: (part: Part) => void;
  onAdd: Add;
  onConnect: (from: Part, to: Part) => void;
}

/** Returns how many steps lie before the point where something was dropped. */
function stepsBefore({ currentTarget, clientX, clientY }: DragEvent): number {
  const down = currentTarget.querySelector(".react-flow__handle-bottom, .react-flow__handle-top") !== null;
  const boxes = [...currentTarget.querySelectorAll("[data-role=step]")].map((node) => node.getBoundingClientRect());
  return boxes.filter((box) => (down ? box.y + box.height / 2 < clientY : box.x + box.width / 2 < clientX)).length;
}

export function Board({ parts, selected, statusOf, onSelect, onAdd, onConnect }: Props): ReactNode {
  const [over, setOver] = useState(false);
  const latest = useRef({ parts, onConnect });
  useEffect(() => {
    latest.current = { parts, onConnect };
  });
  const connect = useCallback((...ids: string[]) => {
    const [from, to] = ids.map((id) => latest.current.parts.find((part) => idOf(part) === id));
    if (from && to) latest.current.onConnect(from, to);
  }, []);
  const withRole = (role: Role): Part[] => parts.filter((part) => part.role === role);
  const stages = [withRole("source"), ...withRole("step").map((step) => [step]), withRole("sink")];
  const edges = stages.flatMap((stage, i) =>
    stage.flatMap((from) => (stages[i + 1] ?? []).map((to) => ({ from: idOf(from), to: idOf(to) }))),
  );
  const nodes = parts.map((part) => {
    const { role, kind, name, value } = part;
    const { faulty, rows, rejected } = statusOf(part);
    const Icon = icons[role];
    const content = (
      <button
        type="button"
        className={`node ${faulty ? "bad" : ""}`}
        data-role={role}
        aria-pressed={part === selected}
        onClick={() => onSelect(part)}
      >
        <span className="node-title">
          <Icon role="img" aria-label={role} />
          <Name text={name && name !== kind ? `${name} (${kind})` : kind} />
        </span>
        <span className="node-foot">
          <Name text={summaryOf(value, role) || "not set up"} />
        </span>
        <span className="node-foot">
          {rows !== undefined && <span>{plural(rows, "row")}</span>}
          {faulty ? (
            <Badge state="needs attention" tone="bad" />
          ) : rejected ? (
            <Badge state={`${rejected} rejected`} tone="warn" />
          ) : null}
        </span>
      </button>
    );
    return { id: idOf(part), content, inlet: role !== "source", outlet: role !== "sink" };
  });
  return (
    <section
      className="board card"
      aria-label="Canvas"
      data-over={over}
      onDragOver={(event) => {
        if (!event.dataTransfer.types.includes(dragged)) return;
        event.preventDefault();
        setOver(true);
      }}
      onDragLeave={() => setOver(false)}
      onDrop={(event) => {
        const [role, kind] = event.dataTransfer.getData(dragged).split(" ");
        setOver(false);
        if (kind) onAdd(role as Role, kind, role === "step" ? stepsBefore(event) : undefined);
      }}
    >
      {parts.length ? (
        <Graph
          label="Parts of the flow"
          nodes={nodes}
          edges={edges}
          nodeSize={[168, 88]}
          distance={44}
          minHeight={240}
          focus={selected && idOf(selected)}
          onConnect={connect}
        />
      ) : (
        <Empty title="Drag a source here, or click one">
          Then add steps and a sink. Each is connected where you drop it.
        </Empty>
      )}
    </section>
  );
}
