import { readFileSync } from "node:fs";
import { join } from "node:path";
import { button, dialog, expect, link, section, table, test } from "./fixtures";

const canvas = (page) => page.getByRole("region", { name: "Canvas" });
const parts = (page) => canvas(page).locator(".node-title");

async function enter(page, label, text) {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press("Enter");
}

test("build and run the weather flow without typing YAML", async ({ page, click, shop }) => {
  await click(section(page, "Flows"));
  await click(link(page, "New flow"));
  await enter(page, "flow", "weather");
  await button(page, "Add the source kafka").dragTo(canvas(page));
  await enter(page, "topic", "weather_raw");
  await expect(table(page, "Preview")).toContainText("21.37");
  await click(button(page, "Use the 3 fields of the records"));
  await button(page, "Add the step select").dragTo(canvas(page));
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
  await button(page, "Add the sink kafka").dragTo(canvas(page));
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
  await expect(parts(page)).toHaveText(["kafka", "where", "select", "delta"]);
  const handle = (id, type) => page.locator(`.react-flow__handle.${type}[data-nodeid="${id}"]`);
  await handle("source 0", "source").dragTo(handle("step 1", "target"));
  await expect(parts(page)).toHaveText(["kafka", "select", "where", "delta"]);
  await click(button(page, "Undo"));
  await expect(parts(page)).toHaveText(["kafka", "where", "select", "delta"]);
  await click(button(canvas(page), /where/));
  await enter(page, "where", "prize > 0 and");
  await expect(button(canvas(page), /where/)).toContainText("needs attention");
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
