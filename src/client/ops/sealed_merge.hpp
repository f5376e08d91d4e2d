// Merges the sealed records of the old members, which arrive in pages sorted by name, into the
// records that the next epoch begins with. Each lock is computed from any majority that can read
// it, so a slow server delays nothing and a damaged record affects only its own lock.
//
// Threads: one.      Never does: I/O.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/paxos/sealed_record.hpp"
#include "protocol/wire/reply_line.hpp"

namespace dexlock {

// A damaged record whose lock name is unknown is named by this prefix and its file name.
inline constexpr std::string_view kUnnamedRecordPrefix = "/";

class SealedMerge {
 public:
  // `members` is the size of the group in the epoch `last`.
  SealedMerge(std::size_t members, Epoch last, Epoch next)
      : members_(members), last_(last), next_(next) {}

  // Announces a server whose pages may follow. A damaged lock waits for such a server.
  void expect(std::size_t source) { sources_[source]; }
  // Adds the page that the server returned for the names after resume_after().
  void add(std::size_t source, SealedRecords page);
  // No more pages will come from this server. Its earlier pages still count.
  void give_up(std::size_t source) { sources_.at(source).given_up = true; }

  // Returns the name after which to read on. Returns nothing if no page is needed now.
  [[nodiscard]] std::optional<std::string> resume_after(std::size_t source) const;

  // Returns the next record. Returns nothing if more pages are needed, or after the last record.
  [[nodiscard]] std::optional<SealedRecord> next();
  [[nodiscard]] bool finished() const;
  // Returns the number of servers that have returned all their records, or still may.
  [[nodiscard]] std::size_t usable_sources() const;
  // Returns the servers that a damaged lock is waiting for.
  [[nodiscard]] const std::vector<std::size_t>& awaited() const { return awaited_; }

  // Returns the locks that no majority could read, and that next() has therefore frozen.
  [[nodiscard]] const std::vector<std::string>& frozen() const { return frozen_; }
  // Returns the file names of damaged locks that could not be frozen because no server knows their
  // names. Requires: finished().
  [[nodiscard]] std::vector<std::string> unnamed() const;

 private:
  struct Source {
    std::deque<SealedRecord> records;
    std::string covered;            // Every name up to this one has been read.
    std::set<std::string> unnamed;  // File names of damaged locks whose names are unknown.
    bool complete = false;
    bool given_up = false;
  };

  [[nodiscard]] std::optional<std::string> lowest_name() const;
  [[nodiscard]] std::optional<SealedRecord> merge(const std::string& name);
  [[nodiscard]] std::size_t complete_sources() const;

  std::size_t members_;
  Epoch last_;
  Epoch next_;
  std::map<std::size_t, Source> sources_;
  std::string merged_;  // The latest name that next() has dealt with.
  std::vector<std::size_t> awaited_;
  std::vector<std::string> frozen_;
};

}  // namespace dexlock
