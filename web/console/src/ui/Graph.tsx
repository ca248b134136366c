import {
  Background,
  BaseEdge,
  Controls,
  EdgeLabelRenderer,
  getBezierPath,
  getSmoothStepPath,
  Handle,
  MiniMap,
  Position,
  ReactFlow,
  ReactFlowProvider,
  useReactFlow,
  type Edge,
  type EdgeProps,
  type Node,
  type NodeProps,
} from "@xyflow/react";
import {
  createContext,
  useContext,
  useEffect,
  useLayoutEffect,
  useMemo,
  useRef,
  useState,
  type ReactNode,
} from "react";
import { useLayout, type Layout } from "./layout";
import { Load, type Tone } from "./States";

export interface GraphNode {
  id: string;
  content: ReactNode;
  /** Whether edges can end and begin at it. Both are true by default. */
  inlet?: boolean;
  outlet?: boolean;
}

export interface GraphEdge {
  from: string;
  to: string;
  /** Rows pass now. */
  active?: boolean;
  dashed?: boolean;
  /** It turns at once, to pass beside the nodes between its ends. */
  bypass?: boolean;
  /** It runs downwards in right angles. */
  square?: boolean;
  tone?: Tone;
  label?: ReactNode;
}

interface Props {
  label: string;
  nodes: GraphNode[];
  edges: GraphEdge[];
  /** The edges that decide where the nodes are, if those are not the ones that are drawn. */
  skeleton?: GraphEdge[];
  nodeSize: [width: number, height: number];
  distance?: number;
  /** The node to show first, if the graph is too large to be read as a whole. */
  focus?: string;
  /** The graph is as high as its parent, runs downwards, and is moved with the wheel. */
  fill?: boolean;
  /** Lets the user draw edges. */
  onConnect?: (from: string, to: string) => void;
}

/** The room for a graph. fullHeight is 0 unless the graph fills its parent. */
interface Box {
  boxWidth: number;
  fullHeight: number;
}

const readableZoom = 0.72;
const margin = 28;
const minHeight = 200;
const maxHeight = 640;
const phoneHeight = 460; // leaves room to scroll the page, because a finger on the graph moves the graph
const narrow = 560;
const largeGraph = 60; // nodes, from which only the visible ones are rendered

// React Flow gets only the geometry, so new figures do not make it measure and place everything again.
const Content = createContext({ nodes: new Map<string, GraphNode>(), edges: new Map<string, GraphEdge>() });

const edgeId = ({ from, to }: GraphEdge): string => JSON.stringify([from, to]);

function BoxNode({
  id,
  sourcePosition = Position.Right,
  targetPosition = Position.Left,
  isConnectable,
}: NodeProps): ReactNode {
  const { content, inlet = true, outlet = true } = useContext(Content).nodes.get(id) ?? {};
  return (
    <>
      {content}
      {inlet && <Handle type="target" position={targetPosition} isConnectable={isConnectable} />}
      {outlet && <Handle type="source" position={sourcePosition} isConnectable={isConnectable} />}
    </>
  );
}

function CurveEdge(props: EdgeProps): ReactNode {
  const { active, dashed, bypass, square, tone = "neutral", label } = useContext(Content).edges.get(props.id) ?? {};
  const [path, ...middle] =
    bypass || square ? getSmoothStepPath({ ...props, offset: square ? 6 : 10, stepPosition: 0 }) : getBezierPath(props);
  // Edges that fan out downwards are too close at their middles, so their labels stand above their targets.
  const [x, y] = square ? [props.targetX, props.targetY - 20] : middle;
  return (
    <>
      <BaseEdge
        path={path}
        className={`edge ${tone} ${active ? "active" : ""} ${dashed ? "dashed" : ""}`}
        markerEnd={props.markerEnd}
        interactionWidth={0}
      />
      {label && (
        <EdgeLabelRenderer>
          <div className="edge-label nopan" style={{ transform: `translate(-50%, -50%) translate(${x}px, ${y}px)` }}>
            {label}
          </div>
        </EdgeLabelRenderer>
      )}
    </>
  );
}

const nodeTypes = { box: BoxNode };
const edgeTypes = { curve: CurveEdge };

