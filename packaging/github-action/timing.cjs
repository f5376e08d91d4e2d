// The action's intervals, in milliseconds.
"use strict";

// Only the tests set this variable.
const SPEED = Number(process.env.DEX_LOCK_ACTION_TEST_SPEED) || 1;

module.exports = {
  // Of the three minutes after a runner's death, this leaves one for the waiters to notice the last renewal.
  RENEWED_FOR_MS: Math.round(120_000 / SPEED),
  RENEWAL_INTERVAL_MS: 20_000 / SPEED,
  RENEWAL_LIMIT_MS: 40_000,
  RETRY_MS: 3000 / SPEED,
  // GitHub ends a canceled job after five minutes.
  RELEASE_LIMIT_MS: 240_000 / SPEED,
};
