#include "protocol/record/lock_name.hpp"

#include <algorithm>

#include "base/byte_set.hpp"
#include "base/hidden_passwords.hpp"
#include "base/quoted_text.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kAlphabet = "letters, digits and . _ : @ / + -";

constexpr ByteSet kNameAlphabet(kLettersAndDigits, "._:@/+-");

bool has_parent_component(std::string_view text) {
  for (std::size_t begin = 0; begin <= text.size();) {
    const std::size_t end = std::min(text.find('/', begin), text.size());
    if (text.substr(begin, end - begin) == "..") {
      return true;
    }
    begin = end + 1;
  }
  return false;
}

std::unexpected<Error> refuse(std::string_view text, std::string_view why) {
  const bool may_be_address = text.contains("://") || text.contains('=');
  return fail(Errc::bad_argument,
              "invalid lock name " +
                  quoted_text(may_be_address ? with_passwords_hidden(text) : std::string(text)) +
                  ": " + std::string(why));
}

}  // namespace

Result<LockName> LockName::parse(std::string_view text) {
  if (text.empty()) {
    return refuse(text, "it is empty; use " + std::string(kAlphabet));
  }
  if (text.size() > kLockNameBytesMax) {
    return refuse(text, "at " + std::to_string(text.size()) +
                            " bytes, the name is too long; use at most " +
                            std::to_string(kLockNameBytesMax));
  }
  const auto bad = std::ranges::find_if_not(text, [](char c) { return kNameAlphabet.has(c); });
  if (bad != text.end()) {
    return refuse(text, quoted_text(std::string_view(&*bad, 1)) + " is not allowed; use " +
                            std::string(kAlphabet));
  }
  if (text.front() == '/' || text.front() == '-') {
    return refuse(text, "it begins with " + quoted_text(text.substr(0, 1)) +
                            "; the first character must be a letter, a digit or one of . _ : @ +");
  }
  if (has_parent_component(text)) {
    return refuse(text, "it contains \"..\" as a path component; choose another name");
  }
  return LockName(std::string(text));
}

}  // namespace dexlock
