"""These tests depend on a real deadline, so they run on a quiet machine and are never disturbed."""

import dexlock
from place import PlaceTest


class TimedTest(PlaceTest):

    # The proof of the break needs the reply of every server. In a group of two, the release waits for both.
    def test_leaving_a_block_after_a_break_raises_lost(self):
        servers = self.place / "lock_servers"
        servers.write_text(" ".join(servers.read_text().split()[:2]))
        for options, name, next_holder in [({}, "x", True), ({}, "x", False), ({"shared": True}, "x", True),
                                           ({"also": ["y"]}, "y", True)]:
            with self.subTest(options), self.assertRaisesRegex(dexlock.Lost, "taken away"):
                with dexlock.Lock("x", timeout=3600, **options) as lock:
                    self.break_lock(name, lock.tokens[name])
                    self.assertTrue(not next_holder or self.is_free(name))
            self.assertTrue(lock.lost.is_set())
