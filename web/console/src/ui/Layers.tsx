// A graph whose nodes are grouped in layers. It is never scaled: the browser lays the nodes out as text that wraps,
// and the edges are drawn to where they ended up. A graph that is too high for the window shows less of each node.
import { Fragment, useId, useLayoutEffect, useMemo, useRef, useState, type ReactNode } from "react";
import { around, arrange, betweenLayers, route, widthOf, type Box, type Layer, type Link } from "./arrange";
import type { Tone } from "./States";

export interface LayerNode {
  id: string;
  layer: string;
  content: (withFigures: boolean) => ReactNode;
}

export interface LayerEdge extends Link {
  /** Rows pass now. */
  active?: boolean;
  dashed?: boolean;
  tone?: Tone;
}

interface Props {
  label: string;
  /** In the order in which lists show them. */
  nodes: LayerNode[];
  edges: LayerEdge[];
  heading: (layer: string) => ReactNode;
  /** Draws all nodes and edges, however high that is. */
  expanded?: boolean;
}

/** From the most detailed form to the least. Lists scroll, and have edges only between their layers. */
const forms = ["figures", "names", "lists"] as const;

const columnWidth = 210; // the least, with the gap to the next
const aboveGraph = 230; // the height of the headings and the summary on Home
const leastHeight = 440;
const leastRowHeight = 36;

/** A name that wraps, if possible between its words. */
export function Wrapped({ text, to }: { text: string; to?: string }): ReactNode {
  const Tag = to ? "a" : "span";
  return (
    <Tag className="wrapped" href={to} aria-label={to && text} dir="auto">
      {text.split(/(?<=[._/])/).map((word, i) => (
        <Fragment key={i}>
          {word}
          <wbr />
        </Fragment>
      ))}
    </Tag>
  );
}

/** Draws edges between the elements beside it that have data-end. Those move only when layout changes, or resize. */
function Edges({ edges, lit, layout }: { edges: LayerEdge[]; lit?: Set<string>; layout: unknown }): ReactNode {
  const svg = useRef<SVGSVGElement>(null);
  const arrow = useId();
  const [boxes, setBoxes] = useState(new Map<string, Box>());
  useLayoutEffect(() => {
    const parent = svg.current!.parentElement!;
    const ends = [...parent.querySelectorAll<HTMLElement>("[data-end]")];
    const observer = new ResizeObserver(() => {
      const origin = parent.getBoundingClientRect();
      const relative = ({ x, y, width, height }: DOMRect): Box =>
        new DOMRect(x - origin.x, y - origin.y, width, height);
      setBoxes(new Map(ends.map((end) => [end.dataset.end!, relative(end.getBoundingClientRect())])));
    });
    for (const element of [parent, ...ends, ...parent.querySelectorAll(".layer-head")]) observer.observe(element);
    return () => observer.disconnect();
  }, [layout]);
  const paths = useMemo(() => {
    const all = [...boxes.values()];
    return edges.map(({ from, to }) =>
      boxes.has(from) && boxes.has(to) ? route(boxes.get(from)!, boxes.get(to)!, all) : undefined,
    );
  }, [edges, boxes]);
  return (
    <svg ref={svg} aria-hidden>
      <marker id={arrow} refX={7} refY={4} markerWidth={8} markerHeight={8} markerUnits="userSpaceOnUse" orient="auto">
        <polygon points="0,0 8,4 0,8" fill="var(--edge)" />
      </marker>
      {edges.map(({ from, to, active, dashed, tone = "neutral" }, i) => (
        <path
          key={i}
          d={paths[i]}
          className={`edge ${tone} ${active ? "active" : ""} ${dashed ? "dashed" : ""}`}
          data-lit={lit && lit.has(from) && lit.has(to)}
          markerEnd={`url(#${arrow})`}
        />
      ))}
    </svg>
  );
}

