"""These tests depend on a real deadline, so they run on a quiet machine and are never disturbed."""

import dexlock
from place import PlaceTest


class TimedTest(PlaceTest):

    # The release can prove the break only if every server replies within 0.3 seconds.
    def test_leaving_a_block_after_a_break_raises_lost(self):
        for options, name, next_holder in [({}, "x", True), ({}, "x", False), ({"shared": True}, "x", True),
                                           ({"also": ["y"]}, "y", True)]:
            with self.subTest(options), self.assertRaisesRegex(dexlock.Lost, "taken away"):
                with dexlock.Lock("x", timeout=3600, **options) as lock:
                    self.break_lock(name, lock.tokens[name])
                    self.assertTrue(not next_holder or self.is_free(name))
            self.assertTrue(lock.lost.is_set())
