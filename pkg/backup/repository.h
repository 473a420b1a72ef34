// One cluster's objects in a store: their names and their contents (FORMAT.md).
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/backup/store/store.h"
#include "proto/backup_format.pb.h"

namespace kdb::backup {

// An archived part of a group's log. Each timeline has a log of its own: after the cluster has gone
// back in time, an index stands for another entry.
struct LogSpan {
  uint64_t first = 0;
  uint64_t last = 0;
  int64_t modified_ms = 0;
  uint64_t timeline = 0;
  uint64_t bytes = 0;  // of its object, if it was listed
};

// An object of marks. The log is archived without a hole from the time `chain_ms` up to them.
struct MarkSpan {
  int64_t first_ms = 0;
  int64_t last_ms = 0;
  int64_t chain_ms = 0;
  bool stale = false;    // in each of its marks, a group did not answer
  bool untimed = false;  // its times only give the order
  uint64_t timeline = 0;
};

// Thread-safe. Names are relative to the cluster's folder, and errors name their object.
class Repository {
 public:
  static constexpr std::string_view kBackups = "backups";
  static constexpr std::string_view kExpired = "expired";
  static constexpr std::string_view kPieces = "pieces";

  // `store` outlives it.
  Repository(store::Store& store, std::string cluster_id)
      : store_(store), cluster_id_(std::move(cluster_id)) {}

  const std::string& cluster_id() const { return cluster_id_; }
  uint64_t uploaded_bytes() const { return uploaded_; }
  // For Requests.
  int width() const { return store_.width(); }
  // Later calls fail with CANCELLED, and so does a listing that is under way.
  void Cancel() { cancelled_ = true; }

  static bool IsBackupId(std::string_view name);
  static std::string BackupName(std::string_view id);
  static std::string ExpiredName(std::string_view id);
  static std::string UsersName(int64_t time_ms);
  static std::string NameOf(const backuppb::Piece& piece);
  static std::string NameOf(uint64_t gid, const LogSpan& span);
  static std::string NameOf(const MarkSpan& span);

  absl::Status Write(const std::string& name, const google::protobuf::MessageLite& message);
  absl::Status Read(const std::string& name, google::protobuf::MessageLite* message);
  // The two halves of Read. An object that is fetched ahead waits compressed.
  absl::StatusOr<std::string> Fetch(const std::string& name);
  absl::Status Decode(const std::string& name, std::string_view bytes,
                      google::protobuf::MessageLite* message) const;
  absl::Status Delete(const std::string& name);

  absl::StatusOr<backuppb::Piece> WritePiece(const std::string& backup, std::string_view content);
  // DATA_LOSS: the content does not have its hash.
  absl::StatusOr<std::string> ReadPiece(const backuppb::Piece& piece);

  // The objects' names are relative to `folder`. The lists below skip names of another form.
  absl::Status List(std::string_view folder, store::Store::Visitor visit,
                    const store::Selection& selection = {});
  // Returns the sizes by name.
  absl::StatusOr<std::map<std::string, uint64_t>> ListPieces();
  // These are in ascending order, and the log by timeline first.
  absl::StatusOr<std::vector<std::string>> ListBackups();
  absl::StatusOr<std::map<uint64_t, std::vector<LogSpan>>> ListLog();
  // Returns the segments that begin around `index` and at `index` + 1. Among them is the last one
  // that begins by `index`, if there is one.
  absl::StatusOr<std::vector<LogSpan>> ListLogNear(uint64_t gid, uint64_t timeline, uint64_t index);
  // Returns at least the segments from entry `first` on. The log has reached entry `known`.
  absl::StatusOr<std::vector<LogSpan>> ListLogFrom(uint64_t gid, uint64_t timeline, uint64_t first,
                                                   uint64_t known);
  absl::StatusOr<bool> HasLog();
  // It may leave out those that begin before `since_ms`.
  absl::StatusOr<std::vector<MarkSpan>> ListMarks(int64_t since_ms = 0);
  absl::StatusOr<std::vector<int64_t>> ListUsers();

 private:
  std::string Path(std::string_view name) const { return cluster_id_ + "/" + std::string(name); }
  absl::Status CheckRunning() const;
  absl::Status Put(const std::string& name, std::string_view bytes);
  // Adds the segments whose first entry, divided by `step`, is `digits`. With 0, it adds all.
  absl::Status ListLogAt(uint64_t gid, uint64_t timeline, uint64_t digits, uint64_t step,
                         std::vector<LogSpan>& spans);
  absl::StatusOr<std::vector<MarkSpan>> ListMarksIn(std::string_view folder, int64_t since_ms);

  store::Store& store_;
  const std::string cluster_id_;
  std::atomic<uint64_t> uploaded_ = 0;
  std::atomic<bool> cancelled_ = false;
};

// Returns the ids of the clusters that have a folder in the store.
absl::StatusOr<std::vector<std::string>> ListClusters(store::Store& store);

}  // namespace kdb::backup
