package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

const adminLimit = 3 * time.Second // of a call that may meet a broken cluster

// Admin runs kdbctl and returns what it printed. An error has what it said.
func (c *Cluster) Admin(ctx context.Context, limit time.Duration, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, limit+adminLimit)
	defer cancel()
	full := append([]string{"--meta", strings.Join(c.addresses(Meta, 0), ","), "--timeout",
		fmt.Sprint(int(limit.Seconds())), "--tls-dir", c.certs("admin")}, args...)
	command := exec.CommandContext(ctx, c.Ctl, full...)
	var stdout, stderr bytes.Buffer
	command.Stdout, command.Stderr = &stdout, &stderr
	if err := command.Run(); err != nil {
		return "", fmt.Errorf("kdbctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return stdout.String(), nil
}

// Voters of a group (0: meta), ids by address, as its leader knows them.
func (c *Cluster) Voters(ctx context.Context, group int) (map[string]uint64, error) {
	text, err := c.Admin(ctx, adminLimit, "-o", "json", "member", "list", fmt.Sprint(group))
	if err != nil {
		return nil, err
	}
	var reply struct {
		Members []struct {
			ID            uint64
			Address, Role string
		}
	}
	if err := json.Unmarshal([]byte(text), &reply); err != nil {
		return nil, fmt.Errorf("kdbctl member list %d: %w", group, err)
	}
	voters := map[string]uint64{}
	for _, member := range reply.Members {
		if member.Role == "voter" {
			voters[member.Address] = member.ID
		}
	}
	return voters, nil
}

// MemberID is the id that a server votes with in its group.
func (c *Cluster) MemberID(ctx context.Context, s *Server) (uint64, error) {
	voters, err := c.Voters(ctx, s.Group)
	if err != nil {
		return 0, err
	}
	if id := voters[s.Address]; id != 0 {
		return id, nil
	}
	return 0, fmt.Errorf("group %d has no voter at %s (%s)", s.Group, s.Address, s.Name)
}

// TransferLeader makes a kv lead its group.
func (c *Cluster) TransferLeader(ctx context.Context, to *Server) error {
	id, err := c.MemberID(ctx, to)
	if err != nil {
		return err
	}
	_, err = c.Admin(ctx, adminLimit, "transfer-leader", fmt.Sprint(to.Group), fmt.Sprint(id))
	return err
}

// Insist repeats a call of kdbctl until it succeeds: what else goes wrong meanwhile may keep it from being done, and a change of
// members may be repeated. An error: the context has ended.
func (c *Cluster) Insist(ctx context.Context, args ...string) error {
	for {
		_, err := c.Admin(ctx, adminLimit, args...)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; the last try: %v", ctx.Err(), err)
		case <-time.After(pollStep):
		}
	}
}
