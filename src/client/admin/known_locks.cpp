#include "client/admin/known_locks.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "lock/lock_name.hpp"
#include "lock/record_text.hpp"
#include "register/sealed_record.hpp"

namespace dexlock {
namespace {

class LockSurvey {
 public:
  LockSurvey(BlockingQueries& queries, const SurveyProgress& on_progress)
      : queries_(queries), on_progress_(on_progress) {}

  KnownLocks run(std::span<const std::size_t> servers) {
    for (const std::size_t server : servers) {
      const ServerIdentity& identity = queries_.server(server).greeting->identity;
      if (identity.active) {
        list_names(server);
      } else if (identity.sealed) {
        read_sealed(server, {identity.proposed->id, *identity.sealed, ""});
      }
    }
    queries_.settle();
    for (auto& [server, reader] : readers_) {
      for (std::size_t asked = 0; asked < kAskedAtOnce; ++asked) {
        read_next(server);
      }
    }
    queries_.settle();
    for (const std::size_t server : servers) {
      if (const auto& down = queries_.server(server).down) {
        known_.unreadable.emplace(server, down->text);
      }
    }
    known_.has_damage = known_.has_damage || !known_.damaged_on.empty();
    for (auto& [name, lock] : locks_) {
      known_.names.push_back(name);
      known_.bytes += lock.bytes;
      if (!lock.holders.empty()) {
        known_.held[name] = std::move(lock.holders);
      }
    }
    return std::move(known_);
  }

 private:
  struct Lock {
    Ballot accepted;  // This is the newest that any server has shown.
    std::size_t bytes = 0;
    std::vector<Holder> holders;
  };
  using Locks = std::map<std::string, Lock>;
  struct Reader {
    std::vector<Locks::iterator> locks;
    std::size_t asked = 0;
  };

  // A server that cannot read the successor record cannot take part in deciding a change.
  void list_names(std::size_t server) {
    queries_.read(server, std::string(kSuccessorKey), [this, server](const Reply& reply) {
      if (const auto* fault = std::get_if<Fault>(&reply); fault && !is_damage(*fault)) {
        known_.unreadable.emplace(server, fault->text);
      }
    });
    queries_.ask(server, ListKeys{queries_.place(server)}, [this, server](const Told& reply) {
      const auto* keys = std::get_if<Keys>(&reply);
      if (keys == nullptr) {
        note_failure(server, reply);
        return;
      }
      auto hint = locks_.begin();
      for (const std::string& name : keys->names) {
        hint = locks_.try_emplace(hint, name);
        readers_[server].locks.push_back(hint++);
      }
      to_read_ += keys->names.size();
    });
  }

  void read_next(std::size_t server) {
    Reader& reader = readers_.at(server);
    if (reader.asked == reader.locks.size() || known_.unreadable.contains(server)) {
      return;
    }
    const auto lock = reader.locks[reader.asked++];
    queries_.read(server, lock->first, [this, server, lock](const Reply& reply) {
      if (const auto* answer = std::get_if<Answer>(&reply)) {
        add(lock, answer->state.accepted, answer->state.value);
      } else if (const auto& fault = std::get<Fault>(reply); is_damage(fault)) {
        known_.damaged_on[lock->first].push_back(server);
      } else {
        known_.unreadable.emplace(server, fault.text);
      }
      on_progress_(++read_ * locks_.size() / to_read_, locks_.size());
      read_next(server);
    });
  }

  void read_sealed(std::size_t server, const ReadSealed& from) {
    queries_.ask(server, from, [this, server, from](const Told& reply) {
      const auto* page = std::get_if<SealedRecords>(&reply);
      if (page == nullptr) {
        note_failure(server, reply);
        return;
      }
      for (const SealedRecord& record : page->records) {
        const auto lock = locks_.try_emplace(record.name).first;
        if (record.damaged) {
          known_.damaged_on[record.name].push_back(server);
        } else {
          add(lock, record.durable.accepted, record.durable.value);
        }
      }
      if (page->more && !page->records.empty()) {
        read_sealed(server, {from.group, from.epoch, page->records.back().name});
      }
    });
  }

  void add(Locks::iterator at, const Ballot& accepted, const Value& value) {
    for (const Holder& holder : value->holders) {
      known_.longest_lease =
          std::max(known_.longest_lease, observation_time(holder.terms, true, kDriftPpm));
    }
    Lock& lock = at->second;
    if (lock.bytes == 0 || lock.accepted < accepted) {
      lock = {.accepted = accepted,
              .bytes = at->first.size() + record_text(*value).size(),
              .holders = value->holders};
    }
  }

  static bool is_damage(const Fault& fault) { return fault.kind == FaultKind::corrupt; }

  void note_failure(std::size_t server, const Told& reply) {
    const auto* fault = std::get_if<Fault>(&reply);
    known_.has_damage = known_.has_damage || (fault != nullptr && is_damage(*fault));
    known_.unreadable.emplace(
        server, fault != nullptr ? fault->text
                                 : queries_.server(server).shown + ": sent an unexpected reply");
  }

  BlockingQueries& queries_;
  const SurveyProgress& on_progress_;
  Locks locks_;
  std::map<std::size_t, Reader> readers_;
  std::size_t to_read_ = 0;  // copies of records
  std::size_t read_ = 0;
  KnownLocks known_;
};

}  // namespace

KnownLocks known_locks(BlockingQueries& queries, std::span<const std::size_t> servers,
                       const SurveyProgress& on_progress) {
  return LockSurvey(queries, on_progress).run(servers);
}

}  // namespace dexlock
