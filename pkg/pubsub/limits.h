// Bounds of pub/sub. docs/commands.md tells users about them.
#pragma once

#include <chrono>
#include <cstddef>

namespace kdb::pubsub {

inline constexpr size_t kMaxNameBytes = 4 << 10;      // of a channel or a pattern
inline constexpr size_t kMaxSubscriptions = 100'000;  // of one client, of each kind
inline constexpr size_t kMaxSubscriptionBytes = 1
                                                << 30;  // of all clients of a proxy, as counted by
inline constexpr size_t kSubscriptionBytes = 512;       // so much for each, and its name
inline constexpr size_t kMaxUnreadBytes = 32 << 20;     // of messages, by one client

// Messages of a proxy that no leader has answered yet; one is always taken.
inline constexpr size_t kMaxPublishingBytes = 256 << 20;
// What a proxy may leave unread at a leader, and a leader unhandled of a proxy.
inline constexpr size_t kMaxFeedBytes = 512 << 20;
// Messages of executed log entries that the broker has not handled yet.
inline constexpr size_t kMaxLoggedBytes = 256 << 20;
// A new leader keeps its first messages for proxies that are still on their way to it.
inline constexpr size_t kMaxBacklogBytes = 16 << 20;
inline constexpr std::chrono::milliseconds kBacklogTime{10'000};
// Frames are closed when they are larger; one with a large message is.
inline constexpr size_t kFrameBytes = 1 << 20;
// Of the names in one answer.
inline constexpr size_t kMaxAnswerBytes = 32 << 20;

// A leader says that it is there; a proxy looks for another one when it hears nothing.
inline constexpr std::chrono::milliseconds kReassureEvery{500};
inline constexpr std::chrono::milliseconds kLeaderSilence{2500};
// A member that stops leading waits this long for the first entry of the next term.
inline constexpr std::chrono::milliseconds kHandOverPatience{1000};
// Subscribers are told of a gap when the next leader is found, and after this long without one.
inline constexpr std::chrono::milliseconds kGapPatience{10'000};
// A subscription counts when every shard group knows it. One that has no leader is not waited for
// any longer: it learns it later.
inline constexpr std::chrono::milliseconds kSubscribePatience{2000};
// Before messages go to another broker, the last ones of a leaving group get this head start.
inline constexpr std::chrono::milliseconds kHandOverPause{20};
// A feed listens this much longer to a group that has left: messages may still be on their way.
inline constexpr std::chrono::milliseconds kLinger{2000};

}  // namespace kdb::pubsub
