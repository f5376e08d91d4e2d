#include "client/backends/native/told_greeting.hpp"

namespace dexlock {

LinkGreeting told_greeting(const Greeting& greeting) {
  LinkGreeting told{.identity = {.incarnation = greeting.incarnation,
                                 .proposed = greeting.proposed,
                                 .sealed = greeting.sealed},
                    .format = greeting.format,
                    .sync = greeting.sync,
                    .boot = greeting.boot ? greeting.boot->text : "-",
                    .directory = greeting.directory};
  if (greeting.active) {
    told.identity.active = greeting.active->group;
  }
  return told;
}

Result<void> check_server_version(const std::string& shown, const Greeting& greeting) {
  if (greeting.format == "files" || greeting.queue) {
    return {};
  }
  return fail(Errc::bad_config, shown +
                                    ": this server's version of dex-lock is too old for this "
                                    "client; upgrade the server to 0.8.0 first");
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
