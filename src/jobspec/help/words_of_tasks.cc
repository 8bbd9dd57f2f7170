#include "jobspec/help/block_words.h"

namespace nl::jobspec {

std::string_view words_of_tasks() {
    return R"words(
# task drivers.md
> One program, container or virtual machine.
    task "greet" {
      run = "echo hello"
    }
run: a line for `/bin/sh -ec`; short for the driver `exec` with its `config`, or run in `image`
image: a container image; short for the driver `docker`, with the group's ports
driver = required without `run` or `image`: what starts the task: `exec`, `docker`, `raw_exec` and others
config: the driver's options
env: environment variables
user = the driver's: who runs it; `nobody` under `exec`
meta: keys and values for this task
kill_signal = the driver's: asks the task to end
kill_timeout: it is killed so long after that signal; nodes allow 30 seconds unless configured otherwise
shutdown_delay = none; `"2s"` with `publish`: the pause between taking its services out of the catalogue and that signal
leader: when this task ends, the others of its group are stopped
after: tasks of its group, or `service.NAME`, that come first
max_run_duration: a run that takes longer fails and is not restarted on its node
kind: set by the servers for Consul's proxies
! `missing drivers` means that no node has the driver. `node status -verbose` says what a node lacks for it.

# config drivers.md
> In a task, the options of its driver, which `job help` lists under the driver's name. In a `secret`, those of its provider.
    config {
      command = "/bin/sleep"
      args    = ["60"]
    }
! `command` is one program and no shell line: arguments go into `args`. For pipes and `$VARIABLE`, use `run`.

# env
> Environment variables of a task. Values may refer to the node and to `NOMAD_` variables.
    env {
      PORT = "${NOMAD_PORT_http}"
    }
! Everybody who may read the job sees them. Secrets come by a `template` with `env = true`, or by a `secret`.

# resources
> What is reserved for the task on its node.
    resources {
      cpu    = 500
      memory = 256
    }
cpu: MHz; a share, not a limit: the task may use more while the node has time to spare
memory: MB; a hard limit
memory_max = `memory`: a higher hard limit, where the scheduler allows memory oversubscription; -1 for none
cores: whole cores for this task alone, in place of `cpu`
secrets: MB for a `secrets/` folder of its own
disk: ignored; see `ephemeral_disk`
iops: deprecated
! A task that needs more than `memory` is killed, with exit code 137. If no node has as much free, the job waits with `exhausted`.

# device jobs.md
> A device such as a GPU, by `TYPE`, `VENDOR/TYPE` or `VENDOR/TYPE/MODEL`. `"nvidia/gpu:50%"` asks for a share of one.
    device "nvidia/gpu" {
      count = 1
    }
count: how many
! Without a node that has it, the job waits with `missing devices`.

# numa
> Keeps a task's `cores` on one NUMA node.
    numa {
      affinity = "none"
    }
affinity: `none`, `prefer` or `require`
devices: names of the task's devices; checked, but not used for placement
! It needs `cores`, not `cpu`.

# logs logs.md
> How much of the task's standard output and standard error the node keeps, of each.
    logs {
      max_files = 3
    }
max_files: files that are kept
max_file_size: MB in each
disabled: nothing is kept
enabled = none: ignored; write `disabled`
! `max_files` times `max_file_size` must be less than the group's `ephemeral_disk`.

# lifecycle nodes.md
> Runs a task before or after the main tasks of its group.
    lifecycle {
      hook = "prestart"
    }
hook: `prestart`, `poststart` or `poststop`
sidecar: it keeps running as long as the main tasks do
! Main tasks wait until a prestart task has ended with 0. One that keeps running needs `sidecar = true`.

# template variables.md
> Writes a file for the task from variables, services and secrets, in the language of consul-template, and again when they change.
    template {
      destination = "secrets/app.env"
      env         = true
      data        = "PASSWORD={{ with nomadVar \"nomad/jobs/web\" }}{{ .password }}{{ end }}"
    }
destination = required: the file, below `local/` or `secrets/`
data: the template
source: a file of the task that has the template, in place of `data`
env: the file's `KEY=value` lines become environment variables
change_mode: when the content changes: `restart`, `rollout` (one copy after the other), `signal`, `script` or `noop`
change_signal = `"SIGHUP"`: for `signal`
splay: a random wait of up to so long before that
once: it is not rendered again
perms: the file's mode
uid = unchanged: its owner
gid = unchanged: its group
left_delimiter: begins an action
right_delimiter: ends it
error_on_missing_key: a missing key of a map fails the task
vault_grace: ignored
! The task does not start while something that the template reads does not exist. Its events say `Missing:` and the name.

# change_script
> What a template with `change_mode = "script"` runs in the task.
    change_script {
      command = "/local/reload"
    }
command = required: the program
args: its arguments
timeout: how long it may take
fail_on_error: its failure fails the task
run_on_first_render: it also runs when the task has started
! The command runs inside the task, and must exist there.

# wait
> Lets changes settle before a template is rendered again.
    wait {
      min = "5s"
      max = "1m"
    }
min = required: the quiet time after the last change
max = required: the longest wait
! The node's `wait_bounds` override it.

# artifact
> Downloads a file before the task starts, and unpacks archives.
    artifact {
      source = "https://files.example.org/app.tar.gz"
    }
source = required: `https://`, `git::`, `hg::`, `s3::` or `gcs::`; `from::STEP` for outputs of a step; `image::` for what `deploy` sent
destination: where it goes in the task's folder
mode: `any`, `file` or `dir`
options: such as `checksum = "sha256:..."`, `ref` and `archive`
headers: of an HTTP request
insecure: the server's certificate is not checked
chown: the files belong to the task's user
! Loopback and link-local addresses are refused unless the node's `egress_allow` names them.

# volume_mount volumes.md
> Shows a `volume` of the group to the task.
    volume_mount {
      volume      = "data"
      destination = "/data"
    }
volume = required: the label of the group's `volume` block
destination = required: the path in the task
read_only: for this task
propagation_mode: `private`, `host-to-task` or `bidirectional`
selinux_label: ignored; label the volume on the node
! The folder must be writable for the task's user. `raw_exec` takes no mounts.

# dispatch_payload
> Writes the payload of `job dispatch` into a file.
    dispatch_payload {
      file = "input.json"
    }
file = required: its name below `local/`
! Without a payload there is no file.

# secret variables.md
> Reads a secret before each start of the task, for use as `${secret.NAME.KEY}`. In a job or group it is for all their tasks.
    secret "db" {
      provider = "nomad"
      path     = "nomad/jobs/web"
    }
provider = required: `nomad` (a variable), `vault`, or a plugin of the node
path = required: where the secret is
config: options of `nomad` and `vault`, such as `namespace`
env: environment variables of a plugin
! A changed secret does not reach a running task. A `template` follows changes.

# vault vault.md
> Logs the task in to Vault or OpenBao with its identity. In a job or group it is for all their tasks.
    vault {
      role = "web"
    }
role = the auth method's default: the role to log in with
cluster: which `vault` block of the agent
namespace: Vault's namespace
env: the token is in `VAULT_TOKEN`
disable_file: no `secrets/vault_token`
change_mode: when the token is replaced: `restart`, `rollout`, `signal` or `noop`
change_signal: for `signal`
allow_token_expiration: the token is not renewed
policies: ignored; the role decides
! The job is refused unless the servers have a `vault` block.

# identity nodes.md
> Gives the task a signed token that says who it is, for the cluster's API or, with a `name`, for others.
    identity {
      env = true
    }
name = `"default"`: the default identity is for the cluster itself
env: the token is in `NOMAD_TOKEN`, or `NOMAD_TOKEN_NAME`
file: it is in `secrets/nomad_token`, or `secrets/nomad_NAME.jwt`
filepath: another place for that file
aud: whom a named identity is for
ttl: when a named one expires; it is renewed after half that time
change_mode = `"noop"`: after a renewal: `restart`, `rollout`, `signal` or `noop`
change_signal: for `signal`
extra_claims: further claims, of those that the namespace allows
service_name: of a service's identity
! The token has only a task's own rights until an ACL policy is bound to the job.

# action
> A command that people may run in the task with `job action` or from the web interface.
    action "flush" {
      command = "/local/flush"
    }
command: the program
args: its arguments
! It needs a running allocation, and the capability `alloc-exec`.

# schedule
> Runs the task only during certain hours. Its allocation counts as running in between.
    schedule {
      cron {
        start = "0 8 * * MON-FRI *"
        end   = "0 18"
      }
    }
! Its resources stay reserved while it is paused. To launch a job at a time, use `periodic`.

# cron
> The hours of a task's `schedule`.
    cron {
      start = "0 8 * * MON-FRI *"
      end   = "0 18"
    }
start = required: minute, hour, day, month, weekday, year
end = required: minute and hour
timezone = the node's: such as `Europe/Berlin`
! Neither time may contain `/` or `,`.

# csi_plugin volumes.md
> Makes the task a CSI plugin, which provides volumes.
    csi_plugin {
      id   = "nfs"
      type = "monolith"
    }
id = required: the name that volumes use as `plugin_id`
type = required: `node`, `controller` or `monolith`
mount_dir: where the plugin makes its socket `csi.sock`
stage_publish_base_dir: where it mounts volumes
health_timeout: how long it may take to answer after its start
! A node plugin must run on every node that mounts its volumes, usually as a system job with `privileged = true`.

# service dns.md
> Registers the allocation's address under a name, for DNS, templates and the load balancer.
    service {
      name = "web"
      port = "http"
    }
name = `JOB-GROUP`, or `JOB-GROUP-TASK`: letters, digits and `-`
port: the label of a port of the group, or a number
provider: `nomad` or `consul`; the built-in catalogue serves both
tags: for those who look it up
canary_tags: the tags of canaries, until they are promoted
meta: keys and values for those who look it up
canary_meta: those of canaries
address: registers this address instead
address_mode: `auto`, `host`, `alloc`, `alloc_ipv6` or `driver`
on_update: whether checks count in a deployment: `require_healthy`, `ignore_warnings` or `ignore`
task: the task that a group's service belongs to
tagged_addresses: Consul's further addresses
enable_tag_override: ignored; only the job changes its tags
cluster: leave it out: where the servers have a `consul` block, another name is a constraint that no node meets
kind: ignored; it is for Consul's service mesh
! Without a `check`, an instance counts as healthy as soon as it runs, whether it answers or not.

# check
> Tests an instance of a service. One that fails gets no requests, and holds up a deployment.
    check {
      type     = "http"
      path     = "/health"
      interval = "5s"
      timeout  = "2s"
    }
type = required: `http`, `tcp`, `grpc` or `script`
interval = required: the time between two tests
timeout = required: how long one may take
name = made of the service's: shown by `alloc checks`
port = the service's: a label or a number
path: of an HTTP request
method = `"GET"`: of an HTTP request
protocol = `"http"`: or `https`
header: of an HTTP request, each with a list of values
body: of an HTTP request
tls_skip_verify: the certificate is not checked
tls_server_name: the name that it must have; provider `consul` only
grpc_service: the service that gRPC's health check is asked about
grpc_use_tls: asks it over TLS
command: the program of a `script` check, which runs inside the task
args: its arguments
task: the task that it runs in
address_mode = the service's: which address is tested
on_update = the service's: whether it counts in a deployment
initial_status: `passing`, `warning` or `critical`, until probes change it
success_before_passing: successes in a row that it takes, also at the start; provider `consul` only
failures_before_critical: failures in a row that it takes; provider `consul` only
failures_before_warning: ignored
notes: for the reader
expose: for Consul's service mesh
advertise: ignored
! It asks the registered address: a program that listens only on `127.0.0.1`, or on another port, fails it. `alloc checks` shows the answer.

# check_restart
> Restarts a task whose check keeps failing. In a service it is for all its checks.
    check_restart {
      limit = 3
      grace = "30s"
    }
limit: failures in a row; 0 never restarts
grace = `"1s"`: the time after a start in which failures do not count
ignore_warnings: a warning counts as healthy; provider `consul` only
! A program that needs longer to start than `grace` is restarted again and again.

# publish publishing.md
> Makes the cluster's load balancer answer for the service. A service may have several.
    publish {
      hosts = ["www.example.org"]
    }
hosts = any name: host names; `*.example.org` is every name below it
path = `"/"`: this path and what is below it: `/shop` is also `/shop/cart`, but not `/shopping`
strip_path: instances are asked without it, for `/cart` instead of `/shop/cart`
port = none: a TCP port in place of all these; the agent must listen on it
! Only nodes with `client { publish }` answer, and the host name must lead to one of them.

# weights consul.md
> The weights that Consul gives a service in DNS answers.
    weights {
      passing = 2
    }
passing: while its checks pass
warning: while one warns
! The cluster's load balancer does not use them.

# connect consul.md
> Consul's service mesh, which is not part of this program. The block is read, so that job files stay valid.
    connect {
      native = true
    }
! A group with a `sidecar_service` or a `gateway` is never placed. A `native` service runs as a plain one.
)words";
}

}  // namespace nl::jobspec
