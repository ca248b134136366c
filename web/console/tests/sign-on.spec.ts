import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { button, expect, test as base } from "./fixtures";
import { clientSecret, startProvider } from "./provider";
import { freeAddress, Site } from "./weir";

const secret = "the secret of the cluster with single sign-on";
const accounts = {
  anna: { email: "anna@example.com", groups: ["ops", "staff"] },
  predecessor: { email: "pat@example.com", groups: ["ops", "staff"] },
  successor: { email: "pat@example.com", groups: ["staff"] },
  ben: { email: "ben@example.com", groups: ["ops"] },
  guest: { email: "guest@example.com", groups: [] },
};

const tables = `CREATE TABLE hr.pay AS SELECT 'carl' AS name, 4200 AS salary;
  GRANT SELECT ON TABLE hr.pay TO GROUP staff`;

const test = base.extend({
  /** Three job managers with single sign-on, and a SQL server. Users reach a follower at first. */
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
        site.run(["sql", tables]);
        site.sql = await freeAddress();
        await site.start(["sql", "--listen", site.sql, "--login"], site.env).says("ready");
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

const post = (site, path, session, body) =>
  fetch(site.url + path, {
    method: "POST",
    headers: { Authorization: `Bearer ${session}` },
    body: JSON.stringify(body),
  });

async function connect(site, password) {
  const [host, port] = site.sql.split(":");
  const client = new pg.Client({ host, port, user: "any", database: "weir", password });
  await client.connect();
  return client;
}

const pay = "SELECT salary FROM hr.pay";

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
  const query = await post(company, "/sql/follow", session, { statements: pay });
  expect(query.status).toBe(200);
  await button(page, "Log out").click();
  await stream.text();
  expect(await query.text()).toContain("logged out");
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
  await signOn(page, company, "predecessor");
  const first = await me(company, await sessionOf(page));
  company.run(["sql", "--token", secret, `CREATE TABLE hr.own (a INT); GRANT SELECT ON hr.own TO "${first.name}"`]);
  const readOwn = (session) => company.run(["sql", "--token", session, "FROM hr.own"]);
  readOwn(await sessionOf(page));
  await signOn(page, company, "successor");
  await expect(page.getByRole("alert")).toContainText("belongs to another account");
  company.run(["token", "revoke", first.name, "--release-name", "--token", secret]);
  await signOn(page, company, "successor");
  const session = await sessionOf(page);
  expect(() => readOwn(session)).toThrow("GRANT SELECT");
  const successor = await me(company, session);
  expect(successor).toMatchObject({ name: first.name, role: "viewer" });
  expect(successor.id).not.toBe(first.id);
  company.run(["token", "revoke", first.name, "--token", secret]);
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
  expect(company.run(["sql", pay])).toContain("4200");
  expect(() => company.run(["list", "--job-manager", company.managers[1].rest])).toThrow("not logged in");

  const session = company.run(["login", "--print", "--no-browser"]).trim();
  expect((await me(company, session)).name).toBe("anna@example.com");
  const client = await connect(company, session);
  expect((await client.query(pay)).rows).toEqual([{ salary: 4200 }]);
  const endless = client.query("SELECT sum(hash(range)) FROM range(1000000000000000)").catch((error) => error);
  const running = () => company.run(["sql", "--token", secret, "-o", "json", "SHOW STATEMENTS"]);
  await expect.poll(running).toContain("hash(range)");
  company.run(["logout"]);
  expect((await endless).message).toContain("logged out");
  await expect(client.query(pay)).rejects.toThrow("logged out");
  await client.end();
  await expect(connect(company, session)).rejects.toThrow("logged out");
  expect(() => company.run(["list", "--token", session])).toThrow("logged out");
});

