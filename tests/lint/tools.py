"""Decides what a missing linter, or a linter of another version, means for a lint rule.

By default, the rule is skipped with the exit status 77. With DEXLOCK_STRICT=1, it fails.
"""

import os
import re
import shutil
import subprocess
import sys
from typing import NoReturn

SKIPPED = 77
STRICT = os.environ.get("DEXLOCK_STRICT") == "1"
# These are the versions of Debian 12, on which the continuous integration runs.
PINNED = {"flake8": "5.0", "mypy": "1.0", "shellcheck": "0.9"}


def skip_unless_strict(reason: str) -> NoReturn:
    print(reason if STRICT else "skipped: " + reason)
    sys.exit(1 if STRICT else SKIPPED)


def require(program: str) -> None:
    if not shutil.which(program):
        skip_unless_strict(f"{program} is not installed; packaging/install-packages quick installs it on Debian 12")


def is_pinned(program: str) -> bool:
    output = subprocess.run([program, "--version"], capture_output=True, text=True).stdout
    return re.findall(r"\d+\.\d+", output)[:1] == [PINNED[program]]


def excuse_other_version(program: str, findings: list[str]) -> None:
    """Prints the findings and exits if they come from another version than the pinned one."""
    if findings and not is_pinned(program):
        print("\n".join(findings))
        skip_unless_strict(f"this {program} is not version {PINNED[program]}, so its findings may differ from CI's")
