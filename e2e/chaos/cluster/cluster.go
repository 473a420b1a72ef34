// Package cluster runs a whole ERaftKDB of real processes: 3 meta, groups of 3 kv, proxies, each on a host of its own.
package cluster

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"eraftkdb/e2e/chaos/sandbox"
)

// Size of the cluster.
const (
	Groups  = 2
	Members = 3 // of a group, and of meta
	Proxies = 2
	spares  = 2 // kv hosts that no server runs on at first

	hosts = Members + Groups*Members + Proxies + spares

	Slots       = 1024
	FirstMoving = Slots / 2  // the slots from here on move between the groups; those below stay, so that gaps can be told by group
	Moving      = Groups + 1 // stands for the group of a slot that moves
)

const (
	diskBytes      = 256 << 20
	pollStep       = 50 * time.Millisecond
	quarantineStep = time.Second // between two looks at all servers' metrics
)

var startLimit = Scaled(60 * time.Second)

// Scaled is a limit for these servers: instrumented ones get KDB_SLOWDOWN times as long.
func Scaled(limit time.Duration) time.Duration {
	if factor, err := strconv.ParseFloat(os.Getenv("KDB_SLOWDOWN"), 64); err == nil && factor > 1 {
		return time.Duration(float64(limit) * factor)
	}
	return limit
}

// Options of a cluster.
type Options struct {
	Release           // what all servers run at first
	Seed       int64  // of the local settings
	Ctl        string // the kdbctl program
	Dir        string // data and logs
	SmallDisks bool   // a file system of its own for every kv: the program is inside package sandbox's namespaces
	SlowDisks  bool   // the servers' disks can stall (e2e/harness/power_off_disk.cc)
	Named      bool   // members know each other by host names; this needs the namespaces of package sandbox
	OnEnd      func(string)

	ClockLibrary string // the library of e2e/harness/wrong_clock.cc; empty: no clock can be wrong
}

// Cluster is not thread-safe. Its servers are; which they are, and where, only Replace and Move change.
type Cluster struct {
	Options
	Network Network
	Servers []*Server
	Spares  []*Server // kv hosts on which no server runs, with an empty disk
}

// New lays the cluster out and makes its directories. Nothing runs yet.
func New(options Options, network Network) (*Cluster, error) {
	c := &Cluster{Options: options, Network: network}
	host := 0
	add := func(kind Kind, group int, name string) *Server {
		host++
		s := &Server{Name: name, Kind: kind, Group: group, Host: host,
			Address: fmt.Sprintf("%s:%d", network.Address(host), serverPort),
			Admin:   fmt.Sprintf("%s:%d", network.Address(host), adminPort),
			Dir:     filepath.Join(options.Dir, name),
			LogPath: filepath.Join(options.Dir, "logs", name+".log"),
			network: network, onEnd: options.OnEnd, release: options.Release,
			random: rand.New(rand.NewSource(options.Seed*hosts + int64(host)))}
		if options.Named && kind != Proxy {
			s.Address = fmt.Sprintf("%s:%d", hostName(host), serverPort)
		}
		return s
	}
	for i := 1; i <= Members; i++ {
		c.Servers = append(c.Servers, add(Meta, 0, fmt.Sprintf("meta-%d", i)))
	}
	for group := 1; group <= Groups; group++ {
		for i := 1; i <= Members; i++ {
			c.Servers = append(c.Servers, add(KV, group, fmt.Sprintf("kv-%d-%d", group, i)))
		}
	}
	for i := 1; i <= Proxies; i++ {
		c.Servers = append(c.Servers, add(Proxy, 0, fmt.Sprintf("proxy-%d", i)))
	}
	for i := 1; i <= spares; i++ {
		c.Spares = append(c.Spares, add(KV, 0, fmt.Sprintf("kv-spare-%d", i)))
	}
	return c, c.prepare()
}

// Hosts is how many a network needs.
func Hosts() int { return hosts }

