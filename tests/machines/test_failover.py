"""The manual's two packages run on two guests, while a client outside writes to the database."""

import os
import re
import subprocess
import threading
import time

from lab import Lab
from support import documented, wait_for

PACKAGES = ("web", "db")

# This reports a package as long as any part of it is present, and starts no process.
PROBE = r"""#!/bin/bash
exec 3<> <(:) 4>/dev/udp/10.9.0.254/7001 2>/dev/null
groups=/sys/fs/cgroup/system.slice
while :; do
  addresses=$(</proc/net/fib_trie)$'\n'
  if [[ $addresses == *$' 10.0.0.9\n'* || $(<$groups/nginx.service/cgroup.procs) ]]; then
    echo "$HOSTNAME web WORKS 0" >&4
  fi
  if [[ $addresses == *$' 10.0.0.10\n'* || -e /proc/fs/ext4/vdb ||
    $(<$groups/system-postgresql.slice/postgresql@15-main.service/cgroup.procs) ]]; then
    echo "$HOSTNAME db WORKS 0" >&4
  fi
  read -rt 0.3 -u 3
done
"""


def psql(statement):
    try:
        done = subprocess.run(["psql", "-XAtqc", statement, "host=10.0.0.10 user=postgres connect_timeout=10"],
                              env={**os.environ, "PGPASSWORD": "test"}, capture_output=True, text=True, timeout=15)
    except subprocess.TimeoutExpired:
        return None
    return done.stdout.split() if done.returncode == 0 else None


