"use strict";
const $ = (id) => document.getElementById(id);
let token = sessionStorage.getItem("token") || "";

class ApiError extends Error {
  constructor(status, text) { super(text || "HTTP " + status); this.status = status; }
}
async function api(path, options = {}) {
  const headers = Object.assign({}, options.headers);
  if (token) headers["X-Nomad-Token"] = token;
  const answer = await fetch(path, { ...options, headers });
  const text = await answer.text();
  if (!answer.ok) throw new ApiError(answer.status, text);
  return { index: Number(answer.headers.get("X-Nomad-Index") || 0), body: text && /json/.test(answer.headers.get("Content-Type")) ? JSON.parse(text) : text };
}
const send = (method, path, body) => api(path, { method, body: body === undefined ? undefined : JSON.stringify(body) });

// All displayed data is untrusted, so it is inserted only as text.
function el(tag, attributes = {}, ...children) {
  const node = document.createElement(tag);
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith("on")) node.addEventListener(key.slice(2), value);
    else if (value !== undefined && value !== false) node.setAttribute(key, value);
  }
  node.append(...children.filter((child) => child !== null && child !== undefined));
  return node;
}
const tag = (text) => el("span", { class: "tag " + text }, text);
const short = (id) => id.slice(0, 8);
function ago(ms) {
  const s = Math.max(0, (Date.now() - ms) / 1000);
  if (s < 60) return Math.floor(s) + " s ago";
  if (s < 3600) return Math.floor(s / 60) + " min ago";
  if (s < 86400) return Math.floor(s / 3600) + " h ago";
  return Math.floor(s / 86400) + " d ago";
}
const size = (mb) => mb >= 1024 ? (mb / 1024).toFixed(1) + " GiB" : mb + " MiB";

// Explains a denied request. The page asks for a token if it is missing or invalid, and otherwise names the missing
// capability.
async function refused(error, what, right, place) {
  let known = false;
  if (token) {
    try { known = Boolean((await api("/v1/acl/token/self")).body); } catch (other) { known = other.status !== 403 && other.status !== 404; }
  }
  if (known) {
    const text = "Your token cannot read " + what + ": it needs " + right + ". " + error.message.trim();
    if (place) $(place).replaceChildren(el("tr", {}, el("td", { colspan: 6, class: "message bad" }, text)));
    else say(text, false);
    await Promise.race([new Promise((done) => gate.push(done)), sleep(30000)]);
    return;
  }
  $("gate-why").textContent = (token ? "This token is invalid or has expired." : "To see " + what + " in this cluster, enter a token.") + " The token is stored for this tab only.";
  $("gate").hidden = false;
  await new Promise((done) => gate.push(done));
}

// Keeps a list up to date with blocking queries.
async function follow(path, show, what, right, place) {
  let index = 0;
  let pause = 500;
  for (;;) {
    try {
      const mark = path.includes("?") ? "&" : "?";
      const answer = await api(path + mark + "index=" + index + "&wait=60s");
      index = answer.index < index ? 0 : answer.index;
      show(answer.body);
      connected(true);
      pause = 500;
      // Limit the refresh rate on a busy cluster.
      await sleep(250);
    } catch (error) {
      if (error.status === 403) { connected(true); await refused(error, what, right, place); index = 0; continue; }
      connected(false, error);
      await sleep(pause);
      pause = Math.min(pause * 2, 8000);
      index = 0;
    }
  }
}
const sleep = (ms) => new Promise((done) => setTimeout(done, ms));
const gate = [];
function connected(yes, error) {
  $("state").className = yes ? "live" : "lost";
  $("state").textContent = yes ? "live" : "no connection" + (error && error.status ? ": " + error.message : "");
}

