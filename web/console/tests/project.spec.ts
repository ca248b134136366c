// A project's version, deployments, lineage and tables, with the project in testdata/mall.
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Locator, Page } from "@playwright/test";
import { arrange } from "../src/ui/arrange";
import { test as base, button, expect, link, section, tab, table } from "./fixtures";
import { overflow, seriousFindings } from "./views";
import { freeAddress, Site } from "./weir";

function git(site: Site, ...args: string[]): string {
  const settings = ["user.name=ada", "user.email=ada@example.com", "commit.gpgsign=false"].flatMap((s) => ["-c", s]);
  return execFileSync("git", [...settings, ...args], { cwd: join(site.folder, "mall"), encoding: "utf8" });
}

const head = (site: Site): string => git(site, "rev-parse", "HEAD").slice(0, 7);
const apply = ["apply", "mall", "--env", "prod", "--yes"];

async function startMall(site: Site): Promise<void> {
  const folder = join(site.folder, "mall");
  cpSync(join(import.meta.dirname, "testdata/mall"), folder, { recursive: true });
  site.use(await freeAddress());
  const address = site.env.WEIR_JOB_MANAGER;
  writeFileSync(join(folder, "weir.yaml"), `environments: {prod: {cluster: "${address}"}}\n`, { flag: "a" });
  git(site, "init", "-q");
  git(site, "add", ".");
  git(site, "commit", "-m", "first");
  await site.start(["dev", "--listen", address]).says("web console");
  site.run(apply);
  site.run(["topic", "write", "orders"], readFileSync(join(folder, "orders.jsonl")));
  await expect.poll(async () => (await site.get("/databases/silver/tables/orders")).rows).toBe(2);
}

const test = base.extend<object, { mall: Site }>({
  mall: [
    // eslint-disable-next-line no-empty-pattern
    async ({}, use) => {
      const site = new Site();
      await startMall(site)
        .then(() => use(site))
        .finally(() => site.close());
    },
    { scope: "worker" },
  ],
});

const group = (page: Page, name: string): Locator => page.getByRole("group", { name, exact: true });
const row = (page: Page, list: string, name: RegExp): Locator => table(page, list).getByRole("row", { name });

/** Checks that a view is accessible and fits a phone, and keeps its screenshots. */
async function inspect(page: Page, name: string): Promise<void> {
  const [size, folder] = [page.viewportSize(), process.env.WEIR_SCREENSHOTS ?? "test-results/screenshots"];
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
    await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
    await page.screenshot({ path: `${folder}/${name}-${colorScheme}.png` });
    expect.soft(await seriousFindings(page), colorScheme).toEqual([]);
  }
  await page.setViewportSize({ width: 390, height: 844 });
  await expect.poll(() => overflow(page)).toBe(0);
  await page.screenshot({ path: `${folder}/${name}-phone.png`, fullPage: true });
  await page.setViewportSize(size);
}

/** Returns what does not fit the window, the names that are cut, and the nodes that an edge crosses. */
const flaws = (graph: Locator): Promise<string[]> =>
  graph.evaluate((root) => {
    const all = root.getBoundingClientRect();
    const found = all.height > innerHeight - 100 || all.right > innerWidth ? ["too large"] : [];
    for (const name of root.querySelectorAll(".wrapped")) {
      const { left, right } = name.getBoundingClientRect();
      if (name.scrollWidth > name.clientWidth || left < all.left || right > all.right) found.push(name.textContent);
    }
    const points = [...root.querySelectorAll<SVGPathElement>(".edge[d]")].flatMap((edge) =>
      Array.from({ length: 20 }, (_, i) => edge.getPointAtLength((edge.getTotalLength() * i) / 20)),
    );
    for (const node of root.querySelectorAll<HTMLElement>("[data-end]")) {
      const { x, y, width, height } = node.getBoundingClientRect();
      const inside = (at: number, size: number): boolean => at > 1 && at < size - 1;
      if (points.some((p) => inside(all.x + p.x - x, width) && inside(all.y + p.y - y, height)))
        found.push(`crossed ${node.dataset.end}`);
    }
    return found;
  });

test("layers keep their order and their limit of columns, also with a cycle", () => {
  const path = ["z1", "m1", "m2", "m3", "a1", "m4"];
  const links = path.slice(1).map((to, i) => ({ from: path[i], to }));
  const columns = (most: number): string =>
    arrange(new Map(path.map((id) => [id, id[0]])), links, most)
      .map((stage) => stage.map((layer) => layer.name.repeat(layer.columns.length)).join("/"))
      .join(" ");
  expect([9, 4, 3, 1].map(columns)).toEqual(["z mmm a", "z mm a", "z m a", "z/m/a"]);
  links.push({ from: "m3", to: "m1" });
  expect(columns(1).split("/").sort()).toEqual(["a", "m", "z"]);
});

