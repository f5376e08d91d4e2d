#include "sim/runtime/host_files.hpp"

#include <algorithm>

#include "dexlock/lease.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {
namespace {

bool is_below(const std::string& file, std::string_view subdirectory) {
  return file.starts_with(std::string(kStateDirectory) + '/' + std::string(subdirectory) + '/');
}

}  // namespace

bool HostFiles::may_write() { return writer == nullptr || writer->survives_output(); }

std::optional<std::string> HostFiles::read(const Path& file, std::size_t bytes_max) {
  const auto at = files_.find(file.native());
  if (at == files_.end() || at->second.text.size() > bytes_max) {
    return std::nullopt;
  }
  return at->second.text;
}

Result<void> HostFiles::replace(const Path& file, std::string_view text, Lifetime lifetime) {
  if (is_full) {
    return fail(Errc::io, "cannot write the state file " + file.native() + ": the disk is full");
  }
  if (!may_write()) {
    return {};
  }
  File written{std::string(text), lifetime == Lifetime::permanent, sim_.now()};
  if (sim_.planted(Plant::saved_after_sending) && writer != nullptr && writer->is_running() &&
      is_below(file.native(), "owners")) {
    writer->after_each_task.emplace_back([this, file, late = std::optional(written)]() mutable {
      if (late && may_write()) {
        files_[file.native()] = *late;
      }
      late.reset();
    });
    return {};
  }
  files_[file.native()] = std::move(written);
  static_cast<void>(may_write());
  return {};
}

void HostFiles::remove(const Path& file) {
  if (may_write()) {
    files_.erase(file.native());
    std::erase_if(parts_, [&](const auto& part) { return part.first.first == file.native(); });
  }
}

std::optional<std::filesystem::file_time_type> HostFiles::written_at(const Path& file) {
  const auto at = files_.find(file.native());
  if (at != files_.end()) {
    return std::filesystem::file_time_type(at->second.written);
  }
  const auto part = parts_.lower_bound({file.native(), 0});
  if (part != parts_.end() && part->first.first == file.native()) {
    return std::filesystem::file_time_type();
  }
  return std::nullopt;
}

std::vector<HostState::Path> HostFiles::list(const Path& directory) {
  const std::string prefix = directory.native() + '/';
  std::vector<Path> found;
  const auto add = [&](const std::string& file) {
    if (file.starts_with(prefix)) {
      const Path entry = file.substr(0, file.find('/', prefix.size()));
      if (std::ranges::find(found, entry) == found.end()) {
        found.push_back(entry);
      }
    }
  };
  for (const auto& [file, _] : files_) {
    add(file);
  }
  for (const auto& [place, _] : parts_) {
    add(place.first);
  }
  return found;
}

std::optional<std::string> HostFiles::read_part(const Path& file, std::uint64_t offset,
                                                std::size_t size) {
  const auto at = parts_.find({file.native(), offset});
  return at != parts_.end() && at->second.size() == size ? std::optional(at->second) : std::nullopt;
}

void HostFiles::edit_part(const Path& file, std::uint64_t offset, std::size_t size,
                          const PartEditor& edit) {
  if (auto text = edit(read_part(file, offset, size)); text && !is_full && may_write()) {
    parts_[{file.native(), offset}] = std::move(*text);
  }
}

void HostFiles::mark_holder(const Path&, const ClientId& client, const WorkPlace& work) {
  if (!is_full && may_write()) {
    marks_[client] = work.process;
  }
}

void HostFiles::unmark_holder(const Path&, const ClientId& client) {
  if (may_write()) {
    marks_.erase(client);
  }
}

bool HostFiles::is_holder_dead(const Path&, const ClientId& client) {
  const auto mark = marks_.find(client);
  const auto check = mark == marks_.end() ? has_ended.end() : has_ended.find(mark->second);
  const bool is_dead = check != has_ended.end() && check->second();
  sim_.counts.add(Seen::proven_dead, is_dead ? 1 : 0);
  return is_dead;
}

void HostFiles::reboot() {
  const std::string former = std::exchange(boot_id_, "boot" + std::to_string(sim_.next_number()));
  marks_.clear();
  for (auto at = files_.begin(); at != files_.end();) {
    std::string& text = at->second.text;
    const bool is_believed =
        (sim_.planted(Plant::file_of_earlier_boot) && is_below(at->first, "owners")) ||
        (sim_.planted(Plant::sightings_of_earlier_boot) && is_below(at->first, "seen"));
    if (const auto id = text.find(former); is_believed && id != std::string::npos) {
      text.replace(id, former.size(), boot_id_);
    }
    const auto fate = at->second.is_synced || is_believed ? 0 : sim_.random.below(4);
    if (fate == 1) {
      text.resize(sim_.random.below(text.size() + 1));
    }
    at = fate == 2 ? files_.erase(at) : std::next(at);
  }
  if (happens(sim_.random, 250'000)) {
    parts_.clear();
  }
}

void HostFiles::clear() {
  files_.clear();
  parts_.clear();
  marks_.clear();
}

void HostFiles::lose(std::string_view subdirectory) {
  sim_.counts.add(Seen::files_lost, std::erase_if(files_, [&](const auto& file) {
                    return is_below(file.first, subdirectory);
                  }));
}

void HostFiles::tear(std::string_view subdirectory) {
  for (auto& [name, file] : files_) {
    if (is_below(name, subdirectory)) {
      sim_.counts.add(Seen::files_torn);
      file.text.resize(sim_.random.below(file.text.size() + 1));
    }
  }
}

}  // namespace dexlock::sim
