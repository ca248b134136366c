// Every view passes axe in both themes, and fits a desktop and a phone. The long form keeps screenshots of all.
import { expect, logIn, test } from "./fixtures";
import { open, overflow, seriousFindings, views } from "./views";

const short = ["home", "job", "table", "sql", "dag", "replay", "canvas"];
const screenshots = process.env.WEIR_SCREENSHOTS ?? "test-results/screenshots";
const pathOf = (name) => `${screenshots}/${test.info().project.name === "firefox" ? "firefox/" : ""}${name}.png`;

/** Changes the system's color scheme. Firefox cannot emulate one, so there the theme is chosen as by another tab. */
async function setScheme(page, colorScheme) {
  if (test.info().project.name !== "firefox") await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
  else
    await page.evaluate((theme) => {
      localStorage.setItem("weir.theme", theme);
      dispatchEvent(new StorageEvent("storage"));
    }, colorScheme);
  await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
}

/** Returns the column names that are cut, and the buttons that are out of view until their table is scrolled. */
const cutInTables = (page) =>
  page.evaluate(() => {
    const right = (element) => element.getBoundingClientRect().right;
    const names = [...document.querySelectorAll(".grid th .name")].filter((n) => n.scrollWidth > n.clientWidth);
    const buttons = [...document.querySelectorAll("td.action button")].filter(
      (b) => right(b) > right(b.closest(".scroll")),
    );
    return [...names, ...buttons].map((element) => element.textContent);
  });

for (const view of views) {
  const [name] = view;
  test(`${name} is accessible and fits${short.includes(name) ? "" : " @long"}`, async ({ page, shop }) => {
    await logIn(page, shop, "admin");
    await open(page, shop, view);
    for (const colorScheme of ["dark", "light"]) {
      await setScheme(page, colorScheme);
      expect.soft(await seriousFindings(page), colorScheme).toEqual([]);
      await page.screenshot({ path: pathOf(`${name}-${colorScheme}`) });
    }
    expect(await overflow(page)).toBe(0);
    expect(await cutInTables(page)).toEqual([]);
    await page.setViewportSize({ width: 390, height: 844 });
    await expect.poll(() => overflow(page)).toBe(0);
    await page.screenshot({ path: pathOf(`${name}-phone`), fullPage: true });
  });
}

test("the login is accessible, and axe notices a fault", async ({ page, shop }) => {
  await page.goto(shop.url);
  await expect(page.getByLabel("Access token")).toBeFocused();
  for (const colorScheme of ["dark", "light"]) {
    await setScheme(page, colorScheme);
    expect(await seriousFindings(page)).toEqual([]);
  }
  await page.screenshot({ path: pathOf("login-light") });
  await page.locator("h1").evaluate((heading) => (heading.style.color = "#eee"));
  expect(await seriousFindings(page)).toHaveLength(1);
});

test("the keyboard alone finds a job and opens and closes an action", async ({ page, shop }) => {
  await logIn(page, shop, "admin");
  await expect(page.getByRole("heading", { name: "Lineage" })).toBeVisible();
  await page.keyboard.press("Control+k");
  await expect(page.getByRole("combobox")).toBeFocused();
  await page.keyboard.type("job visits");
  await expect(page.getByRole("option")).toHaveCount(1);
  await page.keyboard.press("Enter");
  const savepoint = page.getByRole("button", { name: "Savepoint" });
  await expect(savepoint).toBeVisible();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("dialog")).toContainText("weir savepoint visits");
  await page.keyboard.press("Escape");
  await expect(savepoint).toBeFocused();
});
