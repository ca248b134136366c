// What users do in the console, checked with the command line or the API.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { button, dialog, expect, link, section, tab, table, test } from "./fixtures";

const editor = (page) => page.getByRole("textbox", { name: "SQL statement" });

async function replaceText(box, text) {
  await box.press("Control+a");
  await box.press("Backspace");
  await box.page().keyboard.insertText(text);
}

const job = (page, name) => link(table(page, "Jobs"), name);

test("run a query, with completion and a chart", async ({ page, click }) => {
  await click(section(page, "SQL"));
  await editor(page).pressSequentially("SELECT * FROM gold.rev");
  await page.getByRole("option", { name: "revenue" }).click();
  await editor(page).pressSequentially(" WHERE shop = 'south' ORDER BY orde");
  await page.getByRole("option", { name: /^orders/ }).click();
  await click(button(page, "Run"));
  await expect(table(page, "Result").getByRole("row").nth(1).getByRole("cell")).toHaveText([
    "1",
    "south",
    "1",
    "4.00",
    "",
  ]);
  await click(button(page, "Chart"));
  await expect(page.getByRole("figure")).toContainText("revenue");
  await replaceText(editor(page), "SELECT 9007199254740993 AS id");
  await editor(page).press("Control+Enter");
  await button(page, "Grid").click();
  await expect(table(page, "Result")).toContainText("9007199254740993");
  await replaceText(editor(page), "SELECT nothing FROM gold.revenue");
  await editor(page).press("Control+Enter");
  await expect(page.getByRole("alert")).toContainText("nothing");
  await replaceText(editor(page), "SELECT 'not run yet'");
  await page.reload();
  await expect(editor(page)).toHaveText("SELECT 'not run yet'");
});

test("follow a query, and make it a materialized view", async ({ page, click, shop }) => {
  await click(section(page, "SQL"));
  await replaceText(editor(page), "SELECT shop, count(*) AS n FROM bronze.orders WHERE shop = 'West' GROUP BY shop");
  await click(button(page, "Run live"));
  const cells = table(page, "Result").locator("tbody td");
  await expect(cells).toHaveText(["1", "West", "1", ""]);
  shop.run(["topic", "write", "orders"], '{"id": 7, "shop": "West", "price": 2, "at": "2026-03-01T12:03:00Z"}\n');
  await expect(cells).toHaveText(["1", "West", "2", ""]);
  await click(button(page, "Create a view"));
  await page.getByLabel("Name of the view").fill("gold.revenue");
  await expect(dialog(page)).toContainText("writes gold.revenue already");
  await expect(button(page, "Create the view")).toBeDisabled();
  await page.getByLabel("Name of the view").fill("gold.west");
  await click(button(page, "Create the view"));
  await expect(page.locator('[data-step="gold.west"]')).toBeVisible();
  await expect.poll(async () => (await shop.get("/databases/gold/tables/west")).rows).toBe(1);
  expect(readFileSync(join(shop.folder, "sql/gold_west.sql"), "utf8")).toContain(
    "CREATE MATERIALIZED VIEW gold.west AS",
  );
});

test("rescale a job", async ({ page, click, shop }) => {
  await click(job(page, "revenue"));
  await click(button(page, "Rescale"));
  await page.getByLabel("Parallelism").fill("3");
  await expect(dialog(page)).toContainText("weir rescale revenue -p 3");
  await click(button(dialog(page), "Rescale"));
  await expect
    .poll(async () => Math.max(...(await shop.get("/jobs/revenue")).vertices.map((v) => v.parallelism)))
    .toBe(3);
  await page.locator("[data-step]", { hasText: "aggregate" }).click();
  await expect(table(page, "Subtasks").locator("tbody tr")).toHaveCount(3);
});

test("fix and replay a dead letter", async ({ page, click, shop }) => {
  await click(link(page, "2 dead letters"));
  await click(link(table(page, "Causes"), /price/));
  await click(button(table(page, "Dead letters").getByRole("row", { name: /free/ }), "Fix and replay"));
  const record = page.getByLabel("Record", { exact: true });
  await record.fill((await record.inputValue()).replace('"free"', "9.99"));
  await expect(dialog(page)).toContainText(/weir errors replay orders \w+ --record '.*9\.99.*'/);
  await click(button(dialog(page), "Replay"));
  await expect(page.getByRole("heading", { name: "1 pending, by cause" })).toBeVisible();
  expect(shop.run(["sql", "SELECT price FROM bronze.orders WHERE id = 5"])).toContain("9.99");
});

test("a correction outlasts its dialog, and a second rejection is reported", async ({ page, click }) => {
  await click(link(page, /^\d dead letters?$/));
  await click(table(page, "Causes").getByRole("link").first());
  const open = button(page, "Fix and replay").first();
  await click(open);
  const record = page.getByLabel("Record", { exact: true });
  await record.fill('{"id": 6, "price": "7,5"}');
  await page.keyboard.press("Escape");
  await click(open);
  await expect(record).toHaveValue(/7,5/);
  await click(button(dialog(page), "Replay"));
  await expect(page.getByText("The record was rejected again")).toBeVisible();
});