function Fitted({ label, nodes, edges, heading, expanded, width, height }: Props & Room): ReactNode {
  const mostColumns = Math.max(1, Math.floor(width / columnWidth));
  const shape = JSON.stringify([nodes.map((n) => [n.id, n.layer]).sort(), edges.map((e) => [e.from, e.to]).sort()]);
  const layout = useMemo(() => {
    const [members, pairs] = JSON.parse(shape) as [[string, string][], [string, string][]];
    const [layerOf, links] = [new Map(members), pairs.map(([from, to]) => ({ from, to }))];
    return { stages: arrange(layerOf, links, mostColumns), coarse: betweenLayers(layerOf, links) };
  }, [shape, mostColumns]);

  // Each form is tried before the browser paints, until one fits.
  const element = useRef<HTMLDivElement>(null);
  const task = `${width} ${height} ${shape}`;
  const [tried, setTried] = useState({ task: "", level: 0 });
  const hopeless = nodes.length * leastRowHeight > mostColumns * height;
  const level = expanded ? 0 : hopeless ? forms.length - 1 : tried.task === task ? tried.level : 0;
  const lists = forms[level] === "lists";
  useLayoutEffect(() => {
    const limit = level === 0 ? height : height + aboveGraph / 2; // the edges are worth scrolling past the summary
    if (!expanded && !lists && element.current!.offsetHeight > limit) setTried({ task, level: level + 1 });
  }, [expanded, lists, height, task, level]);

  const [pointed, setPointed] = useState<string>();
  const contents = useMemo(() => new Map(nodes.map((n) => [n.id, n.content(level === 0)])), [nodes, level]);
  const lit = pointed && contents.has(pointed) ? around(edges, [pointed]) : undefined;
  const point = ({ target }: { target: EventTarget }): void =>
    setPointed((target as Element).closest<HTMLElement>("[data-node]")?.dataset.node);
  const members = Map.groupBy(nodes, ({ layer }) => layer);
  const span = (stage: Layer[]): number => (lists ? 1 : widthOf(stage));
  const layerOf = ({ name, columns }: Layer): ReactNode => (
    <div key={name} className="layer" data-layer={name} data-end={lists ? name : undefined}>
      <div className="layer-head">{heading(name)}</div>
      {(lists ? [members.get(name)!.map(({ id }) => id)] : columns).map((ids, i) => (
        <ul key={i} aria-label={name}>
          {ids.map((id) => (
            <li key={id} data-node={id} data-end={lists ? undefined : id} data-lit={lit?.has(id)}>
              {contents.get(id)}
            </li>
          ))}
        </ul>
      ))}
    </div>
  );
  return (
    <div
      ref={element}
      className="layers"
      role="group"
      aria-label={label}
      data-form={forms[level]}
      style={{ minHeight: lists ? height : undefined }}
      onPointerOver={point}
      onFocus={point}
      onPointerLeave={() => setPointed(undefined)}
      onBlur={() => setPointed(undefined)}
    >
      <Edges key={level} layout={layout} edges={lists ? layout.coarse : edges} lit={lists ? undefined : lit} />
      {layout.stages.map((stage, i) => (
        <div key={i} className="layer-stage" style={{ gridColumn: `span ${span(stage)}` }}>
          {stage.map(layerOf)}
        </div>
      ))}
    </div>
  );
}

interface Room {
  width: number;
  height: number;
}

export function Layers(props: Props): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const [room, setRoom] = useState<Room>();
  useLayoutEffect(() => {
    // Observing the element would loop where a form decides whether the page has a scroll bar.
    const measure = (): void => {
      const width = box.current!.clientWidth;
      const screens = width < 2 * columnWidth ? 2 : 1; // on a phone, the layers are above each other
      setRoom({ width, height: screens * Math.max(leastHeight, innerHeight - aboveGraph) });
    };
    measure();
    addEventListener("resize", measure);
    return () => removeEventListener("resize", measure);
  }, []);
  return (
    <div ref={box} className="graph">
      {room && <Fitted {...props} {...room} />}
    </div>
  );
}
