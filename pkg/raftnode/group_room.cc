#include "pkg/raftnode/group_room.h"

#include <fmt/format.h>

#include <optional>
#include <set>
#include <utility>

#include "pkg/raft/quorum.h"

namespace kdb::raftnode {
namespace {

std::string_view Meaning(DiskLevel level) {
  switch (level) {
    case DiskLevel::kRoom:
      return "the disk has room";
    case DiskLevel::kWarn:
      return "the disk is filling up: make room or enlarge it before writes are refused";
    case DiskLevel::kFull:
      return "the disk is nearly full: writes that grow data are refused";
    case DiskLevel::kReserve:
      return "the disk is full: all writes are refused";
  }
  return "";
}

}  // namespace

std::string Describe(const DiskStatus& disk) {
  std::string all(Meaning(disk.level));
  if (!disk.text.empty()) all += fmt::format(" ({})", disk.text);
  if (disk.quorum_full) {
    all +=
        "; the disks of other members are nearly full too, and those with room do not form a "
        "quorum: writes that grow data are refused";
  }
  return all;
}

void GroupRoom::SetOwn(DiskLevel level, std::string text) {
  own_ = level;
  own_text_ = std::move(text);
}

bool GroupRoom::Update(const raft::RaftStatus& node) {
  std::set<raft::NodeId> full;
  for (const raft::ProgressStatus& peer : node.progress) {
    if (peer.disk_full && peer.id != node.id) full.insert(peer.id);
  }
  auto has_room = [&](raft::NodeId id) -> std::optional<bool> {
    return id == node.id ? own_ < DiskLevel::kFull : !full.contains(id);
  };
  const bool quorum_full =
      !full.empty() && raft::QuorumVote(node.conf, has_room) != raft::VoteResult::kWon;
  const bool changed =
      own_ != status_.level || quorum_full != status_.quorum_full || own_text_ != status_.text;
  if (changed) status_ = {.level = own_, .quorum_full = quorum_full, .text = own_text_};
  return changed;
}

}  // namespace kdb::raftnode
