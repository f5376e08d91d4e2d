#include "client/api/gateway_request.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <map>

#include "base/escape.hpp"
#include "base/try.hpp"
#include "client/host/who_text.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kGatewayProtocol = "dex-lock-gateway-1";
// These are in the order of GatewayCall::Kind.
constexpr std::array<std::string_view, 6> kGatewayVerbs{"check", "acquire",  "restart",
                                                        "renew", "transfer", "release"};

std::unexpected<Error> bad_gateway_field(std::string_view key) {
  return fail(Errc::bad_argument,
              fmt::format("the shell client sent an invalid value for {}", key));
}

// Each line has a key, a space and a value. The values of a repeated key form several lines.
class GatewayFields {
 public:
  explicit GatewayFields(std::string_view rest) {
    for (auto end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
      const std::string_view line = rest.substr(0, end);
      rest.remove_prefix(end + 1);
      if (const auto space = line.find(' '); space != std::string_view::npos) {
        const auto [entry, is_first] = values_.try_emplace(line.substr(0, space));
        entry->second.append(is_first ? "" : "\n").append(line.substr(space + 1));
      }
    }
  }

  [[nodiscard]] std::string text(std::string_view key) const {
    const auto found = values_.find(key);
    return found == values_.end() ? "" : found->second;
  }

  template <class Number>
  [[nodiscard]] Result<Number> number(std::string_view key, Number least = 0,
                                      Number most = std::numeric_limits<Number>::max()) const {
    const std::string digits = text(key);
    const char* const end = digits.data() + digits.size();
    Number value = 0;
    const auto read = std::from_chars(digits.data(), end, value);
    if (read.ec != std::errc() || read.ptr != end || value < least || value > most) {
      return bad_gateway_field(key);
    }
    return value;
  }

  [[nodiscard]] Result<std::chrono::milliseconds> seconds(std::string_view key, int least) const {
    constexpr int kDay = 86'400;
    TRY_ASSIGN(const int count, number(key, least, kDay));
    return std::chrono::seconds(count);
  }

 private:
  std::map<std::string_view, std::string> values_;
};

}  // namespace

Result<GatewayRequest> parse_gateway_request(std::string_view text) {
  if (!text.starts_with(std::string(kGatewayProtocol) + '\n') || !text.ends_with("\nend\n")) {
    return fail(
        Errc::bad_config,
        "this is not a complete request of a shell client that this version of dex-lock supports");
  }
  const GatewayFields fields(text);
  GatewayRequest request{.call = {.name = fields.text("name"),
                                  .group = fields.text("group"),
                                  .hold = {fields.text("hold")},
                                  .new_hold = fields.text("new_hold"),
                                  .abandoned = fields.text("abandoned")},
                         .lock_servers = fields.text("lock_servers"),
                         .remote_path = fields.text("remote_path")};
  GatewayCall& call = request.call;
  TRY(LockName::parse(call.name));
  const auto* const verb = std::ranges::find(kGatewayVerbs, fields.text("call"));
  if (verb == kGatewayVerbs.end()) {
    return bad_gateway_field("call");
  }
  call.kind = static_cast<GatewayCall::Kind>(verb - kGatewayVerbs.begin());
  TRY_ASSIGN(call.timeout, fields.seconds("timeout", 1));
  TRY_ASSIGN(call.stop_timeout, fields.seconds("stop_timeout", 0));
  TRY_ASSIGN(call.step, fields.seconds("step", 0));
  TRY_ASSIGN(call.limit, fields.seconds("limit", 1));
  call.limit -= call.limit / 4;  // The login and the reply need time too.
  TRY_ASSIGN(call.hold.generation,
             fields.number<std::uint32_t>("generation", 0, kHoldGenerationMax));
  TRY_ASSIGN(call.token.value, fields.number<std::uint64_t>("token"));
  const bool keeps =
      call.kind == GatewayCall::Kind::renew || call.kind == GatewayCall::Kind::transfer;
  if (((keeps || !call.hold.id.empty()) && !is_hold_id(call.hold.id)) ||
      (keeps && call.token.value == 0) ||
      (call.kind == GatewayCall::Kind::acquire && call.hold.generation != 0)) {
    return bad_gateway_field("hold");
  }
  for (const char* key : {"new_hold", "abandoned"}) {
    if (const std::string id = fields.text(key); !id.empty() && !is_hold_id(id)) {
      return bad_gateway_field(key);
    }
  }
  if (!fields.text("delay").empty()) {
    constexpr int kDayMilliseconds = 86'400'000;
    TRY_ASSIGN(const int delay, fields.number("delay", 0, kDayMilliseconds));
    call.delay = std::chrono::milliseconds(delay);
  }
  TRY_ASSIGN(const auto pid, fields.number<pid_t>("pid"));
  call.who = who_text({fields.text("user"), fields.text("host"), pid, fields.text("command")});
  TRY_ASSIGN(const auto gateways, fields.number<int>("gateways", 1));
  request.has_other_gateways = gateways > 1;
  request.is_group_configured = !call.group.empty() && fields.text("group_is_configured") == "1";
  request.only_looks = call.kind == GatewayCall::Kind::check && fields.text("looks") == "1";
  return request;
}

// The first line break ends whatever a login script has printed.
std::string gateway_reply_text(const GatewayReply& reply) {
  constexpr std::array kVerdicts{"done", "held", "busy", "lost", "unraised"};
  const auto word = [](const std::string& who) { return who.empty() ? "-" : escape_text(who); };
  std::string details =
      reply.holder_token == 0
          ? ""
          : fmt::format("dex-lock-holder {} {} {} {}\n", reply.holder_token, reply.heartbeat,
                        word(reply.holder), word(reply.departed));
  if (reply.stop_timeout) {
    details += fmt::format("dex-lock-stop {}\n",
                           std::chrono::floor<std::chrono::seconds>(*reply.stop_timeout).count());
  }
  if (reply.is_warning) {
    details += "dex-lock-warn\n";
  }
  return fmt::format("\n{}{} {} {} {} {} {} end\n", details, kGatewayProtocol,
                     kVerdicts.at(static_cast<std::size_t>(reply.kind)), reply.group,
                     reply.hold.empty() ? "-" : reply.hold, reply.token.value,
                     std::chrono::floor<std::chrono::seconds>(reply.lease).count());
}

}  // namespace dexlock
