// The parts of a flow's text, and the links between them.
import { isMap, isNode, isSeq, LineCounter, parseDocument, type Document } from "yaml";
import type { Schema } from "../../api/client";
import { keyOf, nodeAt, pairAt, valueOf, type Path, type Value } from "./document";

export type Role = "source" | "step" | "sink";

/** A source, a step or a sink. */
export interface Part {
  /** Such as "step 0", "sink 1 step 0", "sink 1 failover" or "errors". A new name does not change it. */
  id: string;
  role: Role;
  /** In its list. */
  index: number;
  /** The sink in whose branch a step is, or for which a failover sink stands in. */
  owner?: Part;
  /** Of a sink that gets rows only if something fails. */
  standby?: "failover" | "dead letters";
  /** The name in the file. A single source or sink has none there. */
  name?: string;
  kind: string;
  /** Of the mapping that has its kind as a key. */
  path: Path;
  /** What follows its kind. Scalars are texts as they are written. */
  value: Value;
  /** Its keys that the canvas does not draw. */
  extras: string[];
  /** Its offsets in the text. */
  range: [from: number, to: number];
}

export interface Flow {
  top: Map<string, Value>;
  parts: Part[];
  lineStarts: number[];
  /** Why the canvas cannot show the text. */
  unreadable?: string;
}

/** A place for a step: in the branch of a sink, or among the steps that all sinks share. */
export interface Slot {
  sink?: Part;
  index: number;
}

export const otherwise = "otherwise";

export const titleOf = ({ name, kind }: Part): string => name ?? kind;
export const stepId = ({ sink, index }: Slot): string => `${sink ? `${sink.id} ` : ""}step ${index}`;
export const stepsPath = (sink?: Part): Path => [...(sink?.path ?? []), "steps"];
export const choosesSinks = (kind?: string): boolean => kind === "route" || kind === "spread";

/** Returns the sources, the shared steps or the regular sinks. With a sink, it returns that one's steps. */
export const listOf = ({ parts }: Flow, role: Role, sink?: Part): Part[] =>
  parts.filter((part) => part.role === role && part.owner === sink && !part.standby);

export const failoverOf = ({ parts }: Flow, sink: Part): Part | undefined =>
  parts.find(({ owner, standby }) => owner === sink && standby);

/** Returns what becomes of bad records after any retries, and where the text says so. */
export function errorsOf(top: Flow["top"]): { path: Path; policy: Value } {
  const errors = top.get("errors");
  return errors instanceof Map && (errors.has("retry") || errors.has("then"))
    ? { path: ["errors", "then"], policy: errors.get("then") ?? "fail" }
    : { path: ["errors"], policy: errors ?? "fail" };
}

export interface Route {
  step: Part;
  /** A row goes to every sink whose condition is true, and not only to the first. */
  all: boolean;
  /** Of the conditions. */
  path: Path;
  conditions: Map<string, Value>;
}

export function routeOf(flow: Flow): Route | undefined {
  const step = listOf(flow, "step").findLast(({ kind }) => kind === "route");
  if (!(step?.value instanceof Map)) return undefined;
  const inner = step.value.get("all");
  return inner instanceof Map
    ? { step, all: true, path: [...step.path, "route", "all"], conditions: inner }
    : { step, all: false, path: [...step.path, "route"], conditions: step.value };
}

type Place = Omit<Part, "kind" | "value" | "extras" | "range">;

/** Returns the part at a place. A sink comes after its steps and before its failover sinks. */
function partsAt(doc: Document, place: Place): Part[] {
  const { id, role, path } = place;
  const node = nodeAt(doc, path);
  const value = valueOf(node);
  const own = value instanceof Map ? value : new Map<string, Value>();
  const keys = [...own.keys()].filter((key) => key !== "name");
  const kind = keys.find((key) => key !== "failover" && key !== "steps") ?? (typeof value === "string" ? value : "");
  const name = own.get("name");
  const offset = (of: unknown, end: 0 | 1): number => (isNode(of) ? (of.range?.[end] ?? 0) : 0);
  const hasSteps = role === "sink" && !place.standby && Array.isArray(own.get("steps"));
  const hasFailover = role === "sink" && own.has("failover");
  const part: Part = {
    ...place,
    kind,
    name: role === "step" && typeof name === "string" ? name : place.name,
    value: own.get(kind) ?? null,
    extras: keys.filter((key) => ![kind, hasSteps && "steps", hasFailover && "failover"].includes(key)),
    range: [offset(pairAt(nodeAt(doc, path.slice(0, -1)), String(path.at(-1)))?.key ?? node, 0), offset(node, 1)],
  };
  const failover: Place = {
    id: `${id} failover`,
    role,
    index: 0,
    path: [...path, "failover"],
    owner: part,
    standby: "failover",
  };
  return [...(hasSteps ? stepsAt(doc, part) : []), part, ...(hasFailover ? partsAt(doc, failover) : [])];
}

