#include "pkg/server/moves/mover_thread.h"

#include <fmt/format.h>

#include <utility>

namespace kdb::server {

MoverThread::MoverThread(const MoverOptions& options, const member::Environment& env,
                         tls::Policy tls, std::function<void()> on_news)
    : options_(options), env_(env), on_news_(std::move(on_news)), loop_("mover", std::move(tls)) {}

void MoverThread::Attach(MoveSource& source, uint64_t gid) {
  auto on_report = [this](std::vector<metapb::MoveReport> reports, bool urgent) {
    SetReports(std::move(reports));
    if (urgent) on_news_();
  };
  loop_.RunAndWait([&] {
    links_ = std::make_unique<routing::FrameShardLinkFactory>(
        loop_.dialer(), fmt::format("mover of group {}", gid), /*max_held=*/0);
    mover_ = std::make_unique<Mover>(options_, Mover::Parts{.gid = gid,
                                                            .source = source,
                                                            .links = *links_,
                                                            .executor = loop_,
                                                            .clock = env_.clock,
                                                            .metrics = env_.metrics,
                                                            .logger = env_.logger,
                                                            .seed = SystemSeed(),
                                                            .on_report = on_report});
  });
}

void MoverThread::Detach() {
  loop_.RunAndWait([this] {
    mover_.reset();
    links_.reset();
  });
  SetReports({});
}

void MoverThread::SetCatalog(catalog::Catalog catalog) {
  loop_.Post([this, catalog = std::move(catalog)] {
    if (mover_ == nullptr) return;
    links_->SetCatalog(catalog);
    mover_->SetCatalog(catalog);
  });
}

void MoverThread::SetReports(std::vector<metapb::MoveReport> reports) {
  MutexLock lock(mu_);
  reports_ = std::move(reports);
}

void MoverThread::FillReport(metapb::ReportRequest& report) const {
  MutexLock lock(mu_);
  report.mutable_moves()->Assign(reports_.begin(), reports_.end());
}

}  // namespace kdb::server
