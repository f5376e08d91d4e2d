#include "client/backends/ssh/login_race.hpp"

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <system_error>
#include <utility>

#include "client/backends/ssh/greeting.hpp"
#include "client/backends/ssh/shell/store_text.hpp"
#include "client/backends/ssh/ssh_command.hpp"
#include "net/tcp_connector.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kLoginRaceDelay{3};
// sshd tolerates three refused logins at the same time.
constexpr std::size_t kLoginsAtOnceMax = 3;

// The options go last, because the last -S counts.
LoginRace::Command with_ssh_options(LoginRace::Command command,
                                    std::initializer_list<std::string> options) {
  command.insert(command.end() - 3, options);  // The rest is: -- USER_HOST REMOTE_COMMAND
  return command;
}

std::vector<std::string> first_addresses(const std::string& host, const std::string& family) {
  std::vector<std::string> addresses;
  for (const auto& endpoint :
       resolve_host(host, 0).value_or(std::vector<TcpConnector::Address>())) {
    const std::string text = endpoint.address().to_string();
    if (family != (endpoint.address().is_v4() ? "inet6" : "inet") &&
        std::ranges::count(addresses, text) == 0 && addresses.size() < kLoginsAtOnceMax) {
      addresses.push_back(text);
    }
  }
  return addresses;
}

}  // namespace

LoginRace::LoginRace(boost::asio::io_context& loop, Login& first, Handlers handlers)
    : loop_(loop), first_(first), handlers_(std::move(handlers)), timer_(loop) {}

void LoginRace::start(Command command) {
  command_ = std::move(command);
  timer_.expires_after(kLoginRaceDelay);
  timer_.async_wait(alive_.only([this](auto /*error*/) { check_master(); }));
}

void LoginRace::stop() {
  alive_.forget();
  timer_.cancel();
  query_.reset();
  resolver_.reset();
  for (const auto& [id, login] : std::exchange(rivals_, {})) {
    handlers_.let_finish(login);
  }
  has_master_ = false;
}

void LoginRace::avoid_master() {
  if (has_master_ && !rivals_.empty()) {
    first_ = std::move(rivals_.extract(rivals_.begin()).mapped());
  }
}

void LoginRace::run_ssh(const Command& command, LineProcess::Handlers handlers) {
  auto started = LineProcess::start(loop_, command, std::move(handlers));
  query_ = started ? std::move(*started) : nullptr;
}

// The first login is not replaced, because only the master may be able to log in without a prompt.
void LoginRace::check_master() {
  run_ssh(
      with_ssh_options(command_, {"-O", "check"}),
      {.on_line = {}, .on_end = [this](const ProcessEnd& end) {
         has_master_ = end.exit_status == 0;
         has_master_ ? add_rival(with_ssh_options(command_, {"-S", "none"})) : read_configuration();
       }});
}

void LoginRace::read_configuration() {
  const auto settings = std::make_shared<std::map<std::string, std::string>>();
  run_ssh(with_ssh_options(command_, {"-G"}),
          {.on_line =
               [settings](std::string_view line) {
                 if (const auto space = line.find(' '); space != std::string_view::npos) {
                   settings->emplace(line.substr(0, space), line.substr(space + 1));
                 }
               },
           .on_end = [this, settings](const ProcessEnd&) { look_up(*settings); }});
}

// The alias makes ssh verify the host key that it would expect for the server's name.
void LoginRace::look_up(std::map<std::string, std::string> settings) {
  const std::string host = settings["hostname"];
  if (host.empty() || settings.contains("proxyjump") || settings.contains("proxycommand")) {
    return;
  }
  std::string alias = settings["hostkeyalias"];
  if (alias.empty()) {
    alias = settings["port"] == "22" ? host : '[' + host + "]:" + settings["port"];
  }
  try {
    resolver_.emplace(loop_);
  } catch (const std::system_error&) {
    return;
  }
  resolver_->put([this, host, alias, family = settings["addressfamily"]] {
    return [this, alias, addresses = first_addresses(host, family)] {
      try_addresses(addresses, alias);
    };
  });
}

// ssh has probably chosen the first address, but round-robin DNS may have given it the second.
void LoginRace::try_addresses(const std::vector<std::string>& addresses, const std::string& alias) {
  const auto log_in_at = [this, alias](const std::string& address) {
    add_rival(
        with_ssh_options(command_, {"-o", "HostName=" + address, "-o", "HostKeyAlias=" + alias}));
  };
  for (std::size_t index = 1; index < addresses.size(); ++index) {
    log_in_at(addresses[index]);
  }
  if (addresses.size() == 2) {
    timer_.expires_after(kLoginRaceDelay);
    timer_.async_wait(
        alive_.only([log_in_at, first = addresses.front()](auto /*error*/) { log_in_at(first); }));
  }
}

void LoginRace::add_rival(const Command& command) {
  const int rival = ++last_rival_;
  auto login = handlers_.log_in(
      command, {.on_line = [this, rival](std::string_view line) { on_line(rival, line); },
                .on_end = [this, rival](const ProcessEnd& end) { on_end(rival, end); }});
  if (login) {
    rivals_.emplace(rival, std::move(*login));
  }
}

void LoginRace::on_line(int rival, std::string_view line) {
  if (const auto racing = rivals_.find(rival); racing != rivals_.end()) {
    if (line == kLocateRequest) {
      racing->second->write(locate_reply());
      return;
    }
    if (const auto decision = GreetingFinder("").feed(line); !decision || !*decision) {
      return;
    }
    std::swap(first_, racing->second);
    if (has_master_) {
      rivals_.erase(racing);
    }
  }
  handlers_.winner.on_line(line);
}

// A refusal does not end the race, because a key may be valid only for one of the addresses.
void LoginRace::on_end(int rival, const ProcessEnd& end) {
  const auto ended = rivals_.extract(rival);
  if (!ended) {
    handlers_.winner.on_end(end);
  } else if (!has_master_ && login_refusal(end.error_text) == LoginRefusal::credentials) {
    alive_.forget();  // No further login is started.
    handlers_.on_refused(end);
  }
}

}  // namespace dexlock
