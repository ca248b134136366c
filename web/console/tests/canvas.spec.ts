import { readFileSync } from "node:fs";
import { join } from "node:path";
import { button, dialog, expect, link, section, table, test } from "./fixtures";
import { openBranches } from "./views";

const canvas = (page) => page.getByRole("region", { name: "Canvas" });
const parts = (page) => canvas(page).locator(".node-title .name");
const offer = (page, component) => button(page, new RegExp(`^Add the ${component} `));

async function enter(page, label, text) {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press("Enter");
}

/** Drags a component. Playwright has no native drag over BiDi, so in Firefox the test sends its events. */
async function drag(component, target) {
  if (test.info().project.name !== "firefox") return component.dragTo(target);
  await component.evaluate(
    (from, to) => {
      const { x, y, width, height } = to.getBoundingClientRect();
      const init = {
        bubbles: true,
        cancelable: true,
        dataTransfer: new DataTransfer(),
        clientX: x + width / 2,
        clientY: y + height / 2,
      };
      from.dispatchEvent(new DragEvent("dragstart", init));
      if (!to.dispatchEvent(new DragEvent("dragover", init))) to.dispatchEvent(new DragEvent("drop", init));
    },
    await target.elementHandle(),
  );
}

test("build and run the weather flow without typing YAML", async ({ page, click, shop }) => {
  await click(section(page, "Flows"));
  await click(link(page, "New flow"));
  await enter(page, "flow", "weather");
  await drag(offer(page, "kafka source"), canvas(page));
  await enter(page, "topic", "weather_raw");
  await expect(table(page, "Preview")).toContainText("21.37");
  await click(button(page, "Use the 3 fields of the records"));
  await drag(offer(page, "select step"), canvas(page));
  const columns = {
    station: "station_id",
    fahrenheit: "round(temp_c * 1.8 + 32, 1)",
    measured_at: "timestamp_seconds(ts)",
  };
  for (const [i, [name, expression]] of Object.entries(columns).entries()) {
    if (i > 0) await click(button(page, "Add to select"));
    await enter(page, `select: name ${i + 1}`, name);
    await enter(page, `select: expression ${i + 1}`, expression);
  }
  await expect(table(page, "Preview")).toContainText(/fra70\.52026-03-01T12:00:00Z/);
  await drag(offer(page, "kafka sink"), canvas(page));
  await enter(page, "topic", "weather");
  await enter(page, "key", "station");
  await expect(canvas(page).locator("[data-role=sink]")).toContainText("2 rows");
  expect(shop.run(["topic", "read", "weather"])).toBe("");

  await click(button(page, "Save"));
  await click(button(dialog(page), "Save and run"));
  await expect(page.locator(".page-title .badge")).toHaveText("running");
  await expect
    .poll(() => shop.run(["topic", "read", "weather"]))
    .toContain('{"station":"fra","fahrenheit":70.5,"measured_at":"2026-03-01T12:00:00Z"}');
  expect(readFileSync(join(shop.folder, "flows/weather.yaml"), "utf8")).toBe(`flow: weather
source:
  kafka:
    topic: weather_raw
    fields:
      station_id: string
      temp_c: double
      ts: long
steps:
  - select:
      station: station_id
      fahrenheit: round(temp_c * 1.8 + 32, 1)
      measured_at: timestamp_seconds(ts)
sink:
  kafka:
    topic: weather
    key: station
`);
});