// ---- jobs
let jobs = [];
let opened = "";
function counts(job) {
  const sum = { running: 0, starting: 0, complete: 0, failed: 0, queued: 0, lost: 0 };
  for (const group of Object.values((job.JobSummary && job.JobSummary.Summary) || {})) {
    sum.running += group.Running; sum.starting += group.Starting; sum.complete += group.Complete;
    sum.failed += group.Failed; sum.queued += group.Queued; sum.lost += group.Lost;
  }
  const said = Object.entries(sum).filter(([, n]) => n > 0).map(([name, n]) => n + " " + name);
  return said.join(", ") || "none";
}
function drawJobs() {
  $("jobs-count").textContent = jobs.length ? jobs.length : "";
  const rows = [];
  const sorted = [...jobs].sort((a, b) => b.SubmitTime - a.SubmitTime);
  for (const job of sorted) {
    const key = job.Namespace + "\n" + job.ID;
    const toggle = () => { opened = opened === key ? "" : key; drawJobs(); };
    const status = job.Stop ? "stopped" : job.Status;
    const row = el("tr", { class: "row" + (opened === key ? " open" : ""), tabindex: 0, onclick: toggle, onkeydown: (e) => { if (e.key === "Enter") toggle(); } },
      el("td", { class: "mono" }, job.Name === job.ID ? job.ID : job.ID + " (" + job.Name + ")", job.Namespace !== "default" ? el("div", { class: "dim" }, job.Namespace) : null),
      el("td", {}, job.Type), el("td", {}, tag(status)), el("td", {}, counts(job)),
      el("td", { class: "dim" }, ago(job.SubmitTime / 1e6)),
      el("td", { class: "right" }, job.Stop || job.Status === "dead" ? null : el("button", { class: "quiet", onclick: (e) => { e.stopPropagation(); stopJob(job); } }, "Stop")));
    rows.push(row);
    if (opened === key) rows.push(details(job, key));
  }
  if (!rows.length) rows.push(el("tr", {}, el("td", { colspan: 6, class: "dim" }, "No jobs yet. Submit one.")));
  $("jobs").replaceChildren(...rows);
}
const shown = new Map();
function details(job, key) {
  const cell = el("td", { colspan: 6 }, shown.get(key) || el("span", { class: "dim" }, "loading"));
  loadDetails(job, key, cell);
  return el("tr", {}, cell);
}
async function loadDetails(job, key, cell) {
  try {
    const query = "?namespace=" + encodeURIComponent(job.Namespace);
    const path = "/v1/job/" + encodeURIComponent(job.ID);
    const allocs = (await api(path + "/allocations" + query)).body.sort((a, b) => b.CreateIndex - a.CreateIndex).slice(0, 20);
    const box = el("div");
    if (!allocs.length) {
      const evals = (await api(path + "/evaluations" + query)).body.sort((a, b) => b.CreateIndex - a.CreateIndex);
      const blocked = evals.find((e) => e.FailedTGAllocs);
      box.append(el("div", { class: "dim" }, blocked ? "Waiting for capacity: " + whyNot(blocked.FailedTGAllocs) : "No allocations."));
    }
    for (const alloc of allocs) box.append(allocLine(alloc));
    shown.set(key, box);
    cell.replaceChildren(box);
  } catch (error) { cell.replaceChildren(el("span", { class: "message bad" }, error.message)); }
}
function whyNot(groups) {
  return Object.entries(groups).map(([name, metric]) => {
    const reasons = [];
    for (const [what, n] of Object.entries(metric.ConstraintFiltered || {})) reasons.push(n + " node" + (n > 1 ? "s" : "") + " filtered by " + what);
    for (const [what, n] of Object.entries(metric.DimensionExhausted || {})) reasons.push(n + " node" + (n > 1 ? "s" : "") + " without enough " + what);
    return name + ": " + (reasons.join("; ") || (metric.NodesEvaluated ? "no node fits" : "no nodes are available"));
  }).join(". ");
}
function allocLine(alloc) {
  const tasks = Object.keys(alloc.TaskStates || {});
  const output = el("pre", { hidden: true });
  const show = (task, stream) => async (event) => {
    event.stopPropagation();
    output.hidden = false;
    output.textContent = "…";
    try {
      const answer = await api("/v1/client/fs/logs/" + alloc.ID + "?plain=true&origin=end&offset=16384&type=" + stream + "&task=" + encodeURIComponent(task));
      output.textContent = answer.body || "(no output)";
    } catch (error) { output.textContent = error.message; }
    output.scrollTop = output.scrollHeight;
  };
  const failure = firstFailure(alloc);
  const last = (name) => { const events = alloc.TaskStates[name].Events || []; return events.length ? events[events.length - 1].DisplayMessage || events[events.length - 1].Type : ""; };
  return el("div", { style: "padding: .35rem 0", onclick: (e) => e.stopPropagation() },
    tag(alloc.ClientStatus), " ", el("span", { class: "mono" }, short(alloc.ID)), " ", el("span", { class: "dim" }, alloc.TaskGroup + " on " + (alloc.NodeName || short(alloc.NodeID))), " ",
    ...tasks.flatMap((name) => [
      el("span", { class: "dim" }, " " + name + ": " + last(name) + " "),
      el("button", { class: "quiet", onclick: show(name, "stdout") }, "output"), " ",
      el("button", { class: "quiet", onclick: show(name, "stderr") }, "errors"), " ",
    ]), failure ? el("div", { class: "message bad" }, "First failure, task " + failure.task + ": " + failure.text) : null, output);
}
// Returns the earliest event that failed a task. The exit code of a task that was being stopped is ignored.
function firstFailure(alloc) {
  const bad = ["Driver Failure", "Setup Failure", "Failed Validation", "Failed Artifact Download", "Task hook failed"];
  let first = null;
  for (const [task, state] of Object.entries(alloc.TaskStates || {})) {
    let stopped = false;
    for (const event of state.Events || []) {
      const ended = event.Type === "Terminated" && !stopped && (event.ExitCode || event.Signal);
      if (event.FailsTask || bad.includes(event.Type) || ended) {
        if (!first || event.Time < first.time) first = { task, time: event.Time, text: event.Type + ": " + (event.DisplayMessage || event.Message || "") };
        break;
      }
      stopped = stopped || event.Type === "Killing";
    }
  }
  return first;
}
async function stopJob(job) {
  if (!window.confirm("Stop job " + job.ID + " in namespace " + job.Namespace + "? Its allocations will be stopped.")) return;
  try {
    await send("DELETE", "/v1/job/" + encodeURIComponent(job.ID) + "?namespace=" + encodeURIComponent(job.Namespace));
    say("Stopping " + job.ID + ".", true);
  } catch (error) { say(error.message, false); }
}

