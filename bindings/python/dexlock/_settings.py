"""Turns the options of a Client into environment variables for its agent. No message quotes a value."""

from __future__ import annotations

import os
from typing import Any, Dict, FrozenSet, Mapping, Optional, Tuple

from ._errors import Error
from ._handlers import reraise_if_from_handler

SELECTING = {"DEXLOCK_SERVERS": "servers", "DEXLOCK_CONF": "config_dir", "DEXLOCK_LOCAL": "local"}
_NARROWING = {"DEXLOCK_GROUP": "group", "DEXLOCK_AGENT_GROUP": "group", "DEXLOCK_AGENT_LOCK_SCHEMA": "lock_schema"}
_REFUSED_IN_ENV = {
    **{name: "pass the option " + option
       for name, option in {**SELECTING, **_NARROWING, "DEXLOCK_STATE": "state_dir"}.items()},
    "DEXLOCK_AS": "pass reservation_key to each lock",
    "DEXLOCK_PROGRAM": "set it in the environment of this program",
}
# Variables that start like this can select other locks or another login, so a client keeps their values.
_KEPT = ("DEXLOCK_", "PG", "AWS_", "KUBE", "HOME", "XDG_CONFIG_HOME", "SSH_AUTH_SOCK", "KRB5")


class _Omitted:
    """None cannot be the default of an option, because it usually comes from a setting that is missing."""

    def __repr__(self) -> str:
        return "..."


OMITTED: Any = _Omitted()


class Settings(FrozenSet[Tuple[str, str]]):
    """A set of environment variables. Clients with equal settings share an agent."""

    def __repr__(self) -> str:
        return "<settings>"  # Error trackers print local variables, and the values include passwords.

    def with_inherited(self) -> Settings:
        replaced = {_aws_group(name) for name, _ in self} - {None}
        inherited = {name: value for name, value in current_environment().items()
                     if name.startswith(_KEPT) and name not in SELECTING and name != "DEXLOCK_AS"
                     and name not in _NARROWING and _aws_group(name) not in replaced}
        return Settings({**inherited, **dict(self), "PWD": _working_directory()}.items())

    def environment(self) -> Dict[str, str]:
        others = {name: value for name, value in current_environment().items() if not name.startswith(_KEPT)}
        return {**others, **dict(self)}

    def start_directory(self) -> Optional[str]:
        """Returns the directory that the agent must change to, so that relative paths keep their meaning."""
        directory = dict(self)["PWD"]
        if directory == _working_directory():
            return None
        return directory if os.path.isdir(directory + "/.") else "/"


def _working_directory() -> str:
    try:
        return os.getcwd()
    except OSError:  # The directory has been removed.
        reraise_if_from_handler()
        return "/"


def current_environment() -> Dict[str, str]:
    values = {name: os.environ.get(name) for name in list(os.environ)}  # Another thread may remove a name.
    return {name: value for name, value in values.items() if value is not None}


def encoded_environment() -> Optional[Dict[bytes, bytes]]:
    """Returns the table behind os.environ, or None if the program has replaced os.environ.

    Each miss in os.environ.get() raises two exceptions, which would be a quarter of the cost of taking a lock.
    """
    return getattr(os.environ, "_data", None)


def settings_of(servers: object, config_dir: object, local: object, state_dir: object, env: object,
                group: object = OMITTED, lock_schema: object = OMITTED) -> Settings:
    variables = {} if env is None else _variables(env)
    variables["DEXLOCK_AGENT_CLIENT"] = "1"  # These servers are deliberate, and do not apply to the user's commands.
    if servers is not OMITTED:
        variables["DEXLOCK_SERVERS"] = _server_list(servers)
    if config_dir is not OMITTED:
        variables["DEXLOCK_CONF"] = _path("config_dir", config_dir)
    if state_dir is not OMITTED:
        variables["DEXLOCK_STATE"] = _path("state_dir", state_dir)
    if group is not OMITTED:
        variables["DEXLOCK_AGENT_GROUP"] = _text("group", group)
    if lock_schema is not OMITTED:
        variables["DEXLOCK_AGENT_LOCK_SCHEMA"] = _text("lock_schema", lock_schema)
    if not isinstance(local, bool):
        raise _refusal("local must be True or False")
    if local:
        variables["DEXLOCK_LOCAL"] = "1"
    if local and (servers is not OMITTED or config_dir is not OMITTED):
        raise _refusal("local=True excludes servers and config_dir; pass only one of them")
    if variables.keys().isdisjoint(SELECTING):
        raise _refusal("no lock servers are named; pass servers or config_dir, or local=True for local locks")
    if config_dir is not OMITTED and not os.path.isdir(variables["DEXLOCK_CONF"]):
        raise _refusal("config_dir is not a directory that this user can reach; pass the one that has lock_servers")
    return Settings(variables.items())


def _refusal(why: str) -> Error:
    return Error("cannot create a dexlock.Client: " + why, "bad_config")


def _text(option: str, value: object) -> str:
    # str() turns a missing setting into "None", which would be a valid name for an SSH host.
    if value is None or (isinstance(value, str) and value.strip() in ("", "None")):
        raise _refusal("%s is empty or None; check the setting that supplies it" % option)
    if not isinstance(value, str):
        raise _refusal("%s has the type %s; pass a string" % (option, type(value).__name__))
    if "\0" in value:
        raise _refusal("%s contains a NUL character; remove it" % option)
    return value


def _server_list(servers: object) -> str:
    if isinstance(servers, (list, tuple)):
        servers = " ".join([_text("an entry of servers", server) for server in servers])
    return _text("servers", servers)


def _path(option: str, value: object) -> str:
    path = _text(option, os.fspath(value) if isinstance(value, os.PathLike) else value)
    if "://" in path:
        raise _refusal("%s must be a directory; pass a URL as servers" % option)
    # abspath() would drop `link/..`, and so name another directory than the command does.
    return path if os.path.isabs(path) else os.path.join(os.getcwd(), path)


def _variables(env: object) -> Dict[str, str]:
    if not isinstance(env, Mapping):
        raise _refusal("env has the type %s; pass a dictionary of environment variables" % type(env).__name__)
    for name, value in env.items():
        if "=" in _text("a name in env", name):
            raise _refusal('a name in env contains "="; pass the name and its value separately')
        if name in _REFUSED_IN_ENV:
            raise _refusal("env must not contain %s; %s instead" % (name, _REFUSED_IN_ENV[name]))
        if not isinstance(value, str) or "\0" in value:
            raise _refusal("%s in env must be a string without NUL characters; check the setting that supplies it"
                           % name)
    # With the prefix, incomplete AWS keys fail instead of leading to the host's own role.
    return {**{"DEXLOCK_" + name: value for name, value in env.items() if name.startswith("AWS_")}, **env}


def _aws_group(name: str) -> Optional[str]:
    """Each group of AWS variables is replaced as a whole, so that keys from two sources are never mixed."""
    if not name.startswith(("AWS_", "DEXLOCK_AWS_")):
        return None
    return "region" if name.endswith("REGION") else "trust" if name.endswith("CA_BUNDLE") else "credentials"
