// What the messages of a cycle take without the work: servers that answer each line with one that
// is as long, and clients that send the next as soon as all have answered. Both by what a
// lock server and its clients use, so that the rest of a cycle is ours.
//
// Threads: one.
#pragma once

#include <boost/asio/io_context.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "net/line_socket.hpp"

namespace dexlock::bench {

// Answers for ever.
void answer_messages(std::uint16_t port);

// One client, with a connection to each server and `under_way` requests on it, which share packets.
class Messages {
 public:
  Messages(boost::asio::io_context& loop, const std::vector<std::string>& servers,
           std::size_t under_way, std::function<void()> on_answered);

 private:
  void say();
  void hear(std::size_t server);

  std::function<void()> on_answered_;
  std::size_t opened_ = 0;
  std::size_t answered_ = 0;          // by all servers
  std::vector<std::size_t> answers_;  // of each server
  std::vector<std::unique_ptr<LineSocket>> sockets_;
};

}  // namespace dexlock::bench
