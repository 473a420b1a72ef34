// Models StorageClasses and their volumes. Every class waits for its first consumer.
#pragma once

#include <string>

#include "operator/simulation/world.h"

namespace kdb::simulation {

void CreateStorageClasses(World& world);
// Adds a volume of kManualClass. The volume serves one PVC, and is never used again.
void AddManualVolume(World& world, const std::string& node);

// Returns the scheduler's reason why the PVC cannot have a volume on the node, or null.
const char* VolumeConflict(const World& world, const Json& claim, const Json& node);
// Binds the PVC, unless it is bound. There must be no conflict.
void BindClaim(World& world, const Json& claim, const Json& node);
// Deletes the data and applies the reclaim policy, after the volume's PVC is gone.
void ReclaimVolume(World& world, const std::string& volume);

// The node that a local volume belongs to. Empty for other volumes.
std::string NodeOfVolume(const World& world, const std::string& volume);

}  // namespace kdb::simulation
