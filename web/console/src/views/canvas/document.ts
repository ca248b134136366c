// Reads and edits the text of a flow. The text is the only state, so whatever the canvas does not know is kept.
import {
  isAlias,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  LineCounter,
  Pair,
  parseDocument,
  Scalar,
  YAMLMap,
  YAMLSeq,
  type Document,
  type Node,
} from "yaml";
import type { Schema } from "../../api/client";

export type Role = "source" | "step" | "sink";
export type Path = (string | number)[];

/** A source, a step or a sink. */
export interface Part {
  role: Role;
  /** Among the parts of its role. */
  index: number;
  /** The name in the file. A single source or sink has none there. */
  name?: string;
  kind: string;
  /** Of the mapping that has its kind as a key. */
  path: Path;
  /** What follows its kind. Scalars are texts as they are written. */
  value: Value;
  /** Its other keys, such as failover. */
  extras: string[];
  firstLine: number;
  lastLine: number;
}

export type Value = string | null | Value[] | Map<string, Value>;

export interface Flow {
  top: Map<string, Value>;
  parts: Part[];
  /** Why the canvas cannot show the text. */
  unreadable?: string;
}

const roles: Role[] = ["source", "step", "sink"];
const keyOrder = [
  "flow",
  "description",
  "parameters",
  "source",
  "sources",
  "steps",
  "sink",
  "sinks",
  "errors",
  "origin",
  "tests",
];

export const idOf = ({ role, index }: Pick<Part, "role" | "index">): string => `${role} ${index}`;

const keyOf = ({ key }: Pair): string => (isScalar(key) ? (key.source ?? String(key.value)) : String(key));

/** Returns the value of a node. An alias is shown as it is written. */
export function valueOf(node: unknown): Value {
  if (isMap(node)) return new Map(node.items.map((pair) => [keyOf(pair), valueOf(pair.value)]));
  if (isSeq(node)) return node.items.map(valueOf);
  if (isAlias(node)) return `*${node.source}`;
  return isScalar(node) && node.value !== null ? (node.source ?? (node.value as string)) : null;
}

function partsOf(doc: Document, lines: LineCounter): Part[] {
  const partAt = (role: Role, index: number, path: Path, node: unknown, from: unknown, name?: string): Part => {
    const value = valueOf(node);
    const keys = value instanceof Map ? [...value.keys()].filter((key) => key !== "name") : [];
    const kind = keys.find((key) => key !== "failover" && key !== "steps") ?? (typeof value === "string" ? value : "");
    const lineOf = (n: unknown, end: 0 | 1): number =>
      lines.linePos(Math.max(0, (isNode(n) ? (n.range?.[end] ?? 0) : 0) - end)).line;
    const own = value instanceof Map ? value : new Map<string, Value>();
    const stepName = own.get("name");
    return {
      role,
      index,
      path,
      kind,
      name: typeof stepName === "string" ? stepName : name,
      value: own.get(kind) ?? null,
      extras: keys.filter((key) => key !== kind),
      firstLine: lineOf(from, 0),
      lastLine: lineOf(node, 1),
    };
  };
  return roles.flatMap((role) => {
    const [single, many] = [pairAt(doc.contents, role), doc.get(`${role}s`, true)];
    if (isSeq(many)) return many.items.map((node, i) => partAt(role, i, ["steps", i], node, node));
    if (isMap(many))
      return many.items.map((pair, i) => partAt(role, i, [`${role}s`, keyOf(pair)], pair.value, pair.key, keyOf(pair)));
    return single && valueOf(single.value) !== null ? [partAt(role, 0, [role], single.value, single.key)] : [];
  });
}

export function read(text: string): Flow {
  const lineCounter = new LineCounter();
  const doc = parseDocument(text, { lineCounter, intAsBigInt: true });
  const top = valueOf(doc.contents);
  const unreadable =
    doc.errors[0]?.message ?? (top instanceof Map ? undefined : "A flow is a mapping that begins with flow: NAME.");
  return unreadable
    ? { top: new Map(), parts: [], unreadable }
    : { top: top as Map<string, Value>, parts: partsOf(doc, lineCounter) };
}

