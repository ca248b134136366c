// Lays graphs out in a worker, so that the page stays usable while a large one is computed.
import dagre from "@dagrejs/dagre";
import type { Layout, Shape } from "./layout";

const gap = 28;

/** Returns the connected components, in the order of their first nodes. */
function componentsOf({ nodes, edges }: Shape): Set<string>[] {
  const neighbors = new Map(nodes.map((id) => [id, [] as string[]]));
  for (const [from, to] of edges) {
    neighbors.get(from)?.push(to);
    neighbors.get(to)?.push(from);
  }
  const components = [];
  for (const id of nodes) {
    if (!neighbors.has(id)) continue;
    const component = new Set([id]);
    for (const member of component) {
      neighbors.get(member)?.forEach((next) => component.add(next));
      neighbors.delete(member);
    }
    components.push(component);
  }
  return components;
}

/** Lays each component out alone, which is much faster than all at once, and puts them in rows. */
function layOut(shape: Shape): Layout {
  const { width, height, down } = shape;
  const layout: Layout = { positions: new Map(), width: 0, height: 0 };
  const rowWidth = Math.max(4, Math.sqrt(shape.nodes.length)) * (width + 2 * gap);
  const large = shape.nodes.length > 150; // speed then counts more than few crossings
  let [left, top] = [0, 0];
  for (const component of componentsOf(shape)) {
    const graph = new dagre.graphlib.Graph();
    graph.setGraph({
      rankdir: down ? "TB" : "LR",
      nodesep: gap * 0.75,
      ranksep: shape.distance,
      ranker: large ? "tight-tree" : undefined,
    });
    for (const id of component) graph.setNode(`n${id}`, { width, height });
    for (const [from, to] of shape.edges) if (component.has(from)) graph.setEdge(`n${from}`, `n${to}`, {});
    dagre.layout(graph, { disableOptimalOrderHeuristic: large });
    const size = graph.graph() as { width: number; height: number };
    if (left > 0 && (down || left + size.width > rowWidth)) [left, top] = [0, layout.height + gap];
    for (const id of component) {
      const { x, y } = graph.node(`n${id}`) as { x: number; y: number };
      layout.positions.set(id, { x: left + x - width / 2, y: top + y - height / 2 });
    }
    layout.width = Math.max(layout.width, left + size.width);
    layout.height = Math.max(layout.height, top + size.height);
    left += size.width + shape.distance;
  }
  // The keyboard visits the nodes in this order.
  return { ...layout, positions: new Map(shape.nodes.map((id) => [id, layout.positions.get(id)!])) };
}

onmessage = ({ data, ports }: MessageEvent<Shape>) => ports[0]?.postMessage(layOut(data));
