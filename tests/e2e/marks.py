"""Conditions under which tests are skipped."""
import os

import pytest

needs_exec = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver requires root")
