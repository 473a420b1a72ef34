package cluster

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"
)

// SetClock makes the wall clock of a kv wrong by this much, at once and across its restarts. The cluster needs a ClockLibrary.
func (s *Server) SetClock(ahead time.Duration) error {
	// A running server has mapped the file, so it must never be shorter.
	file, err := os.OpenFile(s.clockFile, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(binary.Write(file, binary.LittleEndian, ahead.Milliseconds()), file.Close())
}

// prepareClock gives a kv a right clock that SetClock can change.
func (c *Cluster) prepareClock(s *Server) error {
	s.clockFile = filepath.Join(c.Dir, s.Name+".clock")
	// LD_PRELOAD splits at spaces, which the directory may contain.
	directories := filepath.Dir(c.ClockLibrary)
	if others := os.Getenv("LD_LIBRARY_PATH"); others != "" {
		directories += ":" + others
	}
	s.environment = []string{"WRONG_CLOCK_FILE=" + s.clockFile, "LD_PRELOAD=" + filepath.Base(c.ClockLibrary), "LD_LIBRARY_PATH=" + directories,
		"ASAN_OPTIONS=" + os.Getenv("ASAN_OPTIONS") + ":verify_asan_link_order=0"}
	return s.SetClock(0)
}
