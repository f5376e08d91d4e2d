#include "client/backends/ssh/keeper_client.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <tuple>
#include <utility>

#include "client/backends/ssh/keeper_place.hpp"

namespace dexlock {
namespace {

// The silence is counted in polls, so a pause of the whole host uses up only one of them.
constexpr std::chrono::milliseconds kKeeperPoll{100};
constexpr std::chrono::milliseconds kKeeperSilenceMax{1000};

}  // namespace

KeeperClient::KeeperClient(LoginContext& context, KeeperUse use, std::filesystem::path directory,
                           KeeperRequest request, Handlers handlers)
    : context_(context),
      use_(std::move(use)),
      directory_(std::move(directory)),
      request_(std::move(request)),
      handlers_(std::move(handlers)),
      timer_(context.loop) {
  connect();
}

void KeeperClient::write_line(std::string_view line) {
  if (has_session_) {
    socket_->write_line(line);
  }
}

void KeeperClient::connect() {
  auto fd = call_keeper(directory_, use_);
  boost::asio::generic::stream_protocol::socket socket(context_.loop);
  boost::system::error_code error;
  if (fd && !socket.assign({AF_UNIX, 0}, fd->get(), error)) {
    std::ignore = fd->release();
    ++connections_;
    socket_ = LineSocket::adopt(context_.loop, std::move(socket), nullptr,
                                {.on_open = {},
                                 .on_line = [this](std::string_view line) { on_line(line); },
                                 .on_sent = {},
                                 .on_end = [this](const auto& /*why*/) { on_closed(); }});
    socket_->write(keeper_message("open", request_, context_.caller()));
  } else if (fd || fd.error().code != Errc::store_busy) {
    boost::asio::post(context_.loop, alive_.only([this] { give_up(""); }));
    return;
  }
  poll_later();
}

void KeeperClient::poll_later() {
  timer_.expires_after(kKeeperPoll);
  timer_.async_wait(alive_.only([this](const auto& error) {
    if (!error) {
      poll();
    }
  }));
}

void KeeperClient::poll() {
  const LoginCaller caller = context_.caller();
  if (!socket_) {
    connect();
  } else {
    if (!std::exchange(awaits_progress_, true)) {
      socket_->write(keeper_message("wait", caller));
    }
    poll_later();
  }
  const auto limit = std::clamp<LoginTime>(caller.time_left / 8, kKeeperPoll, kKeeperSilenceMax);
  if (kKeeperPoll * silent_polls_++ >= limit) {
    const auto handler = handlers_.on_unavailable;
    handler("the connection keeper is not responding; continuing without it");
  }
}

void KeeperClient::on_line(std::string_view line) {
  if (reader_.add(line)) {
    return;
  }
  if (line == "wait") {
    reader_.take(progress_);
    silent_polls_ = 0;
    awaits_progress_ = false;
  } else if (line == "direct") {
    give_up("");
  } else if (KeeperOffer offer; line == "session" && reader_.take(offer)) {
    has_session_ = true;
    alive_.forget();
    timer_.cancel();
    const auto handler = handlers_.on_session;
    handler(offer);
  } else if (SessionEnd end; line == "end" && reader_.take(end)) {
    context_.was_refused |= end.was_refused;
    alive_.forget();
    socket_->stop();
    const auto handler = handlers_.on_end;
    handler(end);
  } else if (has_session_) {
    const auto handler = handlers_.on_line;
    handler(line);
  }
}

// The first connection may have reached a keeper that was just exiting.
void KeeperClient::on_closed() {
  if (has_session_) {
    const auto handler = handlers_.on_end;
    handler({.why = {Errc::no_quorum,
                     request_.call.target.shown + ": the connection keeper has exited; try again"},
             .was_reset = true});
  } else if (connections_ == 1) {
    socket_.reset();
    reader_ = {};
    awaits_progress_ = false;
  } else {
    give_up("the connection keeper has exited; continuing without it");
  }
}

void KeeperClient::give_up(const std::string& note) {
  alive_.forget();
  socket_.reset();
  const auto handler = handlers_.on_unavailable;
  handler(note);
}

}  // namespace dexlock
