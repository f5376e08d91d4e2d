#include "sim/world/scenario_shapes.hpp"

#include <algorithm>
#include <chrono>

#include "protocol/lease/timing.hpp"

namespace dexlock::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void need_server_crashes(Scenario& scenario) {
  scenario.machine_crash_every = Nanoseconds(scenario.lease) / 2;
  scenario.down_max = Nanoseconds(scenario.lease) / 3;
}

void need_epochs(Scenario& scenario) { scenario.reconfigure_every = Nanoseconds(scenario.lease); }

void need_one_shot_calls(Scenario& scenario) {
  scenario.once_share = 1'000'000;
  scenario.kill_in_output = 30'000;
  scenario.hold_max = Nanoseconds(scenario.lease) * 8;
  scenario.think_max = Nanoseconds(scenario.lease) / 4;
}

void need_queue(Scenario& scenario) {
  scenario.queues = true;
  scenario.once_share = 0;
  scenario.clients = 5;
  scenario.stop = milliseconds(0);
  scenario.patience_max = seconds(100'000);
}

// Waiters that come at one moment draw the same number, and the ticket of the junior may be the
// only one that a holder has heard of.
void need_ties(Scenario& scenario) {
  need_queue(scenario);
  calm_down(scenario);
  scenario.sticky_promises = false;
  scenario.clients = 8;
  scenario.hold_max = scenario.delay_max * 8;
  scenario.think_max = scenario.delay_max * 16;
}

// Heirs that hear late of their lock, because they were paused, and then are heard of no more for
// as long as an observation takes, because they are cut off.
void need_late_heirs(Scenario& scenario) {
  without_faults(scenario);
  need_queue(scenario);
  scenario.clients = 2;
  scenario.lease_times_max = 1;
  scenario.work_to_the_limit = true;
  scenario.pause_every = Nanoseconds(scenario.lease) / 4;
  scenario.pause_max = Nanoseconds(scenario.lease) / 3;
  scenario.work_through_pause = 1'000'000;
  scenario.cut_every = Nanoseconds(scenario.lease) / 4;
  scenario.cut_max = Nanoseconds(scenario.lease);
  scenario.hold_max = Nanoseconds(scenario.lease) / 2;
  scenario.think_max = Nanoseconds(scenario.lease) / 20;
}

// Two programs hold the lock for long, and work until the last permitted moment. The only faults
// are cuts that last longer than a lease.
void need_cut_off_holders(Scenario& scenario) {
  without_faults(scenario);
  scenario.lease = seconds(1);
  scenario.stop = milliseconds(0);
  scenario.lease_times_max = 1;
  scenario.clients = 2;
  scenario.once_share = 0;
  scenario.work_to_the_limit = true;
  scenario.delay_min = milliseconds(1);
  scenario.delay_max = milliseconds(3);
  scenario.patience_max = seconds(100'000);
  scenario.hold_max = seconds(6);
  scenario.think_max = milliseconds(100);
  scenario.cut_every = milliseconds(700);
  scenario.cut_max = seconds(3);
  scenario.faulty = seconds(100);
}

// The servers reboot while a successor is cut off, and its lease far outlasts the claim time.
void need_forgotten_claims(Scenario& scenario) {
  need_cut_off_holders(scenario);
  scenario.queues = true;
  scenario.lease = seconds(30);
  scenario.hold_max = scenario.cut_max = scenario.lease;
  scenario.cut_every = seconds(10);
  scenario.machine_crash_every = seconds(3);
  scenario.down_max = milliseconds(10);
  scenario.told_unreachable = 1'000'000;
  scenario.faulty = seconds(300);
  scenario.only_judge = "holds";  // Other checkers would report the altered replies themselves.
}

void need_paused_scripts(Scenario& scenario) {
  need_cut_off_holders(scenario);
  scenario.cut_every = Nanoseconds(0);
  scenario.once_share = 700'000;
  scenario.pause_every = seconds(2);
  scenario.pause_max = seconds(4);
}

void need_orphaned_work(Scenario& scenario) {
  need_cut_off_holders(scenario);
  scenario.kill_every = seconds(1);
  scenario.orphaned_work = 1'000'000;
}

// A proposal waits for a slow server while another server crashes and comes back.
void need_rivals_across_crashes(Scenario& scenario) {
  without_faults(scenario);
  scenario.clients = 3;
  scenario.once_share = 0;
  scenario.modes = ModeKind::shared_too;
  scenario.queues = true;
  scenario.sticky_promises = false;
  scenario.delay_min = scenario.delay_max = milliseconds(1);
  scenario.hold_max = scenario.think_max = milliseconds(400);
  scenario.exit_share = 1'000'000;
  scenario.lose_request = 250'000;
  scenario.slow_message = 150'000;
  scenario.slow_max = seconds(2);
  scenario.faulty = seconds(100);
  scenario.machine_crash_every = milliseconds(200);
  scenario.down_max = milliseconds(5);
  scenario.told_unreachable = 1'000'000;
}

// Heartbeats wait behind a cut, and arrive while an eviction is under way.
void need_late_heartbeats(Scenario& scenario) {
  need_cut_off_holders(scenario);
  scenario.ordered = true;
  scenario.far_delay = milliseconds(150);
}

// Several who find the lock free at once, and messages that are lost in between.
void need_fast_ballots(Scenario& scenario) {
  scenario.fast_ballots = true;
  scenario.queues = false;
  scenario.once_share = 0;
  scenario.clients = 4;
  scenario.hold_max = milliseconds(500);
  scenario.think_max = milliseconds(500);
  scenario.lose_reply = 100'000;
  scenario.kill_every = Nanoseconds(scenario.lease);
}

}  // namespace

void without_faults(Scenario& scenario) {
  scenario.stall = scenario.disturbed_runs = 0;
  scenario.far_delay = Nanoseconds(0);
  scenario.hang_every = scenario.reset_every = scenario.wipe_every = Nanoseconds(0);
  scenario.slow_message = scenario.lose_request = scenario.lose_reply = scenario.repeat = 0;
  scenario.write_error = scenario.crash_in_write = scenario.kill_in_output = scenario.lose_file =
      scenario.tear_file = 0;
  scenario.cut_every = scenario.machine_crash_every = scenario.process_restart_every =
      scenario.reconfigure_every = scenario.full_every = scenario.kill_every =
          scenario.pause_every = scenario.reboot_every = scenario.suspend_every = Nanoseconds(0);
}

void need_silent_holders(Scenario& scenario) {
  scenario.pause_every = Nanoseconds(scenario.lease);
  scenario.cut_every = Nanoseconds(scenario.lease);
  scenario.hold_max = Nanoseconds(scenario.lease) * 8;
  scenario.think_max = Nanoseconds(scenario.lease);
}

// Whoever is handed the lock and has gone keeps it from all others for a handover lease.
void need_brief_holds(Scenario& scenario) {
  const std::size_t clients = std::clamp<std::size_t>(2 * scenario.clients, 4, 16);
  need_queue(scenario);
  calm_down(scenario);
  scenario.brief = scenario.ordered = true;
  scenario.exit_share = 1'000'000;
  scenario.locks = 1;
  scenario.freezes = false;
  scenario.neighbor_share = scenario.store_share = 0;
  scenario.modes = ModeKind::exclusive;
  scenario.capacity = 1;
  scenario.package_share = 0;
  scenario.clients = clients;
  scenario.lease = seconds(30);
  scenario.lease_times_max = 1;
  // The idle limit is half of a handover lease, and has to cover many round trips.
  scenario.delay_min /= 4;
  scenario.delay_max /= 4;
  scenario.hold_max = scenario.work_to_the_limit ? Nanoseconds(1000) : 4 * scenario.delay_max;
  scenario.think_max = 4 * scenario.delay_max;
  scenario.faulty = seconds(10);
}

// A server that comes back lists who waited when it went away.
void need_absences(Scenario& scenario) {
  need_brief_holds(scenario);
  scenario.absences = true;
  scenario.servers = std::max<std::size_t>(scenario.servers, 3);
  scenario.process_restart_every = scenario.down_max = 40 * scenario.delay_max;
}

void need_jobs(Scenario& scenario) {
  scenario.jobs = true;
  scenario.locks = 1;
  scenario.clients = std::min<std::size_t>(scenario.clients, 5);
  scenario.modes = ModeKind::exclusive;
  scenario.capacity = 1;
  scenario.package_share = 0;
  scenario.once_share = 0;
}

// Half of them is no majority; of three nobody misses the counting of fast votes.
std::size_t servers_for(Plant plant) {
  switch (plant) {
    case Plant::majority_off_by_one:
      return 4;
    case Plant::fast_votes_not_counted:
      return 5;
    default:
      return 3;
  }
}

void prepare_for(Plant plant, Scenario& scenario) {
  switch (plant) {
    case Plant::sync_skipped:
    case Plant::promise_in_memory:
    case Plant::server_wiped:
    case Plant::server_rolled_back:
      need_server_crashes(scenario);
      break;
    case Plant::lost_promises_forgotten:
    case Plant::lost_promises_accepted_below:
      need_rivals_across_crashes(scenario);
      break;
    case Plant::evict_promise_unsynced:
      need_server_crashes(scenario);
      need_silent_holders(scenario);
      break;
    case Plant::fence_in_memory:
    case Plant::boot_kept:
      need_server_crashes(scenario);
      need_silent_holders(scenario);
      break;
    case Plant::evict_any_boot:
      need_cut_off_holders(scenario);
      scenario.machine_crash_every = milliseconds(300);
      scenario.down_max = milliseconds(10);
      scenario.told_unreachable = 1'000'000;
      break;
    case Plant::fence_missing:
    case Plant::fence_not_checked:
    case Plant::gone_acknowledged:
      need_late_heartbeats(scenario);
      break;
    case Plant::evict_unchecked:
    case Plant::terms_shortened:
    case Plant::clock_not_read_after_pause:
    case Plant::stopped_late:
      need_silent_holders(scenario);
      break;
    case Plant::floor_count_ignored:
    case Plant::floor_round_ignored:
    case Plant::removed_unchecked:
      break;                     // prepare_pruning() shapes these runs.
    case Plant::floor_outvotes:  // A server has to miss a grant, and be back for the next prune.
      without_faults(scenario);
      scenario.process_restart_every = Nanoseconds(scenario.lease);
      scenario.down_max = Nanoseconds(scenario.lease) / 2;
      break;
    case Plant::failed_write_acknowledged:
      scenario.write_error = 200'000;
      break;
    case Plant::stale_reply_counted:
      without_faults(scenario);
      scenario.clients = 5;
      scenario.once_share = 0;
      scenario.hold_max = scenario.think_max = scenario.delay_max;
      scenario.slow_message = 400'000;
      scenario.slow_max = 20 * scenario.delay_max;
      break;
    case Plant::observed_from_sending:
      scenario.queues = false;  // Only a waiter that polls can make this mistake.
      [[fallthrough]];
    case Plant::belief_until_released:
    case Plant::lease_from_reply:
      need_orphaned_work(scenario);
      scenario.far_delay = milliseconds(80);
      scenario.think_max = seconds(3);
      break;
    case Plant::wide_drift_not_declared:
      need_orphaned_work(scenario);
      scenario.clocks = ClockFaults::drift;
      scenario.clients = 5;  // Two of these hosts drift widely.
      scenario.stop = scenario.lease;
      scenario.delay_min = scenario.delay_max = std::chrono::microseconds(100);
      break;
    case Plant::clock_stops_in_suspend:
      scenario.clocks = ClockFaults::suspend;
      scenario.suspend_every = Nanoseconds(scenario.lease);
      break;
    case Plant::saved_after_sending:
      without_faults(scenario);
      need_one_shot_calls(scenario);
      scenario.hold_max = milliseconds(1);
      break;
    case Plant::number_from_old_file:
      need_one_shot_calls(scenario);
      break;
    case Plant::longer_terms_keep_op:
      without_faults(scenario);
      need_one_shot_calls(scenario);
      scenario.stop = milliseconds(0);
      break;
    case Plant::torn_file_believed:
      need_paused_scripts(scenario);
      scenario.tear_file = 300'000;
      break;
    case Plant::file_of_earlier_boot:
    case Plant::sightings_of_earlier_boot:
      need_paused_scripts(scenario);
      scenario.reboot_every = Nanoseconds(scenario.lease);
      break;
    case Plant::proposer_id_kept:
    case Plant::token_of_one_server:
      scenario.kill_every = Nanoseconds(scenario.lease) / 2;
      scenario.kill_in_output = 30'000;
      break;
    case Plant::torn_record_blank:
      scenario.crash_in_write = 20'000;
      scenario.tear_record = 500'000;
      break;
    case Plant::inherited_from_learning:
      need_late_heirs(scenario);
      break;

    case Plant::confirm_counts_as_renewal:
      need_orphaned_work(scenario);
      scenario.cut_every = Nanoseconds(0);
      scenario.store_share = 1'000'000;
      scenario.hold_max = seconds(2);
      break;
    case Plant::handover_any_boot:
    case Plant::remount_unnoticed:
      need_forgotten_claims(scenario);
      break;
    case Plant::lost_claim_unfenced:
      need_forgotten_claims(scenario);
      scenario.lease = seconds(3);  // A whole observation has to fit between two reboots.
      scenario.clients = 3;
      scenario.hold_max = seconds(4);
      scenario.reboot_every = seconds(3);
      scenario.machine_crash_every = seconds(1);
      scenario.events_max *= 2;
      scenario.only_judge = "offers";
      break;
    case Plant::claim_never_claimed:
      // Slow messages would raise the claim time to the whole lease, and hide the bug.
      without_faults(scenario);
      scenario.lease = seconds(10);
      scenario.stop = {};
      scenario.sticky_promises = false;
      scenario.cut_max = scenario.lease;
      scenario.faulty = 10 * scenario.lease;
      need_silent_holders(scenario);
      need_queue(scenario);
      break;
    case Plant::ticket_taken_for_grant:
    case Plant::heirs_ballot_used:
      need_queue(scenario);
      break;
    case Plant::queue_jumped:
      need_queue(scenario);
      calm_down(scenario);
      break;
    case Plant::fast_majority:
    case Plant::fast_votes_not_counted:
    case Plant::fast_in_spite_of_promise:
      need_fast_ballots(scenario);
      break;
    case Plant::release_asks_nobody:
      need_ties(scenario);
      break;
    case Plant::sleepers_not_woken:
      need_brief_holds(scenario);
      scenario.clients = 40;
      break;
    case Plant::tickets_kept:
      need_brief_holds(scenario);
      break;
    case Plant::ticket_of_one_server:
      need_absences(scenario);
      break;
    case Plant::ticket_of_all_servers:
      need_absences(scenario);
      scenario.sticky_promises = false;
      break;
    case Plant::package_stop_lies:
    case Plant::package_wishes_assumed:
    case Plant::package_first_look_old:
    case Plant::package_seen_by_reports:
    case Plant::package_parts_forgotten:
      scenario.kill_every = Nanoseconds(scenario.lease);
      scenario.package_share = 1'000'000;
      break;
    case Plant::done_job_forgotten:
    case Plant::failed_job_done:
    case Plant::replaced_at_work:
    case Plant::plea_takes_lock:
      need_jobs(scenario);
      break;
    case Plant::done_waiter_granted:
      need_jobs(scenario);
      need_queue(scenario);
      break;
    case Plant::withdrawal_given_up:
      scenario.rests = true;
      scenario.once_share = scenario.package_share = scenario.exit_share = 0;
      scenario.patience_max = scenario.lease / 2;
      scenario.cut_every = scenario.lease / 4;
      scenario.cut_max = seconds(5);
      break;
    case Plant::loaded_from_one:
    case Plant::loaded_unsealed:
    case Plant::loaded_by_first_answer:
    case Plant::loaded_again:
    case Plant::loaded_without_holders:
    case Plant::begun_unloaded:
    case Plant::former_majority_counted:
      need_epochs(scenario);
      break;
    case Plant::boot_outlives_epoch:
      need_silent_holders(scenario);
      need_epochs(scenario);
      break;
    case Plant::seal_in_memory:
      need_epochs(scenario);
      scenario.machine_crash_every = Nanoseconds(scenario.lease) / 50;
      scenario.down_max = Nanoseconds(scenario.lease) / 100;
      scenario.hold_max = scenario.think_max = Nanoseconds(scenario.lease) / 10;
      break;
    case Plant::copies_counted:
      without_faults(scenario);
      need_queue(scenario);
      scenario.reconfigure_every = 10 * scenario.delay_max;
      scenario.lose_request = 150'000;
      scenario.hold_max = scenario.think_max = 2 * scenario.delay_max;
      break;
    case Plant::former_member_counted:
      without_faults(scenario);
      need_epochs(scenario);
      scenario.lose_request = 100'000;
      scenario.once_share = 0;
      scenario.hold_max = scenario.think_max = Nanoseconds(scenario.lease) / 10;
      break;
    case Plant::following_renews:
      need_cut_off_holders(scenario);
      need_epochs(scenario);
      scenario.lease = seconds(3);
      scenario.hold_max = seconds(30);
      scenario.cut_every = Nanoseconds(0);
      scenario.late_followers = true;
      break;
    case Plant::none:
    case Plant::ack_counted_twice:
    case Plant::majority_off_by_one:
    case Plant::proposer_id_shared:
    case Plant::session_cloned:
    case Plant::released_by_name:
    case Plant::token_not_raised:
    case Plant::holder_forgotten:
    case Plant::reservation_forgotten:  // draw_reservation_mix() shapes these six.
    case Plant::reservation_key_unchecked:
    case Plant::outcome_forgotten:
    case Plant::failed_run_succeeds:
    case Plant::outcome_on_saved_promise:
    case Plant::latest_stops_holder:
    case Plant::etcd_beat_unguarded:  // these by prepare_etcd_for()
    case Plant::etcd_beat_goes_back:
    case Plant::etcd_evict_unguarded:
    case Plant::etcd_record_unguarded:
    case Plant::etcd_fast_unguarded:
    case Plant::etcd_lost_taken_for_done:
    case Plant::etcd_sent_again:
    case Plant::etcd_count_begins_anew:
    case Plant::etcd_restored_served:
    case Plant::cas_version_ignored:
    case Plant::cas_lost_taken_for_done:
    case Plant::cas_lost_taken_for_refused:
    case Plant::cas_deletion_not_awaited:
    case Plant::cas_granted_before_registering:
    case Plant::cas_floor_ignored:
    case Plant::cas_timeline_ignored:
    case Plant::cas_settled_early:
    case Plant::cas_closed_entry_ignored:
    case Plant::cas_closed_floor_ignored:
    case Plant::cas_first_entry_dropped:
    case Plant::cas_table_ignored:
    case Plant::cas_raise_not_delayed:
    case Plant::cas_release_opens_lock:
    case Plant::s3_no_nonce:
    case Plant::s3_real_delete:
    case Plant::s3_no_probe:
    case Plant::s3_write_resent:
    case Plant::shell_lease_from_reply:
    case Plant::shell_lease_from_repeat:
    case Plant::transfer_acquires:
    case Plant::hold_id_reused:
    case Plant::later_holds_abandoned:
    case Plant::unraised_terms_trusted:
    case Plant::old_generation_trusted:
    case Plant::group_activated_unseen:
    case Plant::vote_while_proposed:
    case Plant::incarnation_ignored:
    case Plant::wiped_member_votes:
    case Plant::proposal_replaced:
    case Plant::group_memory_ignored:
      break;
  }
}

}  // namespace dexlock::sim
