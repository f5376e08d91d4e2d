"""Lock servers (a real sshd or a `dex-lock serve` each) and client hosts, with keys and directories of their own."""

import os
import shutil
import subprocess
import tempfile
import threading
import time

import network
import processes

FIXTURES = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "servers")
FAKETIME = ["/usr/lib/%s/faketime/libfaketime.so.1" % triplet
            for triplet in ("x86_64-linux-gnu", "aarch64-linux-gnu")]
SMALL_DISK = (2 << 20, 4096)  # bytes and inodes
START_PATIENCE = 60  # seconds
PORT = 7411

ENDED = "ended with status"
SUPERVISOR = "while :; do \"$@\"; echo \"%s $?\" >&2; sleep 0.2; done" % ENDED

SSH_CONFIG = """Host %(name)s
  HostName %(address)s
  HostKeyAlias %(name)s
  User root
  IdentityFile %(folder)s/key
  IdentitiesOnly yes
  IdentityAgent none
  UserKnownHostsFile %(folder)s/known_hosts
  GlobalKnownHostsFile /dev/null
  StrictHostKeyChecking yes
  UpdateHostKeys no
"""


def make_key(path, comment):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", comment, "-f", path],
                   check=True)
    return public_key(path)


def public_key(path):
    with open(path + ".pub", encoding="ascii") as file:
        return " ".join(file.read().split()[:2])


def write(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def disk_for(names):
    """Returns the bytes and inodes of a disk with room for a redo log and several epochs of this many locks."""
    return (64 << 20) + names * (64 << 10), 8192 + names * 64


def missing(kind: str, *parts: str) -> str:
    """Returns the reason why this kind of server cannot run here, or an empty text."""
    done = subprocess.run([os.path.join(FIXTURES, kind), "available", *parts], capture_output=True, text=True,
                          check=False)
    return (done.stdout + done.stderr).strip() if done.returncode != 0 else ""


class Server:
    """What a client needs to know of one is `entry`; `small` is the size of a disk that can be filled, or None."""

    KIND: str  # This is its program in tests/servers.

    def __init__(self, host, top, small):
        self.host = host
        self.address = network.address(host.number)
        self.name = host.name
        self.folder = os.path.join(top, host.name)
        self.log = os.path.join(self.folder, "log")
        self.small = small
        self.home = os.path.join(self.folder, "home")
        self.store = os.path.join(self.home, "locks")
        os.makedirs(self.home)
        write(self.log, "")
        if small:
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%d,nr_inodes=%d" % small, "chaos", self.home],
                           check=True)
        self.listener = None

    def fixture(self, *words: str) -> list[str]:
        """Returns the command that runs a verb of the server's program."""
        return ["env", "TEST_SERVER_ADDRESS=" + self.address, os.path.join(FIXTURES, self.KIND), *words]

    def control(self, *words: str) -> str:
        try:
            return self.host.run(self.fixture(*words), "").strip()
        except subprocess.CalledProcessError as error:
            raise OSError("%s failed: %s" % (" ".join(words), error.output)) from error

    def resize_disk(self, size):
        """Returns False if more than that is in use."""
        return subprocess.run(["mount", "-o", "remount,size=%d,nr_inodes=%d" % size, self.home], check=False,
                              stderr=subprocess.DEVNULL).returncode == 0

    def launch(self, command, *up):
        """Starts `command`. If `up` has any texts, this waits until the command logs one of them."""
        with open(self.log, "ab") as log:
            before = log.tell()
            self.listener = subprocess.Popen(self.host.inside(command), stdin=subprocess.DEVNULL,
                                             stdout=subprocess.DEVNULL, stderr=log)
        deadline = time.monotonic() + START_PATIENCE
        while up and not any(word in self.said(before) for word in up):
            if self.listener.poll() is not None or time.monotonic() > deadline:
                raise OSError("%s does not start: %s" % (self.name, self.said(before)))
            time.sleep(0.02)

    def said(self, since=0):
        with open(self.log, encoding="utf-8", errors="replace") as file:
            file.seek(since)
            return file.read()

    def kill(self):
        processes.kill_all(self.host.pids)
        if self.listener:
            self.listener.wait()

    def renew(self):
        """It starts with an empty store, whatever it was before."""
        self.kill()
        if self.small:
            shutil.rmtree(self.store, ignore_errors=True)
        elif os.path.exists(self.store):
            # Removing many files from a real disk would hold up the other faults.
            trash = tempfile.mkdtemp(dir=self.folder)
            os.rename(self.store, os.path.join(trash, "store"))
            subprocess.run(["setsid", "--fork", "rm", "-rf", trash], check=True)
        self.start()


