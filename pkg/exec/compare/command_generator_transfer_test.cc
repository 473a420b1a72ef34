// Arguments of commands that take values to other keys, compare them, or tell how they are kept.
#include "pkg/exec/compare/command_generator_test.h"
#include "pkg/redis/dump_payload.h"

namespace kdb::exec {

void CommandGenerator::Database(Args& args) {
  static constexpr const char* kDatabases[] = {"0",  "0", "0", "0",           "1",
                                               "-1", "x", "",  "99999999999", "2147483648"};
  args.push_back(OneOf(kDatabases));
}

void CommandGenerator::CopyOptions(Args& args) {
  while (random_.OneIn(2)) {
    if (random_.OneIn(3)) {
      args.push_back(AnyCase("db"));
      Database(args);
    } else {
      args.push_back(AnyCase("replace"));
    }
  }
}

void CommandGenerator::Payload(Args& args) {
  // As redis-server dumps 21 times "a": compressed.
  static const std::string kCompressed("\0\xc3\6\x15\1aa\xe0\n\0\x0a\0\xfd\x0c\xb3h\7A?h", 20);
  if (random_.OneIn(8)) return args.push_back(kCompressed);
  Value(args);
  std::string payload = redis::EncodeDump(args.back());
  if (random_.OneIn(12)) payload[random_.Uniform(payload.size())] ^= 1;
  args.back() = payload;
}

void CommandGenerator::RestoreArgs(Args& args) {
  const bool absolute = random_.OneIn(4);
  if (random_.OneIn(2)) {
    args.emplace_back("0");
  } else {
    absolute ? MillisAt(args) : Millis(args);
  }
  Payload(args);
  if (absolute) args.push_back(AnyCase("absttl"));
  if (!random_.OneIn(3)) args.push_back(AnyCase("replace"));
  if (random_.OneIn(8)) {
    args.push_back(AnyCase(random_.OneIn(2) ? "freq" : "idletime"));
    Integer(args);
  }
}

void CommandGenerator::UsageOptions(Args& args) {
  while (random_.OneIn(3)) {
    args.push_back(AnyCase("samples"));
    Integer(args);
  }
}

void CommandGenerator::LcsOptions(Args& args) {
  static constexpr const char* kFlags[] = {"idx", "idx", "withmatchlen", "len"};
  while (random_.OneIn(2)) args.push_back(AnyCase(OneOf(kFlags)));
  if (!random_.OneIn(3)) return;
  args.push_back(AnyCase("minmatchlen"));
  Integer(args);
}

}  // namespace kdb::exec
