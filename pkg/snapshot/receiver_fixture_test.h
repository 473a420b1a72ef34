// A receiver whose questions go straight to another member's copies.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <deque>

#include "pkg/base/crc32c.h"
#include "pkg/snapshot/checkpoints.h"
#include "pkg/snapshot/receiver.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/manual.h"

namespace kdb::snapshot {

class ReceiverTest : public ::testing::Test {
 protected:
  ReceiverTest() {
    EXPECT_TRUE(CreateDirs(theirs_, "/copies").ok());
    EXPECT_TRUE(CreateDirs(ours_, paths_.dir).ok());
    NewSender();
    NewReceiver();
  }
  // As after a restart of the sender: it has no copy any more.
  void NewSender(const std::string& sender = "leader") {
    copies_ = nullptr;
    copies_ = *Checkpoints::Open(
        theirs_, clock_,
        {.dir = "/copies",
         .cluster_id = "c",
         .gid = 1,
         .sender = sender,
         .checksums = [this](const std::string&) { return Checksums(); }},
        [this](const std::string& dir) { return Make(dir); }, Random(++seeds_));
  }
  // As after a restart of the one who fetches.
  void NewReceiver() {
    receiver_ = std::make_unique<Receiver>(
        ours_, ReceiverOptions{.paths = paths_,
                               .cluster_id = "c",
                               .gid = 1,
                               .part_bytes = 100,
                               .window = 3,
                               .verify = [this](const std::string& dir, const Manifest&) {
                                 EXPECT_EQ(dir, paths_.incoming());
                                 return [this] { return verdict_; };
                               }});
  }
  storage::FileChecksums Checksums() const {
    storage::FileChecksums checksums;
    for (const auto& [name, content] : files_) {
      if (has_checksums_ && name.ends_with(".sst")) checksums[name] = Crc32c(content);
    }
    return checksums;
  }
  absl::StatusOr<raftpb::SnapshotMeta> Make(const std::string& dir) {
    EXPECT_TRUE(theirs_.CreateDir(dir).ok());
    for (const auto& [name, content] : files_) {
      EXPECT_TRUE(WriteFileDurably(theirs_, fmt::format("{}/{}", dir, name), content).ok());
    }
    raftpb::SnapshotMeta meta;
    meta.set_index(50);
    meta.set_term(4);
    return meta;
  }

  absl::StatusOr<raftpb::SnapshotReply> Answer(const raftpb::SnapshotRequest& request) {
    raftpb::SnapshotReply reply;
    if (request.has_open()) {
      damaged_id_ = request.open().damaged_id();
      auto manifest = copies_->Acquire(request.open().min_index(), request.open().resume_id());
      if (!manifest.ok()) return manifest.status();
      *reply.mutable_manifest() = *manifest;
      return reply;
    }
    const raftpb::SnapshotPart& part = request.part();
    auto content =
        copies_->Read(part.id(), static_cast<int>(part.file()), part.offset(), part.bytes());
    if (!content.ok()) return content.status();
    *reply.mutable_data()->mutable_part() = part;
    reply.mutable_data()->set_content(*content);
    return reply;
  }
  // One connection, which breaks after so many answers, and what follows when all is here.
  absl::Status Connect(int answers = 1'000'000, uint64_t min_index = 40) {
    auto asked = receiver_->Open(min_index);
    if (!asked.ok()) return asked.status();
    std::deque<raftpb::SnapshotRequest> waiting(asked->begin(), asked->end());
    while (!waiting.empty() && answers-- > 0) {
      most_waiting_ = std::max(most_waiting_, waiting.size());
      auto reply = Answer(waiting.front());
      if (!reply.ok()) return reply.status();
      parts_ += reply->has_data();
      waiting.pop_front();
      auto more = receiver_->OnReply(*reply);
      if (!more.ok()) return more.status();
      waiting.insert(waiting.end(), more->begin(), more->end());
    }
    while (receiver_->whole() && !receiver_->done()) {
      if (absl::Status s = receiver_->VerifyOrCommit(); !s.ok()) return s;
    }
    return absl::OkStatus();
  }
  void ExpectFetched() {
    EXPECT_TRUE(receiver_->done());
    for (const auto& [name, content] : files_) {
      auto fetched = ReadFile(ours_, paths_.incoming() + "/" + name);
      EXPECT_EQ(fetched.value_or(fetched.status().ToString()), content);
    }
    auto intent = Read(ours_, paths_.intent());
    ASSERT_TRUE(intent.ok() && intent->has_value()) << intent.status();
    EXPECT_EQ((*intent)->meta().index(), 50u);
  }

  const datadir::Paths paths_{.dir = "/m"};
  std::map<std::string, std::string> files_ = {
      {"a", std::string(250, 'a')}, {"b", ""}, {"c", std::string(100, 'c')}, {"d", "d"}};
  MemoryFileSystem theirs_, ours_;
  testing::ManualClock clock_;
  bool has_checksums_ = true;
  uint64_t seeds_ = 0;
  std::unique_ptr<Checkpoints> copies_;
  std::unique_ptr<Receiver> receiver_;
  absl::StatusOr<bool> verdict_ = true;
  std::string damaged_id_;  // as the last connection opened
  size_t most_waiting_ = 0;
  int parts_ = 0;
};

}  // namespace kdb::snapshot
