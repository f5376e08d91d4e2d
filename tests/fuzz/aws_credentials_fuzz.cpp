// The input is a profile, a program's output or an endpoint's reply. Errors reveal no secret, and
// accepted credentials cannot add an HTTP header. No program is started and no socket is opened.
#include "client/backends/s3/plugin/aws_sources.hpp"
#include "fuzz/secrets.hpp"
#include "unit/client/backends/s3/fake_aws_host.hpp"

namespace dexlock::fuzz {

void consume(std::string_view input) {
  const std::string secret = secret_for(input);
  std::string text;
  for (const char c : input) {
    text += c == '$' ? secret : std::string{c};
  }
  for (const std::string& profile :
       {text, std::string(), std::string("[default]\ncredential_process=login"),
        std::string("[default]\nrole_arn=a\nweb_identity_token_file=jwt")}) {
    FakeAwsHost fake;
    fake.files = {{"config", profile}, {"jwt", secret}};
    fake.output = text;
    fake.reply = {text.starts_with("<Error") ? 400U : 200U, text};
    if (const auto found = load_aws_credentials(fake.host())) {
      INVARIANT(!found->key_id.empty() && !found->secret.empty());
      INVARIANT(is_one_line(found->key_id + found->token + found->region));
      INVARIANT(!found->expires_at || *found->expires_at > fake.now);
    } else {
      check_error(found.error(), secret);
    }
  }
}

}  // namespace dexlock::fuzz
