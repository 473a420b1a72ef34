package cluster

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAnOlderHashCheckIsNotEnough(t *testing.T) {
	const late = 3 // entries that are committed until one is checked
	asked := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "# TYPE kdb_raft_commit_index gauge\nkdb_raft_commit_index %d\nkdb_hash_checked_index %d\n", 1e6+asked, 1e6+asked-late)
		asked++
	}))
	defer server.Close()
	c := &Cluster{Servers: []*Server{{Name: "kv-1", Kind: KV, Admin: strings.TrimPrefix(server.URL, "http://")}}}
	if err := c.AwaitCompared(context.Background()); err != nil || asked != late+1 {
		t.Errorf("%v after %d looks", err, asked)
	}
}

func TestFillingDisks(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "kdb_disk_level 1\n")
	}))
	defer server.Close()
	c := &Cluster{Servers: []*Server{{Name: "meta-1", Kind: Meta, Admin: strings.TrimPrefix(server.URL, "http://")}, {Name: "kv-1", Kind: KV}}}
	if got := c.FillingDisks(); len(got) != 1 || got[0] != "meta-1" {
		t.Errorf("%v", got)
	}
}

func TestQuarantineAndLevel(t *testing.T) {
	member := func(name, metrics string) *Server {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, metrics) }))
		t.Cleanup(server.Close)
		return &Server{Name: name, Kind: KV, Admin: strings.TrimPrefix(server.URL, "http://")}
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	c := &Cluster{Servers: []*Server{member("kv-1", "kdb_quarantined 0\nkdb_apply_level 8\n")}}
	if quarantine, level := c.CheckQuarantine(), c.AwaitLevel(ended, 8); quarantine != nil || level != nil {
		t.Errorf("%v, %v", quarantine, level)
	}
	c.Servers = append(c.Servers, member("kv-2", "kdb_quarantined 1\nkdb_apply_level 7\n"))
	if err := c.CheckQuarantine(); err == nil || !strings.HasSuffix(err.Error(), ": kv-2") {
		t.Errorf("%v", err)
	}
	if c.AwaitLevel(ended, 8) == nil {
		t.Error("level 7 is taken for 8")
	}
}