// ---- nodes and servers
let nodes = [];
let chosenNode = "";
let used = new Map();
function drawNodes() {
  $("nodes-count").textContent = nodes.length ? nodes.length : "";
  const rows = nodes.map((node) => {
    const has = node.NodeResources || {};
    const cpu = (has.Cpu || {}).CpuShares || 0;
    const memory = (has.Memory || {}).MemoryMB || 0;
    const taken = used.get(node.ID) || { cpu: 0, memory: 0 };
    const meter = (part, whole, text) => el("td", {}, text, el("div", { class: "bar", role: "img", "aria-label": Math.round(100 * part / (whole || 1)) + "% used" }, bar(part, whole)));
    const status = node.Drain ? "draining" : node.Status === "ready" && node.SchedulingEligibility !== "eligible" ? "ineligible" : node.Status;
    const drivers = Object.entries(node.Drivers || {}).filter(([, d]) => d.Healthy).map(([name]) => name).sort();
    return el("tr", { class: node.ID === chosenNode ? "open" : "" }, el("td", {}, node.Name, el("div", { class: "mono dim" }, short(node.ID))), el("td", {}, tag(status)), el("td", {}, node.NodePool),
      meter(taken.cpu, cpu, taken.cpu + " / " + cpu + " MHz"), meter(taken.memory, memory, size(taken.memory) + " / " + size(memory)), el("td", { class: "dim" }, drivers.join(", ") || "none"));
  });
  if (!rows.length) rows.push(el("tr", {}, el("td", { colspan: 6, class: "dim" }, "No nodes.")));
  $("nodes").replaceChildren(...rows);
}
function bar(part, whole) {
  const inner = el("i");
  inner.style.width = Math.min(100, 100 * part / (whole || 1)) + "%";
  return inner;
}
function takeAllocs(allocs) {
  used = new Map();
  for (const alloc of allocs) {
    if (["complete", "failed", "lost"].includes(alloc.ClientStatus) || !alloc.AllocatedResources) continue;
    const sum = used.get(alloc.NodeID) || { cpu: 0, memory: 0 };
    for (const task of Object.values(alloc.AllocatedResources.Tasks || {})) {
      const cpu = task.Cpu || {};
      sum.cpu += (cpu.CpuShares || 0) + ((cpu.ItemCores || {}).CPUShares || 0);
      sum.memory += (task.Memory || {}).MemoryMB || 0;
    }
    used.set(alloc.NodeID, sum);
  }
  drawNodes();
}
async function watchCluster() {
  for (;;) {
    try {
      const cluster = (await api("/api/cluster")).body;
      $("term").textContent = "term " + cluster.current_term;
      $("facts").textContent = cluster.leader_id === null ? "no leader" : "server " + cluster.node_id + ", " + cluster.role + " · index " + cluster.last_applied;
      $("servers").replaceChildren(...cluster.nodes.map((server) => el("tr", {},
        el("td", { class: "mono" }, String(server.node_id).length > 8 ? String(server.node_id).slice(0, 8) : server.node_id, server.node_id === cluster.leader_id ? el("span", { class: "tag running", style: "margin-left: .5rem" }, "leader") : null),
        el("td", { class: "mono" }, server.address), el("td", {}, tag(server.is_alive ? "alive" : "down")))));
    } catch (error) { if (error.status !== 403) connected(false, error); }
    await sleep(2000);
  }
}

