// Checks the structure of an LMDB data file without LMDB.
//
// LMDB trusts its file. One wrong byte in a page header can crash the process, hide entries, or
// bring back an older commit, and LMDB has no function that checks a file.
//
// Threads:     any. Nobody may write to the file during the check.
// Never does:  maps the file, or changes it.
#pragma once

#include <filesystem>

#include "dexlock/error.hpp"

namespace dexlock {

enum class PageCheck {
  quick,  // A small file is checked completely. A large one has its headers and free list checked.
  full,
};

// Returns store_damaged, with the file's name and what to do, if the structure is damaged. A file
// that is missing or empty passes, because LMDB creates a new environment there.
[[nodiscard]] Result<void> check_pages(const std::filesystem::path& data_file, PageCheck extent);

}  // namespace dexlock
