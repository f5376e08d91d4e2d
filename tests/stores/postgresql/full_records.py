"""A TLS proxy for PostgreSQL that leaves the last bytes of every reply inside the client's OpenSSL.

Usage: full_records.py DATABASE-PORT CERTIFICATE KEY. It prints its own port.

Notices pad each reply to two full TLS records. The first record ends with three bytes of a message,
so libpq's buffer is three bytes too small for the second.
"""
import select
import socket
import ssl
import sys
import threading

RECORD = 16384
LOGIN_ACCEPTED = b"R\0\0\0\x08\0\0\0\0"
READY = b"Z\0\0\0\x05I"


def notice(size: int) -> bytes:
    return b"N" + (size - 1).to_bytes(4, "big") + b"SNOTICE\0M".ljust(size - 7, b"x") + b"\0\0"


def padded(reply: bytes) -> bytes:
    start = len(LOGIN_ACCEPTED) if reply.startswith(LOGIN_ACCEPTED) else 0
    return reply[:start] + notice(RECORD - 3 - start) + notice(RECORD + 3 + start - len(reply)) + reply[start:]


def relay(plain: socket.socket) -> None:
    plain.recv(8)
    plain.sendall(b"S")
    server = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
    with server, tls.wrap_socket(plain, server_side=True) as client:
        reply = b""
        while data := (source := select.select([client, server], [], [])[0][0]).recv(RECORD):
            if source is client:
                server.sendall(data)
            elif (reply := reply + data).endswith(READY):
                client.sendall(padded(reply))
                reply = b""


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(sys.argv[2], sys.argv[3])
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
while True:
    threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()
