import { cpSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test as base, expect } from "@playwright/test";
import { freeAddress, Site } from "./weir";

export { expect };

const secret = "the secret of the console's tests";

/** Moves the first commit of a table to noon yesterday. */
function backdate(table) {
  const file = join(table, "_delta_log/00000000000000000000.json");
  const noon = new Date(Date.now() - 86_400_000).setUTCHours(12, 0, 0, 0);
  writeFileSync(file, readFileSync(file, "utf8").replace(/"(timestamp|inCommitTimestamp)":\d+/g, `"$1":${noon}`));
  utimesSync(file, noon / 1000, noon / 1000);
}

async function startShop(site) {
  cpSync(join(import.meta.dirname, "testdata/shop"), site.folder, { recursive: true });
  writeFileSync(join(site.folder, ".secret"), secret, { mode: 0o600 });
  site.use(await freeAddress());
  site.env.WEIR_TOKEN = secret;
  const any = "127.0.0.1:0";
  const dev = site.start([
    "dev",
    "--listen",
    site.env.WEIR_JOB_MANAGER,
    "--secret-file",
    ".secret",
    "--slots",
    "16",
    "--sql-listen",
    any,
    "--metastore-listen",
    any,
  ]);
  await dev.says("is up to date");
  site.tokenOf = (role, name) => /weir_\w+/.exec(site.run(["token", "create", "--role", role, "--name", name]))[0];
  site.tokens = {
    admin: site.tokenOf("admin", "anna"),
    operator: site.tokenOf("operator", "omar"),
    analyst: site.tokenOf("analyst", "ada"),
    viewer: site.tokenOf("viewer", "vera"),
  };
  site.run([
    "sql",
    "CREATE TABLE shop.prices AS SELECT 'tea' AS item, 2.50 AS price; UPDATE shop.prices SET price = 2.75; UPDATE shop.prices SET price = 3.10",
  ]);
  backdate(join(site.folder, "weir-data/lake/shop/prices"));
  site.run(["dag", "run", "nightly", "--", "server=down"]);
  await expect.poll(async () => (await site.get("/databases/gold/tables/revenue")).rows).toBe(3);
}

/** Playwright enters text in Firefox by assigning it, which React does not notice. This makes the browser insert it. */
function insertTextNatively() {
  const insert = (text) => void document.execCommand("insertText", false, text);
  Object.defineProperty(window, "__pw_bidiInsertText", { get: () => insert, set() {} });
}

// The hash of "body {}", a style sheet that Playwright adds for a screenshot in Firefox.
const screenshotStyle = "sha256-YjaKGiklmzC6wjXA513HAMmzus8VE61XCOT+SmwNZWA=";

export const test = base.extend({
  /** weir dev with the project in testdata/shop. */
  shop: [
    // eslint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern
    async ({}, use) => {
      const site = new Site();
      await startShop(site)
        .then(() => use(site))
        .finally(() => site.close());
    },
    { scope: "worker" },
  ],

  /** An empty folder, for a test that starts servers of its own. */
  // eslint-disable-next-line no-empty-pattern
  site: async ({}, use) => {
    const site = new Site();
    await use(site);
    await site.close();
  },

  /** No test may cause a script error, a violation of the Content-Security-Policy, or a request to another host. */
  page: async ({ page, browserName }, use) => {
    if (browserName === "firefox") await page.addInitScript(insertTextNatively);
    const faults = [];
    page.on("pageerror", (error) => error.message.includes(screenshotStyle) || faults.push(error.stack));
    page.on(
      "console",
      (message) =>
        message.type() === "error" &&
        !message.text().startsWith("Failed to load resource") &&
        faults.push(message.text()),
    );
    page.on(
      "request",
      (request) =>
        new URL(request.url()).hostname !== "127.0.0.1" &&
        !request.url().startsWith("blob:") &&
        faults.push(`request to ${request.url()}`),
    );
    await use(page);
    expect(faults).toEqual([]);
  },

  /** Opens Home as an admin, and is a function that clicks and counts. The clicks are printed when the test ends. */
  click: async ({ page, shop }, use, { title }) => {
    await logIn(page, shop, "admin");
    const clicks = [];
    const click = async (target) => {
      clicks.push(((await target.getAttribute("aria-label")) ?? (await target.innerText())).split("\n")[0].trim());
      await target.click();
    };
    click.count = () => clicks.length;
    await use(click);
    console.log(`      ${title}: ${["Home", ...clicks].join(" → ")} (${clicks.length})`);
  },
});

export async function logIn(page, site, role, view = "") {
  const response = await page.request.post(`${site.url}/session`, {
    headers: { Authorization: `Bearer ${site.tokens[role]}` },
  });
  expect(response.ok()).toBe(true);
  await page.goto(`${site.url}/#${view}`);
}

export const link = (within, name) => within.getByRole("link", { name, exact: typeof name === "string" });
export const button = (within, name) => within.getByRole("button", { name, exact: typeof name === "string" });
export const table = (within, name) => within.getByRole("table", { name, exact: true });
export const section = (page, name) => link(page.getByRole("navigation", { name: "Sections" }), name);
export const tab = (page, name) => page.getByRole("navigation", { name: "Views" }).getByRole("link", { name });
export const dialog = (page) => page.getByRole("dialog");
