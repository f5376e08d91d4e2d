"""Fixtures for the kinds that keep their locks in a directory. Each cell has its own servers and file system."""

import contextlib
import os
import shutil
import signal
from pathlib import Path

from fixture import LONG, PROGRAMS, Daemon, Fixture, Need, call, eventually, missing_plugin
from relay import MULTIHOMED, PORTS

# With this prefix, file permissions also apply to root.
UNPRIVILEGED = ["setpriv", "--bounding-set=-dac_override,-fowner", "--inh-caps=-all"]


class OnDisk(Fixture):
    members = 1
    lacks = {Need.READS_WITHOUT_WRITING: "Every reader of an LMDB store must be able to write its lock files."}
    blocked_cause = "space|full"
    has_spare_room = True

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.disk = directory / "disk"
        self.homes = [self.disk / str(n) for n in range(self.members)]
        self.daemons: list[Daemon] = []

    def servers(self) -> list[Daemon]:
        return []

    async def create(self) -> None:
        self.disk.mkdir()
        await call("mount", "-t", "tmpfs", "-o", "size=512m,mode=755", "tmpfs", self.disk)
        await self.replace()

    async def contents(self) -> list[str]:
        return [str(path.relative_to(self.disk)) for path in self.disk.glob("*/**/*")]

    async def replace(self) -> None:
        await self.close()
        for home in self.homes:
            home.mkdir()
        self.daemons = [await server.start() for server in self.servers()]
        self.ports = [daemon.port for daemon in self.daemons]

    async def block_writes(self) -> None:
        await call("mount", "-o", f"remount,size={shutil.disk_usage(self.disk).used + 65536}", self.disk)
        with contextlib.suppress(OSError):
            (self.disk / "filler").write_bytes(bytes(1 << 20))

    async def restart(self) -> None:
        for daemon in self.daemons:
            await daemon.kill()
        for daemon in self.daemons:
            await daemon.start()

    async def make_read_only(self) -> None:
        await call("chmod", "-R", "a-w", self.disk)

    async def close(self) -> None:
        for daemon in self.daemons:
            await daemon.kill()
        for home in self.homes:
            shutil.rmtree(home, ignore_errors=True)


class Directory(OnDisk):
    name = "directory"
    backend = "local"
    lacks = OnDisk.lacks | {
        Need.NETWORK: "A directory has no address and no connection.",
        Need.RESTART: "A directory has no server process.",
        Need.CREDENTIALS: "A directory has no login, and files stay open when their permissions change.",
    }

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {"lock_servers": f"dir:{self.homes[0]}/store"}

    async def make_read_only(self) -> None:
        await super().make_read_only()
        self.command_prefix = UNPRIVILEGED


class Native(OnDisk):
    name = backend = "native"
    members = 3
    lacks = {Need.READ_ONLY_USER: "A native server allows a client either everything or nothing on a lock."}
    revoked_cause = "access|permission|denied"
    identity = "client"
    keys: Path

    @classmethod
    def missing(cls) -> str | None:
        return missing_plugin("tls")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.keys = directory
        signed = ["-CA", directory / "ca.pem", "-CAkey", directory / "ca.key", "-addext", "basicConstraints=CA:FALSE",
                  "-addext", f"subjectAltName=IP:127.0.0.1,DNS:{MULTIHOMED}"]
        for name, options in {"ca": [], "stranger": [], "server": signed, "client": signed}.items():
            await call("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                       "-days", 365, "-subj", f"/CN={name}", "-keyout", directory / f"{name}.key",
                       "-out", directory / f"{name}.pem", *options)

    def servers(self) -> list[Daemon]:
        (self.directory / "permissions").write_text("client *\n")
        return [Daemon(self.directory, port, PROGRAMS / "dex-lock", "serve", "--store", home / "store",
                       "--listen", f"tls://127.0.0.1:{port}", "--permissions", self.directory / "permissions",
                       "--tls-certificate", self.keys / "server.pem", "--tls-key", self.keys / "server.key",
                       "--tls-authority", self.keys / "ca.pem")
                for home, port in zip(self.homes, PORTS)]

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        own = self.keys / self.identity
        return {"lock_servers": " ".join(f"tls://{address}" for address in addresses),
                "options": f"tls_certificate {own}.pem\ntls_key {own}.key\ntls_authority {self.keys}/ca.pem"}

    def _signal(self, number: int) -> None:
        for daemon in self.daemons:
            daemon.process.send_signal(number)

    async def block_writes(self) -> None:
        """The redo logs have room for thousands of locks. As on a copy-on-write file system, they lose that room."""
        logs = [home / "store/log" for home in self.homes]

        async def stop_if_empty() -> bool:
            self._signal(signal.SIGSTOP)
            if all(log.read_bytes()[0] == 0 for log in logs):
                return True
            self._signal(signal.SIGCONT)
            return False

        await eventually("a checkpoint", stop_if_empty, 0.3)
        for log in logs:
            await call("fallocate", "--punch-hole", "--length", log.stat().st_size, log)
        await super().block_writes()
        self._signal(signal.SIGCONT)

    async def revoke(self) -> None:
        (self.directory / "permissions").write_text("other *\n")
        self._signal(signal.SIGHUP)

    async def spoil_credentials(self) -> None:
        self.identity = "stranger"


