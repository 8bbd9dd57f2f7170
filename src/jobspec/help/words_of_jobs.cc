#include "jobspec/help/block_words.h"

namespace nl::jobspec {

std::string_view words_of_jobs() {
    return R"words(
# variable jobs.md
> A value that is given when the file is read: `-var NAME=VALUE`, `-var-file FILE` or `NOMAD_VAR_NAME`. The file uses it as `var.NAME`.
    variable "version" {
      default = "1.0"
    }
default = required: the value if none is given
type = that of the default: `string`, `number`, `bool`, `list(T)`, `set(T)`, `map(T)`, `object({...})` or `tuple([...])`
description: for the reader
validation: a block with a `condition` and its `error_message`
! The value is stored with the job, readable by all who may read the job. Secrets belong in the cluster's variables, which a `template` reads.

# locals jobs.md
> Names for expressions, used as `local.NAME`.
    locals {
      domain = "example.org"
    }
! What only a node knows, such as `${NOMAD_PORT_http}`, is still text here: it cannot be calculated with.

# job jobs.md
> Everything that is run, updated and stopped together. A file has one. A `task` directly in it is a group of its own, and also takes a group's workflow keys and `reschedule`.
    job "hello" {
      type = "batch"
      task "greet" {
        run = "echo hello"
      }
    }
type: `service` keeps running, `batch` runs to its end; `system` and `sysbatch` do the same once on every node
namespace: who may see and change the job
datacenters: where it may run; patterns such as `eu-*` work
node_pool: the pool whose nodes it may use; `all` for any
region: the cluster that runs it
priority: 1 to 100; higher is placed first, and may evict lower where preemption is on
id = the label: the name that commands use
name = the id: the name that lists show
meta: keys and values for all its tasks
ttl: stops the job this long after it was last registered
max_run_duration: for groups that have none
scheduler_algorithm = the pool's, then the cluster's: `binpack` fills nodes, `spread` prefers empty ones
all_at_once: a plan is applied whole or not at all
after: jobs (`job.NAME`) and services (`service.NAME`) that come first
in_order = `false`: each group comes after the one written before it
on_failure = `"finish"`: `stop` ends all steps at the first failure; with `finish`, what does not depend on it goes on
! A command that ends needs `type = "batch"`. In a service, ending counts as a failure, even with exit code 0.

# group jobs.md
> Tasks that run together on one node, and share a network and the folder `alloc/`. Each of its `count` copies is an allocation.
    group "web" {
      count = 2
      task "server" {
        run = "python3 -m http.server 0"
      }
    }
count: how many copies run; each has its number in `NOMAD_ALLOC_INDEX`
shutdown_delay = none; `"2s"` with `publish`: the pause between taking its services out of the catalogue and stopping its tasks
meta: keys and values for its tasks
max_run_duration: counted from the start of its first task, across restarts. A batch allocation then ends as complete, without its poststop tasks; a service or a step of a workflow fails
after: steps that come first: `["a", "b"]`, or `{ a = "failed" }`
in_order = `false`: each task comes after the one written before it
type = the job's: `batch` in a service job runs to its end before what follows is updated; `service` in a batch job serves until what follows has ended
when: a filter expression over `from.STEP.NAME`, `result.STEP` and `meta.KEY`; if false, the step is skipped
each: one copy for each item (`$NOMAD_EACH`) of a list, of a list that an earlier step wrote, or for each combination (`$NOMAD_EACH_KEY`) of a map of lists, whose alphabetically first key changes slowest
max_parallel: copies that run at once; 0 for all
max_failed: copies that may fail without failing the step: `"3"`, `"5%"`
output: patterns of files that are kept
reuse: skips the step and takes over its result if it succeeded within this time with the same tasks, inputs, `meta` and payload, also in an earlier launch
max_client_disconnect: deprecated; works like `lost_after` of `disconnect`
stop_after_client_disconnect: deprecated; works like `stop_on_client_after` of `disconnect`
prevent_reschedule_on_lost: deprecated; works like `replace = false` of `disconnect`
! With a `static` port, two copies cannot share a node: the second waits with `reserved port collision`.

# meta
> Keys and values that tasks find as `NOMAD_META_KEY`. A task's override its group's, and those the job's.
    meta {
      team = "shop"
    }
! A changed value replaces the allocations, like any other change of the environment.

# constraint jobs.md
> Rules out nodes. `node status -verbose` shows the attributes of a node.
    constraint {
      attribute = "${attr.kernel.name}"
      value     = "linux"
    }
attribute: `${attr.NAME}`, `${meta.NAME}`, `${node.class}`, `${node.datacenter}`, `${node.pool}`, `${node.unique.name}` or `${node.unique.id}`
operator = `"="`: also `!=`, `<`, `<=`, `>`, `>=`, `regexp`, `version`, `semver`, `set_contains`, `set_contains_any`, `is_set`, `is_not_set`
value: what the attribute is compared with
distinct_hosts: `true` puts no two copies on one node
distinct_property: an attribute, of which each value gets at most `value` copies (1)
version: short for this operator and its value: `">= 1.2, < 2"`
semver: the same, by the strict rules of semantic versions
regexp: short for this operator and its pattern
set_contains: short for this operator and its comma-separated items
set_contains_all: ignored; write it as `operator`
set_contains_any: ignored; write it as `operator`
is_set: ignored; write it as `operator`
is_not_set: ignored; write it as `operator`
! A job that no node fits waits, with `nodes excluded by filter`. `job status -explain` names the constraint.

# affinity
> Prefers nodes, without ruling out the others.
    affinity {
      attribute = "${node.class}"
      value     = "ssd"
    }
attribute: as in `constraint`
operator = `"="`: as in `constraint`
value: what the attribute is compared with
weight = `50`: -100 to 100; a negative one avoids these nodes
version: short for this operator and its value
semver: short for this operator and its value
regexp: short for this operator and its value
set_contains: short for this operator and its value
set_contains_all: short for this operator and its value
set_contains_any: short for this operator and its value
! It counts when an allocation is placed. What runs already moves only by `cluster rebalance`.

# spread
> Distributes copies over the values of an attribute: evenly, or by `target` blocks.
    spread {
      attribute = "${node.datacenter}"
    }
attribute = required: as in `constraint`
weight: 0 to 100, against other spreads and affinities
! It is a preference. To keep copies apart in any case, use `distinct_hosts` in a `constraint`.

# target
> The share of copies for one value of a `spread`.
    target "dc1" {
      percent = 70
    }
percent: 0 to 100
! The targets of a spread may add up to 100 at most.

# update updates.md
> How a new version of a service or system job is rolled out. A group's block overrides the job's, key by key.
    update {
      canary       = 1
      auto_promote = true
      auto_revert  = true
    }
max_parallel: copies that may be unavailable at once; 0 replaces all at once, unwatched
canary: new copies that start beside the old ones and wait for promotion; in a system job, the percentage of nodes
auto_promote: promotes the canaries when all are healthy
auto_revert: a failed deployment goes back to the last stable version
health_check: `checks`, `task_states` (running is enough) or `manual`
min_healthy_time: how long a copy must be well to count as healthy
healthy_deadline: a copy that is not healthy by then is unhealthy
progress_deadline: the deployment fails if no copy becomes healthy for so long; 0 fails it with the first unhealthy one
stagger: the pause between two steps of `change_mode = "rollout"` in a system job; deployments are paced by `min_healthy_time`
! A canary needs room beside the old copy. With a `static` port it waits for another node; with a CSI volume for one writer it never starts.

# migrate updates.md
> How a service's allocations leave a node that is drained.
    migrate {
      max_parallel = 2
    }
max_parallel: copies that may be unavailable at once
health_check: `checks` or `task_states`
min_healthy_time: how long a replacement must be well before the next copy moves
healthy_deadline: a replacement that is not healthy by then is unhealthy
rebalance = `true`: `false` keeps rebalancing from moving the group
! An allocation with nowhere to go stays until the drain's deadline, and is stopped then.

# restart job-lives.md
> Starts a failed task again on its node. A task's block overrides its group's.
    restart {
      attempts = 5
      mode     = "delay"
    }
attempts: restarts within `interval`
interval: the time in which attempts are counted
delay: the pause before each
mode: when attempts are used up, `fail` hands over to `reschedule` and `delay` waits for the next interval; `until_success` is `delay`, but a task that ends with 0 rests, also in a service
render_templates: renders templates again at each restart
! `attempts` times `delay` must fit into `interval`. To switch restarts off, write `attempts = 0` and `mode = "fail"`.

# reschedule job-lives.md
> Replaces a failed allocation, on another node if there is one. Not for system and sysbatch jobs.
    reschedule {
      attempts  = 0
      unlimited = false
    }
attempts: replacements within `interval`
interval: the time in which attempts are counted
unlimited: never gives up
delay: the pause before the first, 5 seconds at least
delay_function: how the pause grows: `constant`, `exponential` or `fibonacci`
max_delay: the longest pause
! A service needs `unlimited = false` beside `attempts`. The example switches rescheduling off.

# disconnect job-lives.md
> What happens to allocations whose node cannot be reached. Without it they are lost and replaced at once.
    disconnect {
      lost_after = "1h"
    }
lost_after: so long they are `unknown` and may come back
replace: another is started meanwhile
reconcile: which stays when both run: `best_score`, `longest_running`, `keep_original` or `keep_replacement`
stop_on_client_after: the node stops them by itself after so long without servers, and none is replaced earlier
! With `replace = true` the original may still run beside its replacement. What must never run twice needs `replace = false`.

# ephemeral_disk volumes.md
> The allocation's own folders, logs included.
    ephemeral_disk {
      size = 1000
    }
size: MB
sticky: a replacement gets `alloc/data` and `local/`, and waits for their node unless that is down, draining or ruled out by the job
migrate: they are copied if the replacement runs on another node
! An allocation that writes more is ended with `Disk Resources Exceeded`. Data that must stay belongs in a `volume`.

# volume volumes.md
> Storage that outlives the allocation. A task sees it by a `volume_mount`.
    volume "data" {
      type   = "host"
      source = "db"
    }
type = required: `host`, a folder of a node, or `csi`
source = required: the volume's name or id
read_only: for all its mounts
create: create the dynamic host volume when the job is registered, if there is none of this name; the docker driver fills an empty one from the image
per_alloc: copy 0 uses `SOURCE[0]`, copy 1 `SOURCE[1]` and so on
sticky: a replacement gets the very same dynamic host volume, not just one of that name; a service that writes it with `count = 1` always does
access_mode: `single-node-writer`, `single-node-reader-only`, `single-node-single-writer`, `single-node-multi-writer`; for CSI, where it is required, also `multi-node-reader-only`, `multi-node-single-writer`, `multi-node-multi-writer`
attachment_mode: `file-system` or `block-device`; required for CSI
! The group runs only where the volume is. If no node has it, the job waits with `missing compatible host volumes`.

# mount_options
> How a CSI volume is mounted; overrides the volume's own options.
    mount_options {
      fs_type = "ext4"
    }
fs_type: the file system
mount_flags: options such as `noatime`
! Only for `type = "csi"` with `attachment_mode = "file-system"`.

# network nodes.md
> The group's ports, and whether it has a network of its own. Within `resources` it is deprecated.
    network {
      port "http" {}
    }
mode = `"host"`: `host` is the node's network; `bridge` gives the group an address of its own, with forwarded ports; `none` only loopback; `cni/NAME` a CNI network
hostname: the tasks' host name; not for `raw_exec`
mbits: deprecated
device: ignored; the scheduler sets it
cidr: ignored; the scheduler sets it
ip: ignored; the scheduler sets it
! In `bridge` mode a program must listen on `0.0.0.0`, not on `127.0.0.1`, to be reached.

# port nodes.md
> A port of the node. Tasks find it in `NOMAD_PORT_LABEL`, and with the address in `NOMAD_ADDR_LABEL`.
    port "admin" {
      static = 8080
    }
static = any free one: this port of the node
to = the same: the port inside the container or bridge network that it is forwarded to
host_network = the node's default: a `host_network` of the node's configuration, or `loopback`
ignore_collision: several allocations may have this static port, for programs that share it
! A docker task gets the port only if `ports` in its `config` names it, or if it uses the short form `image`.

# reserved_ports
> An older way to write a `port` with `static`.
    reserved_ports "ssh" {
      static = 2222
    }
static: as in `port`
to: as in `port`
host_network: as in `port`
ignore_collision: as in `port`
! Nomad drops this block. Write `port`.

# dns dns.md
> The resolver of the group's tasks, except those of `raw_exec`.
    dns {
      servers = ["10.0.0.2"]
    }
servers = the node's: name servers
searches: search domains
options: options of `resolv.conf`
! With `servers` of your own, names below `service.nomad` are found only if those forward them to a node.

# cni nodes.md
> Arguments for the plugins of a CNI network.
    cni {
      args = { tenant = "shop" }
    }
args: passed in `CNI_ARGS`
! Keys and values may not contain `;`.

# scaling autoscaling.md
> Bounds for a group's `count`, and the policy by which it follows the load. In a task (`scaling "cpu"`) it is stored and not acted on.
    scaling {
      min = 1
      max = 10
    }
min = `count`: the fewest copies
max: the most
enabled: whether the policy is carried out
policy: the autoscaler's checks and strategies
type: always this in a group
! Nothing scales unless the servers have `autoscaler { enabled = true }`. `scaling policy status` says why nothing happens.

# periodic job-lives.md
> Launches a batch job by the calendar, or after runs of other jobs. Each launch is a job of its own.
    periodic {
      crons = ["30 3 * * *"]
    }
crons: 5 fields, 6 (a year last) or 7 (seconds first), with names, lists, ranges, steps, `L`, `LW`, `15W`, `5L` and `5#3`; or `@hourly`, `@daily` and the like
time_zone: such as `Europe/Berlin`
prohibit_overlap: no launch while the one before still runs
missed = `"run_once"`: launches that were due while no server led: `run_once` makes up for the last, `run_all` for up to 100, `skip` for none; a minute late is not missed
after: jobs, as `job.NAME`, each of whose runs makes a launch
enabled: `false` pauses the schedule
cron: deprecated; one expression
! The job needs `type = "batch"` or `"sysbatch"`. `job run` only registers it; `job periodic force` launches it now.

# parameterized job-lives.md
> Makes a batch job a template, of which each `job dispatch` runs a copy.
    parameterized {
      meta_required = ["file"]
    }
meta_required: keys that each dispatch must give with `-meta`
meta_optional: keys that it may give
payload: `optional`, `required` or `forbidden`; up to 1 MiB
max_parallel: copies that run at once, 0 for all; the others wait, highest priority first, then oldest
! A task gets the payload only with a `dispatch_payload` block.

# retain job-lives.md
> How long finished runs stay, in place of the servers' thresholds.
    retain {
      runs = 10
    }
runs: the newest finished launches, or allocations of a service, that are kept
age: they go when they are this old; without `runs` they stay that long
size: of kept outputs, all runs together, such as `"50GiB"`
! Logs are on the nodes, and have limits of their own there.

# multiregion multiregion.md
> Runs the job in several regions.
    multiregion {
      region "west" {}
      region "east" {}
    }
! The job is registered nowhere if one region refuses it or cannot be reached.

# region multiregion.md
> One region of a `multiregion` job. Regions deploy in the order of these blocks.
    region "north" {
      count = 2
    }
count: for groups whose own `count` is 0
datacenters = the job's: where it runs there
node_pool = the job's: the pool that it uses there
meta: added to the job's
! `count` changes nothing for a group that does not say `count = 0`.

# strategy multiregion.md
> How a `multiregion` job is rolled out.
    strategy {
      max_parallel = 1
    }
max_parallel: regions that deploy at once; 0 for all
on_failure = the later regions fail too: `fail_all` fails all regions, `fail_local` only the one
! Regions before a failed one stay `blocked` until `deployment unblock`.

# failover multiregion.md
> Runs a `multiregion` job in one region at a time.
    failover {
      lost_after = "5m"
    }
lost_after: the next region takes over when the active one has been silent for so long
stop_after: a region that reaches no majority stops the job within this time; needs three regions
! Without `stop_after`, a region that is cut off goes on running the job beside its successor.

# ui
> What the web interface shows on the job's page.
    ui {
      description = "The shop's front end"
    }
description: Markdown
! The description must be shorter than 1,000 characters.

# link
> A link on the job's page.
    link {
      label = "Runbook"
      url   = "https://wiki.example.org/shop"
    }
label: its text
url: where it leads
! Everybody who may read the job sees it: put no token into the address.

# consul consul.md
> Which Consul a group or task means. Accepted, since the built-in catalogue takes Consul's place.
    consul {}
cluster: has no effect
namespace: has no effect
partition: has no effect
! Services are kept apart by the job's namespace, not by Consul's.
)words";
}

}  // namespace nl::jobspec
