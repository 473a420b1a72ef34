// Package locks has clients that compete for locks with a TTL, and judges them: no lock expires early, and none has two holders.
package locks

import (
	"fmt"
	"sort"
	"time"
)

const (
	// Stamps and replies round to a millisecond, also at each failover.
	rounding = 10 * time.Millisecond
	// A lock may lose a thousandth of its TTL, and as much again at each migration of its slot.
	ttlPerTolerance = 1000
	mostMigrations  = 20
)

// Hold is one acknowledged acquisition. All times are those of the run.
type Hold struct {
	Key, Owner  string
	Moves       bool // its slot migrates between the groups
	TTL         time.Duration
	Sent, Acked time.Duration
	Released    time.Duration // when its owner sent the release; 0: the owner let it expire
	Looks       []Look        // before the release
}

// Look is an owner's read of its lock.
type Look struct {
	Return time.Duration
	Left   time.Duration // by PTTL; 0 if the lock is gone or has another owner
}

// promised is the time until which the lock must last, unless it is released.
func (h Hold) promised() time.Duration {
	tolerance := rounding + h.TTL/ttlPerTolerance
	if h.Moves {
		tolerance *= 1 + mostMigrations
	}
	return h.Sent + h.TTL - tolerance
}

// end is the time until which its owner may rely on the lock.
func (h Hold) end() time.Duration {
	if h.Released != 0 && h.Released < h.promised() {
		return h.Released
	}
	return h.promised()
}

func (h Hold) String() string {
	return fmt.Sprintf("%s of %s (sent at %s, TTL %s)", h.Key, h.Owner, h.Sent.Round(time.Millisecond), h.TTL)
}

// Judge returns the violations.
func Judge(holds []Hold) []string {
	holds = append([]Hold{}, holds...)
	sort.SliceStable(holds, func(i, j int) bool { return holds[i].Acked < holds[j].Acked })
	var violations []string
	longest := map[string]Hold{} // of each key's holds so far, the one that ends last
	for _, h := range holds {
		for _, look := range h.Looks {
			if lost := h.promised() - (look.Return + look.Left); lost > 0 {
				violations = append(violations, fmt.Sprintf("the lock %s expires %s too early", h, lost.Round(time.Millisecond)))
				break
			}
		}
		// A reply that came after the end of its TTL gave no lock.
		before := longest[h.Key]
		if h.Acked < h.end() && h.Acked < before.end() {
			violations = append(violations, fmt.Sprintf("two clients hold one lock: %s, and %s", before, h))
		}
		if h.end() > before.end() {
			longest[h.Key] = h
		}
	}
	return violations
}
