"""Every command in a sentence or table of the manual is run, either here or by a test that has its prerequisites.

Each row of TYPED pairs the command as printed with the command to run, with placeholders and files filled in.
"""
import os
import re

from manual.test_manual import CHECKOUT, PAGES, ROOT, RUNS, WEB_FILE, commands, file_of, is_generated, needs_namespaces, own_tests, read
from manual_pages import INSTALLED, run_script, told

RULES = """cat > rules.hcl << 'END OF FILE'
namespace "default" {
  policy = "write"
}
END OF FILE
"""
# A service job like an imported compose file, with another driver instead of docker.
SHOP = """cat > shop.nomad.hcl << 'END OF FILE'
job "shop" {
  group "shop" {
    task "web" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo open; exec sleep 1000"]
      }
    }
  }
}
END OF FILE
"""
BEFORE = CHECKOUT + INSTALLED + """
refused() { if "$@"; then return 1; fi; }
allocation() {
  until nomad-lite job allocs -t '{{range .}}{{if eq .ClientStatus "running"}}{{.ID}} {{end}}{{end}}' $1 | cut -d ' ' -f 1 | grep .; do sleep 0.1; done
}
nomad-lite namespace apply dev
""" + WEB_FILE + RULES + SHOP + file_of("workflows.md", "etl.nomad.hcl")
TYPED = [
    ("nomad-lite config validate /etc/nomad.d", ""),
    ("job run -output", "job run -output web.nomad.hcl > web.json"),
    ("job plan -json", "job plan -json web.json || [ $? = 1 ]"),
    ("nomad-lite job run web.nomad.hcl", ""),
    ("job status -json", ""),
    ("job status -explain", "job status -explain web"),
    ("job status -explain web", ""),
    ("nomad-lite explain ID", "nomad-lite explain $(allocation web)"),
    ("explain ID", "explain web"),
    ("nomad-lite service info web", ""),
    ("service info -healthy pg", "service info -healthy web"),
    ("service info -healthy", "service info -healthy web"),
    ("nomad-lite alloc checks ID", "nomad-lite alloc checks $(allocation web)"),
    ("alloc logs -n 20", "alloc logs -n 20 -job web"),
    ("alloc fs -n 20", "alloc fs -n 20 -job web alloc/logs/server.stderr.0"),
    ("alloc signal -s NOPE", "refused nomad-lite alloc signal -s NOPE $(allocation web)"),
    ("deployment status -json", ""),
    ("node status -verbose", ""),
    ("job scale", "job scale web 1"),
    ("job history -p JOB", "job history -p web"),
    ("job history -p", "job history -p web"),
    ("job tag apply -name NAME [-version N] JOB", "job tag apply -name good -version 0 web"),
    ("job revert JOB N", "job revert web 0"),
    ("job tag unset -name NAME JOB", "job tag unset -name good web"),
    ("job inspect -hcl JOB", "job inspect -hcl web"),
    ("job restart JOB", "job restart web"),
    ("alloc stop ID", "alloc stop $(allocation web)"),
    ("alloc stop -no-replacement", "alloc stop -no-replacement $(allocation web)"),
    ("job stop -purge", "job stop -purge web"),
    ("job run shop.nomad.hcl", ""),
    ("job status shop", ""),
    ("alloc exec -job -task web shop sh", ""),
    ("alloc exec -job", "alloc exec -i=false -job shop true"),
    ("alloc logs -job", "alloc logs -job shop"),
    ("job submit -wait", "job submit -wait true"),
    ("alloc restart -task web ALLOCATION", "alloc restart -task web $(allocation shop)"),
    ("alloc logs -f -job -task web shop", "alloc logs -f -job -task web shop & follower=$!"),
    ("job stop shop", ""),
    ("alloc logs -f", "wait $follower"),
    ("job graph etl.nomad.hcl", ""),
    ("job run -resume", "job run -resume etl.nomad.hcl"),
    ("operator snapshot save FILE", "operator snapshot save backup.snap"),
    ("operator snapshot redact FILE", "operator snapshot redact backup.snap"),
    ("operator root keyring rotate -now", ""),
    # What has just run may not have ended yet.
    ("operator root keyring remove ID",
     "operator root keyring remove -force $(nomad-lite operator root keyring list -verbose | grep inactive | cut -d ' ' -f 1)"),
    ("operator debug -output", "operator debug -duration 1s -interval 1s -output ."),
    ("acl policy apply -namespace dev -job web …", "acl policy apply -namespace dev -job web web rules.hcl"),
    ("acl policy apply -namespace NAME", "acl policy apply -namespace dev dev rules.hcl"),
    ("acl policy apply -job", "acl policy apply -job web web rules.hcl"),
    ("acl token create -global", "acl token create -global -policy web"),
    ("acl role info -json", "acl role create -name reader -policy web && nomad-lite acl role info -json -by-name reader"),
    ("var put k=@-", "var put app/db k=@- < rules.hcl"),
    ("var list -filter", "var list -filter 'Path == \"app/db\"'"),
    ("node pool init -out x", "refused nomad-lite node pool init -out x"),
    ("tls ca create -domain", "tls ca create -domain example"),
    ("nomad node drain -self -enable", ""),
    ("nomad-lite node drain -self -enable", ""),
    ("node drain -enable", "node drain -enable -self"),
    ("node eligibility -enable", "node eligibility -enable -self"),
    # Files of an agent that is stopped.
    ("operator raft info DIR", "kill $agent && wait $agent; nomad-lite operator raft info /var/lib/nomad-lite"),
    ("operator raft logs DIR", "operator raft logs /var/lib/nomad-lite > logs.json"),
    ("operator raft state DIR", "operator raft state /var/lib/nomad-lite > state.json"),
    ("operator client-state DIR", "operator client-state /var/lib/nomad-lite"),
]
# The page whose blocks have the same command, or the test that has what it needs.
ELSEWHERE = {
    "cluster backup -schedule": "tests/e2e/commands/test_settings_flags.py",
    "volume backup -schedule": "tests/e2e/commands/test_settings_flags.py",
    "ui -authenticate": "tests/e2e/submitters/test_member_sign_in.py",
    "agent -config": "tests/e2e/manual_pages.py",
    "job pause -end": "docs/guides/queue.md",
    "job stop -item": "docs/guides/queue.md",
    "job logs -item": "tests/e2e/submitters/test_array_commands.py",
    "job logs -failed": "tests/e2e/jobs/test_items.py",
    "job logs -raw": "tests/e2e/submitters/test_item_output.py",
    "job submit -after": "tests/e2e/submitters/test_item_output.py",
    "install -join": "tests/e2e/cluster/test_invitations.py",
    "deploy -image": "tests/e2e/deploy/test_release_effects.py",
    "job restart -no-min-healthy-time": "tests/e2e/jobs/test_restart_rules.py",
    "ps -json": "tests/e2e/commands/test_short_commands.py",
    "install -slurm": "tests/e2e/submitters/test_slurm.py",
    "nomad-lite slurm sbatch fit.sh": "tests/e2e/submitters/test_slurm.py",
    "nomad-lite job scale api 3": "tests/e2e/deploy/test_everyday_commands.py",
    "job submit -here": "tests/e2e/manual/test_manual_batch.py",
    "submit -here": "tests/e2e/manual/test_manual_batch.py",
    **dict.fromkeys(("logs -f", "logs -f web", "exec web sh", "restart web", "down -volumes"), "tests/e2e/commands/test_short_commands.py"),
    "deploy -compose": "tests/e2e/deploy/test_released_projects.py",
    "deploy -preview -ttl 0": "tests/e2e/deploy/test_environments.py",
    "job runs -usage": "tests/e2e/submitters/test_who_does_what.py",
    "queue jobs -running": "tests/e2e/submitters/test_who_does_what.py",
    "user limits -quota '' -time 0": "tests/e2e/submitters/test_who_does_what.py",
    "namespace apply -quota NAME user.one": "tests/e2e/submitters/test_who_does_what.py",
    "job restart -reschedule": "tests/e2e/drill/test_repairs.py",
    "cluster backup -status": "tests/e2e/manual/test_manual_volumes.py",
    "cluster upgrade -finalize": "docs/guides/upgrading.md",
    "nomad-lite submit -here -wait -gpus 1 -memory 16G -- python3 train.py": "tests/e2e/submitters/test_team.py",
    "job dispatch -wait": "docs/guides/volumes.md",
    "volume move NAME NODE": "tests/e2e/volumes/test_host_volumes.py",
    "volume move -cancel NAME": "tests/e2e/volumes/test_host_volumes.py",
    "operator notify test [RECEIVER]": "docs/guides/notifications.md",
    "scaling policy status POLICY": "docs/guides/autoscaling.md",
    "operator audit verify PATH": "docs/guides/audit.md",
    "agent -vault-enabled -vault-address=...": "tests/e2e/access/test_own_authority.py",
    "cluster rebalance -stop": "tests/e2e/cluster/test_rebalance.py",
    "deployment unblock ID": "tests/e2e/jobs/test_job_operators.py",
    "job eval -force-reschedule": "tests/e2e/jobs/test_job_operators.py",
    "job cancel -version 0 etl": "tests/e2e/workflows/test_steps_cases.py",
    "job import compose docker-compose.yml": "tests/e2e/commands/test_compose.py",
    "job status ID": "tests/e2e/batch_queue/test_batch_queue.py",
    "job restart -no-shutdown-delay": "tests/e2e/jobs/test_restart_delay.py",
    "alloc stop -abandon-disk": "tests/e2e/jobs/test_full_cluster.py",
    "alloc signal -s SIGKILL": "tests/e2e/jobs/test_restart_delay.py",
    "job restart -rolling": "tests/e2e/deploy/test_everyday_commands.py",
    "job stop -global": "tests/e2e/cluster/test_multiregion.py",
    "nomad-lite alloc keep ID": "tests/e2e/workflows/test_outputs.py",
    "nomad-lite operator import -from-consul http://127.0.0.1:8500": "tests/e2e/consul/test_consul_keys.py",
    "nomad-lite operator import -from-consul-export keys.json": "tests/e2e/consul/test_consul_keys.py",
    "nomad-lite var put consul/kv/app/colour value=blue": "tests/e2e/consul/test_consul_keys.py",
    "nomad-lite operator raft skip-entry -index N DATA_DIR": "tests/e2e/cluster/test_skip_entry.py",
    "nomad-lite operator snapshot restore s3://backups/nomad-snapshot": "tests/e2e/cluster/test_snapshot_s3.py",
    "nomad-lite server force-leave NAME.REGION": "tests/e2e/cluster/test_regions.py",
    "nomad-lite server join HOST": "tests/e2e/cluster/test_regions.py",
    "deploy -with postgres": "tests/e2e/deploy/test_deploy_containers.py",
    "job stop -children": "tests/e2e/jobs/test_queue.py",
    "install -restore": "tests/e2e/volumes/test_postgres_recovery.py",
    "volume backup -test": "tests/e2e/volumes/test_postgres_recovery.py",
    "volume restore -time": "tests/e2e/volumes/test_postgres_recovery.py",
    "deploy -local-image shop-image": "tests/e2e/deploy/test_deploy_containers.py",
    "deploy -image registry.example.org/team/app:$COMMIT": "tests/e2e/deploy/test_deploy_containers.py",
    "deploy -spread": "tests/e2e/services/test_private_network_docker.py",
    "uninstall -purge": "tests/e2e/agent/test_install.py",
    "job import compose -spread": "tests/e2e/services/test_private_network_docker.py",
    "job logs -access": "docs/guides/publishing.md",
    "nomad-lite job logs -access shop": "tests/e2e/services/test_balancer_protocols.py",
    "nomad-lite network peer add laptop > cluster.conf": "tests/e2e/services/test_private_network.py",
    "nomad-lite network peer delete laptop": "tests/e2e/services/test_private_network.py",
    "deploy -from staging": "tests/e2e/deploy/test_environments.py",
    "deploy -dry-run": "tests/e2e/deploy/test_deploy_plans.py",
    "deploy -start-first": "tests/e2e/deploy/test_deploy_plans.py",
    "deploy web": "tests/e2e/deploy/test_environments.py",
    "exec -t": "tests/e2e/deploy/test_environments.py",
    "volume backup -files": "tests/e2e/volumes/test_bucket_backups.py",
    "volume restore -path": "tests/e2e/volumes/test_bucket_backups.py",
    "volume backup -file-by-file": "tests/e2e/volumes/test_bucket_backups.py",
    "operator store verify -limit off": "tests/e2e/volumes/test_bucket_backups.py",
    "operator store verify -limit": "tests/e2e/volumes/test_bucket_backups.py",
    "volume restore -create": "tests/e2e/volumes/test_bucket_backups.py",
    "volume backup -verify": "tests/e2e/volumes/test_backups.py",
    "job submit -resume ID -reread": "tests/e2e/submitters/test_changed_inputs.py",
    "job submit -each-value": "tests/e2e/submitters/test_changed_inputs.py",
    "job logs ID INPUT": "tests/e2e/submitters/test_changed_inputs.py",
    "job stop ID INPUT": "tests/e2e/submitters/test_changed_inputs.py",
    "agent -dev": "tests/e2e/access/test_owner_rule.py",
    "install -check": "tests/e2e/access/test_owner_rule.py",
    "deploy -schedule": "tests/e2e/deploy/test_deploy_guards.py",
    "install -rollback": "tests/e2e/upgrades/test_way_back.py",
}


