// One lock server: the production acceptor on a fake disk. What was synced survives a crash; the
// heartbeats do not, and the boot id that names them is drawn anew; nor do unsynced promises, if it
// makes such. A write can fail, and a crash can come in its middle, or between the write and the
// answer.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "register/promise_ceiling.hpp"
#include "register/sealed_record.hpp"
#include "sim/world/sim_context.hpp"

namespace dexlock::sim {

class FakeServer {
 public:
  // With what it begins, in the epoch of these members.
  FakeServer(std::size_t index, SimContext& context, Members& members, SealedRecord begins);

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] bool up() const { return up_; }
  // One that does not come back after a crash stays down for ever.
  void set_up(bool up) { up_ = up && !gone_; }
  void set_full(bool full) { full_ = full; }

  // A crash in the middle of a write may damage the record; then this server never votes again: it
  // says so, or is silent. Never so many that no majority is left.
  //
  // Nothing: it crashed before it could answer. Requires: up.
  [[nodiscard]] std::optional<Reply> serve(const Request& request);

  // Power cut: only what is on the disk is left.
  void crash();

  // Planted: what it begins with takes the place of what it has.
  void load(SealedRecord begins) { durable_ = std::move(begins.durable); }
  // Lost for good, with its disk.
  void lose();
  // The epoch ends here: it votes for nothing any more. Requires: up.
  void seal() { sealed_ = true; }
  [[nodiscard]] bool sealed() const { return sealed_; }
  // What it had. Nothing: it is away, or its record is damaged.
  [[nodiscard]] std::optional<SealedRecord> read() const;

 private:
  PromiseCeiling ceiling(const Request& request) const;
  Step apply_here(const Request& request);
  Step apply_planted(const Request& request);
  void remember_unsynced(const Durable& before);
  void judge(const Request& request, const Step& step);
  void judge_fast(const Fast& fast, const Step& step);
  void tear_record();
  Answer answer_for(Verdict verdict) const;

  std::size_t index_;
  SimContext& context_;
  Members& members_;
  std::string name_;
  bool up_ = true;
  bool full_ = false;
  bool damaged_ = false;
  bool gone_ = false;
  bool sealed_ = false;
  Durable durable_;
  SoftState soft_;
  BootId boot_;
  std::uint32_t boots_ = 0;
  bool unsynced_ = false;            // a promise since the last crash
  bool lost_ = false;                // unsynced promises, since `durable_` was written
  std::optional<Durable> on_disk_;   // planted: what a crash falls back to
  std::optional<Durable> old_copy_;  // planted: what a backup holds
};

}  // namespace dexlock::sim