// ---- submitting
function say(text, good) {
  $("submit-message").textContent = text;
  $("submit-message").className = "message " + (good ? "good" : "bad");
}
function choose(which) {
  for (const name of ["command", "file"]) {
    $("tab-" + name).setAttribute("aria-selected", String(name === which));
    $("panel-" + name).hidden = name !== which;
  }
}
$("tab-command").onclick = () => choose("command");
$("tab-file").onclick = () => choose("file");
$("panel-command").onsubmit = async (event) => {
  event.preventDefault();
  const command = $("command").value;
  if (!command.trim()) return;
  try {
    const answer = (await send("POST", "/api/jobs", { command })).body;
    say("Submitted " + answer.job_id, true);
    opened = "default\n" + answer.job_id;
    $("command").value = "";
  } catch (error) {
    let text = error.message;
    try { text = JSON.parse(text).error || text; } catch { /* plain text */ }
    say(text, false);
  }
};
$("panel-file").onsubmit = async (event) => {
  event.preventDefault();
  const source = $("spec").value;
  if (!source.trim()) return;
  try {
    let job;
    if (source.trim().startsWith("{")) {
      const parsed = JSON.parse(source);
      job = parsed.Job || parsed;
    } else {
      job = (await send("PUT", "/v1/jobs/parse", { JobHCL: source, Canonicalize: true })).body;
    }
    const answer = (await send("PUT", "/v1/jobs", { Job: job, Submission: { Source: source, Format: source.trim().startsWith("{") ? "json" : "hcl2" } })).body;
    say("Registered " + job.ID + (answer.Warnings ? "\n" + answer.Warnings : ""), true);
    opened = (job.Namespace || "default") + "\n" + job.ID;
  } catch (error) { say(error.message, false); }
};
// Returns an example job that uses a driver available in this cluster.
function exampleJob() {
  const drivers = new Set(nodes.flatMap((node) => Object.entries(node.Drivers || {}).filter(([, d]) => d.Healthy).map(([name]) => name)));
  const driver = ["exec", "raw_exec", "docker", "podman"].find((name) => drivers.has(name)) || "exec";
  const image = driver === "docker" || driver === "podman" ? ['        image   = "busybox:1"'] : [];
  return ['job "hello" {', '  type = "batch"', "", '  group "g" {', '    task "t" {', '      driver = "' + driver + '"', "", "      config {", ...image,
    '        command = "/bin/echo"', '        args    = ["hello"]', "      }", "    }", "  }", "}", ""].join("\n");
}
$("example").onclick = () => { $("spec").value = exampleJob(); };
$("file").onchange = async () => { if ($("file").files[0]) $("spec").value = await $("file").files[0].text(); };
$("login").onsubmit = (event) => {
  event.preventDefault();
  token = $("token").value.trim();
  sessionStorage.setItem("token", token);
  $("gate").hidden = true;
  gate.splice(0).forEach((go) => go());
};

// Handles the CLI's links to a job, allocation or node, and the one-time token of `ui -authenticate`.
async function arrive() {
  const query = new URLSearchParams(location.search);
  if (query.has("ott")) {
    const secret = query.get("ott");
    query.delete("ott");
    history.replaceState(null, "", location.pathname + (query.size ? "?" + query : ""));
    try {
      token = (await send("PUT", "/v1/acl/token/onetime/exchange", { OneTimeSecretID: secret })).body.Token.SecretID;
      sessionStorage.setItem("token", token);
    } catch (error) { say("The one-time token could not be used: " + error.message, false); }
  }
  const [, kind, rest] = location.pathname.match(/\/ui\/(jobs|allocations|clients)\/(.+)/) || [];
  const id = decodeURIComponent((rest || "").replace(/\/deployments$/, ""));
  if (kind === "jobs") {
    const at = id.lastIndexOf("@");
    opened = at > 0 ? id.slice(at + 1) + "\n" + id.slice(0, at) : (query.get("namespace") || "default") + "\n" + id;
  } else if (kind === "clients") {
    chosenNode = id;
  } else if (kind === "allocations") {
    try {
      const alloc = (await api("/v1/allocation/" + encodeURIComponent(id))).body;
      opened = alloc.Namespace + "\n" + alloc.JobID;
    } catch (error) { say("Allocation " + id + ": " + error.message, false); }
  }
}
$("spec").placeholder = exampleJob();
arrive().then(() => {
  follow("/v1/jobs?namespace=*", (body) => { jobs = body; drawJobs(); }, "jobs", 'the capability "list-jobs" in a namespace', "jobs");
  follow("/v1/nodes?resources=true", (body) => { nodes = body; $("spec").placeholder = exampleJob(); drawNodes(); }, "nodes", 'node { policy = "read" }', "nodes");
  follow("/v1/allocations?namespace=*&resources=true&task_states=false", (body) => { takeAllocs(body); if (opened) drawJobs(); }, "allocations", 'the capability "read-job" in a namespace', "");
  watchCluster();
});
setInterval(() => { if (!opened) drawJobs(); }, 10000);
