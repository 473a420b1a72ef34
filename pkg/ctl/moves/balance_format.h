// The weights of a plan and the balancer's status, as text and as JSON.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "pkg/shard/slot.h"
#include "proto/meta.pb.h"

namespace kdb::ctl {

// As in ", with databases 2,4"; empty if the slots hold none of the databases 1 to 15.
std::string DatabasesAmong(const std::vector<shard::Slot>& slots);

// Each group before and after. They are empty if the weights are not known.
std::string PlanWeightsText(const metapb::Plan& plan);
nlohmann::json PlanWeightsJson(const metapb::Plan& plan);

// `hot_keys` are those of the slot that is too heavy, as raw bytes.
std::string BalanceText(const metapb::ListMovesReply& reply,
                        const std::vector<std::string>& hot_keys);
nlohmann::json BalanceJson(const metapb::ListMovesReply& reply,
                           const std::vector<std::string>& hot_keys);

}  // namespace kdb::ctl
