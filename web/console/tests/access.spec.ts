import { createServer } from "node:http";
import { button, expect, logIn, section, table, test } from "./fixtures";
import { views } from "./views";

test("a login keeps the link, hides the token from scripts, and ends with the token", async ({ page, shop }) => {
  const token = shop.tokenOf("operator", "temp");
  await page.goto(`${shop.url}/#jobs/orders`);
  await page.getByLabel("Access token").fill("weir_WRONG");
  await button(page, "Log in").click();
  await expect(page.getByRole("alert")).toContainText("This token is wrong");
  await page.getByLabel("Access token").fill(token);
  await button(page, "Log in").click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("orders");
  expect(await page.evaluate(() => [document.cookie, localStorage.length, sessionStorage.length])).toEqual(["", 0, 0]);
  shop.run(["token", "revoke", "temp"]);
  await expect(page.getByText("Your session has ended")).toBeVisible();
});

test("logging out ends the session", async ({ page, shop }) => {
  await logIn(page, shop, "viewer");
  await button(page, "Log out").click();
  await expect(page.getByLabel("Access token")).toBeVisible();
});

test("a page at another port cannot act for the user", async ({ page, context, shop }) => {
  await logIn(page, shop, "admin");
  const other = createServer((_, response) =>
    response
      .setHeader("Content-Type", "text/html")
      .end(`<form method="post" action="${shop.url}/jobs/orders/stop"><button>Go</button></form>`),
  );
  await new Promise((listening) => other.listen(0, "127.0.0.1", listening));
  const foreign = await context.newPage();
  await foreign.goto(`http://127.0.0.1:${other.address().port}`);
  await foreign.getByRole("button").click();
  await expect(foreign.locator("body")).toContainText("cross_site");
  other.close().closeAllConnections();
  expect((await shop.get("/jobs/orders")).phase).toBe("running");
});

/** An analyst reads only what is theirs or granted. A grant would close the databases to the other tests' users. */
async function giveDatabasesToAnalyst(shop) {
  const { names } = await shop.get("/databases");
  shop.run(["sql", names.map((name) => `ALTER DATABASE "${name}" OWNER TO ada`).join("; ")]);
}

test("an analyst runs queries, and is offered nothing else", async ({ page, shop }) => {
  await giveDatabasesToAnalyst(shop);
  const refused: string[] = [];
  page.on("response", (response) => response.status() === 403 && refused.push(response.url()));
  await logIn(page, shop, "analyst");
  await section(page, "SQL").click();
  await button(page, "gold.revenue").click();
  await button(page, "Run").click();
  await expect(table(page, "Result")).toContainText("south");
  await expect(button(page, /^(Run live|Create a view)$/)).toHaveCount(0);
  expect(refused).toEqual([]);

  const editor = page.getByRole("textbox", { name: "SQL statement" });
  await editor.press("Control+a");
  await editor.press("Backspace");
  await page.keyboard.insertText("DELETE FROM shop.prices");
  await button(page, "Run").click();
  await expect(page.getByText("ada has the role analyst, which may only query")).toBeVisible();
});

const forOperators =
  /^(Savepoint|Rescale|Stop|Run|Backfill|Pause|Clear|Mark success|Mark failed|Look up|Profile for.*|Sample again|Skip the record)$/;
const forSubmitters =
  /^(Submit a job|Upgrade|Restore|Rebuild|Save|Create a view|Fix and replay|Mark as done|Replay all.*|Write a message)$/;
const rows = /North|"free"|refused the file|has no result|written by the tills/i;

// An admin is the negative control: the same walk finds the rows and the buttons.
for (const [role, expected, tag] of [
  ["viewer", [], ""],
  ["analyst", ["rows"], " @long"],
  ["operator", ["operator's buttons", "rows"], " @long"],
  ["admin", ["operator's buttons", "rows", "submitter's buttons"], " @long"],
]) {
  test(`on all views, a user with the role ${role} finds ${expected.join(", ") || "no rows and no actions"}${tag}`, async ({
    page,
    shop,
  }) => {
    if (role === "analyst") await giveDatabasesToAnalyst(shop);
    const found = new Set();
    let waiting = 0;
    const counted = (request) => !/\/(events|log)\b/.test(request.url());
    page.on("request", (request) => counted(request) && waiting++);
    for (const ended of ["requestfinished", "requestfailed"])
      page.on(ended, (request) => counted(request) && waiting--);
    page.on("response", (response) => response.status() === 403 && found.add(`a refusal of ${response.url()}`));
    await logIn(page, shop, role);
    await expect(table(page, "Jobs")).toBeVisible();
    await expect(section(page, "SQL")).toHaveCount(role === "viewer" ? 0 : 1);
    for (const url of new Set(views.map(([, url]) => url))) {
      await page.goto(`${shop.url}/#${url}`);
      await expect.poll(async () => waiting + (await page.locator(".loading").count()), { intervals: [50] }).toBe(0);
      if (rows.test((await page.locator("main").innerText()).replace(/SELECT.*/, ""))) found.add("rows");
      if (!url.startsWith("sql") && (await button(page, forOperators).count())) found.add("operator's buttons");
      if (await button(page, forSubmitters).count()) found.add("submitter's buttons");
    }
    expect([...found].sort()).toEqual(expected);
  });
}
