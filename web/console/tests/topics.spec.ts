// Reading and writing topics, and skipping a record. Each test has a topic of its own.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { badRecord } from "../src/views/job/badRecord";
import { button, dialog, expect, logIn, tab, table, test } from "./fixtures";

function createTopic(shop, name: string, partitions: number, lines: string[]): void {
  shop.run(["topic", "create", name, "--partitions", `${partitions}`]);
  shop.run(["topic", "write", name, "--key-separator", "|"], lines.map((line, i) => `k${i}|${line}\n`).join(""));
}

test("page through a topic, search it, and read it from a time", async ({ page, shop }) => {
  createTopic(shop, "haystack", 3, ["a Needle", ...Array<string>(249).fill("hay")]);
  const later = Math.floor(Date.now() / 1000) * 1000 + 1000;
  await logIn(page, shop, "operator", "topics/default/haystack");
  const status = page.locator(".card-foot");
  await expect(status).toContainText("200 messages, newest first. 50 offsets left to read.");
  await button(page, "Read older messages").click();
  await expect(status).toHaveText("250 messages, newest first. There are no more.");
  await expect(button(page, "Write a message")).toHaveCount(0);

  const search = page.getByRole("searchbox");
  await search.fill("needle");
  await search.press("Enter");
  await expect(table(page, "Messages").locator("tbody tr")).toHaveText([/a Needle/]);

  await expect.poll(() => Date.now()).toBeGreaterThan(later);
  shop.run(["topic", "write", "haystack"], "straw\n");
  await page.getByLabel("From", { exact: true }).selectOption("A time");
  await page.getByLabel("Time, in your").fill(new Date(later).toISOString().slice(0, 19).replace(/:00$/, ""));
  await search.press("Enter");
  await expect(page.getByText("No message here has this text")).toBeVisible();
  await search.fill("");
  await button(page, "Read").click();
  await page.reload();
  await expect(table(page, "Messages").locator("tbody tr")).toHaveText([/straw/]);
});

test("a search continues beyond what one request reads @long", async ({ page, shop }) => {
  createTopic(shop, "barn", 1, ["needle", ...Array<string>(1100).fill("hay ".repeat(9000))]);
  let requests = 0;
  page.on("request", (request) => request.url().endsWith("/messages") && requests++);
  await logIn(page, shop, "operator", "topics/default/barn?search=needle");
  await expect(page.locator(".card-foot")).toHaveText("1 message, newest first. There are no more.");
  expect(requests).toBe(2);
});

test("write a message and a tombstone", async ({ page, shop }) => {
  createTopic(shop, "notes", 2, []);
  await logIn(page, shop, "admin", "topics/default/notes");
  const field = (name: string) => dialog(page).getByLabel(name, { exact: true });
  const value = '{"id": 9007199254740993, "city": "Tromsø"}';
  await button(page, "Write a message").click();
  await field("Key").fill("ø");
  await field("Partition").selectOption("1");
  await field("Headers").fill("trace=a=b");
  await field("Value").fill(value.slice(0, -1));
  await button(page, "Write").click();
  await expect(dialog(page).getByRole("alert")).toContainText("The value is not JSON");
  await field("Value").fill(value);
  await button(page, "Write").click();
  await expect(table(page, "Messages")).toContainText(value);

  await button(page, "Write a message").click();
  await field("Key").fill("ø");
  await field("Partition").selectOption("1");
  await field("Tombstone").check();
  await button(page, "Write").click();
  await expect(page.getByText("The message is at offset 1 of partition 1.")).toBeVisible();
  const lines = shop.run(["topic", "read", "notes", "-o", "json"]).trim().split("\n");
  expect(lines.map((line: string) => JSON.parse(line))).toMatchObject([
    { key: "ø", value, headers: { trace: "a=b" } },
    { key: "ø", value: null },
  ]);
});

test("skip a bad record, and withdraw another skip", async ({ page, shop, site }) => {
  createTopic(shop, "meters", 1, ['{"n": 1}', '{"n": broken', '{"n": 3}']);
  const file = join(site.folder, "meters.sql");
  writeFileSync(
    file,
    `CREATE TABLE meters (n BIGINT)
     WITH ('connector' = 'kafka', 'topic' = 'meters', 'format' = 'json', 'scan.startup.mode' = 'earliest-offset');
     CREATE STREAMING TABLE bronze.meters AS SELECT n FROM meters;`,
  );
  shop.run(["run", file, "-p", "1", "--detached"]);
  await logIn(page, shop, "operator", "jobs/meters");
  await button(page, "Skip the record").click();
  await expect(dialog(page).locator("pre")).toHaveText(['{"n": broken', /--split meters\/0 --offset 1$/]);
  await button(dialog(page), "Skip").click();
  await expect.poll(async () => (await shop.get("/databases/bronze/tables/meters")).rows).toBe(2);
  await expect(button(page, "Skip the record")).toHaveCount(0);
  await tab(page, "Failures").click();
  await expect(table(page, "Skipped records")).toContainText(/by omar\s*passed/);

  const [{ source }] = (await shop.get("/jobs/meters")).skips;
  shop.run(["errors", "skip", "meters", "--source", source, "--split", "0", "--offset", "9"]);
  await button(page, "Withdraw").click();
  await button(dialog(page), "Withdraw").click();
  await expect(table(page, "Skipped records")).toContainText("withdrawn");
  shop.run(["cancel", "meters"]);
});

test("a failure names one record to skip, or none", () => {
  const hint = String.raw`(weir errors skip shop-1 --source 'all orders' --split 'in/it'\''s $(late).csv' --offset 3)`;
  expect(badRecord("shop-1", hint)).toEqual({ source: "all orders", split: "in/it's $(late).csv", offset: 3 });
  expect(badRecord("shop-1", hint.slice(0, -1))).toBeUndefined();
  expect(badRecord("other", hint)).toBeUndefined();
  expect(badRecord("shop-1", hint + hint.replace("3", "4"))).toBeUndefined();
});
