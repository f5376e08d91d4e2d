#include "store/cell_access.hpp"

#include <fmt/format.h>

#include "store/sequence.hpp"

namespace dexlock {

std::string meta_name(std::string_view name) { return fmt::format("meta.{}", name); }

std::string aside_name(std::string_view key) { return fmt::format("aside.{}", key); }

Result<void> check_size(std::string_view what, std::size_t bytes, std::size_t least,
                        std::size_t most) {
  if (bytes < least || bytes > most) {
    return fail(Errc::bad_argument,
                fmt::format("cannot store a {} of {} bytes; the allowed size is {} to {} bytes",
                            what, bytes, least, most));
  }
  return {};
}

Result<void> check_key(std::string_view key) {
  if (key.starts_with('\0')) {
    return fail(Errc::bad_argument, "cannot store a key that starts with a NUL byte");
  }
  return check_size("key", key.size(), 1, kCellKeyBytesMax);
}

Result<void> check_change(const Storage::Change& change) {
  const auto check = [](const std::optional<std::string>& text) {
    return check_size("value", text ? text->size() : 0, 0, kCellTextBytesMax);
  };
  return sequence([&] { return check(change.durable); }, [&] { return check(change.soft); });
}

Result<Storage::Cell> cell_of(std::string_view key, KeyTable& records, KeyTable& soft,
                              const Generation& generation) {
  auto durable = records.get(key);
  if (!durable) {
    return std::unexpected(durable.error());
  }
  auto volatile_text = soft.get(key);
  if (!volatile_text) {
    return std::unexpected(volatile_text.error());
  }
  Result<std::optional<std::string>> closed;
  if (!*durable && !*volatile_text) {
    closed = records.get_own(meta_name(kClosedName));
    if (!closed) {
      return std::unexpected(closed.error());
    }
  }
  return Storage::Cell{.durable = std::move(*durable),
                       .soft = std::move(*volatile_text),
                       .boot = {},
                       .generation = generation.number,
                       .floor = generation.floor,
                       .closed = *closed == "" ? std::nullopt : std::move(*closed)};
}

}  // namespace dexlock