func (c *Cluster) prepare() error {
	if err := os.MkdirAll(filepath.Join(c.Dir, "logs"), 0o755); err != nil {
		return err
	}
	if c.Named {
		if err := c.publishNames(); err != nil {
			return err
		}
	}
	if out, err := exec.Command(c.Ctl, "certs", "issue", c.certs("")).CombinedOutput(); err != nil {
		return fmt.Errorf("kdbctl certs issue: %w: %s", err, out)
	}
	for _, s := range append(append([]*Server{}, c.Servers...), c.Spares...) {
		s.flags = c.flags(s)
		if err := os.MkdirAll(s.Dir, 0o755); err != nil {
			return err
		}
		if s.Kind == KV && c.ClockLibrary != "" {
			if err := c.prepareClock(s); err != nil {
				return err
			}
		}
		if s.Kind != KV || !c.SmallDisks {
			continue
		}
		if err := sandbox.MountSmallDisk(s.Dir, diskBytes); err != nil {
			return fmt.Errorf("mount %s: %w", s.Dir, err)
		}
	}
	return nil
}

func hostName(host int) string { return namespace(host) + ".chaos.test" }

func (c *Cluster) publishNames() error {
	text := "127.0.0.1 localhost\n"
	for host := 1; host <= hosts; host++ {
		text += c.Network.Address(host) + " " + hostName(host) + "\n"
	}
	// The network has no name server, and gRPC would wait for one.
	if err := sandbox.CoverFile("/etc/nsswitch.conf", "hosts: files\n"); err != nil && !os.IsNotExist(err) {
		return err
	}
	return sandbox.CoverFile("/etc/hosts", text)
}

// certs returns the directory with a role's files. All servers require mutual TLS.
func (c *Cluster) certs(role string) string { return filepath.Join(c.Dir, "certs", role) }

// flags are those that a server has at every start.
func (c *Cluster) flags(s *Server) []string {
	argv := []string{"--instance", s.Name, "--listen", fmt.Sprintf("%s:%d", c.Network.Address(s.Host), serverPort),
		"--admin-listen", s.Admin, "--tls-dir", c.certs(string(s.Kind))}
	meta := strings.Join(c.addresses(Meta, 0), ",")
	switch s.Kind {
	case Meta:
		argv = append(argv, "--data-dir", s.Data(), "--hash-check", compareEvery)
	case KV:
		// Small, so that in minutes memtables are flushed, segments are used again, and who was away for seconds fetches a snapshot.
		argv = append(argv, "--data-dir", s.Data(), "--meta", meta, "--segment-size", "2MiB", "--flush-log", "4MiB",
			"--log-keep", "1MiB", "--log-hold", "4MiB", "--hash-check", compareEvery)
	case Proxy:
		kv := c.addresses(KV, 0)
		for _, s := range c.Spares {
			kv = append(kv, s.Address)
		}
		argv = append(argv, "--meta", meta, "--kv", strings.Join(kv, ","))
	}
	return argv
}

// Of returns the servers of a kind; group 0: of all groups.
func (c *Cluster) Of(kind Kind, group int) []*Server {
	var found []*Server
	for _, s := range c.Servers {
		if s.Kind == kind && (group == 0 || s.Group == group) {
			found = append(found, s)
		}
	}
	return found
}

func (c *Cluster) addresses(kind Kind, group int) []string {
	var found []string
	for _, s := range c.Of(kind, group) {
		found = append(found, s.Address)
	}
	return found
}

// ProxyAddresses are where Redis clients connect.
func (c *Cluster) ProxyAddresses() []string { return c.addresses(Proxy, 0) }

// Leader of a kv group, or of meta (group 0); nil: none that says so. Of two that do, the one of the newer term is
// unknown: either.
func (c *Cluster) Leader(group int) *Server {
	kind := KV
	if group == 0 {
		kind = Meta
	}
	for _, s := range c.Of(kind, group) {
		if s.Running() && s.Leads() {
			return s
		}
	}
	return nil
}

// Replace says that the group of `old` has the spare `fresh` as a member in its place. The old server has stopped; its disk is emptied,
// and it is a spare.
func (c *Cluster) Replace(old, fresh *Server) error {
	if err := old.Wipe(); err != nil {
		return err
	}
	swap(c.Servers, old, fresh)
	swap(c.Spares, fresh, old)
	fresh.Group, old.Group = old.Group, 0
	return nil
}

