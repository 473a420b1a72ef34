// Where the command table differs from redis-server 7.0 on purpose, each with the reason. Only
// tests include this.
#pragma once

#include <string_view>

namespace kdb::redis {

struct ReferenceException {
  std::string_view name;
  std::string_view reason;
};

// Rows that Redis 7.0 does not have.
inline constexpr ReferenceException kNotInRedis[] = {
    {"client|no-touch", "of Redis 7.2"},
    {"client|setinfo", "of Redis 7.2; client libraries send it on connect"},
    {"cluster|slot-stats", "of Redis 8.2"},
    {"delex", "of Redis 8.4"},
    {"delifeq", "of Valkey 9.0"},
    {"digest", "of Redis 8.4"},
    {"hexpire", "of Redis 7.4"},
    {"hexpireat", "of Redis 7.4"},
    {"hexpiretime", "of Redis 7.4"},
    {"hgetdel", "of Redis 8.0"},
    {"hgetex", "of Redis 8.0"},
    {"hotkeys", "of Redis 8.6"},
    {"hotkeys|get", "of Redis 8.6"},
    {"hotkeys|help", "of Redis 8.6"},
    {"hotkeys|reset", "of Redis 8.6"},
    {"hotkeys|start", "of Redis 8.6"},
    {"hotkeys|stop", "of Redis 8.6"},
    {"hpersist", "of Redis 7.4"},
    {"hpexpire", "of Redis 7.4"},
    {"hpexpireat", "of Redis 7.4"},
    {"hpexpiretime", "of Redis 7.4"},
    {"hpttl", "of Redis 7.4"},
    {"hsetex", "of Redis 8.0"},
    {"httl", "of Redis 7.4"},
    {"msetex", "of Redis 8.4"},
    {"shardgroup", "our own"},
    {"shardgroup|help", "our own"},
    {"shardgroup|join", "our own"},
    {"shardgroup|leave", "our own"},
    {"shardgroup|move", "our own"},
    {"shardgroup|query", "our own"},
    {"waitaof", "of Redis 7.2"},
    {"xackdel", "of Redis 8.2"},
    {"xdelex", "of Redis 8.2"},
};

// Subcommands of our containers that only Redis has.
inline constexpr ReferenceException kOnlyInRedis[] = {
    {"acl|load", "users are in the catalog, not in a file"},
    {"latency|doctor", "its advice is about the internals of Redis"},
    {"latency|graph", "LATENCY HISTORY has the data, and the dashboards have graphs"},
    {"memory|doctor", "memory is no more than a cache"},
    {"memory|malloc-stats", "memory is no more than a cache"},
    {"memory|purge", "memory is no more than a cache"},
    {"memory|stats", "memory is no more than a cache"},
    {"module|load", "native code could make replicas differ"},
    {"module|loadex", "native code could make replicas differ"},
    {"module|unload", "native code could make replicas differ"},
    {"config|rewrite", "the configuration file belongs to the operator"},
    {"script|debug", "no debugger"},
    {"cluster|addslots", "kdbctl moves slots"},
    {"cluster|addslotsrange", "kdbctl moves slots"},
    {"cluster|delslots", "kdbctl moves slots"},
    {"cluster|delslotsrange", "kdbctl moves slots"},
    {"cluster|flushslots", "kdbctl moves slots"},
    {"cluster|setslot", "kdbctl moves slots"},
    {"cluster|failover", "kdbctl manages members"},
    {"cluster|forget", "kdbctl manages members"},
    {"cluster|meet", "kdbctl manages members"},
    {"cluster|replicate", "kdbctl manages members"},
    {"cluster|reset", "kdbctl manages members"},
    {"cluster|bumpepoch", "meta keeps the configuration"},
    {"cluster|saveconfig", "meta keeps the configuration"},
    {"cluster|set-config-epoch", "meta keeps the configuration"},
    {"cluster|count-failure-reports", "there is no cluster bus"},
    {"cluster|links", "there is no cluster bus"},
};

}  // namespace kdb::redis
