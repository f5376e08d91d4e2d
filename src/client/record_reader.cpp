#include "client/record_reader.hpp"

#include <utility>

#include "client/host/clock.hpp"
#include "lock/invariant.hpp"
#include "store/machine.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// What a majority says is waited for so long to be confirmed by a slow server, before all are asked
// to write it once more.
constexpr milliseconds kGrace{300};
constexpr milliseconds kPause{200};  // after a failure

std::uint32_t draw_thirty_bits() {
  return static_cast<std::uint32_t>(std::stoul(random_hex(4), nullptr, 16) >> 2U);
}

}  // namespace

RecordReader::RecordReader(boost::asio::io_context& loop, Cluster& cluster, std::string name,
                           Handler handler)
    : cluster_(cluster),
      name_(std::move(name)),
      handler_(std::move(handler)),
      reading_(begin()),
      timer_(loop) {
  cluster_.enter(*this);
}

void RecordReader::on_new_members() {
  alive_.forget();
  reading_ = begin();
  if (busy_) {
    look();
  }
}

Reading RecordReader::begin() const {
  return {cluster_.size(), cluster_.group()->epoch, {draw_thirty_bits(), draw_thirty_bits()}};
}

void RecordReader::read() {
  if (busy_) {
    again_ = true;
    return;
  }
  busy_ = true;
  look();
}

void RecordReader::look() {
  settle_soon();
  carry_out(reading_.look());
}

void RecordReader::settle_soon() {
  wait(kGrace, [this] {
    if (reading_.under_way()) {
      settle_soon();
      carry_out(reading_.settle(now()));
    }
  });
}

void RecordReader::carry_out(ReadingOutput output) {
  const auto on_reply = [this](std::size_t server, AttemptId attempt, const Reply& reply) {
    carry_out(reading_.on_reply(server, attempt, reply, now()));
  };
  for (const Send& send : output.sends) {
    cluster_.request(std::make_shared<const Cluster::Asker>(name_, alive_.only(on_reply)), send);
  }
  if (output.failed) {
    wait(kPause, [this] { look(); });
  } else if (output.record) {
    timer_.cancel();
    busy_ = false;
  } else {
    return;
  }
  const auto alive = alive_.watch();
  handler_(output.record);  // may end this reader
  if (*alive && !busy_ && std::exchange(again_, false)) {
    read();
  }
}

void RecordReader::wait(milliseconds length, std::function<void()> then) {
  timer_.expires_after(length);
  timer_.async_wait(alive_.on_time(std::move(then)));
}

}  // namespace dexlock
