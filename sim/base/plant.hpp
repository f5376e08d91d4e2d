// Planted errors: deliberate faults, one for each rule whose loss would matter. They sit at the
// edges of the simulated world (messages, clocks, disks, files, what a driver does with an output);
// the protocol core has no switch for them. A judge that does not catch its plants is not trusted.
//
// Threads: plain values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace dexlock::sim {

enum class Plant : std::uint32_t {
  none,
  // what a server does wrong
  sync_skipped,
  promise_in_memory,
  fence_in_memory,
  fence_missing,
  fence_not_checked,
  boot_kept,
  remount_unnoticed,
  evict_unchecked,
  evict_any_boot,
  gone_acknowledged,
  failed_write_acknowledged,
  server_wiped,
  server_rolled_back,
  terms_shortened,
  torn_record_blank,
  evict_promise_unsynced,
  lost_promises_forgotten,
  lost_promises_accepted_below,
  tickets_kept,
  ticket_of_one_server,
  ticket_of_all_servers,
  // what a client counts wrong
  ack_counted_twice,
  majority_off_by_one,
  token_of_one_server,
  stale_reply_counted,
  lease_from_reply,
  confirm_counts_as_renewal,
  longer_terms_keep_op,
  observed_from_sending,
  // what a driver does wrong
  belief_until_released,
  stopped_late,
  clock_not_read_after_pause,
  clock_stops_in_suspend,
  wide_drift_not_declared,
  proposer_id_shared,
  proposer_id_kept,
  session_cloned,
  saved_after_sending,
  number_from_old_file,
  torn_file_believed,
  file_of_earlier_boot,
  sightings_of_earlier_boot,
  // what a value proposed gets wrong
  released_by_name,
  token_not_raised,
  holder_forgotten,
  // what is done wrong on a fast ballot
  fast_majority,
  fast_votes_not_counted,
  fast_in_spite_of_promise,
  // what is done wrong in the queue
  handover_any_boot,
  lost_claim_unfenced,
  claim_never_claimed,
  inherited_from_learning,
  ticket_taken_for_grant,
  heirs_ballot_used,
  queue_jumped,
  sleepers_not_woken,
  release_asks_nobody,
  // what is done wrong to a package
  package_stop_lies,
  package_wishes_assumed,
  package_first_look_old,
  package_seen_by_reports,
  package_parts_forgotten,
  // what users of the lock get wrong that agree on jobs
  done_job_forgotten,
  failed_job_done,
  replaced_at_work,
  plea_takes_lock,
  done_waiter_granted,
  withdrawal_given_up,
  // These are bugs of reservations, outcomes and `latest`.
  reservation_forgotten,
  reservation_key_unchecked,
  outcome_forgotten,
  failed_run_succeeds,
  outcome_on_saved_promise,
  latest_stops_holder,
  // what a server does wrong when locks are pruned
  floor_count_ignored,
  floor_round_ignored,
  floor_outvotes,
  removed_unchecked,
  // what is done wrong when the group gets other members
  loaded_from_one,
  loaded_unsealed,
  loaded_by_first_answer,
  loaded_again,
  loaded_without_holders,
  begun_unloaded,
  boot_outlives_epoch,
  seal_in_memory,
  copies_counted,
  former_member_counted,
  former_majority_counted,
  following_renews,
  // what is done wrong with an etcd cluster
  etcd_beat_unguarded,
  etcd_beat_goes_back,
  etcd_evict_unguarded,
  etcd_record_unguarded,
  etcd_fast_unguarded,
  etcd_lost_taken_for_done,
  etcd_sent_again,
  etcd_count_begins_anew,
  etcd_restored_served,
  // These are bugs of the compare-and-swap backend. Those from the timeline on need PostgreSQL.
  cas_version_ignored,
  cas_lost_taken_for_done,
  cas_lost_taken_for_refused,
  cas_deletion_not_awaited,
  cas_granted_before_registering,
  cas_floor_ignored,
  cas_timeline_ignored,
  cas_settled_early,
  cas_closed_entry_ignored,
  cas_closed_floor_ignored,
  cas_first_entry_dropped,
  cas_table_ignored,
  cas_raise_not_delayed,
  cas_release_opens_lock,
  // These are bugs of the S3 adapter.
  s3_no_nonce,
  s3_real_delete,
  s3_no_probe,
  s3_write_resent,
  // These are bugs of shell clients and gateways.
  shell_lease_from_reply,
  shell_lease_from_repeat,
  transfer_acquires,
  hold_id_reused,
  later_holds_abandoned,
  unraised_terms_trusted,
  old_generation_trusted,
  // what is done wrong when a group is formed
  group_activated_unseen,
  vote_while_proposed,
  incarnation_ignored,
  wiped_member_votes,
  proposal_replaced,
  group_memory_ignored,
};

// These need pipelines that reserve the lock.
[[nodiscard]] constexpr bool is_reservation_plant(Plant plant) {
  return plant >= Plant::reservation_forgotten && plant <= Plant::latest_stops_holder;
}

// These need shell clients.
[[nodiscard]] constexpr bool is_gateway_plant(Plant plant) {
  return plant >= Plant::shell_lease_from_reply && plant <= Plant::old_generation_trusted;
}

// These need an operator who prunes locks.
[[nodiscard]] constexpr bool is_prune_plant(Plant plant) {
  return plant >= Plant::floor_count_ignored && plant <= Plant::removed_unchecked;
}

// These need a world in which the members of the group change.
[[nodiscard]] constexpr bool is_membership_plant(Plant plant) {
  return plant >= Plant::loaded_from_one && plant <= Plant::following_renews;
}

// These need a world in which groups are formed.
[[nodiscard]] constexpr bool is_forming_plant(Plant plant) {
  return plant >= Plant::group_activated_unseen;
}

// These need an etcd cluster.
[[nodiscard]] constexpr bool is_etcd_plant(Plant plant) {
  return plant >= Plant::etcd_beat_unguarded && plant <= Plant::etcd_restored_served;
}

// These need a compare-and-swap store.
[[nodiscard]] constexpr bool is_cas_plant(Plant plant) {
  return plant >= Plant::cas_version_ignored && plant <= Plant::s3_write_resent;
}

// These can be planted where the only server is an etcd cluster.
[[nodiscard]] constexpr bool fits_etcd(Plant plant) {
  const auto within = [plant](Plant first, Plant last) { return plant >= first && plant <= last; };
  return plant == Plant::none || is_etcd_plant(plant) ||
         within(Plant::stale_reply_counted, Plant::holder_forgotten) ||
         within(Plant::claim_never_claimed, Plant::package_parts_forgotten);
}

struct PlantedError {
  Plant plant{};
  std::string_view name;
  std::string_view what;
};

// All of them, in the order of the enumeration.
[[nodiscard]] std::span<const PlantedError> planted_errors();

[[nodiscard]] std::optional<Plant> plant_named(std::string_view name);

}  // namespace dexlock::sim
