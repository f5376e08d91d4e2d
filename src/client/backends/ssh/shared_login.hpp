// Finds the OpenSSH master connection that a user's commands share for one server.
//
// The symbolic link NAME points to the master's socket, NAME.ID, which ssh creates once it has
// logged in. A master removes its socket when it exits, so its successor needs another ID. The
// link's modification time says when the master was last seen to work.
//
// New requests find a master by its destination, during its first minute. Renewals find it at any
// age through a second link, which is named after the group that it leads to.
//
// Invariants:  a master is only a shortcut, so every failure here leads to a separate login.
// Threads:     one at a time for one object.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>

namespace dexlock {

// systemd signals the processes of a login session only once, and then waits for all of them. A
// master that is started afterward, to release a lock, must therefore exit right after its last
// use.
inline constexpr std::chrono::seconds kBriefLoginIdle{1};

// Lets this process share its logins. A login that it starts stays open for `idle` after its last
// use. Call this before any other thread is started.
void enable_shared_logins(std::chrono::seconds idle);

class SharedLogin {
 public:
  struct Master {
    std::string socket;  // This is relative to directory(), whose path may be too long for it.
    std::chrono::seconds age{};
  };

  // Returns false if this process does not share its logins.
  [[nodiscard]] static bool is_enabled();
  // `destination` is an SshDestination's digest. Returns nothing if it or `directory` is empty.
  [[nodiscard]] static std::optional<SharedLogin> open(std::filesystem::path directory,
                                                       const std::string& credentials,
                                                       const std::string& destination);
  // The result only finds a master that was passed to its point_to(), and never starts one.
  [[nodiscard]] static std::optional<SharedLogin> of_group(std::filesystem::path directory,
                                                           const std::string& credentials,
                                                           const std::string& group);

  [[nodiscard]] std::optional<Master> find() const;
  void point_to(const std::string& socket) const;
  // Returns false if a master that this process started would be killed, or would stay a zombie.
  [[nodiscard]] bool may_start() const;
  // Returns the socket for a new master.
  [[nodiscard]] std::optional<std::string> prepare() const;
  // No new session will use this master. It exits once its sessions have ended.
  void retire(const std::string& socket) const;

  // While a store is unusable, each command retires its master. Those masters must not stay idle.
  void note_failure() const;
  [[nodiscard]] bool has_failed_recently() const;
  void note_working() const;
  [[nodiscard]] bool has_worked_within(std::chrono::seconds time) const;

  [[nodiscard]] const std::filesystem::path& directory() const { return directory_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] static std::chrono::seconds idle_time();

 private:
  SharedLogin(std::filesystem::path directory, std::string name);
  [[nodiscard]] std::string current_socket() const;

  std::filesystem::path directory_;
  std::string name_;
  bool is_of_group_ = false;
};

}  // namespace dexlock