function pairAt(map: unknown, key: string): Pair | undefined {
  return isMap(map) ? map.items.find((pair) => keyOf(pair) === key) : undefined;
}

/** Returns the node at a path. Keys are compared as they are written. */
export function nodeAt(doc: Document, path: Path): unknown {
  return path.reduce<unknown>(
    (node, key) => (isSeq(node) ? node.items[key as number] : pairAt(node, String(key))?.value),
    doc.contents,
  );
}

const print = (doc: Document): string => doc.toString({ lineWidth: 0, flowCollectionPadding: false });

/** Changes a flow's text. Lines that the change does not touch keep their spacing. */
export function edit(text: string, change: (doc: Document) => void): string {
  const doc = parseDocument(text, { intAsBigInt: true });
  const before = print(doc);
  change(doc);
  const printed = print(doc);
  if (printed === before) return text;
  const bare = (line: string): string => line.replace(/(?<=\S)\s+/g, "");
  const original = new Map<string, string[]>();
  for (const line of text.split(/\r?\n/)) original.set(bare(line), [...(original.get(bare(line)) ?? []), line]);
  const unchanged = new Set(before.split("\n"));
  const respaced = printed
    .split("\n")
    .map((line) => (unchanged.has(line) ? original.get(bare(line))?.shift() : undefined) ?? line)
    .join("\n");
  const result =
    print(parseDocument(respaced, { intAsBigInt: true })) === print(parseDocument(printed, { intAsBigInt: true }))
      ? respaced
      : printed;
  return text.includes("\r\n") ? result.replaceAll("\n", "\r\n") : result;
}

/** Returns a scalar for what the user typed. It has quotes only if YAML would otherwise change its text. */
export function scalar(text: string): Scalar {
  const plain = /^(true|false|-?(0|[1-9]\d{0,14})(\.\d{0,8}[1-9])?)$/.test(text) && String(JSON.parse(text)) === text;
  const node = new Scalar(plain ? (JSON.parse(text) as unknown) : text);
  node.source = text;
  if (text.includes("${")) node.type = Scalar.QUOTE_DOUBLE;
  return node;
}

export function sequence(items: string[]): YAMLSeq {
  return Object.assign(new YAMLSeq(), { flow: true, items: items.map(scalar) });
}

/** Returns the mapping at a path, and creates what is missing of it. */
function mapAt(doc: Document, path: Path): YAMLMap {
  const node = nodeAt(doc, path);
  if (isMap(node)) {
    if (node.items.length === 0) node.flow = false;
    return node;
  }
  const map = new YAMLMap();
  put(doc, path, map);
  return map;
}

/** Sets the value at a path, or removes it. The comments of the old value stay. */
export function put(doc: Document, path: Path, value: Node | undefined): void {
  const [within, key] = [path.slice(0, -1), path.at(-1)!];
  const old = nodeAt(doc, path);
  if (isNode(old) && value)
    Object.assign(value, {
      comment: value.comment ?? old.comment,
      commentBefore: value.commentBefore ?? old.commentBefore,
      anchor: old.anchor,
    });
  const list = nodeAt(doc, within);
  if (isSeq(list) && typeof key === "number") return void list.items.splice(key, 1, ...(value ? [value] : []));
  const pair = pairAt(list, String(key));
  if (!value) return void (isMap(list) && (list.items = list.items.filter((other) => other !== pair)));
  if (pair) return void (pair.value = value);
  const { items } = mapAt(doc, within);
  const later =
    within.length === 0
      ? items.findIndex((other) => keyOrder.indexOf(keyOf(other)) > keyOrder.indexOf(String(key)))
      : -1;
  items.splice(later < 0 ? items.length : later, 0, new Pair(scalar(String(key)), value));
}

/** Renames the last key of a path, unless the new name is taken. */
export function rename(doc: Document, path: Path, name: string): void {
  const map = nodeAt(doc, path.slice(0, -1));
  const pair = pairAt(map, String(path.at(-1)));
  if (pairAt(map, name)) throw new Error(`There is an entry named ${name} already.`);
  if (isPair(pair) && isScalar(pair.key)) Object.assign(pair.key, { value: name, source: name });
}

