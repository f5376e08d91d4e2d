#include "client/backends/ssh/login_ledger.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <iomanip>
#include <sstream>
#include <system_error>
#include <utility>

#include "base/digest.hpp"
#include "client/backends/ssh/keeper/login_report.hpp"
#include "client/backends/ssh/login_outcome.hpp"
#include "client/host/state_file.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/files.hpp"
#include "os/platform/machine.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kLoginIdBytes = 6;
constexpr std::size_t kLoginReportBytesMax = 8192;
constexpr std::chrono::seconds kLoginFileAgeMax = std::chrono::hours(24);
// The lock is held for microseconds, but its holder may have been stopped.
constexpr LoginTime kLedgerLockWait{3000};
constexpr LoginTime kUrgentLedgerLockWait{300};

LoginTime login_clock() { return std::chrono::duration_cast<LoginTime>(now().boot); }

// Returns nothing for a missing file, or for one with a date in the future.
std::optional<LoginTime> written_at(const fs::path& file) {
  std::error_code error;
  const auto written = fs::last_write_time(file, error);
  const auto time = fs::file_time_type::clock::now();
  if (error || written > time) {
    return std::nullopt;
  }
  return login_clock() - std::chrono::duration_cast<LoginTime>(time - written);
}

std::string history_text(const LoginHistory& history) {
  std::ostringstream text;
  text.imbue(std::locale::classic());
  text << history.is_trusted << ' ' << history.is_stalled << ' ' << history.unanswered << ' '
       << history.paid_at.count() << ' ' << history.limit.count() << ' '
       << history.next_optional.count() << ' ' << history.reserved_until.count() << '\n';
  for (const PendingLogin& login : history.pending) {
    text << "pending " << login.id << ' ' << std::quoted(login.credentials) << ' '
         << std::quoted(login.shared_name) << ' ' << login.began.count() << ' '
         << login.limit.count() << ' ' << login.is_other_address << ' ' << std::quoted(login.race)
         << '\n';
  }
  for (const RefusedCredentials& refused : history.refused) {
    text << "refused " << std::quoted(refused.credentials) << ' ' << refused.count << ' '
         << refused.charge.count() << ' ' << refused.began.count() << ' ' << refused.ended.count()
         << ' ' << std::quoted(refused.error_text) << '\n';
  }
  return text.str();
}

// Returns an empty history if the text is damaged.
LoginHistory parse_history(const std::string& text, LoginTime now) {
  std::istringstream fields(text);
  fields.imbue(std::locale::classic());
  const auto number = [&fields](std::int64_t largest) {
    std::int64_t value = 0;
    if (fields >> value && (value < 0 || value > largest)) {
      fields.setstate(std::ios::failbit);
    }
    return value;
  };
  const auto count = [&] { return number(INT32_MAX); };
  const auto time = [&](LoginTime latest) { return LoginTime(number(latest.count())); };
  const auto word = [&fields] {
    std::string value;
    fields >> std::quoted(value);
    return value;
  };
  constexpr LoginTime kLongest = std::chrono::hours(2);
  constexpr LoginTime kSoon = std::chrono::minutes(2);
  LoginHistory history{number(1) == 1, number(1) == 1,       count(),          time(now + kSoon),
                       time(kLongest), time(now + kLongest), time(now + kSoon)};
  while (fields && !(fields >> std::ws).eof()) {
    if (word() == "pending") {
      history.pending.push_back(
          {word(), word(), word(), time(now + kSoon), time(kLongest), number(1) == 1, word()});
    } else {
      history.refused.push_back(
          {word(), count(), time(kSoon), time(now + kSoon), time(now + kSoon), word()});
    }
  }
  return fields ? history : LoginHistory{};
}

}  // namespace

LoginLedger::LoginLedger(fs::path file, std::vector<fs::path> keys)
    : alias_(file.native() + ".alias"), file_(std::move(file)), keys_(std::move(keys)) {
  std::error_code error;
  if (const fs::path name = fs::read_symlink(alias_, error); !error && !file_.empty()) {
    file_.replace_filename(name.filename());
  }
}

void LoginLedger::resolve(const std::string& host, const std::string& port) {
  if (file_.empty()) {
    return;
  }
  const fs::path typed = file_;
  file_.replace_filename(sha256_hex(host + ' ' + port).substr(0, typed.filename().native().size()));
  ::mkdir(file_.parent_path().c_str(), 0700);
  if (file_ != typed) {
    ::link(typed.c_str(), file_.c_str());  // The first name's history carries over.
    ::unlink(alias_.c_str());
  }
  if (::symlink(file_.filename().c_str(), alias_.c_str()) != 0) {
    ::utimensat(AT_FDCWD, alias_.c_str(), nullptr, AT_SYMLINK_NOFOLLOW);
  }
}

