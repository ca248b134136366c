// The canvas's edits of a flow's text, without a browser.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { parse } from "yaml";
import { edit, put, scalar } from "../src/views/canvas/document";
import { linksOf, partWith, read, routeOf } from "../src/views/canvas/flow";
import {
  addEnd,
  addFailover,
  addStep,
  connect,
  duplicate,
  expand,
  move,
  remove,
  renamePart,
  setCondition,
} from "../src/views/canvas/wiring";

const kafka = { name: "kafka", type: "block", short: "topic" };
const comments = (text) => text.match(/(?<=^|\s)#.*/gm)?.sort() ?? [];
const examples = ["../../../examples/flows", "../../../examples/lakehouse/flows", "testdata/shop/flows"]
  .map((folder) => join(import.meta.dirname, folder))
  .flatMap((folder) =>
    readdirSync(folder)
      .filter((name) => name.endsWith(".yaml"))
      .map((name) => readFileSync(join(folder, name), "utf8")),
  );
const branches = readFileSync(join(import.meta.dirname, "testdata/branches.yaml"), "utf8");
const where = { name: "where", type: "expression" };
const route = { name: "route", type: "fields", shared_only: true };

/** Applies a function of wiring.ts to a text. An argument that is the id of a part stands for that part. */
function wire(text, how, ...args) {
  const flow = read(text);
  return edit(text, (doc) => how(doc, flow, ...args.map((arg) => flow.parts.find(({ id }) => id === arg) ?? arg)));
}
const connected = (text, from, to) =>
  wire(text, connect, from, to, ({ kind }) => ({ name: kind, shared_only: kind === "dedupe" }));
const drawn = (text) =>
  linksOf(read(text)).map(({ from, to, label }) => `${from.kind} > ${to.kind}${label ? `: ${label}` : ""}`);

test("an edit changes its own line of each example, and no other", () => {
  for (const text of [...examples, examples[0].replaceAll("\n", "\r\n")]) {
    expect(edit(text, (doc) => put(doc, ["flow"], scalar("renamed")))).toBe(
      text.replace(/^flow: \S+/m, "flow: renamed"),
    );
  }
});

test("adding, moving and removing parts keeps the rest of each example", () => {
  for (const text of [...examples, branches]) {
    let added;
    let changed = wire(text, (doc, flow) => (added = addStep(doc, flow, where)));
    changed = wire(changed, move, added, { index: 0 });
    changed = wire(changed, remove, "step 0");
    expect(parse(changed)).toEqual(parse(text));
    expect(comments(changed)).toEqual(comments(text));
  }
});

test("what the user types stays that text, in a block and within braces", () => {
  for (const typed of [
    "a, b",
    "a: b",
    "# no",
    "*",
    "null",
    "~",
    "007",
    "1e3",
    "1.50",
    "0x1F",
    "'north'",
    " x ",
    "${p}",
    "[1]",
    "12345678901234567890",
    "true",
    "7",
    "二\n行",
  ]) {
    for (const text of ["a:\n  b: 1\n", "a: {b: 1}\n"]) {
      expect(
        read(edit(text, (doc) => put(doc, ["a", "b"], scalar(typed))))
          .top.get("a")
          .get("b"),
      ).toBe(typed);
    }
  }
});

test("short forms are written out when they get an option", () => {
  const text = "flow: f\nsource:\n  kafka: orders # the tills\nsink: console\n";
  const [source, sink] = read(text).parts;
  const changed = edit(text, (doc) => {
    expand(doc, source, kafka);
    put(doc, ["source", "kafka", "group"], scalar("g"));
    expand(doc, sink, { name: "console", type: "block" });
    put(doc, ["sink", "console", "limit"], scalar("5"));
  });
  expect(changed).toBe(
    "flow: f\nsource:\n  kafka:\n    topic: orders # the tills\n    group: g\nsink:\n  console:\n    limit: 5\n",
  );
});

test("the first source keeps the name of its state when a second is added", () => {
  const text = "flow: f\nsource: {kafka: a}\nsink: console\n";
  expect(parse(wire(text, addEnd, "source", kafka)).sources).toEqual({
    source: { kafka: "a" },
    kafka: { kafka: {} },
  });
});

test("a route follows its sink to a new name", () => {
  for (const route of ["{small: n < 5, big: otherwise}", "{all: {small: n < 5}}"]) {
    const text = `flow: f\nsteps:\n  - route: ${route}\nsinks: {small: console, big: console}\n`;
    expect(wire(text, renamePart, "sink 0", "tiny")).toBe(text.replaceAll("small", "tiny"));
  }
});

test("branches, failover sinks and the dead-letter queue are drawn", () => {
  expect(drawn(branches)).toEqual([
    "kafka > route",
    "route > set: temp_c < 0",
    "set > select",
    "select > kafka",
    "route > kafka: otherwise",
    "kafka > files: failover",
    "kafka > delta: dead letters",
  ]);
});

test("a step lands on the link that it is put on, in each example", () => {
  for (const text of [...examples, branches]) {
    const flow = read(text);
    for (const { from, to, slot } of linksOf(flow).filter((link) => link.slot)) {
      const links = linksOf(read(edit(text, (doc) => addStep(doc, flow, { name: "new", type: "text" }, slot))));
      expect(links.filter((link) => link.to.kind === "new").map((link) => link.from.id)).toContain(from.id);
      expect(links.filter((link) => link.from.kind === "new").map((link) => link.to.value)).toEqual([to.value]);
    }
  }
});

test("a route has an entry for each sink, whichever is added first", () => {
  const conditions = (text) => [...routeOf(read(text)).conditions].join(" ");
  const two = wire(wire("flow: f\nsink: console\n", addStep, route), addEnd, "sink", kafka);
  expect(conditions(two)).toBe("kafka, sink,otherwise");
  expect(conditions(wire(two, remove, "sink 1"))).toBe("sink,otherwise");
  expect(parse(wire(wire("flow: f\n", addStep, route), addEnd, "sink", kafka))).toEqual({
    flow: "f",
    steps: [{ route: { kafka: "otherwise" } }],
    sinks: { kafka: { kafka: {} } },
  });
});

test("a step moves between branches with its comment", () => {
  const moved = connected(branches, "sink 0 step 0", "sink 1");
  expect(drawn(moved)).toEqual(expect.arrayContaining(["route > select: temp_c < 0", "route > set: otherwise"]));
  expect(moved).toMatch(/readings.*# For the gritters.\s+- set/s);
  expect(connected(connected(moved, "sink 1 step 0", "sink 0"), "step 0", "sink 0 step 1")).toBe(branches);
});

test("a copy of a branch has its own names", () => {
  const { steps, sinks } = parse(wire(branches, duplicate, "sink 0"));
  expect(Object.keys(steps[0].route)).toEqual(["frost", "frost_2", "mild"]);
  expect([sinks.frost.steps[1].name, sinks.frost_2.steps[1].name]).toEqual(["only_alert", "only_alert_2"]);
});

test("a chain of failover sinks grows and closes up, and retries outlast their queue", () => {
  const longer = wire(branches, addFailover, "sink 1 failover", kafka);
  expect(parse(wire(longer, remove, "sink 1 failover")).sinks.mild.failover).toEqual({ kafka: {} });
  expect(parse(connected("sinks: {a: {files: x}, b: {kafka: y}}", "sink 1", "sink 0")).sinks).toEqual({
    b: { kafka: "y", failover: { files: "x" } },
  });
  expect(parse(wire(branches, remove, "errors")).errors).toEqual({ retry: { times: 3 } });
});

test("an edit that no flow can have, or that would overwrite an alias, is refused", () => {
  const deduped = wire(branches, addStep, { name: "dedupe", type: "block" });
  const aliases = "steps: &s [{where: x}]\nsinks: {a: &a {kafka: t}, b: *a, c: {kafka: u, steps: *s}}";
  for (const [text, from, to, reason] of [
    [deduped, "step 0", "sink 1", "cannot be a step of one sink"],
    [deduped, "source 0", "step 1", "must be the last step"],
    [deduped, "step 1", "step 0", "must be the last step"],
    [branches, "source 0", "sink 1", "cannot skip steps"],
    [branches, "sink 1 failover", "sink 1", "Only a failover"],
    [branches, "sink 1 failover", "sink 0", "has no steps"],
    [branches, "step 0", "errors", "only after a failure"],
    [aliases, "sink 1", "sink 0", "*a is an alias"],
  ])
    expect(() => connected(text, from, to)).toThrow(reason);
  expect(() => wire(aliases, addStep, where, { sink: read(aliases).parts.at(-1), index: 0 })).toThrow("as a list");
  expect(() => wire(branches, addStep, route)).toThrow("has a route already");
  expect(() => wire(branches, (doc, flow) => setCondition(doc, routeOf(flow), "frost", "otherwise"))).toThrow(
    "Only one",
  );
});

test("a fault belongs to the innermost part, even on one line", () => {
  const text = "{flow: f, sink: {steps: [{where: x}], kafka: t, failover: {files: y}}}";
  const at = (word) => partWith(read(text), { line: 1, column: text.indexOf(word) + 1 })?.id;
  expect(["flow", "where", "kafka", "files"].map(at)).toEqual([
    undefined,
    "sink 0 step 0",
    "sink 0",
    "sink 0 failover",
  ]);
});

test("the tests of a flow follow the names of its sources and sinks", () => {
  let text = "flow: f\nsource: {kafka: a}\nsink: console\ntests:\n  - given: {kafka: a.jsonl}\n    expect: [{n: 1}]\n";
  for (const role of ["source", "sink"]) text = wire(text, addEnd, role, kafka);
  expect(parse(text).tests).toEqual([{ given: { source: "a.jsonl" }, expect: { sink: [{ n: 1 }] } }]);
  text = wire(wire(text, renamePart, "source 0", "in"), renamePart, "sink 0", "out");
  expect(parse(text).tests).toEqual([{ given: { in: "a.jsonl" }, expect: { out: [{ n: 1 }] } }]);
  expect(parse(wire(text, remove, "sink 0")).tests).toEqual([{ given: { in: "a.jsonl" }, expect: {} }]);
});
