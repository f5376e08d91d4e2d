"""Native and plain SSH lock servers inside a guest, with their clients outside."""

import shutil
import threading

from lab import Client, Lab
from support import wait_for

UNITS = "/etc/systemd/system/"

SERVER = """[Unit]
RequiresMountsFor=/srv/{0}
[Service]
ExecStart=dex-lock serve --store /srv/{0}/native --listen tcp://0.0.0.0:{1} --allow-plain-tcp
Restart=always
RestartSec=2
[Install]
WantedBy=multi-user.target
"""


class Load:
    """Two clients take one lock as fast as they can. Each job appends its token to a file."""

    def __init__(self, lab, name, servers):
        self.name = name
        self.file = lab.directory / (name + ".tokens")
        self.file.touch()
        self.clients = [Client(lab, name + suffix, servers) for suffix in ("-1", "-2")]
        self.client = self.clients[0].form_group()
        self.failures = []
        self._threads = []
        self._stop = threading.Event()

    def start(self):
        self._stop.clear()
        self._threads = [threading.Thread(target=self._loop, args=[one], daemon=True) for one in self.clients]
        for thread in self._threads:
            thread.start()

    def _loop(self, client):
        while not self._stop.wait(0.1):
            done = client.attempt("run", "--wait", "60", "--timeout", "30", "job", "--",
                                  "sh", "-c", 'echo "$DEXLOCK_TOKEN" >>"$0"', str(self.file))
            if done.returncode != 0:
                self.failures.append(done.stdout)
                print(self.name, done.returncode, done.stdout)
                self._stop.wait(2)

    def stop(self):
        self._stop.set()

    def tokens(self):
        return [int(token) for token in self.file.read_text().split()]

    def await_jobs(self, count):
        count += len(self.tokens())
        wait_for("jobs on " + self.name, lambda: len(self.tokens()) >= count, 400)


