"use strict";
// Plays browser, cluster and user for the scripts of the page, which comes on standard input.
const assert = require("node:assert"), vm = require("node:vm");

// As much of a browser's document as the page uses. Markup is kept apart from text.
class Node {
  constructor(tag, text = "") { Object.assign(this, {tag, data: text, attributes: {}, events: {}, childNodes: [], markup: "", value: ""}); }
  setAttribute(k, v) { this.attributes[k] = String(v); if (k === "value") this.value = String(v); }
  addEventListener(k, f) { this.events[k] = f; }
  append(...all) { for (const x of all) { const n = x instanceof Node ? x : new Node("#text", String(x)); n.parent = this; this.childNodes.push(n); } }
  replaceChildren(...all) { for (const x of this.childNodes) x.parent = undefined; this.childNodes = []; this.markup = ""; this.append(...all); }
  set textContent(s) { this.replaceChildren(...(s === "" ? [] : [s])); }
  get textContent() { return this.data + this.childNodes.map(x => x.textContent).join(""); }
  set innerHTML(s) { this.replaceChildren(); this.markup = s; }
  get isConnected() { return this === main || Boolean(this.parent?.isConnected); }
  get all() { return [this, ...this.childNodes.flatMap(x => x.all)]; }
  get firstChild() { return this.childNodes[0]; }
  scrollIntoView() {}
  focus() {}
}
const main = new Node("main"), when = new Node("span"), form = {};
const document = {
  createElement: tag => new Node(tag), createElementNS: (_, tag) => new Node(tag),
  querySelector: what => what === "main" ? main : form,
  getElementById: id => id === "when" ? when : main.all.find(x => x.attributes.id === id),
};

// The cluster: a DAG whose texts are markup, which only those with a token may see.
const nasty = "<img src=x onerror=alert(1)>", asked = [];
const task = (name, phase, more) => ({task: name, phase, ...more});
const dag = {dag: "nightly", description: nasty, schedule: "0 2 * * *", parameters: {shop: "all", least: "5"}, next: "2026-12-25T02:00:00Z", tasks: [{task: "load"}, {task: "check", after: ["load"]}],
  grid: [{run: "manual-1", phase: "failed", tasks: [task("load", "failed"), task("check", "upstream_failed")]}]};
const run = {dag: "nightly", run: "manual-1", kind: "manual", phase: "failed", day: "2026-12-24", began: "2026-12-24T02:00:00Z", ended: "2026-12-24T02:01:00Z",
  tasks: [task("load", "failed", {try: 2, reason: nasty, tries: [{try: 1, began_us: 0, ended_us: 3e6, reason: nasty}]}), task("check", "upstream_failed", {after: ["load"]})]};
const jobs = [], edge = {from: nasty, to: "sink"};
const job = {id: "job-1", pipeline: "flow", phase: "running", plan: {graph: {operators: [{name: nasty, kind: "source"}, {name: "sink", kind: "sink"}], edges: [edge]}},
  edges: [{...edge, chained: true, rows_per_second: 7, rows_waiting: 1024, backpressured: 1, waits_for: nasty}]};
const log = ["", "first\n", nasty];
function answer(path, {method = "GET", body, headers = {}} = {}) {
  const reply = (status, said, more = {}) => ({ok: status < 400, status, json: async () => said, text: async () => said, headers: new Map(Object.entries(more))});
  if (headers.Authorization !== "Bearer good") return reply(401, {errors: ["a token is missing: say one"]});
  if (method !== "GET") asked.push(`${method} ${path} ${body}`);
  const after = new URL(path, "http://weir").searchParams.get("after");
  switch (method + " " + path.split("?")[0]) {
    case "GET /jobs": return reply(200, {jobs});
    case "GET /taskmanagers": return reply(200, {taskmanagers: [{id: "a", address: "a:6121", load: .5}, {id: nasty, address: nasty}]});
    case `POST /jobs/job-1/edges/${encodeURIComponent(nasty)}/sink/sample`: return reply(200, {rows: [`{"name":"${nasty}"}`]});
    case "GET /history": return reply(200, {events: new URL(path, "http://weir").searchParams.get("of") === "silver.orders" ? [{at: "2026-12-24T02:00:00Z", kind: "table", name: "silver.orders", id: "7", what: "WRITE", by: nasty, text: "5 rows"}] : []});
    case "GET /dags": return reply(200, {dags: [dag, {dag: "other", schedule: "when asked", paused: true}]});
    case "GET /dags/nightly": return reply(200, dag);
    case "GET /dags/nightly/runs/manual-1": return reply(200, run);
    case "POST /dags/nightly/runs": return reply(200, {run: "manual-1"});
    case "GET /dags/nightly/runs/manual-1/tasks/load/log": return reply(200, log[Number(after) + 1] ?? "", {"Weir-After": String(Number(after) + 1), "Weir-Over": String(after === "2")});
  }
  return reply(400, {errors: [`nobody wants ${method} ${path}`]});
}

