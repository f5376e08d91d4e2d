// Whatever a gateway accepts from a shell client must fit into a record.
#include "base/escape.hpp"
#include "client/api/gateway_request.hpp"
#include "fuzz/fuzz.hpp"

void dexlock::fuzz::consume(std::string_view text) {
  if (const auto request = parse_gateway_request(text)) {
    const RemoteHold& remote = request->call.hold;
    INVARIANT(remote.generation_of(remote.client()) == remote.generation);
    INVARIANT(escape_text(request->call.who).size() <= kWhoBytesMax);
  }
}
