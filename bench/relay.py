"""Makes a server on loopback a distant one, without the privileges that delaying its packets would need."""

import collections
import contextlib
import select
import socket
import socketserver
import threading
import time
from collections.abc import Iterator


def carry(one: socket.socket, other: socket.socket, delay: float) -> None:
    """Both ways, until one of them ends.  Reads on while bytes wait, so that their delays do not add up."""
    opposite = {one: other, other: one}
    for stream in opposite:
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    under_way: collections.deque[tuple[float, socket.socket, bytes]] = collections.deque()
    while True:
        pause = max(0.0, under_way[0][0] - time.monotonic()) if under_way else None
        # poll and epoll would round the pause up to whole milliseconds.
        for stream in select.select(list(opposite), [], [], pause)[0]:
            data = stream.recv(65536)
            under_way.append((time.monotonic() + delay, opposite[stream], data))
            if not data:
                del opposite[stream]
        while under_way and under_way[0][0] <= time.monotonic():
            _, stream, data = under_way.popleft()
            if not data:
                return
            stream.sendall(data)


@contextlib.contextmanager
def relay(port: int, round_trip: float) -> Iterator[int]:
    """A port that leads to `port` and adds so many seconds to a round trip, half of them each way."""
    class Connection(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", port)) as onward:
                carry(self.request, onward, round_trip / 2)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Connection) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
