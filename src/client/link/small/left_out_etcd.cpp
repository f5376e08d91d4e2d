// With DEXLOCK_SMALL: what stands in for the link to etcd, which this build leaves out.
#include <utility>

#include "client/link/conversation_link.hpp"
#include "client/link/etcd/etcd_library.hpp"
#include "client/link/etcd/etcd_link.hpp"

namespace dexlock {
namespace {

class LeftOutLink final : public ConversationLink {
 public:
  using ConversationLink::ConversationLink;

  void open() override {
    report_down(Error{Errc::bad_config,
                      "etcd: this small build has no etcd support; create a full build with: cmake "
                      "-S . -B build/release -DDEXLOCK_ETCD=ON && cmake --build build/release"});
  }
  void close() override { forget(); }
};

}  // namespace

std::unique_ptr<Link> make_etcd_link(boost::asio::io_context& loop, EtcdLinkOptions /*options*/,
                                     Link::Handlers handlers) {
  return std::make_unique<LeftOutLink>(loop, std::move(handlers));
}

Result<EtcdAccess> read_etcd_access(std::vector<std::string> /*endpoints*/,
                                    const TlsFiles* /*files*/,
                                    const std::filesystem::path& /*user_file*/) {
  return EtcdAccess{};
}

Result<std::unique_ptr<EtcdService>> make_etcd_service(boost::asio::io_context& /*loop*/,
                                                       const EtcdService::Options& /*options*/) {
  return nullptr;
}

}  // namespace dexlock
