"""CI runs a failed test again only if a busy machine could explain the failure."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SUMMARY = Path(__file__).resolve().parents[2] / "tools" / "test_summary.py"


def retried(failures):
    """Returns the programs that would run again, or None. `failures` has the output of each failed program."""
    cases = "".join(f'<testcase name="{name}" status="fail"><failure/><system-out>{text}</system-out></testcase>' for name, text in failures.items())
    with tempfile.TemporaryDirectory() as results:
        Path(results, "ctest.xml").write_text(f'<testsuite><testcase name="unit/base" status="run"/>{cases}</testsuite>')
        done = subprocess.run([sys.executable, SUMMARY, "--retryable", results], capture_output=True, text=True, check=False)
    assert done.returncode == 0 or done.stderr.startswith("No retry"), done.stderr
    return done.stdout.split() if done.returncode == 0 else None


class RetryRules(unittest.TestCase):
    def test_at_most_two_end_to_end_files(self):
        self.assertEqual(retried({"e2e/a": "timed out", "e2e/b": "timed out"}), ["e2e/a", "e2e/b"])
        self.assertIsNone(retried({"e2e/a": "", "e2e/b": "", "e2e/c": ""}))

    def test_no_other_kind_of_test(self):
        for name in ("unit/raft", "sim/replicas", "fuzz/cron", "build/doc_paths"):
            self.assertIsNone(retried({"e2e/a": "", name: ""}))

    def test_never_after_a_crash_or_an_internal_error(self):
        for text in ("nomad-lite crashed: SIGABRT", "node1 ended by signal 11", "500 internal error (assertion failed: x)"):
            self.assertIsNone(retried({"e2e/a": text}))

    def test_a_run_that_failed_without_a_failed_test(self):
        self.assertIsNone(retried({}))


if __name__ == "__main__":
    unittest.main()
