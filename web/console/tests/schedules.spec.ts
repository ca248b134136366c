import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { button, expect, link, logIn, tab, table, test } from "./fixtures";

const report = `dag: report
parameters: {factor: "2", region: north}
tasks:
  load:
    sql: |
      SELECT 'first';
      -- The factor may not be a number.
      SELECT
        CAST(:factor AS INT);
      SELECT 'last';
  send: {shell: "true", after: load}
`;

test("a DAG shows its parameters, durations and code, and the statement that failed", async ({ page, shop, site }) => {
  const submit = (text: string): void => {
    writeFileSync(join(site.folder, "report.yaml"), text);
    shop.run(["dag", "submit", join(site.folder, "report.yaml")]);
  };
  submit(report);
  shop.run(["dag", "run", "report", "--wait"]);
  expect(() => shop.run(["dag", "run", "report", "--wait", "--", "factor=many"])).toThrow();
  submit(report.replace("CAST", "TRY_CAST"));

  await logIn(page, shop, "operator", "dags/report");
  await expect(page.getByRole("region", { name: /^Run / })).toContainText(/factor = many.*region = north/);
  await expect(page.getByRole("log").locator(".bad")).toHaveText([
    "This statement of load.sql failed:",
    "3 | SELECT",
    "4 | CAST(:factor AS INT)",
  ]);
  await expect(page.getByRole("img", { name: /^manual-\d took/ })).toHaveCount(2);

  const code = page.getByRole("textbox", { name: "Code of the DAG" });
  await link(page, "Show the code").click();
  await expect(code).toContainText(/ CAST\(:factor/);
  await button(page, "Newest").click();
  await expect(code).toContainText("TRY_CAST");

  await tab(page, "Parameters").click();
  await expect(table(page, "Parameters").locator("tbody td")).toHaveText([
    "factor",
    "2",
    "many",
    "region",
    "north",
    "north",
  ]);

  await tab(page, "Durations").click();
  const took = /^[\d.]+ (ms|s|min)$/;
  const cells = (name: RegExp) => table(page, "Durations").getByRole("row", { name }).getByRole("cell");
  await expect(cells(/^load/)).toHaveText(["load", took, took, took, "2", "1"]);
  await expect(cells(/^send/)).toHaveText(["send", took, took, took, "1", "0"]);
  shop.run(["dag", "remove", "report"]);
});

test("the DAG of a project shows its file as it was written", async ({ page, shop }) => {
  await logIn(page, shop, "operator", "dags/nightly?tab=code");
  await expect(page.getByRole("region", { name: "dags/nightly.yaml" })).toContainText("# no run begins by itself");
});
