#include "client/backends/ssh/login_ledger.hpp"

#include <fcntl.h>
#include <sys/file.h>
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
#include "client/backends/ssh/ssh_command.hpp"
#include "client/host/state_file.hpp"
#include "os/platform/clock.hpp"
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

// Earlier versions share this format. Only they use the empty fields.
std::string budget_text(const LoginBudget& budget) {
  std::ostringstream text;
  text.imbue(std::locale::classic());
  text << budget.is_working << ' ' << budget.is_hanging << ' ' << budget.abandoned << ' '
       << budget.paid_at.count() << ' ' << budget.limit.count() << ' ' << budget.last_end.count()
       << ' ' << budget.usual.count() << '\n';
  for (const auto& [id, login] : budget.pending) {
    text << "pending " << id << ' ' << std::quoted(login.credentials) << " \"\" "
         << login.began.count() << ' ' << login.limit.count() << ' ' << login.is_other_address
         << " \"\"\n";
  }
  for (const auto& [credentials, refusal] : budget.refused) {
    text << "refused " << std::quoted(credentials) << ' ' << refusal.count << ' '
         << refusal.charge.count() << ' ' << refusal.began.count() << ' ' << refusal.at.count()
         << ' ' << std::quoted(refusal.error_text) << '\n';
  }
  // Versions up to 0.7.0 read these lines as refusals of credentials that no caller has.
  for (const auto& [credentials, at] : budget.accepted_at) {
    text << "accepted - 0 0 0 " << at.count() << ' ' << std::quoted(credentials) << '\n';
  }
  return text.str();
}

// Returns an empty budget if the text is damaged.
LoginBudget parse_budget(const std::string& text, LoginTime now) {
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
  LoginBudget budget{number(1) == 1, number(1) == 1,       count(),          time(now + kSoon),
                     time(kLongest), time(now + kLongest), time(now + kSoon)};
  while (fields && !(fields >> std::ws).eof()) {
    const std::string kind = word();
    const std::string key = word();
    if (kind == "pending") {
      const std::string credentials = word();
      word();
      budget.pending[key] = {credentials, time(now + kSoon), time(kLongest), number(1) == 1};
      word();
    } else {
      budget.refused[key] = {count(), time(kSoon), time(now + kSoon), time(now + kSoon), word()};
    }
    if (kind == "accepted") {
      const LoginBudget::Refusal line = budget.refused.extract(key).mapped();
      budget.accepted_at[line.error_text] = line.at;
    }
  }
  return fields ? budget : LoginBudget{};
}

// Removes the files that have not been used for a day.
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

LoginDecision LoginLedger::request(PendingLogin login, LoginCaller caller, UniqueFd& report) {
  ::mkdir(file_.parent_path().c_str(), 0700);
  const UniqueFd lock(::open(report_file("lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    locked_since_ = locked_since_.value_or(login_clock());
    if (login_clock() - *locked_since_ < std::min(kLedgerLockWait, caller.time_left / 8)) {
      return {};
    }
  } else {
    locked_since_.reset();
  }
  load();
  // The keys are examined only after a refusal, because they may be on a slow file system.
  if (const auto refused = budget_.refused.find(login.credentials);
      refused != budget_.refused.end()) {
    caller.has_new_key = std::ranges::any_of(
        keys_, [&](const fs::path& key) { return written_at(key) > refused->second.began; });
  }
  const std::string id = random_hex(kLoginIdBytes);
  login.began = login_clock();
  LoginDecision decision = budget_.request(id, std::move(login), caller);
  save();
  if (decision.kind == LoginDecision::Kind::proceed) {
    report = UniqueFd(::open(report_file(id).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    ::flock(report.get(), LOCK_EX | LOCK_NB);
  }
  ::flock(lock.get(), LOCK_UN);  // A forked child may still have the descriptor.
  return decision;
}

// This cannot wait for the lock. At worst, it overwrites the record of another login.
void LoginLedger::record(const PendingLogin& login, std::string_view report) {
  load();
  budget_.pending["own"] = login;
  budget_.finish("own", login_outcome(report), login_clock(), report);
  save();
}

void LoginLedger::load() {
  if (const auto text = file_.empty() ? std::nullopt : read_state_file(file_)) {
    saved_ = *text;
    budget_ = parse_budget(saved_, login_clock());
  } else {
    remove_old_login_files(file_.parent_path());
  }
  std::multimap<LoginTime, std::pair<std::string, std::string>> ended;
  for (const auto& [id, login] : budget_.pending) {
    const fs::path path = report_file(id);
    const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.get() < 0) {
      ended.insert({login.began, {id, std::string(kNotStartedReport)}});
    } else if (::flock(file.get(), LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK) {
      // A login without a report was killed, at the latest when its time ran out.
      const std::string text = read_small(file.get(), kLoginReportBytesMax).value_or("");
      const LoginTime at =
          text.empty() ? login.began + login.limit : written_at(path).value_or(LoginTime::max());
      ended.insert({std::min(std::max(at, login.began), login_clock()), {id, text}});
    }
  }
  for (const auto& [at, report] : ended) {
    budget_.finish(report.first, login_outcome(report.second), at, report.second);
  }
}

void LoginLedger::save() {
  const std::string text = budget_text(budget_);
  if (file_.empty() || text == saved_) {
    return;
  }
  for (const LoginBudget before = parse_budget(saved_, login_clock());
       const auto& login : before.pending) {
    if (!budget_.pending.contains(login.first)) {
      ::unlink(report_file(login.first).c_str());
    }
  }
  if (!write_state_file(file_, text)) {
    file_.clear();  // An outdated file must not replace what this object knows.
  }
}

fs::path LoginLedger::report_file(const std::string& id) const {
  return file_.empty() ? "" : file_.native() + '.' + id;
}

void report_login(UniqueFd& report, std::string_view text) {
  if (report.get() >= 0) {
    static_cast<void>(!::write(report.get(), text.data(), text.size()));
    ::flock(report.get(), LOCK_UN);  // A forked child may still have the descriptor.
    report.reset();
  }
}

LoginOutcome login_outcome(std::string_view report) {
  const auto has = [report](std::initializer_list<std::string_view> texts) {
    return std::ranges::any_of(texts, [report](auto text) { return report.contains(text); });
  };
  if (report == kLoggedInReport || has_logged_in(report)) {
    return LoginOutcome::accepted;
  }
  if (report == kNotStartedReport || report == kFailedReport) {
    return report == kFailedReport ? LoginOutcome::failed : LoginOutcome::not_started;
  }
  if (const LoginRefusal refusal = login_refusal(report); refusal != LoginRefusal::none) {
    return refusal == LoginRefusal::credentials ? LoginOutcome::credentials_refused
                                                : LoginOutcome::handshake_refused;
  }
  if (has({"timed out during banner"})) {
    return LoginOutcome::unanswered;
  }
  // sshd does not charge for a connection that it closes before its banner.
  if (has({"Connection refused", "connect to host", "open failed: ", "kex_exchange_identification",
           "banner exchange"})) {
    return LoginOutcome::unreachable;
  }
  const bool has_connected =
      has({"timed out", "Timeout, server", "closed by", "reset by", "Broken pipe",
           "Received disconnect", "Authenticated to ", "** "});
  return report.empty() || has_connected ? LoginOutcome::interrupted : LoginOutcome::unreachable;
}

}  // namespace dexlock
