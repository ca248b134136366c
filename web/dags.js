"use strict";
// The DAGs of the page, at #dags, #dags/DAG and #dags/DAG/RUN. What users wrote becomes text, never markup.

// The states of tasks and runs, each with a sign for those who do not tell colours apart.
const signs = {success: "✓", failed: "✕", upstream_failed: "↑", running: "▶", retrying: "↻", ready: "○", waiting: "·", skipped: "–", cancelled: "■"};
const word = state => state === "ready" ? "waits for a place" : state === "waiting" ? "waits for tasks" : state === "retrying" ? "begins again" : state.replace("_", " ");
const utc = t => t ? t.slice(0, 16).replace("T", " ") : "";
const took = (from, to) => { const s = Math.round((to - from) / 1000); return s < 100 ? s + " s" : s < 6000 ? Math.round(s / 60) + " min" : (s / 3600).toFixed(1) + " h"; };
const dagPath = (...parts) => "/dags/" + parts.map(encodeURIComponent).join("/");

// An element with attributes and what is in it. Functions listen.
function element(name, attributes, ...inside) {
  const svg = ["svg", "g", "path", "rect", "text", "title"].includes(name), e = svg ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
  for (const [k, v] of Object.entries(attributes)) typeof v === "function" ? e.addEventListener(k, v) : e.setAttribute(k, v);
  e.append(...inside.flat(2).filter(x => x !== undefined && x !== ""));
  return e;
}

const square = (state, name) => element("span", {class: "state " + state, title: name + ": " + word(state)}, signs[state] ?? "?");
const badge = state => element("span", {class: "badge"}, square(state, "state"), " " + word(state));

const note = element("p", {class: "error", role: "alert"}), body = element("div", {}), logs = element("section", {"aria-label": "log"});
const part = element("input", {type: "search", placeholder: "Part of a name", "aria-label": "Part of a name", input: () => wake()});
const legend = element("p", {class: "legend"}, Object.keys(signs).map(badge));
const dagsView = element("div", {}, element("section", {}, element("h2", {}, element("a", {href: "#dags"}, "DAGs"), " ", part), legend, note), body, logs);

// A button that changes something. A refusal is shown.
function action(text, method, path, request, sure) {
  return element("button", {id: text + " " + path, click: async () => {
    if (sure && !confirm(sure)) return;
    try {
      const answer = await ask(path, {method, body: JSON.stringify(request)}), said = await answer.json();
      note.textContent = answer.ok ? "" : said.errors[0];
      if (said.run) location.hash = "#" + path.slice(1).replace(/\/runs$/, "/") + encodeURIComponent(said.run);
    } catch (e) {
      note.textContent = "It is not known whether this was done: " + e.message;
    }
    wake();
  }}, text);
}

// The newest runs of a DAG as columns, the newest on the right, with a square for each task.
const runGrid = dag => element("div", {class: "grid"}, (dag.grid ?? []).slice().reverse().map(run =>
  element("a", {href: "#dags/" + encodeURIComponent(dag.dag) + "/" + encodeURIComponent(run.run), "aria-label": `run ${run.run}: ${word(run.phase)}`},
    run.tasks.slice(0, 200).map(t => square(t.phase, `${t.task} in ${run.run}`)), run.tasks.length > 200 ? "…" : "")));

function dagRow(dag) {
  return element("tr", {},
    element("td", {}, element("a", {href: "#dags/" + encodeURIComponent(dag.dag)}, dag.dag), element("div", {class: "dim"}, dag.description ?? "")),
    element("td", {}, dag.schedule), element("td", {}, dag.paused ? "paused" : utc(dag.next) || "–"), element("td", {}, runGrid(dag)),
    element("td", {}, action("Run", "POST", dagPath(dag.dag, "runs"), {}), " ", action(dag.paused ? "Resume" : "Pause", "PATCH", dagPath(dag.dag), {paused: !dag.paused})));
}

