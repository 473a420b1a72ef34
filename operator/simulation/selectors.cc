#include "operator/simulation/selectors.h"

#include <algorithm>
#include <string>

#include "pkg/base/check.h"

namespace kdb::simulation {
namespace {

using kube::Json;
using kube::PartAt;

bool HasPairs(const Json& labels, const Json& pairs) {
  for (auto pair = pairs.begin(); pair != pairs.end(); ++pair) {
    const auto label = labels.find(pair.key());
    if (label == labels.end() || *label != *pair) return false;
  }
  return true;
}

bool MeetsAll(const Json& labels, const Json& expressions) {
  return std::all_of(expressions.begin(), expressions.end(), [&](const Json& expression) {
    const std::string relation = kube::TextAt(expression, "/operator");
    const auto label = labels.find(kube::TextAt(expression, "/key"));
    const bool exists = label != labels.end();
    if (relation == "Exists") return exists;
    if (relation == "DoesNotExist") return !exists;
    KDB_CHECK(relation == "In" || relation == "NotIn", "no model of {}", relation);
    const Json& values = PartAt(expression, "/values");
    const bool listed = exists && std::find(values.begin(), values.end(), *label) != values.end();
    return listed == (relation == "In");
  });
}

bool SelectsNode(const Json& selector, const Json& node) {
  const Json& terms = PartAt(selector, "/nodeSelectorTerms");
  return selector.is_null() || std::any_of(terms.begin(), terms.end(), [&](const Json& term) {
           return !term.empty() &&
                  MeetsAll(PartAt(node, "/metadata/labels"), PartAt(term, "/matchExpressions")) &&
                  MeetsAll({{"metadata.name", kube::NameOf(node)}}, PartAt(term, "/matchFields"));
         });
}

}  // namespace

bool Selects(const Json& selector, const Json& object) {
  const Json& labels = PartAt(object, "/metadata/labels");
  return !selector.is_null() && HasPairs(labels, PartAt(selector, "/matchLabels")) &&
         MeetsAll(labels, PartAt(selector, "/matchExpressions"));
}

bool TermSelects(const Json& term, const Json& owner, const Json& pod) {
  for (const Json& key : PartAt(term, "/matchLabelKeys")) {
    const std::string own = kube::LabelOf(owner, key);
    if (!own.empty() && own != kube::LabelOf(pod, key)) return false;
  }
  return Selects(PartAt(term, "/labelSelector"), pod);
}

bool AcceptsNode(const Json& pod, const Json& node) {
  const Json& required =
      PartAt(pod, "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution");
  return HasPairs(PartAt(node, "/metadata/labels"), PartAt(pod, "/spec/nodeSelector")) &&
         SelectsNode(required, node);
}

bool ReachesNode(const Json& volume, const Json& node) {
  return SelectsNode(PartAt(volume, "/spec/nodeAffinity/required"), node);
}

}  // namespace kdb::simulation
