#include "client/admin/target_checks.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdint>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "store/files/shell_acceptor.hpp"

namespace dexlock {
namespace {

struct DiskNeed {
  std::uint64_t bytes = 0;
  std::uint64_t inodes = 0;
};

bool stores_plain_files(const Cluster::Connection& server) {
  return server.greeting && server.greeting->format == "files";
}

// The old copy stays on disk, so a server that is already a member needs this much too.
DiskNeed disk_need(const Cluster::Connection& server, const KnownLocks& locks) {
  constexpr std::uint64_t kReserveBytes = 1'000'000;
  const std::uint64_t count = locks.names.size();
  if (stores_plain_files(server)) {  // A lock is a directory, a record and two empty files.
    constexpr std::uint64_t kBlockBytes = 4096;
    return {.bytes = kReserveBytes + locks.bytes + count * 2 * kBlockBytes,
            .inodes = count * 4 + 16};
  }
  constexpr std::uint64_t kOverheadPerLock = 256;
  return {.bytes = kReserveBytes + 2 * (locks.bytes + count * kOverheadPerLock), .inodes = 16};
}

std::string disk_shortage(const std::string& server, const ServerFacts& facts, DiskNeed need) {
  constexpr std::uint64_t kMegabyte = 1'000'000;
  if (facts.free_bytes && *facts.free_bytes < need.bytes) {
    return fmt::format("{}: the locks need {} MB of disk space, and only {} MB are free", server,
                       need.bytes / kMegabyte + 1, *facts.free_bytes / kMegabyte);
  }
  if (facts.free_inodes && *facts.free_inodes < need.inodes) {
    return fmt::format("{}: the locks need {} inodes, and only {} are free", server, need.inodes,
                       *facts.free_inodes);
  }
  return "";
}

Result<void> check_holders_fit(const BlockingQueries& target, const KnownLocks& locks) {
  if (!uses_plain_files(target)) {
    return {};
  }
  for (const auto& [name, holders] : locks.held) {
    if (holders.size() > kFilesHoldersMax) {
      return fail(
          Errc::bad_config,
          fmt::format("the lock {} has {} holders, but SSH servers that do not have dex-lock "
                      "installed support at most {} per lock. Nothing was changed. Wait until the "
                      "lock has fewer holders, or move to native servers",
                      name, holders.size(), kFilesHoldersMax));
    }
  }
  return {};
}

}  // namespace

bool uses_plain_files(const BlockingQueries& servers) {
  for (std::size_t index = 0; index < servers.size(); ++index) {
    if (stores_plain_files(servers.server(index))) {
      return true;
    }
  }
  return false;
}

Result<void> check_stores_can_join(const BlockingQueries& target, const Group& group) {
  std::map<std::string, std::string> address_by_id;
  for (std::size_t index = 0; index < target.size(); ++index) {
    const Cluster::Connection& one = target.server(index);
    const ServerIdentity& identity = one.greeting->identity;
    if (identity.proposed && identity.proposed->id != group.id) {
      return fail(Errc::bad_config,
                  one.shown +
                      " belongs to another group or has started to join one. Remove it from "
                      "lock_servers, or empty its store directory if no client needs its locks");
    }
    const auto [first, is_new] = address_by_id.emplace(identity.incarnation, one.shown);
    if (!is_new && !identity.incarnation.empty()) {
      return fail(Errc::bad_config,
                  fmt::format("{} and {} are the same store, or have the same store ID because a "
                              "directory was copied | if both addresses lead to one server, remove "
                              "one of them from lock_servers | if you copied a store directory to "
                              "a new server, empty that directory on the new server",
                              first->second, one.shown));
    }
  }
  return {};
}

Result<void> check_capacity(BlockingQueries& target, const KnownLocks& locks) {
  if (auto fit = check_holders_fit(target, locks); !fit) {
    return fit;
  }
  std::vector<std::string> problems;
  for (std::size_t index = 0; index < target.size(); ++index) {
    const Cluster::Connection& one = target.server(index);
    target.ask(index, AskFacts{}, [&](const Told& reply) {
      const auto* facts = std::get_if<ServerFacts>(&reply);
      if (auto shortage = facts ? disk_shortage(one.shown, *facts, disk_need(one, locks)) : "";
          !shortage.empty()) {
        problems.push_back(std::move(shortage));
      }
    });
    target.ask(index, TryCommit{}, [&problems](const Told& reply) {
      if (const auto* fault = std::get_if<Fault>(&reply); fault && fault->kind == FaultKind::full) {
        problems.push_back(fault->text);
      }
    });
  }
  target.settle();
  return problems.empty()
             ? Result<void>()
             : fail(Errc::store_full,
                    fmt::format("some of the new lock servers cannot store the locks, so nothing "
                                "was changed | "
                                "{} | fix the disk, or remove the server from lock_servers",
                                fmt::join(problems, " | ")));
}

}  // namespace dexlock
