#include "client/backends/ssh/sealed_files_reader.hpp"

#include <algorithm>
#include <vector>

#include "base/fields.hpp"
#include "client/backends/ssh/rules/content_checksum.hpp"
#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/durable_text.hpp"

namespace dexlock {

std::optional<Told> SealedFilesReader::on_result(std::string_view result) {
  if (result.starts_with("k ")) {
    const auto blank = result.rfind(' ');
    unread_.emplace(result.substr(2, blank - 2), result.substr(blank + 1));
    ++announced_;
    return std::nullopt;
  }
  if (result.starts_with("v ")) {
    add_content(result);
    return std::nullopt;
  }
  if (result == ". " + std::to_string(announced_)) {
    return finish();
  }
  if (result == "! busy") {
    return Fault{FaultKind::busy, server_ + ": another client is copying the locks"};
  }
  if (result == "! gone") {
    return Fault{
        FaultKind::not_member,
        server_ + ": its store does not have the locks that are to be copied; run dex-lock doctor"};
  }
  return Fault{FaultKind::corrupt, server_ + ": its locks cannot be read; check its disk"};
}

// The line should be `v NAME VALUE end`. Any other line leaves its lock in unread_.
void SealedFilesReader::add_content(std::string_view line) {
  const auto parts = split_fields(line, ' ', 4);
  if (!parts || parts->size() != 4 || (*parts)[3] != "end") {
    return;
  }
  const std::string_view name = (*parts)[1];
  const std::string_view value = (*parts)[2];
  const auto announced = unread_.find(key_file_name(name));
  if (announced == unread_.end() || !content_is_intact(announced->second, name, value)) {
    return;
  }
  auto durable = parse_durable(value.substr(0, value.find('~')));
  if (!durable || !LockName::parse(name)) {
    return;
  }
  unread_.erase(announced);
  sealed_.records.push_back({.name = std::string(name), .durable = std::move(*durable)});
}

SealedRecords SealedFilesReader::finish() {
  std::vector<SealedRecord>& records = sealed_.records;
  unread_.erase(key_file_name(kSuccessorKey));
  std::erase_if(records, [this](const SealedRecord& record) { return record.name <= after_; });
  for (const auto& [key, content] : unread_) {
    const auto name = name_of_key(key);
    if (name ? *name > after_ : is_digest_key(key)) {
      records.push_back(
          {.name = name.value_or(std::string(kUnnamedLockPrefix) + key), .damaged = true});
    }
  }
  std::ranges::sort(records, {}, &SealedRecord::name);
  return std::move(sealed_);
}

}  // namespace dexlock