test("every page names the project, the environment and the commit @long", async ({ page, mall }) => {
  for (const view of ["", "jobs/gold", "tables/gold/revenue", "topics/default/orders", "sql", "cluster", "nowhere"]) {
    await page.goto(`${mall.url}/#${view}`);
    await expect(group(page, "Deployed version")).toHaveText(new RegExp(`^mall\\s*prod\\s*${head(mall)}$`));
  }
  await page.setViewportSize({ width: 390, height: 844 });
  await expect(group(page, "Deployed version")).toBeInViewport();
});

test("the lineage of 25 datasets fits, in layers and with whole names @long", async ({ page, mall }) => {
  await page.goto(mall.url);
  const graph = group(page, "Lineage graph");
  await expect(graph.locator(".layer-head .wrapped")).toHaveText(["Sources", "bronze", "silver", "gold"]);
  await expect(graph.locator("[data-dataset]")).toHaveCount(25);
  await inspect(page, "lineage-25");
  for (const size of [
    { width: 1280, height: 720 },
    { width: 1920, height: 1080 },
  ]) {
    await page.setViewportSize(size);
    await expect(graph.locator(".edge[d]")).toHaveCount(24);
    await expect.poll(() => flaws(graph)).toEqual([]);
  }
  await link(graph, "gold.revenue").hover();
  await expect(graph.locator('.edge[data-lit="true"]')).toHaveCount(3);

  const name = link(graph, "gold.average_order_value_by_country_of_residence");
  await name.evaluate((element) => Object.assign(element.style, { maxWidth: "20px", overflowWrap: "normal" }));
  expect(await flaws(graph)).toContain(await name.textContent());
});

test("the lineage of 500 datasets fits, and leads to each of them @long", async ({ page, site }) => {
  const layers = ["raw", "bronze", "silver", "gold", "marts"];
  const idOf = (n: number): string => `${layers[Math.floor(n / 100)]}.customer_orders_by_region_${n % 100}`;
  const dataset = (n: number): object => ({ kind: "table", name: idOf(n) });
  const outputs = Array.from({ length: 400 }, (_, n) => ({
    dataset: dataset(n + 100),
    mode: "replace",
    inputs: [{ dataset: dataset(n) }],
  }));
  // A record declares them, which is much cheaper than the jobs of scale.bench.ts. The missing job breaks its table.
  const resources = [
    { kind: "job", name: "missing", outputs: outputs.splice(277, 1) },
    { kind: "dag", name: "load", outputs },
  ];
  site.use(await freeAddress());
  await site.start(["dev", "--listen", site.env.WEIR_JOB_MANAGER]).says("web console");
  writeFileSync(join(site.folder, "load.yaml"), "dag: load\ntasks: {all: {shell: exit}}\n");
  site.run(["dag", "submit", "load.yaml"]);
  const data = { project: "large", environment: "dev", state: "applied", resources };
  await page.request.post(`${site.url}/projects`, { data, failOnStatusCode: true });
  await page.goto(site.url);
  const graph = group(page, "Lineage graph");
  await expect(graph.locator(".layer-head .wrapped")).toHaveText(layers);
  await expect(graph.locator("[data-dataset]")).toHaveCount(500);
  await expect(graph.locator(".edge[d]")).toHaveCount(4);
  expect(await flaws(graph)).toEqual([]);
  await expect(link(graph, idOf(377))).toBeInViewport();
  await page.screenshot({ path: "test-results/screenshots/lineage-500.png" });

  await graph.getByTitle(`Trace ${idOf(299)}`).click();
  await expect(graph.locator(".node-title")).toHaveText([99, 199, 299, 399, 499].map(idOf));
  await page.getByLabel("Neighbors only").check();
  await expect(graph.locator("[data-dataset]")).toHaveCount(3);
  await inspect(page, "lineage-traced");
  await button(page, "Show all 500").click();
  await page.getByLabel("All details").check();
  await expect(graph.locator(".edge[d]")).toHaveCount(400);
  expect(await flaws(graph)).toEqual(["too large"]);
});

