// Findings about data: Home, samples, the charts of a dataset, and accepting one as normal.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { button, dialog, expect, link, test } from "./fixtures";
import { overflow, seriousFindings } from "./views";
import { freeAddress, type Site } from "./weir";

const views = `
CREATE TABLE readings (id BIGINT, place STRING, degrees BIGINT) WITH ('connector' = 'kafka', 'topic' = 'readings');
CREATE MATERIALIZED VIEW silver.readings (CONSTRAINT plausible EXPECT (degrees < 60)) AS SELECT * FROM readings;
CREATE MATERIALIZED VIEW gold.warmest AS SELECT max(degrees) AS degrees FROM silver.readings;
CREATE MATERIALIZED VIEW gold.places AS SELECT DISTINCT place FROM silver.readings;`;

const settings = `project: weather
topics: {readings: {partitions: 1}}
jobs: {views: {checkpoint_interval: 1s}}
`;

async function startWeather(site: Site): Promise<void> {
  const folder = join(site.folder, "weather");
  mkdirSync(folder);
  site.use(await freeAddress());
  writeFileSync(join(folder, "weir.yaml"), `${settings}findings: warn\n`);
  writeFileSync(join(folder, "views.sql"), views);
  await site
    .start(["dev", "--listen", site.env.WEIR_JOB_MANAGER, "--broker-listen", await freeAddress()])
    .says("web console");
  site.run(["apply", "weather", "--yes"]);
  const readings = Array.from({ length: 100 }, (_, id) => ({
    id,
    place: id % 4 ? "Oslo" : null,
    degrees: id < 50 ? 20 : 451,
  }));
  site.run(["topic", "write", "readings"], readings.map((r) => JSON.stringify(r)).join("\n"));
}

test("a finding is shown with its samples and charts, until it is accepted", async ({ page, site }) => {
  await startWeather(site);
  await page.goto(site.url);
  const problems = page.getByRole("region", { name: "Problems" });
  const summary = link(problems, /Many rows of silver.readings violate the expectation plausible/);
  await expect(summary).toBeVisible();
  await expect(problems).toContainText("50% of the rows violate plausible");
  await expect(link(problems, "gold.warmest")).toBeVisible();
  await expect(link(problems, "gold.places")).toBeHidden();
  await expect(page.getByText("Not fully checked")).toBeVisible();
  expect(await seriousFindings(page)).toEqual([]);
  await page.screenshot({ path: "test-results/screenshots/finding.png" });

  await expect.poll(async () => (await site.get("/databases/silver/tables/readings")).rows).toBe(100);
  await button(problems, "Samples").click();
  await expect(dialog(page).getByText("451")).toHaveCount(10);
  await page.screenshot({ path: "test-results/screenshots/finding-samples.png" });
  await page.keyboard.press("Escape");

  await summary.click();
  await expect(page.getByText(/This table may be wrong/)).toBeVisible();
  await expect(page.getByText(/Not checked: the volume/)).toBeVisible();
  const legends = {
    "Rows in each hour": /Rows\D*100/,
    "Share of nulls": /place\D*25%/,
    "Violations of expectations": /plausible\D*50/,
  };
  for (const [name, legend] of Object.entries(legends))
    await expect(page.getByRole("figure", { name })).toContainText(legend);
  writeFileSync(join(site.folder, "weather/weir.yaml"), settings);
  site.run(["apply", "weather", "--yes"]);
  await expect(page.getByText(/This table is broken/)).toBeVisible();
  await expect(page.getByText("Dashed lines mark the applies")).toBeVisible();
  expect(await seriousFindings(page)).toEqual([]);
  await page.screenshot({ path: "test-results/screenshots/health.png" });
  await page.setViewportSize({ width: 390, height: 844 });
  await expect.poll(() => overflow(page)).toBe(0);

  await page.goto(`${site.url}/#`);
  await button(problems, "Accept").click();
  await button(dialog(page), "Accept as normal").click();
  await expect(problems).toBeHidden();
  expect(site.run(["status"])).toContain("Nothing is broken");
});
