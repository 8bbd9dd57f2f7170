"""The tests that Nomad's Go client was published with, run against this binary: they start agents of their own by the name `nomad`. Takes minutes, so
only with NL_LONG=1; needs a recent Go and the module proxy."""
import os
import re
import shutil
import subprocess

import pytest
from harness import E2E, BINARY, stop_leftovers

HERE = os.path.join(E2E, "go_client")
GO = shutil.which("go") or "/usr/local/go/bin/go"
# They count milliseconds of their own mocks and ask no agent.
WITHOUT_AGENT = "TestAcquireLock|TestFailedRenewal|Test_Retry|TestStart_"
# They read profiles and traces of Go's runtime, which this process does not have.
OF_GO_ITSELF = "TestAgentProfile|TestAgentCPUProfile|TestAgentTrace"
# It wants a node to become ready in a later second than the one in which its agent was started; here both are often the same.
TOO_EARLY = "TestNodes_Info$"


@pytest.mark.skipif(not os.environ.get("NL_LONG"), reason="takes minutes: NL_LONG=1")
def test_published_suite(tmp_path):
    with open(os.path.join(HERE, "go.mod"), encoding="utf-8") as f:
        version = re.search(r"github.com/hashicorp/nomad/api (\S+)", f.read())[1]
    (tmp_path / "go.mod").write_text(f"module suite\ngo 1.26\nrequire github.com/hashicorp/nomad/api {version}\n")
    (tmp_path / "use.go").write_text('package suite\n\nimport _ "github.com/hashicorp/nomad/api"\n')
    program = str(tmp_path / "api.test")
    built = subprocess.run([GO, "test", "-mod=mod", "-c", "-o", program, "github.com/hashicorp/nomad/api"],
                           cwd=tmp_path, capture_output=True, text=True, timeout=900, check=False)
    assert built.returncode == 0, built.stderr
    bin_dir, scratch = tmp_path / "bin", tmp_path / "scratch"
    bin_dir.mkdir()
    scratch.mkdir()
    os.symlink(BINARY, bin_dir / "nomad")
    environment = dict(os.environ, PATH=f"{bin_dir}:{os.environ['PATH']}", TMPDIR=str(scratch))
    done = subprocess.run([program, "-test.v", "-test.parallel", "4", "-test.skip", f"{WITHOUT_AGENT}|{OF_GO_ITSELF}|{TOO_EARLY}", "-test.timeout", "20m"],
                          env=environment, capture_output=True, text=True, timeout=1300, check=False)
    stop_leftovers(str(scratch))  # its agents are killed, and their tasks run on
    passed = re.findall(r"(?m)^--- PASS: (\S+)", done.stdout)
    failed = re.findall(r"(?m)^--- FAIL: (\S+)", done.stdout)
    print(f"{len(passed)} passed, {len(failed)} failed: {failed}")
    assert not failed, done.stdout[-20000:]
    assert len(passed) > 150
