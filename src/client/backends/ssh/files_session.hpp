// The conversation with a shell store: one acceptor per lock runs here, over get and
// compare-and-set.
//
// Threads: the event loop's.
#pragma once

#include <memory>
#include <string>

#include "client/backends/native/conversation.hpp"

namespace dexlock {

struct FilesSessionOptions {
  BootId boot;
  std::string writer;     // [a-z0-9]{1,12}, unique to this connection
  std::string server;     // for messages
  std::string seen = {};  // This is from Conversation::seen() of an earlier call.
  bool looks = false;     // The caller only reports, so its queries leave no file behind.
};

[[nodiscard]] std::unique_ptr<Conversation> make_files_session(Conversation::Write write,
                                                               FilesSessionOptions options);

}  // namespace dexlock
