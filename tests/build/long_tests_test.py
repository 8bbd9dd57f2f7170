"""tools/long_tests finds every test that the regular suite skips on request, resumes a run, and lists what it skipped."""

import contextlib
import io
import re
import runpy
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools"))
TOOL = runpy.run_path(str(ROOT / "tools" / "long_tests"))
Run, Step = TOOL["Run"], TOOL["Step"]
REPORT = '<testsuite><testcase name="a"/><testcase name="b"><skipped message="no GPU"/></testcase></testsuite>'


def execute(directory, steps):
    """Returns whether the run passed, and its output."""
    with contextlib.redirect_stdout(io.StringIO()) as output:
        run = Run(Path(directory), None)
        run.execute_remaining(steps)
        return run.summarize(steps), output.getvalue()


class LongTests(unittest.TestCase):
    def test_every_test_that_runs_on_request_is_a_step(self):
        on_request = re.compile(r"takes minutes: NL_LONG|runs on request|names no (older )?program|@long_test")
        files = [str(path.relative_to(ROOT)) for path in ROOT.glob("tests/e2e/*/test_*.py") if on_request.search(path.read_text())]
        commands = " ".join(step.command for step in TOOL["all_steps"](1))
        self.assertGreater(len(files), 10)
        self.assertEqual([name for name in files if name not in commands], [])

    def test_a_second_run_repeats_only_what_has_not_passed(self):
        with tempfile.TemporaryDirectory() as directory:
            steps = [Step("good", f"echo good $NL_SEED >> {directory}/ran; echo '{REPORT}' > $REPORT"),
                     Step("bad", f"echo bad $NL_SEED >> {directory}/ran; test -e {directory}/fixed")]
            passed, output = execute(directory, steps)
            self.assertFalse(passed)
            self.assertIn("Skipped: good: b: no GPU\nFailed: bad\n1 passed, 1 failed, 1 skipped", output)
            Path(directory, "fixed").touch()
            self.assertTrue(execute(directory, steps)[0])
            seed = Path(directory, "seed").read_text()
            self.assertEqual(Path(directory, "ran").read_text(), f"good {seed}\nbad {seed}\nbad {seed}\n")

    def test_a_missing_program_is_listed_and_looked_for_again(self):
        with tempfile.TemporaryDirectory() as directory:
            for _ in range(2):
                output = execute(directory, [Step("s", "true", ("NL_NO_SUCH_PROGRAM",))])[1]
                self.assertIn("s ... passed", output)
                self.assertIn("Ran without NL_NO_SUCH_PROGRAM (no_such_program is neither on the PATH", output)


if __name__ == "__main__":
    unittest.main()
