#!/bin/bash
# Runs at each boot of the machine of check_debian13.py.
set -Eeuo pipefail
exec > >(cat) 2>&1
ended() { echo "machine-ended $1" >/dev/ttyS0; systemctl poweroff --force --force; }
failed() {
  echo "failed at line $1"
  journalctl -u nomad-lite -n 60 --no-pager || true
  nomad-lite top -once || true
  ended 1
}
trap '[ $BASHPID != $$ ] || failed $LINENO' ERR
step() { echo "== [$SECONDS s] $*"; }
wait_for() {
  local end=$((SECONDS + 120))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { echo "timed out waiting for: $*"; return 1; }
    sleep 1
  done
}
exits_with() {
  local code=0
  timeout 120 "${@:2}" >/root/output 2>&1 || code=$?
  cat /root/output
  [ $code = "$1" ]
}
api() { nomad-lite operator api -X GET "$1"; }
has_drivers() { api /v1/nodes | jq -e '.[0] | .Status == "ready" and .Drivers.docker.Healthy and .Drivers.exec.Healthy'; }
page_is() { [ "$(curl -sf -m 5 "http://192.0.2.10:8080/$1")" = "$2" ]; }
has_printed() { nomad-lite job logs "$1" | grep "$2"; }
processes() { docker ps -q | sort; pgrep -f 'until test -e' | head -n 1; }

install_earlier_release() {
  step "Installing the earlier release"
  grep -q 'VERSION_ID="13"' /etc/os-release
  test -e /sys/fs/cgroup/cgroup.controllers
  ufw --force enable
  mkdir -p image/bin /etc/nomad.d shop work
  cp /bin/busybox image/bin/
  chroot image /bin/busybox --install -s /bin
  tar -C image -c . | docker import - tools:1
  cat >/etc/nomad.d/test.hcl <<'END'
client {
  options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }
}
plugin "raw_exec" {
  config { enabled = true }
}
END
  cat >/etc/nomad.d/drain.hcl <<'END'
leave_on_terminate = true
client {
  drain_on_shutdown { deadline = "20s" }
}
END
  ./old install
  wait_for has_drivers
}

start_work() {
  step "Deploying a Compose project, and submitting an array"
  cat >shop/compose.yaml <<'END'
services:
  web:
    image: tools:1
    restart: always
    stop_signal: SIGUSR1
    stop_grace_period: 25s
    command: [sh, -c, "trap 'sleep 14; echo -n saved. >> /data/stops; exit' USR1; echo -n started. | tee -a /data/starts > /data/index.html; httpd -f -p 80 -h /data & wait"]
    ports: ["8080:80"]
    volumes: ["data:/data"]
volumes: {data: {}}
END
  nomad-lite deploy shop
  page_is starts started.
  echo 1 >work/a.in
  echo 2 >work/b.in
  array=$(nomad-lite job submit -driver raw_exec -upload work -each '*.in' -collect '*.out' 'echo up; until test -e /run/upgraded; do sleep 1; done; cp {} {}.out')
  wait_for has_printed "$array" up
}

upgrade() {
  step "Upgrading, with drain_on_shutdown"
  before=$(processes)
  ./new cluster upgrade
  cmp new "/proc/$(systemctl show -P MainPID nomad-lite)/exe"
  # The reboot must find the tasks running.
  rm /etc/nomad.d/drain.hcl
  systemctl kill --kill-whom=main --signal=KILL nomad-lite
  wait_for has_drivers
  [ "$(processes)" = "$before" ]
  page_is starts started.
  touch /run/upgraded
  exits_with 0 nomad-lite job submit -to work -attach "$array"
  [ "$(cat work/*.out | paste -sd ' ')" = "1 2" ]
}

check_memory_limits() {
  for where in -driver=exec -image=tools:1; do
    step "Memory limits with $where"
    exits_with 137 nomad-lite job submit -wait $where -memory 32M 'dd if=/dev/zero of=/dev/null bs=64M count=1; sleep 1000'
    grep -q 'out of memory' output
    exits_with 0 nomad-lite job submit -wait $where -memory 200M 'dd if=/dev/zero of=/dev/shm/large bs=1M count=80'
  done
}

as_member() { setpriv --reuid one --regid one --init-groups --reset-env env -C /mnt/one "$@"; }
here() { exits_with "$1" bash -c "$(declare -f as_member)"'; as_member nomad-lite job submit -here -wait "$@"' - "${@:2}"; }
is_idle() { api /v1/allocations | jq -e 'all(.ClientStatus != "running")'; }
has_no_process() { ! pgrep -u one; }

check_team() {
  step "A team, in a directory on NFS with root_squash"
  # The machine has only one core.
  nomad-lite job stop shop process
  wait_for is_idle
  groupadd lab
  useradd -G lab one
  install -d -o one -m 700 /srv/share/one
  exportfs -o rw,root_squash,no_subtree_check 127.0.0.1:/srv/share
  mount -t nfs -o vers=3,nolock 127.0.0.1:/srv/share /mnt
  exits_with 2 ls /mnt/one
  cat >/etc/nomad.d/gpus.hcl <<'END'
plugin "devices" {
  config {
    device {
      vendor = "acme"
      type   = "gpu"
      name   = "x"
      paths  = ["/dev/full", "/dev/random"]
    }
  }
}
END
  nomad-lite cluster upgrade -finalize
  nomad-lite install -users lab
  as_member sh -c 'echo "id -un > result" > script; chmod 700 script'
  here 0 ./script now
  [ "$(stat -c %U /srv/share/one/result) $(cat /srv/share/one/result)" = "one one" ]
  here 137 -memory 32M 'dd if=/dev/zero of=/dev/null bs=64M count=1; sleep 1000'
  grep -q 'out of memory' output
  here 0 -memory 32M 'cd /sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup); echo $(cat cpuset.cpus memory.max memory.swap.max)'
  grep -qx '0 33554432 0' output
  here 0 'sleep 2; echo $(cat /sys/fs/cgroup/nomad.slice.items/cpu.weight /proc/self/oom_score_adj)'
  grep -qx '25 500' output
  here 124 -time 1s 'sleep 1000'
  local opens='for gpu in full random; do head -c 1 /dev/$gpu; done | wc -c'
  here 0 "$opens"
  grep -qx 0 output
  here 0 -gpus 1 "$opens"
  grep -qx 1 output
  job=$(as_member nomad-lite job submit -here 'trap "" TERM; setsid -f sleep 1001; sleep 1002')
  api "/v1/job/$job?namespace=user.one" | jq -e '.Constraints[0].RTarget == "/mnt"'
  wait_for pgrep -xf 'sleep 1001'
  as_member nomad-lite job stop "$job"
  wait_for has_no_process
}

reboot_under_load() {
  step "Rebooting"
  # A container gets its stop settings when it is created.
  nomad-lite job restart -yes shop
  wait_for page_is starts started.started.
  nomad-lite job submit -image tools:1 'trap "exit 0" TERM; echo up; sleep 1000 & wait' >batch
  nomad-lite job run -detach - <<'END'
job "process" {
  task "t" {
    driver       = "raw_exec"
    kill_signal  = "SIGUSR1"
    kill_timeout = "20s"
    config {
      command = "/bin/sh"
      args    = ["-c", "trap 'sleep 3; touch /root/saved; exit' USR1; test -e /root/saved && echo again || echo up; sleep 1000 & wait"]
    }
  }
}
END
  wait_for has_printed "$(cat batch)" up
  wait_for has_printed process up
  systemctl reboot
}

check_after_reboot() {
  step "After the reboot"
  wait_for has_drivers
  wait_for page_is starts started.started.started.
  page_is stops saved.saved.
  wait_for has_printed process again
  exits_with 1 nomad-lite job submit -attach "$(cat batch)"
  grep -q interrupted output
  journalctl -b -1 -u nomad-lite | grep 'the machine is shutting down'
  ufw status | grep 'Status: active'
  check_team
  step "Passed with $(docker --version) on Linux $(uname -r)"
  ended 0
}

if [ -e batch ]; then
  check_after_reboot
else
  install_earlier_release
  start_work
  upgrade
  check_memory_limits
  reboot_under_load
fi
