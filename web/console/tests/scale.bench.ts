// Measures Home with 200 jobs and 500 datasets: how soon it is usable, and what an open page costs the job manager.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, table, test } from "./fixtures";
import { freeAddress } from "./weir";

/** Writes 100 topics, and two jobs with two tables each behind every topic. Chains join them into graphs of 50. */
function writeProject(site) {
  mkdirSync(join(site.folder, "project"));
  const write = (name, text) => writeFileSync(join(site.folder, "project", name), text);
  const topics = Array.from({ length: 100 }, (_, i) => `t${i}`);
  // Checkpoints would cost the job manager 30 % of a core, whose noise hides what a page costs.
  const jobs = topics.flatMap((_, i) => [`in${i}`, `up${i}`]).map((job) => `${job}: {checkpoint_interval: 1h}`);
  write(
    "weir.yaml",
    `project: large\ntopics: {${topics.map((t) => `${t}: {partitions: 1}`)}}\njobs: {${jobs}}\nenvironments:\n  bench: {cluster: "${site.env.WEIR_JOB_MANAGER}"}\n`,
  );
  for (const [i, topic] of topics.entries()) {
    const neighbor = i % 10 ? `, neighbor: {delta: {table: bronze.${topics[i - 1]}_a, fields: {id: long}}}` : "";
    write(
      `in${i}.yaml`,
      `flow: in${i}\nsource: {kafka: {topic: ${topic}, fields: {id: long}}}\nsteps: [{select: [id]}]\nsinks: {a: {delta: bronze.${topic}_a}, b: {delta: bronze.${topic}_b}}\n`,
    );
    write(
      `up${i}.yaml`,
      `flow: up${i}\nsources: {own: {delta: {table: bronze.${topic}_a, fields: {id: long}}}${neighbor}}\nsteps: [{select: [id]}]\nsinks: {a: {delta: gold.${topic}_a}, b: {delta: gold.${topic}_b}}\n`,
    );
  }
  site.run(["apply", "project", "--env", "bench", "--yes"]);
}

/** Returns the share of a core that a process uses during some seconds. */
async function cpuShare(page, { pid }, seconds) {
  const ticks = () =>
    readFileSync(`/proc/${pid}/stat`, "utf8")
      .split(") ")[1]
      .split(" ")
      .slice(11, 13)
      .reduce((sum, n) => sum + Number(n), 0);
  const before = ticks();
  await page.waitForTimeout(seconds * 1000);
  return (ticks() - before) / 100 / seconds;
}

test("Home of a large cluster", async ({ page, browser, site }) => {
  const kafka = await freeAddress();
  site.start(["broker", "--dir", "broker", "--listen", kafka]);
  const [{ server }] = await site.startCluster(1, { managers: ["--kafka", kafka], worker: ["--slots", "200"] });
  writeProject(site);
  await expect.poll(async () => (await site.get("/overview"))["jobs-running"], { timeout: 300_000 }).toBe(200);

  const shares = { closed: [], open: [] };
  for (let round = 0; round < 3; round++) {
    await page.goto("about:blank");
    await page.waitForTimeout(3000); // until the last page is gone
    shares.closed.push(await cpuShare(page, server, 15));
    const fresh = await browser.newPage({ viewport: page.viewportSize() }); // which has an empty cache
    await fresh.addInitScript(() => {
      const seen = (window.seen = {});
      new MutationObserver(() => {
        if (document.querySelector("table a")) seen.lists ??= Math.round(performance.now());
        if (document.querySelector(".node a")) seen.graph ??= Math.round(performance.now());
      }).observe(document, { childList: true, subtree: true });
    });
    await fresh.waitForTimeout(1500); // until the browser has started its processes
    await fresh.goto(site.url);
    await fresh.waitForFunction(() => window.seen.graph, null, { polling: 500 });
    console.log("milliseconds until usable:", await fresh.evaluate(() => window.seen));
    await expect(table(fresh, "Jobs")).toBeVisible();
    await expect(fresh.locator("main")).toContainText(/Datasets\s*500/);
    shares.open.push(await cpuShare(fresh, server, 15));
    await fresh.close();
  }
  const percents = (all) => all.map((share) => `${(share * 100).toFixed(1)} %`).join(", ");
  console.log(
    `job manager's share of a core without a page: ${percents(shares.closed)}; with Home open: ${percents(shares.open)}`,
  );
});