class SshServer(Server):
    """A real sshd; its store is HOME/locks."""

    KIND = "ssh"
    native = False

    def __init__(self, host, top, small):
        super().__init__(host, top, small)
        self.entry = self.name
        self.control("create", self.folder, "22", "AuthorizedKeysFile %s/authorized_keys" % top, "LogLevel INFO")
        self.public = public_key(os.path.join(self.folder, "host_key"))
        write(os.path.join(self.folder, "profile"), "SHELL=/bin/sh\n")

    def start(self):
        self.launch(self.fixture("run", self.folder), "Server listening")

    def shells(self):
        """What serves the clients: everything on the host that is no sshd."""
        return [pid for pid in self.host.pids() if not processes.name(pid).startswith("sshd")]

    def crashes(self):
        return []


class NativeServer(Server):
    """`dex-lock serve` under a supervisor, which starts it again when it ends by itself."""

    KIND = "native"
    native = True

    def __init__(self, host, top, small, program):
        super().__init__(host, top, small)
        self.entry = "tcp://%s:%d" % (self.address, PORT)
        self.command = ["env", "PATH=%s:%s" % (os.path.dirname(program), os.environ["PATH"]),
                        "sh", "-c", SUPERVISOR, "supervisor",
                        *self.fixture("run", self.store, "--listen", self.entry, "--allow-plain-tcp")]

    def start(self):
        """On a full disk it ends, and is tried again until there is room."""
        self.launch(self.command, "listening on", ENDED)

    def crashes(self):
        """A server ends by itself only with a status that says why."""
        return ["%s: dex-lock serve %s" % (self.name, line) for line in self.said().split("\n")
                if line.startswith(ENDED) and int(line.rpartition(" ")[2]) >= 128]


class Client:
    """`environment` is what its commands see, and nothing else."""

    def __init__(self, host, top, binaries, fake_clock):
        self.host = host
        self.name = host.name
        self.folder = os.path.join(top, host.name)
        self.binaries = binaries
        self.starting = threading.Lock()  # A worker holds it until its new process is on record.
        os.makedirs(os.path.join(self.folder, "home"))
        os.makedirs(os.path.join(self.folder, "journal"))
        self.public = make_key(os.path.join(self.folder, "key"), host.name)
        self.clock = os.path.join(self.folder, "clock")
        self.environment = {
            "PATH": binaries + ":/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin",
            "HOME": os.path.join(self.folder, "home"), "LC_ALL": "C",
            "DEXLOCK_STATE": os.path.join(self.folder, "state"),
            "DEXLOCK_KEEPER_IDLE": "0",
            "DEXLOCK_CONF": os.path.join(self.folder, "conf"),
            "CHAOS_JOURNAL": os.path.join(self.folder, "journal")}
        self.has_fake_clock = False
        library = next((path for path in FAKETIME if os.path.exists(path)), None)
        if fake_clock and library:
            self.has_fake_clock = True
            self.set_clock(0)
            self.environment.update({"LD_PRELOAD": library, "FAKETIME_TIMESTAMP_FILE": self.clock,
                                     "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"})

    def use(self, servers):
        """These are its lock servers from now on."""
        path = os.path.join(self.folder, "conf", "lock_servers")
        write(path + ".new", " ".join(dict.fromkeys(s.entry for s in servers)) + "\n")
        os.replace(path + ".new", path)

    def know(self, servers):
        """It can reach them all, and uses them all."""
        conf = os.path.join(self.folder, "conf")
        os.makedirs(conf)
        self.use(servers)
        servers = [s for s in servers if not s.native]
        write(os.path.join(conf, "sshopt"), "-F %s/ssh_config -l root\n" % self.folder)
        write(os.path.join(conf, "remote_path"), "locks\n")
        write(os.path.join(self.folder, "known_hosts"),
              "".join("%s %s\n" % (s.name, s.public) for s in servers))
        write(os.path.join(self.folder, "ssh_config"), "".join(SSH_CONFIG % {
            "name": s.name, "address": network.address(s.host.number), "folder": self.folder}
            for s in servers))

    def set_clock(self, offset):
        """The wall clock jumps to `offset` seconds from the true one."""
        write(self.clock + ".new", "%+d\n" % offset)
        os.replace(self.clock + ".new", self.clock)

    def start(self, command, output, errors, source=subprocess.DEVNULL):
        return subprocess.Popen(self.host.inside(command), env=self.environment, cwd=self.folder,
                                stdin=source, stdout=output, stderr=errors,
                                start_new_session=True)

    def run(self, command, patience):
        """Status and output of a command, called by a script as the one-shot commands want it."""
        script = ["sh", "-c", '"$@"; exit $?', "script"] + command
        done = subprocess.run(self.host.inside(script), env=self.environment, cwd=self.folder,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=patience, check=False)
        return done.returncode, done.stdout
