#include "client/backends/ssh/login_race.hpp"

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

#include "client/backends/ssh/greeting.hpp"
#include "client/backends/ssh/keeper/login_report.hpp"
#include "client/backends/ssh/shell/store_text.hpp"
#include "client/backends/ssh/ssh_command.hpp"
#include "net/tcp_connector.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kLoginRaceDelay{3};
constexpr std::size_t kRacedAddressesMax = 3;

std::vector<std::string> first_addresses(const std::string& host, const std::string& family) {
  std::vector<std::string> addresses;
  for (const auto& endpoint :
       resolve_host(host, 0).value_or(std::vector<TcpConnector::Address>())) {
    const std::string text = endpoint.address().to_string();
    if (family != (endpoint.address().is_v4() ? "inet6" : "inet") &&
        std::ranges::count(addresses, text) == 0 && addresses.size() < kRacedAddressesMax) {
      addresses.push_back(text);
    }
  }
  return addresses;
}

}  // namespace

LoginRace::LoginRace(LoginContext& context, SshLogin::Handlers winner)
    : context_(context), winner_(std::move(winner)), timer_(context.loop) {}

LoginRace::~LoginRace() {
  if (is_session_late_ && logins_.contains(1)) {
    logins_.at(1)->retire_master();
  }
}

void LoginRace::start() { add_login().start(SshLogin::Route::usual); }

bool LoginRace::adopt(KeptConnection& kept) { return add_login().adopt(kept); }

SshLogin& LoginRace::add_login() {
  const int login = ++last_login_;
  SshLogin::Handlers handlers{
      .on_line = [this, login](std::string_view line) { on_line(login, line); },
      .on_end = [this, login](const ProcessEnd& end) { on_end(login, end); },
      .on_not_started =
          [this, login](const Result<LoginDecision>& why) {
            if (login == leader_) {
              const auto handler = winner_.on_not_started;
              handler(why);
            }
          }};
  if (login == leader_) {
    handlers.on_started = [this] {
      has_master_ = is_session_late_ = false;
      leader().is_session() ? watch_session()
                            : after_delay(kLoginRaceDelay, [this] { check_master(); });
    };
  }
  return *(logins_[login] = std::make_unique<SshLogin>(context_, std::move(handlers)));
}

void LoginRace::after_delay(LoginTime delay, std::function<void()> action) {
  timer_.expires_after(delay);
  timer_.async_wait(alive_.only([action = std::move(action)](const auto& error) {
    if (!error) {
      action();
    }
  }));
}

// A login at an address that hangs must not use up the budget until it times out.
void LoginRace::decide() {
  alive_.forget();
  timer_.cancel();
  queries_.clear();
  resolver_.reset();
  for (const auto& [id, login] : logins_) {
    if (id != leader_ && !has_master_) {
      login->report(kNotStartedReport);
    }
  }
  std::erase_if(logins_, [this](const auto& login) { return login.first != leader_; });
  has_master_ = is_session_late_ = false;
}

void LoginRace::avoid_master() {
  if (has_master_ && logins_.rbegin()->second->process() != nullptr) {
    leader_ = logins_.rbegin()->first;
  }
}

// If the session has failed in the meantime, the next start of its login sets the timer again.
void LoginRace::watch_session() {
  const LoginTime delay = longest_sharing_delay(context_.caller());
  after_delay(delay, [this, delay] {
    if (!leader().is_session()) {
      return;
    }
    if (delay < longest_sharing_delay(context_.caller()) ||
        context_.shared->has_worked_within(std::chrono::floor<std::chrono::seconds>(delay))) {
      watch_session();  // The caller has found a majority, or the master is only busy.
      return;
    }
    is_session_late_ = true;
    if (!leader().has_output()) {
      go_around_master();
    }
  });
}

void LoginRace::check_master() {
  if (leader().process() == nullptr) {
    return;
  }
  const auto on_end = [this](const ProcessEnd& end) {
    if (end.exit_status == 0) {
      leader().report(kNotStartedReport);  // The user's own master has spared it the login.
      go_around_master();
    } else {
      read_configuration();
    }
  };
  if (auto check = LineProcess::start(
          context_.loop, with_ssh_options(context_.command(context_.usual_limit), {"-O", "check"}),
          {.on_line = {}, .on_end = on_end})) {
    queries_.push_back(std::move(*check));
  }
}

// The first login is not replaced, because only the master may be able to log in without a prompt.
void LoginRace::go_around_master() {
  has_master_ = true;
  if (logins_.size() == 1) {
    add_login().start(SshLogin::Route::around_master, {"-S", "none"});
  }
}

void LoginRace::read_configuration() {
  queries_.push_back(SshSettings::query(context_.loop, context_.command(context_.usual_limit),
                                        [this](const SshSettings& found) { look_up(found); }));
}

// ssh has probably chosen the first address, but round-robin DNS may have given it the second.
void LoginRace::look_up(const SshSettings& settings) {
  if (settings.value("hostname").empty() || settings.has_proxy() || resolver_) {
    return;
  }
  try {
    resolver_.emplace(context_.loop);
  } catch (const std::system_error&) {
    return;
  }
  const auto try_all = alive_.only([this, settings](const std::vector<std::string>& addresses) {
    for (std::size_t index = 1; index < addresses.size(); ++index) {
      try_address(settings, addresses[index]);
    }
    if (addresses.size() == 2) {
      after_delay(kLoginRaceDelay,
                  [this, settings, first = addresses.front()] { try_address(settings, first); });
    }
  });
  resolver_->put(
      [try_all, host = settings.value("hostname"), family = settings.value("addressfamily")] {
        return std::bind_front(try_all, first_addresses(host, family));
      });
}

// An address can select other parts of ssh's configuration than the name does, so ssh is asked.
void LoginRace::try_address(const SshSettings& settings, const std::string& address) {
  const std::vector<std::string> options{"-o", "HostName=" + address, "-o",
                                         "HostKeyAlias=" + settings.host_key_alias()};
  queries_.push_back(SshSettings::query(
      context_.loop, with_ssh_options(context_.command(context_.usual_limit), options),
      [this, settings, options](const SshSettings& at_address) {
        if (settings.differs_only_in_address(at_address) && !refusal_) {
          add_login().start(SshLogin::Route::other_address, options);
        }
      }));
}

void LoginRace::on_line(int login, std::string_view line) {
  if (login != leader_) {
    if (line == kLocateRequest) {
      logins_.at(login)->process()->write(locate_reply());
      return;
    }
    if (const auto decision = GreetingFinder("").feed(line); !decision || !*decision) {
      return;
    }
    if (has_master_) {
      leader().retire_master();
    }
    leader_ = login;
  }
  const auto handler = winner_.on_line;  // It may destroy this object.
  handler(line);
}

// A refusal does not end the race, because a key may be valid only for one of the addresses.
void LoginRace::on_end(int login, const ProcessEnd& end) {
  if (login == leader_) {
    const bool has_timed_out = !leader().has_output() && is_ssh_timeout(end.error_text);
    const auto handler = winner_.on_end;
    handler(has_timed_out ? refusal_.value_or(end) : end);
    return;
  }
  if (!has_master_ && login_refusal(end.error_text) == LoginRefusal::credentials) {
    refusal_ = end;
  }
  logins_.erase(login);
}

}  // namespace dexlock