test("reorder by connecting, undo, and save with the comments", async ({ page, click, shop }) => {
  const file = join(shop.folder, "flows/orders.yaml");
  const before = readFileSync(file, "utf8");
  await click(section(page, "Flows"));
  await click(link(page, "flows/orders.yaml"));
  await expect(parts(page)).toHaveText(["kafka", "where", "select", "delta", "delta"]);
  await expect(link(page, "Job: running")).toHaveAttribute("href", "#jobs/orders");
  const handle = (id, type) => page.locator(`.react-flow__handle.${type}[data-nodeid="${id}"]`);
  await handle("source 0", "source").dragTo(handle("step 1", "target"));
  await expect(parts(page)).toHaveText(["kafka", "select", "where", "delta", "delta"]);
  await click(button(page, "Undo"));
  await expect(parts(page)).toHaveText(["kafka", "where", "select", "delta", "delta"]);
  await click(button(page, /^step where/));
  await enter(page, "where", "prize > 0 and");
  await expect(button(page, /^step where/)).toContainText("needs attention");
  await enter(page, "where", "price > 0.001");
  await click(button(page, "Save"));
  await click(button(dialog(page), "Save and run"));
  await expect.poll(() => readFileSync(file, "utf8")).toBe(before.replace("price > 0", "price > 0.001"));
});

test("opening a file again brings its draft back", async ({ page, click }) => {
  const open = async () => {
    await click(section(page, "Flows"));
    await page.locator("input[type=file]").setInputFiles(join(import.meta.dirname, "testdata/shop/flows/visits.yaml"));
  };
  await open();
  await enter(page, "flow", "edited");
  await open();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("edited");
  await click(button(page, "Discard changes"));
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("visits");
});

test("a record that would fail the job is named before the flow is saved", async ({ page, click }) => {
  await click(section(page, "Flows"));
  await click(link(page, /refunds/).first());
  await click(button(page, "Save"));
  await expect(dialog(page)).toContainText("a record that would fail the job");
});

const palette = (page) => page.getByRole("region", { name: "Components" });
const add = (page, words) => enter(page, "Search components", words);

test("split a flow into branches, and run it", async ({ page, click, shop }) => {
  for (const topic of ["frost", "mild"]) shop.run(["topic", "create", topic]);
  await click(section(page, "Flows"));
  await click(link(page, "New flow"));
  await enter(page, "flow", "split");
  await add(page, "kafka source");
  await enter(page, "topic", "weather_raw");
  await click(button(page, "Use the 3 fields of the records"));
  await add(page, "route");
  for (const topic of ["mild", "frost"]) {
    await add(page, "kafka sink");
    await enter(page, "topic", topic);
    await enter(page, "name", topic);
  }
  await enter(page, "Condition of this branch", "temp_c < 0");
  await click(button(page, "Insert a step before frost"));
  await expect(page.getByLabel("Search components")).toBeFocused();
  await add(page, "select");
  await enter(page, "select: name 1", "alert");
  await enter(page, "select: expression 1", "upper(station_id)");
  await expect(table(page, "Preview").locator("tbody")).toHaveText("1OSL");

  await click(button(page, "Run"));
  await click(dialog(page).locator(".button.primary"));
  await expect.poll(() => shop.run(["topic", "read", "frost"]).trim()).toBe('{"alert":"OSL"}');
  await expect.poll(() => shop.run(["topic", "read", "mild"]).trim()).toMatch(/^{"station_id":"fra".*}$/);
  shop.run(["cancel", "split"]);
});

test("preview, move and remove the steps of a branch, and change its route", async ({ page, click }) => {
  await click(section(page, "Flows"));
  await openBranches(page);
  const rows = table(page, "Preview").locator("tbody");
  await click(button(page, /^step only_alert/));
  await expect(rows).toHaveText("1OSL");
  await page.keyboard.press("Delete");
  await click(button(page, /^step set/));
  await expect(rows).toContainText(/osl.*OSL/);
  await page.getByLabel("Applies to").selectOption("Only mild");
  await expect(rows).toContainText(/fra.*FRA/);
  await page.getByLabel("Applies to").selectOption("All sinks");
  await expect(rows).toContainText(/FRA.*OSL|OSL.*FRA/);

  await click(button(canvas(page), "otherwise"));
  await enter(page, "Rows for mild", "temp_c < 30");
  await expect(button(page, /^step route/)).toContainText("needs attention");
  await page.getByLabel("A row goes to").selectOption("Every sink that matches");
  await expect(button(page, /^sink mild/)).toContainText("2 rows");
  await expect(button(page, /^sink frost/)).toContainText("1 row");
  await click(button(page, "Test mild earlier"));
  await expect(button(page, /^step route/)).toContainText("all: mild: temp_c < 30, frost: temp_c < 0");

  await click(button(page, /^sink frost/));
  await page.getByLabel("Failover sink").selectOption("kafka");
  await enter(page, "topic", "spare");
  await expect(button(page, /^failover kafka/)).toContainText("spare");
});

