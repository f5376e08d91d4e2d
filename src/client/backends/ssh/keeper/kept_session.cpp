#include "client/backends/ssh/keeper/kept_session.hpp"

#include <algorithm>
#include <utility>

#include "os/platform/clock.hpp"
#include "protocol/wire/greeting_line.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kSessionSilenceMax{3};

}  // namespace

KeptSession::KeptSession(boost::asio::io_context& loop, const KeeperRequest& request,
                         const SshDestination& to, const std::string& directory,
                         std::function<LoginCaller()> caller, std::function<void()> on_change)
    : key(request.key),
      destination(to.digest),
      context{loop, request.call, std::move(caller)},
      on_change_(std::move(on_change)),
      began_(boot_time()) {
  context.call.place.directory = directory;
  // Behind proxies, one host name can mean different servers.
  if (!destination.empty() && !to.settings.has_proxy()) {
    context.ledger.resolve(to.settings.value("hostname"), to.settings.value("port"));
  }
  ssh_.emplace(context, SshSession::Handlers{std::bind_front(&KeptSession::on_greeting, this),
                                             std::bind_front(&KeptSession::on_line, this),
                                             std::bind_front(&KeptSession::fail, this)});
}

// Only the greeting of a member stays true for long, so no other is repeated to a later caller.
void KeptSession::on_greeting(const std::string& line) {
  const auto greeting = parse_greeting_line(line);
  group = greeting && greeting->active ? greeting->active->group : "";
  is_retired = group.empty();
  greeting_ = line;
  greeted_ = replied_ = left_ = boot_time();
  if (greeting && greeting->format == "files") {
    shell_.emplace([this](const std::string& text) { ssh_->write_line(text); });
  }
  lines_.emplace(shell_.has_value(), [this](const std::string& request) {
    shell_ ? shell_->send(request) : ssh_->write_line(request);
  });
  on_change_();
}

void KeptSession::on_line(std::string_view line) {
  replied_ = boot_time();
  is_overdue = false;
  if (!lines_->on_reply(shell_ ? shell_->receive(line) : std::string(line))) {
    fail({{Errc::store_damaged, context.call.target.shown + ": sent an invalid response"}});
  } else if (is_retired && is_over({})) {
    on_change_();
  }
}

void KeptSession::fail(const SessionEnd& how) {
  end = end.value_or(how);
  is_retired = true;
  on_change_();
}

bool KeptSession::is_silent() const {
  return lines_->awaits_reply() &&
         (is_overdue || boot_time() - std::max(asked_, replied_) >= kSessionSilenceMax);
}

bool KeptSession::is_recent() const {
  return !destination.empty() && boot_time() - began_ < kReusedAgeMax;
}

// The last requests of a caller that has left are still of use, because one may be a release.
bool KeptSession::is_over(std::chrono::seconds idle) const {
  return end || (!lines_->has_clients() && (is_retired || boot_time() >= left_ + idle) &&
                 (!lines_->awaits_reply() || is_silent()));
}

KeeperOffer KeptSession::offer(Time asked) const {
  return {greeted_.count(), greeting_, seen, greeted_ < asked, replied_ >= asked};
}

bool KeptSession::send(const Client& client, std::string_view line) {
  asked_ = lines_->awaits_reply() ? asked_ : boot_time();
  return lines_->on_request(client, line);
}

void KeptSession::leave(const Client& client) {
  left_ = boot_time();
  asked_ = lines_->awaits_reply() ? asked_ : left_;
  lines_->leave(client);
}

}  // namespace dexlock