const stored = {}, location = {hash: "#dags"};
const window = vm.createContext({document, location, fetch: async (...of) => answer(...of), confirm: () => true, setTimeout: f => setImmediate(f),
  sessionStorage: {getItem: k => stored[k], setItem: (k, v) => stored[k] = v}});
window.window = window;

// until waits for something to be on the page.
async function until(what, is) {
  for (let i = 0; i < 2000; i++) {
    if (is()) return;
    await new Promise(setImmediate);
  }
  assert.fail(`${what} is not there: ${when.textContent}\n${main.markup}${main.textContent}`);
}
const sees = text => until(text, () => main.textContent.includes(text));
const click = id => { const e = document.getElementById(id); assert(e, `no button ${id}`); return e.events.click(); };

async function use() {
  await until("a form for a token", () => main.markup.includes("a token is missing") && form.onsubmit);
  form.onsubmit({preventDefault() {}, target: {token: {value: "good"}}});
  await sees(nasty);
  assert.deepEqual(main.all.filter(x => x.attributes.class?.startsWith("state") && x.attributes.title.includes(" in ")).map(x => x.textContent + " " + x.attributes.title),
    ["✕ load in manual-1: failed", "↑ check in manual-1: upstream failed"]);
  await click("Resume /dags/other");
  await click("Run /dags/nightly/runs");
  assert.deepEqual(asked.splice(0), ['PATCH /dags/other {"paused":false}', "POST /dags/nightly/runs {}"]);
  assert.equal(location.hash, "#dags/nightly/manual-1");
  await sees("Run manual-1");
  document.getElementById("parameter shop").value = nasty;
  await click("Run with these /dags/nightly/runs");
  assert.deepEqual(asked.splice(0), [`POST /dags/nightly/runs {"day":"","parameters":{"shop":"${nasty}"}}`]);
  assert(main.all.some(x => x.tag === "svg"), "a run has a graph");
  await click("Run again what failed /dags/nightly/runs/manual-1/clear");
  assert.deepEqual(asked, ["POST /dags/nightly/runs/manual-1/clear {}"]);
  click("log load 1");
  await sees("first\n" + nasty);
  assert(!main.all.some(x => x.markup), "what users wrote became markup");
  location.hash = "#dags/nightly/none";
  await sees("nobody wants GET /dags/nightly/runs/none");
  location.hash = "#history/silver.orders";
  await sees("5 rows");
  assert(main.textContent.includes(nasty) && !main.all.some(x => x.markup), "what users wrote became markup in the history");
  location.hash = "#history";
  await sees("Nothing has happened yet");
  location.hash = "";
  await until("the page of jobs", () => main.markup.includes("No jobs yet"));
  await until("a task manager", () => main.markup.includes("<td>a:6121</td><td>0.50</td>"));
  jobs.push({...job, handovers: [{at_us: 6e7, what: "rescaled", text: "from parallelism 2 to 4"}],
    task_managers: [{node: "a", slots: 1, subtasks: 3}, {node: nasty, slots: 0, subtasks: 0, why_none: "it is drained" + nasty}]});
  await until("where it runs", () => main.markup.includes("<b>a</b> has 3 subtasks in 1 slot<") && main.markup.includes("has none of it: it is drained"));
  await until("a rescale", () => main.markup.includes("1970-01-01 00:01:00 rescaled from parallelism 2 to 4"));
  await until("an edge", () => ["7/s", "1024 wait", "held 100%"].every(x => main.markup.includes(">" + x + "<")));
  document.onclick({preventDefault() {}, target: {closest: () => ({dataset: {edge: JSON.stringify(["job-1", nasty, "sink"])}})}});
  await until("a row", () => main.markup.includes("{&quot;name&quot;:&quot;&lt;img"));
  assert(!main.markup.includes("<img"), "what users wrote became markup");
}

let html = "";
process.stdin.on("data", x => html += x).on("end", () => {
  for (const [, script] of html.matchAll(/<script>([^]*?)<\/script>/g)) vm.runInContext(script, window);
  use().then(() => process.exit(0), e => { console.error(e.message); process.exit(1); });
});
