"""The scripts name each program that is too old for the build, before they install or compile anything."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

CHECK = Path(__file__).resolve().parents[2] / "tools" / "check_toolchain"
OLDEST = {"g++": "16.1.0", "cmake": "cmake version 4.4.0", "python3": "Python 3.15.0", "node": "v26.0.0"}


def check(versions):
    with tempfile.TemporaryDirectory() as folder:
        for name in ("bash", "grep", "sed", "sort"):
            Path(folder, name).symlink_to(shutil.which(name))
        for name, output in versions.items():
            Path(folder, name).write_text(f"#!/bin/sh\necho {output}\n")
            Path(folder, name).chmod(0o755)
        return subprocess.run([CHECK], env={"PATH": folder}, capture_output=True, text=True, check=False)


class Toolchain(unittest.TestCase):
    def test_the_required_and_later_versions_pass(self):
        for versions in (OLDEST, {"g++": "17.1.0", "cmake": "cmake version 4.10.2", "python3": "Python 3.16.0", "node": "v27.1.0"}):
            done = check(versions)
            self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_old_and_missing_programs_are_named(self):
        done = check({"g++": "12.2.0", "python3": "Python 3.9.2"})
        self.assertEqual(done.returncode, 1)
        for text in ("g++ 16 or later, but PATH has 12.2.0", "cmake 4.4 or later, but PATH has none", "python3 3.15 or later, but PATH has 3.9.2",
                     "node 26 or later, but PATH has none", "tools/in_container ./run"):
            self.assertIn(text, done.stderr)


if __name__ == "__main__":
    unittest.main()