/** Renames a source or a sink. A route to the sink follows. */
export function renamePart(doc: Document, { role, path, name = "" }: Part, to: string): void {
  rename(doc, path, to);
  const steps = nodeAt(doc, ["steps"]);
  if (role !== "sink" || !isSeq(steps)) return;
  const route = ["steps", steps.items.length - 1, "route"];
  const conditions = isMap(nodeAt(doc, [...route, "all"])) ? [...route, "all"] : route;
  if (pairAt(nodeAt(doc, conditions), name)) rename(doc, [...conditions, name], to);
}

/** Writes the short forms "sink: console" and "kafka: orders" in full, so that options can be added. */
export function expand(doc: Document, { path, kind }: Part, { type, short }: Schema["FlowComponent"]): void {
  if (isScalar(nodeAt(doc, path))) put(doc, [...path, kind], new YAMLMap());
  const value = nodeAt(doc, [...path, kind]);
  if (type !== "block" || !short || !isNode(value) || isMap(value) || valueOf(value) === null) return;
  const alone = value.clone() as Node;
  value.comment = undefined;
  put(doc, [...path, kind, short], alone);
}

function unusedName(flow: Flow, stem: string): string {
  const taken = new Set(flow.parts.map(({ name, role }) => name ?? role));
  let name = stem;
  for (let n = 2; taken.has(name); n++) name = `${stem}_${n}`;
  return name;
}

/** Adds a part, and returns its index. A step goes before the step at an index, and by default to the end. */
export function add(doc: Document, flow: Flow, role: Role, component: Schema["FlowComponent"], at?: number): number {
  const count = flow.parts.filter((part) => part.role === role).length;
  const part = new YAMLMap();
  if (component.needs_name) part.items.push(new Pair(scalar("name"), scalar(unusedName(flow, component.name))));
  const mapping = ["block", "fields", "selection"].includes(component.type);
  part.items.push(new Pair(scalar(component.name), mapping ? new YAMLMap() : scalar("")));
  if (role === "step") {
    if (count === 0) put(doc, ["steps"], new YAMLSeq());
    (nodeAt(doc, ["steps"]) as YAMLSeq).items.splice(at ?? count, 0, part);
    return at ?? count;
  }
  const single = pairAt(doc.contents, role);
  if (count > 0 && single) {
    // The first part keeps its name, under which checkpoints have its state.
    single.value = Object.assign(new YAMLMap(), { items: [new Pair(scalar(role), single.value)] });
    rename(doc, [role], `${role}s`);
  }
  put(doc, pairAt(doc.contents, `${role}s`) ? [`${role}s`, unusedName(flow, component.name)] : [role], part);
  return count;
}

export function remove(doc: Document, { path }: Part): void {
  put(doc, path, undefined);
  const rest = nodeAt(doc, path.slice(0, 1));
  if ((isMap(rest) || isSeq(rest)) && rest.items.length === 0) put(doc, path.slice(0, 1), undefined);
}

/** Moves a step to another index, with the comment above it. */
export function move(doc: Document, from: number, to: number): void {
  const steps = nodeAt(doc, ["steps"]) as YAMLSeq<Node>;
  const [first] = steps.items;
  if (first && steps.commentBefore) [first.commentBefore, steps.commentBefore] = [steps.commentBefore, undefined];
  steps.items.splice(to, 0, ...steps.items.splice(from, 1));
}

/** Returns the YAML of the value at a path, for a value that no form fits. */
export function snippetAt(text: string, path: Path): string {
  const doc: Document = parseDocument(text, { intAsBigInt: true });
  const node = nodeAt(doc, path);
  if (!isNode(node)) return "";
  return isAlias(node) ? `*${node.source}` : node.range ? dedent(text, node.range[0], node.range[1]) : "";
}

function dedent(text: string, from: number, to: number): string {
  const indent = from - text.lastIndexOf("\n", from - 1) - 1;
  return text
    .slice(from, to)
    .replace(new RegExp(`\\n {0,${indent}}`, "g"), "\n")
    .trimEnd();
}

export function parseSnippet(text: string): Node | undefined {
  const { contents, errors } = parseDocument(text, { intAsBigInt: true });
  if (errors[0]) throw errors[0];
  return contents ?? undefined;
}
