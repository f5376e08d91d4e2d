// The input is what a credential plugin prints. Errors reveal no secret, an accepted token cannot
// add an HTTP header, and no expiry makes the plugin run continuously. No program is started.
#include <array>
#include <chrono>

#include "client/backends/kubernetes/plugin/credential_plugin.hpp"
#include "fuzz/secrets.hpp"

namespace dexlock::fuzz {
namespace {

Result<PluginCredentials> parse(const Result<std::string>& output) {
  return parse_plugin_output({.name = "a", .exec = {.command = {"login"}}}, output, 1'800'000'000);
}

void check_output(const std::string& output, const std::string& secret) {
  const auto credentials = parse(output);
  if (!credentials) {
    // The error does not depend on the output, so it cannot reveal any part of it.
    static const std::string kExpected = parse("").error().text;
    INVARIANT(credentials.error().text == kExpected);
    return;
  }
  INVARIANT(!credentials->token.empty() || !credentials->certificate.empty());
  INVARIANT((credentials->token + credentials->certificate + credentials->key).size() <
            output.size());
  if (const auto delay = credentials->refresh_after) {
    INVARIANT(*delay >= std::chrono::seconds(10) && *delay <= std::chrono::days(1));
  }
  if (const auto checked = KubeContext{.token = secret + credentials->token}.check_token();
      !checked) {
    check_error(checked.error(), secret);
  } else {
    INVARIANT(is_one_line(credentials->token) && !credentials->token.contains(' '));
  }
}

// All these times are an hour from now, and credentials are refreshed a minute early.
constexpr std::array kExpiries{"2027-01-15T09:00:00Z", "2027-01-15T14:30:00+05:30",
                               "2027-01-15T01:00:00.250-08:00"};

void check_round_trip(const std::string& value, const std::string& expiry) {
  const auto credentials =
      parse(R"({"status":{"token":)" + quoted_ascii('t' + value) + R"(,"clientCertificateData":)" +
            quoted_ascii('c' + value) + R"(,"clientKeyData":)" + quoted_ascii(value) +
            R"(,"expirationTimestamp":)" + quoted_ascii(expiry) + "}}");
  INVARIANT(credentials && credentials->token == 't' + value &&
            credentials->certificate == 'c' + value && credentials->key == value);
  INVARIANT(credentials->refresh_after == std::chrono::minutes(59));
}

// The error of a failed plugin quotes the start of its stderr, which may include a proxy's URL.
void check_failure(std::string_view text, const std::string& secret) {
  std::string message(take_line(text));
  message += "http://me:" + secret + "@proxy.test";
  message += text;
  check_error(parse(fail(Errc::io, message)).error(), secret);
}

}  // namespace

void consume(std::string_view text) {
  const std::string secret = secret_for(text);
  check_output(std::string(text), secret);
  check_round_trip(ascii_sample(text).substr(0, 16), kExpiries[text.size() % kExpiries.size()]);
  check_failure(text.substr(0, 300), secret);
}

}  // namespace dexlock::fuzz
