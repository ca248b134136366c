// The canvas's edits of a flow's text, without a browser.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "@playwright/test";
import { parse } from "yaml";
import { add, edit, expand, move, put, read, remove, renamePart, scalar } from "../src/views/canvas/document";

const kafka = { name: "kafka", type: "block", short: "topic" };
const comments = (text) => text.match(/(?<=^|\s)#.*/gm)?.sort() ?? [];
const examples = ["../../../examples/flows", "../../../examples/lakehouse/flows", "testdata/shop/flows"]
  .map((folder) => join(import.meta.dirname, folder))
  .flatMap((folder) =>
    readdirSync(folder)
      .filter((name) => name.endsWith(".yaml"))
      .map((name) => readFileSync(join(folder, name), "utf8")),
  );

test("an edit changes its own line of each example, and no other", () => {
  for (const text of [...examples, examples[0].replaceAll("\n", "\r\n")]) {
    expect(edit(text, (doc) => put(doc, ["flow"], scalar("renamed")))).toBe(
      text.replace(/^flow: \S+/m, "flow: renamed"),
    );
  }
});

test("adding, moving and removing parts keeps the rest of each example", () => {
  for (const text of examples) {
    const steps = read(text).parts.filter((part) => part.role === "step").length;
    let changed = edit(text, (doc) => add(doc, read(text), "step", { name: "where", type: "expression" }));
    changed = edit(changed, (doc) => move(doc, steps, 0));
    changed = edit(changed, (doc) =>
      remove(
        doc,
        read(changed).parts.find((part) => part.role === "step"),
      ),
    );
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
  expect(parse(edit(text, (doc) => add(doc, read(text), "source", kafka))).sources).toEqual({
    source: { kafka: "a" },
    kafka: { kafka: {} },
  });
});

test("a route follows its sink to a new name", () => {
  for (const route of ["{small: n < 5, big: otherwise}", "{all: {small: n < 5}}"]) {
    const text = `flow: f\nsteps:\n  - route: ${route}\nsinks: {small: console, big: console}\n`;
    expect(edit(text, (doc) => renamePart(doc, read(text).parts[1], "tiny"))).toBe(text.replaceAll("small", "tiny"));
  }
});
