// The graph of a flow, on which components are dropped.
import { Plus, Split } from "lucide-react";
import { useCallback, useEffect, useRef, useState, type DragEvent, type ReactNode } from "react";
import type { Schema } from "../../api/client";
import { plural } from "../../format";
import { Badge } from "../../ui/Badge";
import { Graph } from "../../ui/Graph";
import { Empty } from "../../ui/States";
import { Name } from "../../ui/Text";
import type { Value } from "./document";
import { choosesSinks, slotAt, titleOf, type Flow, type Link, type Part, type Role, type Slot } from "./flow";
import { dragType, icons, roles } from "./Palette";

/** Says in a few words what a part is set to. */
function summaryOf(value: Value, role: Role): string {
  if (Array.isArray(value)) return value.map((item) => summaryOf(item, role)).join(", ");
  if (!(value instanceof Map)) return value ?? "";
  const named = ["topic", "topics", "table", "path", "url"].find((option) => value.has(option));
  return named && role !== "step"
    ? summaryOf(value.get(named)!, role)
    : [...value].map(([key, item]) => (item === key ? key : `${key}: ${summaryOf(item, role)}`)).join(", ");
}

interface Props {
  flow: Flow;
  links: Link[];
  selected?: Part;
  /** The link on which the next step is inserted. */
  target?: Link;
  statusOf: (part: Part) => { fault?: string; stage?: Schema["PreviewStage"] };
  onSelect: (part: Part) => void;
  onTarget: (link?: Link) => void;
  onAdd: (role: Role, kind: string, slot?: Slot) => void;
  onRemove: (part: Part) => void;
  onConnect: (from: Part, to: Part) => void;
}

const draggedRole = ({ dataTransfer }: DragEvent): Role | undefined =>
  roles.find((role) => dataTransfer.types.includes(dragType(role)));

/** Returns the data-drop of the part or link that is nearest to the pointer. */
function nearest({ currentTarget, clientX: x, clientY: y }: DragEvent): string | undefined {
  const distance = (element: Element): number => {
    const { left, right, top, bottom } = element.getBoundingClientRect();
    return Math.hypot(Math.max(left - x, 0, x - right), Math.max(top - y, 0, y - bottom));
  };
  const all = [...currentTarget.querySelectorAll<HTMLElement>("[data-drop]")];
  return all.sort((a, b) => distance(a) - distance(b))[0]?.dataset.drop;
}

export function Board({
  flow,
  links,
  selected,
  target,
  statusOf,
  onSelect,
  onTarget,
  onAdd,
  onRemove,
  onConnect,
}: Props): ReactNode {
  const { parts } = flow;
  const [over, setOver] = useState<string>();
  const latest = useRef({ parts, onConnect });
  useEffect(() => {
    latest.current = { parts, onConnect };
  });
  const connect = useCallback((...ids: string[]) => {
    const [from, to] = ids.map((id) => latest.current.parts.find((part) => part.id === id));
    if (from && to) latest.current.onConnect(from, to);
  }, []);
  const edges = links.map((link) => {
    const { from, to, slot, label } = link;
    const drop = `to ${to.id}`;
    const content = (
      <span className="link-label" data-drop={slot && drop} data-over={over === drop || link === target}>
        {label && (
          <button type="button" onClick={() => onSelect(slot ? from : to)}>
            <Name text={label} />
          </button>
        )}
        {slot && (
          <button
            type="button"
            aria-label={`Insert a step before ${titleOf(to)}`}
            title="Insert a step"
            onClick={() => onTarget(link === target ? undefined : link)}
          >
            <Plus aria-hidden />
          </button>
        )}
      </span>
    );
    const repeated = from.role === "source" && from.index > 0;
    return { from: from.id, to: to.id, square: true, dashed: !slot, label: repeated ? undefined : content };
  });
  const nodes = parts.map((part) => {
    const { id, role, kind, name, value, standby } = part;
    const { fault, stage } = statusOf(part);
    const Icon = choosesSinks(kind) ? Split : icons[role];
    const content = (
      <button
        type="button"
        className={`node ${fault ? "bad" : ""}`}
        title={fault}
        data-role={standby ?? role}
        data-drop={standby ? undefined : id}
        data-over={over === id}
        aria-pressed={part === selected}
        onClick={() => onSelect(part)}
        onKeyDown={({ key, repeat }) => ["Delete", "Backspace"].includes(key) && !repeat && onRemove(part)}
      >
        <span className="node-title">
          <Icon role="img" aria-label={standby ?? role} />
          <Name text={name && name !== kind ? `${name} (${kind})` : kind} />
          {stage && <small>{plural(stage.rows.length, "row")}</small>}
        </span>
        <span className="node-foot">
          <Name text={summaryOf(value, role)} />
          {fault ? (
            <Badge state="needs attention" tone="bad" />
          ) : (
            stage?.rejected && <Badge state={`${stage.rejected.length} rejected`} tone="warn" />
          )}
        </span>
      </button>
    );
    return { id, content, inlet: role !== "source" };
  });
  return (
    <section
      className="board card"
      aria-label="Canvas"
      data-over={over === "board"}
      onDragOver={(event) => {
        const role = draggedRole(event);
        if (!role) return;
        event.preventDefault();
        setOver((role === "step" && nearest(event)) || "board");
      }}
      onDragLeave={() => setOver(undefined)}
      onDrop={(event) => {
        const [role, at] = [draggedRole(event), nearest(event)];
        if (!role) return;
        event.preventDefault();
        setOver(undefined);
        const part = parts.find(({ id }) => id === at);
        const slot = links.find(({ to }) => `to ${to.id}` === at)?.slot ?? slotAt(flow, part);
        onAdd(role, event.dataTransfer.getData(dragType(role)), slot);
      }}
    >
      {parts.length ? (
        <Graph
          label="Parts of the flow"
          nodes={nodes}
          edges={edges}
          skeleton={edges.toReversed()} // the layout puts later branches to the left
          nodeSize={[216, 58]}
          distance={56}
          fill
          focus={selected?.id}
          onConnect={connect}
        />
      ) : (
        <Empty title="Drag a source here, or click one">
          Then add steps and sinks. Each sink is a branch, and a route chooses its rows.
        </Empty>
      )}
    </section>
  );
}
