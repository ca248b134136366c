import { join } from "node:path";
import { AxeBuilder } from "@axe-core/playwright";
import { button, expect, link, table } from "./fixtures";

const shows = (text) => (page) => expect(page.locator("main")).toContainText(text);
const presses = (name, then) => async (page) => {
  await button(page, name).click();
  await then(page);
};

/** Opens a flow with a route, the steps of one sink, a failover sink and a dead-letter queue, from the view Flows. */
export async function openBranches(page) {
  await expect(button(page, "Open a file")).toBeVisible();
  await page.locator("input[type=file]").setInputFiles(join(import.meta.dirname, "testdata/branches.yaml"));
  await presses(/^step route/, shows(/Rows after route.*osl/s))(page);
}

/** Each view of the project in testdata/shop: its name, its URL, and what brings it into its final state. */
export const views = [
  ["home", "", shows(/Stale because of it.*Sources/s)],
  [
    "search",
    "",
    presses(/^Search/, (page) => expect(page.getByRole("option", { name: /gold.revenue/ })).toBeVisible()),
  ],
  ["jobs", "jobs", shows("Parallelism")],
  ["job", "jobs/clicks", shows(/bottleneck.*Subtasks/s)],
  ["job-sql", "jobs/revenue", shows(/gold.revenue.*Subtasks/s)],
  [
    "job-sample",
    "jobs/clicks",
    (page) =>
      link(page, /from set to clicks/)
        .click()
        .then(() => expect(table(page, "Sampled rows")).toBeVisible()),
  ],
  ["job-trends", "jobs/clicks?tab=trends&minutes=15", shows("Rows out")],
  ["job-checkpoints", "jobs/orders?tab=checkpoints", shows("Uploaded")],
  ["job-failures", "jobs/refunds?tab=failures", shows(/In the step.*Details/s)],
  ["skip", "jobs/refunds", presses("Skip the record", shows('"items": 0'))],
  ["job-logs", "jobs/refunds?tab=logs", shows("level=")],
  ["job-profile", "jobs/clicks?tab=profile", presses(/^Profile for/, shows("Click one to zoom"))],
  ["job-state", "jobs/visits?tab=state", shows("Look up")],
  ["job-definition", "jobs/orders?tab=definition&line=9", shows("written by the tills")],
  ["job-queue", "jobs/orders", shows(/quarantine.orders.*Subtasks/s)],
  ["rescale", "jobs/orders", presses("Rescale", shows("weir rescale"))],
  ["upgrade", "jobs/visits", presses("Upgrade", shows("State of"))],
  ["data", "data", shows(/gold.revenue.*weather_raw/s)],
  ["table", "tables/bronze/orders", shows("North")],
  ["table-schema", "tables/bronze/orders?tab=schema", shows("decimal(10,2)")],
  ["table-versions", "tables/shop/prices?tab=versions", shows("UPDATE")],
  ["table-usage", "tables/bronze/orders?tab=usage", shows(/reads.*Sources/s)],
  ["topic", "topics/default/orders", shows("North")],
  ["topic-search", "topics/default/orders?search=north&timestamp=1772366400000", shows("2 messages")],
  ["topic-write", "topics/default/orders", presses("Write a message", shows("Tombstone"))],
  ["topic-partitions", "topics/default/orders?tab=partitions", shows("End offset")],
  ["topic-consumers", "topics/default/orders?tab=consumers", shows(/Lag by partition|No consumer group/)],
  ["sql", "sql?q=SELECT+*+FROM+gold.revenue+ORDER+BY+shop", presses("Run", shows("north"))],
  ["sql-chart", "sql?chart=on&q=SELECT+*+FROM+gold.revenue+ORDER+BY+shop", presses("Run", shows("X axis"))],
  ["schedules", "dags", shows("Exports the orders")],
  ["dag", "dags/nightly", shows(/refused the file|extracting/)],
  ["dag-graph", "dags/nightly?tab=graph", (page) => expect(page.locator(".node")).toHaveCount(4)],
  ["dag-gantt", "dags/nightly?tab=gantt", (page) => expect(page.locator(".lane")).toHaveCount(4)],
  ["dag-durations", "dags/nightly?tab=durations", shows("Median")],
  ["dag-parameters", "dags/nightly?tab=parameters", shows("Default")],
  ["dag-code", "dags/nightly?tab=code", shows("refused the file")],
  ["backfill", "dags/nightly", presses("Backfill", shows("This starts"))],
  ["queues", "dead-letters", shows("quarantine.orders")],
  ["dead-letters", "dead-letters/orders", shows("Fix and replay")],
  ["replay", "dead-letters/orders", presses("Fix and replay", shows("weir errors replay"))],
  ["flows", "flows", shows(/flows\/orders.yaml.*Writes/s)],
  ["canvas-empty", "flows/new", shows("Drag a source")],
  ["canvas", "flows/file/flows%2Forders.yaml", presses(/^step select/, shows(/Rows after select.*North/s))],
  ["canvas-branches", "flows", openBranches],
  [
    "canvas-source",
    "flows/job/orders",
    presses(/^source kafka/, presses(/^\d+ rejected$/, shows(/Rejected record.*"free"/s))),
  ],
  ["canvas-yaml", "flows/file/flows%2Forders.yaml?yaml=on", shows(/written by the tills.*North/s)],
  ["deployments", "deployments", shows(/applied.*steps/s)],
  ["deployment", "deployments/shop/1", shows("Create job")],
  ["cluster", "cluster", shows("Task managers")],
  ["history", "history", shows("Details")],
  ["audit", "audit", shows("POST /session")],
  ["not-found", "jobs/nothing", shows("no job or pipeline")],
];

export async function open(page, site, [, url, prepare]) {
  await page.goto("about:blank");
  await page.goto(`${site.url}/#${url}`);
  await prepare(page);
  await expect(page.locator(".loading")).toHaveCount(0);
}

/** Returns what axe finds serious or critical. */
export async function seriousFindings(page) {
  const { violations } = await new AxeBuilder({ page })
    .options({ resultTypes: ["violations"], iframes: false })
    .setLegacyMode()
    .analyze();
  return violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
}

/** Returns by how many pixels the page is wider than the window. */
export const overflow = (page) =>
  page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