test("a step that is dropped on a branch joins it", async ({ page, click }) => {
  await click(section(page, "Flows"));
  await openBranches(page);
  await drag(offer(page, "where step"), button(canvas(page), "otherwise"));
  await expect(page.getByLabel("Applies to").locator(":checked")).toHaveText("Only mild");
  await expect(canvas(page).locator(".node.bad .node-title")).toHaveText(["where"]);
});

test("the palette describes each component, and finds it by name and description", async ({ page, click }) => {
  await click(section(page, "Flows"));
  await openBranches(page);
  const offered = button(palette(page), /^Add the/);
  await expect(offered.filter({ hasNot: page.locator(".node-title + small", { hasText: /\w+ \w+/ }) })).toHaveCount(0);
  await expect(offer(page, "where step").getByText("Keeps the rows for which")).toBeVisible();
  for (const [words, first] of [
    ["SQL", "sql step"],
    ["sink kaf", "kafka sink"],
    ["", "where step"],
    ["ConsumeKafka", "kafka source"],
    ["RouteOnAttribute", "route step"],
    ["element array", "each step"],
  ]) {
    await page.getByLabel("Search components").fill(words);
    await expect(offered.first()).toHaveAccessibleName(new RegExp(`^Add the ${first} `));
  }
  await add(page, "teleport");
  await expect(palette(page)).toContainText("No component matches");
  await expect(button(page, "Undo")).toBeDisabled();

  await page.getByLabel("Search components").clear();
  await click(button(page, "Insert a step before mild"));
  await expect(button(page, /^Add the \w+ (source|sink) /)).toHaveCount(0);
  await page.keyboard.press("Escape");
  await expect(offer(page, "kafka source")).toBeVisible();
  await click(button(palette(page), "Sinks"));
  await expect(button(page, /^Add the \w+ (source|step) /)).toHaveCount(0);
});

test("the palette knows synonyms, and which steps cannot be in a branch", async ({ page, click }) => {
  await click(section(page, "Flows"));
  await openBranches(page);
  await page.getByLabel("Search components").fill("distinct");
  await drag(offer(page, "dedupe step"), button(canvas(page), "otherwise"));
  await expect(page.getByText("dedupe cannot be a step of one sink. Put it before")).toBeVisible();
  await expect(button(page, "Undo")).toBeDisabled();
  await click(button(page, "Insert a step before mild"));
  await expect(offer(page, "dedupe step")).toBeHidden();
  await click(button(page, "Insert a step before route"));
  await expect(offer(page, "dedupe step")).toBeVisible();
});

test("the canvas fills the window, and takes the room of hidden panes", async ({ page, click }) => {
  await click(section(page, "Flows"));
  await openBranches(page);
  const edges = (of) =>
    of.evaluate((element) => {
      const { left, right, bottom } = element.getBoundingClientRect();
      return [left - element.closest("main").offsetLeft, right, bottom, document.documentElement.scrollHeight].map(
        Math.round,
      );
    });
  for (const [width, height] of [
    [1280, 720],
    [2200, 1200],
    [1440, 900],
  ]) {
    await page.setViewportSize({ width, height });
    await expect.poll(() => edges(page.locator(".studio"))).toEqual([0, width, height, height]);
  }
  for (const part of await parts(page).all()) await expect(part).toBeInViewport();
  for (const pane of ["palette", "preview", "form"]) await click(button(page, `Hide the ${pane}`));
  await expect.poll(() => edges(page.getByLabel("Parts of the flow"))).toEqual([0, 1440, 900, 900]);
  await click(button(page, /^step route/));
  await expect(page.getByLabel("Rows for frost")).toBeVisible();
});
