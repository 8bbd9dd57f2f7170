"""Checks that every repository path mentioned in the documentation exists."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
NAMED = re.compile(r"(?<![\w/.~-])(?:src|tests|tools|bench|ui/src)/[\w/*-]*(?:\.(?:cc|h|def|py|md|ts|tsx)\b|/(?=`))")


def main():
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("src/**/*.md"), *ROOT.glob("tests/*.md")]
    named = [(page, path) for page in pages for path in NAMED.findall(page.read_text(encoding="utf-8"))]
    missing = [f"{page.relative_to(ROOT)}: there is no {path}" for page, path in named if not any(ROOT.glob(path.rstrip("/")))]
    print("\n".join(missing) or f"{len(named)} paths in {len(pages)} pages")
    return 1 if missing or not named else 0


if __name__ == "__main__":
    sys.exit(main())