LoginDecision LoginLedger::request(LoginRequest request, UniqueFd& report) {
  UniqueFd locked;
  if (!file_.empty() && !lock(locked, request.urgency)) {
    return {};
  }
  if (const auto text = file_.empty() ? std::nullopt : read_state_file(file_)) {
    budget_ = LoginBudget(parse_history(*text, login_clock()));
  } else if (!file_.empty()) {
    remove_old_login_files(file_.parent_path());
  }
  const LoginHistory before = budget_.history();
  collect_reports();
  // The keys are examined only after a refusal, because they may be on a slow file system.
  request.key_written = budget_.history().refused.empty() ? std::nullopt : newest_key();
  const std::string id = random_hex(kLoginIdBytes);
  LoginDecision decision = budget_.request(request, id, login_clock());
  remove_finished_reports(before);
  if (!file_.empty() && budget_.history() != before &&
      !write_state_file(file_, history_text(budget_.history()))) {
    file_.clear();  // An outdated file must not replace what this object knows.
  }
  if (decision.kind == LoginDecision::Kind::proceed) {
    report = open_report(id);
  }
  ::flock(locked.get(), LOCK_UN);  // A forked child may still have the descriptor.
  return decision;
}

// Returns false if the caller should try again.
bool LoginLedger::lock(UniqueFd& fd, LoginUrgency urgency) {
  ::mkdir(file_.parent_path().c_str(), 0700);
  fd = UniqueFd(::open(report_file("lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (::flock(fd.get(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) {
    locked_since_.reset();
    return true;
  }
  locked_since_ = locked_since_.value_or(login_clock());
  return login_clock() - *locked_since_ >=
         (urgency == LoginUrgency::last_chance ? kUrgentLedgerLockWait : kLedgerLockWait);
}

void LoginLedger::collect_reports() {
  struct Ended {
    LoginTime at;
    std::string id;
    std::string text;
  };
  std::vector<Ended> ended;
  for (const PendingLogin& login : budget_.history().pending) {
    if (const auto own = own_reports_.find(login.id); own != own_reports_.end()) {
      std::string text(kLoginReportBytesMax, '\0');
      const ssize_t got = ::recv(own->second.get(), text.data(), text.size(), MSG_DONTWAIT);
      if (got >= 0) {
        ended.push_back({login_clock(), login.id, text.substr(0, static_cast<std::size_t>(got))});
      }
      continue;
    }
    const fs::path path = report_file(login.id);
    const UniqueFd file(file_.empty() ? -1 : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.get() < 0) {
      ended.push_back({login.began, login.id, std::string(kNotStartedReport)});
    } else if (::flock(file.get(), LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK) {
      // A login without a report was killed, at the latest when its time ran out.
      std::string text = read_small(file.get(), kLoginReportBytesMax).value_or("");
      const LoginTime at =
          text.empty() ? login.began + login.limit : written_at(path).value_or(LoginTime::max());
      ended.push_back({std::min(std::max(at, login.began), login_clock()), login.id, text});
    }
  }
  std::ranges::sort(ended, {}, &Ended::at);
  for (const Ended& login : ended) {
    budget_.finish(login.id, login_outcome(login.text), login.at, login.text);
  }
}

// A login can also finish without its report, when it expires or another address wins.
void LoginLedger::remove_finished_reports(const LoginHistory& before) {
  for (const PendingLogin& login : before.pending) {
    if (std::ranges::count(budget_.history().pending, login) == 0 &&
        own_reports_.erase(login.id) == 0 && !file_.empty()) {
      ::unlink(report_file(login.id).c_str());
    }
  }
}

std::optional<LoginTime> LoginLedger::newest_key() const {
  std::optional<LoginTime> newest;
  for (const fs::path& key : keys_) {
    newest = std::max(newest, written_at(key));
  }
  return newest;
}

UniqueFd LoginLedger::open_report(const std::string& id) {
  if (!file_.empty()) {
    UniqueFd report(::open(report_file(id).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    ::flock(report.get(), LOCK_EX | LOCK_NB);
    return report;
  }
  auto ends = open_socket_pair(SOCK_STREAM, Blocking::yes);
  if (!ends) {
    return {};
  }
  own_reports_[id] = std::move(ends->first);
  return std::move(ends->second);
}

fs::path LoginLedger::report_file(const std::string& id) const { return file_.native() + '.' + id; }

void remove_old_login_files(const fs::path& directory) {
  const std::time_t oldest = std::time(nullptr) - kLoginFileAgeMax.count();
  std::error_code error;
  for (fs::directory_iterator entry(directory, error); !error && entry != fs::directory_iterator();
       entry.increment(error)) {
    struct stat status {};
    if (entry->path().extension() != ".lock" && ::lstat(entry->path().c_str(), &status) == 0 &&
        status.st_mtime < oldest) {
      ::unlink(entry->path().c_str());
    }
  }
}

}  // namespace dexlock
