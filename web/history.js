"use strict";
// What jobs, DAGs and tables did, at #history and #history/NAME. It uses the helpers of dags.js.
const aboutWhom = element("input", {type: "search", placeholder: "Job, DAG or table", "aria-label": "Job, DAG or table", change: () => { location.hash = "#history" + (aboutWhom.value.trim() ? "/" + encodeURIComponent(aboutWhom.value.trim()) : ""); }});
const events = element("div", {class: "events"}), historyView = element("section", {}, element("h2", {}, "History ", aboutWhom), events);

// Who is named has a history of his own, and a run its page.
const whose = name => name ? element("a", {href: "#history/" + encodeURIComponent(name)}, name) : "";
const place = e => e.kind === "run" || e.kind === "task" ? element("a", {href: "#dags/" + encodeURIComponent(e.name.split("/")[0]) + "/" + encodeURIComponent(e.id)}, e.id) : e.id ?? "";

let historyOf, historyText;
async function showHistory() {
  const at = location.hash, of = decodeURIComponent(at.split("/").slice(1).join("/"));
  const seen = await get("/history?limit=200&of=" + encodeURIComponent(of)), text = JSON.stringify(seen);
  if (location.hash !== at) return;
  if (!historyView.isConnected) document.querySelector("main").replaceChildren(historyView);
  if (at !== historyOf) aboutWhom.value = of;
  if (at === historyOf && text === historyText) return;
  historyOf = at;
  historyText = text;
  events.replaceChildren(...(seen.wrong ?? []).map(w => element("p", {class: "error"}, w)), seen.events.length
    ? table(["at, UTC", "", "name", "", "what", "by", ""], seen.events.map(e => element("tr", {}, [e.at.slice(0, 19).replace("T", " "), e.kind, whose(e.name), place(e), e.what, whose(e.by), element("div", {class: "reason"}, e.text ?? "")].map(x => element("td", {}, x)))))
    : element("p", {}, of ? "Nothing is known of " + of + "." : "Nothing has happened yet."));
}
