package cluster

import (
	"math/rand"
	"testing"
)

func TestEachStartDrawsOtherSettings(t *testing.T) {
	random, values := rand.New(rand.NewSource(1)), map[string]map[string]bool{}
	for i := 0; i < 50; i++ {
		for flags := drawSettings(random); len(flags) > 0; flags = flags[2:] {
			if values[flags[0]] == nil {
				values[flags[0]] = map[string]bool{}
			}
			values[flags[0]][flags[1]] = true
		}
	}
	for flag, seen := range values {
		if len(seen) < 3 {
			t.Errorf("%s: %v", flag, seen)
		}
	}
}
