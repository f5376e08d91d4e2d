"""The client, which names its lock servers in code."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Mapping, Optional, Sequence, Type, Union

from ._async_lock import AsyncLock
from ._connection import Connection
from ._election import ElectionCalls
from ._inspect import InspectionCalls
from ._last_job import JobCalls
from ._lazy import asyncio
from ._lock import Lock
from ._reservations import ReservationCalls
from ._rlock import RLock
from ._settings import OMITTED, SELECTING, settings_of
from ._value import ValueCalls


class Calls(ElectionCalls, InspectionCalls, JobCalls, ReservationCalls, ValueCalls):
    """The calls that need no lock object. A plain instance is the default client, which reads the environment."""


class Client(Calls):
    """The locks on one set of lock servers. Threads, event loops and children of fork() may share a client."""

    def __init__(self, servers: Union[str, Sequence[str]] = OMITTED, *,
                 config_dir: Union[str, os.PathLike[str]] = OMITTED, local: bool = False,
                 state_dir: Union[str, os.PathLike[str]] = OMITTED, env: Optional[Mapping[str, str]] = None,
                 group: str = OMITTED, lock_schema: str = OMITTED) -> None:
        """Pass `servers`, `config_dir` or `local`. None or an empty value raises Error. No server is contacted yet.

        servers      The lock servers, as in DEXLOCK_SERVERS or as a list.
        config_dir   The configuration directory. If you also pass `servers`, they replace its file lock_servers.
        local        Selects local locks, which exclude only the processes that use the same state directory.
        state_dir    The directory for this host's saved state and local locks.
        env          Environment variables for this client alone, such as PGPASSWORD, AWS_PROFILE or KUBECONFIG.
        group        The ID of the group that the servers must belong to, as `dex-lock doctor` prints it.
        lock_schema  The PostgreSQL schema of the lock table, like ?lock_schema=NAME in the URL. Without it, the client
                     uses the database's table, or creates one in the schema locks. Requests raise Error if the store
                     is not PostgreSQL, if the URL names another schema, or if only other schemas have a table.
        """
        self._connection = Connection(settings_of(servers, config_dir, local, state_dir, env, group, lock_schema))

    if TYPE_CHECKING:  # Type checkers then know the options.
        lock: Type[Lock]
        rlock: Type[RLock]
        async_lock: Type[AsyncLock]
    else:
        def lock(self, name, **options):
            """Returns a Lock on this client's servers, without acquiring it. Lock.__init__ lists the options."""
            return Lock(name, client=self, **options)

        def rlock(self, name, **options):
            """Returns an RLock, which its holder may acquire again."""
            return RLock(name, client=self, **options)

        def async_lock(self, name, **options):
            """Returns an AsyncLock, which is a lock for asyncio."""
            return AsyncLock(name, client=self, **options)

    def close(self) -> None:
        """Refuses new requests. Held locks stay held until you release them, and waits and observers continue.

        The agent exits when nothing needs it any longer. If that is now, the call waits up to two seconds for it.
        """
        self._connection.close()

    async def close_async(self) -> None:
        """close() for asyncio."""
        self._connection.is_closed = True
        await asyncio.get_running_loop().run_in_executor(None, self.close)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close_async()

    def __repr__(self) -> str:
        given = sorted([SELECTING[name] for name, _ in self._connection.options or () if name in SELECTING])
        return "<dexlock.Client (%s), %s>" % (", ".join(given), "closed" if self._connection.is_closed else "open")
