// Adds, moves and removes the parts of a flow, and keeps its route and tests in step. A function that returns a string
// returns the new id of its part. One that throws says why a flow cannot have that shape.
import {
  isAlias,
  isCollection,
  isMap,
  isNode,
  isScalar,
  isSeq,
  Pair,
  visit,
  YAMLMap,
  YAMLSeq,
  type Document,
  type Node,
} from "yaml";
import type { Schema } from "../../api/client";
import { edit, keyOf, mapAt, nodeAt, pairAt, put, rename, reorder, scalar, valueOf, type Path } from "./document";
import {
  choosesSinks,
  failoverOf,
  lastSlot,
  linksOf,
  listOf,
  otherwise,
  routeOf,
  slotAt,
  stepId,
  stepsPath,
  titleOf,
  type Flow,
  type Part,
  type Role,
  type Route,
  type Slot,
} from "./flow";

type Component = Schema["FlowComponent"];

const mapOf = (key: string, value: unknown): YAMLMap =>
  Object.assign(new YAMLMap(), { items: [new Pair(scalar(key), value)] });

/** Writes the short forms "sink: console" and, given the component, "kafka: orders" in full. */
export function expand(doc: Document, { path, kind }: Part, component?: Component): void {
  if (isScalar(nodeAt(doc, path))) put(doc, [...path, kind], new YAMLMap());
  const value = nodeAt(doc, [...path, kind]);
  if (component?.type !== "block" || !component.short || !isNode(value) || isMap(value) || valueOf(value) === null)
    return;
  if (isAlias(value) && isMap(value.resolve(doc))) return;
  const alone = value.clone() as Node;
  value.comment = undefined;
  put(doc, [...path, kind], mapOf(component.short, alone));
}

/** Returns a function that makes names which the flow does not have. */
function namer(flow: Flow): (stem: string) => string {
  const taken = new Set(flow.parts.map(({ name, role }) => name ?? role));
  return (stem) => {
    let name = stem;
    for (let n = 2; taken.has(name); n++) name = `${stem}_${n}`;
    taken.add(name);
    return name;
  };
}

function blank(flow: Flow, { name, type, needs_name }: Component): YAMLMap {
  const mapping = ["block", "fields", "selection"].includes(type);
  const part = mapOf(name, mapping ? new YAMLMap() : scalar(name === "spread" ? "evenly" : ""));
  if (needs_name) part.items.unshift(new Pair(scalar("name"), scalar(namer(flow)(name))));
  return part;
}

/** Returns the paths at which the flow's tests have the rows of its sources, or of its sinks. */
function testedAt(doc: Document, role: Role): Path[] {
  const tests = nodeAt(doc, ["tests"]);
  return (isSeq(tests) ? tests.items : [])
    .map((_, i) => ["tests", i, role === "source" ? "given" : "expect"])
    .filter((path) => nodeAt(doc, path));
}

/** Returns the paths of the entries that name a source or a sink, in the route and in tests. */
function mentionsOf(doc: Document, flow: Flow, { role, name }: Part): Path[] {
  if (role === "step" || name === undefined) return [];
  const route = role === "sink" ? routeOf(flow) : undefined;
  return [...(route ? [route.path] : []), ...testedAt(doc, role)]
    .filter((path) => pairAt(nodeAt(doc, path), name))
    .map((path) => [...path, name]);
}

/** Turns "sink:" into "sinks:". The part keeps its name, under which checkpoints have its state. */
function pluralize(doc: Document, role: Role): void {
  const single = pairAt(doc.contents, role);
  if (!single) return;
  single.value = valueOf(single.value) === null ? new YAMLMap() : mapOf(role, single.value);
  rename(doc, [role], `${role}s`);
  for (const path of testedAt(doc, role)) {
    const rows = pairAt(nodeAt(doc, path.slice(0, -1)), String(path.at(-1)))!;
    if (isAlias(rows.value) && isMap(rows.value.resolve(doc))) continue; // renamed at its anchor
    if (!isMap(rows.value)) rows.value = mapOf(role, rows.value);
    else if (rows.value.items[0]) rows.value.items[0].key = scalar(role); // it was the name of the connector
  }
}

