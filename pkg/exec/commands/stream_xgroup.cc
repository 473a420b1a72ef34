// XGROUP: adds, moves and removes consumer groups and their consumers.
#include "pkg/exec/commands/stream_commands.h"

namespace kdb::exec {
namespace {

struct GroupOptions {
  bool creates_stream = false;
  int64_t entries_read = -1;
};

absl::StatusOr<GroupOptions> ParseGroupOptions(const Call& call, bool may_create) {
  GroupOptions options;
  for (redis::Arguments args = call.ArgumentsFrom(5); !args.done();) {
    if (may_create && args.Option("MKSTREAM")) {
      options.creates_stream = true;
      continue;
    }
    if (!args.Option("ENTRIESREAD", 1)) return SubcommandSyntaxError(call);
    KDB_ASSIGN_OR_RETURN(options.entries_read, args.Integer());
    if (options.entries_read < -1)
      return ClientError("ERR value for ENTRIESREAD must be positive or -1");
  }
  return options;
}

absl::StatusOr<std::unique_ptr<Stream>> OpenForGroups(Call& call, bool creates = false) {
  KDB_ASSIGN_OR_RETURN(auto stream, call.keys.Open<Stream>(call.args[2]));
  if (stream->exists() || creates) return stream;
  return ClientError(
      "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to "
      "use the MKSTREAM option to create an empty stream automatically.");
}

absl::StatusOr<Stream::Group> NamedGroup(const Call& call, Stream& stream) {
  if (std::optional<Stream::Group> group = stream.FindGroup(call.args[3])) return *std::move(group);
  return NoSuchGroup(call.args[2], call.args[3]);
}

absl::Status CreateGroup(Call& call) {
  KDB_ASSIGN_OR_RETURN(const GroupOptions options, ParseGroupOptions(call, /*may_create=*/true));
  KDB_ASSIGN_OR_RETURN(const auto stream, OpenForGroups(call, options.creates_stream));
  Stream::Group group{.name = std::string(call.args[3]), .entries_read = options.entries_read};
  KDB_ASSIGN_OR_RETURN(group.last_delivered, call.args[4] == "$"
                                                 ? stream->last_id()
                                                 : redis::ParseStreamId(call.args[4]));
  if (stream->FindGroup(group.name))
    return ReplyError(call, "BUSYGROUP Consumer Group name already exists");
  stream->Create();
  stream->Put(group);
  call.keys.Save(*stream, "xgroup-create");
  return call.ReplyOk();
}

absl::Status SetGroupId(Call& call) {
  KDB_ASSIGN_OR_RETURN(const GroupOptions options, ParseGroupOptions(call, /*may_create=*/false));
  KDB_ASSIGN_OR_RETURN(const auto stream, OpenForGroups(call));
  KDB_ASSIGN_OR_RETURN(Stream::Group group, NamedGroup(call, *stream));
  KDB_ASSIGN_OR_RETURN(group.last_delivered, call.args[4] == "$"
                                                 ? stream->last_id()
                                                 : redis::ParseStreamBound(call.args[4]));
  group.entries_read = options.entries_read;
  stream->Put(group);
  call.keys.Save(*stream, "xgroup-setid");
  call.keys.Wake(*stream);
  return call.ReplyOk();
}

absl::Status DestroyGroup(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto stream, OpenForGroups(call));
  const std::optional<Stream::Group> group = stream->FindGroup(call.args[3]);
  if (!group) return call.ReplyInteger(0);
  stream->Remove(*group);
  call.keys.Save(*stream, "xgroup-destroy");
  call.keys.Wake(*stream);
  return call.ReplyInteger(1);
}

absl::Status CreateConsumer(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto stream, OpenForGroups(call));
  KDB_ASSIGN_OR_RETURN(const Stream::Group group, NamedGroup(call, *stream));
  const Visit visit(call, *stream, group, call.args[4]);
  if (visit.is_new) call.keys.Save(*stream, visit.event());
  return call.ReplyInteger(visit.is_new ? 1 : 0);
}

absl::Status DeleteConsumer(Call& call) {
  KDB_ASSIGN_OR_RETURN(Removal removal, Removal::Open(call.keys, call.args[2]));
  if (removal.lost_value()) return call.ReplyCount(removal.removed());
  KDB_ASSIGN_OR_RETURN(const auto stream, OpenForGroups(call));
  if (removal.continues() && !stream->FindGroup(call.args[3])) {
    return call.ReplyCount(removal.removed());
  }
  KDB_ASSIGN_OR_RETURN(const Stream::Group group, NamedGroup(call, *stream));
  const std::optional<Stream::Consumer> consumer = stream->FindConsumer(group, call.args[4]);
  if (!consumer) return call.ReplyCount(removal.removed());
  const bool finished = stream->Remove(group, *consumer, removal);
  call.keys.Save(*stream, finished ? "xgroup-delconsumer" : "");
  if (finished) return call.ReplyCount(removal.removed());
  removal.Pause({});
  return absl::OkStatus();
}

constexpr ExecutorRow kXgroupRows[] = {
    {"xgroup|create", CreateGroup},         {"xgroup|createconsumer", CreateConsumer},
    {"xgroup|delconsumer", DeleteConsumer}, {"xgroup|destroy", DestroyGroup},
    {"xgroup|setid", SetGroupId},
};

}  // namespace

std::span<const ExecutorRow> StreamGroupExecutors() { return kXgroupRows; }

}  // namespace kdb::exec
