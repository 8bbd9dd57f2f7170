# Every word of the compose specification once, with a value that is not what holds anyway.
version: "3"
name: words
include:
  - path: [more/compose.yaml]
    project_directory: other
    env_file: [more/own.env]
models:
  llm: { model: ai/small, context_size: 1024, runtime_flags: ["-v"] }
networks:
  inner:
    name: own-name
    driver: overlay
    driver_opts: { mtu: 1400 }
    ipam:
      driver: default
      config: [{ subnet: 172.20.0.0/24, ip_range: 172.20.0.0/25, gateway: 172.20.0.1, aux_addresses: { a: 172.20.0.9 } }]
      options: { a: b }
    internal: true
    enable_ipv4: false
    enable_ipv6: true
    attachable: true
    labels: { a: b }
  outer: { external: true }
volumes:
  data: { name: data-1, labels: { a: b } }
  share: { driver_opts: { type: nfs, o: "addr=10.0.0.1", device: ":/share" } }
  plugin: { driver: netapp }
  old: { external: true }
secrets:
  from-file: { file: key.txt }
  from-variable: { environment: TOKEN }
  from-swarm: { external: true, name: other, labels: { a: b }, driver: vault, driver_opts: { a: b }, template_driver: golang }
configs:
  from-file: { file: app.conf }
  written: { content: "a = 1\n", labels: { a: b }, template_driver: golang }
  from-variable: { environment: SETTINGS }
  from-swarm: { external: true, name: other-config }
