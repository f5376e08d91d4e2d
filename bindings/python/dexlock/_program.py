"""Chooses the dex-lock program to run. docs/install.md describes the rules.

A program reads the `conf` directory of its own installation, so another program may use other lock servers. The
package therefore prefers an installed program to its own, and never replaces one that has its own configuration.
"""

from __future__ import annotations

import contextlib
import json
import os
import pwd
import subprocess
import sys
from typing import Dict, List, NamedTuple, Optional

from ._errors import Error
from ._settings import Settings

PROTOCOL = 1
PROBE_LIMIT = 30  # seconds
COMMAND_NOT_FOUND = 127
CONFIGURATION_FILES = ("lock_servers", "remote_path", "sshopt", "options")
LAUNCHER_START = b"#!/bin/sh\n# dex-lock launcher"
USUAL_PROGRAM = "/usr/local/bin/dex-lock"  # cron leaves this directory out of PATH.
PLATFORM = "%s-%s" % (os.uname().sysname, os.uname().machine)
BUNDLED = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bundled", PLATFORM, "dex-lock")


class Program(NamedTuple):
    path: str
    environment: Optional[Dict[str, str]] = None  # None stands for the environment of this process.


def choose_program(settings: Optional[Settings] = None) -> Program:
    environment = None if settings is None else settings.environment()
    named = os.environ.get("DEXLOCK_PROGRAM")
    if named:
        return Program(named, environment)
    beside_python = _programs_in([os.path.dirname(sys.executable)] if sys.executable else [])
    if os.path.exists(BUNDLED):
        own = BUNDLED
    elif beside_python:
        own = beside_python[0]
    else:
        return Program("dex-lock", environment)
    passed_over = []
    for path in _programs_in(os.get_exec_path()):
        passed_over.append(path)
        start = _start_of(path)
        if start == LAUNCHER_START:
            continue
        has_agent = _probe(path)
        if has_agent:
            return Program(path, environment)
        if has_agent is not None:
            if start.startswith(b"#!"):
                _require_explicit_servers(
                    "%s is a script that does not start a compatible agent, and it may select its own lock servers"
                    % path, "the configuration directory", environment)
            break
    for path in [*passed_over, *beside_python, USUAL_PROGRAM]:
        directory = _configuration_of(path)
        if os.path.exists(path) and directory != _configuration_of(own) and _is_configured(directory):
            _require_explicit_servers("%s has its own configuration, which %s would not read" % (path, own), directory,
                                      environment)
    return Program(own, _environment_with_home(environment))


def cannot_run(path: str, error: OSError) -> Error:
    advice = ""
    if os.environ.get("DEXLOCK_PROGRAM"):
        advice = "; correct or unset DEXLOCK_PROGRAM"
    elif path == "dex-lock" and isinstance(error, FileNotFoundError):
        advice = ("; it is not on PATH, and this package includes no program for %s. To install it, run `pip install "
                  "--force-reinstall FILE` with the wheel for this machine from a dex-lock release, or run "
                  "`./quickstart && sudo cmake --install build/quickstart` in the dex-lock sources. If it is already "
                  "installed, set DEXLOCK_PROGRAM to its path" % PLATFORM)
    return Error("cannot run %s: %s%s" % (path, error.strerror, advice))


def _programs_in(directories: List[str]) -> List[str]:
    paths = [os.path.join(directory or ".", "dex-lock") for directory in directories]
    return [path for path in paths if os.path.isfile(path) and os.access(path, os.X_OK)]


def _start_of(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read(len(LAUNCHER_START))
    except PermissionError:
        return b""  # Only a compiled program can run without being readable.
    except OSError as error:
        raise cannot_run(path, error) from error


def _probe(path: str) -> Optional[bool]:
    """Returns whether the program's agent uses our protocol, or None for a shim without a program."""
    try:
        # With an empty DEXLOCK_CONF, the agent contacts no server.
        done = subprocess.run([path, "agent"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, env={**os.environ, "DEXLOCK_CONF": ""},
                              start_new_session=True, timeout=PROBE_LIMIT)
    except subprocess.TimeoutExpired:
        raise Error("%s agent did not exit within %d s of a test run; repair that program, or set DEXLOCK_PROGRAM to "
                    "another one" % (path, PROBE_LIMIT)) from None
    except OSError as error:
        raise cannot_run(path, error) from error
    with contextlib.suppress(ValueError, KeyError, TypeError):
        hello = json.loads(done.stdout.partition(b"\n")[0])
        return bool(hello["event"] == "hello" and hello["protocol"] == PROTOCOL)
    return None if done.returncode == COMMAND_NOT_FOUND and path.endswith("/shims/dex-lock") else False


def _configuration_of(program: str) -> str:
    return os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(program))), "conf")


def _is_configured(directory: str) -> bool:
    for name in CONFIGURATION_FILES:
        try:
            os.lstat(os.path.join(directory, name))
        except (FileNotFoundError, NotADirectoryError):
            continue
        except OSError:
            pass  # The file may exist.
        return True
    return False


def _require_explicit_servers(why: str, directory: str, environment: Optional[Dict[str, str]]) -> None:
    variables = environment or os.environ
    if "DEXLOCK_CONF" not in variables and variables.get("DEXLOCK_LOCAL", "") in ("", "0"):
        setting = "DEXLOCK_CONF" if environment is None else "the client's config_dir"
        raise Error("cannot choose a dex-lock program without risking a change of lock servers: %s; set %s to %s, or "
                    "set DEXLOCK_PROGRAM to the program to use" % (why, setting, directory), "bad_config")


def _environment_with_home(environment: Optional[Dict[str, str]]) -> Optional[Dict[str, str]]:
    """A static program cannot look up an LDAP user, so without HOME it would miss that user's configuration."""
    variables = environment or os.environ
    if not variables.get("HOME", "").startswith("/"):
        with contextlib.suppress(KeyError):
            return {**variables, "HOME": pwd.getpwuid(os.geteuid()).pw_dir}
    return environment
