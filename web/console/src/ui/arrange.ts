// Puts the nodes of a layered graph into a limited number of columns, and finds paths for its edges.

export interface Link {
  from: string;
  to: string;
}

export interface Layer {
  name: string;
  /** The ids of its nodes. It has several columns if they depend on each other, and there is room. */
  columns: string[][];
}

const mean = (all: number[]): number => all.reduce((sum, n) => sum + n, 0) / all.length;

/** Returns the length of the longest path to each node. An edge that closes a cycle does not count. */
function depthsOf(ids: string[], links: Link[]): Map<string, number> {
  const inputs = Map.groupBy(links, ({ to }) => to);
  const depths = new Map<string, number>();
  const visit = (id: string): number => {
    if (!depths.has(id)) {
      depths.set(id, -1);
      depths.set(id, Math.max(-1, ...(inputs.get(id) ?? []).map(({ from }) => visit(from))) + 1);
    }
    return depths.get(id)!;
  };
  ids.forEach(visit);
  return depths;
}

/** Splits ids by depth into at most some parts. */
function split(ids: string[], depths: Map<string, number>, most: number): string[][] {
  const sorted = ids.toSorted((a, b) => depths.get(a)! - depths.get(b)!);
  const scale = Math.min(1, most / ((depths.get(sorted.at(-1)!) ?? 0) + 1));
  return [...Map.groupBy(sorted, (id) => Math.floor(depths.get(id)! * scale)).values()];
}

/** Returns the ids that at most some edges lead to from others, or from which they lead there. */
export function around(links: Link[], ids: string[], steps = Infinity): Set<string> {
  const reach = (from: keyof Link, to: keyof Link): Iterable<string> => {
    const next = Map.groupBy(links, (link) => link[from]);
    const distances = new Map(ids.map((id) => [id, 0]));
    for (const [id, distance] of distances) {
      if (distance >= steps) break;
      for (const link of next.get(id) ?? []) if (!distances.has(link[to])) distances.set(link[to], distance + 1);
    }
    return distances.keys();
  };
  return new Set([...reach("from", "to"), ...reach("to", "from")]);
}

/** Returns one edge for each pair of layers that edges join. */
export function betweenLayers(layerOf: Map<string, string>, links: Link[]): Link[] {
  const all = links.map(({ from, to }) => ({ from: layerOf.get(from)!, to: layerOf.get(to)! }));
  return [...new Map(all.filter(({ from, to }) => from !== to).map((link) => [JSON.stringify(link), link])).values()];
}

/** Moves each node to the mean height of its neighbors, which removes most crossings. */
function untangle(stages: Layer[][], links: Link[]): void {
  const heights = new Map<string, number>();
  const columns = stages.flatMap((stage) =>
    stage.flatMap((layer, row) => layer.columns.map((ids) => ({ ids, row, rows: stage.length }))),
  );
  for (const forward of [true, false, true]) {
    const neighbors = Map.groupBy(links, (link) => (forward ? link.to : link.from));
    const wanted = (id: string): number => {
      const known = (neighbors.get(id) ?? []).flatMap((link) => heights.get(forward ? link.from : link.to) ?? []);
      return known.length ? mean(known) : (heights.get(id) ?? 0);
    };
    for (const { ids, row, rows } of forward ? columns : columns.toReversed()) {
      ids.sort((a, b) => wanted(a) - wanted(b));
      ids.forEach((id, i) => heights.set(id, (row + (i + 0.5) / ids.length) / rows));
    }
  }
}

export const widthOf = (stage: Layer[]): number => Math.max(...stage.map(({ columns }) => columns.length));

/** Returns the stages from left to right. The layers of a stage are above each other. */
export function arrange(layerOf: Map<string, string>, links: Link[], mostColumns: number): Layer[][] {
  const ids = [...layerOf.keys()].sort();
  const members = Map.groupBy(ids, (id) => layerOf.get(id)!);
  const depths = depthsOf(ids, links);
  const depthOf = (layer: string): number => mean(members.get(layer)!.map((id) => depths.get(id)!));
  // Starting at the deepest layer breaks a cycle of layers at the edge that leads back.
  const deepestFirst = [...members.keys()].sort((a, b) => depthOf(b) - depthOf(a));
  const names = split([...members.keys()], depthsOf(deepestFirst, betweenLayers(layerOf, links)), mostColumns);
  const within = links.filter(({ from, to }) => layerOf.get(from) === layerOf.get(to));
  const inner = depthsOf(ids, within);
  const stageOf = (layers: string[], width: number): Layer[] =>
    layers.map((name) => ({ name, columns: split(members.get(name)!, inner, width) }));
  const stages = names.map((layers) => stageOf(layers, 1));
  for (let width = 2, spare = mostColumns - stages.length; width <= mostColumns; width++) {
    for (const [i, layers] of names.entries()) {
      const wider = stageOf(layers, width);
      if (spare > 0 && widthOf(wider) === width) [stages[i], spare] = [wider, spare - 1];
    }
  }
  untangle(stages, links);
  return stages;
}

export interface Box {
  left: number;
  right: number;
  top: number;
  bottom: number;
}

const clearance = 5; // half the gap between two nodes
const loopWidth = 22;

/** Returns an SVG path from one box to another, which passes between the boxes of the columns on its way. */
export function route(from: Box, to: Box, all: Box[]): string {
  const [start, end] = [(from.top + from.bottom) / 2, (to.top + to.bottom) / 2];
  const forward = to.left > from.right;
  if (!forward && to.right >= from.left) {
    const x = Math.max(from.right, to.right) + loopWidth;
    return `M${from.right},${start} C${x},${start} ${x},${end} ${to.right},${end}`;
  }
  const [near, far] = forward ? (["left", "right"] as const) : (["right", "left"] as const);
  const [low, high] = [Math.min(from.right, to.right), Math.max(from.left, to.left)];
  const between = all.filter((box) => box.left > low && box.right < high).sort((a, b) => a.left - b.left);
  let [x, y] = [from[far], start];
  let path = `M${x},${y}`;
  const curveTo = (nextX: number, nextY: number): string =>
    ` C${(x + nextX) / 2},${y} ${(x + nextX) / 2},${nextY} ${nextX},${nextY}`;
  for (const column of Map.groupBy(forward ? between : between.reverse(), (box) => Math.round(box.left)).values()) {
    const wanted = (y + end) / 2;
    const gap = [wanted, ...column.flatMap((box) => [box.top - clearance, box.bottom + clearance])]
      .filter((at) => column.every((box) => at <= box.top - clearance + 1 || at >= box.bottom + clearance - 1))
      .reduce((best, at) => (Math.abs(at - wanted) < Math.abs(best - wanted) ? at : best));
    path += `${curveTo(column[0]![near], gap)} H${column[0]![far]}`;
    [x, y] = [column[0]![far], gap];
  }
  return path + curveTo(to[near], end);
}
