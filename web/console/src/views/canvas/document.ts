// Reads and edits the text of a flow. The text is the only state, so whatever the canvas does not know is kept.
import {
  isAlias,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  Pair,
  parseDocument,
  Scalar,
  YAMLMap,
  YAMLSeq,
  type Document,
  type Node,
} from "yaml";

export type Path = (string | number)[];

export type Value = string | null | Value[] | Map<string, Value>;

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

export const keyOf = ({ key }: Pair): string => (isScalar(key) ? (key.source ?? String(key.value)) : String(key));

/** Returns the value of a node. An alias is shown as it is written. */
export function valueOf(node: unknown): Value {
  if (isMap(node)) return new Map(node.items.map((pair) => [keyOf(pair), valueOf(pair.value)]));
  if (isSeq(node)) return node.items.map(valueOf);
  if (isAlias(node)) return `*${node.source}`;
  return isScalar(node) && node.value !== null ? (node.source ?? (node.value as string)) : null;
}

export function pairAt(map: unknown, key: string): Pair | undefined {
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
export function mapAt(doc: Document, path: Path): YAMLMap {
  const node = nodeAt(doc, path);
  if (isMap(node)) {
    if (node.items.length === 0) node.flow = false;
    return node;
  }
  if (isAlias(node)) throw new Error(`*${node.source} is an alias. Edit it in the YAML view.`);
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

/** Moves the last key of a path to an index of its mapping, with the comment above it. */
export function reorder(doc: Document, path: Path, to: number): void {
  const map = mapAt(doc, path.slice(0, -1));
  const first = map.items[0]?.key;
  if (isNode(first) && map.commentBefore) [first.commentBefore, map.commentBefore] = [map.commentBefore, undefined];
  map.items.splice(
    to,
    0,
    ...map.items.splice(
      map.items.findIndex((pair) => keyOf(pair) === path.at(-1)),
      1,
    ),
  );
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
