"""A TCP relay that makes one server slow, silent or unreachable for the clients of one cell."""

import asyncio
import contextlib
import itertools
import socket
import struct
import time

# The test has its own network namespace, so all ports are free.
PORTS = itertools.count(10000)
# The test's hosts file gives this name three addresses.
MULTIHOMED = "locks.test"
HOSTS = "127.0.0.1 localhost\n" + "".join(f"127.0.0.{n} {MULTIHOMED}\n" for n in (2, 3, 4))


class Relay:
    def __init__(self, target: int) -> None:
        self.target = target
        self.port = next(PORTS)
        self.reply_delay = 0.0
        self.connect_delay = 0.0
        self._listeners: list[asyncio.Server | socket.socket] = []
        self._connections: set[asyncio.Task] = set()
        self._silent_before = 0.0
        self._requests_before_failure: int | None = None
        self._failure = b""

    async def listen(self, address: str = "127.0.0.1") -> None:
        self._listeners.append(await asyncio.start_server(self._serve, address, self.port))

    def drop_packets(self, address: str) -> None:
        """Fills the backlog of a listener, so that the kernel ignores further connection attempts."""
        self._listeners.append(socket.create_server((address, self.port), backlog=0))
        self._listeners.append(socket.create_connection((address, self.port)))

    def accept_and_hang(self, address: str) -> None:
        """The kernel completes each connection, but nothing ever reads from it."""
        self._listeners.append(socket.create_server((address, self.port), backlog=100))

    def fail_once(self, position: int, reply: bytes) -> None:
        """Lets this many requests pass. It answers the next one with `reply`, or resets its connection."""
        self._requests_before_failure, self._failure = position, reply

    def cancel_failure(self) -> bool:
        """Returns true if the failure had not happened yet."""
        was_pending, self._requests_before_failure = self._requests_before_failure is not None, None
        return was_pending

    def _fails(self, data: bytes) -> bool:
        """Each piece of data counts as a request, unless the failure is an HTTP reply."""
        if self._requests_before_failure is None or (self._failure and b" HTTP/1.1\r\n" not in data):
            return False
        self._requests_before_failure -= 1
        return self._requests_before_failure < 0 and self.cancel_failure()

    def silence_open_connections(self) -> None:
        self._silent_before = time.monotonic()

    def silence(self) -> None:
        self._silent_before = float("inf")

    def cut(self) -> None:
        for connection in self._connections:
            connection.cancel()

    def close(self) -> None:
        while self._listeners:
            self._listeners.pop().close()
        self.cut()

    def _fail(self, client: asyncio.StreamWriter) -> None:
        if not self._failure:
            client.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.write(self._failure)
        client.close()

    async def _serve(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        opened = time.monotonic()
        task = asyncio.current_task()
        assert task
        self._connections.add(task)
        with contextlib.closing(client), contextlib.suppress(OSError, asyncio.CancelledError):
            await asyncio.sleep(self.connect_delay)
            replies, server = await asyncio.open_connection("127.0.0.1", self.target)
            with contextlib.closing(server):
                await asyncio.gather(self._copy(requests, server, opened, client),
                                     self._copy(replies, client, opened, None))
        self._connections.remove(task)

    async def _copy(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter, opened: float,
                    client: asyncio.StreamWriter | None) -> None:
        """Copies requests from `client`, or replies if that is None."""
        # Reading continues while earlier data waits, so that the delays do not add up.
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        def put(data: bytes) -> None:
            queue.put_nowait((time.monotonic() + (0 if client else self.reply_delay), data))

        async def read() -> None:
            with contextlib.suppress(OSError):
                while data := await source.read(65536):
                    if client and self._fails(data):
                        self._fail(client)
                        break
                    put(data)
            put(b"")

        async def write() -> None:
            while not sink.is_closing():
                due, data = await queue.get()
                if due > time.monotonic():
                    await asyncio.sleep(due - time.monotonic())
                if opened < self._silent_before or sink.is_closing():
                    continue
                if data:
                    sink.write(data)
                else:
                    sink.close()

        await asyncio.gather(read(), write())
