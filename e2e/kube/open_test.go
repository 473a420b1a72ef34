package kube

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"
)

func TestAwaitOpenOutlastsARefusal(t *testing.T) {
	e := &env{T: t, ctx: context.Background()}
	dials := 0
	e.awaitOpen("node:30000", func(string, string, time.Duration) (net.Conn, error) {
		if dials++; dials == 1 {
			return nil, syscall.ECONNREFUSED
		}
		ours, _ := net.Pipe()
		return ours, nil
	})
	if dials != 2 {
		t.Errorf("%d dials, want 2", dials)
	}
}
