#include "jobspec/help/block_descriptions.h"

namespace nl::jobspec {

std::string_view task_descriptions() {
    return R"words(
# task reference/drivers.md
> Runs one program, container or virtual machine.
    task "greet" {
      run = "echo hello"
    }
run: a command line for `/bin/sh -ec`; it runs in `image` if that is set, otherwise with the `exec` driver
image: a container image; short for the driver `docker`, with the group's ports
driver = required without `run` or `image`: the task driver, such as `exec`, `docker` or `raw_exec`
config: the driver's options
env: environment variables
user = the driver's: the user that runs the task; `nobody` with `exec`
meta: metadata for this task
kill_signal = the driver's: the signal that requests a graceful shutdown
kill_timeout: how long to wait after `kill_signal` before killing the task; by default, nodes allow a batch job up to 30 seconds
shutdown_delay = none; `"2s"` with `publish`: the delay between deregistering the task's services and sending `kill_signal`
leader: stops the group's other tasks when this task exits
after: the tasks in the group, or services (`service.NAME`), that this task depends on
max_run_duration: a run that takes longer fails and is not restarted on its node
kind: set by the servers for Consul's proxies
! `missing drivers` means that no node has the driver. `node status -verbose` shows why a driver is unavailable.

# config reference/drivers.md
> Sets a task's driver options, which `job help` lists under the driver's name. In a `secret`, it sets the provider's options.
    config {
      command = "/bin/sleep"
      args    = ["60"]
    }
! `command` is a program, not a shell command line, so put arguments in `args`. For pipes and `$VARIABLE`, use `run`.

# env
> Sets a task's environment variables. Values can refer to node attributes and to `NOMAD_` variables.
    env {
      PORT = "${NOMAD_PORT_http}"
    }
! Anyone who can read the job can see these values. For secrets, use a `template` with `env = true`, or a `secret`.

# resources
> Reserves resources for the task on its node.
    resources {
      cpu    = 500
      memory = 256
    }
cpu: MHz; a share, not a limit, so the task can use more while the node has idle CPU
memory: MB; a hard limit
memory_max = `memory`: a higher hard limit, where the scheduler allows memory oversubscription; -1 for none
cores: the number of dedicated cores; an alternative to `cpu`
secrets: the size in MB of a dedicated `secrets/` directory
disk: ignored; see `ephemeral_disk`
iops: deprecated
! A task that exceeds `memory` is killed with exit code 137. If no node has enough free memory, the job waits with `exhausted`.

# device guides/jobs.md
> Requests a device such as a GPU, by `TYPE`, `VENDOR/TYPE` or `VENDOR/TYPE/MODEL`. `"nvidia/gpu:50%"` requests a share of one.
    device "nvidia/gpu" {
      count = 1
    }
count: the number of devices
! If no node has the device, the job waits with `missing devices`.

# numa
> Keeps a task's `cores` on one NUMA node.
    numa {
      affinity = "none"
    }
affinity: `none`, `prefer` or `require`
devices: names of the task's devices; checked, but not used for placement
! This block requires `cores` instead of `cpu`.

# logs guides/logs.md
> Limits the logs that the node retains. The limits apply separately to standard output and standard error.
    logs {
      max_files = 3
    }
max_files: the number of files to retain
max_file_size: the maximum size of each file in MB
disabled: disables log collection
enabled = none: ignored; write `disabled`
! `max_files` times `max_file_size` must be less than the group's `ephemeral_disk`.

# lifecycle guides/nodes.md
> Runs a task before or after the main tasks of its group.
    lifecycle {
      hook = "prestart"
    }
hook: `prestart`, `poststart` or `poststop`
sidecar: keeps the task running for as long as the main tasks run
! Main tasks wait until a prestart task exits with 0. A long-running prestart task needs `sidecar = true`.

# template guides/variables.md
> Renders a file from variables, services and secrets with consul-template syntax, and updates it when they change.
    template {
      destination = "secrets/app.env"
      env         = true
      data        = "PASSWORD={{ with nomadVar \"nomad/jobs/web\" }}{{ .password }}{{ end }}"
    }
destination = required: the output file, under `local/` or `secrets/`
data: the template
source: a template file in the task directory; an alternative to `data`
env: the file's `KEY=value` lines become environment variables
change_mode: the action when the content changes: `restart`, `rollout` (one allocation at a time), `signal`, `script` or `noop`
change_signal = `"SIGHUP"`: the signal to send in `signal` mode
splay: the maximum random delay before the action
once: renders the template only once
perms: the file's mode
uid = unchanged: the file's owner
gid = unchanged: the file's group
left_delimiter: the delimiter that opens a template action
right_delimiter: the delimiter that closes a template action
error_on_missing_key: a missing key of a map fails the task
vault_grace: ignored
! The task does not start until everything that the template reads exists. Its events show `Missing:` and the name.

# change_script
> Specifies the command that a template with `change_mode = "script"` runs in the task.
    change_script {
      command = "/local/reload"
    }
command = required: the program
args: its arguments
timeout: the time limit for the command
fail_on_error: fails the task if the command fails
run_on_first_render: also runs the command after the task starts
! The command runs inside the task, and must exist there.

# wait
> Waits for changes to stop before a template is rendered again.
    wait {
      min = "5s"
      max = "1m"
    }
min = required: the quiet time after the last change
max = required: the longest wait
! The node's `wait_bounds` setting overrides these values.

# artifact
> Downloads a file before the task starts, and unpacks archives.
    artifact {
      source = "https://files.example.org/app.tar.gz"
    }
source = required: `https://`, `git::`, `hg::`, `s3::` or `gcs::`; `from::STEP` for a step's outputs; `image::` for files uploaded by `deploy`
destination: the target path in the task directory
mode: `any`, `file` or `dir`
options: such as `checksum = "sha256:..."`, `ref` and `archive`
headers: HTTP request headers
insecure: skips verification of the server's certificate
chown: makes the task's user the owner of the files
! Loopback and link-local addresses are rejected unless the node's `egress_allow` lists them.

# volume_mount guides/volumes.md
> Mounts a `volume` of the group in the task.
    volume_mount {
      volume      = "data"
      destination = "/data"
    }
volume = required: the label of the group's `volume` block
destination = required: the path in the task
read_only: mounts the volume read-only in this task
propagation_mode: `private`, `host-to-task` or `bidirectional`
selinux_label: relabels the volume for docker or podman: `z` if containers share it, or `Z` if it is private
! The directory must be writable by the task's user. `raw_exec` does not support mounts.

# dispatch_payload
> Writes the payload of `job dispatch` into a file.
    dispatch_payload {
      file = "input.json"
    }
file = required: the file name, relative to `local/`
! If the dispatch has no payload, the file is not created.

# secret guides/variables.md
> Reads a secret before each start of the task, for use as `${secret.NAME.KEY}`. In a job or group, it applies to all tasks.
    secret "db" {
      provider = "nomad"
      path     = "nomad/jobs/web"
    }
provider = required: `nomad` (a variable), `vault`, or a plugin of the node
path = required: the secret's path
config: options of `nomad` and `vault`, such as `namespace`
env: environment variables of a plugin, which may use earlier secrets
! A running task does not see changes to the secret. Use a `template` to follow changes.

# vault guides/vault.md
> Logs the task in to Vault or OpenBao with its workload identity. In a job or group, it applies to all tasks.
    vault {
      role = "web"
    }
role = the auth method's default: the role to log in with
cluster: the name of a `vault` block in the agent configuration
namespace: Vault's namespace
env: sets `VAULT_TOKEN` to the token
disable_file: does not write `secrets/vault_token`
change_mode: when the token is replaced: `restart`, `rollout`, `signal` or `noop`
change_signal: the signal to send in `signal` mode
allow_token_expiration: the token is not renewed
policies: ignored; the role determines the policies
! The job is rejected unless the servers have a `vault` block.

# identity guides/nodes.md
> Gives the task a signed workload identity token for the cluster's API or, with a `name`, for other systems.
    identity {
      env = true
    }
name = `"default"`: the default identity is for the cluster itself
env: sets `NOMAD_TOKEN` or `NOMAD_TOKEN_NAME` to the token
file: writes the token to `secrets/nomad_token` or `secrets/nomad_NAME.jwt`
filepath: a custom path for the token file
aud: the audience of a named identity
ttl: the lifetime of a named identity; it is renewed after half of this time
change_mode = `"noop"`: after a renewal: `restart`, `rollout`, `signal` or `noop`
change_signal: the signal to send in `signal` mode
extra_claims: additional claims, which the namespace must allow
service_name: the service name, for a service identity
! The token has only the default workload permissions until an ACL policy is bound to the job.

# action
> Defines a command that users can run in the task with `job action` or from the web interface.
    action "flush" {
      command = "/local/flush"
    }
command: the program
args: its arguments
! An action requires a running allocation and the `alloc-exec` capability.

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
> Sets the hours of a task's `schedule`.
    cron {
      start = "0 8 * * MON-FRI *"
      end   = "0 18"
    }
start = required: minute, hour, day, month, weekday, year
end = required: minute and hour
timezone = the node's: such as `Europe/Berlin`
! Neither time may contain `/` or `,`.

# csi_plugin guides/volumes.md
> Makes the task a CSI plugin, which provides volumes.
    csi_plugin {
      id   = "nfs"
      type = "monolith"
    }
id = required: the name that volumes use as `plugin_id`
type = required: `node`, `controller` or `monolith`
mount_dir: the directory where the plugin creates `csi.sock`
stage_publish_base_dir: the directory where the plugin mounts volumes
health_timeout: how long to wait for the plugin to respond after it starts
! A node plugin must run on every node that mounts its volumes, usually as a system job with `privileged = true`.

# service guides/dns.md
> Registers the allocation's address under a name, for DNS, templates and the load balancer.
    service {
      name = "web"
      port = "http"
    }
name = `JOB-GROUP`, or `JOB-GROUP-TASK`: letters, digits and `-`
port: the label of a port of the group, or a number
provider: `nomad` or `consul`; the built-in catalog serves both
tags: tags for service discovery
allow = its namespace: who may call it on the private network: `SERVICE`, `job:JOB` or `*`, each optionally after `NAMESPACE/`, and `peer:NAME` or `node:*`
canary_tags: the tags of canaries, until they are promoted
meta: metadata for service discovery
canary_meta: the metadata of canaries
address: a custom address to register
address_mode: `auto`, `host`, `alloc`, `alloc_ipv6` or `driver`
on_update: whether checks count in a deployment: `require_healthy`, `ignore_warnings` or `ignore`
task: the task that a group's service belongs to
tagged_addresses: additional addresses, as in Consul
enable_tag_override: ignored; only the job changes its tags
cluster: omit this key; if the servers have a `consul` block, another name adds a constraint that no node meets
kind: ignored; it is for Consul's service mesh
! Without a `check`, an instance is considered healthy as soon as it runs, even if it does not respond.

# check
> Checks the health of a service instance. A failing instance receives no requests and blocks a deployment.
    check {
      type     = "http"
      path     = "/health"
      interval = "5s"
      timeout  = "2s"
    }
type = required: `http`, `tcp`, `grpc` or `script`
interval = required: the time between probes
timeout = required: the time limit for each probe
name = derived from the service name: the name that `alloc checks` displays
port = the service's: a label or a number
path: the HTTP request path
method = `"GET"`: the HTTP method
protocol = `"http"`: `http` or `https`
header: HTTP request headers, each with a list of values
body: the HTTP request body
tls_skip_verify: skips certificate verification
tls_server_name: the expected name in the certificate; provider `consul` only
grpc_service: the service name for the gRPC health check
grpc_use_tls: uses TLS for the gRPC health check
command: the program of a `script` check, which runs inside the task
args: its arguments
task: the task that it runs in
address_mode = the service's: which address is tested
on_update = the service's: whether it counts in a deployment
initial_status: `passing`, `warning` or `critical`, until probes change it
success_before_passing: the consecutive successes required to pass, including at startup; provider `consul` only
failures_before_critical: the consecutive failures required to become critical; provider `consul` only
failures_before_warning: ignored
notes: documentation for the check
expose: for Consul's service mesh
advertise: ignored
! The check probes the registered address, so it fails if the program listens only on `127.0.0.1` or on another port. `alloc checks` shows the response.

# check_restart
> Restarts a task whose check keeps failing. In a service, it applies to all checks.
    check_restart {
      limit = 3
      grace = "30s"
    }
limit: the consecutive failures that trigger a restart; 0 disables restarts
grace = `"1s"`: the time after a start in which failures do not count
ignore_warnings: a warning counts as healthy; provider `consul` only
! A program that takes longer than `grace` to start is restarted repeatedly.

# publish guides/publishing.md
> Exposes the service through the cluster's load balancer. A service can have several of these blocks.
    publish {
      hosts = ["www.example.org"]
    }
hosts = any name: host names; `*.example.org` matches all subdomains
path = `"/"`: a path prefix: `/shop` matches `/shop/cart`, but not `/shopping`
strip_path: removes the prefix, so instances receive `/cart` instead of `/shop/cart`
port = none: publishes a TCP port instead of hosts and a path; the agent must listen on it
redirect_from: host names that are redirected to the first of `hosts`
compress: compresses text responses with gzip
headers: response headers to set; an empty value removes a header
hsts = none: how long browsers may use only HTTPS, such as `"8760h"`
basic_auth: requires a password; each entry is a line from `htpasswd -nB USER`
allow_ips = all: the addresses and networks that may connect
rate_limit = none: the requests that each client address may send per `s`, `m` or `h`, such as `"100/m"`
max_body_size = none: the largest request body, such as `"10MB"`
response_timeout = the agent's: how long an instance may take to start its response
drain_timeout = `"30s"` with canaries or several instances: the longest time that a stopping instance waits for its requests
sticky: sends each browser to the same instance, using a cookie
maintenance = none: an HTML page that is served with status 503 instead of the service
access_log: records requests for `job logs -access`
buffer_requests = unless the body is a stream: receives a body without a length completely, and forwards it with one
allow_preflight: forwards CORS preflight requests without a password
rewrite_redirects = if they would lead nowhere: adds the path that `strip_path` removed to the service's redirects
! Only nodes with `client { publish }` accept requests, and the host name must resolve to one of them.

# weights guides/consul.md
> Sets the service's weights in Consul DNS responses.
    weights {
      passing = 2
    }
passing: the weight while all checks pass
warning: the weight while a check has a warning
! The cluster's load balancer does not use them.

# connect guides/consul.md
> Connects services as Consul's service mesh does. The private network implements sidecars and upstreams without a proxy.
    connect {
      native = true
    }
! A `sidecar_service` requires the private network, and a group with a `gateway` is never placed. A `native` service runs as a plain one.
)words";
}

}  // namespace nl::jobspec