function removeIfEmpty(doc: Document, path: Path): void {
  const node = nodeAt(doc, path);
  if (isCollection(node) && node.items.length === 0) put(doc, path, undefined);
}

/** Returns a list of steps, each with the comment above it. It creates the list if there is none. */
function stepNodes(doc: Document, sink?: Part): Node[] {
  if (sink) expand(doc, sink);
  if (valueOf(nodeAt(doc, stepsPath(sink))) === null) put(doc, stepsPath(sink), new YAMLSeq());
  const steps = nodeAt(doc, stepsPath(sink));
  if (!isSeq<Node>(steps)) throw new Error("These steps are not written as a list. Edit them in the YAML view.");
  const [first] = steps.items;
  if (first && steps.commentBefore) [first.commentBefore, steps.commentBefore] = [steps.commentBefore, undefined];
  return steps.items;
}

function checkFits({ sink }: Slot, component?: Component): void {
  if (sink && component?.shared_only)
    throw new Error(`${component.name} cannot be a step of one sink. Put it before the branches.`);
}

/** Sets the condition of a sink. The sink for the remaining rows stays last. */
export function setCondition(doc: Document, { path }: Route, sink: string, condition: string): void {
  put(doc, [...path, sink], scalar(condition));
  const conditions = mapAt(doc, path);
  const [rest, second] = conditions.items.filter(({ value }) => valueOf(value) === otherwise);
  if (rest && second && condition === otherwise)
    throw new Error(
      `Only one of ${keyOf(rest)} and ${keyOf(second)} can take the remaining rows. Give the other a condition first.`,
    );
  if (rest) reorder(doc, [...path, keyOf(rest)], conditions.items.length - 1);
}

export function setRouteToAll(doc: Document, { step, path }: Route, all: boolean): void {
  const conditions = nodeAt(doc, path);
  pairAt(nodeAt(doc, step.path), "route")!.value = all ? mapOf("all", conditions) : conditions;
}

/** Adds a step. A route or a spread goes to the end of the shared steps, and a route names all sinks. */
export function addStep(doc: Document, flow: Flow, component: Component, slot = lastSlot(flow)): string {
  if (choosesSinks(component.name)) {
    const other = flow.parts.find(({ kind }) => choosesSinks(kind));
    if (other) throw new Error(`The flow has a ${other.kind} already. Add a sink to give it another branch.`);
    slot = lastSlot(flow);
  }
  checkFits(slot, component);
  stepNodes(doc, slot.sink).splice(slot.index, 0, blank(flow, component));
  if (component.name === "route") {
    pluralize(doc, "sink");
    const sinks = listOf(flow, "sink");
    for (const { name = "sink", index } of sinks)
      put(doc, ["steps", slot.index, "route", name], scalar(index === sinks.length - 1 ? otherwise : ""));
  }
  return stepId(slot);
}

function putEnd(doc: Document, flow: Flow, role: Role, name: string, node: Node): string {
  const count = listOf(flow, role).length;
  const route = role === "sink" ? routeOf(flow) : undefined;
  const named = count > 0 || route !== undefined || flow.top.has(`${role}s`);
  if (named) pluralize(doc, role);
  put(doc, named ? [`${role}s`, name] : [role], node);
  if (route && !route.conditions.has(name)) setCondition(doc, route, name, route.conditions.size ? "" : otherwise);
  return `${role} ${count}`;
}

/** Adds a source, or a sink with its branch. */
export const addEnd = (doc: Document, flow: Flow, role: Role, component: Component): string =>
  putEnd(doc, flow, role, namer(flow)(component.name), blank(flow, component));

function putFailover(doc: Document, flow: Flow, sink: Part, node: Node): void {
  if (failoverOf(flow, sink))
    throw new Error(`${titleOf(sink)} has a failover sink already. That one can have another.`);
  expand(doc, sink);
  put(doc, [...sink.path, "failover"], node);
}

export function addFailover(doc: Document, flow: Flow, sink: Part, component: Component): string {
  putFailover(doc, flow, sink, blank(flow, component));
  return `${sink.id} failover`;
}

