// Each answer is at most three clicks from Home.
import { button, expect, link, section, tab, table, test } from "./fixtures";

test.afterEach(({ click }) => expect(click.count()).toBeLessThanOrEqual(3));

test("the slowest operator", async ({ page, click }) => {
  await expect(table(page, "Jobs").getByRole("row", { name: /^clicks/ })).toContainText("geolocate");
  await click(link(table(page, "Jobs"), "clicks"));
  await expect(page.locator("[data-step]", { hasText: "bottleneck" })).toHaveAttribute("data-step", "geolocate");
  await expect(page.locator("[data-step] .node-title")).toHaveText(["source", "where", "geolocate", "set", "clicks"]);
  await expect(page.getByRole("region", { name: "geolocate" })).toContainText("is the bottleneck");
});

test("why a window is silent", async ({ page, click }) => {
  await click(link(table(page, "Jobs"), "visits"));
  const why = page.getByRole("region", { name: "per_hour" });
  await expect(why).toContainText(/13:00:00.*watermark.*12:19:(49|50)/s);
});

test("the cause of last night's failure of a job", async ({ page, click }) => {
  const problem = page
    .getByRole("region", { name: "Problems" })
    .getByRole("article")
    .filter({ hasText: "Job refunds" });
  await expect(page.locator(".reason code").first()).toHaveText(/^weir errors skip refunds .* --offset 1$/);
  await expect(problem).toContainText(/Stale because of it\s*gold.losses/);
  await click(problem.getByRole("link").first());
  const failure = page.getByRole("region", { name: /^Failure at/ }).first();
  await expect(failure).toContainText('7 / 0 has no result. The record is {"id":42');
  await click(link(failure, "Line 6"));
  await expect(page.locator(".cm-activeLine")).toContainText("amount / items");
});

test("the cause of last night's failure of a DAG", async ({ page, click }) => {
  await click(page.getByRole("region", { name: "Problems" }).getByRole("link", { name: /nightly/ }));
  await expect(page.getByRole("region", { name: "Task upload" }).getByRole("log")).toContainText(
    "the partner's server refused the file",
  );
});

test("yesterday's version of a table", async ({ page, click }) => {
  await click(section(page, "Data"));
  await click(link(page, "shop.prices"));
  await expect(table(page, "Rows")).toContainText("3.10");
  await click(button(page, "Yesterday"));
  await expect(table(page, "Rows")).toContainText("2.50");
  expect(page.url()).toContain("version=0");
});

test("a topic's newest messages", async ({ page, click }) => {
  await click(link(page.locator('[data-dataset="topic:visits"]'), "visits"));
  await expect(table(page, "Messages").getByRole("row").nth(1)).toContainText("12:20:00Z");
});

test("an hour's trend", async ({ page, click }) => {
  await click(link(table(page, "Jobs"), "clicks"));
  await click(tab(page, "Trends"));
  await expect(button(page, "1 hour")).toHaveAttribute("aria-pressed", "true");
  await expect(page.getByRole("figure", { name: "Throughput" })).toContainText(/Rows out:?\s*[1-9][\d.]*\/s/);
});
