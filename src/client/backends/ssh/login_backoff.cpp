#include "client/backends/ssh/login_backoff.hpp"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <sstream>
#include <system_error>
#include <utility>

#include "client/backends/ssh/background_login.hpp"
#include "client/backends/ssh/ssh_command.hpp"
#include "client/host/state_file.hpp"
#include "os/platform/clock.hpp"
#include "os/small_file.hpp"

namespace dexlock {
namespace {

// The first pause is twice what sshd charges by default, and the longest is three times that.
constexpr std::chrono::seconds kPauseAfterCredentials{10};
constexpr std::chrono::seconds kPauseAfterHandshake{2};
constexpr std::uint64_t kPauseFactorMax = 3;
constexpr std::chrono::seconds kRefusalCharge{5};
constexpr std::chrono::seconds kToleratedDebt{15};
// sshd has long forgotten a refusal of this age, so counting starts again.
constexpr std::chrono::seconds kRefusalMemory{60};
// Every SSH agent has files of its own, so old ones are removed.
constexpr std::chrono::hours kLoginFileAgeMax{24};
constexpr std::size_t kLoginReportBytesMax = 64 * 1024;

std::chrono::milliseconds login_clock() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(now().boot);
}

}  // namespace

LoginBackoff::LoginBackoff(std::filesystem::path file, std::vector<std::filesystem::path> keys)
    : file_(std::move(file)), keys_(std::move(keys)) {}

LoginBackoff::Decision LoginBackoff::decide(bool is_last_chance) {
  began_ = login_clock();
  load();
  read_report();
  if (is_accepted()) {
    return {};
  }
  const bool our_turn = take_turn();
  load();  // The previous turn may have ended just now.
  read_report();
  const auto pause = current_pause(is_last_chance);
  if (pause || is_accepted()) {
    end_turn();
    return pause.value_or(Decision{});
  }
  return {.kind = our_turn ? Decision::Kind::proceed : Decision::Kind::wait_for_other_login};
}

std::optional<LoginBackoff::Decision> LoginBackoff::current_pause(bool is_last_chance) const {
  // After a single refusal the next command may try immediately: the user may have fixed the key.
  if (!history_ || history_->refusals < (was_refused_ ? 1U : 2U)) {
    return std::nullopt;
  }
  const auto first = login_refusal(history_->error_text) == LoginRefusal::credentials
                         ? kPauseAfterCredentials
                         : kPauseAfterHandshake;
  // Half of the first pause is what sshd charges for one refusal.
  const auto pause = is_last_chance
                         ? first / 2
                         : first * static_cast<int>(std::min(history_->refusals, kPauseFactorMax));
  const auto passed = login_clock() - history_->at;
  if (passed.count() < 0 || passed >= pause || may_try_new_key(*history_)) {
    return std::nullopt;
  }
  return Decision{
      .kind = Decision::Kind::paused, .pause = pause, .error_text = history_->error_text};
}

// A date in the future does not count, because it would end every pause.
bool LoginBackoff::may_try_new_key(const History& history) const {
  const auto time = login_clock();
  const auto is_new = [since_login = time - history.began](const std::filesystem::path& key) {
    std::error_code error;
    const auto written = std::filesystem::last_write_time(key, error);
    const auto now = std::filesystem::file_time_type::clock::now();
    return !error && written <= now && written > now - since_login;
  };
  return history.paid_at - time + kRefusalCharge < kToleratedDebt &&
         std::ranges::any_of(keys_, is_new);
}

void LoginBackoff::logged_in() {
  was_refused_ = false;
  load();
  note_success();
  end_turn();
}

void LoginBackoff::failed(std::string_view error_text) {
  if (login_refusal(error_text) != LoginRefusal::none) {
    was_refused_ = true;
    load();
    note_refusal(error_text, login_clock(), began_);
  }
  end_turn();
}