class Failover(Lab):
    def start_cluster(self, driver="softdog", kind="native"):
        self.start_lock_servers(kind)
        self.a, self.b = self.start_guest(), self.start_guest()
        web_conf, start_web = documented("failover.md", "Example: an IP address")[:2]
        prepare, create, db_conf, load_softdog, start_db = documented("failover.md", "Example: PostgreSQL")
        web_conf = re.sub(r"timeout = \d+", "timeout = 30", web_conf)  # Emulation is slow.
        for guest in self.guests:
            guest.write({"/etc/dex-lock/failover/web.conf": web_conf, "/etc/dex-lock/failover/db.conf": db_conf})
            guest.write({"/usr/local/bin/probe": PROBE}, executable=True)
            guest.run(prepare + (load_softdog if driver == "softdog" else "modprobe -a " + driver))
            if guest is self.a:
                guest.run(create)
            guest.start("probe")
            guest.run(start_web + start_db + "sync")
            self.await_state(guest, "running" if guest is self.a else "standby")
        self.a.run("""runuser -u postgres -- /usr/lib/postgresql/15/bin/psql -c "alter user postgres password 'test';
                      create table rows (id serial)" """)
        self.first_token = self.token()
        self.committed = []
        threading.Thread(target=self.write_rows, daemon=True).start()
        self.await_commit()

    def token(self):
        return self.client.json("show", "failover/db")["lock"]["holders"][0]["token"]

    def write_rows(self):
        while True:
            self.committed += psql("insert into rows default values returning id") or []
            time.sleep(1)

    def await_commit(self):
        count = len(self.committed)
        wait_for("a commit", lambda: len(self.committed) > count)

    def await_state(self, guest, state, packages=PACKAGES):
        for package in packages:
            pattern = r"(?m)^%s +running +%s +%s +\d" % (package, guest.name, state)
            wait_for("%s on %s to be %s" % (package, guest.name, state),
                     lambda: re.search(pattern, self.client.attempt("failover", "status", package).stdout), 300)

    def check_takeover(self, after, old=None, new=None):
        old, new = old or self.a, new or self.b
        for package in PACKAGES:
            self.assert_took_over(package, old.name, new.name, after)
        self.await_state(new, "running")
        self.await_commit()
        committed = set(self.committed)
        self.assertEqual(len(committed), len(self.committed), "two commits got the same ID")
        self.assertEqual(set(), committed - set(wait_for("the rows", lambda: psql("select id from rows"))))
        subprocess.run(["bash", "-c", "exec 3<>/dev/tcp/10.0.0.9/80; printf 'GET /\\r\\n' >&3; grep -q nginx <&3"],
                       check=True, timeout=60)
        for package in PACKAGES:
            self.assert_no_overlap(package, old.name, new.name, after)

    def check_reboot(self, old, new):
        began = old.reboot()
        self.assertLess(self.journal.now() - began, 90)
        self.assertNotIn("WATCHDOG", [words[0] for _, words in self.journal.find(old.name)])
        self.check_takeover(began, old, new)
        for package in PACKAGES:
            ends = [hold.get("how") for hold in self.client.json("history", "failover/" + package)["holds"]]
            self.assertNotIn("expired", ends, package)

    def test_reboot_of_each_host(self):
        self.start_cluster()
        self.check_reboot(self.a, self.b)
        self.a.boot()
        self.a.start("probe")
        self.await_state(self.a, "standby")
        self.check_reboot(self.b, self.a)

    def test_power_cut(self):
        self.start_cluster()
        self.check_takeover(self.a.cut_power())

    def test_network_cut(self):
        self.start_cluster()
        began = self.a.set_network(False)
        self.check_takeover(began)
        for package in PACKAGES:
            last_report = self.journal.find("a", package, "WORKS")[-1][0]
            print("%s had stopped on a after %.1f s" % (package, last_report - began))
        self.assertEqual([], self.journal.find("a", "SHUTDOWN"), "the watchdog reset a before its packages had stopped")
        self.a.set_network(True)
        self.await_state(self.a, "standby")
        self.check_takeover(began)

    def check_late_stop(self, woke):
        """The manual warns that this can destroy the file system, so the data is not checked."""
        self.await_state(self.a, "standby", ["web"])
        wait_for("the end of both packages on a", lambda: all(
            self.journal.now() - self.journal.find("a", package, "WORKS")[-1][0] > 15 for package in PACKAGES))
        for package in PACKAGES:
            late = self.journal.find("a", package, "WORKS")[-1][0] - woke
            print("%s was present for %.1f s after the guest had resumed" % (package, late))
            self.assertLess(late, 60, package)
        for token, status in (self.token(), 0), (self.first_token, 121):
            self.assertEqual(status, self.client.attempt("guard", "--name", "failover/db", "--token", str(token),
                                                         str(self.directory / "data"), "--", "true").returncode)

    def test_suspend(self):
        self.start_cluster()
        self.assertFalse(self.a.succeeds("systemctl suspend"), "the manual's example must prevent a suspend")
        self.a.run("systemctl unmask sleep.target")
        self.check_takeover(self.a.suspend())
        self.check_late_stop(self.a.wake())

    def test_pause(self):
        self.start_cluster()
        self.check_takeover(self.a.pause())
        self.check_late_stop(self.a.unpause())

    def test_logout_and_upgrade(self):
        self.start_cluster()
        self.a.run("systemctl start ssh")
        session = self.log_in(self.a, "dex-lock failover status; report session BEGINS; sleep 1000")
        self.journal.wait("a", "session", "BEGINS")
        session.terminate()
        for guest in self.guests:
            self.upgrade(guest)
        self.a.run("dex-lock failover restart db")  # The other supervisor keeps its old program.
        self.assert_works_for(40, "a", PACKAGES)
        self.assertEqual([], [words for _, words in self.journal.find("b") if "WORKS" in words])
        self.check_reboot(self.a, self.b)

    def check_hung_supervisor(self, driver):
        self.start_cluster(driver)
        self.assert_works_for(80, "a", PACKAGES)  # This is longer than any of the watchdogs takes.
        self.a.run("systemctl stop dex-failover@web; "
                   "kill -STOP $(cat /sys/fs/cgroup/system.slice/*failover.slice/dex-failover@db.service/cgroup.procs)")
        began = self.a.note("HANG")
        self.a.wait_until_off()
        reset = self.journal.wait("a", "SHUTDOWN")[0]
        print("the guest was reset after %.1f s" % (reset - began))
        self.assertLess(reset, self.assert_took_over("db", "a", "b", began))
        self.check_takeover(0)

    def test_hung_supervisor_with_softdog(self):
        self.check_hung_supervisor("softdog")

    def test_hung_supervisor_with_i6300esb(self):
        self.check_hung_supervisor("i6300esb")

    def test_hung_supervisor_with_itco(self):
        self.check_hung_supervisor("lpc_ich iTCO_wdt")
