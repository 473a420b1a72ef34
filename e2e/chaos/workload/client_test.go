package workload

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"eraftkdb/e2e/chaos/history"
)

// serveLate answers the handshake's last commands only when the next one is there: the client has lost patience by then.
func serveLate(connection net.Conn) {
	defer connection.Close()
	late := ""
	for words := bufio.NewScanner(connection); words.Scan(); {
		switch strings.ToLower(words.Text()) {
		case "hello":
			_, _ = io.WriteString(connection, "%0\r\n")
		case "setinfo":
			late += "+OK\r\n"
		case "get":
			_, _ = io.WriteString(connection, late+"$5\r\nvalue\r\n")
		}
	}
}

// serveFull has a full disk.
func serveFull(connection net.Conn) {
	defer connection.Close()
	replies := map[string]string{"hello": "%0", "setinfo": "+OK", "get": "$-1", "del": ":0", "set": "-OOM no room"}
	for words := bufio.NewScanner(connection); words.Scan(); {
		if reply, ok := replies[strings.ToLower(words.Text())]; ok {
			_, _ = io.WriteString(connection, reply+"\r\n")
		}
	}
}

// listen returns the address of a server that lasts as long as the test.
func listen(t *testing.T, serve func(net.Conn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
			go serve(connection)
		}
	}()
	return listener.Addr().String()
}

// A reply to another command looks like a stale read.
func TestNoAnswerIsTakenForAnothers(t *testing.T) {
	c := newClient(New(Options{}), []string{listen(t, serveLate)}, 1, "c", habits{limit: 100 * time.Millisecond})
	defer c.redis.Close()
	for i := 0; i < 3; i++ {
		if got, err := c.redis.Get(context.Background(), "key").Result(); err == nil && got != "value" {
			t.Fatalf("GET is answered %q", got)
		}
	}
}

// Else a group whose disks are full seems to have recovered.
func TestDeletionsAreNoAcknowledgedWrites(t *testing.T) {
	load := New(Options{})
	load.DisksFill()
	c := newClient(load, []string{listen(t, serveFull)}, 1, "c", habits{limit: patience})
	defer c.redis.Close()
	s := newSubject("register", history.Register, 1, oneGroup)
	for deleted := false; !deleted; {
		s.enter(true)
		c.operate(s)
		if n := len(s.operations); n > 0 {
			deleted = s.operations[n-1].Verb == history.Delete
		}
	}
	if load.Acks.Since(AnyProxy, 1, 0) {
		t.Errorf("%v", load.Counts())
	}
	if wrong := load.Wrong(); len(wrong) > 0 {
		t.Errorf("%v", wrong)
	}
}

func TestAnswersThatComeWhenTheyMustNotAreWrong(t *testing.T) {
	load := New(Options{})
	wrong := func(reply string, began, took time.Duration) bool {
		_, reason := Classify(replyError(reply))
		return load.untimely(history.Operation{Call: int64(began), Return: int64(began + took)}, reason) != ""
	}
	const soon, late, byGroup = time.Second, 10 * time.Second, "TIMEOUT the command for slot 5 reached shard group 1 after its deadline of 10 s"
	for _, reply := range []string{"TIMEOUT no leader for slot 5 within 10 s", "UNKNOWN no answer for slot 5 within 10 s"} {
		if !wrong(reply, 0, soon) || wrong(reply, 0, late) {
			t.Error(reply)
		}
	}
	if wrong(byGroup, 0, soon) {
		t.Error("a group's time may be ahead of what its proxy believes")
	}
	began := load.Now()
	if !wrong("OOM full", began, soon) {
		t.Error("no disk was full yet")
	}
	load.DisksFill()
	if wrong("OOM full", load.Now(), soon) {
		t.Error("a disk is full")
	}
	load.DisksHaveRoom()
	if wrong("OOM full", began, soon) || !wrong("OOM full", load.Now()+1, soon) {
		t.Error("only what began while a disk was full may be told so")
	}
}

func TestDialsTheFirstThatAccepts(t *testing.T) {
	var addresses []string
	for i := 0; i < 3; i++ {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		if i == 0 {
			listener.Close()
		}
		addresses = append(addresses, listener.Addr().String())
	}
	c := &client{load: New(Options{})}
	connection, err := c.dialAny(addresses)(context.Background(), "tcp", "")
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	if got := connection.RemoteAddr().String(); got != addresses[1] || c.proxy.Load() != got {
		t.Errorf("connected to %s, known as %v, of %v", got, c.proxy.Load(), addresses)
	}
	_, err = c.dialAny(addresses[:1])(context.Background(), "tcp", "")
	if outcome, reason := Classify(err); outcome != Refused {
		t.Errorf("nobody accepts: %v, %s: %v", outcome, reason, err)
	}
}