bool LoginBackoff::take_turn() {
  if (!has_turn()) {
    turn_ = open_report();
  }
  if (has_turn() && ::flock(turn_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    turn_.reset();
    return false;
  }
  return true;
}

void LoginBackoff::end_turn() {
  if (has_turn()) {
    ::flock(turn_.get(), LOCK_UN);  // A forked child may still have the descriptor.
    turn_.reset();
  }
}

UniqueFd LoginBackoff::hand_over() { return has_turn() ? std::exchange(turn_, {}) : open_report(); }

UniqueFd LoginBackoff::open_report() const {
  if (file_.empty()) {
    return {};
  }
  std::error_code ignored;
  std::filesystem::create_directory(file_.parent_path(), ignored);
  return UniqueFd(
      ::open(report_file().c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600));
}

void LoginBackoff::load() {
  const auto text = file_.empty() ? std::nullopt : read_state_file(file_);
  if (!text) {
    return;
  }
  std::istringstream fields(text->substr(0, text->find('\n')));
  std::uint64_t refusals = 0;
  std::int64_t at = 0;
  if (fields >> refusals >> at && at >= 0) {
    std::int64_t began = 0;
    std::int64_t paid_at = 0;
    // Older versions do not write these fields.
    if (!(fields >> began >> paid_at) || began < 0 || paid_at < 0) {
      began = paid_at = at;
    }
    history_ = History{.refusals = refusals,
                       .at = std::chrono::milliseconds(at),
                       .began = std::chrono::milliseconds(began),
                       .paid_at = std::chrono::milliseconds(paid_at),
                       .error_text = text->substr(text->find('\n') + 1)};
  }
}

void LoginBackoff::read_report() {
  if (file_.empty()) {
    return;
  }
  const auto report = read_small(report_file(), kLoginReportBytesMax);
  if (!report || report->empty()) {
    return;
  }
  std::error_code error;
  const auto written = std::filesystem::last_write_time(report_file(), error);
  std::filesystem::resize_file(report_file(), 0, error);
  if (error) {
    return;  // A report that stays would be counted again and again.
  }
  if (report->ends_with(kLoggedInReport)) {
    note_success();
  } else if (login_refusal(*report) != LoginRefusal::none) {
    const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(
        std::filesystem::file_time_type::clock::now() - written);
    const auto time = login_clock();
    note_refusal(*report, time - std::clamp(age, std::chrono::milliseconds::zero(), time));
  }
}

void LoginBackoff::note_success() {
  if (!is_accepted()) {
    save({});
  }
}

void LoginBackoff::note_refusal(std::string_view error_text, std::chrono::milliseconds at,
                                std::optional<std::chrono::milliseconds> began) {
  const bool in_a_row = history_ && at - history_->at < kRefusalMemory;
  // A history from the future was saved before the host restarted.
  const History earlier = history_ && history_->at <= login_clock() ? *history_ : History{};
  save({.refusals = (in_a_row ? history_->refusals : 0) + 1,
        .at = at,
        .began = std::max(earlier.began, began.value_or(at)),
        .paid_at = std::max(earlier.paid_at, at) + kRefusalCharge,
        .error_text = std::string(error_text)});
}

void LoginBackoff::save(History history) {
  const bool is_new = !history_;
  history_ = std::move(history);
  if (file_.empty()) {
    return;
  }
  if (is_new) {
    remove_stale_state_files(file_.parent_path(),
                             [](const auto& /*file*/, auto age) { return age > kLoginFileAgeMax; });
  }
  const std::string text = std::to_string(history_->refusals) + ' ' +
                           std::to_string(history_->at.count()) + ' ' +
                           std::to_string(history_->began.count()) + ' ' +
                           std::to_string(history_->paid_at.count()) + '\n' + history_->error_text;
  if (!write_state_file(file_, text)) {
    file_.clear();  // An outdated file must not replace what this object knows.
  }
}

}  // namespace dexlock
