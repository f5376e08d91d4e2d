#include "client/backends/ssh/ssh_session.hpp"

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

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

SshSession::SshSession(LoginContext& context, Handlers handlers)
    : context_(context),
      handlers_(std::move(handlers)),
      finder_(context.call.target.shown),
      timer_(context.loop) {
  add_login().start();
}

std::string SshSession::instead_of_greeting() const {
  const SshTarget& target = context_.call.target;
  return has_started()
             ? explain_silence(target, finder_.last_noise(), leader().process()->error_text()) +
                   explain_login_delay(leader().delay())
             : explain_login_wait(target);
}

std::vector<std::string> SshSession::command(const std::vector<std::string>& options) const {
  return with_ssh_options(context_.call.argv(context_.call.connect_limit), options);
}

SshLogin& SshSession::add_login() {
  const int login = ++last_login_;
  SshLogin::Handlers handlers{
      .on_line = [this, login](std::string_view line) { on_line(login, line); },
      .on_end = [this, login](const ProcessEnd& end) { on_end(login, end); },
      .on_not_started = [](const Error&) {}};
  if (login == leader_) {
    handlers.on_not_started = [this](const Error& why) { fail(why); };
    handlers.on_started = [this] { after_delay([this] { check_master(); }); };
  }
  return *(logins_[login] = std::make_unique<SshLogin>(context_, std::move(handlers)));
}

void SshSession::after_delay(std::function<void()> action) {
  timer_.expires_after(kLoginRaceDelay);
  timer_.async_wait(alive_.only([action = std::move(action)](const auto& error) {
    if (!error) {
      action();
    }
  }));
}

// A login at an address that hangs must not use up the budget until it times out.
void SshSession::decide() {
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
}

// The first login is not replaced, because only the master may be able to log in without a prompt.
void SshSession::check_master() {
  const auto on_end = [this](const ProcessEnd& end) {
    has_master_ = end.exit_status == 0;
    if (has_master_) {
      leader().report(kNotStartedReport);  // The master has spared it the login.
      add_login().start({"-S", "none"});
    } else {
      queries_.push_back(SshSettings::query(context_.loop, command({}), context_.call.place,
                                            [this](const SshSettings& found) { look_up(found); }));
    }
  };
  if (auto check =
          LineProcess::start(context_.loop, command({"-O", "check"}),
                             {.on_line = {}, .on_end = on_end}, false, context_.call.place)) {
    queries_.push_back(std::move(*check));
  }
}

// ssh has probably chosen the first address, but round-robin DNS may have given it the second.
void SshSession::look_up(const SshSettings& settings) {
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
      after_delay([this, settings, first = addresses.front()] { try_address(settings, first); });
    }
  });
  resolver_->put(
      [try_all, host = settings.value("hostname"), family = settings.value("addressfamily")] {
        return std::bind_front(try_all, first_addresses(host, family));
      });
}

// An address can select other parts of ssh's configuration than the name does, so ssh is asked.
void SshSession::try_address(const SshSettings& settings, const std::string& address) {
  const std::vector<std::string> options{"-o", "HostName=" + address, "-o",
                                         "HostKeyAlias=" + settings.host_key_alias()};
  const auto compare = [this, settings, options](const SshSettings& at_address) {
    if (settings.differs_only_in_address(at_address) && !refusal_) {
      add_login().start(options, /*is_other_address=*/true);
    }
  };
  queries_.push_back(
      SshSettings::query(context_.loop, command(options), context_.call.place, compare));
}

void SshSession::on_line(int login, std::string_view line) {
  if (has_greeted_) {
    const auto handler = handlers_.on_line;  // It may destroy this object.
    handler(line);
    return;
  }
  if (line == kLocateRequest) {
    logins_.at(login)->process()->write(locate_reply());
    return;
  }
  const auto greeting = login == leader_ ? finder_.feed(line) : GreetingFinder("").feed(line);
  if (greeting && *greeting) {
    leader_ = login;
    has_greeted_ = true;
    decide();
    const auto handler = handlers_.on_greeting;
    handler(**greeting);
  } else if (greeting && login == leader_) {
    fail(greeting->error());
  }
}

// A refusal does not end the race, because a key may be valid only for one of the addresses.
void SshSession::on_end(int login, const ProcessEnd& end) {
  if (login != leader_) {
    if (!has_master_ && login_refusal(end.error_text) == LoginRefusal::credentials) {
      refusal_ = end;
    }
    logins_.erase(login);
    return;
  }
  const bool has_output = leader().has_output();
  const ProcessEnd& shown =
      refusal_ && !has_output && is_ssh_timeout(end.error_text) ? *refusal_ : end;
  const std::string noise = has_greeted_ ? "" : finder_.last_noise();
  Error why = explain_ssh_end(context_.call.target, shown, noise);
  // The remote command prints an empty line, and then exits silently if it cannot run dd.
  if (!has_greeted_ && end.exit_status == 1) {
    why.text += has_output && noise.empty()
                    ? ", and make sure that the program dd is installed there"
                    : ", and make sure that the account has a real shell, not nologin or false";
  }
  fail(std::move(why), is_ssh_reset(shown, has_output));
}

void SshSession::fail(Error why, bool was_reset) {
  const auto handler = handlers_.on_end;
  handler({std::move(why), was_reset, context_.was_refused});
}

}  // namespace dexlock
