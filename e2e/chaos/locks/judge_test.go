package locks

import (
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

// hold has a TTL of 5 s, and is acknowledged after 10 ms.
func hold(owner string, sent time.Duration) Hold {
	return Hold{Key: "lock", Owner: owner, TTL: 5000 * ms, Sent: sent, Acked: sent + 10*ms}
}

func with(h Hold, change func(*Hold)) Hold {
	change(&h)
	return h
}

func TestJudge(t *testing.T) {
	first := hold("a", 1000*ms)
	seen := func(at, left time.Duration) Hold { return with(first, func(h *Hold) { h.Looks = []Look{{at, left}} }) }
	for name, c := range map[string]struct {
		holds []Hold
		want  string
	}{
		"taken after its TTL":       {[]Hold{first, hold("b", 5980*ms)}, ""},
		"taken before its TTL":      {[]Hold{hold("b", 5900*ms), first}, "two clients hold one lock"},
		"taken after a release":     {[]Hold{with(first, func(h *Hold) { h.Released = 2000 * ms }), hold("b", 2000*ms)}, ""},
		"taken before a release":    {[]Hold{with(first, func(h *Hold) { h.Released = 2000 * ms }), hold("b", 1500*ms)}, "two clients"},
		"another lock":              {[]Hold{first, with(hold("b", 2000*ms), func(h *Hold) { h.Key = "other" })}, ""},
		"a reply after its own TTL": {[]Hold{with(first, func(h *Hold) { h.Acked = 8000 * ms }), hold("b", 7000*ms)}, ""},
		"a whole TTL":               {[]Hold{seen(2000*ms, 3990*ms)}, ""},
		"a short TTL":               {[]Hold{seen(2000*ms, 3900*ms)}, "expires 85ms too early"},
		"a short TTL in migrations": {[]Hold{with(seen(2000*ms, 3900*ms), func(h *Hold) { h.Moves = true })}, ""},
		"gone early":                {[]Hold{seen(5000*ms, 0)}, "too early"},
		"gone in time":              {[]Hold{seen(6000*ms, 0)}, ""},
	} {
		got := strings.Join(Judge(c.holds), "; ")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