/** Copies a source, a step, or a sink with its branch. The copies get new names, and so their own state. */
export function duplicate(doc: Document, flow: Flow, part: Part): string {
  const copy = (nodeAt(doc, part.path) as Node).clone() as Node;
  visit(copy, { Value: (_, node) => void (node.anchor = undefined) });
  const unused = namer(flow);
  const branch = pairAt(copy, "steps")?.value;
  for (const step of isSeq(branch) ? branch.items : [copy]) {
    const name = pairAt(step, "name");
    if (name) name.value = scalar(unused(valueOf(name.value) as string));
  }
  if (part.role !== "step") return putEnd(doc, flow, part.role, unused(titleOf(part)), copy);
  stepNodes(doc, part.owner).splice(part.index + 1, 0, copy);
  return stepId(slotAt(flow, part));
}

/** Renames a source or a sink. */
export function renamePart(doc: Document, flow: Flow, part: Part, to: string): void {
  for (const path of [part.path, ...mentionsOf(doc, flow, part)]) rename(doc, path, to);
}

/** Removes a part. A regular sink takes its branch along, and a standby sink is replaced by its own failover. */
export function remove(doc: Document, flow: Flow, part: Part): void {
  const { path, standby } = part;
  put(doc, path, standby && (nodeAt(doc, [...path, "failover"]) as Node | undefined));
  if (path.length > 1) removeIfEmpty(doc, path.slice(0, -1));
  for (const mention of mentionsOf(doc, flow, part)) put(doc, mention, undefined);
}

/** Moves a step to a slot of the flow as it is before the move. */
export function move(doc: Document, flow: Flow, step: Part, slot: Slot, component?: Component): string {
  checkFits(slot, component);
  const last = listOf(flow, "step", slot.sink).at(-1);
  if (last && choosesSinks(last.kind) && (last === step || slot.index > last.index))
    throw new Error(`${last.kind} must be the last step before the branches.`);
  const index = slot.index - (slot.sink === step.owner && step.index < slot.index ? 1 : 0);
  stepNodes(doc, slot.sink).splice(index, 0, ...stepNodes(doc, step.owner).splice(step.index, 1));
  removeIfEmpty(doc, stepsPath(step.owner));
  return stepId({ ...slot, index });
}

/** Makes one part follow another: it moves a step, or makes a sink the failover of another. */
export function connect(
  doc: Document,
  flow: Flow,
  from: Part,
  to: Part,
  componentOf: (part: Part) => Component | undefined,
): string {
  if (from === to || linksOf(flow).some((link) => link.from === from && link.to === to)) return to.id;
  if (to.standby) throw new Error(`${titleOf(to)} gets rows only after a failure, and cannot be connected.`);
  if (from.role === "sink") {
    if (to.role !== "sink" || from.id.startsWith(`${to.id} `) || nodeAt(doc, stepsPath(to)))
      throw new Error("Only a failover can follow a sink. Connect it to another sink that has no steps.");
    putFailover(doc, flow, from, nodeAt(doc, to.path) as Node);
    remove(doc, flow, to);
    return `${from.id.replace(/\d+/, (index) => String(+index - (+index > to.index ? 1 : 0)))} failover`;
  }
  if (to.role === "step") {
    const slot = choosesSinks(from.kind)
      ? { sink: to.owner, index: to.owner ? 0 : from.index + 1 }
      : slotAt(flow, from);
    return move(doc, flow, to, slot, componentOf(to));
  }
  if (from.role === "source" || choosesSinks(from.kind))
    throw new Error("Rows cannot skip steps. Move those steps to the branch of another sink, or remove them.");
  return move(doc, flow, from, slotAt(flow, to), componentOf(from));
}

/** Returns a flow in which the sink of a branch gets the rows that leave one of its steps, whatever follows that. */
export const cutAfter = (text: string, { owner, index }: Part): string =>
  edit(text, (doc) => {
    stepNodes(doc, owner).splice(index + 1);
    const sink = mapAt(doc, owner!.path);
    sink.items = [pairAt(sink, "steps")!, new Pair(scalar("console"), new YAMLMap())];
  });