services:
  db: { image: "db:1", restart: always, healthcheck: { test: [CMD, ready], interval: 7s, timeout: 3s, retries: 9, start_period: 1m, start_interval: 2s } }
  base: { image: "base:1", working_dir: /base }
  extends: { extends: { service: common, file: base.yaml } }
  debug: { image: "debug:1", profiles: [debug] }
  built:
    build:
      context: app
      dockerfile: Dockerfile.prod
      dockerfile_inline: FROM scratch
      entitlements: [network.host]
      args: { A: "1" }
      ssh: [default]
      labels: { a: b }
      cache_from: [type=local]
      cache_to: [type=inline]
      no_cache: true
      no_cache_filter: [stage]
      additional_contexts: { more: ../more }
      network: host
      provenance: "true"
      sbom: "true"
      pull: true
      target: prod
      shm_size: 64m
      extra_hosts: ["a:10.0.0.1"]
      isolation: process
      privileged: true
      secrets: [{ source: from-file, target: key, uid: "1", gid: "2", mode: 0400 }]
      tags: ["built:2"]
      ulimits: { nofile: { soft: 10, hard: 20 } }
      platforms: [linux/arm64]
  simple:
    image: "simple:1"
    annotations: { a: b }
    attach: false
    blkio_config: { weight: 100 }
    cap_add: [NET_ADMIN]
    cap_drop: [MKNOD]
    cgroup: host
    cgroup_parent: parent
    command: [run]
    container_name: its-own-name
    cpu_count: 1
    cpu_percent: 50
    cpu_period: 1000
    cpu_quota: 1000
    cpu_rt_period: 1000
    cpu_rt_runtime: 1000
    cpu_shares: 100
    cpus: 2
    cpuset: "0"
    credential_spec: { file: spec.json }
    develop: { watch: [{ path: src, action: sync, target: /src }] }
    device_cgroup_rules: ["c 1:3 mr"]
    devices: [/dev/a, { source: /dev/b, target: /dev/c, permissions: r }]
    dns: 10.0.0.53
    dns_opt: [ndots:1]
    dns_search: [example.org]
    domainname: example.org
    entrypoint: [/entry]
    env_file: [{ path: quoted.env, format: raw }, { path: missing.env, required: false }]
    environment: { PLAIN: value, FROM_CALLER: null }
    expose: [80]
    external_links: [other]
    extra_hosts: ["far:10.0.0.2"]
    gpus: [{ driver: amd, count: 2, capabilities: [tpu], options: { a: b } }]
    group_add: [video]
    hostname: its-host
    init: true
    ipc: private
    isolation: process
    label_file: labels.txt
    labels: { a: b }
    links: ["db:database"]
    logging: { driver: syslog, options: { tag: simple } }
    mac_address: 02:42:ac:11:00:02
    mem_limit: 1g
    mem_reservation: 100m
    mem_swappiness: 10
    memswap_limit: 2g
    oom_kill_disable: true
    oom_score_adj: 10
    pid: host
    pids_limit: 100
    platform: linux/arm64
    privileged: true
    pull_policy: always
    pull_refresh_after: 1d
    read_only: true
    restart: "no"
    runtime: nvidia
    security_opt: [no-new-privileges]
    shm_size: 64m
    stdin_open: true
    stop_grace_period: 1m
    stop_signal: SIGINT
    storage_opt: { size: 1G }
    sysctls: { net.core.somaxconn: "1024" }
    tmpfs: ["/run:size=4M,exec,uid=5", /tmp]
    tty: true
    ulimits: { nproc: 10, nofile: { soft: 10, hard: 20 } }
    use_api_socket: true
    user: "1000"
    userns_mode: host
    uts: host
    volume_driver: netapp
  connected:
    image: "connected:1"
    networks:
      inner:
        aliases: [other-name]
        interface_name: eth7
        ipv4_address: 172.20.0.5
        ipv6_address: fd00::5
        link_local_ips: [169.254.8.8]
        mac_address: 02:42:ac:11:00:03
        driver_opts: { a: b }
        priority: 5
        gw_priority: 6
      outer: null
    ports:
      - { name: web, mode: ingress, host_ip: 127.0.0.1, target: 80, published: "8080", protocol: tcp, app_protocol: http }
      - "9000:9001"
  asking:
    image: "asking:1"
    dns: [172.20.0.5]
    extra_hosts: ["near:172.20.0.5"]
    environment: { AT: "http://172.20.0.5:80" }
    depends_on:
      db: { condition: service_healthy, restart: true }
      ghost: { condition: service_started, required: false }
  neighbour: { image: "neighbour:1", network_mode: "service:connected", pid: "service:db", ipc: "service:db" }
  unhealthy: { image: "unhealthy:1", healthcheck: { disable: true } }
  copies: { image: "copies:1", scale: 2 }
  logged: { image: "logged:1", logging: { options: { max-size: 5m, max-file: "2", compress: "true" } } }
  mounted:
    image: "mounted:1"
    volumes:
      - { type: volume, source: data, target: /data, read_only: true, consistency: cached, volume: { labels: { c: d }, nocopy: true, subpath: below } }
      - { type: bind, source: /srv, target: /srv, bind: { propagation: rshared, create_host_path: false, recursive: disabled, selinux: z } }
      - { type: tmpfs, target: /scratch, tmpfs: { size: 1m, mode: 0700 } }
      - { type: image, source: "files:1", target: /files, image: { subpath: below } }
      - "share:/share"
      - "plugin:/plugin"
      - "old:/old"
      - "/anonymous"
    secrets: [from-variable, from-swarm, { source: from-file, target: key, uid: "103", gid: "104", mode: 0440 }]
    configs: [written, from-variable, from-swarm, { source: from-file, target: /etc/app.conf, uid: "103", gid: "104", mode: 0440 }]
  reader: { image: "reader:1", volumes_from: ["mounted:ro", "container:foreign"] }
  swarm:
    image: "swarm:1"
    deploy:
      mode: global
      endpoint_mode: vip
      replicas: 2
      labels: { a: b }
      rollback_config: { parallelism: 1, delay: 1s, failure_action: pause, monitor: 1s, max_failure_ratio: 0.1, order: start-first }
      update_config: { parallelism: 1, delay: 1s, failure_action: rollback, monitor: 1s, max_failure_ratio: 0.1, order: start-first }
      resources:
        limits: { cpus: "2", memory: 900m, pids: 50 }
        reservations:
          cpus: "0.5"
          memory: 200m
          generic_resources: [{ discrete_resource_spec: { kind: SSD, value: 2 } }]
          devices: [{ driver: amd, capabilities: [tpu], device_ids: ["1", "2", "3"], options: { a: b } }]
      restart_policy: { condition: on-failure, delay: 3s, max_attempts: 3, window: 2m }
      placement: { constraints: [node.role == manager], preferences: [{ spread: node.labels.zone }], max_replicas_per_node: 1 }
