"""The packaged units and the examples, with the systemd of a whole machine."""

import re

from lab import Lab
from support import TOP, documented, wait_for

UNITS = "/etc/systemd/system/"


def service(name, more=""):
    return ("{1}\n[Service]\nExecStart=sleep infinity\nExecStop=report {0} STOPS\nExecStop=sleep 2\n"
            "ExecStop=report {0} STOPPED\n").format(name, more)


class Packages(Lab):
    def start_package(self, conf, files, prepare="true"):
        self.start_lock_servers()
        guest = self.start_guest()
        guest.write({"/etc/dex-lock/failover/shop.conf": conf, **files})
        guest.run(prepare + "; systemctl daemon-reload; systemctl enable --now dex-failover@shop")
        return guest

    def await_status(self, pattern):
        wait_for(pattern, lambda: re.search(pattern, self.client.attempt("failover", "status").stdout))

    def test_reboot_stops_every_kind_of_resource_in_reverse_order(self):
        guest = self.start_package(
            "unit = srv-my\\x2ddata.mount\nunit = db.service\nscript = /usr/local/bin/cache\nunit = app.socket\n"
            "unit = app.service\nunit = idle.timer\nstop_timeout = 90\n",
            {"/etc/fstab": "/dev/vdb /srv/my-data ext4 noauto,nofail 0 0\n",
             UNITS + "db.service": service("db") + "ExecStop=mountpoint /srv/my-data\nExecStop=report db HAS_DISK\n",
             UNITS + "app.service": service("app"),
             UNITS + "idle.timer": "[Timer]\nOnActiveSec=1d\n",
             UNITS + "idle.service": service("idle"),
             UNITS + "app.socket": "[Socket]\nListenStream=8080\n",
             UNITS + "export.service": service("export", "[Unit]\nRequires=db.service\nAfter=db.service"),
             "/usr/local/bin/cache": "#!/bin/sh\ncase $1 in start) touch /run/cache ;; status) test -e /run/cache ;;\n"
                                     "stop) rm /run/cache; report cache STOPPED ;; esac\n"},
            "mkfs.ext4 -q /dev/vdb; chmod +x /usr/local/bin/cache")
        self.await_status("a +running")
        guest.run("systemctl start export")
        began = guest.reboot()
        self.assertLess(self.journal.now() - began, 75)
        events = [" ".join(words) for _, words in self.journal.find("a", after=began)]
        self.assertEqual(["app STOPS", "app STOPPED", "cache STOPPED", "db STOPS", "db STOPPED", "db HAS_DISK"],
                         [event for event in events if event.startswith(("app", "cache", "db"))])
        self.assertLess(events.index("export STOPPED"), events.index("db STOPS"))
        self.client.run("run", "--try", "failover/shop", "--", "true")

    def test_unit_that_is_ordered_after_the_supervisor_causes_no_cycle(self):
        guest = self.start_package("unit = db.service\nunit = app.service\n", {
            UNITS + "db.service": service("db", "[Unit]\nAfter=multi-user.target"),
            UNITS + "app.service": service("app")})
        self.await_status("a +running")
        self.assertIn("a reboot stops db.service before the rest", guest.run("dex-lock failover check-conf shop"))
        held = guest.run("systemctl show --value -p After dex-failover-order-shop").split()
        self.assertEqual({"app.service"}, {"app.service", "db.service"} & set(held))
        guest.reboot()
        self.assertTrue(self.journal.find("a", "app", "STOPPED"))
        self.client.run("run", "--try", "failover/shop", "--", "true")

    def test_killed_unit_is_noticed_and_a_stopped_supervisor_leaves_nothing(self):
        guest = self.start_package("unit = app.service\n", {UNITS + "app.service": service("app")})
        self.await_status("a +running")
        guest.run("systemctl kill --signal=KILL app")
        wait_for("the failure", lambda: guest.succeeds("journalctl -u dex-failover@shop | grep 'failing, was running'"))
        self.await_status("a +running")
        guest.run("systemctl stop dex-failover@shop")
        self.assertEqual("inactive\n", guest.attempt("systemctl is-active app")[1])
        wait_for("the end of the transient unit", lambda: not guest.run("systemctl list-units --legend=no '*-order-*'"))

    def test_standby_reports_each_missing_part_until_it_is_repaired(self):
        guest = self.start_package("unit = srv.mount\nunit = app.service\nwatchdog = /dev/watchdog\ntimeout = 20\n", {
            "/etc/fstab": "/dev/shared /srv ext4 noauto 0 0\n"})
        self.await_status("cannot take over.*/dev/watchdog.*modprobe softdog")
        status, output = guest.attempt("dex-lock failover check-conf shop")
        self.assertEqual(78, status)
        for part in "/dev/watchdog", "app.service does not exist", "/dev/shared":
            self.assertIn(part, output)
        self.assertEqual([], self.client.json("history", "failover/shop")["holds"])
        self.client.run("failover", "stop", "shop")
        guest.run("modprobe softdog soft_margin=600; echo >/dev/watchdog")
        self.await_status("cannot take over.*/dev/watchdog is in use")
        guest.run("printf V >/dev/watchdog")
        self.await_status("cannot take over.*app.service does not exist")
        guest.write({UNITS + "app.service": service("app")})
        guest.run("systemctl daemon-reload")
        self.await_status("cannot take over.*srv.mount needs /dev/shared")
        guest.write({"/etc/fstab": "/dev/vdb /srv ext4 noauto 0 0\n"})
        guest.run("mkfs.ext4 -q /dev/vdb; systemctl daemon-reload")
        self.client.run("failover", "start", "--wait", "180", "shop")

    def test_removal_stops_the_services_and_hands_over_the_package(self):
        guest = self.start_package("unit = app.service\n", {UNITS + "app.service": service("app")})
        self.await_status("a +running")
        guest.run("systemctl start dex-lock dex-lock-dashboard")
        wait_for("the dashboard", lambda: guest.succeeds(
            "exec 3<>/dev/tcp/127.0.0.1/7480; printf 'GET / HTTP/1.0\\r\\nHost: localhost\\r\\n\\r\\n' >&3; "
            "grep -q shop <&3"))
        output = guest.run("dpkg --remove dex-lock")
        for unit in "dex-failover@shop", "dex-lock", "dex-lock-dashboard":
            self.assertIn("stopping %s.service" % unit, output)
        self.assertEqual("", guest.attempt("pgrep -a dex-lock; pgrep -af 'sleep infinit[y]'")[1])
        self.client.run("run", "--try", "failover/shop", "--", "true")


