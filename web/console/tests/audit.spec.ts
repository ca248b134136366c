// The audit of views, on a cluster whose task manager is a process of its own.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "./fixtures";
import type { Site } from "./weir";

function write(site: Site, path: string, text: string): void {
  mkdirSync(join(site.folder, path, ".."), { recursive: true });
  writeFileSync(join(site.folder, path), text);
}

test("a view's page says when it was audited, and what differs @long", async ({ page, site }) => {
  await site.startCluster(1);
  const apply = (audit: string): void => {
    const environments = `environments: {prod: {cluster: "${site.env.WEIR_JOB_MANAGER}"}}`;
    write(site, "p/weir.yaml", `project: p\naudit: ${audit}\nfindings: strict\n${environments}\n`);
    site.run(["apply", "p", "--env", "prod", "--yes"]);
  };
  write(site, "in/a.jsonl", '{"shop": "quixotic", "price": 2}\n');
  write(
    site,
    "p/views.sql",
    `CREATE TABLE sales (shop STRING, price INT) WITH ('connector' = 'files', 'path' = '${site.folder}/in');
    CREATE MATERIALIZED VIEW gold.totals AS SELECT shop, sum(price) AS revenue FROM sales GROUP BY shop;
    CREATE MATERIALIZED VIEW gold.copy AS SELECT shop FROM sales;`,
  );
  apply("0.01%");
  await expect.poll(async () => (await site.get("/databases/gold/tables/copy")).rows).toBe(1);
  await page.goto(`${site.url}/#tables/gold/totals`);
  await expect(page.getByText("Not audited, because it has had no audit yet.")).toBeVisible();

  const files = readdirSync(site.folder, { recursive: true, encoding: "utf8" });
  for (const file of files.filter((name) => /gold\/copy\/[^/]*\.parquet$/.test(name))) {
    const path = join(site.folder, file);
    writeFileSync(path, readFileSync(path, "latin1").replaceAll("quixotic", "quixoti?"), "latin1");
  }
  apply("100%");
  await expect(page.getByText(/Last audit .*: rows passed for 100% of the keys; state passed\./)).toBeVisible();
  await page.goto(`${site.url}/#tables/gold/copy`);
  await expect(page.getByText(/rows failed; state not checked, because it does not show the groups/)).toBeVisible();
  await expect(page.getByText("gold.copy differs from its query")).toBeVisible();
});