function Drawing({
  label,
  nodes,
  edges,
  nodeSize: [width, height],
  focus,
  fill,
  onConnect,
  layout,
  down,
  boxWidth,
  fullHeight,
}: Props & Box & { layout: Layout; down: boolean }): ReactNode {
  const flow = useReactFlow();
  const content = useMemo(
    () => ({ nodes: new Map(nodes.map((n) => [n.id, n])), edges: new Map(edges.map((e) => [edgeId(e), e])) }),
    [nodes, edges],
  );
  const boxes = useMemo((): Node[] => {
    const [targetPosition, sourcePosition] = down ? [Position.Top, Position.Bottom] : [Position.Left, Position.Right];
    const handles = [
      { type: "target" as const, position: targetPosition, x: down ? width / 2 : 0, y: down ? 0 : height / 2 },
      { type: "source" as const, position: sourcePosition, x: down ? width / 2 : width, y: down ? height : height / 2 },
    ];
    const fixed = onConnect ? {} : { handles }; // spares measuring them; those that can be dragged must be measured
    return [...layout.positions].map(([id, position]) => ({
      id,
      type: "box",
      data: {},
      position,
      width,
      height,
      sourcePosition,
      targetPosition,
      ...fixed,
    }));
  }, [layout, down, width, height, onConnect]);
  const edgeIds = [...content.edges.keys()].join("\n");
  const curves = useMemo(
    () =>
      edgeIds
        .split("\n")
        .filter(Boolean)
        .map((id): Edge => {
          const [source, target] = JSON.parse(id) as [string, string];
          return {
            id,
            source,
            target,
            type: "curve",
            markerEnd: {
              type: "arrowclosed",
              color: "var(--edge)",
              width: 20,
              height: 20,
              markerUnits: "userSpaceOnUse",
            },
          };
        }),
    [edgeIds],
  );

  const fitsHeight = fill ? (fullHeight - 20 - 2 * margin) / layout.height : 1;
  const zoom = Math.max(readableZoom, Math.min(1, fitsHeight, (boxWidth - 2 * margin) / layout.width));
  const boxHeight =
    fullHeight || Math.min(down ? phoneHeight : maxHeight, Math.max(minHeight, layout.height * zoom + 2 * margin + 20));
  const latestFocus = useRef(focus);
  useEffect(() => {
    latestFocus.current = focus;
  });
  const viewport = useMemo(() => {
    const at = layout.positions.get(latestFocus.current ?? "") ??
      layout.positions.values().next().value ?? { x: 0, y: 0 };
    const offset = (box: number, all: number, center: number): number =>
      all * zoom <= box - 2 * margin + 1
        ? (box - all * zoom) / 2
        : Math.min(margin, Math.max(box - margin - all * zoom, box / 2 - center * zoom));
    return {
      zoom,
      x: offset(boxWidth, layout.width, at.x + width / 2),
      y: offset(boxHeight - 20, layout.height, at.y + height / 2),
    };
  }, [layout, zoom, boxWidth, boxHeight, width, height]);
  useEffect(() => void flow.setViewport(viewport), [flow, viewport]);

  // The keyboard can reach nodes outside the visible part.
  const reveal = (target: HTMLElement, box: HTMLElement): void => {
    const [inner, outer] = [target.getBoundingClientRect(), box.getBoundingClientRect()];
    const at = layout.positions.get(target.closest<HTMLElement>(".react-flow__node")?.dataset.id ?? "");
    const outside =
      inner.left < outer.left || inner.right > outer.right || inner.top < outer.top || inner.bottom > outer.bottom;
    if (at && outside && target.matches(":focus-visible"))
      void flow.setCenter(at.x + width / 2, at.y + height / 2, { zoom: flow.getZoom() });
  };
  const overflows = layout.width * zoom > boxWidth || layout.height * zoom > boxHeight;
  return (
    <div style={{ height: boxHeight }} onFocus={(event) => reveal(event.target, event.currentTarget)}>
      <Content value={content}>
        <ReactFlow
          aria-label={label}
          className={onConnect ? "editable" : undefined}
          nodes={boxes}
          edges={curves}
          nodeTypes={nodeTypes}
          edgeTypes={edgeTypes}
          defaultViewport={viewport}
          minZoom={0.1}
          maxZoom={1.5}
          nodesDraggable={false}
          nodesFocusable={false}
          edgesFocusable={false}
          elementsSelectable={false}
          nodesConnectable={onConnect !== undefined}
          onConnect={({ source, target }) => onConnect?.(source, target)}
          connectionRadius={60}
          zoomOnScroll={false}
          panOnScroll={fill}
          preventScrolling={fill === true}
          deleteKeyCode={null}
          panActivationKeyCode={null}
          onlyRenderVisibleElements={boxes.length > largeGraph}
        >
          <Background gap={18} color="var(--border)" />
          <Controls showInteractive={false} orientation="horizontal" />
          {overflows && boxWidth >= narrow && boxes.length <= 2 * largeGraph && (
            <MiniMap pannable ariaLabel="Overview of the graph" style={{ width: 150, height: 90 }} />
          )}
        </ReactFlow>
      </Content>
    </div>
  );
}

function Placed(props: Props & Box): ReactNode {
  const {
    nodes,
    edges,
    nodeSize: [width, height],
    distance = 56,
    boxWidth,
  } = props;
  const down = props.fill === true || boxWidth < narrow;
  const layout = useLayout({
    nodes: nodes.map(({ id }) => id),
    edges: (props.skeleton ?? edges).map(({ from, to }) => [from, to]),
    width,
    height,
    distance: down ? Math.min(distance, 56) : distance,
    down,
  });
  return <Load query={layout}>{(placed) => <Drawing {...props} layout={placed} down={down} />}</Load>;
}

/** A directed graph that is laid out from left to right, or downwards where it is narrow. */
export function Graph(props: Props): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const [boxWidth, setBoxWidth] = useState(0);
  const [fullHeight, setFullHeight] = useState(0);
  const { fill } = props;
  useLayoutEffect(() => {
    const element = box.current!;
    const measure = (): void => {
      if (element.clientWidth === 0) return; // keeps the layout while there is no room
      setBoxWidth(element.clientWidth);
      if (fill) setFullHeight(element.clientHeight);
    };
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, [fill]);
  return (
    <div ref={box} className={fill ? "graph fill" : "graph"}>
      <ReactFlowProvider>
        {boxWidth > 0 && <Placed {...props} boxWidth={boxWidth} fullHeight={fullHeight} />}
      </ReactFlowProvider>
    </div>
  );
}