class SshDatabase(OnDisk):
    name = "ssh-dex-lock"
    backend = "ssh"
    members = 3 if LONG else 1  # Logins take much of the test's processor time.
    revoked_cause = "denied"
    identity = "client"
    shared: Path

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.shared = directory
        os.makedirs("/run/sshd", exist_ok=True)
        for name in "host", "client", "stranger":
            await call("ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", directory / name)
        (directory / "known_hosts").write_text("locks " + (directory / "host.pub").read_text())
        (directory / "bin").mkdir()
        for name, program in {**{path.name: path for path in Path("/usr/bin").iterdir()},
                              "dex-lock": PROGRAMS / "dex-lock"}.items():
            (directory / "bin" / name).symlink_to(program)

    def servers(self) -> list[Daemon]:
        shutil.copy(self.shared / "client.pub", self.directory / "authorized_keys")
        # Only PAM lets a key open an account whose password is locked.
        pam = "yes" if "\nroot:!" in "\n" + Path("/etc/shadow").read_text() else "no"
        self._write_login([])
        (self.directory / "sshd_config").write_text(f"""
            HostKey {self.shared}/host
            AuthorizedKeysFile {self.directory}/authorized_keys
            AuthenticationMethods publickey
            KexAlgorithms ecdh-sha2-nistp256
            PidFile none
            StrictModes no
            PermitUserRC no
            LoginGraceTime 600
            UsePAM {pam}
            ForceCommand . {self.directory}/login
            """)
        return [Daemon(self.directory, port, "/usr/sbin/sshd", "-De", "-f", self.directory / "sshd_config",
                       "-o", f"ListenAddress 127.0.0.1:{port}", "-o", f"SetEnv HOME={home}")
                for home, port in zip(self.homes, PORTS)]

    def _write_login(self, prefix: list[str]) -> None:
        (self.directory / "login").write_text(
            f'cd && PATH={self.shared}/bin exec {" ".join(prefix)} sh -c "$SSH_ORIGINAL_COMMAND"\n')

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {"lock_servers": " ".join(f"root@{address}" for address in addresses),
                "sshopt": f"-F /dev/null -i {self.shared / self.identity} -o IdentitiesOnly=yes -o HostKeyAlias=locks "
                          f"-o UserKnownHostsFile={self.shared}/known_hosts -o UpdateHostKeys=no"}

    async def revoke(self) -> None:
        (self.directory / "authorized_keys").write_text("")
        await self.restart()  # Open sessions would keep their access.

    async def spoil_credentials(self) -> None:
        self.identity = "stranger"

    async def make_read_only(self) -> None:
        await super().make_read_only()
        self._write_login(UNPRIVILEGED)


class SshFiles(SshDatabase):
    name = "ssh"
    lacks = {Need.QUEUE: "An SSH server without dex-lock has no queue, so it never hands a lock to a waiter."}

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        await super().prepare(directory)
        (directory / "bin/dex-lock").unlink()
