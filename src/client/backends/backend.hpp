// One kind of lock server. A backend parses its addresses and creates links, and a Link
// (client/engine/link.hpp) performs the operations. registry.cpp lists all backends.
//
// Threads: any. A backend has no state that changes.
#pragma once

#include <cstddef>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"
#include "dexlock/examination.hpp"

namespace dexlock {

class Link;
struct Config;
struct LinkSetup;
struct ServerEntry;

struct AddressSyntax {
  std::vector<std::string_view> schemes;  // An empty scheme stands for an address without one.
  std::string_view forms;                 // Errors show these examples.
  std::size_t bytes_max = 1024;
  bool may_have_password = false;  // Such an address may contain almost any text.
};

// These parts of messages differ between external stores. Other backends leave them empty.
struct StoreWording {
  std::string_view product = {};      // For example, "PostgreSQL".
  std::string_view unit = {};         // For example, "database".
  std::string_view description = {};  // If this is empty, messages show the address.
  std::string_view data_loss_advice = {};
  std::string_view member_advice = {};           // This says how to replace a member.
  std::string_view slow_write_hint = {};         // This continues "check the server's load".
  std::string_view clock = "the store's clock";  // This continues "leases do not depend on".
  std::string_view full_access = "as a user who may list and read all locks";
  // The rest is for compare-and-swap stores.
  std::string_view blocked_after = "after a failover or restore";
  std::string_view no_registry = "the table is missing or empty";
  std::string_view registry_shard = {};   // The digit of a shard completes its name.
  std::string_view registry_advice = {};  // This says what to do if a shard is missing.
};

// These texts say where an entry leads. Saved state is filed under them, so they must not change.
struct ServerPlace {
  std::string key;                            // Entries with equal keys have the same locks.
  std::string host;                           // This is the address without the directory.
  std::optional<std::string> directory = {};  // This is set if a host can have several stores.
  std::string ambiguous_key = {};  // Older versions used this key, also for other stores.
};

// This is the result of Backend::choose_place().
struct ChosenPlace {
  std::string text;              // This is empty if there is no choice.
  bool is_inherited = false;     // A parent process has made the choice.
  std::string_view advice = {};  // This says how to always get the same place.
};

// A message may print this address for use in a command.
struct PublicAddress {
  std::string text;
  std::string_view password_variable = {};  // This must supply a password that the text omits.
};

class Backend {
 public:
  Backend() = default;
  Backend(const Backend&) = delete;
  Backend& operator=(const Backend&) = delete;

  [[nodiscard]] virtual AddressSyntax syntax() const = 0;
  [[nodiscard]] virtual StoreWording wording() const { return {}; }
  // Also sets the entry's capabilities. `scheme` is one of this backend's, in lower case.
  [[nodiscard]] virtual Result<ServerEntry> parse(std::string_view text,
                                                  std::string_view scheme) const = 0;
  // Fails if the other settings, which were read from `dir`, do not suit the entry.
  [[nodiscard]] virtual Result<void> check(const ServerEntry& /*entry*/, const Config& /*config*/,
                                           const std::filesystem::path& /*dir*/) const {
    return {};
  }
  [[nodiscard]] virtual ServerPlace place(const ServerEntry& entry, const Config& config) const = 0;
  // Returns nothing if the shown address is all that a command needs.
  [[nodiscard]] virtual std::optional<PublicAddress> public_address(
      const ServerEntry& /*entry*/) const {
    return std::nullopt;
  }
  // Checks what this host needs to reach such a server, for `dex-lock doctor`.
  [[nodiscard]] virtual std::vector<Diagnosis> examine_host() const { return {}; }
  [[nodiscard]] virtual std::unique_ptr<Link> make_link(LinkSetup setup) const = 0;

  // Only a backend with Capabilities::has_chosen_place overrides these three.
  // Fixes where the entry leads for this process. Returns true if this call has made the choice.
  virtual bool choose_place(ServerEntry& /*entry*/) const { return false; }
  [[nodiscard]] virtual ChosenPlace chosen_place(const ServerEntry& /*entry*/) const { return {}; }
  // Adds the variables, as NAME=VALUE, that pass this process's choices on to a command.
  virtual void export_choices(std::vector<std::string>& /*settings*/) const {}

 protected:
  ~Backend() = default;  // It is trivial, so a thread can still use a backend during exit.
};

[[nodiscard]] std::span<const Backend* const> all_backends();
// Returns null if no backend has this scheme.
[[nodiscard]] const Backend* find_backend(std::string_view scheme);

// Applies export_choices() of every backend.
[[nodiscard]] std::vector<std::string> with_exported_choices(std::vector<std::string> settings);

}  // namespace dexlock
