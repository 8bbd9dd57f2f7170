#include "jobspec/help/block_descriptions.h"

namespace nl::jobspec {

std::string_view job_descriptions() {
    return R"words(
# variable guides/jobs.md
> Declares an input variable, which is set with `-var NAME=VALUE`, `-var-file FILE` or `NOMAD_VAR_NAME`. The file refers to it as `var.NAME`.
    variable "version" {
      default = "1.0"
    }
default = required: the value if none is given
type = that of the default: `string`, `number`, `bool`, `list(T)`, `set(T)`, `map(T)`, `tuple([...])` or `object({...})`, whose attributes may be `optional(T, DEFAULT)`
description: documentation for the variable
validation: a block with a `condition` and its `error_message`
! The value is stored with the job, so anyone who can read the job can see it. Store secrets in cluster variables, and read them with a `template`.

# locals guides/jobs.md
> Defines named expressions, which the file refers to as `local.NAME`.
    locals {
      domain = "example.org"
    }
! Run-time values such as `${NOMAD_PORT_http}` are not interpolated yet, so they cannot be used in calculations.

# job guides/jobs.md
> Defines a workload that is run, updated and stopped as a unit. A file has one job. A `task` directly in the job gets an implicit group, and also accepts a group's workflow keys and `reschedule`.
    job "hello" {
      type = "batch"
      task "greet" {
        run = "echo hello"
      }
    }
type: `service` runs continuously, and `batch` runs to completion; `system` and `sysbatch` do the same on every node
namespace: the job's namespace, which controls access to it
datacenters: the datacenters where the job can run; accepts patterns such as `eu-*`
node_pool: the node pool where the job can run; `all` allows any node
region: the region that runs the job
priority: 1 to 100; jobs with a higher priority are placed first, and can evict others if preemption is enabled
id = the label: the identifier used in commands
name = the id: the display name
meta: metadata for all of the job's tasks
ttl: stops the job this long after it was last registered
max_run_duration: the default for groups that do not set it
scheduler_algorithm = the pool's, then the cluster's: `binpack` fills nodes, `spread` prefers empty ones
all_at_once: applies each plan completely or not at all
gang: starts all allocations of a batch job together or not at all, and restarts them all if one fails
after: the jobs (`job.NAME`) and services (`service.NAME`) that this job depends on
in_order = `false`: makes each group depend on the previous one
on_failure = `"finish"`: `stop` stops all steps at the first failure; `finish` lets independent steps continue
! A command that exits needs `type = "batch"`. In a service job, any exit is a failure, even with exit code 0.

# group guides/jobs.md
> Defines tasks that run on the same node and share a network and the `alloc/` directory. Each of the group's `count` instances is an allocation.
    group "web" {
      count = 2
      task "server" {
        run = "python3 -m http.server 0"
      }
    }
count: the number of allocations; each has its index in `NOMAD_ALLOC_INDEX`
shutdown_delay = none; `"2s"` with `publish`: the delay between deregistering the group's services and stopping its tasks
meta: metadata for the group's tasks
max_run_duration: the time limit from the start of the first task, including restarts. At the limit, a batch allocation completes without running its poststop tasks; a service or workflow step fails
after: the steps that this step depends on: `["a", "b"]`, or `{ a = "failed" }`
in_order = `false`: makes each task depend on the previous one
type = the job's: a `batch` group in a service job completes before its dependents are updated; a `service` group in a batch job runs until its dependents finish
when: a filter expression over `from.STEP.NAME`, `result.STEP` and `meta.KEY`; if false, the step is skipped
each: runs one allocation per item (`$NOMAD_EACH`) of a list, which an earlier step can produce, or per combination (`$NOMAD_EACH_KEY`) of a map of lists, whose alphabetically first key varies slowest
max_parallel: the maximum number of concurrent allocations; 0 means no limit
max_failed: how many allocations can fail without failing the step: `"3"`, `"5%"`
output: patterns of the files to store as outputs
reuse: skips the step and reuses its result if it succeeded within this time with the same tasks, inputs, `meta` and payload, even in an earlier launch
max_client_disconnect: deprecated; works like `lost_after` of `disconnect`
stop_after_client_disconnect: deprecated; works like `stop_on_client_after` of `disconnect`
prevent_reschedule_on_lost: deprecated; works like `replace = false` of `disconnect`
! With a `static` port, two allocations cannot share a node: the second waits with `reserved port collision`.

# meta
> Sets metadata, which tasks receive as `NOMAD_META_KEY`. Task values override group values, which override job values.
    meta {
      team = "shop"
    }
! Changing a value replaces the allocations, like any other change to the environment.

# constraint guides/jobs.md
> Restricts placement to matching nodes. `node status -verbose` shows a node's attributes.
    constraint {
      attribute = "${attr.kernel.name}"
      value     = "linux"
    }
attribute: `${attr.NAME}`, `${meta.NAME}`, `${node.class}`, `${node.datacenter}`, `${node.pool}`, `${node.unique.name}` or `${node.unique.id}`
operator = `"="`: also `!=`, `<`, `<=`, `>`, `>=`, `regexp`, `version`, `semver`, `set_contains`, `set_contains_any`, `is_set`, `is_not_set`
value: the value to compare the attribute with
distinct_hosts: `true` places each allocation on a different node
distinct_property: an attribute; each of its values gets at most `value` allocations (default 1)
version: short for this operator and its value: `">= 1.2, < 2"`
semver: like `version`, but follows Semantic Versioning strictly
regexp: short for this operator and its pattern
set_contains: short for this operator and its comma-separated items
set_contains_all: ignored; write it as `operator`
set_contains_any: ignored; write it as `operator`
is_set: ignored; write it as `operator`
is_not_set: ignored; write it as `operator`
! If no node matches, the job waits with `nodes excluded by filter`. `job status -explain` shows the constraint.

# affinity
> Prefers matching nodes, without excluding the others.
    affinity {
      attribute = "${node.class}"
      value     = "ssd"
    }
attribute: as in `constraint`
operator = `"="`: as in `constraint`
value: the value to compare the attribute with
weight = `50`: -100 to 100; a negative weight avoids matching nodes
version: short for this operator and its value
semver: short for this operator and its value
regexp: short for this operator and its value
set_contains: short for this operator and its value
set_contains_all: short for this operator and its value
set_contains_any: short for this operator and its value
! Affinities apply only at placement. To move running allocations, use `cluster rebalance`.

# spread
> Distributes allocations across the values of an attribute, either evenly or according to `target` blocks.
    spread {
      attribute = "${node.datacenter}"
    }
attribute = required: as in `constraint`
weight: 0 to 100, relative to other spreads and affinities
! A spread is only a preference. To guarantee separate nodes, use `distinct_hosts` in a `constraint`.

# target
> Sets the percentage of allocations for one value of a `spread`.
    target "dc1" {
      percent = 70
    }
percent: 0 to 100
! The percentages in a spread must not add up to more than 100.

# update guides/updates.md
> Controls how a new version of a service or system job is deployed. A group's block overrides the job's, key by key.
    update {
      canary       = 1
      auto_promote = true
      auto_revert  = true
    }
max_parallel: the number of allocations that can be unavailable at once; 0 replaces all at once, without checking their health
canary: the number of new allocations that start alongside the old ones and wait for promotion; in a system job, the percentage of nodes
auto_promote: promotes the canaries when all are healthy
auto_revert: reverts to the last stable version if the deployment fails
health_check: `checks`, `task_states` (running is enough) or `manual`
min_healthy_time: how long an allocation must stay healthy before it is marked healthy
healthy_deadline: marks an allocation unhealthy if it is not healthy within this time
progress_deadline: fails the deployment if no allocation becomes healthy within this time; 0 fails it at the first unhealthy allocation
stagger: the pause between two steps of `change_mode = "rollout"` in a system job; deployments are paced by `min_healthy_time`
! A canary needs capacity in addition to the old allocation. With a `static` port, it waits for another node. With a single-writer CSI volume, it never starts.

# migrate guides/updates.md
> Controls how a service's allocations move off a draining node.
    migrate {
      max_parallel = 2
    }
max_parallel: the number of allocations that can be unavailable at once
health_check: `checks` or `task_states`
min_healthy_time: how long a replacement must be healthy before the next allocation moves
healthy_deadline: marks a replacement unhealthy if it is not healthy within this time
rebalance = `true`: `false` excludes the group from rebalancing
! An allocation that only lacks capacity elsewhere runs until the drain's deadline. One that no other node could run is stopped.

# restart guides/job-lives.md
> Restarts a failed task on the same node. A task's block overrides its group's.
    restart {
      attempts = 5
      mode     = "delay"
    }
attempts: the maximum number of restarts per `interval`
interval: the time in which attempts are counted
delay: the delay before each restart
mode: when no attempts remain, `fail` leaves the allocation to `reschedule`, and `delay` waits for the next interval; `until_success` is like `delay`, but does not restart a task that exits with 0, even in a service
render_templates: renders templates again at each restart
! `attempts` times `delay` must not exceed `interval`. To disable restarts, set `attempts = 0` and `mode = "fail"`.

# reschedule guides/job-lives.md
> Replaces a failed allocation, on another node if possible. It does not apply to system and sysbatch jobs.
    reschedule {
      attempts  = 0
      unlimited = false
    }
attempts: the maximum number of replacements per `interval`
interval: the time in which attempts are counted
unlimited: reschedules without a limit on attempts
delay: the delay before the first attempt; at least 1 second
delay_function: how the delay grows: `constant`, `exponential` or `fibonacci`
max_delay: the maximum delay
! In a service job, `attempts` also requires `unlimited = false`. The example disables rescheduling.

# disconnect guides/job-lives.md
> Controls what happens to allocations on an unreachable node. Without this block, they are marked lost and replaced immediately.
    disconnect {
      lost_after = "1h"
    }
lost_after: how long allocations stay `unknown` and can reconnect
replace: starts a replacement while the node is disconnected
reconcile: which allocation to keep if both are running: `best_score`, `longest_running`, `keep_original` or `keep_replacement`
stop_on_client_after: the node stops the allocations after this long without server contact; they are not replaced earlier
spare: starts a spare instance on another node after a few seconds of silence; for services that may run twice
! With `replace = true`, the original and its replacement can run at the same time. To prevent that, set `replace = false`.

# ephemeral_disk guides/volumes.md
> Configures the disk space for the allocation's directories, including logs.
    ephemeral_disk {
      size = 1000
    }
size: the size in MB
sticky: a replacement inherits `alloc/data` and `local/`, and waits for the same node unless it is down, draining or excluded by the job
migrate: copies that data if the replacement runs on another node
! An allocation that exceeds the size, without its logs, gets a warning, and is stopped if it fills the node's disk. Store persistent data in a `volume`.

# volume guides/volumes.md
> Requests storage that outlives the allocation. Tasks access it through a `volume_mount`.
    volume "data" {
      type   = "host"
      source = "db"
    }
type = required: `host` (a directory on a node) or `csi`
source = required: the volume's name or id
read_only: makes all mounts of the volume read-only
create: create the dynamic host volume when the job is registered, if there is none of this name; the docker driver fills an empty one from the image
per_alloc: allocation 0 uses `SOURCE[0]`, allocation 1 uses `SOURCE[1]`, and so on
sticky: a replacement gets the very same host volume, not just one of that name; a service that writes it with `count = 1` always does
access_mode: `single-node-writer`, `single-node-reader-only`, `single-node-single-writer`, `single-node-multi-writer`; for CSI, where it is required, also `multi-node-reader-only`, `multi-node-single-writer`, `multi-node-multi-writer`
attachment_mode: `file-system` or `block-device`; required for CSI
! The group runs only where the volume is. If no node has it, the job waits with `missing compatible host volumes`.

# mount_options
> Controls how a CSI volume is mounted, and overrides the options in the volume's specification.
    mount_options {
      fs_type = "ext4"
    }
fs_type: the file system
mount_flags: options such as `noatime`
! This block applies only to `type = "csi"` with `attachment_mode = "file-system"`.

# network guides/nodes.md
> Configures the group's ports and network mode. Using it inside `resources` is deprecated.
    network {
      port "http" {}
    }
mode = `"host"`: `host` uses the node's network; `bridge` gives the group a private address with forwarded ports; `none` provides only loopback; `cni/NAME` uses a CNI network
hostname: the tasks' host name; not for `raw_exec`
mbits: deprecated
device: ignored; the scheduler sets it
cidr: ignored; the scheduler sets it
ip: ignored; the scheduler sets it
! In `bridge` mode a program must listen on `0.0.0.0`, not on `127.0.0.1`, to be reached.

# port guides/nodes.md
> Reserves a port on the node. Tasks receive the port in `NOMAD_PORT_LABEL`, and the full address in `NOMAD_ADDR_LABEL`.
    port "admin" {
      static = 8080
    }
static = any free one: a fixed port number on the node
to = the same: the destination port inside the container or bridge network
host_network = the node's default: a `host_network` of the node's configuration, `loopback`, or one of their addresses
ignore_collision: lets several allocations use this static port, for programs that can share it
! A docker task gets the port only if `ports` in its `config` names it, or if it uses the short form `image`.

# reserved_ports
> This is a legacy form of `port` with `static`.
    reserved_ports "ssh" {
      static = 2222
    }
static: as in `port`
to: as in `port`
host_network: as in `port`
ignore_collision: as in `port`
! Nomad ignores this block. Use `port` instead.

# dns guides/dns.md
> Configures the DNS resolver of the group's tasks, except `raw_exec` tasks.
    dns {
      servers = ["10.0.0.2"]
    }
servers = the node's: name servers
searches: search domains
options: options of `resolv.conf`
! With custom `servers`, names under `service.nomad` resolve only if those servers forward the queries to a node.

# cni guides/nodes.md
> Passes arguments to the plugins of a CNI network.
    cni {
      args = { tenant = "shop" }
    }
args: passed in `CNI_ARGS`
! Keys and values may not contain `;`.

# scaling guides/autoscaling.md
> Sets the limits and the autoscaling policy for a group's `count`. In a task (`scaling "cpu"`), the block is stored but has no effect.
    scaling {
      min = 1
      max = 10
    }
min = `count`: the minimum count
max: the maximum count
enabled: whether the policy is applied
policy: the autoscaler's checks and strategies
type: the policy type; groups support only the default
! Autoscaling requires `autoscaler { enabled = true }` on the servers. `scaling policy status` explains why a group is not scaling.

# periodic guides/job-lives.md
> Launches a batch job on a schedule, or after runs of other jobs. Each launch is a separate child job.
    periodic {
      crons = ["30 3 * * *"]
    }
crons: 5 fields, 6 (a year last) or 7 (seconds first), with names, lists, ranges, steps, `L`, `LW`, `15W`, `5L` and `5#3`; or `@hourly`, `@daily` and the like
time_zone: such as `Europe/Berlin`
prohibit_overlap: prevents a launch while the previous one is running
missed = `"run_once"`: handles launches that were due while there was no leader: `run_once` runs the last, `run_all` runs up to 100, and `skip` runs none; a launch up to a minute late is not considered missed
after: jobs (`job.NAME`) whose runs each trigger a launch
enabled: `false` pauses the schedule
cron: deprecated; one expression
! The job needs `type = "batch"` or `"sysbatch"`. `job run` only registers it; `job periodic force` launches it now.

# parameterized guides/job-lives.md
> Makes a batch job a template. Each `job dispatch` runs one instance of it.
    parameterized {
      meta_required = ["file"]
    }
meta_required: keys that each dispatch must set with `-meta`
meta_optional: keys that a dispatch may set
payload: `optional`, `required` or `forbidden`; up to 1 MiB
max_parallel: the maximum number of concurrent instances, or 0 for no limit; the others are queued by priority, then by age
! A task gets the payload only with a `dispatch_payload` block.

# retain guides/job-lives.md
> Controls how long finished runs are retained, and overrides the servers' garbage collection thresholds.
    retain {
      runs = 10
    }
runs: the number of recent finished launches, or service allocations, to retain
age: deletes runs at this age; without `runs`, all are retained until then
size: the maximum total size of stored outputs across all runs, such as `"50GiB"`
! Logs are stored on the nodes, which have separate limits for them.

# multiregion guides/regions.md
> Runs the job in several regions.
    multiregion {
      region "west" {}
      region "east" {}
    }
! If any region rejects the job or is unreachable, the job is not registered in any region.

# region guides/regions.md
> Configures one region of a `multiregion` job. Regions deploy in the order of these blocks.
    region "north" {
      count = 2
    }
count: the count for groups that set `count = 0`
datacenters = the job's: the datacenters to use in this region
node_pool = the job's: the node pool to use in this region
meta: merged into the job's metadata
! `count` affects only groups that set `count = 0`.

# strategy guides/regions.md
> Controls how a `multiregion` job is deployed.
    strategy {
      max_parallel = 1
    }
max_parallel: the number of regions that deploy at once; 0 means all
on_failure = the later regions fail too: `fail_all` fails all regions; `fail_local` fails only the affected region
! Regions before a failed one stay `blocked` until `deployment unblock`.

# failover guides/regions.md
> Runs a `multiregion` job in one region at a time.
    failover {
      lost_after = "5m"
    }
lost_after: the next region takes over when the active region has been unreachable for this long
stop_after: a region that cannot reach a majority stops the job within this time; requires three regions
! Without `stop_after`, a partitioned region keeps running the job while its successor also runs it.

# ui
> Customizes the job's page in the web interface.
    ui {
      description = "The shop's front end"
    }
description: a description in Markdown
! The description must be shorter than 1,000 characters.

# link
> Adds a link to the job's page.
    link {
      label = "Runbook"
      url   = "https://wiki.example.org/shop"
    }
label: the link text
url: the link target
! Anyone who can read the job can see the link, so do not put tokens in the URL.

# consul guides/consul.md
> Selects the Consul cluster of a group or task. It is accepted for compatibility; the built-in catalog replaces Consul.
    consul {}
cluster: has no effect
namespace: has no effect
partition: has no effect
! Services are separated by the job's namespace, not by Consul namespaces.
)words";
}

}  // namespace nl::jobspec