test("backfill a week", async ({ page, click, shop }) => {
  await click(section(page, "Schedules"));
  await click(link(page, "nightly"));
  await click(button(page, "Backfill"));
  await page.getByLabel("First day").fill("2026-03-02");
  await page.getByLabel("Last day").fill("2026-03-01");
  await expect(dialog(page)).toContainText("is after the last day");
  await page.getByLabel("Last day").fill("2026-03-08");
  await expect(dialog(page)).toContainText("This starts 7 runs");
  await click(button(page, "Start the backfill"));
  await expect(page.getByRole("link", { name: /^notify in .*: success$/ })).toHaveCount(7);
  await expect(page.locator(".run-name", { hasText: /^2026-03-0[2-8]$/ })).toHaveCount(7);
  expect((await shop.get("/dags/nightly/runs")).runs.filter((run) => run.kind === "backfill")).toHaveLength(7);
});

test("clear and mark a task", async ({ page, click, shop }) => {
  await click(section(page, "Schedules"));
  await click(link(page, "nightly"));
  await click(page.getByRole("link", { name: /^upload in .*: failed$/ }));
  const task = page.getByRole("region", { name: "Task upload" });
  await click(button(task, "Clear"));
  await expect(dialog(page)).toContainText("This changes upload, notify.");
  await click(button(dialog(page), "Clear"));
  await expect(task.getByLabel("Try")).toHaveValue("2");
  await expect(task.locator(".badge")).toHaveText("failed");
  await click(button(task, "Mark success"));
  await click(button(dialog(page), "Mark"));
  await expect
    .poll(async () => (await shop.get("/dags/nightly/runs")).runs.find((run) => run.kind === "manual").phase)
    .toBe("success");
});

test("take a savepoint, stop, restore and upgrade", async ({ page, click, shop }) => {
  await click(job(page, "visits"));
  await click(button(page, "Savepoint"));
  await click(button(page, "Take the savepoint"));
  await click(tab(page, "Checkpoints"));
  await expect(table(page, "Savepoints").locator("tbody tr")).toHaveCount(1);
  await click(button(page, "Stop"));
  await button(dialog(page), "Cancel").click();
  await expect(dialog(page)).toContainText("continues from its last checkpoint");
  await button(dialog(page), "With a savepoint").click();
  await click(button(page, "Stop the job"));
  await click(button(page.locator(".page-head"), "Restore"));
  await click(button(dialog(page), "Restore"));
  await expect(page.locator(".page-title .badge")).toHaveText("running");
  await click(button(page, "Upgrade"));
  await expect(dialog(page)).toContainText("weir upgrade visits flows/visits.yaml");
  const text = page.getByRole("textbox", { name: "Text of the job" });
  await replaceText(text, readFileSync(join(shop.folder, "flows/visits.yaml"), "utf8").replace("per_hour", "hourly"));
  await expect(dialog(page).getByRole("alert")).toContainText("per_hour");
  await expect(button(dialog(page), "Upgrade")).toBeDisabled();
  await replaceText(
    text,
    readFileSync(join(shop.folder, "flows/visits.yaml"), "utf8").replace(
      "steps:",
      "steps:\n  - where: shop != 'closed'",
    ),
  );
  await click(button(dialog(page), "Upgrade"));
  await expect(page.locator('[data-step="where"]')).toBeVisible();
});

test("look up state, sample an edge and profile", async ({ page, click }) => {
  await click(job(page, "visits"));
  await click(tab(page, "State"));
  await page.getByLabel("Key", { exact: true }).fill("north");
  await click(button(page, "Look up"));
  await expect(page.getByRole("region", { name: "State by key" })).toContainText("2026-03-01");
  await click(section(page, "Jobs"));
  await click(job(page, "clicks"));
  await click(link(page, /sample the rows from set to clicks/));
  await expect(table(page, "Sampled rows")).toContainText("known");
  await click(tab(page, "Logs"));
  await expect(page.getByRole("log")).toContainText("level=INFO");
  await click(tab(page, "Profile"));
  await click(button(page, /^Profile for/));
  await expect(page.getByRole("group", { name: "Flame graph" })).toContainText("runtime.");
});

test("rebuild a table", async ({ page, click, shop }) => {
  const before = (await shop.get("/databases/gold/tables/revenue")).version;
  await click(link(page.locator('[data-dataset="gold.revenue"]'), "gold.revenue"));
  await click(button(page, "Rebuild"));
  await expect(dialog(page)).toContainText("The job revenue rebuilds gold.revenue");
  await click(button(dialog(page), "Rebuild"));
  await expect.poll(async () => (await shop.get("/databases/gold/tables/revenue")).version).toBeGreaterThan(before);
});

test("submit a file", async ({ page, click, shop }) => {
  await click(button(page, "Submit a job"));
  const text =
    "flow: dice\nsource: {datagen: {number_of_rows: 6, fields: {eyes: int}}}\nsteps: [{select: [eyes]}]\nsink: {delta: games.dice}\n";
  const choose = (content) =>
    page
      .getByLabel("File")
      .setInputFiles({ name: "dice.yaml", mimeType: "application/yaml", buffer: Buffer.from(content) });
  await choose(text.replace("fields", "feilds"));
  await expect(dialog(page).getByRole("alert")).toContainText("Line 2");
  await choose(text);
  await expect(dialog(page)).toContainText("writes the table games.dice");
  await click(button(dialog(page), "Run"));
  await expect.poll(async () => (await shop.get("/databases/games/tables/dice")).rows).toBe(6);
});
