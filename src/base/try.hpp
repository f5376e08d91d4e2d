// Macros that pass the error of a std::expected on to the caller. The enclosing function must
// return a std::expected with the same error type.
//
//   TRY(check_value(text));
//   TRY_ASSIGN(const auto name, LockName::parse(text));
//
// Threads: any.
#pragma once

#include <expected>
#include <utility>

// NOLINTBEGIN(bugprone-macro-parentheses): a declaration cannot be put in parentheses.
#define DEXLOCK_PASTE(a, b) a##b
#define DEXLOCK_TRY_NAME(line) DEXLOCK_PASTE(try_result_, line)
#define DEXLOCK_TRY_AS(result, ...) \
  auto result = (__VA_ARGS__);      \
  if (!(result)) return std::unexpected(std::move((result).error()))

// Returns the error if the expression fails, and otherwise discards its value.
#define TRY(...)                                             \
  do {                                                       \
    DEXLOCK_TRY_AS(DEXLOCK_TRY_NAME(__LINE__), __VA_ARGS__); \
  } while (false)

// Returns the error if the expression fails, and otherwise moves its value into `target`, which is
// a declaration or a variable. This expands to several statements, so it needs a braced scope.
#define TRY_ASSIGN(target, ...)                            \
  DEXLOCK_TRY_AS(DEXLOCK_TRY_NAME(__LINE__), __VA_ARGS__); \
  target = std::move(*DEXLOCK_TRY_NAME(__LINE__))
// NOLINTEND(bugprone-macro-parentheses)
