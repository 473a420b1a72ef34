package report

import (
	"fmt"

	"eraftkdb/e2e/chaos/locks"
)

// LocksTarget is missed unless some locks were released, and some were watched until their TTL was over.
func LocksTarget(holds []locks.Hold) Target {
	released, expired := 0, 0
	for _, h := range holds {
		if h.Released != 0 {
			released++
		} else if len(h.Looks) > 0 {
			expired++
		}
	}
	return Target{What: "locks are released, and expire", Found: fmt.Sprintf("%d released, %d expired", released, expired),
		Met: released > 0 && expired > 0}
}
