#include "client/backends/native/told_greeting.hpp"

namespace dexlock {

LinkGreeting told_greeting(const Greeting& greeting) {
  LinkGreeting told{.identity = {.incarnation = greeting.incarnation,
                                 .proposed = greeting.proposed,
                                 .sealed = greeting.sealed},
                    .format = greeting.format,
                    .sync = greeting.sync,
                    .boot = greeting.boot ? greeting.boot->text : "-",
                    .directory = greeting.directory,
                    .queue = greeting.queue,
                    .store = {.has_short_queue = !greeting.queue, .compacts_by_copying = true}};
  if (greeting.active) {
    told.identity.active = greeting.active->group;
  }
  return told;
}

Error told_trouble(const std::string& shown, const GreetingTrouble& trouble) {
  const std::string text = shown + ": " + trouble.detail;
  if (trouble.reason == "corrupt") {
    return Error{Errc::store_damaged, text};
  }
  if (trouble.reason == "later") {
    return Error{Errc::no_quorum, text};
  }
  return Error{Errc::bad_config, text};
}

}  // namespace dexlock
