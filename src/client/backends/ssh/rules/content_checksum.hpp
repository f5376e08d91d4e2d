// The checksum of a record in a plain-file store. It is the end of the content file's name, which
// the pointer file repeats: `c.VERSION-WRITERzCHECKSUM`.
//
// Released clients treat that name as opaque, and give every record that they write a new name
// without a checksum. So they can share the store, and no change inside a file can make a
// checksummed record look like an old one.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

namespace dexlock {

// Returns the 17 characters to append to the writer's ID for the content `NAME VALUE end`.
[[nodiscard]] std::string content_checksum(std::string_view name, std::string_view value);

// Returns false if `content_id` (the CONTENT part of a pointer) ends in a checksum that does not
// match. An ID without a checksum matches any content.
[[nodiscard]] bool content_is_intact(std::string_view content_id, std::string_view name,
                                     std::string_view value);

}  // namespace dexlock
