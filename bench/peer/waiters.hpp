// Measures one dex-lock lock with a long queue, through the library's asynchronous calls. Each
// waiter releases the lock as soon as it is granted and then joins the end of the queue again, so
// the queue keeps its length.
//
// The measurement has three steps. It prints "connected" when all programs have their connections,
// and "queued COUNT" when their waiters have joined the queue behind a holder. After each of these
// lines it reads a line from standard input, so that the caller can inspect the servers. Then the
// holder releases the lock, and the figures are printed as "KEY VALUE" lines.
//
// Threads: the process must not have started a thread, because the programs are forked from it.
#pragma once

#include <chrono>
#include <cstddef>

namespace dexlock::bench {

struct QueueShape {
  std::size_t waiters = 0;
  std::size_t programs = 1;  // The waiters are spread evenly over this many processes.
};

void measure_queue(QueueShape shape, std::chrono::duration<double> length);

}  // namespace dexlock::bench