class Servers(Lab):
    def start_server_guest(self, disks, prepare="true"):
        """Each disk gets a native server. Logins cannot run dex-lock, so they use the shell's store."""
        guest = self.start_guest()
        files = {UNITS + "ssh.service.d/plain.conf": "[Service]\nInaccessiblePaths=/usr/bin/dex-lock\n",
                 "/etc/ssh/sshd_config.d/quick.conf": "UsePAM no\n",
                 # This rule would wait for /dev/btrfs-control, which the image does not create at boot.
                 "/etc/udev/rules.d/64-btrfs.rules": "",
                 "/etc/fstab": "".join("%s /srv/%s %s defaults\n" % (disks[kind], kind, kind) for kind in disks)}
        for port, kind in enumerate(disks, 7411):
            files[UNITS + kind + ".service"] = SERVER.format(kind, port)
        guest.write(files)
        guest.run(prepare)
        for kind, device in disks.items():
            guest.run("mkfs.{0} -q {1}; mkdir /srv/{0}; mount /srv/{0}; chown app /srv/{0}".format(kind, device))
        guest.run("systemctl daemon-reload; systemctl enable --now ssh %s; sync" % " ".join(disks))
        return guest

    def addresses(self, guest, kind, port=7411):
        return {kind + "-native": "tcp://%s:%d" % (guest.address, port),
                kind + "-ssh": "ssh://app@%s/srv/%s/plain" % (guest.address, kind)}

    def assert_tokens_rose(self, loads):
        for load in loads:
            print("%s granted %d tokens" % (load.name, len(load.tokens())))
            self.assertEqual(sorted(set(load.tokens())), load.tokens(), load.name)

    def check_power_cuts(self, kind):
        """Each group has one server, so no other server can make up for a lost write."""
        guest = self.start_server_guest({kind: "/dev/vdc"})
        loads = [Load(self, name, [address]) for name, address in self.addresses(guest, kind).items()]
        self.assertIn("files", guest.run("cat /srv/%s/plain/format" % kind))
        for load in loads:
            load.start()
        for cut in "first", "second":
            for load in loads:
                load.await_jobs(3)
            for load in reversed(loads):
                load.client.run("reserve", cut, "--as", "test")
            guest.cut_power()
            guest.boot()
            for load in loads:
                newcomer = Client(self, "%s-%s" % (load.name, cut), load.client.servers)
                # An emulated guest that has just booted can need more than the default ten seconds for a login.
                self.assertIn("reserved as test", newcomer.run("show", cut, "--patience", "120"))
        for load in loads:
            load.await_jobs(3)
            load.stop()
        self.assert_tokens_rose(loads)

    def test_power_cuts_on_ext4(self):
        self.check_power_cuts("ext4")

    def test_power_cuts_on_xfs(self):
        self.check_power_cuts("xfs")

    def test_power_cuts_on_btrfs(self):
        self.check_power_cuts("btrfs")

    def groups_with(self, guest):
        """Returns two groups. Each has one server in the guest, and two outside."""
        return [Load(self, name, [address, self.start_native_server(first), self.start_native_server(first + 1)])
                for first, (name, address) in zip((1, 3), self.addresses(guest, "ext4").items())]

    def stop_servers(self, *numbers):
        for number in numbers:
            self.servers[number].kill()
            self.servers[number].wait()

    def test_failing_disk(self):
        table = "0 1228800 linear /dev/vdc 0"
        guest = self.start_server_guest({"ext4": "/dev/mapper/disk"},
                                        "modprobe dm_mod; dmsetup create disk --table '%s'" % table)
        change = "dmsetup suspend --nolockfs --noflush disk; dmsetup load disk --table '%s'; dmsetup resume disk"
        loads = self.groups_with(guest)
        for load in loads:
            load.start()
            load.await_jobs(3)
        guest.run(change % "0 1228800 error")
        for load in loads:
            load.await_jobs(20)
            report = load.client.attempt("status").stdout
            print(report)
            self.assertEqual(2, report.count(": up, voting"), report)
            self.assertEqual([], load.failures)

        self.stop_servers(1, 3)
        for load in loads:
            self.assertNotEqual(0, load.client.attempt("run", "--wait", "20", "other", "--", "true").returncode)
        guest.run("systemctl stop ext4 ssh; fuser -skm /srv/ext4 || true; umount -l /srv/ext4; " + change % table)
        wait_for("the disk", lambda: guest.succeeds("mount /srv/ext4"))
        guest.run("systemctl start ext4 ssh")
        for load in loads:
            load.await_jobs(3)
            load.stop()
        self.assert_tokens_rose(loads)

    def test_home_on_nfs(self):
        guest = self.start_server_guest({"ext4": "/dev/vdc"})
        guest.write({"/etc/exports": "/srv/home localhost(rw,fsid=0,no_root_squash,no_subtree_check)\n",
                     "/etc/nfs.conf.d/quick.conf": "[nfsd]\ngrace-time=10\nlease-time=10\n"})
        guest.run("cp -a /home /srv/home; systemctl start nfs-server; mount -t nfs4 localhost:/ /home; "
                  "systemctl restart ssh")
        load = Load(self, "home", ["app@" + guest.address])
        load.start()
        load.await_jobs(10)
        load.stop()
        self.assertEqual([], load.failures)
        self.assert_tokens_rose([load])
        guest.run("ls /srv/home/app/.dex-lock/format")
        # Two servers that share the home have only one store, so they must not count as a majority.
        hosts = guest.address, guest.control_address, "10.0.0.3"
        twice = Client(self, "twice", ["ssh://app@%s/~/another-group" % host for host in hosts])
        refused = twice.attempt("run", "--wait", "30", "other", "--", "true")
        self.assertIn(refused.returncode, (124, 125), refused.stdout)
        self.assertIn("same store", refused.stdout)
        status, output = guest.attempt("timeout 60 dex-lock serve --store /home/app/store --listen unix:/run/socket")
        self.assertNotIn(status, (0, 124))
        self.assertIn("NFS", output)
        # A client with such a home has to name a local disk for its local locks.
        status, output = guest.attempt("runuser -u app -- env DEXLOCK_LOCAL=1 dex-lock run job -- true")
        self.assertEqual(125, status)
        self.assertIn("DEXLOCK_STATE", output)
        guest.run("runuser -u app -- env DEXLOCK_LOCAL=1 DEXLOCK_STATE=/srv/ext4/state dex-lock run job -- true")

    def test_cloned_guest(self):
        a = self.start_server_guest({"ext4": "/dev/vdc"})
        loads = self.groups_with(a)
        as_client = "DEXLOCK_SERVERS='%s' get-lock --owner web held 1h" % " ".join(loads[0].client.servers)
        a.run(as_client + "; sync")
        b = self.add_guest()
        a.pause()
        for disk in "disk", "vdc":
            shutil.copy(a.directory / disk, b.directory / disk)
        a.unpause()
        b.boot()
        self.assertEqual(1, b.attempt(as_client)[0], "the clone must not inherit the lock")
        a.run(as_client)

        # The original and its clone must not form a majority, nor replace the server that was lost.
        self.stop_servers(1, 2, 3, 4)
        for load, clone in zip(loads, self.addresses(b, "ext4").values()):
            client = Client(self, load.name + "-3", [load.client.servers[0], clone, load.client.servers[1]])
            refused = client.attempt("run", "--wait", "30", "job", "--", "true")
            print(refused.stdout)
            self.assertIn(refused.returncode, (124, 125))
            self.assertRegex(refused.stdout, "same store|copy|clone")