test("the grant of a group follows the groups of a user's last login @long", async ({ page, company }) => {
  await signOn(page, company, "ben");
  const session = await sessionOf(page);
  const client = await connect(company, session);
  const overSQL = () =>
    client.query(pay).then(
      ({ rows }) => rows[0].salary,
      ({ code }) => code,
    );
  expect(await overSQL()).toBe("42501");
  for (const [groups, status, result] of [
    [["ops", "staff"], 200, 4200],
    [["ops"], 403, "42501"],
  ]) {
    accounts.ben.groups = groups;
    await signOn(page, company, "ben");
    await sessionOf(page);
    expect((await post(company, "/sql", session, { statement: pay })).status).toBe(status);
    await expect.poll(overSQL).toBe(result);
  }
  await client.end();
});

test("the audit log has no secrets and no literals @long", async ({ page, company }) => {
  await signOn(page, company, "anna");
  const session = await sessionOf(page);
  const inLog = await post(company, "/sql", session, { statement: "CREATE TABLE _audit.t (a INT)" });
  expect(inLog.status).toBe(403); // its VACUUM would delete entries
  const token = company.run(["token", "create", "--name", "ci", "--role", "admin", "--token", secret]).trim();
  const rotated = company.run(["token", "rotate", "ci", "--token", token]).trim();
  const [word, number] = ["walnut", "7357735773577"];
  const statements = [
    `CREATE OR REPLACE TABLE hr.notes AS SELECT '${word}' AS a, ${number} AS b /* ${word} */`,
    `SELECT $$${word}$$, E'${word}' FROM hr.notes WHERE a = '${word}' OR b = ${number} -- ${word}`,
    "SELECT a::INT FROM hr.notes", // its error quotes the row
    `SELECT 1 FROM hr.notes WHERE a = '${word}`,
    `FROM '${word}.csv'`,
    `CREATE SECRET (TYPE s3, KEY_ID '${word}', SECRET '${word}')`,
  ];
  const client = await connect(company, token);
  for (const statement of statements) {
    await post(company, "/sql", token, { statement, params: { p: word } });
    await client.query(statement).catch(String);
    await once(company.start(["sql", "--token", token, statement], company.env), "exit");
  }
  await client.query("SELECT b FROM hr.notes WHERE a = $1", [word]);
  for (const [path, body] of [
    ["/databases/hr/tables/notes/lookup", { columns: ["a"], keys: [[word]] }],
    ["/databases/hr/tables/notes/lookup", { columns: ["b"], keys: [[word]] }],
    [`/databases/hr/tables/notes/rows?password=${word}`, { where: `a = '${word}'` }],
    ["/sql/follow", { statements: `SELECT "${word}" FROM hr.missing` }],
    ["/jobs/none/state/get", { key: word }],
    ["/jobs/none/savepoints", { "target-directory": `file://me:${word}@${company.folder}/to?secret_key=${word}` }],
    ["/jobs", { name: "none", params: { password: word } }],
  ]) {
    await post(company, path, token, body);
  }
  company.run(["table", "delete", "hr.notes", "--where", `a = '${word}'`, "--token", token]);
  await client.query("DROP TABLE hr.notes"); // this makes the SQL server write its entries, and a search the job manager
  await client.end();
  const found = company.run(["audit", "--user", "ci", "--object", "hr.notes", "--token", secret]);
  for (const action of ["read", "delete", "drop"]) expect(found).toContain(`${action} TABLE hr.notes`);

  // The control: the word has arrived, and the job manager's own file has it as a key of state.
  expect(readFileSync(join(company.folder, "jm0/audit.log"), "utf8")).toContain(word);
  const stored = readdirSync(join(company.folder, "lake/_audit"), { recursive: true, withFileTypes: true })
    .filter(({ name }) => name.endsWith(".jsonl"))
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name), "utf8"))
    .join("");
  for (const trace of ["/sign-on/finish", "/rotate", "/state/get", "/savepoints", "grant TABLE"])
    expect(stored).toContain(trace);
  for (const planted of [word, number, secret, clientSecret, session, token, rotated])
    expect(stored).not.toContain(planted);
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