// What a run is to be for. It stays as it is filled in, whatever the DAG does meanwhile.
const forms = {};
function runForm(dag) {
  const fields = Object.entries(dag.parameters ?? {}), key = JSON.stringify([dag.dag, fields]);
  if (forms[key]) return forms[key];
  const day = element("input", {type: "date"}), inputs = fields.map(([name, value]) => [name, value, element("input", {value, id: "parameter " + name})]);
  const request = {get day() { return day.value; }, get parameters() { return Object.fromEntries(inputs.filter(([, value, i]) => i.value !== value).map(([name, , i]) => [name, i.value])); }};
  return forms[key] = element("p", {}, element("label", {}, "Day ", day), inputs.map(([name, , i]) => element("label", {}, " " + name + " ", i)), " ", action("Run with these", "POST", dagPath(dag.dag, "runs"), request));
}

const table = (heads, rows) => element("table", {class: "dags"}, element("thead", {}, element("tr", {}, heads.map(h => element("th", {}, h)))), element("tbody", {}, rows));
const dagTable = dags => table(["DAG", "schedule", "next run, UTC", "newest runs", ""], dags.map(dagRow));

// Tasks in columns by how many are before them, with lines from those that they wait for.
function taskGraph(tasks) {
  const w = 164, h = 26, gx = 32, gy = 10, at = {}, rows = [];
  for (const t of tasks) {
    const column = Math.max(0, ...(t.after ?? []).map(b => at[b].column + 1));
    rows[column] = (rows[column] ?? 0) + 1;
    at[t.task] = {column, x: column * (w + gx) + 1, y: (rows[column] - 1) * (h + gy) + 1};
  }
  const lines = tasks.flatMap(t => (t.after ?? []).map(b => {
    const x1 = at[b].x + w, y1 = at[b].y + h / 2, x2 = at[t.task].x, y2 = at[t.task].y + h / 2, mid = x2 - gx / 2;
    return element("path", {d: `M${x1},${y1} H${x2 - gx} C${mid},${y1} ${mid},${y2} ${x2},${y2}`});
  }));
  const boxes = tasks.map(t => element("g", {transform: `translate(${at[t.task].x},${at[t.task].y})`}, element("title", {}, t.task + (t.phase ? ": " + word(t.phase) : "")),
    element("rect", {width: w, height: h, rx: 5, class: "box " + (t.phase ?? "")}), element("text", {x: 8, y: 17}, (signs[t.phase] ?? "") + " " + (t.task.length > 22 ? t.task.slice(0, 21) + "…" : t.task))));
  return element("svg", {width: rows.length * (w + gx) - gx + 2, height: Math.max(...rows) * (h + gy) - gy + 2, role: "img", "aria-label": "tasks and what they wait for"}, lines, boxes);
}

function taskRow(run, t) {
  const name = t.task + (t.item ? " " + t.item : ""), over = t.tries ?? [];
  const tries = over.map(x => ({n: x.try, says: took(x.began_us / 1000, x.ended_us / 1000) + (x.node ? " on " + x.node : "") + (x.reason ? ": " + x.reason : "")}));
  if (t.try && !over.some(x => x.try === t.try)) tries.push({n: t.try, says: "since " + utc(t.since) + (t.node ? " on " + t.node : "")});
  return element("tr", {},
    element("td", {}, name), element("td", {}, badge(t.phase)), element("td", {}, (t.after ?? []).join(", ")),
    element("td", {}, tries.map(x => [element("button", {id: `log ${name} ${x.n}`, title: x.says, "aria-label": `log of ${name}, try ${x.n}`,
      click: () => follow(`${name}, try ${x.n}`, dagPath(run.dag, "runs", run.run, "tasks", t.task, "log") + `?try=${x.n}&item=${t.item ?? 0}`)}, "log " + x.n), " "])),
    element("td", {class: "reason"}, t.reason ?? "", t.phase === "retrying" ? ` (again at ${utc(t.due)})` : ""));
}

