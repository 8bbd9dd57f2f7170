"""`alloc exec` runs as the task's user, whatever its process has become."""
import os
import shutil
import subprocess
import tempfile

import pytest
from harness import Cluster, until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="changing the user needs root")


def test_a_task_that_has_changed_its_user_keeps_its_own_for_exec_after_a_restart():
    with Cluster() as cluster, tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        # This stands in for sudo. Its owner has no account, so it grants nothing.
        other = "54321"
        os.chmod(directory, 0o755)
        program = shutil.copy(shutil.which("setpriv"), directory)
        os.chown(program, int(other), -1)
        os.chmod(program, 0o4755)
        agent = cluster.ready()
        config = {"command": program, "args": ["--reuid", other, "sh", "-c", "id -ru; exec sleep 1000"], "work_dir": "/"}
        task = {"Name": "t", "Driver": "raw_exec", "User": "nobody", "Config": config}
        agent.api().put("/v1/jobs", {"Job": {"ID": "changes", "TaskGroups": [{"Name": "g", "Tasks": [task]}]}})
        until("the other user", lambda: other in agent.cli("job", "logs", "changes", check=False).stdout)
        agent.terminate()
        agent.start()
        found = until("the task", lambda: agent.cli("alloc", "exec", "-i=false", "-job", "changes", "id", "-u", check=False).stdout)
        assert found == "65534\n"


def test_a_task_reads_its_files_as_a_user_whom_a_prestart_task_has_created():
    def task(name, script, **more):
        return {"Name": name, "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}, **more}

    user = f"nl-late-{os.getpid()}"
    tasks = [task("create", f"/usr/sbin/useradd --system {user}", Lifecycle={"Hook": "prestart"}), task("t", "ls $NOMAD_TASK_DIR", User=user)]
    group = {"Name": "g", "RestartPolicy": {"Attempts": 0}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}, "Tasks": tasks}
    try:
        with Cluster() as cluster:
            os.chmod(cluster.folder, 0o711)
            agent = cluster.ready()
            agent.api().put("/v1/jobs", {"Job": {"ID": "late", "Type": "batch", "TaskGroups": [group]}})
            agent.cli("job", "wait", "late")
    finally:
        subprocess.run(["/usr/sbin/userdel", "--force", user], check=False)
