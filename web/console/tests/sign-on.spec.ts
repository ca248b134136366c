import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { button, expect, test as base } from "./fixtures";
import { clientSecret, startProvider } from "./provider";
import { freeAddress, Site } from "./weir";

const secret = "the secret of the cluster with single sign-on";
const accounts = {
  anna: { email: "anna@example.com", groups: ["ops", "staff"] },
  successor: { email: "anna@example.com", groups: ["staff"] },
  guest: { email: "guest@example.com", groups: [] },
};

const test = base.extend({
  /** Three job managers with single sign-on. Users reach the last one, which is a follower at first. */
  company: [
    // eslint-disable-next-line no-empty-pattern
    async ({}, use) => {
      const site = new Site();
      const addresses = [await freeAddress(), await freeAddress(), await freeAddress()];
      const consoleURL = `http://${addresses[2]}/`;
      site.provider = await startProvider(consoleURL, accounts);
      const config = {
        "secret-file": "secret",
        "oidc-issuer": site.provider.url,
        "oidc-client-id": "weir",
        "oidc-client-secret-file": "client-secret",
        "oidc-console-url": consoleURL,
        "oidc-role": ["operator=ops", "viewer=staff"],
      };
      const files = { secret, "client-secret": clientSecret, "jm.yaml": JSON.stringify(config) };
      for (const [name, text] of Object.entries(files)) writeFileSync(join(site.folder, name), text, { mode: 0o600 });
      Object.assign(site.env, { WEIR_TOKEN: secret, HOME: site.folder, XDG_CONFIG_HOME: site.folder });
      try {
        const flags = { managers: ["--config", "jm.yaml"], worker: ["--secret-file", "secret"] };
        site.managers = await site.startCluster(3, { addresses, ...flags });
        delete site.env.WEIR_TOKEN;
        await use(site);
      } finally {
        site.provider.close();
        await site.close();
      }
    },
    { scope: "worker" },
  ],
});

async function goToProvider(page, site, view = "") {
  await page.goto("about:blank");
  await page.context().clearCookies();
  await page.goto(`${site.url}/#${view}`);
  await button(page, "Log in with single sign-on").click();
}

async function answerProvider(page, subject) {
  await page.locator("[name=login]").fill(subject);
  await page.locator("[name=password]").fill("any");
  await button(page, "Sign-in").click();
  await button(page, "Continue").click();
}

async function signOn(page, site, subject, view) {
  await goToProvider(page, site, view);
  await answerProvider(page, subject);
}

async function sessionOf(page) {
  await expect(button(page, "Log out")).toBeVisible();
  return (await page.context().cookies()).find(({ name }) => name.startsWith("weir_session")).value;
}

const ask = (site, path, session, headers) =>
  fetch(site.url + path, { headers: { Authorization: `Bearer ${session}`, ...headers } });
const me = async (site, session) => (await ask(site, "/me", session)).json();

test("single sign-on keeps the link, and a logout ends open streams @long", async ({ page, company }) => {
  await signOn(page, company, "anna", "cluster");
  const session = await sessionOf(page);
  await expect(page).toHaveURL(`${company.url}/#cluster`);
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Cluster");
  expect(await page.evaluate(() => [document.cookie, sessionStorage.length])).toEqual(["", 0]);
  expect(await me(company, session)).toMatchObject({ role: "operator", groups: accounts.anna.groups });
  expect(company.run(["audit", "--token", secret])).toContain("anna@example.com");

  const stream = await ask(company, "/events", session, { Accept: "text/event-stream" });
  expect(stream.status).toBe(200);
  await button(page, "Log out").click();
  await stream.text();
  expect((await me(company, session)).code).toBe("unauthenticated");
});

test("expired and foreign ID tokens, and users without a role, are refused @long", async ({ page, company }) => {
  for (const [subject, change, reason] of [
    ["anna", { exp: 1 }, "expired"],
    ["anna", { aud: "wiki" }, "expected audience"],
    ["anna", { iss: `${company.provider.url}/other` }, "different provider"],
    ["anna", { sub: "guest" }, "another user"],
    ["guest", {}, "has a role"],
  ]) {
    company.provider.change = change;
    await signOn(page, company, subject);
    await expect(page.getByRole("alert")).toContainText(reason);
  }
  await page.goto(`${company.url}/?code=x&state=y`);
  await expect(page.getByRole("alert")).toContainText("did not begin in this tab");

  await signOn(page, company, "anna"); // the control: a token that is signed again without a change is accepted
  await sessionOf(page);
  delete company.provider.change;
});

test("a new user with an old name is somebody else, and can be revoked @long", async ({ page, company }) => {
  await signOn(page, company, "anna");
  const anna = await me(company, await sessionOf(page));
  await signOn(page, company, "successor");
  const successor = await me(company, await sessionOf(page));
  expect(successor).toMatchObject({ name: anna.name, role: "viewer" });
  expect(successor.id).not.toBe(anna.id);
  company.run(["token", "revoke", anna.name, "--token", secret]);
  await expect(page.getByText("Your session has ended")).toBeVisible();
});

test("weir login serves commands and SQL until weir logout @long", async ({ page, company }) => {
  expect(() => company.run(["list"])).toThrow("weir login");
  const login = company.start(["login", "--no-browser"], company.env);
  await login.says(/log in at \S+\n/);
  await page.goto(/log in at (\S+)/.exec(login.output())[1]);
  await answerProvider(page, "anna");
  await login.says("logged in as anna@example.com with the role operator");
  expect(company.run(["list"])).toContain("JOB");
  expect(company.run(["sql", "SELECT 6 * 7"])).toContain("42");
  expect(() => company.run(["list", "--job-manager", company.managers[1].rest])).toThrow("asks who you are");

  const session = company.run(["login", "--print", "--no-browser"]).trim();
  expect((await me(company, session)).name).toBe("anna@example.com");
  company.run(["logout"]);
  expect(() => company.run(["list", "--token", session])).toThrow("logged out");
});

// This is the last test, because it kills a job manager.
test("the next leader knows the sessions, and finishes a login that has begun @long", async ({ page, company }) => {
  await signOn(page, company, "anna");
  const ended = await sessionOf(page);
  await button(page, "Log out").click();
  await button(page, "Log in with single sign-on").click(); // the provider still knows her
  const open = await sessionOf(page);
  await goToProvider(page, company);
  company.managers[0].server.kill("SIGKILL");
  await once(company.managers[0].server, "exit");
  await expect.poll(async () => (await me(company, open)).role).toBe("operator");
  expect((await me(company, ended)).code).toBe("unauthenticated");
  await answerProvider(page, "anna");
  await sessionOf(page);
});
