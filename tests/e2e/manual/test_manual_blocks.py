"""Every code block in the user manual runs with its page, is validated here as configuration, or has a listed exemption."""
import os
import re

from harness import ROOT
from manual.test_manual import RUNS, USER_PAGES, needs_namespaces, own_tests, read
from manual_pages import INSTALLED, blocks, page_path, run_script, writing

# Tests beside this one, and the pages whose commands and files they run.
RUN_BY = {
    "test_manual_batch.py": ["batch.md", "uploads.md", "batch-output.md", "shell.md", "teams.md"],
    "test_manual_slurm.py": ["slurm.md"],
    "test_first_month.py": ["operating.md", "recovery.md", "lost-servers.md", "ca-rotation.md"],
    "test_manual_containers.py": ["compose.md", "compose-rules.md", "containers.md", "deploy.md", "deploy-data.md", "environments.md", "images.md"],
    "test_manual_upkeep.py": ["reach-inside.md", "maintenance.md", "changing-applications.md", "outside-networks.md", "running-jobs.md"],
    "test_manual_certificates.py": ["certificates.md"],
    "test_manual_volumes.py": ["csi-volumes.md", "backups.md", "restore.md", "restore-rules.md"],
}
# What the settings of an agent begin with, and what stands around them.
SETTINGS = {
    r"(client|server|telemetry|notify|consul|consul_api|acl|plugin) ": "%s",
    r"(filter|sink) ": "audit {\n%s}\n",
    r"apm ": "autoscaler {\n%s}\n",
    r"title = ": 'notify "text" {\ntype = "command"\ncommand = ["/bin/cat"]\n%s}\n',
}
# Other parts of a file, by their page and beginning: the lines of a shell that try the file `part`.
PARTS = {
    ("docs/guides/regions.md", "multiregion {"): """(echo 'job "j" {'; cat part; printf 'task "t" {\\nrun = "true"\\n}\\n}\\n') | nomad-lite job run -output -""",
    ("docs/guides/admission-policies.md", '{ "namespace"'):
        """echo 'main = rule { namespace.name is "prod" and "dev" in nomad_acl_token.policies }' > data.sentinel
printf 'job "j" {\\ntask "t" {\\nrun = "true"\\n}\\n}\\n' > j.nomad.hcl
nomad-lite sentinel test -data part -job j.nomad.hcl data.sentinel""",
}
# Why it cannot run on an installed machine here, and what tries it: page, beginnings of its blocks, reason, test.
NOT_HERE = [
    ("README.md", ["./run "], "they build the program, and run these tests", ".ci/run"),
    ("docs/tutorials/web-app.md", ['task "postgres"'], "part of a job, which needs docker", "tests/e2e/manual/test_manual_containers.py"),
    ("docs/guides/postgres-upgrade.md", ["nomad-lite "], "they need Docker and two versions of PostgreSQL", "tests/e2e/volumes/test_postgres_upgrade.py"),
    ("docs/guides/full-disk.md", ["sudo systemctl stop"], "it needs systemd and mounts", "tests/package/check_year.py"),
    ("docs/reference/store.md", ["restic forget"], "it needs a bucket", "tests/e2e/volumes/test_bucket_backups.py"),
    ("docs/guides/patroni.md", ["for node in", "nomad-lite job stop"], "they need three machines and Patroni", "tests/e2e/volumes/test_patroni_example.py"),
]
BLOCKS = [(page, kind, text) for page in USER_PAGES for kind, text in blocks(read(f"{ROOT}/{page}")) if kind != "output"]


def as_setting(kind, text):
    """Returns a configuration file that contains this block, or None if the block is not agent configuration."""
    return next((around % (text.rstrip("\n") + "\n") for start, around in SETTINGS.items() if kind == "other" and re.match(start, text)), None)


def runs(test, page):
    """Whether that file hands the page to `run_page`, `page_lines` or a `page` of its own."""
    return re.search(rf'page(_lines)?\(\s*f?"(\S*/)?{re.escape(page)}"', read(f"{ROOT}/tests/e2e/manual/{test}"))


def test_every_block_is_tried():
    named = [*PARTS, *((page, start) for page, starts, _, _ in NOT_HERE for start in starts)]
    run = {*RUNS, *(os.path.relpath(page_path(page), ROOT) for pages in RUN_BY.values() for page in pages)}
    untried = [
        (page, text) for page, kind, text in BLOCKS
        if not (kind != "other" and page in run or as_setting(kind, text)
                or any(page == of and text.startswith(start) for of, start in named))
    ]
    assert untried == [] and len(BLOCKS) > 100
    assert [row for row in named if not any(page == row[0] and text.startswith(row[1]) for page, _, text in BLOCKS)] == []
    tests = [*(row[3] for row in NOT_HERE), *(test for page in USER_PAGES for test in own_tests(f"{ROOT}/{page}"))]
    assert [test for test in tests if not os.path.exists(f"{ROOT}/{test}")] == []
    assert [page for test, pages in RUN_BY.items() for page in pages if not runs(test, page)] == []


@needs_namespaces
def test_an_installed_agent_starts_with_all_settings():
    settings = list(filter(None, (as_setting(kind, text) for _, kind, text in BLOCKS)))
    lines = [INSTALLED, "mkdir -p /etc/nomad-lite; echo http://127.0.0.1:9/ > /etc/nomad-lite/ops-webhook; echo word > /etc/nomad-lite/mail-password"]
    lines += [writing(f"/etc/nomad.d/page{number}.hcl", text) for number, text in enumerate(settings)]
    lines += ["nomad-lite config validate /etc/nomad.d", "sudo systemctl restart nomad-lite"]
    for (of, start), trial in PARTS.items():
        lines += [writing("part", next(text for page, _, text in BLOCKS if page == of and text.startswith(start)).rstrip("\n") + "\n"), trial]
    said = run_script(lines)
    assert "Configuration is valid!" in said and "no effect" not in said and "PASS" in said and len(settings) > 5, said