function stepsAt(doc: Document, sink?: Part): Part[] {
  const list = nodeAt(doc, stepsPath(sink));
  return (isSeq(list) ? list.items : []).flatMap((_, index) =>
    partsAt(doc, { id: stepId({ sink, index }), role: "step", index, owner: sink, path: [...stepsPath(sink), index] }),
  );
}

function endsAt(doc: Document, role: Role): Part[] {
  const many = nodeAt(doc, [`${role}s`]);
  if (isMap(many))
    return many.items
      .map(keyOf)
      .flatMap((name, index) => partsAt(doc, { id: `${role} ${index}`, role, index, name, path: [`${role}s`, name] }));
  return valueOf(nodeAt(doc, [role])) === null ? [] : partsAt(doc, { id: `${role} 0`, role, index: 0, path: [role] });
}

export function read(text: string): Flow {
  const lineCounter = new LineCounter();
  const doc = parseDocument(text, { lineCounter, intAsBigInt: true });
  const top = valueOf(doc.contents);
  if (doc.errors[0] || !(top instanceof Map)) {
    const unreadable = doc.errors[0]?.message ?? "A flow is a mapping that begins with flow: NAME.";
    return { top: new Map(), parts: [], lineStarts: [], unreadable };
  }
  const { path, policy } = errorsOf(top);
  const queue =
    policy instanceof Map ? partsAt(doc, { id: "errors", role: "sink", index: 0, path, standby: "dead letters" }) : [];
  const parts = [...endsAt(doc, "source"), ...stepsAt(doc), ...endsAt(doc, "sink"), ...queue];
  return { top, parts, lineStarts: lineCounter.lineStarts };
}

/** Returns the innermost part in which a fault lies. */
export function partWith({ parts, lineStarts }: Flow, { line, column }: Schema["Fault"]): Part | undefined {
  const at = (lineStarts[line - 1] ?? NaN) + Math.max(0, column - 1);
  return parts.filter(({ range }) => range[0] <= at && at <= range[1]).sort((a, b) => b.range[0] - a.range[0])[0];
}

/** Returns the last slot of a list. A route or a spread stays behind it. */
export function lastSlot(flow: Flow, sink?: Part): Slot {
  const steps = listOf(flow, "step", sink);
  return { sink, index: steps.length - (choosesSinks(steps.at(-1)?.kind) ? 1 : 0) };
}

const hasBranch = (flow: Flow, sink: Part): boolean =>
  listOf(flow, "sink").length > 1 ||
  listOf(flow, "step", sink).length > 0 ||
  choosesSinks(listOf(flow, "step").at(-1)?.kind);

/** Returns the slot after a source or a step, or before a sink. */
export function slotAt(flow: Flow, part?: Part): Slot {
  if (!part || part.standby || choosesSinks(part.kind)) return lastSlot(flow);
  if (part.role === "sink") return lastSlot(flow, hasBranch(flow, part) ? part : undefined);
  return { sink: part.owner, index: part.role === "step" ? part.index + 1 : 0 };
}

export interface Link {
  from: Part;
  to: Part;
  /** Where a step that is put on it goes. A link to a standby sink has none. */
  slot?: Slot;
  /** Which rows take it, if not all do. */
  label?: string;
}

export function linksOf(flow: Flow): Link[] {
  const [sources, shared, route] = [listOf(flow, "source"), listOf(flow, "step"), routeOf(flow)];
  const before = (index: number): Part[] => (index > 0 ? [shared[index - 1]!] : sources);
  return flow.parts.flatMap((to): Link[] => {
    if (to.role === "source") return [];
    if (to.standby) return (to.owner ? [to.owner] : sources).map((from) => ({ from, to, label: to.standby }));
    const slot = to.role === "step" ? { sink: to.owner, index: to.index } : slotAt(flow, to);
    if (!slot.sink) return before(slot.index).map((from) => ({ from, to, slot }));
    if (slot.index > 0) return [{ from: listOf(flow, "step", slot.sink)[slot.index - 1]!, to, slot }];
    const condition = route?.conditions.get(slot.sink.name ?? "");
    const label = route && (typeof condition === "string" && condition ? condition : "no condition");
    return before(shared.length).map((from) => ({ from, to, slot, label }));
  });
}
