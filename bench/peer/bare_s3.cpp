// The baseline for S3. A cycle is two signed, conditional PUTs of one small object in the bucket
// "locks", on a blocking TCP connection that belongs to the client and stays open. The credentials
// are in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
#include <openssl/bio.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <unistd.h>

#include <array>
#include <ctime>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "bench/peer/bare_http.hpp"
#include "bench/peer/lock_client.hpp"

namespace dexlock::bench {
namespace {

using Octets = std::vector<unsigned char>;

Octets octets_of(std::string_view text) { return {text.begin(), text.end()}; }

std::string hexadecimal(const Octets& octets) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const unsigned char octet : octets) {
    text += {kDigits[octet / 16U], kDigits[octet % 16U]};
  }
  return text;
}

std::string digest_text(std::string_view text) {
  Octets digest(SHA256_DIGEST_LENGTH);
  SHA256(octets_of(text).data(), text.size(), digest.data());
  return hexadecimal(digest);
}

Octets keyed_digest(const Octets& key, std::string_view text) {
  Octets digest(SHA256_DIGEST_LENGTH);
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), octets_of(text).data(), text.size(),
       digest.data(), nullptr);
  return digest;
}

std::string signing_time() {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  std::array<char, 32> text{};
  return {text.data(),
          std::strftime(text.data(), text.size(), "%Y%m%dT%H%M%SZ", ::gmtime_r(&now, &parts))};
}

class BareObject final : public LockClient {
 public:
  explicit BareObject(const ClientSetup& setup)
      : host_(setup.servers.at(0)),
        path_("/locks/bare/lock/" + std::to_string(::getpid()) + "-" +
              std::to_string(setup.number)),
        connection_(BIO_new_connect(host_.c_str()), BIO_free_all) {
    BIO_ctrl(connection_.get(), BIO_C_SET_CONNECT_MODE, BIO_SOCK_NODELAY, nullptr);
    key_ = keyed_digest(octets_of("AWS4" + required_variable("AWS_SECRET_ACCESS_KEY")),
                        time_.substr(0, 8));
    for (const char* part : {"us-east-1", "s3", "aws4_request"}) {
      key_ = keyed_digest(key_, part);
    }
    write("free");
  }

  void acquire() override { write("held"); }
  void release() override { write("free"); }
  bool renew() override { return false; }

 private:
  [[nodiscard]] std::string authorization(const std::string& digest) const {
    const std::string names = "host;x-amz-content-sha256;x-amz-date";
    const std::string scope = time_.substr(0, 8) + "/us-east-1/s3/aws4_request";
    const std::string request = "PUT\n" + path_ + "\n\nhost:" + host_ +
                                "\nx-amz-content-sha256:" + digest + "\nx-amz-date:" + time_ +
                                "\n\n" + names + "\n" + digest;
    const std::string text =
        "AWS4-HMAC-SHA256\n" + time_ + "\n" + scope + "\n" + digest_text(request);
    return "AWS4-HMAC-SHA256 Credential=" + user_ + "/" + scope + ", SignedHeaders=" + names +
           ", Signature=" + hexadecimal(keyed_digest(key_, text));
  }

  void write(const std::string& state) {
    const std::string body = state + " " + std::to_string(++serial_);
    const std::string digest = digest_text(body);
    const std::string request =
        "PUT " + path_ + " HTTP/1.1\r\nHost: " + host_ + "\r\n" + condition_ +
        "\r\nx-amz-content-sha256: " + digest + "\r\nx-amz-date: " + time_ +
        "\r\nAuthorization: " + authorization(digest) +
        "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
    const std::string response = exchange_http(connection_.get(), request);
    const std::string tag = text_after(response, "ETag: ", '\r');
    if (!response.starts_with("HTTP/1.1 200") || tag.empty()) {
      throw std::runtime_error("a write failed: " + response);
    }
    condition_ = "If-Match: " + tag;
  }

  std::string host_;
  std::string path_;
  std::unique_ptr<BIO, void (*)(BIO*)> connection_;
  std::string user_ = required_variable("AWS_ACCESS_KEY_ID");
  std::string time_ = signing_time();  // It stays valid for 15 minutes, which outlasts a round.
  Octets key_;
  std::string condition_ = "If-None-Match: *";
  std::size_t serial_ = 0;
};

}  // namespace

Peer bare_s3_peer() {
  return {.name = "bare-s3",
          .connect = [](const ClientSetup& setup) { return std::make_unique<BareObject>(setup); }};
}

}  // namespace dexlock::bench
