#include "sim/users/idle_locks.hpp"

#include <algorithm>

#include "protocol/record/quorum.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {
namespace {

std::string idle_name(std::size_t lock) { return "idle" + std::to_string(lock); }

}  // namespace

IdleLocks::IdleLocks(const std::vector<Server*>& members, std::size_t count,
                     std::size_t value_bytes, Random& random)
    : count_(count), value_bytes_(value_bytes) {
  for (std::size_t lock = 0; lock < count; ++lock) {
    Durable durable = absent_record(Epoch{1});
    durable.promised.round = 1;
    durable.accepted = durable.promised;
    durable.open = false;
    Record& record = durable.value.edit();
    record.count = 1;
    record.op = OpId{"idle"};
    record.data = value_of(lock);
    record.data_token = make_token(Epoch{1}, 1);
    const std::size_t first = random.below(members.size());
    const std::size_t copies = lock % 4 == 1 ? majority(members.size()) : members.size();
    for (std::size_t copy = 0; copy < copies; ++copy) {
      members[(first + copy) % members.size()]->disk().put_record(idle_name(lock), durable);
    }
  }
}

std::string IdleLocks::value_of(std::size_t lock) const {
  return std::to_string(lock) + std::string(value_bytes_, 'v');
}

void IdleLocks::damage_one(Server& server) {
  has_damage_ = true;
  server.damage(idle_name(0));
}

std::optional<std::string> IdleLocks::find_loss(const std::vector<Server*>& members) const {
  for (std::size_t lock = 0; lock < count_; ++lock) {
    const std::string name = idle_name(lock);
    const std::string value = value_of(lock);
    const bool may_be_frozen = has_damage_ && lock == 0;
    const auto copies = std::ranges::count_if(members, [&](const Server* server) {
      const auto stored = server->disk().record(name);
      if (!stored || !stored->value) {
        return false;
      }
      const Record& record = *stored->value;
      return record.data == value && record.count == 1 &&
             (record.gate.state == GateState::open || may_be_frozen);
    });
    if (static_cast<std::size_t>(copies) < majority(members.size())) {
      return "the lock " + name + " is intact on only " + std::to_string(copies) + " of " +
             std::to_string(members.size()) + " servers";
    }
  }
  return std::nullopt;
}

}  // namespace dexlock::sim