test("a table has its SQL, column lineage, checks, freshness and cost @long", async ({ page, mall }) => {
  await page.goto(`${mall.url}/#tables/silver/orders?tab=definition`);
  await expect(page.getByRole("textbox", { name: "Definition" })).toHaveText(
    /^CREATE MATERIALIZED VIEW silver.orders \(.*the tills count in cents\s*FROM bronze.orders;$/s,
  );
  await inspect(page, "table-definition");

  await tab(page, "Columns").click();
  await expect(row(page, "Columns", /^price/)).toContainText("bronze.orders.cents");
  await link(table(page, "Columns"), "price").click();
  await expect(group(page, "Column lineage")).toContainText(/^topic:orders\s*cents.*gold.refunds\s*refunded/s);
  await expect(group(page, "Column lineage")).not.toContainText("gold.markets");
  await inspect(page, "table-column");

  await tab(page, "Checks").click();
  await expect(row(page, "Expectations", /^paid/)).toContainText(/price > 0.*violated\s*3\s*1/);
  await expect(row(page, "Expectations", /^known/)).toContainText(/met\s*2\s*0/);
  await expect(table(page, "Expectations")).not.toContainText("explained"); // that of another view of the job
  await expect(row(page, "Data checks", /^plenty/)).toContainText("not run");
  mall.run(["dag", "run", "quality"]);
  await expect(row(page, "Data checks", /^plenty/)).toContainText(/count\(\*\) > 100\s*failed \S/);
  await expect(row(page, "Data checks", /^unique/)).toContainText("success");
  await expect(tab(page, "Checks")).toHaveText("Checks 1");
  await inspect(page, "table-checks");

  await expect(page.getByRole("main")).toContainText(/Coverage\s*exact/);
  await tab(page, "Freshness and cost").click();
  await expect(table(page, "Freshness")).toContainText(/silver.orders.*meets 20 s.*bronze.orders.*topic:orders/s);
  const cost = page.getByRole("region", { name: "Cost" });
  await expect(cost).toContainText(/silver.*7 datasets.*do not charge/s);
  await inspect(page, "table-freshness");
});

test("a deployment appears with its plan, and the commit follows @long", async ({ page, mall }) => {
  await page.goto(mall.url);
  await section(page, "Deployments").click();
  const first = row(page, "Deployments of mall", new RegExp(head(mall)));
  await expect(first).toContainText(/applied\s*8 of 8 steps/);
  const file = join(mall.folder, "mall/gold.sql");
  writeFileSync(file, readFileSync(file, "utf8").replace("AS revenue", "AS revenue, max(price) AS highest"));
  git(mall, "commit", "-am", "second");
  mall.run(apply);
  await expect(group(page, "Deployed version")).toContainText(head(mall));
  await inspect(page, "deployments");
  await row(page, "Deployments of mall", new RegExp(head(mall)))
    .getByRole("link")
    .click();
  await expect(page.getByRole("listitem", { name: "rebuild job gold" })).toContainText(
    /^done.*adds the column highest/s,
  );
  await inspect(page, "deployment");
  await page.goBack();
  await first.getByRole("link").click();
  await expect(page.locator("main")).toContainText("weir apply --env prod --revision 2");
});

test("a table of a DAG has the SQL of its task @long", async ({ page, mall }) => {
  const sql = "CREATE OR REPLACE TABLE gold.report AS SELECT revenue FROM gold.revenue";
  writeFileSync(join(mall.folder, "mall/report.sql"), sql);
  writeFileSync(join(mall.folder, "mall/report.yaml"), "dag: report\ntasks: {write: {sql: report.sql}}\n");
  mall.run(apply);
  mall.run(["dag", "run", "report"]);
  await expect.poll(async () => (await mall.get("/databases/gold/tables/report")).rows).toBe(1);
  await page.goto(`${mall.url}/#tables/gold/report?tab=definition`);
  await expect(page.getByRole("textbox", { name: "Definition" })).toContainText(sql);
});

test("a running deployment shows each step as it is reported @long", async ({ page, mall }) => {
  const put = async (data: object): Promise<{ revision: number }> =>
    (await page.request.post(`${mall.url}/projects`, { data, failOnStatusCode: true })).json();
  const resources = [{ kind: "job", name: "posts" }];
  const record = await put({ project: "blog", environment: "test", state: "applying", resources });
  const report = (states: string[], final = false): Promise<unknown> => {
    const steps = states.map((state, i) => ({ action: "create", kind: "job", name: `j${i}`, state, error: "no slot" }));
    return page.request.put(`${mall.url}/projects/blog/deployments/1`, { data: { steps, final } });
  };
  await page.goto(`${mall.url}/#deployments/blog/1`);
  await expect(group(page, "Deployed version")).toHaveText(/^blog\s*test\s*applying\s*no commit$/);
  await expect(page.getByText("has reported no plan")).toBeVisible();
  const states = page.locator(".plan-steps > li > .badge");
  await report(["done", "running", "pending"]);
  await expect(states).toHaveText(["done", "running", "pending"]);
  await report(["done", "failed", "pending"], true);
  await expect(states).toHaveText(["done", "failed", "not started"]);
  await expect(page.locator("main")).toContainText(/interrupted.*1 of 3 steps, 1 failed.*No slot.*apply --env test/s);
  await inspect(page, "deployment-interrupted");
  await put({ ...record, state: "applied", resources: [] });
});