function runCard(run) {
  const path = dagPath(run.dag, "runs", run.run), tasks = run.tasks.filter(t => !t.item);
  return element("section", {}, element("h2", {}, "Run " + run.run + " ", badge(run.phase), " ",
      element("small", {}, `${run.kind}, day ${run.day}, began ${utc(run.began)}${run.ended ? ", took " + took(Date.parse(run.began), Date.parse(run.ended)) : ""} `),
      run.phase === "running" ? action("Cancel", "POST", path + "/cancel", {}, `End run ${run.run} and the tasks that run?`) : "",
      run.tasks.some(t => t.phase === "failed" || t.phase === "cancelled") ? action("Run again what failed", "POST", path + "/clear", {}) : ""),
    tasks.length <= 300 ? taskGraph(tasks) : "", table(["task", "state", "waits for", "tries", ""], run.tasks.map(t => taskRow(run, t))));
}

// Shows a log while it is written.
let followed;
async function follow(name, path) {
  const mine = followed = {}, text = element("pre", {tabindex: 0}), end = element("small", {}, "is being written");
  const close = () => { followed = undefined; logs.replaceChildren(); };
  logs.replaceChildren(element("h2", {}, "Log of " + name + " ", end, " ", element("button", {click: close}, "Close")), text);
  logs.scrollIntoView({block: "nearest"});
  for (let after = "", size = 0; followed === mine;) {
    let more = "", over = false;
    if (logs.isConnected) try {
      const answer = await ask(path + "&after=" + encodeURIComponent(after));
      more = await answer.text();
      if (followed !== mine) return;
      if (!answer.ok) { end.textContent = JSON.parse(more).errors[0]; return; }
      after = answer.headers.get("Weir-After");
      over = answer.headers.get("Weir-Over") === "true";
    } catch (e) {
      end.textContent = "no answer: " + e.message;
    }
    if (more) {
      const low = text.scrollHeight - text.scrollTop - text.clientHeight < 30;
      text.append(more);
      for (size += more.length; size > 4e6 && text.childNodes.length > 1;) { size -= text.firstChild.length; text.firstChild.remove(); } // a browser does not hold all of an endless one
      if (low) text.scrollTop = text.scrollHeight;
    } else if (over) {
      end.textContent = size ? "" : "It printed nothing.";
      return;
    } else {
      await new Promise(go => setTimeout(go, 1000));
    }
  }
}

// Shows what the address names. What has not changed stays, so that nobody loses his place.
let shownAt, shownText;
async function showDAGs() {
  const at = location.hash, [, dag, run] = at.slice(1).split("/").map(decodeURIComponent);
  let seen;
  if (dag) {
    seen = {dag: await get(dagPath(dag) + "?grid=25")};
    if (run || seen.dag.grid) seen.run = await get(dagPath(dag, "runs", run || "last")).catch(e => ({missing: e.message}));
  } else {
    const {dags} = await get("/dags?grid=12"), wanted = dags.filter(d => d.dag.toLowerCase().includes(part.value.trim().toLowerCase()));
    seen = {dags: wanted.slice(0, 100), more: wanted.length - 100, all: dags.length};
  }
  if (location.hash !== at) return;
  if (!dagsView.isConnected) document.querySelector("main").replaceChildren(dagsView);
  if (at !== shownAt) { followed = undefined; logs.replaceChildren(); note.textContent = ""; }
  const text = JSON.stringify(seen);
  if (at === shownAt && text === shownText) return;
  shownAt = at;
  shownText = text;
  part.hidden = Boolean(dag);
  const focus = document.activeElement?.id;
  if (!dag) {
    body.replaceChildren(element("section", {}, seen.all ? dagTable(seen.dags) : element("p", {}, "No DAGs yet: ", element("code", {}, "weir dag submit FILE")),
      seen.more > 0 ? element("p", {}, `${seen.more} more: write a part of their names above.`) : ""));
  } else {
    body.replaceChildren(element("section", {}, dagTable([seen.dag]), runForm(seen.dag), seen.run ? "" : taskGraph(seen.dag.tasks)),
      !seen.run ? "" : seen.run.missing ? element("section", {class: "error"}, seen.run.missing) : runCard(seen.run));
  }
  if (focus) document.getElementById(focus)?.focus();
}
