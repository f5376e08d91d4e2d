"""Makes a server on loopback a distant one, without the privileges that delaying its packets would need."""

import collections
import contextlib
import select
import socket
import socketserver
import threading
import time
from collections.abc import Callable
from typing import Any


def carry(one: socket.socket, other: socket.socket, delay: Callable[[], float]) -> None:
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
            under_way.append((time.monotonic() + delay(), opposite[stream], data))
            if not data:
                del opposite[stream]
        while under_way and under_way[0][0] <= time.monotonic():
            _, stream, data = under_way.popleft()
            if not data:
                return
            stream.sendall(data)


class Relay(socketserver.ThreadingTCPServer):
    """Forwards a free port to `target`, and adds `round_trip` seconds to each round trip, half of them each way.

    A new connection takes another round trip, as its TCP handshake would. The delay can be changed at any time.
    """

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, target: int, round_trip: float = 0) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.target, self.round_trip = target, round_trip
        self.port = self.server_address[1]
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        time.sleep(self.round_trip)
        with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", self.target)) as onward:
            carry(request, onward, lambda: self.round_trip / 2)

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()
