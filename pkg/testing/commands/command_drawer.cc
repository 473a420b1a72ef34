#include "pkg/testing/commands/command_drawer.h"

#include <algorithm>
#include <cstdlib>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "pkg/base/check.h"
#include "pkg/base/sha1.h"
#include "pkg/rdb/payload.h"
#include "pkg/redis/function_payload.h"
#include "pkg/testing/commands/drawn_scripts.h"

namespace kdb::testing {
namespace {

constexpr std::string_view kKeyKinds = "AABGHHLNOPSTUWXZ";
constexpr int kMostPicks = 100'000;

bool RunsOnShard(const redis::Command& row) {
  return row.route != redis::Route::kProxy && row.route != redis::Route::kCatalog;
}

std::vector<const redis::Command*> RowsWhere(bool on_shard) {
  std::vector<const redis::Command*> rows;
  for (const redis::Command* command : redis::AllCommands()) {
    if (command->subcommands.empty()) rows.push_back(command);
    for (const redis::Command& subcommand : command->subcommands) rows.push_back(&subcommand);
  }
  std::erase_if(rows, [&](const redis::Command* row) { return RunsOnShard(*row) != on_shard; });
  return rows;
}

template <typename Word>
const redis::Command& RowOfWords(const std::vector<Word>& words) {
  const redis::Command* row = redis::FindCommand(words.at(0));
  if (row != nullptr && !row->subcommands.empty()) row = redis::FindSubcommand(*row, words.at(1));
  KDB_CHECK(row != nullptr, "the command table lacks {}", words[0]);
  return *row;
}

const redis::Command& RowOfForm(std::string_view form) {
  return RowOfWords(FormWords(MainStep(form)));
}

std::vector<std::string_view> SimulationForms(bool newer) {
  std::vector<std::string_view> forms = FindFormClass("simulation")->forms;
  for (const std::string_view form : newer ? FormsOf("newer") : Forms()) forms.push_back(form);
  return forms;
}

// These take away what many other commands need.
bool IsRare(const redis::Command& row) {
  return row.name.find("flush") != row.name.npos || row.reach == redis::Reach::kSwap;
}

rdb::Kind PayloadKind(char key_kind) {
  if (key_kind == 'H') return rdb::Kind::kHash;
  if (key_kind == 'L' || key_kind == 'O') return rdb::Kind::kList;
  if (key_kind == 'S') return rdb::Kind::kSet;
  if (key_kind == 'Z' || key_kind == 'X' || key_kind == 'G') return rdb::Kind::kSortedSet;
  return key_kind == 'T' || key_kind == 'U' ? rdb::Kind::kStream : rdb::Kind::kString;
}

}  // namespace

std::vector<const redis::Command*> ShardRows() { return RowsWhere(/*on_shard=*/true); }

bool AlwaysFails(const redis::Command& row) {
  return row.name == "script|kill" || row.name == "function|kill";
}

const redis::Command& RowOf(const std::vector<std::string>& args) { return RowOfWords(args); }

CommandDrawer::CommandDrawer(uint64_t seed, Options options)
    : FormExpander(seed, options.members, options.placeholders), options_(std::move(options)) {
  for (const std::string_view form : SimulationForms(options_.newer)) {
    forms_.push_back({&RowOfForm(form), MainStep(form)});
  }
}

bool CommandDrawer::HasForm(const redis::Command& row) const {
  return std::ranges::any_of(forms_, [&](const Form& form) { return form.row == &row; });
}

std::vector<std::string> CommandDrawer::Next(int64_t now_ms) {
  const Form& form = PickForm(Caller::kClient);
  Begin(now_ms);
  return Expand(form.text);
}

std::vector<std::string> CommandDrawer::Draw(const redis::Command& row, int64_t now_ms) {
  std::vector<const Form*> forms;
  for (const Form& form : forms_) {
    if (form.row == &row) forms.push_back(&form);
  }
  KDB_CHECK(!forms.empty(), "{} has no form", row.name);
  const Form& form = *forms[random_.Uniform(forms.size())];
  Begin(now_ms);
  return Expand(form.text);
}

std::vector<std::vector<std::string>> CommandDrawer::DrawSteps(std::string_view form,
                                                               int64_t now_ms) {
  Begin(now_ms);
  std::vector<std::vector<std::string>> commands;
  for (const std::string_view step : Steps(form)) commands.push_back(Expand(step));
  return commands;
}

const CommandDrawer::Form& CommandDrawer::PickForm(Caller caller) {
  for (int picks = 0;; ++picks) {
    KDB_CHECK(picks < kMostPicks, "the options allow no command");
    const Form& form = forms_[random_.Uniform(forms_.size())];
    const redis::Command& row = *form.row;
    if (caller != Caller::kClient && (row.flags & redis::kNoScript) != 0) continue;
    if (caller == Caller::kReadingScript && redis::Writes(row)) continue;
    if (options_.allows && !options_.allows(row)) continue;
    if (!IsRare(row) || random_.OneIn(4)) return form;
  }
}

void CommandDrawer::Begin(int64_t now_ms) {
  BeginForm();
  now_ms_ = now_ms;
  prefix_ = kept_prefix_;
  if (prefix_.empty()) prefix_ = options_.prefixes[random_.Uniform(options_.prefixes.size())];
}

void CommandDrawer::Append(const std::string& word, std::vector<std::string>* args) {
  if (word == "$fields" || word == "$pairs") {
    FormExpander::Append(word, args);
  } else if (word == "$call" || word == "$call_ro") {
    const Caller caller = word == "$call" ? Caller::kScript : Caller::kReadingScript;
    AppendCall(Expand(PickForm(caller).text), args);
  } else if (word == "$proxy_call") {
    AppendCall(ProxyCommand(), args);
  } else if (word.starts_with('@')) {
    args->push_back(prefix_ + word.substr(1));
  } else {
    args->push_back(word.size() > 1 && word[0] == '$' ? Placeholder(word) : word);
  }
}

// Appends the keys and arguments that drawn_scripts.h describes.
void CommandDrawer::AppendCall(const std::vector<std::string>& command,
                               std::vector<std::string>* args) {
  const std::vector<std::string_view> views(command.begin(), command.end());
  const redis::Command& row = RowOf(command);
  std::vector<int> positions;
  if (RunsOnShard(row)) redis::KeyPositions(row, views, &positions);
  args->push_back(std::to_string(positions.size() + 1));
  args->push_back(prefix_ + "R" + Between(1, 3));
  for (const int position : positions) args->push_back(command[position]);
  args->push_back(Placeholder("$db"));
  args->insert(args->end(), command.begin(), command.end());
}

// A shard group answers some of the proxy's commands for a script, and refuses the others.
std::vector<std::string> CommandDrawer::ProxyCommand() {
  const std::vector<const redis::Command*> rows = RowsWhere(/*on_shard=*/false);
  const redis::Command& row = *rows[random_.Uniform(rows.size())];
  std::vector<std::string> command = absl::StrSplit(std::string(row.name), '|');
  command.resize(std::max<size_t>(command.size(), std::abs(row.arity)), Placeholder("$db"));
  return command;
}

std::string CommandDrawer::Placeholder(const std::string& word) {
  if (word == "$v") return Text();
  if (word == "$t") return Pick("0.01|0.05|0.2");
  if (word.size() == 2) return absl::ascii_isupper(word[1]) ? Key(word[1]) : Value(word[1]);
  if (word == "$ms") return std::to_string(Ttl());
  if (word == "$seconds") return std::to_string((Ttl() + 999) / 1000);
  if (word == "$at_ms") return std::to_string(now_ms_ + (random_.OneIn(10) ? -Ttl() : Ttl()));
  if (word == "$at") return std::to_string((now_ms_ + Ttl()) / 1000);
  if (word == "$id") return std::to_string(++stream_ms_) + "-0";
  if (word == "$payload") return Payload();
  if (word == "$db") {
    return std::to_string(options_.databases[random_.Uniform(options_.databases.size())]);
  }
  if (word == "$offset") {
    return std::to_string(random_.Uniform(random_.OneIn(10) ? options_.largest_value + 1 : 100));
  }
  if (word == "$degrees") {
    const std::string whole = Between(-3, 3);
    return whole + "." + Between(0, 999);
  }
  return ScriptPlaceholder(word);
}

std::string CommandDrawer::ScriptPlaceholder(std::string_view word) {
  const std::string library = Pick("first|first|second");
  if (word == "$library") return DrawnLibrary(library);
  if (word == "$libraries") {
    const std::string code = DrawnLibrary(library);
    return redis::EncodeFunctionDump(std::vector<std::string_view>{code});
  }
  const size_t script =
      random_.Uniform(word.ends_with("_ro") ? kReadingScripts : DrawnScripts().size());
  if (word.starts_with("$function")) return library + std::to_string(script);
  if (word.starts_with("$sha")) return Sha1Hex(DrawnScripts()[script]);
  KDB_CHECK(word.starts_with("$script"), "unknown placeholder {}", word);
  return std::string(DrawnScripts()[script]);
}

std::string CommandDrawer::Key(char kind) {
  if (kind == 'Y') kind = last_kind_;
  if (kind == 'K' || random_.OneIn(100)) kind = kKeyKinds[random_.Uniform(kKeyKinds.size())];
  last_kind_ = kind;
  const bool few = kind == 'T' || kind == 'U' || kind == 'G';
  return prefix_ + kind + Between(1, few ? 2 : 3);
}

std::string CommandDrawer::Text() {
  if (!random_.OneIn(30)) return Value('v');
  const auto letter = static_cast<char>('a' + random_.Uniform(26));
  std::string text(options_.largest_value - random_.Uniform(options_.largest_value / 2 + 1),
                   letter);
  return text;
}

int64_t CommandDrawer::Ttl() {
  const int64_t longest = options_.longest_ttl_ms / (random_.OneIn(3) ? 10 : 1);
  return 1 + static_cast<int64_t>(random_.Uniform(std::max<int64_t>(longest, 1)));
}

// A value of the type that the last key usually has.
std::string CommandDrawer::Payload() {
  const rdb::Kind kind = PayloadKind(last_kind_);
  rdb::PayloadEncoder encoder(kind);
  if (kind == rdb::Kind::kString) {
    encoder.Add(rdb::Text{last_kind_ == 'N' || last_kind_ == 'W' ? Between(0, 9) : Text()});
    return encoder.Finish();
  }
  const std::vector<std::string> drawn = Expand(last_kind_ == 'O' ? "+1|2|3" : "+$m");
  rdb::StreamId last;
  for (const std::string& member : std::set<std::string>(drawn.begin(), drawn.end())) {
    const std::string value = Text();
    if (kind == rdb::Kind::kHash) {
      rdb::Field field{member, value};
      if (random_.OneIn(2)) field.expire_ms = now_ms_ + Ttl();
      encoder.Add(field);
    } else if (kind == rdb::Kind::kSortedSet) {
      encoder.Add(rdb::Scored{member, last_kind_ == 'Z' ? random_.Fraction() : 0});
    } else if (kind == rdb::Kind::kStream) {
      last = {stream_ms_, last.seq + 1};
      const std::string_view fields[] = {member, value};
      encoder.Add(rdb::StreamEntry{last, fields});
    } else {
      encoder.Add(rdb::Text{member});
    }
  }
  if (kind == rdb::Kind::kStream) {
    encoder.Add(rdb::StreamInfo{last, {}, last.seq});
    encoder.Add(rdb::Group{"g1", last});
    encoder.Add(rdb::Consumer{"ann", now_ms_});
    encoder.Add(rdb::Pending{last, now_ms_, 1});
  }
  return encoder.Finish();
}

std::vector<std::string_view> ChaosForms() {
  std::vector<std::string_view> forms = FindFormClass("chaos")->forms;
  std::set<const redis::Command*> covered;
  for (const std::string_view form : forms) covered.insert(&RowOfForm(form));
  for (const std::string_view form : SimulationForms(/*newer=*/true)) {
    const redis::Command& row = RowOfForm(form);
    if (redis::Writes(row) && !AlwaysFails(row) && covered.insert(&row).second) {
      forms.push_back(form);
    }
  }
  return forms;
}

CommandDrawer::Options ChaosOptions() {
  // A script must not flush or swap the database that has the judged keys.
  return {.prefixes = {"{%tag%}"},
          .members = 8,
          .longest_ttl_ms = 20'000,
          .allows = [](const redis::Command& row) { return !IsRare(row); },
          .placeholders = "chaos"};
}

}  // namespace kdb::testing