class Run(Lab):
    def test_watchdog_resets_the_guest_before_the_next_holder_starts(self):
        self.start_lock_servers()
        guest = self.start_guest()
        guest.run("modprobe -a lpc_ich iTCO_wdt")
        guest.start("dex-lock run --timeout 30 --watchdog /dev/watchdog job -- work job")
        self.journal.wait("a", "job", "WORKS")
        self.client.start("run", "job", "--", "work", "job")
        self.assert_works_for(40, "a", ["job"])
        guest.run("kill -STOP $(pgrep -x dex-lock)")
        self.assert_took_over("job", "a", "outside", guest.note("HANG"))
        guest.wait_until_off()
        self.assert_no_overlap("job", "a", "outside")


class Sandboxes(Lab):
    def in_unit(self, guest, settings, command="run job -- true"):
        options = " ".join("-p " + setting for setting in settings.split())
        return guest.attempt("systemd-run --quiet --pipe --collect %s dex-lock %s" % (options, command))

    def test_usual_hardening_works_with_lock_servers(self):
        self.start_lock_servers()
        guest = self.start_guest()
        guest.run("dex-lock run job -- true; runuser -u app -- dex-lock run job -- true")
        for settings in ("User=app ProtectHome=read-only", "User=app ProtectSystem=strict", "ProtectSystem=strict",
                         "User=app ProtectSystem=strict ProtectHome=read-only PrivateTmp=yes",
                         "User=app ProtectSystem=strict ProtectHome=yes", "User=app ProtectHome=yes",
                         "User=app ProtectHome=tmpfs", "User=app ProtectSystem=strict", "DynamicUser=yes",
                         "CapabilityBoundingSet= ProtectHome=yes",
                         "User=app ProtectProc=invisible ProcSubset=pid MemoryDenyWriteExecute=yes"):
            with self.subTest(settings):
                before = self.client.json("show", "job")["lock"]["last_token"]
                self.assertEqual((0, ""), self.in_unit(guest, settings))
                self.assertGreater(self.client.json("show", "job")["lock"]["last_token"], before)
        guest.write({UNITS + "nightly-report.service": (TOP / "examples/systemd/nightly-report.service").read_text(),
                     UNITS + "nightly-report.service.d/a.conf": (TOP / "examples/systemd/hardening.conf").read_text()})
        guest.run("ln -s /bin/true /usr/local/bin/make-report; systemctl start nightly-report")
        self.client.run("check", "nightly-report")

    def test_each_refusal_names_a_setting_that_works(self):
        guest = self.start_guest()
        for hidden in "yes", "tmpfs":
            status, output = self.in_unit(guest, "User=app ProtectHome=" + hidden)
            self.assertEqual(125, status)
            self.assertIn("ProtectHome=read-only", output)
        guest.run("runuser -u app -- env DEXLOCK_LOCAL=1 dex-lock run job -- true")
        local = "User=app Environment=DEXLOCK_LOCAL=1 "
        status, output = self.in_unit(guest, local + "ProtectHome=read-only")
        self.assertEqual(125, status)
        setting = re.search(r"ReadWritePaths=\S+", output)[0]
        self.assertEqual((0, "2\n"), self.in_unit(guest, local + "ProtectHome=read-only " + setting,
                                                  "run job -- printenv DEXLOCK_TOKEN"))
        status, output = self.in_unit(guest, local + "ProtectHome=yes")
        self.assertEqual(125, status)
        self.assertIn("DEXLOCK_STATE", output)
        own_state = "ProtectHome=yes StateDirectory=app-locks Environment=DEXLOCK_STATE=/var/lib/app-locks"
        self.assertEqual((0, ""), self.in_unit(guest, local + own_state))


class RollingReboot(Lab):
    def test_recipe_as_printed(self):
        self.start_lock_servers()
        reboot_unit, done_unit, enable, start = documented("recipes.md", "Reboot a fleet")
        self.client.run("reserve", "reboot", "--of", "2", "--as", "host-that-never-came-back")
        for guest in self.start_guest(), self.start_guest():
            guest.write({UNITS + "rolling-reboot.service": reboot_unit,
                         UNITS + "rolling-reboot-done.service": done_unit})
            guest.run(enable)
        for guest in self.guests:
            guest.run(start)
        first = wait_for("a reboot", lambda: next((guest for guest in self.guests if guest.is_off()), None))
        second = next(guest for guest in self.guests if guest is not first)
        first.power_on()
        wait_for("the first guest's kernel", lambda: first.succeeds("true"), 400)
        self.assertEqual("activating\n", second.attempt("systemctl is-active rolling-reboot")[1])
        second.wait_until_off(400)
        first.run("systemctl is-active multi-user.target")
        self.assertEqual(124, self.client.attempt("reserve", "--try", "reboot", "--of", "2", "--as", "c").returncode)
        second.boot()
        self.client.run("reserve", "--wait", "120", "reboot", "--of", "2", "--as", "c")
        self.assertFalse(first.is_off())