func swap(servers []*Server, from, to *Server) {
	for i, s := range servers {
		if s == from {
			servers[i] = to
		}
	}
}

// Move carries a server's disk to the host of a spare one, and that one's to the server's. Neither runs.
func (c *Cluster) Move(server, spare *Server) {
	server.Host, spare.Host = spare.Host, server.Host
	server.Address, spare.Address = spare.Address, server.Address
	server.Admin, spare.Admin = spare.Admin, server.Admin
	for _, s := range []*Server{server, spare} {
		s.flags = c.flags(s)
	}
}

// Start brings the whole cluster up: meta bootstrapped, groups joined, slots owned, proxies ready.
func (c *Cluster) Start(ctx context.Context) error {
	for _, s := range c.Servers {
		if err := s.Start(); err != nil {
			return err
		}
	}
	if err := c.bringUp(ctx); err != nil {
		return fmt.Errorf("bringing the cluster up: %w", err)
	}
	return c.AwaitReady(ctx, startLimit)
}

func (c *Cluster) bringUp(ctx context.Context) error {
	commands := [][]string{{"bootstrap", strings.Join(c.addresses(Meta, 0), ",")}}
	for group := 1; group <= Groups; group++ {
		first, last := (group-1)*FirstMoving/Groups, group*FirstMoving/Groups-1
		commands = append(commands,
			[]string{"shard", "join", fmt.Sprint(group), strings.Join(c.addresses(KV, group), ",")},
			[]string{"shard", "move", fmt.Sprint(group), fmt.Sprintf("%d-%d,%d-%d", first, last, FirstMoving+first, FirstMoving+last)})
	}
	for _, command := range commands {
		if _, err := c.Admin(ctx, startLimit, command...); err != nil {
			return err
		}
	}
	return nil
}

// GroupOfSlot is the group that owns a slot for the whole run, or Moving. The mover pins the slots that stay.
func GroupOfSlot(slot int) int {
	if slot >= FirstMoving {
		return Moving
	}
	return slot*Groups/FirstMoving + 1
}

// AwaitReady returns nil when every server is ready. It fails when the limit is over, or as soon as a server is in quarantine.
func (c *Cluster) AwaitReady(ctx context.Context, limit time.Duration) error {
	return c.await(ctx, "not ready", limit, c.notReady)
}

// await returns nil when `waiting` names no server. It fails when the limit is over, or as soon as a server is in quarantine.
func (c *Cluster) await(ctx context.Context, what string, limit time.Duration, waiting func() []string) error {
	patience, looked := NewPatience(limit), time.Now()
	for {
		who := waiting()
		if len(who) == 0 {
			return nil
		}
		if time.Since(looked) > quarantineStep {
			if err := c.CheckQuarantine(); err != nil {
				return err
			}
			looked = time.Now()
		}
		if patience.Over() {
			return fmt.Errorf("%s within %s: %s", what, limit, strings.Join(who, "; "))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollStep):
		}
	}
}

func (c *Cluster) notReady() []string {
	var waiting []string
	for _, s := range c.Servers {
		if !s.Ready() {
			waiting = append(waiting, s.Condition())
		}
	}
	return waiting
}

// Stop ends every server by SIGTERM: proxies first, meta last. Errors of servers that did not end cleanly.
func (c *Cluster) Stop() []error {
	var errs []error
	for _, kind := range []Kind{Proxy, KV, Meta} {
		servers := c.Of(kind, 0)
		ends := make(chan error, len(servers))
		for _, s := range servers {
			s := s
			go func() { ends <- s.Stop() }()
		}
		for range servers {
			if err := <-ends; err != nil {
				errs = append(errs, err)
			}
		}
	}
	return errs
}

// KillAll leaves no process.
func (c *Cluster) KillAll() {
	for _, s := range append(append([]*Server{}, c.Servers...), c.Spares...) {
		s.Kill()
	}
}
