package kube

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// Servers report DiskFull from 85 % on, and the cases need some room themselves.
const mostDiskPercent = 82

// checkDisks fails if the disk behind kind's local volumes is too full for any cluster to be Ready. All nodes share that disk.
func (s *suite) checkDisks(ctx context.Context) error {
	out, err := s.cluster.Run(ctx, "", "docker", "exec", s.controlPlane(), "df", "--output=pcent", "/var")
	if err != nil {
		return err
	}
	_, number, _ := strings.Cut(out, "\n")
	percent, err := strconv.Atoi(strings.Trim(number, " %\n"))
	if err != nil {
		return fmt.Errorf("df has printed %q: %w", out, err)
	}
	if percent > mostDiskPercent {
		return fmt.Errorf("the disk of Docker is %d %% full, so servers on kind's volumes would report DiskFull: "+
			"free space until at most %d %% is used, for example with docker system prune", percent, mostDiskPercent)
	}
	return nil
}

// controlPlane is the name of that node, and of its container.
func (s *suite) controlPlane() string { return s.cluster.Name + "-control-plane" }
