// Reads all pages of a link, and checks that each listed state equals a read of that lock.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "client/engine/link.hpp"

namespace dexlock {

// The text has every field of the state that a server can send.
inline std::string state_as_text(const State& state) {
  return reply_line({.id = 1, .reply = Answer{Verdict::state, state}});
}

struct ListedLocks {
  using Names = std::vector<std::string>;

  ListedLocks(ListLocks question, const std::function<Told(const ListLocks&)>& ask) {
    do {
      const LockPage page = std::get<LockPage>(ask(question));
      for (const ListedLock& lock : page.locks) {
        locks.push_back(lock);
        names.push_back(lock.name);
        if (!lock.state) {
          without_state.push_back(lock.name);
        }
      }
      question.after = page.next;
      ++pages;
    } while (!question.after.empty());
    EXPECT_EQ(std::ranges::adjacent_find(names, std::greater_equal()), names.end());
  }

  void expect_same_as(const std::function<Reply(const std::string&, const Read&)>& read) const {
    for (const auto& [name, state] : locks) {
      if (state) {
        const Reply reply = read(name, Read{.long_queue = true});
        EXPECT_EQ(state_as_text(*state), state_as_text(std::get<Answer>(reply).state)) << name;
      }
    }
  }

  std::vector<ListedLock> locks;
  Names names;
  Names without_state;
  std::size_t pages = 0;
};

}  // namespace dexlock