def mentioned():
    """Finds inline commands that have arguments or flags, and the pages that contain them."""
    known, found = commands(), {}
    for page in PAGES:
        text = re.sub(r"^```.*?^```$|^ {4}[^\n]*$", "", read(page), flags=re.M | re.S) if "/adr/" not in page and not own_tests(page) and not is_generated(page) else ""
        for code in re.findall(r"`([^`]+)`", text):
            words = code.split() or [""]
            path = words[1:] if words[0] in ("nomad", "nomad-lite") else words
            length = next((n for n in range(4, 0, -1) if " ".join(path[:n]) in known), len(path))
            if path[length:] and "{" not in code and code != "exec format error":
                found.setdefault(" ".join(words), set()).add(os.path.relpath(page, ROOT))
    return found


def test_each_is_run_somewhere():
    run = {command for command, _ in TYPED} | set(ELSEWHERE) | {command for page in RUNS.values() for command in page.get("sentences", ())}
    assert {command: pages for command, pages in mentioned().items() if command not in run} == {}
    assert [place for place in ELSEWHERE.values() if place not in RUNS and not os.path.exists(f"{ROOT}/{place}")] == []


@needs_namespaces
def test_they_run():
    lines = []
    for command, typed in TYPED:
        line = typed or command
        lines.append(line if line.startswith(("nomad", "refused", "wait", "kill")) else f"nomad-lite {line}")
    said = run_script([BEFORE, *told(lines)])
    for wanted in ("Configuration is valid!", r"\nopen\n", r"report +succeeded"):
        assert re.search(wanted, said), f"{wanted}\n{said}"
