import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { button, expect, link, logIn, section, tab, table, test } from "./fixtures";
import { overflow } from "./views";

const dice = (name) =>
  `flow: ${name}\nsource: {datagen: {rows_per_second: 20, fields: {eyes: int}}}\nsteps: [{select: [eyes]}]\nsink: {delta: games.${name}}\n`;

function submit(site, text) {
  writeFileSync(join(site.folder, ".job.yaml"), text);
  site.run(["run", ".job.yaml", "--detached"]);
}

for (const [seconds, tag] of [
  [0, ""],
  [60, " @long"],
]) {
  test(`the page catches up after ${seconds} s offline${tag}`, async ({ page, context, shop }) => {
    await logIn(page, shop, "admin", "jobs");
    await expect(table(page, "Jobs")).toBeVisible();
    await context.setOffline(true);
    await expect(page.getByText("The connection to the cluster is lost")).toBeVisible();
    const name = `offline${seconds}`;
    submit(shop, dice(name));
    await page.waitForTimeout(seconds * 1000); // the outage itself
    await expect(table(page, "Jobs")).toContainText("orders");
    await expect(table(page, "Jobs")).not.toContainText(name);
    await context.setOffline(false);
    await expect(table(page, "Jobs").getByRole("row", { name })).toContainText("running");
    await expect(page.getByText("The connection to the cluster is lost")).toBeHidden();
    shop.run(["cancel", name]);
    await expect(table(page, "Jobs").getByRole("row", { name })).toContainText("canceled");
  });
}

test("the page and its trends stay right through a leader change @long", async ({ page, site }) => {
  const [leader] = await site.startCluster(3);
  submit(site, dice("dice"));
  await page.goto(`${site.url}/#jobs/dice?tab=trends&minutes=15`);
  await expect(page.getByRole("figure", { name: "Throughput" })).toContainText(/Rows in:?\s*[12]\d\/s/);
  const known = async () => {
    const trends = await site.get("/jobs/dice/trends?minutes=15");
    return trends.times?.filter((_, i) => trends.rows_in_per_second[i] !== null) ?? [];
  };
  await expect.poll(async () => (await known()).length, { timeout: 120_000 }).toBeGreaterThan(7); // some are stored by then
  const [first] = await known();
  await section(page, "Cluster").click();
  const rowOf = (state) => table(page, "Job managers").getByRole("row", { name: state });
  await expect(rowOf("leader")).toContainText(leader.nodes);

  leader.server.kill("SIGKILL");
  await expect(rowOf("leader")).not.toContainText(leader.nodes);
  await expect.poll(known).toContain(first);
  await section(page, "Jobs").click();
  await link(page, "dice").click();
  await tab(page, "Graph").click();
  await button(page, "Stop").click();
  await button(page, "Stop the job").click();
  await expect(page.locator(".page-title .badge")).toHaveText("finished");
});

test("names of 200 characters, in any script and with markup, stay text and break no layout", async ({
  page,
  shop,
}) => {
  const nasty =
    [..."<img src=x onerror=alert(1)><b>&amp;\"' عربي 名前 नाम 😀 a/b?c#d%41 ".repeat(5)].slice(0, 199).join("") + "!";
  const long = "n".repeat(200);
  const longest = long.slice(0, 100); // the name of a job, a step or a task cannot have 200
  const flow = {
    flow: longest,
    source: { kafka: { topic: long, fields: { [nasty]: "long" } } },
    steps: [{ name: longest, where: `'${nasty.replaceAll("'", "")}' != ''` }],
    sink: { files: `${shop.folder}/.out/${nasty.slice(0, 70).replace(/[?#%]/g, "")}` },
    errors: { delta: "quarantine.nasty" },
  };
  shop.run(["topic", "create", long]);
  shop.run(["topic", "write", long], `${JSON.stringify({ [nasty]: nasty })}\n`);
  submit(shop, JSON.stringify(flow));
  const quoted = `"${nasty.replaceAll('"', '""')}"`;
  shop.run([
    "sql",
    `CREATE TABLE shop.${long} TBLPROPERTIES ('delta.columnMapping.mode' = 'name') AS SELECT '${nasty.replaceAll("'", "''")}' AS ${quoted}`,
  ]);
  writeFileSync(
    join(shop.folder, ".dag.yaml"),
    JSON.stringify({
      dag: longest,
      description: nasty,
      tasks: { [longest]: { shell: `cat <<'END'\n${nasty}\nEND\nexit 1` } },
    }),
  );
  shop.run(["dag", "submit", ".dag.yaml"]);
  shop.run(["dag", "run", flow.flow]);
  await expect.poll(async () => (await shop.get("/databases/quarantine/tables/nasty")).rows).toBe(1);

  await logIn(page, shop, "admin");
  const markup = "<img src=x onerror=alert(1)><b>&amp;";
  const places = [
    [`?filter=${long}`, markup],
    [`jobs/${flow.flow}?step=${longest}`, markup],
    [`topics/default/${long}`, markup],
    [`tables/shop/${long}`, nasty],
    [`tables/shop/${long}?tab=schema`, nasty],
    [`dead-letters/${flow.flow}`, markup],
    [`dags/${flow.flow}`, nasty],
    [`flows/job/${flow.flow}`, markup],
    [`jobs/${encodeURIComponent(nasty)}`, nasty],
    ["data", long],
  ];
  for (const [i, [url, text]] of places.entries()) {
    await page.goto(`${shop.url}/#${url}`);
    await expect(page.locator("main"), url).toContainText(text);
    await expect(page.locator("main img, main b")).toHaveCount(0);
    for (const width of [390, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      await expect.poll(() => overflow(page), url).toBe(0);
    }
    await page.screenshot({ path: `test-results/screenshots/names-${i}.png` });
  }
  shop.run(["cancel", flow.flow]);
  shop.run(["dag", "remove", flow.flow]);
});
