#include "pkg/net/search_list.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kdb::net {

SearchList SearchList::Parse(std::string_view text, std::string_view own_host) {
  SearchList list;
  if (const size_t dot = own_host.find('.'); dot != std::string_view::npos) {
    list.domains.emplace_back(own_host.substr(dot + 1));
  }
  const std::vector<std::string> lines = absl::StrSplit(std::string(text), '\n');
  for (const std::string& line : lines) {
    const std::vector<std::string> words = absl::StrSplit(
        line.substr(0, line.find_first_of("#;")), absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    if (words.size() < 2) continue;
    if (words[0] == "search" || words[0] == "domain") {
      list.domains.assign(words.begin() + 1, words.end());
    }
    if (words[0] != "options") continue;
    for (const std::string& word : words) {
      int ndots = 0;
      if (word.starts_with("ndots:") && absl::SimpleAtoi(word.substr(6), &ndots))
        list.ndots = ndots;
    }
  }
  for (std::string& domain : list.domains) {
    if (domain.ends_with('.')) domain.pop_back();
  }
  std::erase(list.domains, "");
  return list;
}

std::vector<std::string> SearchList::FullNames(const std::string& host) const {
  if (host.ends_with('.')) return {host.substr(0, host.size() - 1)};
  std::vector<std::string> names;
  for (const std::string& domain : domains) {
    // In a Kubernetes pod only the cluster's domain can have such a name. Later entries of the
    // list go to upstream servers, which may never answer.
    if (std::ranges::count(domains, "svc." + domain) > 0) {
      if (host.ends_with(".svc")) return {absl::StrCat(host, ".", domain)};
      if (host.ends_with(".svc." + domain)) return {host};
    }
    names.push_back(absl::StrCat(host, ".", domain));
  }
  names.insert(std::ranges::count(host, '.') >= ndots ? names.begin() : names.end(), host);
  return names;
}

}  // namespace kdb::net
