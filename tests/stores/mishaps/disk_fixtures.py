"""Fixtures for the kinds that keep their locks in a directory. Each cell has its own servers and file system."""

import contextlib
import shutil
import signal
from pathlib import Path

from fixture import LONG, PROGRAMS, SERVERS, Daemon, Fixture, Need, call, eventually, kill_descendants, missing_plugin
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

    async def servers(self) -> list[Daemon]:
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
        self.daemons = [await server.start() for server in await self.servers()]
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
    try_limit = 15
    lacks = {Need.READ_ONLY_USER: "A native server allows a client either everything or nothing on a lock."}
    revoked_cause = "access|permission|denied"
    user = "client"  # The servers allow the certificate with this name.
    keys: Path

    @classmethod
    def missing(cls) -> str | None:
        return missing_plugin("tls")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.keys = directory
        for name in "ca", "stranger", "server", "client":
            await cls._make_certificate(directory / name, is_signed=name in ("server", "client"))

    @classmethod
    async def _make_certificate(cls, path: Path, is_signed: bool) -> None:
        signed = ["-CA", cls.keys / "ca.pem", "-CAkey", cls.keys / "ca.key", "-addext", "basicConstraints=CA:FALSE",
                  "-addext", f"subjectAltName=IP:127.0.0.1,DNS:{MULTIHOMED}"]
        await call("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                   "-days", 365, "-subj", f"/CN={path.name}", "-keyout", f"{path}.key", "-out", f"{path}.pem",
                   *(signed if is_signed else []))

    async def create(self) -> None:
        self.identity = self.keys / self.user
        await super().create()

    async def servers(self) -> list[Daemon]:
        (self.directory / "permissions").write_text(f"{self.user} *\n")
        return [Daemon(self.directory, port, SERVERS / "native", "run", home / "store",
                       "--listen", f"tls://127.0.0.1:{port}", "--permissions", self.directory / "permissions",
                       "--tls-certificate", self.keys / "server.pem", "--tls-key", self.keys / "server.key",
                       "--tls-authority", self.keys / "ca.pem")
                for home, port in zip(self.homes, PORTS)]

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {"lock_servers": " ".join(f"tls://{address}" for address in addresses),
                "client.pem": self.identity.with_suffix(".pem").read_text(),
                "client.key": self.identity.with_suffix(".key").read_text(),
                "options": f"tls_certificate {self.conf}/client.pem\ntls_key {self.conf}/client.key\n"
                           f"tls_authority {self.keys}/ca.pem"}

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
        self.identity = self.keys / "stranger"

    async def rotate_credentials(self) -> None:
        """The servers have no revocation list, so the new certificate has another name."""
        self.user += "-new"
        self.identity = self.directory / self.user
        await self._make_certificate(self.identity, is_signed=True)
        (self.directory / "permissions").write_text(f"{self.user} *\n")
        logs = {daemon.log: daemon.log.stat().st_size for daemon in self.daemons}
        self._signal(signal.SIGHUP)

        async def have_reloaded() -> bool:
            return all(b"reloaded" in log.read_bytes()[size:] for log, size in logs.items())

        await eventually("the servers to reload", have_reloaded)


class SshDatabase(OnDisk):
    name = "ssh-dex-lock"
    backend = "ssh"
    members = 3 if LONG else 1  # Logins take much of the test's processor time.
    revoked_cause = "denied"
    shared: Path

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.shared = directory
        for name in "host", "client", "stranger":
            await call("ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", directory / name)
        (directory / "known_hosts").write_text("locks " + (directory / "host.pub").read_text())
        (directory / "bin").mkdir()
        for name, program in {**{path.name: path for path in Path("/usr/bin").iterdir()},
                              "dex-lock": PROGRAMS / "dex-lock"}.items():
            (directory / "bin" / name).symlink_to(program)

    async def create(self) -> None:
        self._authorize(self.shared / "client")
        await super().create()

    def _authorize(self, identity: Path) -> None:
        self.identity = identity
        shutil.copy(f"{identity}.pub", self.directory / "authorized_keys")

    async def servers(self) -> list[Daemon]:
        self._write_login([])
        daemons = []
        for home, port in zip(self.homes, PORTS):
            server = self.directory / f"sshd{port}"
            server.mkdir()
            shutil.copy(self.shared / "host", server / "host_key")
            await call(SERVERS / "ssh", "create", server, port, f"AuthorizedKeysFile {self.directory}/authorized_keys",
                       "LoginGraceTime 600", f"SetEnv HOME={home}", f"ForceCommand . {self.directory}/login")
            daemons.append(Daemon(self.directory, port, SERVERS / "ssh", "run", server))
        return daemons

    def _write_login(self, prefix: list[str]) -> None:
        (self.directory / "login").write_text(
            f'cd && PATH={self.shared}/bin exec {" ".join(prefix)} sh -c "$SSH_ORIGINAL_COMMAND"\n')

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {"lock_servers": " ".join(f"root@{address}" for address in addresses),
                "key": self.identity.read_text().strip(),
                "sshopt": f"-F /dev/null -i {self.conf}/key -o IdentitiesOnly=yes -o HostKeyAlias=locks "
                          f"-o UserKnownHostsFile={self.shared}/known_hosts -o UpdateHostKeys=no"}

    async def revoke(self) -> None:
        (self.directory / "authorized_keys").write_text("")
        await self.restart()  # Open sessions would keep their access.

    async def spoil_credentials(self) -> None:
        self.identity = self.shared / "stranger"

    async def rotate_credentials(self) -> None:
        identity = self.directory / f"{self.identity.name}-new"
        await call("ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", identity)
        self._authorize(identity)
        for daemon in self.daemons:
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                kill_descendants(daemon.process.pid)  # Open sessions would keep their access.

    async def make_read_only(self) -> None:
        await super().make_read_only()
        self._write_login(UNPRIVILEGED)


class SshFiles(SshDatabase):
    name = "ssh"
    lacks = {}

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        await super().prepare(directory)
        (directory / "bin/dex-lock").unlink()


class SshUnshared(SshFiles):
    """The keeper is only a shortcut, so every row must have the same result without it."""

    name = "ssh.unshared"

    async def create(self) -> None:
        self.environment["DEXLOCK_KEEPER_IDLE"] = "0"
        await super().create()


class DirectMode(SshFiles):
    is_direct = True
    has_spare_room = False
    lacks = {Need.ADDRESS_CHOICE: "The direct mode has no resolver, and ssh stays with an address that accepts it."}
    ssh_options = ""

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        files = super().configuration(addresses)
        # docs/reference/shell-client.md asks for this option if a server has several addresses.
        limit = " -o ConnectTimeout=5" if MULTIHOMED in addresses[0] else ""
        return files | {"gateways": "none", "sshopt": f"{files['sshopt']} {self.ssh_options}{limit}"}


class SshDirect(DirectMode):
    name = "ssh.direct"
    states = Path("/run/lock")  # The shell client shares logins only if its state has a short path.

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        await super().prepare(directory)
        cls.states.mkdir(exist_ok=True)
        await call("mount", "-t", "tmpfs", "tmpfs", cls.states)

    def state_directory(self, home: Path) -> Path:
        return self.states / self.id / home.name


class SshDirectUnshared(DirectMode):
    name = "ssh.direct-unshared"
    ssh_options = "-o ControlMaster=no"
